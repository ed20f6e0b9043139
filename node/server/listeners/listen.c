/*
 * Listeners. On the client port the first bytes decide: connections that begin
 * with the HTTP/2 preface go to the gRPC server, all others to libmicrohttpd.
 */
#include <stdlib.h>
#include <unistd.h>

#include "base/address.h"
#include "base/container.h"
#include "base/err.h"
#include "base/log.h"
#include "listen.h"
#include "server/member/node.h"

static void listen_sniffed(void *ctx, struct conn *c, bool is_http2)
{
    struct node *n = ctx;
    if (is_http2) {
        grpc_server_accept(n->grpc, c);
        return;
    }
    admin_accept(n->admin, c);
}

static void listen_client_accepted(void *ctx, struct conn *c)
{
    if (conn_is_tls(c)) {
        listen_sniffed(ctx, c, conn_has_h2(c));
    } else {
        conn_sniff(c, listen_sniffed, ctx);
    }
}

/* With --listen-client-http-urls, the client port serves gRPC only. */
static void listen_grpc_sniffed(void *ctx, struct conn *c, bool is_http2)
{
    if (is_http2) {
        listen_sniffed(ctx, c, true);
    } else {
        conn_reject(c, NET_FOR_CLIENTS,
                    "this port serves only gRPC without TLS; HTTP is served at "
                    "--listen-client-http-urls");
    }
}

static void listen_grpc_accepted(void *ctx, struct conn *c)
{
    if (conn_is_tls(c)) {
        listen_sniffed(ctx, c, true);
    } else {
        conn_sniff(c, listen_grpc_sniffed, ctx);
    }
}

static void listen_http_accepted(void *ctx, struct conn *c)
{
    struct node *n = ctx;
    admin_accept(n->admin, c);
}

static void listen_metrics_accepted(void *ctx, struct conn *c)
{
    struct node *n = ctx;
    admin_accept_metrics(n->admin, c);
}

static void listen_peer_accepted(void *ctx, struct conn *c)
{
    struct node *n = ctx;
    peers_accept(n->peers, c);
}

static const char *listen_error(int err)
{
    return err == ERR_BUSY      ? "address already in use"
           : err == ERR_REFUSED ? "permission denied"
                                : err_text(err);
}

static bool listen_is_same_address(const struct net_address *a,
                                   const struct net_address *b)
{
    return a->port == b->port && strcmp(a->path, b->path) == 0 &&
           (address_host_equal(a->host, b->host) ||
            (address_host_is_any(a->host) && address_host_is_any(b->host)));
}

/* The listeners for one purpose: their URLs, and what accepts connections. */
struct listen_group {
    const struct url_list *urls;
    struct tls *tls;
    enum net_protocols protocols;
    void (*accepted)(void *ctx, struct conn *c);
    struct listener **listeners;
    const char *error_message;
};

/* An http:// and an https:// URL with the same address share one listener. */
static int listen_open_url(struct node *n, const struct listen_group *d,
                           const struct url *urls, uint32_t i)
{
    struct listener **listeners = d->listeners;
    for (uint32_t k = 0; k < i; k++) {
        if (listen_is_same_address(&urls[k].address, &urls[i].address)) {
            listeners[i] = listener_ref(listeners[k]);
            if (urls[k].tls != urls[i].tls) {
                listener_use_tls(listeners[i], d->tls);
                listener_allow_plain(listeners[i], true);
            }
            return 0;
        }
    }
    int err =
        listener_open(n->loop, &urls[i].address, d->accepted, n, &listeners[i]);
    if (err == 0) {
        listener_set_protocols(listeners[i], d->protocols);
    }
    if (err == 0 && listeners != n->listeners.peer) {
        listener_limit_unsent(listeners[i], &n->budget);
    }
    if (err == 0 && urls[i].tls) {
        listener_use_tls(listeners[i], d->tls);
    }
    return err;
}

static int listen_open_group(struct node *n, const struct listen_group *d)
{
    struct url urls[CONFIG_URLS_MAX];
    for (uint32_t i = 0; i < d->urls->count; i++) {
        int err = config_parse_listen_url(d->urls->urls[i], &urls[i]);
        if (err == 0) {
            urls[i].address.shares_port = n->config->socket_reuse_port;
            err = listen_open_url(n, d, urls, i);
        }
        if (err) {
            log_error(d->error_message, LOG_STR("url", d->urls->urls[i]),
                      LOG_STR("error", listen_error(err)),
                      LOG_UINT("user-id", geteuid()));
            return err;
        }
    }
    return 0;
}

/* A published port of the container would accept connections and close them. */
static void listen_warn_of_loopback(const struct url_list *urls)
{
    struct buf container = BUF_INIT(SIZE_MAX);
    container_id(&container);
    bool is_closed_in = container.size > 0;
    buf_release(&container);
    for (uint32_t i = 0; is_closed_in && i < urls->count; i++) {
        struct url url;
        is_closed_in = config_parse_listen_url(urls->urls[i], &url) == 0 &&
                       address_host_is_loopback(url.address.host);
    }
    if (is_closed_in) {
        log_warn("listening only on localhost in a container, so other "
                 "containers and published ports cannot connect",
                 LOG_STR("what-to-do",
                         "set --listen-client-urls=http://0.0.0.0:2379 and "
                         "--advertise-client-urls"));
    }
}

static int listen_open_client_groups(struct node *n)
{
    const struct config *c = n->config;
    static const char error_message[] = "creating client listener failed";
    bool is_split = c->listen_client_http_urls.count > 0;
    /* Without a store, only health checks, metrics and status are served. */
    bool is_closed = n->repair.lacks_store;
    const struct listen_group groups[] = {
        {&c->listen_client_urls, n->certificates.client,
         is_closed  ? NET_HTTP1
         : is_split ? NET_HTTP2
                    : NET_HTTP1 | NET_HTTP2,
         is_closed  ? listen_http_accepted
         : is_split ? listen_grpc_accepted
                    : listen_client_accepted,
         n->listeners.client, error_message},
        {&c->listen_client_http_urls, n->certificates.client, NET_HTTP1,
         listen_http_accepted, n->listeners.http, error_message},
        {&c->listen_metrics_urls, n->certificates.client, NET_HTTP1,
         listen_metrics_accepted, n->listeners.metrics,
         "creating metrics listener failed"},
    };
    log_info("configuring client listeners",
             LOG_STR("listen-client-urls", c->listen_client_urls.text));
    listen_warn_of_loopback(&c->listen_client_urls);
    int err = 0;
    for (size_t i = 0; err == 0 && i < sizeof groups / sizeof *groups; i++) {
        err = listen_open_group(n, &groups[i]);
    }
    return err;
}

int node_listen_for_peers(struct node *n)
{
    const struct url_list *urls = &n->config->listen_peer_urls;
    const struct listen_group group = {urls,
                                       n->certificates.peer,
                                       NET_HTTP1,
                                       listen_peer_accepted,
                                       n->listeners.peer,
                                       "creating peer listener failed"};
    log_info("configuring peer listeners",
             LOG_STR("listen-peer-urls", urls->text));
    int err = listen_open_group(n, &group);
    for (uint32_t i = 0; err == 0 && i < urls->count; i++) {
        listener_reserve(n->listeners.peer[i], NET_FILES_RESERVED_PEERS);
    }
    return err;
}

int node_listen(struct node *n)
{
    int err = node_listen_for_peers(n);
    return err ? err : listen_open_client_groups(n);
}

void node_unlisten(struct node *n)
{
    for (int i = 0; i < CONFIG_URLS_MAX; i++) {
        listener_close(n->listeners.client[i]);
        listener_close(n->listeners.http[i]);
        listener_close(n->listeners.metrics[i]);
        listener_close(n->listeners.peer[i]);
        n->listeners.client[i] = n->listeners.http[i] = NULL;
        n->listeners.metrics[i] = n->listeners.peer[i] = NULL;
    }
}
