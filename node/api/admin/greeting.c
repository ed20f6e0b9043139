/*
 * Looks at the first request of a connection before libmicrohttpd reads it.
 *
 * Probes in shell scripts end their lines with LF alone, which RFC 9112
 * (section 2.2) lets a server accept. A proxy in front may divide such bytes
 * into requests differently than we do, so the connection is closed after one
 * request. Later requests of other connections must end their lines with CRLF.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "port.h"

enum {
    PEEK_BYTES = 4096,
    /* Short, because a waiting connection does not count for the port's
       limit. */
    WAIT_MS = 1000,
};

struct admin_greeting {
    struct list in_port;
    struct admin_port *port;
    struct admin_link *link;
    struct conn *conn;
    struct timer *timer;
};

enum line_ends { ENDS_UNKNOWN, ENDS_CRLF, ENDS_BARE_LF };

static enum line_ends greeting_line_ends(struct slice head)
{
    for (size_t i = 0; i < head.size; i++) {
        if (head.data[i] != '\n') {
            continue;
        }
        if (i == 0 || head.data[i - 1] != '\r') {
            return ENDS_BARE_LF;
        }
        if (i >= 2 && head.data[i - 2] == '\n') {
            return ENDS_CRLF;
        }
    }
    return head.size == PEEK_BYTES ? ENDS_CRLF : ENDS_UNKNOWN;
}

static void greeting_free(struct admin_greeting *g)
{
    list_remove(&g->in_port);
    timer_free(g->timer);
    free(g->link);
    free(g);
}

static void greeting_pass_on(void *ctx)
{
    struct admin_greeting *g = ctx;
    conn_set_handler(g->conn, NULL, NULL);
    admin_port_add(g->port, g->link, g->conn);
    g->link = NULL;
    greeting_free(g);
}

static void greeting_on_readable(void *ctx)
{
    struct admin_greeting *g = ctx;
    char seen[PEEK_BYTES];
    int size = conn_peek(g->conn, seen, sizeof seen);
    if (size <= 0) {
        return; /* closed: on_closed follows */
    }
    struct slice head = slice_of(seen, (size_t)size);
    const char *why = net_explain_not_http1(head);
    enum line_ends ends = greeting_line_ends(head);
    if (why) {
        conn_set_handler(g->conn, NULL, NULL);
        conn_reject(g->conn, NET_FOR_CLIENTS, why);
        greeting_free(g);
    } else if (ends != ENDS_UNKNOWN) {
        g->link->is_lenient = ends == ENDS_BARE_LF;
        greeting_pass_on(g);
    }
}

static void greeting_on_closed(void *ctx, int err)
{
    greeting_free(ctx);
}

void admin_greet(struct admin_port *port, struct conn *c)
{
    static const struct conn_handler handler = {
        .on_readable = greeting_on_readable, .on_closed = greeting_on_closed};
    struct admin_link *link =
        mem_zalloc(sizeof *link + strlen(conn_remote(c)) + 1);
    link->is_tls = conn_is_tls(c);
    strcpy(link->remote, conn_remote(c));
    c = conn_decrypt(c, port->admin->config.budget);
    if (c == NULL) {
        free(link);
        return;
    }
    struct admin_greeting *g = mem_alloc(sizeof *g);
    *g = (struct admin_greeting){.port = port, .link = link, .conn = c};
    list_append(&port->greetings, &g->in_port);
    g->timer = timer_new(conn_loop(c), greeting_pass_on, g);
    timer_start(g->timer, WAIT_MS, 0);
    conn_set_handler(c, &handler, g);
}

void admin_greetings_close(struct admin_port *port)
{
    while (!list_empty(&port->greetings)) {
        struct admin_greeting *g =
            container_of(port->greetings.next, struct admin_greeting, in_port);
        conn_set_handler(g->conn, NULL, NULL);
        conn_close(g->conn, false);
        greeting_free(g);
    }
}
