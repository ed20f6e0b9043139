/* endpoint health: each endpoint is called by its own client. */
#include <pthread.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/commands/top/top.h"
#include "findings.h"
#include "proto/proto.h"
#include "repair_state.h"

enum {
    WARNING_COLUMNS = 1000,
    WITNESS_WAIT_MS =
        4000, /* less than the timeout of the kit's health checks */
};

struct health {
    const char *endpoint;
    struct cofre *client;
    pthread_t thread;
    uint64_t witness_wait_ms; /* 0: a pending witness is not waited for */
    bool is_healthy;
    char took[40];
    char error[512];
};

/* The finished checks in the order of completion, in which they are printed. */
struct health_queue {
    pthread_mutex_t mutex;
    size_t count;
    struct health **done;
};

struct health_job {
    struct health *health;
    struct health_queue *queue;
};

static void check_alarms(struct health *h)
{
    struct cofre_reply *reply = NULL;
    Pb__AlarmRequest request = PB__ALARM_REQUEST__INIT;
    int code = cli_try_call(h->client, &request.base, &reply);
    if (code == COFRE_OK) {
        const Pb__AlarmResponse *m = CLI_MESSAGE(Pb__AlarmResponse, reply);
        size_t used = 0;
        for (size_t i = 0; i < m->n_alarms && used < sizeof h->error / 2; i++) {
            const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(
                &pb__alarm_type__descriptor, (int)m->alarms[i]->alarm);
            used += (size_t)snprintf(
                h->error + used, sizeof h->error - used, "%s%s ",
                i ? "" : "Active Alarm(s): ", v ? v->name : "UNKNOWN");
            h->is_healthy = false;
        }
    } else {
        h->is_healthy = false;
        snprintf(h->error, sizeof h->error, "Unable to fetch the alarm list");
    }
    cofre_reply_free(reply);
}

static void *health_thread(void *ctx)
{
    struct health_job *job = ctx;
    struct health *h = job->health;
    struct cofre_reply *reply = NULL;
    struct buf took = BUF_INIT(64);
    uint64_t start = clock_now_ns();
    int code = cofre_get(h->client, COFRE_STR("health"), NULL, &reply);
    text_duration(&took, (int64_t)(clock_now_ns() - start));
    snprintf(h->took, sizeof h->took, "%.*s", (int)took.size,
             (char *)took.data);
    buf_release(&took);
    cofre_reply_free(reply);
    /* A member confirms the read index with the leader before it checks
     * permissions. A permission error therefore also proves that the member is
     * healthy. */
    h->is_healthy =
        code == COFRE_OK || code == COFRE_PERMISSION_DENIED ||
        strcmp(cofre_error_text(h->client), PROTO_USER_EMPTY_TEXT) == 0;
    if (!h->is_healthy) {
        snprintf(h->error, sizeof h->error, "%s", cofre_error_text(h->client));
    } else if (code == COFRE_OK) {
        check_alarms(h);
    }
    if (h->is_healthy && code == COFRE_OK && h->witness_wait_ms &&
        !cli_findings_await_witness(h->client, h->witness_wait_ms)) {
        h->is_healthy = false;
        snprintf(h->error, sizeof h->error, "the witness is not set up yet");
    }
    pthread_mutex_lock(&job->queue->mutex);
    job->queue->done[job->queue->count++] = h;
    pthread_mutex_unlock(&job->queue->mutex);
    return NULL;
}

/* A single endpoint, as in a container's health check, needs no thread. */
static void endpoint_check_all(struct health *all, size_t count,
                               struct health_queue *queue)
{
    struct health_job *jobs = mem_zalloc(count * sizeof *jobs);
    for (size_t i = 0; i < count; i++) {
        jobs[i] = (struct health_job){&all[i], queue};
        if (count == 1) {
            health_thread(&jobs[i]);
        } else if (pthread_create(&all[i].thread, NULL, health_thread,
                                  &jobs[i]) != 0) {
            cli_exit(CLI_EXIT_ERROR, "cannot start a thread for an endpoint");
        }
    }
    for (size_t i = 0; count > 1 && i < count; i++) {
        pthread_join(all[i].thread, NULL);
    }
    free(jobs);
}

/* A member without a usable store rejects clients. Replaces its error, such as
 * "connection refused", by the state of its repair, which a healthy member can
 * query. */
static void endpoint_explain(struct cli *x, struct health *all, size_t count)
{
    const struct health *healthy = NULL;
    for (size_t i = 0; i < count && healthy == NULL; i++) {
        healthy = all[i].is_healthy ? &all[i] : NULL;
    }
    for (size_t i = 0; healthy && i < count; i++) {
        const char *text =
            all[i].is_healthy || cli_emulates_etcd(x)
                ? NULL
                : repair_state_query(x, healthy->client, healthy->endpoint,
                                     all[i].endpoint);
        if (text) {
            snprintf(all[i].error, sizeof all[i].error, "%s", text);
        }
    }
}

static void health_warn_of_witness(const struct health *h)
{
    struct cofre_reply *reply = NULL;
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    if (h->is_healthy &&
        cli_try_call(h->client, &request.base, &reply) == COFRE_OK) {
        const Pb__StatusResponse *m = CLI_MESSAGE(Pb__StatusResponse, reply);
        for (size_t i = 0; i < m->n_errors; i++) {
            if (slice_starts(slice_str(m->errors[i]),
                             slice_str("the witness "))) {
                fflush(stdout);
                fprintf(stderr, "Warning: %s: %s\n", h->endpoint, m->errors[i]);
            }
        }
    }
    cofre_reply_free(reply);
}

/* Each member has the measurements of all, so one response suffices. etcd
 * has none, and with users enabled only root gets them. */
static void health_warn_of_slow_members(const struct health *all, size_t count)
{
    Pbload__SummaryRequest request = PBLOAD__SUMMARY_REQUEST__INIT;
    bool is_answered = false;
    for (size_t i = 0; i < count && !is_answered; i++) {
        struct cofre_reply *reply = NULL;
        cofre_set_failed(all[i].client, NULL, NULL);
        is_answered =
            all[i].is_healthy &&
            cli_try_call(all[i].client, &request.base, &reply) == COFRE_OK;
        const Pbload__SummaryResponse *m =
            is_answered ? CLI_MESSAGE(Pbload__SummaryResponse, reply) : NULL;
        for (size_t k = 0; m && k < m->n_slow_members; k++) {
            struct buf text = BUF_INIT(SIZE_MAX);
            top_text(&text, slice_str(m->slow_members[k]->cause),
                     WARNING_COLUMNS);
            fflush(stdout);
            fprintf(stderr, "Warning: %s\n", buf_text(&text));
            buf_release(&text);
        }
        cofre_reply_free(reply);
    }
}

/* Returns the header of a Status response, or zeros if the call fails. */
static struct cofre_header health_identify(struct cofre *c)
{
    struct cofre_reply *reply = NULL;
    struct cofre_header header = {0};
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    cofre_set_failed(c, NULL, NULL);
    if (cli_try_call(c, &request.base, &reply) == COFRE_OK) {
        header = cofre_reply_header(reply);
    }
    cofre_reply_free(reply);
    return header;
}

/* The exit status does not depend on the findings. They come from the member
 * that has listed the others, because a listed address may belong to another
 * cluster by now. If that member is unhealthy, a healthy one knows more.
 * The result is that of cli_findings_call(). */
static const Pbf__ListResponse *
health_request_findings(struct cli *x, const struct health *all, size_t count,
                        struct cofre_reply **ret_reply)
{
    cli_connect(x, true);
    const struct cofre_header own = health_identify(x->client);
    struct cofre **asked = mem_zalloc((count + 1) * sizeof *asked);
    size_t asked_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct cofre_header h =
            all[i].is_healthy ? health_identify(all[i].client) : own;
        if (all[i].is_healthy &&
            (own.cluster_id == 0 || h.cluster_id == own.cluster_id)) {
            size_t at = h.member_id == own.member_id ? 0 : asked_count;
            asked[asked_count++] = asked[at];
            asked[at] = all[i].client;
        }
    }
    if (asked_count == 0) {
        asked[asked_count++] = x->client;
    }
    const Pbf__ListResponse *list = NULL;
    for (size_t i = 0; i < asked_count && list == NULL; i++) {
        list = cli_findings_call(asked[i], false, ret_reply);
    }
    free(asked);
    return list;
}

/* cofre 0.1 has no findings, and reports its witness and slow members in other
 * calls. */
static void health_print_findings(const Pbf__ListResponse *list,
                                  const struct health *all, size_t count)
{
    if (list) {
        cli_findings_print_list(list);
        return;
    }
    health_warn_of_slow_members(all, count);
    for (size_t i = 0; i < count; i++) {
        health_warn_of_witness(&all[i]);
    }
}

/* Each entry repeats the cluster's findings, if there is a `list`, because
 * scripts expect an array of endpoints. */
static void health_json(const struct health_queue *q,
                        const Pbf__ListResponse *list)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    buf_append_byte(&out, '[');
    for (size_t i = 0; i < q->count; i++) {
        const struct health *h = q->done[i];
        buf_append_str(&out, i > 0 ? ",{\"endpoint\":" : "{\"endpoint\":");
        cli_json_string(&out, slice_str(h->endpoint));
        buf_printf(
            &out, ",\"health\":%s,\"took\":", h->is_healthy ? "true" : "false");
        cli_json_string(&out, slice_str(h->took));
        if (*h->error) {
            buf_append_str(&out, ",\"error\":");
            cli_json_string(&out, slice_str(h->error));
        }
        if (list) {
            cli_findings_json(&out, list);
        }
        buf_append_byte(&out, '}');
    }
    buf_append_str(&out, "]\n");
    cli_print_buf(&out);
}

static void health_table(const struct health_queue *q)
{
    enum { COLUMNS = 4 };
    struct buf out = BUF_INIT(SIZE_MAX);
    const char **cells = mem_alloc((q->count + 1) * COLUMNS * sizeof *cells);
    const char *const heading[COLUMNS] = {"ENDPOINT", "HEALTH", "TOOK",
                                          "ERROR"};
    memcpy(cells, heading, sizeof heading);
    for (size_t i = 0; i < q->count; i++) {
        const char **row = cells + (i + 1) * COLUMNS;
        row[0] = q->done[i]->endpoint;
        row[1] = q->done[i]->is_healthy ? "true" : "false";
        row[2] = q->done[i]->took;
        row[3] = q->done[i]->error;
    }
    cli_table(&out, cells, COLUMNS, q->count + 1);
    cli_print_buf(&out);
    free(cells);
}

static void health_lines(struct cli *x, const struct health_queue *q)
{
    for (size_t i = 0; i < q->count; i++) {
        const struct health *h = q->done[i];
        if (x->format == CLI_FIELDS) {
            cli_field_quoted("Endpoint", slice_str(h->endpoint));
            cli_field_bool("Health", h->is_healthy);
            printf("\"Took\" : %s\n\"Error\" : %s\n\n", h->took, h->error);
        } else if (h->is_healthy) {
            printf("%s is healthy: successfully committed proposal: took = "
                   "%s\n",
                   h->endpoint, h->took);
        } else {
            fflush(stdout);
            fprintf(stderr, "%s is unhealthy: failed to commit proposal: %s\n",
                    h->endpoint, h->error);
        }
    }
}

void cli_endpoint_health(struct cli *x, int argc, char **argv)
{
    size_t count = 0;
    bool all_healthy = true;
    cli_begin(x, CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_TABLE);
    char **endpoints = cli_chosen_endpoints(x, &count);
    struct health *all = mem_zalloc((count + 1) * sizeof *all);
    struct health_queue queue = {
        .done = mem_zalloc((count + 1) * sizeof *queue.done)};
    pthread_mutex_init(&queue.mutex, NULL);
    for (size_t i = 0; i < count; i++) {
        all[i].endpoint = endpoints[i];
        all[i].witness_wait_ms = cli_emulates_etcd(x) ? 0 : WITNESS_WAIT_MS;
        all[i].client = cli_open_one(x, endpoints[i]);
    }
    endpoint_check_all(all, count, &queue);
    endpoint_explain(x, all, count);
    /* Text is printed first, because the findings may take a while. */
    if (x->format == CLI_TABLE) {
        health_table(&queue);
    } else if (x->format != CLI_JSON) {
        health_lines(x, &queue);
    }
    bool wants_findings =
        pflag_bool(&x->flags, "cluster") && !cli_emulates_etcd(x);
    struct cofre_reply *reply = NULL;
    const Pbf__ListResponse *list =
        wants_findings ? health_request_findings(x, all, count, &reply) : NULL;
    if (x->format == CLI_JSON) {
        health_json(&queue, list);
    }
    if (wants_findings) {
        health_print_findings(list, all, count);
    }
    cofre_reply_free(reply);
    for (size_t i = 0; i < count; i++) {
        all_healthy &= all[i].is_healthy;
        cofre_close(all[i].client);
    }
    free(all);
    free(queue.done);
    if (!all_healthy) {
        cli_exit(CLI_EXIT_ERROR, "unhealthy cluster");
    }
}
