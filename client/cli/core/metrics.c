/* Reads a node's /metrics over the same kind of connection as gRPC calls: with
 * the same TLS flags, also over Unix sockets, and without a proxy. */
#include <stdlib.h>

#include "base/err.h"
#include "cli/cli.h"
#include "httpclient/httpclient.h"
#include "net/net.h"

struct reading {
    struct loop *loop;
    struct cli_metrics *result;
    struct tls *tls;
    size_t *left; /* requests without a response */
};

static void metrics_on_response(void *ctx, const struct httpclient_response *r)
{
    struct reading *reading = ctx;
    struct cli_metrics *m = reading->result;
    m->err = r->err ? r->err : buf_append_slice(m->answer, r->body);
    if (--*reading->left == 0) {
        loop_stop(reading->loop);
    }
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

void cli_read_all_metrics(struct cli *x, struct cli_metrics *list, size_t count,
                          uint64_t timeout_ms)
{
    struct loop *loop;
    size_t left = count;
    if (loop_new(&loop) != 0) {
        cli_exit(CLI_EXIT_IO, "too many open files");
    }
    struct httpclient *client = httpclient_new(loop);
    struct reading *all = mem_zalloc((count + 1) * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        struct endpoint endpoint;
        if (endpoint_parse(slice_str(list[i].endpoint), &endpoint) != 0) {
            cli_exit(CLI_EXIT_BAD_ARGS, "%s is not a valid endpoint",
                     list[i].endpoint);
        }
        all[i] = (struct reading){loop, &list[i],
                                  metrics_read_tls(x, &endpoint), &left};
        httpclient_send(
            client,
            &(struct httpclient_request){
                .method = "GET",
                .url = arena_printf(&x->flags.arena, "http://localhost%s",
                                    list[i].path ? list[i].path : "/metrics"),
                .address = &endpoint.address,
                .tls = all[i].tls,
                .timeout_ms = timeout_ms,
                .response_bytes_max = list[i].answer->max,
                .done = metrics_on_response,
                .ctx = &all[i],
            });
    }
    if (count) {
        loop_run(loop);
    }
    httpclient_free(client);
    loop_free(loop);
    for (size_t i = 0; i < count; i++) {
        tls_unref(all[i].tls);
    }
    free(all);
}

uint64_t cli_metrics_timeout_ms(struct cli *x)
{
    return flag_ms(x, "dial-timeout") + flag_ms(x, "command-timeout");
}

int cli_read_metrics(struct cli *x, const char *endpoint, struct buf *answer)
{
    struct cli_metrics one = {endpoint, answer};
    cli_read_all_metrics(x, &one, 1, cli_metrics_timeout_ms(x));
    return one.err;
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
