/*
 * Accepts connections, and rejects those for which too few file descriptors are
 * left.
 */
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/address.h"
#include "base/admission/memory.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/minmax.h"
#include "net/tls.h"

enum {
    /* The kernel lowers it to net.core.somaxconn. A client beyond the backlog
     * tries again only after seconds. */
    LISTEN_BACKLOG = 65535,
    ACCEPT_RETRY_MS = 100,
    /* These constants limit the connections that one pass accepts. */
    ACCEPT_BATCH_MIN = 64,
    ACCEPT_BATCH_MAX = 1024,
    ACCEPTS_PER_MS = 16,
    ACCEPT_SLOWLY_MS = 5000,
    WARN_INTERVAL_MS = 10000, /* minimum time between equal warnings */
};

struct listener {
    uint32_t refs;
    struct loop *loop;
    uv_poll_t *poll;
    struct timer *retry; /* resumes accepting after a pause */
    int fd;
    uint16_t port;
    void (*accepted)(void *ctx, struct conn *c);
    void *ctx;
    char path[108];
    char text[128];
    struct tls *tls;  /* NULL: without TLS */
    bool takes_plain; /* also without TLS */
    enum net_protocols protocols;
    const struct memory_budget *budget; /* NULL: unsent output has no limit */
    struct list handshakes;             /* connections in the TLS handshake */
    int fd_end;         /* file descriptors from this one on are rejected */
    uint64_t warned_ms; /* when the last warning was logged; 0: never */
    uint64_t refused;   /* connections since `warned_ms` */
    /* The last batch was full and ended at this time; 0: it was not full. */
    uint64_t backlog_ms;
};

static void listener_on_acceptable(uv_poll_t *h, int status, int events);

static void listener_resume_accepting(void *ctx)
{
    struct listener *li = ctx;
    uv_poll_start(li->poll, UV_READABLE, listener_on_acceptable);
}

static bool listener_is_transient_error(int number)
{
    return number == ECONNABORTED || number == EINTR || number == EPROTO ||
           number == EPERM;
}

static bool listener_may_warn(struct listener *li)
{
    uint64_t now = loop_now_ms(li->loop);
    if (li->warned_ms && now - li->warned_ms < WARN_INTERVAL_MS) {
        return false;
    }
    li->warned_ms = now;
    return true;
}

/* In the meantime, new connections wait in the kernel's backlog. */
static void listener_pause_accepting(struct listener *li)
{
    uv_poll_stop(li->poll);
    timer_start(li->retry, ACCEPT_RETRY_MS, 0);
}

/* Out of file descriptors: accept(2) fails until one is closed. */
static void listener_on_accept_error(struct listener *li, int number)
{
    if (listener_may_warn(li)) {
        log_warn("failed to accept a connection",
                 LOG_STR("error", strerror(number)));
    }
    listener_pause_accepting(li);
}

/* Closes the connection immediately, so that the client notices and can try
 * another endpoint. */
static void net_listener_refuse(struct listener *li, int fd)
{
    close(fd);
    li->refused++;
    if (listener_may_warn(li)) {
        log_warn("rejected a connection: too many open files",
                 LOG_UINT("refused", li->refused),
                 LOG_UINT("limit", net_files_max()),
                 LOG_STR("what-to-do",
                         "raise the hard limit on open files (ulimit -Hn, or "
                         "LimitNOFILE in systemd), or close connections"));
        li->refused = 0;
    }
}

/* ---- with TLS ---- */

/* A connection in its handshake. The listener may be closed before the
 * handshake ends. */
struct pending_handshake {
    struct list link;
    struct listener *listener;
    struct handshake *handshake;
    char remote[72];
};

/* A client that closes without sending anything is probably a port check, and
 * is logged only for debugging. */
static void listener_log_rejected(struct listener *li, const char *remote,
                                  const char *why)
{
    if (why[0] == '\0') {
        log_debug("a connection was closed before its TLS handshake",
                  LOG_STR("remote-addr", remote));
        return;
    }
    net_log_rejected(
        li->loop, tls_is_for_members(li->tls) ? NET_FOR_PEERS : NET_FOR_CLIENTS,
        remote, why);
}

static void net_listener_on_handshake(void *ctx, struct conn *c,
                                      const char *why)
{
    struct pending_handshake *s = ctx;
    struct listener *li = s->listener;
    if (c == NULL) {
        listener_log_rejected(li, s->remote, why);
    }
    list_remove(&s->link);
    free(s);
    if (c) {
        li->accepted(li->ctx, c);
    }
}

/* `from` is the address from accept4(): getpeername(2) fails once the
 * connection is reset. */
static void net_listener_start_handshake(struct listener *li, int fd,
                                         const struct sockaddr_storage *from,
                                         socklen_t size)
{
    struct pending_handshake *s = mem_zalloc(sizeof *s);
    net_address_text(from, size, s->remote, sizeof s->remote);
    s->listener = li;
    net_handshakes_make_room(li->loop);
    const struct handshake_config config = {
        .loop = li->loop,
        .fd = fd,
        .tls = li->tls,
        .takes_plain = li->takes_plain,
        .protocols = li->protocols,
        .timeout_ms = TLS_HANDSHAKE_MS,
        .done = net_listener_on_handshake,
        .ctx = s,
    };
    s->handshake = handshake_new(&config);
    if (s->handshake == NULL) {
        close(fd);
        free(s);
        return;
    }
    list_append(&li->handshakes, &s->link);
}

void listener_use_tls(struct listener *li, struct tls *t)
{
    tls_unref(li->tls);
    li->tls = tls_ref(t);
}

void listener_set_protocols(struct listener *li, enum net_protocols which)
{
    li->protocols = which;
}

/* Unix sockets reject the option, but their buffers are small anyway. */
static void listener_set_unsent(int fd, int64_t bytes)
{
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){(int)bytes},
               sizeof(int));
}

/* Accepted sockets inherit the option. */
void listener_limit_unsent(struct listener *li,
                           const struct memory_budget *budget)
{
    li->budget = budget;
    listener_set_unsent(li->fd, ADMIT_UNSENT_MAX_BYTES);
}

/* A new descriptor has the lowest free number, so that many others are open. */
static void listener_share_unsent(const struct listener *li, int fd)
{
    int64_t unit = li->budget ? li->budget->unit : 0;
    int64_t bytes = unit / ADMIT_UNSENT_DIVISOR / (fd + 1);
    if (unit && bytes < ADMIT_UNSENT_MAX_BYTES) {
        listener_set_unsent(fd, max_i64(bytes, ADMIT_UNSENT_MIN_BYTES));
    }
}

void listener_allow_plain(struct listener *li, bool allowed)
{
    li->takes_plain = allowed;
}

void loop_accept_slowly(struct loop *l)
{
    l->accepts_slowly_until_ms = clock_rough_ms() + ACCEPT_SLOWLY_MS;
}

/* Tenants cannot take turns in the kernel's backlog. So that busy tenants do
 * not delay new connections, a batch grows with the length of the previous
 * pass. */
static uint64_t listener_batch_size(const struct listener *li)
{
    uint64_t now_ms = clock_rough_ms();
    if (li->backlog_ms == 0 || now_ms < li->loop->accepts_slowly_until_ms) {
        return ACCEPT_BATCH_MIN;
    }
    uint64_t pass_ms = now_ms - li->backlog_ms;
    uint64_t size = ACCEPT_BATCH_MIN + pass_ms * ACCEPTS_PER_MS;
    return size < ACCEPT_BATCH_MAX ? size : ACCEPT_BATCH_MAX;
}

static void listener_on_acceptable(uv_poll_t *h, int status, int events)
{
    struct listener *li = h->data;
    uint64_t count = listener_batch_size(li);
    li->backlog_ms = 0;
    for (; count > 0; count--) {
        if (li->tls && !net_handshakes_have_room(li->loop)) {
            listener_pause_accepting(li);
            return;
        }
        struct sockaddr_storage from = {0};
        socklen_t size = sizeof from;
        int fd = accept4(li->fd, (struct sockaddr *)&from, &size,
                         SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && listener_is_transient_error(errno)) {
            continue;
        }
        if (fd < 0 && errno != EAGAIN) {
            listener_on_accept_error(li, errno);
        }
        if (fd < 0) {
            return;
        }
        if (fd >= li->fd_end) {
            net_listener_refuse(li, fd);
            continue;
        }
        listener_share_unsent(li, fd);
        if (li->tls) {
            net_listener_start_handshake(li, fd, &from, size);
            continue;
        }
        struct conn *c = net_conn_new(li->loop, fd);
        if (!c) {
            close(fd);
            continue;
        }
        li->accepted(li->ctx, c);
        if (h->data == NULL) { /* the callback has closed the listener */
            return;
        }
    }
    li->backlog_ms = clock_rough_ms();
}

static int listener_bind_error(int number)
{
    switch (number) {
    case EADDRINUSE:
        return ERR_BUSY;
    case EACCES:
    case EPERM:
        return ERR_REFUSED;
    case EADDRNOTAVAIL:
    case EAFNOSUPPORT:
    case EINVAL:
        return ERR_INVALID;
    default:
        return ERR_IO;
    }
}

static int listener_try_bind(const struct net_address *a,
                             const struct sockaddr_storage *ss, socklen_t size,
                             int *ret_fd)
{
    int fd =
        socket(ss->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return listener_bind_error(errno);
    }
    int on = 1, off = 0;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (a->shares_port) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
    }
    if (ss->ss_family == AF_INET6) {
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (bind(fd, (const struct sockaddr *)ss, size) != 0 ||
        listen(fd, LISTEN_BACKLOG) != 0) {
        int err = listener_bind_error(errno);
        close(fd);
        return err;
    }
    *ret_fd = fd;
    return 0;
}

static bool is_socket(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0 && S_ISSOCK(st.st_mode);
}

/* Binds a Unix socket. A socket file on which no process listens is a leftover
 * and is replaced. */
static int listener_bind_unix(const struct net_address *a,
                              const struct sockaddr_storage *ss, socklen_t size,
                              int *ret_fd)
{
    int err = listener_try_bind(a, ss, size, ret_fd);
    if (err != ERR_BUSY) {
        return err;
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool is_dead = fd >= 0 && is_socket(a->path) &&
                   connect(fd, (const struct sockaddr *)ss, size) != 0 &&
                   errno == ECONNREFUSED;
    if (fd >= 0) {
        close(fd);
    }
    if (!is_dead || unlink(a->path) != 0) {
        return ERR_BUSY;
    }
    return listener_try_bind(a, ss, size, ret_fd);
}

static int listener_bind_name(const struct net_address *a, int *ret_fd)
{
    char port[8];
    snprintf(port, sizeof port, "%u", a->port);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    if (getaddrinfo(a->host, port, &hints, &list) != 0) {
        return ERR_INVALID;
    }
    int err = ERR_INVALID;
    for (struct addrinfo *it = list; it && err != 0; it = it->ai_next) {
        struct sockaddr_storage ss = {0};
        memcpy(&ss, it->ai_addr, it->ai_addrlen);
        err = listener_try_bind(a, &ss, it->ai_addrlen, ret_fd);
    }
    freeaddrinfo(list);
    return err;
}

/* "0.0.0.0" and an empty host mean IPv4 and IPv6, as in Go, on which existing
 * configurations rely. */
static int listener_bind_any(const struct net_address *a, int *ret_fd)
{
    struct net_address any = {.host = "::", .port = a->port};
    struct sockaddr_storage ss = {0};
    socklen_t size = 0;
    net_address_numeric(&any, &ss, &size);
    int err = listener_try_bind(a, &ss, size, ret_fd);
    if (err == ERR_INVALID) { /* no IPv6 on this machine */
        any = (struct net_address){.host = "0.0.0.0", .port = a->port};
        net_address_numeric(&any, &ss, &size);
        err = listener_try_bind(a, &ss, size, ret_fd);
    }
    return err;
}

static int listener_bind(const struct net_address *a, int *ret_fd)
{
    struct sockaddr_storage ss = {0};
    socklen_t size = 0;
    if (!a->path[0] && address_host_is_any(a->host)) {
        return listener_bind_any(a, ret_fd);
    }
    if (!net_address_numeric(a, &ss, &size)) {
        return listener_bind_name(a, ret_fd);
    }
    return a->path[0] ? listener_bind_unix(a, &ss, size, ret_fd)
                      : listener_try_bind(a, &ss, size, ret_fd);
}

static void listener_read_address(struct listener *li)
{
    struct sockaddr_storage ss = {0};
    socklen_t size = sizeof ss;
    getsockname(li->fd, (struct sockaddr *)&ss, &size);
    net_address_text(&ss, size, li->text, sizeof li->text);
    if (ss.ss_family == AF_INET) {
        li->port = ntohs(((struct sockaddr_in *)&ss)->sin_port);
    } else if (ss.ss_family == AF_INET6) {
        li->port = ntohs(((struct sockaddr_in6 *)&ss)->sin6_port);
    }
}

int listener_open(struct loop *l, const struct net_address *a,
                  void (*accepted)(void *ctx, struct conn *c), void *ctx,
                  struct listener **ret_listener)
{
    int fd = -1;
    int err = listener_bind(a, &fd);
    if (err != 0) {
        return err;
    }
    struct listener *li = mem_zalloc(sizeof *li);
    li->poll = mem_zalloc(sizeof *li->poll);
    if (uv_poll_init(&l->uv, li->poll, fd) != 0) {
        free(li->poll);
        free(li);
        close(fd);
        return ERR_IO;
    }
    li->refs = 1;
    li->protocols = NET_HTTP1 | NET_HTTP2;
    li->loop = l;
    li->fd = fd;
    li->fd_end = net_files_end(NET_FILES_RESERVED);
    listener_read_address(li);
    list_init(&li->handshakes);
    li->accepted = accepted;
    li->ctx = ctx;
    memcpy(li->path, a->path, sizeof li->path);
    li->poll->data = li;
    li->retry = timer_new(l, listener_resume_accepting, li);
    uv_poll_start(li->poll, UV_READABLE, listener_on_acceptable);
    *ret_listener = li;
    return 0;
}

struct listener *listener_ref(struct listener *li)
{
    li->refs++;
    return li;
}

uint16_t listener_port(const struct listener *li)
{
    return li->port;
}

const char *listener_text(const struct listener *li)
{
    return li->text;
}

void listener_reserve(struct listener *li, uint32_t count)
{
    li->fd_end = net_files_end(count);
}

static void net_listener_free_poll(uv_handle_t *h)
{
    free(h);
}

void listener_close(struct listener *li)
{
    if (!li || --li->refs > 0) {
        return;
    }
    li->poll->data = NULL;
    uv_close((uv_handle_t *)li->poll, net_listener_free_poll);
    close(li->fd);
    if (li->path[0]) {
        unlink(li->path);
    }
    timer_free(li->retry);
    while (!list_empty(&li->handshakes)) {
        struct pending_handshake *s =
            container_of(li->handshakes.next, struct pending_handshake, link);
        handshake_cancel(s->handshake);
        list_remove(&s->link);
        free(s);
    }
    tls_unref(li->tls);
    free(li);
}
