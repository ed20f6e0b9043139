/* Private to admin: HTTP/1.1, which libmicrohttpd reads and writes. */
#ifndef ADMIN_PORT_H
#define ADMIN_PORT_H

#include <microhttpd.h>

#include "internal.h"

/* libmicrohttpd walks all suspended connections of a daemon whenever one of
 * them is resumed, so a port divides its connections among several daemons. */
enum { ADMIN_DAEMON_CONNECTIONS = 512 };

struct admin_daemon {
    struct admin_daemon *next;
    struct MHD_Daemon *mhd;
    uv_poll_t poll; /* polls the daemon's epoll descriptor */
    struct timer *timer;
    uint32_t connections, connections_max;
    bool is_lenient; /* see struct admin_link */
};

struct admin_port {
    struct admin *admin;
    struct admin_daemon *daemons; /* at least one */
    bool is_metrics_only;
    /* Connections within the limit, and their files. */
    uint32_t connections;
    uint32_t tls_count; /* those of them with TLS */
    uint64_t files;
    uint64_t files_max; /* its share of the open file limit */
    /* Later daemons may have this many connections for large heads. */
    uint64_t large_left;
    uint32_t spares;
    struct list spare_links; /* those that are not displaced, oldest first */
    struct list greetings;   /* connections that greeting.c has not passed on */
    struct admin_link *arriving; /* during MHD_add_connection() */
};

/* What is known about a connection. */
struct admin_link {
    struct admin_daemon *daemon;
    int fd;
    bool is_tls;
    bool is_spare;
    bool is_lenient; /* lines may end with LF alone; it carries one request */
    struct list in_spares;
    char remote[];
};

/* port.c: limits of connections. */
/* ERR_IO. */
int admin_port_open(struct admin *a, bool is_metrics_only,
                    struct admin_port **ret_port);
/* No connection may be suspended. NULL is fine. */
void admin_port_close(struct admin_port *port);
/* Takes ownership of the link and of the connection, which has no TLS. */
void admin_port_add(struct admin_port *port, struct admin_link *link,
                    struct conn *c);
/* Lets libmicrohttpd run soon, after a connection was resumed or closed. */
void admin_daemon_wake(struct admin_daemon *d);

/* greeting.c */
/* Takes ownership of a new connection. */
void admin_greet(struct admin_port *port, struct conn *c);
void admin_greetings_close(struct admin_port *port);

/* exchange.c */
/* The callbacks of libmicrohttpd; `cls` is the port. */
void *admin_on_target(void *cls, const char *target,
                      struct MHD_Connection *conn);
enum MHD_Result admin_on_request(void *cls, struct MHD_Connection *conn,
                                 const char *path, const char *method,
                                 const char *version, const char *body,
                                 size_t *body_size, void **state);
void admin_on_completed(void *cls, struct MHD_Connection *conn, void **state,
                        enum MHD_RequestTerminationCode why);
/* Resumes the connections whose bodies wait for a turn. */
void admin_exchange_end_turns(struct admin *a);
bool admin_exchange_is_busy(const struct admin *a);
void admin_exchange_find_hangups(struct admin *a);
/* Closes connections whose clients do not read, if there is no room for the
 * responses of others. */
void admin_exchange_check_unread(struct admin *a);

/* Queues the response to a handshake, in place of the request, which is freed.
 * The exchange owns `u` until upgrade.c clears the pointer that this returns.
 */
struct admin_upgrade **admin_exchange_upgrade(struct admin_request *rq,
                                              struct MHD_Response *response,
                                              struct admin_upgrade *u,
                                              struct admin_daemon **ret_daemon);

/* upgrade.c: the connection has ended before the upgrade. NULL is fine. */
void admin_upgrade_fail(struct admin_upgrade *u);

#endif
