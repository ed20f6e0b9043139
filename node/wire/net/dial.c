/*
 * Connects to an address, for every client in this tree:
 *
 *   resolving -> connecting (one address after the other) -> handshake
 *   (with TLS) -> done
 */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "net/lookup.h"
#include "net/tls.h"

enum {
    REQUERY_MS = 2000,
    QUERIES_MAX = 4, /* for one name at the same time */
};

/* A DNS look-up for a host name. It continues when its dials are cancelled, and
 * later dials to the same name share it: so the response of a name server that
 * takes longer than one dial's timeout is used all the same. But an old query
 * may never be answered although the name exists by now. Then the name is
 * queried again, and the first successful response serves all dials. */
struct query {
    struct lookup lookup;
    struct loop *loop;
    struct list link;  /* in `loop->queries` until it is answered */
    struct list dials; /* dials without a response yet */
    uint32_t refs;     /* the look-up's and those of all dials that use it */
    char host[256];
    char port[8];
    uint64_t queried_ms;
    int status; /* 0 or UV_EAI_* */
    struct addrinfo *found;
};

struct dial {
    struct loop *loop;
    struct query *query; /* NULL: the address needs no look-up */
    struct list waiting; /* in `query->dials` until it is answered */
    int err;             /* error of the last attempt */
    uint64_t deadline_ms;
    struct timer *timer;
    uint64_t timeout_ms;
    struct addrinfo *next_address; /* the next one to try; NULL: no more */
    struct sockaddr_storage literal;
    /* For `literal`, in place of a look-up's result. */
    struct addrinfo literal_info;
    uv_poll_t *poll;
    int fd;
    bool is_connected; /* `fd` is from net_dial_through() */
    struct tls *tls;   /* NULL: none */
    char server_name[256];
    struct handshake *handshake;
    const struct net_address *source; /* see net_dial_from(); may be NULL */
    /* See net_dial_restrict(); NULL: all addresses are allowed. */
    bool (*allows)(void *ctx, const struct sockaddr *address);
    void (*done)(void *ctx, struct conn *c, int err);
    void *ctx;
};

static void net_dial_try_next(struct dial *d);

static void net_dial_free_poll(uv_handle_t *h)
{
    free(h);
}

static void net_dial_close_poll(struct dial *d)
{
    if (d->poll) {
        d->poll->data = NULL;
        uv_close((uv_handle_t *)d->poll, net_dial_free_poll);
        d->poll = NULL;
    }
}

static void net_dial_close_attempt(struct dial *d)
{
    net_dial_close_poll(d);
    if (d->fd >= 0) {
        close(d->fd);
        d->fd = -1;
    }
}

static void net_dial_unref_query(struct query *q)
{
    if (q && --q->refs == 0) {
        uv_freeaddrinfo(q->found);
        free(q);
    }
}

static void net_dial_retire(struct dial *d)
{
    net_dial_close_attempt(d);
    timer_free(d->timer);
    d->timer = NULL;
    if (d->handshake) {
        handshake_cancel(d->handshake);
        d->handshake = NULL;
    }
    tls_unref(d->tls);
    d->tls = NULL;
    list_remove(&d->waiting);
    net_dial_unref_query(d->query);
    free(d);
}

static void net_dial_fail(struct dial *d, int err)
{
    void (*done)(void *, struct conn *, int) = d->done;
    void *ctx = d->ctx;
    net_dial_retire(d);
    done(ctx, NULL, err);
}

static void net_dial_on_handshake(void *ctx, struct conn *c, const char *why)
{
    struct dial *d = ctx;
    d->handshake = NULL;
    if (c == NULL) {
        tls_store_reason(why);
        net_dial_fail(d, ERR_TLS);
        return;
    }
    void (*done)(void *, struct conn *, int) = d->done;
    ctx = d->ctx;
    net_dial_retire(d);
    done(ctx, c, 0);
}

static void net_dial_start_handshake(struct dial *d)
{
    timer_stop(d->timer);
    net_dial_close_poll(d);
    const struct handshake_config config = {
        .loop = d->loop,
        .fd = d->fd,
        .tls = d->tls,
        .server_name = d->server_name,
        .timeout_ms = d->timeout_ms,
        .done = net_dial_on_handshake,
        .ctx = d,
    };
    d->handshake = handshake_new(&config);
    if (d->handshake) {
        d->fd = -1;
    } else {
        net_dial_fail(d, ERR_IO);
    }
}

static void net_dial_succeed(struct dial *d)
{
    if (d->tls) {
        net_dial_start_handshake(d);
        return;
    }
    void (*done)(void *, struct conn *, int) = d->done;
    void *ctx = d->ctx;
    net_dial_close_poll(d);
    struct conn *c = net_conn_new(d->loop, d->fd);
    if (c) {
        d->fd = -1;
    }
    net_dial_retire(d);
    done(ctx, c, c ? 0 : ERR_IO);
}

static void net_dial_on_timer(void *ctx)
{
    struct dial *d = ctx;
    if (d->is_connected) {
        net_dial_succeed(d);
        return;
    }
    if (!list_empty(&d->waiting) || loop_now_ms(d->loop) >= d->deadline_ms) {
        net_dial_fail(d, ERR_TIMEOUT);
        return;
    }
    if (d->fd >= 0) {
        d->err = ERR_TIMEOUT;
        net_dial_close_attempt(d);
    }
    net_dial_try_next(d);
}

static void net_dial_on_connected(uv_poll_t *h, int status, int events)
{
    struct dial *d = h->data;
    int number = 0;
    socklen_t size = sizeof number;
    getsockopt(d->fd, SOL_SOCKET, SO_ERROR, &number, &size);
    if (number == 0 && status == 0) {
        net_dial_succeed(d);
        return;
    }
    d->err = number ? net_error(number) : ERR_IO;
    net_dial_close_attempt(d);
    net_dial_try_next(d);
}

/* Starts connect(2). 0: in progress. */
static int net_dial_start_attempt(struct dial *d, const struct addrinfo *ai)
{
    d->fd =
        socket(ai->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (d->fd < 0) {
        return ERR_IO;
    }
    struct sockaddr_storage from;
    socklen_t size;
    if (d->source && net_address_numeric(d->source, &from, &size) &&
        from.ss_family == ai->ai_family) {
        (void)!bind(d->fd, (struct sockaddr *)&from, size);
    }
    if (connect(d->fd, ai->ai_addr, ai->ai_addrlen) != 0 &&
        errno != EINPROGRESS) {
        return net_error(errno) == ERR_AGAIN ? ERR_REFUSED : net_error(errno);
    }
    uv_poll_t *poll = mem_zalloc(sizeof *poll);
    if (uv_poll_init(&d->loop->uv, poll, d->fd) != 0) {
        free(poll);
        return ERR_IO;
    }
    poll->data = d;
    d->poll = poll;
    uv_poll_start(poll, UV_WRITABLE, net_dial_on_connected);
    return 0;
}

/* Each remaining address gets an equal share of the remaining time. */
static void net_dial_try_next(struct dial *d)
{
    while (d->next_address) {
        const struct addrinfo *ai = d->next_address;
        uint64_t left = 0;
        for (const struct addrinfo *it = ai; it; it = it->ai_next) {
            left++;
        }
        d->next_address = ai->ai_next;
        if (d->allows && !d->allows(d->ctx, ai->ai_addr)) {
            d->err = ERR_DENIED;
            continue;
        }
        d->err = net_dial_start_attempt(d, ai);
        if (d->err == 0) {
            uint64_t now = loop_now_ms(d->loop);
            uint64_t rest = d->deadline_ms > now ? d->deadline_ms - now : 0;
            timer_start(d->timer, rest / left, 0);
            return;
        }
        net_dial_close_attempt(d);
    }
    net_dial_fail(d, d->err ? d->err : ERR_NOT_FOUND);
}

/* Called when the loop has ended, and with it all dials. */
static void net_dial_discard_query(struct lookup *lookup)
{
    struct query *q = container_of(lookup, struct query, lookup);
    uv_freeaddrinfo(q->found);
    free(q);
}

/* Resolves by libuv, which converts international names to their DNS form.
 * Without a callback uv_getaddrinfo() blocks and uses the loop only to count
 * its requests. */
static void net_dial_resolve(struct lookup *lookup)
{
    struct query *q = container_of(lookup, struct query, lookup);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    uv_loop_t counts = {0};
    uv_getaddrinfo_t request;
    q->status =
        uv_getaddrinfo(&counts, &request, NULL, q->host, q->port, &hints);
    q->found = q->status == 0 ? request.addrinfo : NULL;
}

static void net_dial_use_addresses(struct dial *d)
{
    int status = d->query->status;
    if (status != 0) {
        bool is_unknown = status == UV_EAI_NONAME || status == UV_EAI_NODATA;
        bool is_unanswered = status == UV_EAI_AGAIN || status == UV_EAI_FAIL;
        net_dial_fail(d, is_unknown      ? ERR_NOT_FOUND
                         : is_unanswered ? ERR_UNAVAILABLE
                                         : ERR_IO);
        return;
    }
    d->next_address = d->query->found;
    net_dial_try_next(d);
}

static bool net_dial_is_query_for(const struct query *q, const char *host,
                                  const char *port)
{
    return strcmp(q->host, host) == 0 && strcmp(q->port, port) == 0;
}

/* Moves the dials that wait for other queries for the same name to this one. */
static void net_dial_adopt_waiting(struct loop *l, struct query *q)
{
    list_each(it, safe, &l->queries)
    {
        struct query *other = container_of(it, struct query, link);
        while (net_dial_is_query_for(other, q->host, q->port) &&
               !list_empty(&other->dials)) {
            struct dial *d =
                container_of(other->dials.next, struct dial, waiting);
            list_remove(&d->waiting);
            list_append(&q->dials, &d->waiting);
            d->query = q;
            q->refs++;
            other->refs--; /* never the last: the look-up has a reference */
        }
    }
}

static void net_dial_on_resolved(struct lookup *lookup)
{
    struct query *q = container_of(lookup, struct query, lookup);
    list_remove(&q->link);
    if (q->status == 0) {
        net_dial_adopt_waiting(q->loop, q);
    }
    while (!list_empty(&q->dials)) {
        struct list *first = q->dials.next;
        list_remove(first);
        net_dial_use_addresses(container_of(first, struct dial, waiting));
    }
    net_dial_unref_query(q);
}

/* The newest unanswered query for a name; NULL: start a new one. */
static struct query *net_dial_find_query(struct loop *l, const char *host,
                                         const char *port)
{
    struct query *newest = NULL;
    uint32_t count = 0;
    list_each(it, safe, &l->queries)
    {
        struct query *q = container_of(it, struct query, link);
        if (net_dial_is_query_for(q, host, port)) {
            newest = q;
            count++;
        }
    }
    bool is_old = newest && loop_now_ms(l) - newest->queried_ms >= REQUERY_MS;
    return is_old && count < QUERIES_MAX ? NULL : newest;
}

static void net_dial_start_lookup(struct dial *d, const struct net_address *a)
{
    char port[8];
    snprintf(port, sizeof port, "%u", a->port);
    struct query *q = net_dial_find_query(d->loop, a->host, port);
    if (q == NULL) {
        q = mem_zalloc(sizeof *q);
        q->lookup = (struct lookup){.run = net_dial_resolve,
                                    .done = net_dial_on_resolved,
                                    .discard = net_dial_discard_query};
        q->refs = 1;
        q->loop = d->loop;
        q->queried_ms = loop_now_ms(d->loop);
        q->status = UV_EAI_FAIL;
        memcpy(q->host, a->host, sizeof q->host);
        memcpy(q->port, port, sizeof q->port);
        list_init(&q->dials);
        list_append(&d->loop->queries, &q->link);
        lookup_start(d->loop, &q->lookup);
    }
    q->refs++;
    d->query = q;
    list_append(&q->dials, &d->waiting);
}

struct dial *net_dial(struct loop *l, const struct net_address *a,
                      uint64_t timeout_ms,
                      void (*done)(void *ctx, struct conn *c, int err),
                      void *ctx)
{
    return net_dial_tls(l, a, NULL, timeout_ms, done, ctx);
}

static struct dial *
net_dial_new(struct loop *l, const struct net_address *a, struct tls *t,
             uint64_t timeout_ms,
             void (*done)(void *ctx, struct conn *c, int err), void *ctx)
{
    struct dial *d = mem_zalloc(sizeof *d);
    d->tls = t ? tls_ref(t) : NULL;
    snprintf(d->server_name, sizeof d->server_name, "%s",
             a->path[0] ? "localhost" : a->host);
    size_t end = strlen(d->server_name);
    if (end > 1 && d->server_name[end - 1] == '.') {
        /* Names in certificates have no trailing dot. */
        d->server_name[end - 1] = '\0';
    }
    d->loop = l;
    d->fd = -1;
    d->done = done;
    d->ctx = ctx;
    list_init(&d->waiting);
    d->timeout_ms = timeout_ms;
    d->deadline_ms = loop_now_ms(l) + timeout_ms;
    d->timer = timer_new(l, net_dial_on_timer, d);
    return d;
}

struct dial *net_dial_through(struct conn *c, const struct net_address *a,
                              struct tls *t, uint64_t timeout_ms,
                              void (*done)(void *ctx, struct conn *c, int err),
                              void *ctx)
{
    struct dial *d = net_dial_new(conn_loop(c), a, t, timeout_ms, done, ctx);
    d->fd = conn_detach_fd(c);
    d->is_connected = true;
    timer_start(d->timer, 0, 0);
    return d;
}

struct dial *net_dial_tls(struct loop *l, const struct net_address *a,
                          struct tls *t, uint64_t timeout_ms,
                          void (*done)(void *ctx, struct conn *c, int err),
                          void *ctx)
{
    struct dial *d = net_dial_new(l, a, t, timeout_ms, done, ctx);
    socklen_t size = 0;
    if (net_address_numeric(a, &d->literal, &size)) {
        d->literal_info.ai_family = d->literal.ss_family;
        d->literal_info.ai_addr = (struct sockaddr *)&d->literal;
        d->literal_info.ai_addrlen = size;
        d->next_address = &d->literal_info;
        d->deadline_ms += timeout_ms == 0;
    } else {
        net_dial_start_lookup(d, a);
    }
    /* `done` is never called from inside: the first attempt starts on the
     * loop. */
    timer_start(d->timer, d->query ? timeout_ms : 0, 0);
    return d;
}

void net_dial_restrict(struct dial *d,
                       bool (*allows)(void *ctx,
                                      const struct sockaddr *address))
{
    d->allows = allows;
}

void net_dial_from(struct dial *d, const struct net_address *source)
{
    d->source = source;
}

void net_dial_cancel(struct dial *d)
{
    if (d) {
        net_dial_retire(d);
    }
}
