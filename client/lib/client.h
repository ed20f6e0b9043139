/* What the library's files share: the handle, its channels, replies. */
#ifndef CLIENT_LIB_CLIENT_H
#define CLIENT_LIB_CLIENT_H

#include <stdatomic.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/list.h"
#include "cofre.h"
#include "grpc/grpc.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum { CLIENT_REQUEST_BYTES_MAX = 2 << 20 };
enum { CLIENT_ENDPOINT_COUNT_MAX = 64 };

struct client_endpoint {
    char *text; /* as configured */
    struct net_address address;
    bool is_tls;
    struct grpc_channel *channel; /* NULL until first used */
    /* See cause.c. */
    struct grpc_channel *probe;          /* with the other scheme; NULL: none */
    struct grpc_client_call *probe_call; /* pending; NULL: none */
    bool has_other_scheme; /* the server responds only with the other scheme */
    bool is_hopeless;      /* the last failure will repeat */
};

struct cofre {
    struct loop *loop;
    struct tls *tls; /* NULL: no endpoint needs it */
    struct client_endpoint *endpoints;
    size_t endpoint_count;
    size_t current; /* index of the endpoint that new calls try first */
    uint64_t dial_timeout_ms;
    uint64_t call_timeout_ms;
    uint64_t silence_ms;
    uint64_t keepalive_time_ms;
    uint64_t keepalive_timeout_ms;
    size_t request_bytes_max;
    char *user;
    char *password;
    char *token;
    void (*on_failed)(void *ctx, const struct cofre_failure *f);
    void *ctx;

    int error_code;
    char *error_text; /* never NULL */
    char *cause;      /* why the last attempt failed; NULL: it succeeded, or
                         will not be repeated */
    bool was_reached; /* a server has responded */
    bool imitates_etcd;
    bool fails_when_refused;
    bool streams_without_leader;
    bool stopped; /* cofre_stop() */
    atomic_bool interrupted;
    struct waker *waker; /* stops the loop for cofre_interrupt() */
    int run_code;        /* result of cofre_run(), set by a watch that failed */

    pid_t pid;                /* the process that called cofre_open() */
    struct list tasks;        /* pending calls, oldest first */
    struct cofre_task *login; /* pending Authenticate call; NULL: none */
    uint64_t token_serial;    /* incremented when `token` changes */
    unsigned cleanups;        /* pending LeaseRevoke calls of freed sessions */
    size_t large_count;       /* calls with is_large() requests */
    int callback_depth;       /* nested client_enter() */
    int run_depth;            /* calls that run the loop; it is not reentrant */

    int fd; /* epoll descriptor of cofre_fd(); -1: not created */
    int timer_fd;
    bool is_due; /* the loop's next pass may find work */
    bool is_dispatching;
    bool is_wake_pending; /* timer_fd was set to expire immediately */
};

struct cofre_reply {
    unsigned refs;
    struct arena arena;
    ProtobufCMessage *message;
    Pb__ResponseHeader *header; /* NULL: none */
    Pb__KeyValue **kvs;
    size_t kv_count;
    Pb__Member **members;
    size_t member_count;
    uint64_t sent_ns;         /* monotonic time at which the request was sent */
    struct cofre_bytes bytes; /* encoded, for cofre_call_bytes_async() */
    struct cofre_snapshot snapshot;
};

/* ---- open.c ---- */

/* Sets the handle's error and returns `code`. */
int client_error(struct cofre *c, int code, const char *text);

/* Overwrites the text first. Accepts NULL. */
void client_free_secret(char *text);

struct grpc_channel *client_channel(struct cofre *c, size_t index);

/* ---- cause.c ---- */

/* These keep c->cause up to date. An attempt has ended: */
void client_note_end(struct cofre *c, size_t index, enum grpc_end end, int code,
                     const char *text);
/* The endpoint has not responded in time: */
void client_note_silence(struct cofre *c, size_t index);
/* A server has sent a message: */
void client_note_answer(struct cofre *c);
/* True if no server can be reached until the configuration changes. */
bool client_is_hopeless(const struct cofre *c);
/* The text that etcdctl logs for a call without a connection. `reason` may be
 * NULL. The caller frees it. */
char *client_balancer_error(const char *text, const char *reason);

/* ---- call.c ---- */

/* True if no server has executed the call, so that it may be sent to the next
 * endpoint: the request was never sent, or a learner rejected it. `refusals`
 * counts rejections by learners; the result is false once every endpoint has
 * rejected the call. */
bool client_may_try_next(const struct cofre *c, enum grpc_end end,
                         const char *text, size_t *refusals);

/* True if the call only reads, so that it may be retried even if a server may
 * have executed it. */
bool client_is_read(const char *path);

/* True if a watch or a lease's keep-alive should reopen its stream after this
 * status. `refusals` as above; NULL: rejections by learners are not limited,
 * because a member that served the stream before will be promoted again. */
bool client_may_resume(const struct cofre *c, int code, const char *text,
                       size_t *refusals);

enum { CLIENT_METADATA_COUNT = 9 };
/* Fills the request's metadata: names and values in turn, terminated by NULL.
 * Returns their number. There is room for one more name and value. */
size_t client_metadata(const struct cofre *c, bool require_leader,
                       const char *ret_metadata[CLIENT_METADATA_COUNT]);

/* Makes an asynchronous call synchronous: start it with the callback
 * client_on_waited() and this struct as its ctx. client_wait() then runs the
 * loop until the call ends, and returns its code. */
struct client_wait {
    struct cofre *client;
    bool is_done;
    struct cofre_reply *reply;
};
void client_on_waited(void *ctx, const struct cofre_result *r);
int client_wait(struct client_wait *w, struct cofre_task *t,
                struct cofre_reply **ret_reply);

/* ---- task.c ---- */

struct client_method {
    const char *path; /* NULL: only logs in, if there is no token yet */
    const ProtobufCMessageDescriptor *answer; /* NULL: do not decode it */
    struct cofre_bytes request; /* used if client_start() gets no message */
    uint64_t timeout_ms;        /* 0: none */
    size_t endpoint; /* 1 + index of the only endpoint to call; 0: any */
    bool is_login;
    /* Several executions have the same effect as one, so the call is retried
     * even if a server may have executed it. */
    bool is_idempotent;
    /* The call revokes the lease of a freed session, and continues while the
     * handle closes. */
    bool is_cleanup;
    bool stays_open; /* do not half-close the stream after the request */
    bool is_silent;  /* do not report failed attempts to on_failed */
    /* Receives each message of a stream; set one of the two. They return false
     * to end the stream with COFRE_OK. */
    bool (*on_message)(void *ctx, const ProtobufCMessage *m);
    bool (*on_bytes)(void *ctx, struct cofre_bytes message);
    void *message_ctx;
    cofre_on_done *on_done;
    void *ctx;
    /* For a composite task, whose calls its starter makes itself before it
     * calls client_end(): frees `part`, the starter's state, when the task is
     * canceled. */
    void (*on_cancel)(void *part);
    void *part;
};
/* Starts a call and copies `m` and `request`, which may be NULL. Returns NULL
 * if the handle belongs to another process, or if a synchronous call was made
 * inside a callback. */
struct cofre_task *client_start(struct cofre *c, const struct client_method *m,
                                const ProtobufCMessage *request);
/* Sets is_idempotent for a call that was just started, and returns it. */
struct cofre_task *client_idempotent(struct cofre_task *t);
/* Ends a composite task with this result. */
void client_end(struct cofre_task *t, int code, const char *text,
                struct cofre_reply *reply);
void client_cancel_all(struct cofre *c, bool except_cleanups);
/* Starts the calls that waited for the login, or fails them with its code. */
void client_login_ended(struct cofre *c, int code, const char *text);

/* ---- login.c ---- */

#define CLIENT_AUTHENTICATE RPC_PATH(Auth, Authenticate)

/* True if the configured user has no token yet; a login is then pending. */
bool client_login_begin(struct cofre *c);

/* True if the server rejected a call, without executing it, because its token
 * or the auth revision of that token is outdated. The call may be sent again
 * after client_drop_token(). */
bool client_is_auth_outdated(const struct cofre *c, const char *text);
/* Makes the next call log in again. A token from the configuration is kept,
 * since there is no user to log in with. */
void client_drop_token(struct cofre *c);

/* Login state of a stream that reopens itself; embedded in its owner. */
struct client_login {
    struct cofre *client;
    struct cofre_task *task; /* pending login; NULL: none */
    unsigned login_count;  /* logins since the server last accepted the stream,
                              upon which the owner sets this to 0 */
    uint64_t token_serial; /* c->token_serial when the stream was opened */
    /* Called when the login has ended. */
    void (*on_done)(void *ctx, int code, const char *text);
    void *ctx;
};
/* Starts a new login if `text`, the status message with which the server ended
 * the stream, means that its token is outdated. False: the stream ended for
 * another reason, or the server has rejected too many new tokens. */
bool client_login_renew(struct client_login *l, const char *text);
/* Logs in before a stream is opened for the first time. */
void client_login_start(struct client_login *l);
void client_login_cancel(struct client_login *l);

/* ---- watch.c ---- */

/* Like cofre_watch_add(), but never blocks: the watcher logs in by itself. */
void client_watch_add(struct cofre_watcher *w, struct cofre_bytes key,
                      const struct cofre_watch_options *o);

/* Like cofre_watch_progress(), but only if the notification will imply that all
 * earlier events were delivered. COFRE_UNIMPLEMENTED: the server sends it too
 * early; see cofre_progress_is_exact(). */
int client_watch_progress(struct cofre_watcher *w);

/* ---- keeper.c ---- */

/* Keeps a newly granted lease alive. Its TTL began at `sent_ns`, when
 * LeaseGrant was sent, or later. Unlike with cofre_keeper_new(), the end of the
 * lease does not stop cofre_run(). */
struct cofre_keeper *
client_keeper_new(struct cofre *c, int64_t id, int64_t ttl_s, uint64_t sent_ns,
                  void (*on_over)(void *ctx, int code, const char *text),
                  void *ctx);
/* Time for which the lease is guaranteed to exist. */
uint64_t client_keeper_left_ms(const struct cofre_keeper *k);

/* ---- run.c ---- */

bool client_is_forked(const struct cofre *c);
/* True, with the handle's error set, if the caller must not run the loop: in a
 * callback, or in a child process after fork(). */
bool client_refuses_to_wait(struct cofre *c);
/* Makes the descriptor of cofre_fd() readable, so that the caller's loop calls
 * cofre_dispatch() for newly submitted work. */
void client_wake(struct cofre *c);
void client_close_fd(struct cofre *c);

/* These enclose every callback from the network. The loop is not reentrant
 * there: HTTP/2 is still parsing its input. */
static inline void client_enter(struct cofre *c)
{
    c->callback_depth++;
    c->is_due = true;
}

static inline void client_leave(struct cofre *c)
{
    c->callback_depth--;
}

/* Stops the loop, so that cofre_run() checks `interrupted`. */
void client_on_interrupt(void *ctx);

/* ---- kv.c ---- */

/* Returns the range_end of the keys with the prefix `key`, allocated in `a`:
 * `key` up to its last byte below 0xff, incremented by one. Without such a byte
 * it is a zero byte: the range has no end. */
ProtobufCBinaryData client_prefix_end(struct arena *a, struct cofre_bytes key);

ProtobufCBinaryData client_binary(struct cofre_bytes b);

/* ---- reply.c ---- */

struct cofre_kv client_kv(const Pb__KeyValue *kv);
struct cofre_header client_header(const Pb__ResponseHeader *h);

/* Decodes a response. `type` NULL: keeps it encoded, for cofre_reply_bytes().
 */
struct cofre_reply *client_reply_new(const ProtobufCMessageDescriptor *type,
                                     struct slice message);
/* Passes ownership of the reply to the caller, or frees it if `ret_reply` is
 * NULL. */
void client_reply_give(struct cofre_reply *r, struct cofre_reply **ret_reply);

#endif
