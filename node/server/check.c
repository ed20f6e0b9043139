/* Checks the settings of a member without starting it. */
#include "base/err.h"
#include "base/log.h"
#include "internal.h"
#include "server/listeners/certificates.h"

enum { HANDSHAKE_TIMEOUT_MS = 5000 };

struct check_handshake {
    struct loop *loop;
    const char *url;
    int err;
};

/* Other errors only mean that no member is running there. */
static void check_on_response(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct check_handshake *h = ctx;
    if (err == ERR_TLS) {
        h->err = err;
        log_error("cannot connect to this member's peer URL with its own "
                  "certificates, as the other members will have to",
                  LOG_STR("url", h->url), LOG_STR("error", net_err_text(err)));
    }
    loop_stop(h->loop);
}

/* OpenSSL may reject a certificate that the program which runs now accepts. */
static int check_peer_handshakes(struct node *n)
{
    const struct url_list *urls = &n->config->initial_advertise_peer_urls;
    struct check_handshake h = {.loop = n->loop};
    for (uint32_t i = 0; i < urls->count; i++) {
        struct url url;
        h.url = urls->urls[i];
        if (url_parse(h.url, &url) == 0 && node_dial_tls(n, &url)) {
            peer_fetch(n->loop, NULL, &url, node_dial_tls(n, &url), "GET",
                       "/version", NULL, slice_of(NULL, 0),
                       HANDSHAKE_TIMEOUT_MS, check_on_response, &h);
            loop_run(n->loop);
        }
    }
    return h.err;
}

int node_check_settings(int argc, char **argv,
                        int (*check)(const struct config *c))
{
    struct config c;
    struct node n = {.config = &c};
    int status = 1;
    server_add_features();
    if (config_load_dry_run(argc, argv, &c, &status) == CONFIG_RUN &&
        loop_new(&n.loop) == 0) {
        peer_set_source(config_peer_source(&c));
        int err = node_read_certificates(&n);
        err = err ? err : check_peer_handshakes(&n);
        bool has_failed = node_read_auth_token(&n) != 0 || err;
        status = check(&c) != 0 || has_failed;
        jwt_unref(n.store.tokens.jwt);
    }
    config_release(&c);
    return status;
}
