/* Reads a node's /metrics over the same kind of connection as gRPC calls: with
 * the same TLS flags, also over Unix sockets, and without a proxy. */
#include <stdlib.h>

#include "base/err.h"
#include "cli/cli.h"
#include "httpclient/httpclient.h"
#include "net/net.h"

struct reading {
    struct loop *loop;
    struct buf *answer;
    int err;
};

static void metrics_on_response(void *ctx, const struct httpclient_response *r)
{
    struct reading *reading = ctx;
    reading->err = r->err ? r->err : buf_append_slice(reading->answer, r->body);
    loop_stop(reading->loop);
}

/* Returns the TLS context for an endpoint; NULL: connect without TLS. */
static struct tls *metrics_read_tls(struct cli *x, const struct endpoint *e)
{
    struct tls_config config;
    struct tls *tls = NULL;
    struct buf why = BUF_INIT(1024);
    bool is_preferred = cli_tls_config(x, &config);
    config.is_http1 = true;
    if ((e->has_scheme ? e->kind == ENDPOINT_TLS : is_preferred) &&
        tls_new(&config, &tls, &why) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%.*s", (int)why.size,
                 (const char *)why.data);
    }
    buf_release(&why);
    return tls;
}

static uint64_t flag_ms(struct cli *x, const char *name)
{
    return (uint64_t)pflag_int(&x->flags, name) / 1000000;
}

int cli_read_metrics(struct cli *x, const char *text, struct buf *answer)
{
    struct endpoint endpoint;
    struct reading r = {.answer = answer};
    if (endpoint_parse(slice_str(text), &endpoint) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s is not a valid endpoint", text);
    }
    struct tls *tls = metrics_read_tls(x, &endpoint);
    if (loop_new(&r.loop) != 0) {
        cli_exit(CLI_EXIT_IO, "too many open files");
    }
    const struct httpclient_request request = {
        .method = "GET",
        .url = "http://localhost/metrics",
        .address = &endpoint.address,
        .tls = tls,
        .timeout_ms =
            flag_ms(x, "dial-timeout") + flag_ms(x, "command-timeout"),
        .response_bytes_max = answer->max,
        .done = metrics_on_response,
        .ctx = &r,
    };
    struct httpclient *client = httpclient_new(r.loop);
    httpclient_send(client, &request);
    loop_run(r.loop);
    httpclient_free(client);
    loop_free(r.loop);
    tls_unref(tls);
    return r.err;
}

double cli_metric(const char *text, const char *name)
{
    size_t size = strlen(name);
    for (const char *at = text; at; at = strchr(at, '\n')) {
        at += *at == '\n';
        if (strncmp(at, name, size) == 0 && at[size] == ' ') {
            return strtod(at + size, NULL);
        }
    }
    return -1;
}

uint64_t cli_metric_id(const char *text, const char *name, const char *label)
{
    char *start = mem_printf("\n%s{%s=\"", name, label);
    const char *at = strstr(text, start);
    uint64_t id = at ? strtoull(at + strlen(start), NULL, 16) : 0;
    free(start);
    return id;
}
