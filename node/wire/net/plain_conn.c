/* Sends and receives a connection's bytes without TLS. */
#include <errno.h>
#include <sys/socket.h>

#include "net/internal.h"

static ssize_t plain_recv(struct conn *c, void *data, size_t size, bool peek)
{
    for (;;) {
        ssize_t n = recv(c->fd, data, size, peek ? MSG_PEEK : 0);
        if (n >= 0 || errno != EINTR) {
            return n >= 0 ? n : net_error(errno);
        }
    }
}

static ssize_t plain_send(struct conn *c, const void *data, size_t size)
{
    for (;;) {
        ssize_t n = send(c->fd, data, size, MSG_NOSIGNAL);
        if (n >= 0 || errno != EINTR) {
            return n >= 0 ? n : net_error(errno);
        }
    }
}

static int plain_shut(struct conn *c)
{
    shutdown(c->fd, SHUT_WR);
    return 0;
}

void net_conn_make_plain(struct conn *c)
{
    static const struct conn_ops plain = {plain_recv, plain_send, plain_shut,
                                          NULL};
    c->ops = &plain;
    c->ops_ctx = NULL;
    c->is_revocable = false;
}
