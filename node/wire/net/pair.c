/* Connects two parts of this process by a socket pair, such as a request over
 * HTTP/2 with the server of HTTP/1.1. */
#include <sys/socket.h>
#include <unistd.h>

#include "base/err.h"
#include "net/internal.h"

int conn_pair(struct loop *l, struct conn **ret_a, struct conn **ret_b)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                   fds) != 0) {
        return ERR_IO;
    }
    int last = fds[0] > fds[1] ? fds[0] : fds[1];
    if (last >= net_files_end(NET_FILES_RESERVED)) {
        close(fds[0]);
        close(fds[1]);
        return ERR_IO;
    }
    struct conn *a = net_conn_new(l, fds[0]);
    struct conn *b = a ? net_conn_new(l, fds[1]) : NULL;
    if (b == NULL) {
        close(fds[1]);
        if (a) {
            conn_close(a, false);
        } else {
            close(fds[0]);
        }
        return ERR_IO;
    }
    *ret_a = a;
    *ret_b = b;
    return 0;
}
