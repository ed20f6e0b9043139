/*
 * Runs libmicrohttpd on the loop, and limits the connections of a port. Streams
 * of the API may occupy all connections for days, so some beyond the limit
 * are reserved for requests that do not wait: a healthy member must not be
 * restarted because its probe could not connect, and the change that the
 * streams wait for must get through. When these are in use too, a new
 * connection displaces the oldest of them.
 *
 * The limit is checked here and not by libmicrohttpd, which would close further
 * connections without a response.
 *
 * libmicrohttpd does not report a head until it is complete, so heads cannot be
 * counted as they arrive. Instead, the number of connections is limited by what
 * they may hold, and only a few have room for a large head.
 */
#include "port.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/err.h"
#include "base/mem.h"

enum {
    IDLE_TIMEOUT_S = 300,
    SPARE_TIMEOUT_S = 10,
    TLS_FILES = 3,          /* the socket, and a pair for the decrypted bytes */
    OTHER_FILES_MAX = 1024, /* left for gRPC, peers and health checks */
/* Memory of a connection, most of it for request headers. Only in the library
 * that deploy/deps/libraries.sh has patched, unused pages are not resident. */
#ifdef MHD_RELEASES_UNUSED_PAGES
    LARGE_BYTES = 1 << 20,
#else
    LARGE_BYTES = 64 << 10,
#endif
    /* Above 32 KiB libmicrohttpd maps the memory, and can release its pages. */
    SMALL_BYTES = 40 << 10,
    /* Large connections may take this fraction of the process's memory. */
    LARGE_DIVISOR = 16,
};

/* ---- running ---- */

static void admin_daemon_run(void *ctx)
{
    struct admin_daemon *d = ctx;
    uint64_t timeout_ms;
    MHD_run(d->mhd);
    if (MHD_get_timeout64(d->mhd, &timeout_ms) == MHD_YES) {
        timer_start(d->timer, timeout_ms, 0);
    }
}

static void admin_daemon_on_ready(uv_poll_t *poll, int status, int events)
{
    admin_daemon_run(poll->data);
}

void admin_daemon_wake(struct admin_daemon *d)
{
    timer_start(d->timer, 0, 0);
}

/* ---- connections ---- */

/* A connection with TLS needs 50% more memory. */
static bool admin_port_has_room(const struct admin_port *port)
{
    const struct admin *a = port->admin;
    uint32_t http2 = port->is_metrics_only ? 0 : a->http2_count;
    uint64_t count = port->connections + http2;
    bool is_in_budget =
        count < a->connections_max &&
        count + port->tls_count / 2 <
            a->config.memory_bytes / ADMIN_MEMORY_PER_CONNECTION;
    return port->files < port->files_max &&
           admin_allows_connections(a->config.budget, count, is_in_budget);
}

static void admin_port_on_connection(void *cls, struct MHD_Connection *conn,
                                     void **context,
                                     enum MHD_ConnectionNotificationCode code)
{
    struct admin_port *port = cls;
    bool is_new = code == MHD_CONNECTION_NOTIFY_STARTED;
    if (is_new) {
        *context = port->arriving;
        port->arriving = NULL;
    }
    struct admin_link *link = *context;
    int step = is_new ? 1 : -1;
    link->daemon->connections += step;
    /* The buffers of TLS take about as much as the head. */
    memory_count(port->admin->config.budget, MEMORY_CONNECTIONS,
                 step * (link->is_tls ? 2 : 1) * ADMIN_HEAD_BYTES);
    if (link->is_spare) {
        port->spares += step;
        list_remove(&link->in_spares);
    } else {
        port->connections += step;
        port->tls_count += step * link->is_tls;
        port->files += step * (link->is_tls ? TLS_FILES : 1);
    }
    if (!is_new) {
        free(link);
    } else if (link->is_spare) {
        list_append(&port->spare_links, &link->in_spares);
        MHD_set_connection_option(conn, MHD_CONNECTION_OPTION_TIMEOUT,
                                  (unsigned)SPARE_TIMEOUT_S);
    }
}

/* NULL: the process has no more files. */
static struct admin_daemon *admin_daemon_new(struct admin_port *port,
                                             bool is_lenient)
{
    uint32_t large = is_lenient ? 0
                     : port->large_left < ADMIN_DAEMON_CONNECTIONS
                         ? (uint32_t)port->large_left
                         : ADMIN_DAEMON_CONNECTIONS;
    struct MHD_Daemon *mhd = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_NO_THREAD_SAFETY | MHD_USE_NO_LISTEN_SOCKET |
            MHD_ALLOW_SUSPEND_RESUME | MHD_ALLOW_UPGRADE,
        0, NULL, NULL, admin_on_request, port, MHD_OPTION_NOTIFY_COMPLETED,
        admin_on_completed, NULL, MHD_OPTION_URI_LOG_CALLBACK, admin_on_target,
        port, MHD_OPTION_NOTIFY_CONNECTION, admin_port_on_connection, port,
        MHD_OPTION_CONNECTION_LIMIT, (unsigned)INT_MAX,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_TIMEOUT_S,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        (size_t)(large ? LARGE_BYTES : SMALL_BYTES),
        /* Ambiguous requests are rejected. */
        MHD_OPTION_CLIENT_DISCIPLINE_LVL, is_lenient ? 0 : 1, MHD_OPTION_END);
    if (mhd == NULL) {
        return NULL;
    }
    struct loop *loop = port->admin->config.loop;
    struct admin_daemon *d = mem_zalloc(sizeof *d);
    int fd = MHD_get_daemon_info(mhd, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    if (uv_poll_init(loop_uv(loop), &d->poll, fd) != 0) {
        MHD_stop_daemon(mhd);
        free(d);
        return NULL;
    }
    d->mhd = mhd;
    d->is_lenient = is_lenient;
    d->connections_max = large ? large : ADMIN_DAEMON_CONNECTIONS;
    port->large_left -= large;
    d->poll.data = d;
    uv_poll_start(&d->poll, UV_READABLE, admin_daemon_on_ready);
    d->timer = timer_new(loop, admin_daemon_run, d);
    return d;
}

/* The first daemon of this kind with room. If none can be added, it is the very
 * first one, which is strict. */
static struct admin_daemon *admin_port_pick_daemon(struct admin_port *port,
                                                   bool is_lenient)
{
    struct admin_daemon *d = port->daemons;
    while (d && (d->connections >= d->connections_max ||
                 d->is_lenient != is_lenient)) {
        if (d->next == NULL) {
            d->next = admin_daemon_new(port, is_lenient);
        }
        d = d->next;
    }
    return d ? d : port->daemons;
}

/* False: too many displaced connections are not closed yet. */
static bool admin_port_displace_spare(struct admin_port *port)
{
    memory_refuse(port->admin->config.budget, REFUSAL_CONNECTIONS,
                  slice_str(""), "too many HTTP connections are open");
    if (port->spares >= 2 * ADMIN_SPARE_MAX || list_empty(&port->spare_links)) {
        return false;
    }
    struct admin_link *oldest =
        container_of(port->spare_links.next, struct admin_link, in_spares);
    list_remove(&oldest->in_spares);
    shutdown(oldest->fd, SHUT_RDWR);
    return true;
}

/* libmicrohttpd closes the descriptor even when it rejects it, so it must not
 * be closed again here: the number may have been reused. */
void admin_port_add(struct admin_port *port, struct admin_link *link,
                    struct conn *c)
{
    bool is_spare = !admin_port_has_room(port);
    if (is_spare) {
        /* In a large batch, later connections would displace earlier ones
         * before those are served. */
        loop_accept_slowly(port->admin->config.loop);
    }
    if (is_spare && port->spares >= ADMIN_SPARE_MAX &&
        !admin_port_displace_spare(port)) {
        conn_close(c, false);
        free(link);
        return;
    }
    struct admin_daemon *d = link->daemon =
        admin_port_pick_daemon(port, link->is_lenient);
    link->is_spare = is_spare;
    list_init(&link->in_spares);
    link->fd = conn_detach_fd(c);
    port->arriving = link;
    if (link->fd >= 0) {
        MHD_add_connection(d->mhd, link->fd, NULL, 0);
        admin_daemon_wake(d);
    }
    free(port->arriving); /* NULL if the connection has got it */
    port->arriving = NULL;
}

/* ---- the port ---- */

uint32_t admin_port_connections(const struct admin_port *port)
{
    return port ? port->connections : 0;
}

int admin_port_open(struct admin *a, bool is_metrics_only,
                    struct admin_port **ret_port)
{
    struct admin_port *port = mem_zalloc(sizeof *port);
    port->admin = a;
    list_init(&port->spare_links);
    list_init(&port->greetings);
    port->is_metrics_only = is_metrics_only;
    uint64_t files = net_files_max();
    port->files_max =
        files - (files / 4 < OTHER_FILES_MAX ? files / 4 : OTHER_FILES_MAX);
    port->large_left =
        is_metrics_only ? 0
                        : a->config.memory_bytes / LARGE_DIVISOR / LARGE_BYTES;
    port->daemons = admin_daemon_new(port, false);
    if (port->daemons == NULL) {
        free(port);
        return ERR_IO;
    }
    *ret_port = port;
    return 0;
}

static void admin_daemon_free(uv_handle_t *poll)
{
    free(poll->data);
}

void admin_port_close(struct admin_port *port)
{
    if (port == NULL) {
        return;
    }
    admin_greetings_close(port);
    for (struct admin_daemon *d = port->daemons; d; d = d->next) {
        uv_close((uv_handle_t *)&d->poll, admin_daemon_free);
        MHD_run(d->mhd); /* sends the last responses */
        MHD_stop_daemon(d->mhd);
        timer_free(d->timer);
    }
    free(port);
}
