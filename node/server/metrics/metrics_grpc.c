/* The metrics of RPCs, by method. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "metrics.h"
#include "server/member/node.h"
#include "server/member/parts.h"

static const uint64_t latency_ns[NODE_LATENCY_BUCKETS] = {
    5000000,   10000000,   25000000,   50000000,   100000000,  250000000,
    500000000, 1000000000, 2500000000, 5000000000, 10000000000};

enum { LABELS_BYTES = 256 };

/* ---- counting ---- */

void node_count_handled(struct node *n, const struct grpc_method *m,
                        enum grpc_code code, uint64_t took_ns)
{
    struct method_counts *counts =
        &n->metrics.method_counts[m - n->metrics.methods];
    counts->handled[code]++;
    if (!n->metrics.is_extensive) {
        return;
    }
    uint32_t i = 0;
    while (i < NODE_LATENCY_BUCKETS && took_ns > latency_ns[i]) {
        i++;
    }
    counts->latency[i]++;
    counts->latency_ns_sum += took_ns;
}

static bool metrics_grpc_is_version(struct slice s)
{
    for (size_t i = 0; i < s.size; i++) {
        if (!isalnum(s.data[i]) && s.data[i] != '.' && s.data[i] != '-') {
            return false;
        }
    }
    return s.size > 0 &&
           s.size < sizeof((struct client_version_counts *)0)->version;
}

/* Row 0 counts clients without a valid version, and those for which no row is
 * left: clients choose this label, so the number of rows is limited. */
void node_count_client(struct node *n, const struct grpc_call *call)
{
    struct slice version = grpc_call_metadata(call, "client-api-version");
    struct client_version_counts *row = &n->metrics.client_versions[0];
    for (uint32_t i = 1;
         metrics_grpc_is_version(version) && i < NODE_API_VERSIONS_MAX; i++) {
        struct client_version_counts *at = &n->metrics.client_versions[i];
        if (at->version[0] == '\0') {
            memcpy(at->version, version.data, version.size);
        }
        if (slice_eq_str(version, at->version)) {
            row = at;
            break;
        }
    }
    bool is_unary = grpc_call_method(call)->kind == GRPC_UNARY;
    row->unary += is_unary;
    row->stream += !is_unary;
}

/* ---- printing ---- */

struct line {
    char labels[LABELS_BYTES];
    const struct grpc_method *method;
    const struct method_counts *counts;
};

/* False: omit the method. The lock and election services appear after their
 * first call. */
static bool metrics_grpc_get_line(struct node *n, uint32_t i, struct line *ret)
{
    const struct grpc_method *m = &n->metrics.methods[i];
    *ret = (struct line){.method = m, .counts = &n->metrics.method_counts[i]};
    static const char *const kinds[] = {"unary", "server_stream",
                                        "bidi_stream"};
    const char *name = strrchr(m->path, '/') + 1;
    snprintf(ret->labels, sizeof ret->labels,
             "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"", name,
             (int)(name - m->path) - 2, m->path + 1, kinds[m->kind]);
    return ret->counts->started || strncmp(m->path, "/v3", 3) != 0;
}

static void put_started(struct node *n, const struct line *l, struct buf *out)
{
    buf_printf(out, "grpc_server_started_total{%s} %" PRIu64 "\n", l->labels,
               l->counts->started);
}

static void metrics_grpc_put_handled(struct node *n, const struct line *l,
                                     struct buf *out)
{
    for (int code = 0; code < 17; code++) {
        buf_printf(
            out, "grpc_server_handled_total{grpc_code=\"%s\",%s} %" PRIu64 "\n",
            grpc_code_name((enum grpc_code)code), l->labels,
            l->counts->handled[code]);
    }
}

static void put_received(struct node *n, const struct line *l, struct buf *out)
{
    struct grpc_method_stats m;
    grpc_server_get_method_stats(n->grpc, l->method, &m);
    buf_printf(out, "grpc_server_msg_received_total{%s} %" PRIu64 "\n",
               l->labels, m.received);
}

static void put_sent(struct node *n, const struct line *l, struct buf *out)
{
    struct grpc_method_stats m;
    grpc_server_get_method_stats(n->grpc, l->method, &m);
    buf_printf(out, "grpc_server_msg_sent_total{%s} %" PRIu64 "\n", l->labels,
               m.sent);
}

static void put_latency(struct node *n, const struct line *l, struct buf *out)
{
    static const char name[] = "grpc_server_handling_seconds";
    uint64_t total = 0;
    for (uint32_t i = 0; i < NODE_LATENCY_BUCKETS; i++) {
        total += l->counts->latency[i];
        buf_printf(out, "%s_bucket{%s,le=\"%.10g\"} %" PRIu64 "\n", name,
                   l->labels, (double)latency_ns[i] / 1e9, total);
    }
    total += l->counts->latency[NODE_LATENCY_BUCKETS];
    buf_printf(out, "%s_bucket{%s,le=\"+Inf\"} %" PRIu64 "\n", name, l->labels,
               total);
    buf_printf(out, "%s_sum{%s} %.9g\n%s_count{%s} %" PRIu64 "\n", name,
               l->labels, (double)l->counts->latency_ns_sum / 1e9, name,
               l->labels, total);
}

static void metrics_grpc_put_all(
    struct node *n, struct buf *out, const char *kind, const char *name,
    const char *help,
    void (*put)(struct node *n, const struct line *l, struct buf *out))
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind);
    for (uint32_t i = 0; i < n->metrics.method_count; i++) {
        struct line l;
        if (metrics_grpc_get_line(n, i, &l)) {
            put(n, &l, out);
        }
    }
}

static void put_clients(struct node *n, struct buf *out)
{
    static const char name[] = "etcd_server_client_requests_total";
    buf_printf(out,
               "# HELP %s Calls, by what the client says of itself.\n"
               "# TYPE %s counter\n",
               name, name);
    for (uint32_t i = 0; i < NODE_API_VERSIONS_MAX; i++) {
        const struct client_version_counts *c = &n->metrics.client_versions[i];
        const char *version = i ? c->version : "unknown";
        if (c->unary) {
            buf_printf(out,
                       "%s{client_api_version=\"%s\",type=\"unary\"} %" PRIu64
                       "\n",
                       name, version, c->unary);
        }
        if (c->stream) {
            buf_printf(out,
                       "%s{client_api_version=\"%s\",type=\"stream\"} %" PRIu64
                       "\n",
                       name, version, c->stream);
        }
    }
}

void node_metrics_grpc(struct node *n, struct buf *out)
{
    struct grpc_server_stats stats;
    grpc_server_get_stats(n->grpc, &stats);
    buf_printf(out,
               "# HELP etcd_network_client_grpc_received_bytes_total Message "
               "bytes received from clients.\n"
               "# TYPE etcd_network_client_grpc_received_bytes_total counter\n"
               "etcd_network_client_grpc_received_bytes_total %" PRIu64 "\n"
               "# HELP etcd_network_client_grpc_sent_bytes_total Message "
               "bytes sent to clients.\n"
               "# TYPE etcd_network_client_grpc_sent_bytes_total counter\n"
               "etcd_network_client_grpc_sent_bytes_total %" PRIu64 "\n",
               stats.bytes_received, stats.bytes_sent);
    metrics_grpc_put_all(n, out, "counter", "grpc_server_started_total",
                         "RPCs started.", put_started);
    metrics_grpc_put_all(n, out, "counter", "grpc_server_handled_total",
                         "RPCs finished, by code.", metrics_grpc_put_handled);
    metrics_grpc_put_all(n, out, "counter", "grpc_server_msg_received_total",
                         "Messages received.", put_received);
    metrics_grpc_put_all(n, out, "counter", "grpc_server_msg_sent_total",
                         "Messages sent.", put_sent);
    if (n->metrics.is_extensive) {
        metrics_grpc_put_all(n, out, "histogram",
                             "grpc_server_handling_seconds",
                             "Time from start to end of an RPC.", put_latency);
    }
    put_clients(n, out);
}
