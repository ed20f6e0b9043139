/* Rejects connections that have the wrong scheme, port or certificate, and
 * tells both sides why. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/internal.h"

enum { LOG_INTERVAL_MS = 10000, LOGGED_MAX = 20 /* per interval and reason */ };

void net_log_rejected(struct loop *l, enum net_side side, const char *remote,
                      const char *why)
{
    uint64_t now = loop_now_ms(l);
    if (now - l->rejected_ms >= LOG_INTERVAL_MS || l->rejected_ms == 0) {
        l->rejected_ms = now;
        memset(l->rejected, 0, sizeof l->rejected);
    }
    /* A member that retries constantly must not hide the errors of others. */
    uint32_t reason = crc32c(side, why, strlen(why)) % NET_REASONS;
    if (l->rejected[reason]++ < LOGGED_MAX) {
        log_warn(side == NET_FOR_PEERS
                     ? "rejected connection on peer endpoint"
                     : "rejected connection on client endpoint",
                 LOG_STR("remote-addr", remote), LOG_STR("error", why));
    }
}

void net_conn_send_bad_request(struct conn *c, const char *why)
{
    char *text = mem_printf("HTTP/1.0 400 Bad Request\r\n"
                            "Content-Type: text/plain; charset=utf-8\r\n"
                            "Content-Length: %zu\r\n\r\n%s\n",
                            strlen(why) + 1, why);
    /* A new connection has room for it. */
    c->ops->send(c, text, strlen(text));
    free(text);
}

void conn_reject(struct conn *c, enum net_side side, const char *why)
{
    net_log_rejected(c->loop, side, conn_remote(c), why);
    net_conn_send_bad_request(c, why);
    conn_close(c, true);
}

const char *net_explain_not_http1(struct slice first_bytes)
{
    /* A handshake record of TLS 1.x: RFC 8446, section 5.1. */
    if (slice_starts(first_bytes, slice_str("\x16\x03"))) {
        return "the client uses TLS, but this port does not; use http://";
    }
    return slice_starts(first_bytes, slice_str("PRI * HTTP/2"))
               ? NET_NO_GRPC_TEXT
               : NULL;
}
