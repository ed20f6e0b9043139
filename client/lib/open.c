/* Opens and closes a handle: configuration, endpoints, channels, errors. */
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "recipes.h"

enum {
    DIAL_MS_MIN = 300,
    KEEPALIVE_MS_MIN = 10000,
    KEEPALIVE_TIMEOUT_MS = 6000,
    CLEANUP_MS_MAX = 1000,
};

static _Thread_local char open_error[512];

const char *cofre_open_error(void)
{
    return open_error;
}

static int lib_open_add_endpoint(struct cofre *c, struct slice text,
                                 bool prefers_tls)
{
    struct client_endpoint *e = &c->endpoints[c->endpoint_count++];
    struct endpoint parsed;
    e->text = mem_printf("%.*s", (int)text.size, (const char *)text.data);
    int err = endpoint_parse(text, &parsed);
    if (err == 0 && parsed.kind == ENDPOINT_OTHER) {
        err = ERR_INVALID;
    }
    if (err) {
        snprintf(open_error, sizeof open_error, "endpoint \"%.300s\": %s",
                 e->text, endpoint_reason(err));
        return COFRE_INVALID_ARGUMENT;
    }
    e->address = parsed.address;
    e->is_tls = parsed.has_scheme ? parsed.kind == ENDPOINT_TLS : prefers_tls;
    return 0;
}

/* Fails for unusable certificate files even if no endpoint needs TLS. */
static int set_up_tls(struct cofre *c, const struct cofre_config *config)
{
    const struct tls_config tc = {
        .cert_file = config->cert_file,
        .key_file = config->key_file,
        .ca_file = config->ca_file,
        .skips_verify = config->skip_verify,
    };
    struct buf why = BUF_INIT(sizeof open_error);
    int err = tls_new(&tc, &c->tls, &why);
    if (err) {
        snprintf(open_error, sizeof open_error, "%.*s", (int)why.size,
                 (const char *)why.data);
    }
    buf_release(&why);
    return err ? COFRE_INVALID_ARGUMENT : 0;
}

static bool is_set(const char *text)
{
    return text && text[0];
}

static bool prefers_tls(const struct cofre_config *config)
{
    return config->use_tls || is_set(config->ca_file) ||
           is_set(config->cert_file) || is_set(config->key_file);
}

static bool open_needs_tls(const struct cofre *c)
{
    for (size_t i = 0; i < c->endpoint_count; i++) {
        if (c->endpoints[i].is_tls) {
            return true;
        }
    }
    return false;
}

static int lib_open_add_endpoints(struct cofre *c, const char *list,
                                  bool with_tls)
{
    struct slice text;
    c->endpoints = mem_zalloc(CLIENT_ENDPOINT_COUNT_MAX * sizeof *c->endpoints);
    while (endpoint_next(&list, &text)) {
        if (c->endpoint_count == CLIENT_ENDPOINT_COUNT_MAX) {
            snprintf(open_error, sizeof open_error, "too many endpoints");
            return COFRE_INVALID_ARGUMENT;
        }
        int code = lib_open_add_endpoint(c, text, with_tls);
        if (code != 0) {
            return code;
        }
    }
    if (c->endpoint_count == 0) {
        snprintf(open_error, sizeof open_error, "no endpoints specified");
        return COFRE_INVALID_ARGUMENT;
    }
    return 0;
}

static char *open_copy(const char *text)
{
    return text ? mem_strdup(text) : NULL;
}

int cofre_open(const struct cofre_config *config, struct cofre **ret_client)
{
    struct cofre *c = mem_zalloc(sizeof *c);
    *ret_client = NULL;
    open_error[0] = 0;
    c->pid = getpid();
    c->fd = c->timer_fd = -1;
    list_init(&c->tasks);
    c->error_text = mem_strdup("");
    c->dial_timeout_ms =
        config->dial_timeout_ms ? config->dial_timeout_ms : 2000;
    c->call_timeout_ms = config->call_timeout_ms;
    c->keepalive_time_ms = config->keepalive_time_ms;
    if (c->keepalive_time_ms && c->keepalive_time_ms < KEEPALIVE_MS_MIN) {
        c->keepalive_time_ms = KEEPALIVE_MS_MIN;
    }
    c->keepalive_timeout_ms = config->keepalive_timeout_ms
                                  ? config->keepalive_timeout_ms
                                  : KEEPALIVE_TIMEOUT_MS;
    c->request_bytes_max = config->request_bytes_max ? config->request_bytes_max
                                                     : CLIENT_REQUEST_BYTES_MAX;
    c->user = open_copy(config->user);
    c->password = open_copy(config->password);
    c->token = open_copy(config->token);
    c->on_failed = config->on_failed;
    c->ctx = config->ctx;
    bool with_tls = prefers_tls(config);
    int code = lib_open_add_endpoints(
        c, config->endpoints ? config->endpoints : "", with_tls);
    if (code == 0 && (with_tls || open_needs_tls(c))) {
        code = set_up_tls(c, config);
    }
    if (code == 0 && loop_new(&c->loop) < 0) {
        snprintf(open_error, sizeof open_error, "cannot create an event loop");
        code = COFRE_INTERNAL;
    }
    if (code != 0) {
        cofre_close(c);
        return code;
    }
    c->waker = waker_new(c->loop, client_on_interrupt, c);
    *ret_client = c;
    return 0;
}

void client_free_secret(char *text)
{
    if (text) {
        explicit_bzero(text, strlen(text));
        free(text);
    }
}

static bool has_no_cleanups(const void *ctx)
{
    return ((const struct cofre *)ctx)->cleanups == 0;
}

void cofre_close(struct cofre *c)
{
    /* After fork() parent and child share one epoll instance: closing anything
     * in the child would remove the sockets from the parent's loop. */
    if (!c || client_is_forked(c)) {
        return;
    }
    client_cancel_all(c, true);
    if (c->cleanups > 0 && c->callback_depth == 0) {
        client_run_until(c, has_no_cleanups, c, CLEANUP_MS_MAX);
    }
    client_cancel_all(c, false);
    client_close_fd(c);
    for (size_t i = 0; i < c->endpoint_count; i++) {
        if (c->endpoints[i].channel) {
            grpc_channel_free(c->endpoints[i].channel);
        }
        grpc_channel_free(c->endpoints[i].probe);
        free(c->endpoints[i].text);
    }
    free(c->endpoints);
    tls_unref(c->tls);
    if (c->waker) {
        waker_free(c->waker);
    }
    if (c->loop) {
        loop_free(c->loop);
    }
    free(c->user);
    client_free_secret(c->password);
    client_free_secret(c->token);
    free(c->error_text);
    free(c->cause);
    free(c);
}

struct grpc_channel *client_channel(struct cofre *c, size_t index)
{
    /* libuv caches the time of the loop's last pass, which may be long ago:
     * update it before new timeouts start. */
    uv_update_time(loop_uv(c->loop));
    struct client_endpoint *e = &c->endpoints[index];
    if (!e->channel) {
        /* An endpoint that accepts the connection but never responds must leave
         * time to try the others. */
        uint64_t share_ms = c->dial_timeout_ms / c->endpoint_count;
        e->channel =
            grpc_channel_new(c->loop, &e->address,
                             share_ms < DIAL_MS_MIN ? DIAL_MS_MIN : share_ms);
        if (e->is_tls) {
            grpc_channel_use_tls(e->channel, c->tls);
        }
        grpc_channel_keepalive(e->channel, c->keepalive_time_ms,
                               c->keepalive_timeout_ms);
    }
    return e->channel;
}

struct loop *cofre_loop(struct cofre *c)
{
    return c->loop;
}

size_t cofre_endpoint_count(const struct cofre *c)
{
    return c->endpoint_count;
}

const char *cofre_endpoint(const struct cofre *c, size_t index)
{
    return c->endpoints[index].text;
}

size_t cofre_current_endpoint(const struct cofre *c)
{
    return c->current;
}

void cofre_stream_without_leader(struct cofre *c)
{
    c->streams_without_leader = true;
}

void cofre_set_silence_limit(struct cofre *c, uint64_t limit_ms)
{
    c->silence_ms = limit_ms;
}

void cofre_set_failed(struct cofre *c,
                      void (*on_failed)(void *ctx,
                                        const struct cofre_failure *f),
                      void *ctx)
{
    c->on_failed = on_failed;
    c->ctx = ctx;
}

void cofre_set_call_timeout(struct cofre *c, uint64_t timeout_ms)
{
    c->call_timeout_ms = timeout_ms;
}

int cofre_error_code(const struct cofre *c)
{
    return c->error_code;
}

const char *cofre_error_text(const struct cofre *c)
{
    return c->error_text;
}

int client_error(struct cofre *c, int code, const char *text)
{
    char *fresh = mem_strdup(text ? text : "");
    free(c->error_text);
    c->error_text = fresh;
    c->error_code = code;
    return code;
}

const char *cofre_code_name(int code)
{
    return grpc_code_name((enum grpc_code)code);
}
