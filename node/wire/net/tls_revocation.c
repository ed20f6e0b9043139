/*
 * Closes open connections when a certificate of their peer is revoked. Each
 * loop polls the revocation lists for as long as it has connections that one
 * applies to.
 */
#include "base/log.h"
#include "net/tls.h"

static void tls_revocation_check(void *ctx)
{
    struct loop *l = ctx;
    bool is_needed = false;
    list_each(it, next, &l->conns)
    {
        struct conn *c = container_of(it, struct conn, link);
        if (!c->is_revocable || c->state == CONN_CLOSED) {
            continue;
        }
        is_needed = true;
        if (tls_session_is_revoked(c->ops_ctx, loop_now_ms(l),
                                   &c->checked_version)) {
            log_warn("closing a connection whose certificate was revoked",
                     LOG_STR("remote-addr", c->remote));
            conn_close(c, false);
        }
    }
    if (!is_needed) {
        timer_free(l->revocations);
        l->revocations = NULL;
    }
}

void tls_revocation_watch(struct conn *c)
{
    struct loop *l = c->loop;
    c->is_revocable = c->ops_ctx && tls_session_is_revocable(c->ops_ctx);
    if (c->is_revocable && l->revocations == NULL) {
        l->revocations = timer_new(l, tls_revocation_check, l);
        timer_start(l->revocations, TLS_POLL_MS, TLS_POLL_MS);
    }
}
