/*
 * Limits the connections of a port. Streams of the gateway may occupy all
 * connections for days, so some beyond the limit are reserved for requests that
 * do not wait: a healthy member must not be restarted because its probe could
 * not connect, and the change that the streams wait for must get through.
 *
 * The limit is checked here and not by libmicrohttpd, which would close further
 * connections without an answer.
 */
#include <limits.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "internal.h"
#include "net/net.h"

enum {
    IDLE_TIMEOUT_S = 300,
    SPARE_TIMEOUT_S = 10,
    TLS_FILES = 3, /* the socket, and a pair for the decrypted bytes */
};

/* The number of further connections that are within the limit. */
static uint32_t port_room(const struct admin_port *port)
{
    uint32_t max = port->admin->config.connections_max;
    uint64_t room = (max ? max : ADMIN_CONNECTIONS_MAX) - port->connections;
    uint64_t files =
        port->files_max > port->files ? port->files_max - port->files : 0;
    return (uint32_t)(files < room ? files : room);
}

/* A connection is marked as spare when it is opened, by setting its context. */
static void on_connection(void *cls, struct MHD_Connection *conn,
                          void **context, enum MHD_ConnectionNotificationCode c)
{
    struct admin_port *port = cls;
    uint32_t files = admin_port_is_tls(conn) ? TLS_FILES : 1;
    if (c == MHD_CONNECTION_NOTIFY_CLOSED && *context) {
        atomic_fetch_sub(&port->others, 1);
    } else if (c == MHD_CONNECTION_NOTIFY_CLOSED) {
        port->connections--;
        port->files -= files;
    } else if (port_room(port) == 0) {
        *context = port;
        MHD_set_connection_option(conn, MHD_CONNECTION_OPTION_TIMEOUT,
                                  (unsigned)SPARE_TIMEOUT_S);
    } else {
        port->connections++;
        port->files += files;
        atomic_fetch_sub(&port->others, 1);
    }
    atomic_store(&port->room, port_room(port));
}

bool admin_port_is_spare(struct MHD_Connection *conn)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    return info && info->socket_context;
}

/* libmicrohttpd stores the address given with a connection. For a connection
 * behind TLS, which has no useful socket address, it gets a Unix address with
 * this marker and the client's address as text. */
static const char tls_marker[] = "TLS";

static void port_write_tls_address(struct sockaddr_storage *to,
                                   const char *remote)
{
    struct sockaddr_un *un = (struct sockaddr_un *)to;
    un->sun_family = AF_UNIX;
    memcpy(un->sun_path, tls_marker, sizeof tls_marker);
    snprintf(un->sun_path + sizeof tls_marker,
             sizeof un->sun_path - sizeof tls_marker, "%s", remote);
}

static const struct sockaddr_storage *
port_address_of(struct MHD_Connection *conn)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    return info ? (const void *)info->client_addr : NULL;
}

/* The client's address after the marker; NULL: the connection has no TLS. */
static const char *port_tls_client(const struct sockaddr_storage *address)
{
    const struct sockaddr_un *un = (const struct sockaddr_un *)address;
    return address && un->sun_family == AF_UNIX &&
                   strcmp(un->sun_path, tls_marker) == 0
               ? un->sun_path + sizeof tls_marker
               : NULL;
}

bool admin_port_is_tls(struct MHD_Connection *conn)
{
    return port_tls_client(port_address_of(conn)) != NULL;
}

void admin_port_remote(struct MHD_Connection *conn,
                       char ret[ADMIN_REMOTE_BYTES])
{
    const struct sockaddr_storage *address = port_address_of(conn);
    const char *behind = port_tls_client(address);
    snprintf(ret, ADMIN_REMOTE_BYTES, "%s", behind ? behind : "");
    if (behind == NULL && address) {
        net_address_text(address, sizeof *address, ret, ADMIN_REMOTE_BYTES);
    }
}

int admin_port_open(struct admin *a, struct admin_port *port)
{
    port->admin = a;
    port->files_max = net_files_max() / 4 * 3;
    atomic_store(&port->room, port_room(port));
    port->daemon = MHD_start_daemon(
        MHD_USE_EPOLL_INTERNAL_THREAD | MHD_USE_NO_LISTEN_SOCKET |
            MHD_ALLOW_SUSPEND_RESUME | MHD_ALLOW_UPGRADE | MHD_USE_ITC,
        0, NULL, NULL, admin_on_request, port, MHD_OPTION_NOTIFY_COMPLETED,
        admin_on_completed, NULL, MHD_OPTION_URI_LOG_CALLBACK, admin_on_target,
        port, MHD_OPTION_NOTIFY_CONNECTION, on_connection, port,
        MHD_OPTION_CONNECTION_LIMIT, (unsigned)INT_MAX,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_TIMEOUT_S,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)ADMIN_MEMORY_BYTES,
        /* Ambiguous requests are refused. */
        MHD_OPTION_CLIENT_DISCIPLINE_LVL, 1, MHD_OPTION_END);
    return port->daemon ? 0 : ERR_IO;
}

/* Logged once, until connections are accepted again. */
static void admin_port_refuse(struct admin_port *port, struct conn *c)
{
    conn_close(c, false);
    if (!port->is_full) {
        port->is_full = true;
        log_warn("refusing HTTP connections: too many are open",
                 LOG_UINT("open-files-limit", net_files_max()));
    }
}

/* libmicrohttpd closes the descriptor also when it refuses it, so it must not
 * be closed again here: the number may have been reused. */
void admin_port_take(struct admin_port *port, struct conn *c, bool is_tls)
{
    struct sockaddr_storage peer = {0}, behind_tls = {0};
    socklen_t size = sizeof peer;
    uint64_t others = atomic_load(&port->others);
    uint64_t room = atomic_load(&port->room);
    if (others >= room + ADMIN_SPARE_MAX) {
        admin_port_refuse(port, c);
        return;
    }
    port->is_full &= others >= room;
    port_write_tls_address(&behind_tls, conn_remote(c));
    int fd = conn_plain_fd(c);
    if (fd < 0) {
        return;
    }
    if (is_tls) {
        peer = behind_tls;
    } else if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0) {
        close(fd);
        return;
    }
    atomic_fetch_add(&port->others, 1);
    /* Pass the full size, since admin_port_is_tls() reads the path. */
    if (MHD_add_connection(port->daemon, fd, (struct sockaddr *)&peer,
                           sizeof peer) != MHD_YES) {
        atomic_fetch_sub(&port->others, 1);
    }
}
