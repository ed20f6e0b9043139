/* Starts, connects and stops the parts of the gRPC proxy. */
#include "proxy.h"

#include <unistd.h>

#include "base/heap.h"
#include "base/log.h"
#include "base/machine.h"
#include "base/process_budget.h"
#include "internal.h"
#include "proto/proto.h"

_Static_assert(GRPC_UNAUTHENTICATED + 1 == PROXY_CODES,
               "one counter per status code");

/* ---- RPCs ---- */

static void on_started(void *ctx, const struct grpc_method *m)
{
    struct proxy_method *state = m->user;
    state->started++;
}

static void on_handled(void *ctx, struct grpc_call *call, enum grpc_code code,
                       uint64_t took_ns)
{
    struct proxy_method *state = grpc_call_user(call);
    state->handled[code]++;
    proxy_admission_release(ctx, (struct grpc_call *)(uintptr_t)call);
}

static void to_http(struct proxy *p, struct conn *c,
                    void (*accept)(struct admin *a, struct conn *c))
{
    if (p->admin) {
        accept(p->admin, c);
    } else { /* it is stopping */
        conn_close(c, false);
    }
}

/* The limit for messages of clients, to gRPC and as JSON. */
static uint32_t proxy_message_bytes_max(const struct proxy *p)
{
    uint64_t most = p->config->send_bytes_max;
    return most > PROXY_MESSAGE_BYTES_MAX ? (uint32_t)most
                                          : PROXY_MESSAGE_BYTES_MAX;
}

static void start_grpc(struct proxy *p)
{
    const struct proxy_config *c = p->config;
    proxy_admission_open(p);
    for (uint32_t i = 0; i < proxy_route_count; i++) {
        const struct proxy_route *r = &proxy_routes[i];
        p->method_states[i] = (struct proxy_method){.proxy = p, .route = r};
        p->methods[i] = (struct grpc_method){
            .path = r->path,
            .kind = r->kind,
            .on_message = r->on_message,
            .on_half_close = r->on_half_close,
            .on_end = r->on_end,
            .user = &p->method_states[i],
        };
    }
    p->method_count = proxy_route_count;
    struct grpc_server_config gc = {
        .message_bytes_max = proxy_message_bytes_max(p),
        .budget = &p->budget,
        .concurrent_streams_max = c->concurrent_streams_max,
        .keepalive_min_time_ms = c->keepalive_min_time_ms,
        .keepalive_interval_ms = c->keepalive_interval_ms,
        .keepalive_timeout_ms = c->keepalive_timeout_ms,
        .methods = p->methods,
        .method_count = p->method_count,
        .on_started = on_started,
        .on_handled = on_handled,
        .intercept = proxy_admission_intercept,
        .ctx = p,
        .pages = &p->pages.handler,
    };
    admin_http2_init(&p->pages, p->loop, &p->admin);
    p->grpc = grpc_server_new(p->loop, &gc);
}

/* ---- listeners ---- */

static void proxy_sniffed(void *ctx, struct conn *c, bool is_http2)
{
    struct proxy *p = ctx;
    if (is_http2) {
        grpc_server_accept(p->grpc, c);
    } else {
        to_http(p, c, admin_accept);
    }
}

static void proxy_accepted(void *ctx, struct conn *c)
{
    if (conn_is_tls(c)) {
        proxy_sniffed(ctx, c, conn_has_h2(c));
    } else {
        conn_sniff(c, proxy_sniffed, ctx);
    }
}

static void proxy_metrics_accepted(void *ctx, struct conn *c)
{
    to_http(ctx, c, admin_accept_metrics);
}

/* `tls` NULL: plain. */
static int proxy_open_listener(struct proxy *p, const struct net_address *a,
                               struct tls *tls,
                               void (*take)(void *ctx, struct conn *c),
                               struct listener **ret)
{
    int err = listener_open(p->loop, a, take, p, ret);
    if (err) {
        log_error("failed to listen", LOG_STR("host", a->host),
                  LOG_UINT("port", a->port),
                  LOG_STR("error", err == ERR_BUSY ? "address already in use"
                                                   : err_text(err)));
        return err;
    }
    listener_limit_unsent(*ret, &p->budget);
    if (tls) {
        listener_use_tls(*ret, tls);
    }
    return 0;
}

static void on_admin_timer(void *ctx)
{
    struct proxy *p = ctx;
    if (p->admin) {
        uint64_t memory_bytes = process_budget_refresh(&p->budget);
        if (memory_bytes) {
            admin_set_memory(p->admin, memory_bytes);
        }
        admin_tick(p->admin, loop_now_ms(p->loop));
    }
}

static int start_http(struct proxy *p)
{
    struct gateway_config gc = {.loop = p->loop,
                                .server = p->grpc,
                                .budget = &p->budget,
                                .message_bytes_max =
                                    proxy_message_bytes_max(p)};
    p->gateway = gateway_new(&gc);
    struct admin_config ac = {
        .callbacks = {.route = proxy_http_route, .ctx = p},
        .host_whitelist = "*",
        .loop = p->loop,
        .api = gateway_api(p->gateway),
        .budget = &p->budget,
        .memory_bytes = machine_memory_bytes(),
        .has_metrics_port = p->config->has_metrics,
    };
    p->admin_timer = timer_new(p->loop, on_admin_timer, p);
    timer_start(p->admin_timer, PROXY_ADMIN_TICK_MS, PROXY_ADMIN_TICK_MS);
    return admin_new(&ac, &p->admin);
}

/* ---- start and stop ---- */

static void proxy_renew(void *ctx)
{
    const struct proxy *p = ctx;
    secure_renew(p->config);
}

static void proxy_on_renewed(void *ctx)
{
}

static void proxy_on_day(void *ctx)
{
    struct proxy *p = ctx;
    loop_offload(p->loop, proxy_renew, proxy_on_renewed, p);
}

static int start_upstream(struct proxy *p)
{
    const struct proxy_config *c = p->config;
    struct buf why = BUF_INIT(4096);
    struct upstream_config uc = {
        .budget = &p->budget,
        .loop = p->loop,
        .dial_timeout_ms = PROXY_DIAL_MS,
        .keepalive_ms = c->dial_keepalive_ms,
        .keepalive_timeout_ms = c->dial_keepalive_timeout_ms,
        .no_leader_retries = PROXY_NO_LEADER_RETRIES,
        .tls = p->secure.members,
        .prefers_tls = p->secure.prefers_tls,
    };
    int err = upstream_new(&uc, c->endpoints, &p->upstream, &why);
    if (err) {
        log_error("cannot use the endpoints",
                  LOG_SLICE("error", buf_slice(&why)));
    }
    buf_release(&why);
    return err;
}

static void start_members(struct proxy *p)
{
    const struct proxy_config *c = p->config;
    gethostname(p->host, sizeof p->host - 1);
    if (c->sync_interval_ms) {
        p->sync = sync_new(p->upstream, c->sync_interval_ms);
    }
    if (c->resolver_prefix[0] == '\0') {
        return;
    }
    struct registration_config rc = {
        .upstream = p->upstream,
        .name_space = &p->name_space,
        .prefix = c->resolver_prefix,
        .address = c->advertise,
        .name = p->host,
        .ttl_s = c->resolver_ttl_s,
    };
    p->registration = registration_new(&rc);
    p->roster = roster_new(p->upstream, &p->name_space, c->resolver_prefix);
}

static int proxy_start(struct proxy *p)
{
    const struct proxy_config *c = p->config;
    int err = secure_open(&p->secure, c);
    if (err == 0) {
        err = proxy_open_listener(p, &c->listen, p->secure.listener,
                                  proxy_accepted, &p->listener);
    }
    if (err) {
        return err;
    }
    log_info("listening for gRPC proxy client requests",
             LOG_STR("address", c->listen_text));
    p->day_timer = timer_new(p->loop, proxy_on_day, p);
    timer_start(p->day_timer, PROXY_DAY_MS, PROXY_DAY_MS);
    err = proxy_config_discover(p->config);
    if (err == 0) {
        err = start_upstream(p);
    }
    if (err) {
        return err;
    }
    log_info("create proxy client", LOG_STR("endpoints", c->endpoints));
    name_space_init(&p->name_space, slice_str(c->name_space));
    p->cache = cache_new();
    proxy_streams_open(p);
    start_grpc(p);
    if (c->has_advertise) {
        p->advertised =
            grpc_channel_new(p->loop, &c->advertise_url.address, PROXY_DIAL_MS);
        if (p->secure.advertised) {
            grpc_channel_use_tls(p->advertised, p->secure.advertised);
        }
    }
    err = start_http(p);
    if (err == 0 && c->has_metrics) {
        err = proxy_open_listener(p, &c->metrics.address,
                                  c->metrics.tls ? p->secure.listener : NULL,
                                  proxy_metrics_accepted, &p->metrics_listener);
    }
    if (p->metrics_listener) {
        listener_set_protocols(p->metrics_listener, NET_HTTP1);
    }
    if (err == 0) {
        start_members(p);
        loop_stop_on_signals(p->loop, &p->signals);
        log_info("started gRPC proxy", LOG_STR("address", c->listen_text));
        net_notify_ready();
    }
    return err;
}

static void one_stopped(void *ctx)
{
    struct proxy *p = ctx;
    if (--p->stopping == 0) {
        loop_stop(p->loop);
    }
}

/* Ends the clients' streams first: they use the hub and the keeper, which use
 * the endpoints. */
static void proxy_stop(struct proxy *p)
{
    listener_close(p->listener);
    listener_close(p->metrics_listener);
    proxy_http_close(p);
    admin_free(p->admin);
    p->admin = NULL;
    timer_free(p->admin_timer);
    timer_free(p->day_timer);
    gateway_free(p->gateway);
    if (p->grpc) {
        /* Runs the loop until the clients' calls have ended and the
         * registration is revoked; both take a limited time. */
        p->stopping = 1;
        p->stopping += registration_leave(p->registration, one_stopped, p);
        grpc_server_stop(p->grpc, GRPC_UNAVAILABLE, PROTO_STOPPED_TEXT,
                         one_stopped, p);
        loop_run(p->loop);
        proxy_admission_close(p);
        grpc_server_free(p->grpc);
        proxy_streams_close(p);
        cache_free(p->cache);
        name_space_release(&p->name_space);
    }
    sync_free(p->sync);
    registration_free(p->registration);
    roster_free(p->roster);
    upstream_free(p->upstream);
    secure_close(&p->secure);
}

static int proxy_run(struct proxy_config *c)
{
    struct proxy p = {.config = c};
    list_init(&p.http);
    log_detach();
    if (loop_new(&p.loop) != 0) {
        log_error("cannot create the event loop");
        return 1;
    }
    int err = proxy_start(&p);
    if (err == 0) {
        loop_run(p.loop);
    }
    proxy_stop(&p);
    return err ? 1 : loop_exit_by_signal(p.signals.number);
}

static bool proxy_may_need_root(const struct proxy_config *c)
{
    return c->members_tls.cert_file[0] || c->members_tls.ca_file[0] ||
           c->listener_tls.cert_file[0] || c->listener_tls.ca_file[0] ||
           c->listener_tls.revoked_file[0] || strstr(c->endpoints, "unix") ||
           net_address_may_need_root(&c->listen) ||
           (c->has_metrics && net_address_may_need_root(&c->metrics.address));
}

int proxy_main(int argc, char **argv)
{
    struct proxy_config c = {0};
    int status = 0;
    if (proxy_config_load(&c, argc, argv, &status)) {
        process_drop_privileges(c.makes_certificate ? c.data_dir : NULL, NULL,
                                proxy_may_need_root(&c));
        if (!heap_keep_freed()) {
            log_warn("/proc/self/statm is missing or incomplete; the proxy "
                     "will limit "
                     "requests by fixed budgets");
        }
        status = proxy_run(&c);
    }
    proxy_config_release(&c);
    return status;
}
