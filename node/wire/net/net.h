/*
 * Sockets and time: one event loop (libuv), timers, wake-ups by other threads,
 * listeners, and byte-stream connections, plain or with TLS. Everything here
 * runs on the loop thread unless it says otherwise.
 *
 * A pass of the loop is one batch. First timers, wake-ups and readable sockets
 * run their callbacks, which only decode and queue. Then the pass hooks run
 * once, in order of registration (the server's hook proposes, writes the log,
 * applies and responds). Then on_flush is called for every connection marked by
 * conn_want_flush(), and its output is sent with one send(2).
 *
 * The hooks also run before the loop sleeps, so work that a timer has queued is
 * not delayed.
 */
#ifndef NET_NET_H
#define NET_NET_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/admission/fair_queue.h"
#include "base/buf.h"
#include "base/list.h"

struct memory_budget;

struct loop;

/* ERR_IO: out of file descriptors. */
int loop_new(struct loop **ret_loop);
/* Connections that are still open get on_closed(ERR_CLOSED) here, so their
 * handlers' ctx must still exist. */
void loop_free(struct loop *l);
void loop_run(struct loop *l); /* until loop_stop() */
void loop_stop(struct loop *l);
/* Monotonic time, read once for each pass. */
uint64_t loop_now_ms(const struct loop *l);
/* The same clock, read at each call. Use it for the start of a timeout that
 * must not fire early. */
uint64_t loop_clock_ms(const struct loop *l);
uint64_t loop_now_ns(const struct loop *l); /* read at each call */
/* The time of the first call in this pass, so that all requests that are read
 * in one pass share it. */
uint64_t loop_pass_ns(struct loop *l);
/* Number of connections and TLS handshakes that have ended, for the decision
 * when to return freed memory to the system. */
uint64_t loop_closed_count(const struct loop *l);
uv_loop_t *loop_uv(struct loop *l);

/* Stops the loop at SIGTERM or SIGINT and stores the signal's number in `s`,
 * which must live as long as the loop. */
struct loop_signals {
    struct loop *loop;
    int number;
    uv_signal_t on_term;
    uv_signal_t on_int;
};
void loop_stop_on_signals(struct loop *l, struct loop_signals *s);
/* From now on SIGTERM and SIGINT wake `w`, which must live as long as the
 * process. Unlike libuv's handlers, these do not lose a signal while no loop
 * runs. */
struct waker;
void loop_catch_signals(struct waker *w);
int loop_caught_signal(void); /* its number; 0: none has arrived */
/* From now on SIGTERM and SIGINT terminate the process immediately, even
 * process 1 of a container; one that was caught or blocked before does so now.
 * `blocks`: they are blocked instead, so that they stay pending during execv().
 * Async-signal-safe. */
void loop_end_at_signals(bool blocks);
/* For the end of main: terminates the process with the signal itself, so that a
 * supervisor sees the reason. Process 1 of a container cannot be ended this
 * way; then 0 is returned, to exit with. */
int loop_exit_by_signal(int number);

/* Raises the soft limit of open files to the hard one; call it before any file
 * is opened. */
void net_files_raise(void);
uint64_t net_files_max(void);
/* File descriptors that stay free for other files: client connections leave the
 * first number free, peer connections the second, which is enough for logs and
 * stores. If the limit of open files is low, half of it stays free. */
enum { NET_FILES_RESERVED = 150, NET_FILES_RESERVED_PEERS = 64 };

/* Notifies the service manager (systemd's Type=notify) that clients are
 * served. */
void net_notify_ready(void);

struct pass_hook {
    void (*run)(struct pass_hook *h);
    struct list link; /* private to net */
};
void loop_add_hook(struct loop *l, struct pass_hook *h);

struct timer; /* The callback may stop or free its own timer. */
struct timer *timer_new(struct loop *l, void (*fire)(void *ctx), void *ctx);
/* With `after_ms` 0 the callback runs after the next poll of the sockets. */
void timer_start(struct timer *t, uint64_t after_ms, uint64_t repeat_ms);
void timer_stop(struct timer *t);
void timer_free(struct timer *t); /* NULL is fine */

/* Any thread may call waker_wake(). `fire` then runs on the loop, once for any
 * number of calls. */
struct waker;
struct waker *waker_new(struct loop *l, void (*fire)(void *ctx), void *ctx);
void waker_wake(struct waker *w);
void waker_free(struct waker *w);

/* Has the thread of `l` call `run` soon. Any thread may call this until
 * loop_free(), which runs the calls that are left. */
void loop_call(struct loop *l, void (*run)(void *ctx), void *ctx);

/* A TCP address or the path of a Unix socket. `host` holds an IPv6 address
 * without brackets. */
struct net_address {
    char host[256];
    uint16_t port;
    char path[108];   /* Unix socket; "": TCP. With a path, `host` is empty */
    bool shares_port; /* a listener sets SO_REUSEPORT */
};

/* Whether it is a socket file or a privileged port, to listen on which may need
 * the root privileges. */
bool net_address_may_need_root(const struct net_address *a);

struct conn;

struct conn_handler {
    /* Received bytes. They are borrowed, and the handler must consume all of
     * them. May call conn_close(). */
    void (*on_data)(void *ctx, struct slice data);
    /* If set, it is called instead of on_data when the socket is readable, and
     * the bytes stay in the socket. The handler reads them with conn_peek().
     * Then it sets another handler, detaches, closes, or returns; in the last
     * case it is called again when more bytes have arrived. */
    void (*on_readable)(void *ctx);
    /* Appends output to `out` (about conn_flush_bytes()). Called when the
     * connection wants to flush and the socket takes bytes. Returns true when
     * there is more output; then it is called again. */
    bool (*on_flush)(void *ctx, struct buf *out);
    /* The connection is closed. `err` is 0 after an orderly close by the peer,
     * ERR_CLOSED after conn_close(), else ERR_IO or ERR_TIMEOUT. Called exactly
     * once, never from inside a conn_*() call; the conn is freed afterwards. */
    void (*on_closed)(void *ctx, int err);
    /* The peer has half-closed the connection. NULL: the connection
     * is closed instead. */
    void (*on_end)(void *ctx);
    /* The connection carries clients' requests. While earlier requests have
     * left work to do, fewer bytes are read at a time. */
    bool has_requests;
    /* on_data keeps the bytes for another connection. While many sockets are
     * full, fewer bytes are read at a time. */
    bool forwards;
};

enum { NET_FLUSH_BYTES = 256 << 10, NET_DRAIN_MS = 3000 };

/* A few bytes on the wire can become a large request. Adds its memory to what
 * this pass has read from connections with `has_requests`. */
void loop_count_request(struct loop *l, size_t bytes);
/* Stops or resumes reading from all connections with `has_requests`. */
void loop_hold_requests(struct loop *l, bool holds);
bool loop_holds_requests(const struct loop *l);
/* Returns false if this pass has read enough, or if any request waits in line.
 */
bool loop_has_room(const struct loop *l);
/* Queues requests that do not come straight from a connection of this loop.
 * They share the limits of a pass with those that do, so `run` must admit few
 * of them and call loop_count_request(). */
void loop_await_turn(struct loop *l, struct waiter *t, uint64_t client);
/* From now on, reads as few requests at a time as a busy loop does. */
void conn_read_little(struct conn *c);
/* While not all requests can be read, clients take turns. `client` is only
 * compared, and is 0 at first. */
void conn_set_client(struct conn *c, uint64_t client);

/* NULL: stops reading; no handler is called when the connection closes. */
void conn_set_handler(struct conn *c, const struct conn_handler *h, void *ctx);
/* Schedules a call of on_flush for the end of this pass. */
void conn_want_flush(struct conn *c);
/* Closes the connection: immediately or, with `drain`, when all output is sent
 * or the peer has read none of it for NET_DRAIN_MS. on_data is not called any
 * more. */
void conn_close(struct conn *c, bool drain);
/* Stops or resumes reading, so that a fast sender has to wait. */
void conn_pause(struct conn *c, bool paused);
/* How long the bytes that on_data gets have waited in the socket. 0 unless the
 * handler has `has_requests` and the socket has not been empty for a second. */
uint64_t conn_waited_ms(const struct conn *c);
/* The bytes that on_flush should append. What the socket does not take is
 * copied, so this is less than NET_FLUSH_BYTES while many sockets are full, and
 * after much output in one pass. */
size_t conn_flush_bytes(const struct conn *c);
/* Bytes of output that the socket has not taken yet. */
size_t conn_backlog(const struct conn *c);
/* The peer's address: "10.0.0.1:4711" */
const char *conn_remote(const struct conn *c);
/* Formats any socket address: "[::1]:4711", a path, or "@" for a Unix socket
 * without one. */
void net_address_text(const struct sockaddr_storage *ss, socklen_t size,
                      char *ret_text, size_t room);
struct loop *conn_loop(const struct conn *c);
/* Makes a connection from a connected socket, whose descriptor it owns from
 * then on. NULL: out of file descriptors. */
struct conn *conn_adopt(struct loop *l, int fd);
/* Returns the descriptor and gives up its ownership, for libmicrohttpd;
 * on_closed is not called. Only before any on_data. */
int conn_detach_fd(struct conn *c);
/* Returns a connection without TLS that carries the plain bytes of `c`: `c`
 * itself, or one end of a socket pair. NULL: out of file descriptors; `c` is
 * closed. A half-close by the client is forwarded. Once `c` has
 * closed, the pair soon closes, even if its last bytes are unread. Bytes that
 * wait in either direction count in `budget`, which may be NULL. */
struct conn *conn_decrypt(struct conn *c, struct memory_budget *budget);
/* Moves a connection to another loop, whose thread then calls `arrived`. If
 * that is the connection's own loop, `arrived` runs immediately. Only on the
 * thread of the connection's loop and before any on_data. `arrived` is not
 * called if the connection has closed. */
void conn_move(struct conn *c, struct loop *to,
               void (*arrived)(void *ctx, struct conn *c), void *ctx);
/* Forwards bytes between two connections in both directions until either
 * closes. Takes over both. */
void conn_join(struct conn *a, struct conn *b);
/* Copies received bytes without removing them from the socket (MSG_PEEK).
 * Returns their number, 0 if there are none yet, or ERR_CLOSED. */
int conn_peek(struct conn *c, void *data, size_t size);

/* ---- reject.c: the wrong scheme, port or certificate ---- */

#define NET_NEEDS_TLS_TEXT "this port expects TLS; use https://"
#define NET_WRONG_SOURCE_TEXT \
    "your certificate lacks the address from which you connect"
#define NET_NO_GRPC_TEXT \
    "this port does not serve gRPC; use a client URL of the member"
enum net_side { NET_FOR_CLIENTS, NET_FOR_PEERS };
/* Logs a warning, unless there have been many in the last seconds. */
void net_log_rejected(struct loop *l, enum net_side side, const char *remote,
                      const char *why);
/* Logs the reason, sends it as an HTTP response, and closes the connection, on
 * which nothing may have been sent. */
void conn_reject(struct conn *c, enum net_side side, const char *why);
/* Why a port for HTTP/1.1 rejects a connection; NULL: it may be HTTP/1.1. */
const char *net_explain_not_http1(struct slice first_bytes);

/* ---- sniff.c ---- */

/* Detects whether a connection begins with HTTP/2's preface (RFC 9113, section
 * 3.4), and leaves the bytes in the socket. `done` is called once; it sets
 * another handler, detaches or closes. A connection that sends too few bytes
 * within a minute is closed. Only before any on_data. */
void conn_sniff(struct conn *c,
                void (*done)(void *ctx, struct conn *c, bool is_http2),
                void *ctx);

/* ---- TLS ---- */
struct tls_config {
    bool is_server;
    const char *cert_file; /* PEM with the chain; NULL or "": none */
    const char *key_file;
    const char *ca_file;      /* trusted CAs; NULL or "": the system's */
    const char *revoked_file; /* certificate revocation list (CRL) */
    const char *ciphers; /* for TLS 1.2: IANA names, separated by commas; NULL
                            or "": the default */
    const char *min_version; /* "TLS1.2", "TLS1.3"; NULL or "": TLS 1.2 */
    const char *max_version;
    /* The peer's certificate must have one of these names. `allowed_names` is a
     * comma-separated list of host names and IP addresses,
     * `allowed_common_names` of common names (CN). NULL or "": any. */
    const char *allowed_names;
    const char *allowed_common_names;
    bool requires_certificate; /* server: clients must present a certificate */
    bool checks_address;       /* server: a client's certificate must match the
                                  address from which it connects */
    bool skips_verify;         /* client: accepts any server certificate */
    /* Server: rejects a certificate that is not valid for servers, unless
     * `checks_address` ties it to a host, or its common name is in the list
     * `exempt_common_names`. */
    bool rejects_clients;
    const char *exempt_common_names;
    /* Server: asks for a certificate even if it requires none. One that is
     * valid for servers and has one of these names belongs to a member, and
     * conn_common_name() reports it as root. The lists are like those above;
     * NULL or "": none. */
    const char *member_names;
    const char *member_common_names;
    /* Client: a name that the server's certificate may have instead of the
     * dialed host. With `requires_domain` it must have this name. NULL or "":
     * none. */
    const char *domain;
    bool requires_domain;
    bool is_http1; /* between members: no HTTP/2 */
    /* Client: its own certificate must have no common name, which a server
     * could take for a user's name. */
    bool refuses_common_name;
};
/* TLS configuration of a server or a client, with its certificates. The files
 * are read again when they change. ERR_INVALID: `why` names the file and the
 * error. Loop thread. */
struct tls;
int tls_new(const struct tls_config *config, struct tls **ret_tls,
            struct buf *why);
struct tls *tls_ref(struct tls *t);
void tls_unref(struct tls *t); /* NULL is fine */
/* The earliest expiry among the configured certificate and its chain, in
 * seconds since 1970; INT64_MAX without a certificate. */
int64_t tls_expires_s(struct tls *t);
bool conn_is_tls(const struct conn *c);
/* Appends the common name of the peer's certificate; false: the peer has
 * presented none. */
bool conn_common_name(const struct conn *c, struct buf *ret_name);
/* With TLS: ALPN has selected HTTP/2. */
bool conn_has_h2(const struct conn *c);

struct listener;
/* Listens at an address. `accepted` gets each new connection, which is not read
 * until a handler is set. The host may be a name or an address, also "0.0.0.0"
 * and "::"; port 0 picks a free one. ERR_BUSY (address in use), ERR_REFUSED (no
 * permission), ERR_INVALID (no such address), ERR_IO. */
int listener_open(struct loop *l, const struct net_address *a,
                  void (*accepted)(void *ctx, struct conn *c), void *ctx,
                  struct listener **ret_listener);
uint16_t listener_port(const struct listener *li);
/* The address at which it listens: "127.0.0.1:41381", "[::]:2379", a path. */
const char *listener_text(const struct listener *li);
/* Keeps the last `count` file descriptors free: new connections that would take
 * one of them are closed immediately. The default is NET_FILES_RESERVED. */
void listener_reserve(struct listener *li, uint32_t count);
/* For a few seconds, all listeners accept only 64 connections per pass. */
void loop_accept_slowly(struct loop *l);
/* From now on `accepted` gets connections after a successful TLS handshake;
 * others are closed. */
void listener_use_tls(struct listener *li, struct tls *t);
/* Protocols that a TLS listener offers by ALPN; the default is both. */
enum net_protocols { NET_HTTP1 = 1, NET_HTTP2 = 2 };
void listener_set_protocols(struct listener *li, enum net_protocols which);
/* Keeps little unsent output in the kernel, so that the progress of a slow
 * reader is visible. By default, a full socket takes no more output until its
 * client has read over a megabyte. That output also counts toward the limit of
 * a control group, so sockets keep less if `budget` is small for their number.
 */
void listener_limit_unsent(struct listener *li,
                           const struct memory_budget *budget);
/* With TLS: also accepts clients without TLS, which are detected by their first
 * byte. */
void listener_allow_plain(struct listener *li, bool allowed);
/* Adds a reference, which needs a listener_close() of its own. */
struct listener *listener_ref(struct listener *li);
void listener_close(struct listener *li); /* NULL is fine */

/* Connects to an address: resolves the name each time and tries its addresses
 * in turn. `done` is called once, never from inside: with a conn, or with NULL
 * and an error (ERR_NOT_FOUND: no such name; ERR_UNAVAILABLE: no name server
 * responds; ERR_REFUSED; ERR_TIMEOUT; ERR_IO). */
struct dial;
struct dial *net_dial(struct loop *l, const struct net_address *a,
                      uint64_t timeout_ms,
                      void (*done)(void *ctx, struct conn *c, int err),
                      void *ctx);
/* The same with TLS: `done` gets a connection after a successful handshake, or
 * NULL and ERR_TLS. The handshake has another `timeout_ms`. */
struct dial *net_dial_tls(struct loop *l, const struct net_address *a,
                          struct tls *t, uint64_t timeout_ms,
                          void (*done)(void *ctx, struct conn *c, int err),
                          void *ctx);
/* The same over a connection that a proxy has extended to `a`. It takes over
 * `c`, whose handler is not called any more. */
struct dial *net_dial_through(struct conn *c, const struct net_address *a,
                              struct tls *t, uint64_t timeout_ms,
                              void (*done)(void *ctx, struct conn *c, int err),
                              void *ctx);
/* Connects only to those addresses of the host for which `allows` returns true;
 * ERR_DENIED: the last address is not allowed. `allows` gets the ctx of `done`.
 * Call it right after net_dial(), which has not tried any address yet. */
void net_dial_restrict(struct dial *d,
                       bool (*allows)(void *ctx,
                                      const struct sockaddr *address));
/* Connects from `source`, an IP address that must outlive the dial. If it is
 * empty, of another family or not on this host, as behind NAT, the kernel
 * chooses. Call it right after net_dial(). */
void net_dial_from(struct dial *d, const struct net_address *source);
/* The cause of this thread's last ERR_TLS. */
const char *net_tls_reason(void);
/* err_text(), but for ERR_TLS net_tls_reason(). */
const char *net_err_text(int err);
/* Cancels the attempt; `done` is not called. */
void net_dial_cancel(struct dial *d);

/* Runs `work` on a thread of a small pool, then `done` on the loop. `work` may
 * use the CPU or the disk for long, but must not wait for the network. */
void loop_offload(struct loop *l, void (*work)(void *ctx),
                  void (*done)(void *ctx), void *ctx);

/*
 * A call that may take half a minute or never return: a query to a name server,
 * or a file on a network share. Each runs on a thread of its own; neither other
 * calls nor the end of the loop wait for it. It is the first member of a struct
 * on the heap with the parameters and the result.
 */
struct lookup {
    void (*run)(struct lookup *q); /* on its own thread; may block */
    /* Called once, on the loop, after `run`; owns `q`. Not called after
     * lookup_cancel(). */
    void (*done)(struct lookup *q);
    /* Called in place of `done`, on any thread: frees `q`. */
    void (*discard)(struct lookup *q);
    /* private to lookup.c: */
    struct lookup *next;
    bool is_cancelled;
};
void lookup_start(struct loop *l, struct lookup *q);
void lookup_cancel(struct loop *l, struct lookup *q);

/* The same for large transfers for which no request waits, on threads of lower
 * priority. */
void loop_offload_bulk(struct loop *l, void (*work)(void *ctx),
                       void (*done)(void *ctx), void *ctx);
/* The same for long computations, such as password hashes, on further threads
 * of lower priority. */
void loop_offload_heavy(struct loop *l, void (*work)(void *ctx),
                        void (*done)(void *ctx), void *ctx);

/* ---- endpoint.c: endpoints of a cluster, as users write them ---- */

/* Returns the next endpoint of a comma-separated list, without surrounding
 * blanks and quotes; empty ones are skipped. False: the list has ended. */
bool endpoint_next(const char **list, struct slice *ret_text);
struct endpoint {
    struct net_address address;
    enum {
        ENDPOINT_PLAIN,
        ENDPOINT_TLS,   /* https, unixs */
        ENDPOINT_OTHER, /* another scheme before host:port */
    } kind;
    bool has_scheme; /* false: other settings decide about TLS */
};
/* Parses host:port, http://host:port/path or unix:path; without a host it is
 * localhost. ERR_INVALID; ERR_TOO_LARGE: the path of the socket is too long. */
int endpoint_parse(struct slice text, struct endpoint *ret_endpoint);
const char *endpoint_reason(int err); /* an error text for the user */
/* host:port, [::1]:port, or unix:path. */
void endpoint_text(const struct net_address *a, char *ret_text, size_t room);

/* ---- url.c: the URLs of members and listeners ---- */

struct url {
    bool tls; /* https, unixs */
    bool is_unix;
    struct net_address address;
    char text[512]; /* canonical */
};
/* Parses the URL of a member or of a listener: http or https, with a port and
 * without a path. For unix and unixs the rest is the socket's path, and the
 * slashes may be left out (unix:/run/x). ERR_INVALID. */
int url_parse(const char *text, struct url *ret_url);
/* The part after the scheme: host:port, or the path. */
const char *url_place(const char *text);

#endif
