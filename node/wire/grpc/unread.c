/*
 * Closes connections whose clients do not read, when all unread responses
 * together exceed their limit (base/unread.h).
 */
#include "grpc/local.h"

void grpc_unread_watch(struct grpc_server *s)
{
    if (!s->is_short && !unread_has_room(s->config.unread)) {
        s->is_short = true;
        timer_start(s->unread_timer, UNREAD_CHECK_MS, 0);
    }
}

void grpc_unread_check(void *server)
{
    struct grpc_server *s = server;
    s->is_short = !unread_has_room(s->config.unread);
    if (!s->is_short) {
        return;
    }
    list_each(it, safe, &s->conns)
    {
        struct grpc_conn *gc = container_of(it, struct grpc_conn, link);
        if (h2_conn_is_stalled(gc->h2)) {
            unread_log_closed(s->config.unread, conn_remote(gc->conn),
                              h2_conn_unread(gc->h2));
            conn_close(gc->conn, false);
        }
    }
    grpc_local_close_stalled(s);
    timer_start(s->unread_timer, UNREAD_CHECK_MS, 0);
}
