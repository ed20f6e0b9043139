/*
 * cofre's client library: plain C, one handle per thread.
 *
 * A call returns when it has the response. Streams (watch, keep-alive) call a
 * callback for each response while cofre_run() runs. Programs with an event
 * loop use the functions whose names end in _async instead; see "asynchronous
 * calls". Handles share no state, so each thread may have one. The library
 * prints and logs nothing.
 *
 *   struct cofre *c;
 *   if (cofre_open(&(struct cofre_config){.endpoints = "10.0.0.1:2379"},
 *                  &c) != COFRE_OK) {
 *       errx(1, "%s", cofre_open_error());
 *   }
 *   if (cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL) != COFRE_OK) {
 *       warnx("%s: %s", cofre_code_name(cofre_error_code(c)),
 *             cofre_error_text(c));
 *   }
 *   cofre_close(c);
 *
 * Every call returns COFRE_OK or the gRPC code of the failure; the code and
 * error text can be read until the next call on the handle. A `ret_` pointer
 * may be NULL if the result is not needed, except for cofre_open().
 *
 * `make install` installs this header, the library and cofre.pc:
 *   cc program.c $(pkg-config --cflags --libs cofre)
 */
#ifndef COFRE_H
#define COFRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- clients and their errors ---- */
enum cofre_code {
    COFRE_OK = 0,
    COFRE_CANCELED = 1,
    COFRE_UNKNOWN = 2,
    COFRE_INVALID_ARGUMENT = 3,
    COFRE_DEADLINE_EXCEEDED = 4,
    COFRE_NOT_FOUND = 5,
    COFRE_ALREADY_EXISTS = 6,
    COFRE_PERMISSION_DENIED = 7,
    COFRE_RESOURCE_EXHAUSTED = 8,
    COFRE_FAILED_PRECONDITION = 9,
    COFRE_ABORTED = 10,
    COFRE_OUT_OF_RANGE = 11,
    COFRE_UNIMPLEMENTED = 12,
    COFRE_INTERNAL = 13,
    COFRE_UNAVAILABLE = 14,
    COFRE_DATA_LOSS = 15,
    COFRE_UNAUTHENTICATED = 16,
};

struct cofre;       /* a client */
struct cofre_reply; /* a response, and the memory that it refers to */

/* Borrowed bytes, not NUL-terminated. */
struct cofre_bytes {
    const void *data;
    size_t size;
};
#define COFRE_STR(s)     \
    (struct cofre_bytes) \
    {                    \
        (s), strlen(s)   \
    }

/* One failed attempt of a call, for programs that log it. */
struct cofre_failure {
    const char *target; /* endpoint, as configured */
    const char *method; /* "/etcdserverpb.KV/Put" */
    int code;
    const char *text;
    unsigned attempt; /* 0 for the first */
    bool connected;   /* false: no endpoint could be reached */
};

struct cofre_config {
    const char *endpoints;    /* "host:port,http://host:port"; required */
    uint64_t dial_timeout_ms; /* 0: 2000 */
    uint64_t call_timeout_ms; /* timeout for a unary call, including retries; 0:
                                 none */
    /* If a connection with open calls receives nothing for keepalive_time_ms,
     * the client sends a PING (0: never; servers reject less than 10 s). If
     * nothing arrives within the timeout (0: 6 s), the connection is closed. */
    uint64_t keepalive_time_ms;
    uint64_t keepalive_timeout_ms;
    const char *user; /* logs in before the first call; NULL: no login */
    const char *password;
    const char *token;        /* existing token; NULL: none */
    size_t request_bytes_max; /* 0: 2 MiB */
    /* TLS for https:// endpoints. If any of these fields is set, endpoints
     * without a scheme also use TLS. Files are in PEM format. */
    const char *ca_file;   /* CA bundle; NULL: the system's CAs */
    const char *cert_file; /* client certificate; NULL: none */
    const char *key_file;
    bool use_tls;
    bool skip_verify; /* accept any server certificate; for tests only */
    void (*on_failed)(void *ctx, const struct cofre_failure *f);
    void *ctx;
};

/* Copies the configuration; connections are opened by the first call.
 * Returns COFRE_INVALID_ARGUMENT if there is no endpoint, an endpoint cannot be
 * parsed, or a TLS file cannot be used. In that case *ret_client is NULL and
 * cofre_open_error() returns the reason. */
int cofre_open(const struct cofre_config *config, struct cofre **ret_client);
/* Returns the reason why this thread's last cofre_open() failed. */
const char *cofre_open_error(void);
void cofre_close(struct cofre *c); /* accepts NULL */

/* Logs in now instead of before the first call, if a user is configured. */
int cofre_login(struct cofre *c);

/* Return the status code and error text of the last call on this handle. */
int cofre_error_code(const struct cofre *c);
const char *cofre_error_text(const struct cofre *c);
/* Returns why the latest attempt of a call or an object failed and is being
 * retried, for example because no server is reachable, or "" if it did not
 * fail. */
const char *cofre_retry_reason(const struct cofre *c);
/* Returns the name of a status code, such as "Canceled" or "NotFound". */
const char *cofre_code_name(int code);
/* Replaces the configuration's call_timeout_ms. */
void cofre_set_call_timeout(struct cofre *c, uint64_t timeout_ms);
/* Replaces the configuration's on_failed callback; NULL removes it. */
void cofre_set_failed(struct cofre *c,
                      void (*on_failed)(void *ctx,
                                        const struct cofre_failure *f),
                      void *ctx);

/* ---- responses ---- */
struct cofre_kv {
    struct cofre_bytes key;
    struct cofre_bytes value;
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version;
    int64_t lease;
};

struct cofre_header {
    uint64_t cluster_id;
    uint64_t member_id;
    int64_t revision;
    uint64_t raft_term;
};

/*   for (size_t i = 0; i < cofre_reply_kv_count(reply); i++) {
 *       struct cofre_kv kv = cofre_reply_kv(reply, i);
 *       fwrite(kv.value.data, 1, kv.value.size, stdout);
 *   }
 *   int64_t revision = cofre_reply_header(reply).revision;
 *   cofre_reply_free(reply);
 * All memory that a reply points to is freed with the reply. */
void cofre_reply_free(struct cofre_reply *r); /* accepts NULL */
struct cofre_header cofre_reply_header(const struct cofre_reply *r);
/* The key-value pairs returned by a get, or the previous pairs of a put or
 * delete. */
size_t cofre_reply_kv_count(const struct cofre_reply *r);
struct cofre_kv cofre_reply_kv(const struct cofre_reply *r, size_t index);

/* ---- keys ----
 *   cofre_get(c, COFRE_STR("app/"),
 *             &(struct cofre_get_options){.prefix = true}, &reply);
 *   cofre_put(c, COFRE_STR("app/a"), COFRE_STR("1"),
 *             &(struct cofre_put_options){.lease = lease}, NULL);
 *   cofre_delete(c, COFRE_STR("app/a"), NULL, &deleted, NULL);
 *   cofre_compact(c, revision, false);
 */
struct cofre_get_options {
    struct cofre_bytes range_end; /* size 0: only the key */
    bool prefix;                  /* treat the key as a prefix */
    int64_t limit;
    int64_t revision; /* 0: the latest */
    bool serializable;
    bool keys_only;
};
/* `options` may be NULL here and below. */
int cofre_get(struct cofre *c, struct cofre_bytes key,
              const struct cofre_get_options *options,
              struct cofre_reply **ret_reply);

/* Writes the smallest key after all keys with the prefix `prefix` to `ret_end`,
 * which must have space for as many bytes as the prefix, and at least one. If
 * there is no such key, writes a single zero byte, which means "no end".
 * Returns the size. */
size_t cofre_prefix_end(struct cofre_bytes prefix, void *ret_end);

struct cofre_put_options {
    int64_t lease;
    bool previous; /* return the previous pair */
    bool ignore_value;
    bool ignore_lease;
};
int cofre_put(struct cofre *c, struct cofre_bytes key, struct cofre_bytes value,
              const struct cofre_put_options *options,
              struct cofre_reply **ret_reply);

struct cofre_delete_options {
    struct cofre_bytes range_end;
    bool prefix;
    bool previous;
};
int cofre_delete(struct cofre *c, struct cofre_bytes key,
                 const struct cofre_delete_options *options,
                 int64_t *ret_deleted, struct cofre_reply **ret_reply);

/* Compacts the key-value history before `revision`. */
int cofre_compact(struct cofre *c, int64_t revision, bool physical);

/* ---- transactions ----
 * Put a key only if it does not exist, otherwise read it:
 *   struct cofre_txn *t = cofre_txn_new();
 *   cofre_txn_if_number(t, COFRE_STR("a"), COFRE_TARGET_VERSION,
 *                       COFRE_EQUAL, 0);
 *   cofre_txn_put(t, true, COFRE_STR("a"), COFRE_STR("mine"), 0);
 *   cofre_txn_get(t, false, COFRE_STR("a"), (struct cofre_bytes){0});
 *   cofre_txn_commit(c, t, &succeeded, &reply);
 *   cofre_txn_free(t);
 */
struct cofre_txn; /* sent once by cofre_txn_commit() */

enum cofre_compare { COFRE_EQUAL, COFRE_GREATER, COFRE_LESS, COFRE_NOT_EQUAL };
enum cofre_target {
    COFRE_TARGET_VERSION,
    COFRE_TARGET_CREATE_REVISION,
    COFRE_TARGET_MOD_REVISION,
    COFRE_TARGET_VALUE,
    COFRE_TARGET_LEASE,
};

struct cofre_txn *cofre_txn_new(void);
void cofre_txn_free(struct cofre_txn *t); /* accepts NULL */
/* Keys and values are copied. */
void cofre_txn_if_number(struct cofre_txn *t, struct cofre_bytes key,
                         enum cofre_target target, enum cofre_compare op,
                         int64_t number);
void cofre_txn_if_value(struct cofre_txn *t, struct cofre_bytes key,
                        enum cofre_compare op, struct cofre_bytes value);
/* Add an operation that runs if all comparisons succeed (`on_success` is
 * true) or if any of them fails (`on_success` is false). */
void cofre_txn_put(struct cofre_txn *t, bool on_success, struct cofre_bytes key,
                   struct cofre_bytes value, int64_t lease);
void cofre_txn_delete(struct cofre_txn *t, bool on_success,
                      struct cofre_bytes key, struct cofre_bytes range_end);
void cofre_txn_get(struct cofre_txn *t, bool on_success, struct cofre_bytes key,
                   struct cofre_bytes range_end);
/* The reply contains the pairs of all executed gets, in order. */
int cofre_txn_commit(struct cofre *c, struct cofre_txn *t, bool *ret_succeeded,
                     struct cofre_reply **ret_reply);

/* ---- watch ----
 *   static void on_news(void *ctx, const struct cofre_watch_news *n)
 *   {
 *       for (size_t i = 0; i < n->event_count; i++) {
 *           struct cofre_event e = cofre_watch_event(n, i);
 *           ...
 *       }
 *   }
 *   struct cofre_watcher *w = cofre_watcher_new(c, on_news, NULL);
 *   cofre_watch_add(w, COFRE_STR("app/"),
 *                   &(struct cofre_watch_options){.prefix = true});
 *   cofre_run(c);
 *   cofre_watcher_free(w);
 */
struct cofre_event {
    bool is_delete;
    struct cofre_kv kv;
    bool has_previous;
    struct cofre_kv previous;
};

struct ProtobufCMessage;
struct ProtobufCMessageDescriptor;

/* The argument of a watch's callback, valid during the callback. */
struct cofre_watch_news {
    int64_t watch_id;
    /* The ctx of the watch's options; NULL if this is about the whole stream.
     */
    void *watch_ctx;
    struct cofre_header header;
    /* No events; everything up to header.revision has been received. */
    bool progress;
    bool canceled; /* the watch has ended; the next two fields say why */
    int64_t compact_revision;
    const char *cancel_reason;
    size_t event_count;
    const struct ProtobufCMessage *message; /* the WatchResponse */
};

struct cofre_watch_options {
    struct cofre_bytes range_end;
    bool prefix;
    int64_t start_revision; /* 0: the revision after the current one */
    bool previous;
    bool progress_notify;
    bool no_put;
    bool no_delete;
    void *ctx; /* passed to the callbacks of this watch */
};

/* A stream of watches. After a lost connection it resumes without a gap. */
struct cofre_watcher;

struct cofre_watcher *
cofre_watcher_new(struct cofre *c,
                  void (*on_news)(void *ctx, const struct cofre_watch_news *n),
                  void *ctx);
/* Returns the i-th event; i must be less than event_count. */
struct cofre_event cofre_watch_event(const struct cofre_watch_news *n,
                                     size_t i);
/* `on_end` is called with the ctx of the watcher when its stream has ended
 * permanently. If it is not set, cofre_run() or cofre_dispatch() returns the
 * code. */
void cofre_watcher_on_end(struct cofre_watcher *w,
                          void (*on_end)(void *ctx, int code,
                                         const char *text));
/* Pauses the watcher while the program cannot process events. When resumed,
 * it receives all events that occurred during the pause; if they have been
 * compacted, the watch is canceled. */
void cofre_watcher_pause(struct cofre_watcher *w, bool paused);
void cofre_watcher_free(struct cofre_watcher *w); /* accepts NULL */
/* Adds a watch. With start_revision 0 it reports each change that is made after
 * the function has returned; to guarantee this, the function waits up to
 * dial_timeout_ms for the store's revision. Where calls must not block, the
 * watch begins when a server has received the request. */
int cofre_watch_add(struct cofre_watcher *w, struct cofre_bytes key,
                    const struct cofre_watch_options *options);
/* Requests a progress notification. etcd before 3.4.25 or 3.5.8 may send it
 * even while events up to its revision are still to be delivered. */
int cofre_watch_progress(struct cofre_watcher *w);

/* ---- running callbacks ---- */

/* Runs callbacks until one of them calls cofre_stop(), or until a stream ends
 * permanently, and returns its code. */
int cofre_run(struct cofre *c);
void cofre_stop(struct cofre *c);
/* Like cofre_run(), but returns COFRE_OK after `timeout_ms`. */
int cofre_run_for(struct cofre *c, uint64_t timeout_ms);
/* For other threads and signal handlers: makes the current cofre_run(), or the
 * next one, return COFRE_OK. The handle must stay open in the meantime. */
void cofre_interrupt(struct cofre *c);

/* ---- asynchronous calls ----
 *   static void on_put(void *ctx, const struct cofre_result *r)
 *   {
 *       puts(r->code == COFRE_OK ? "done" : r->text);
 *   }
 *   struct pollfd p = {.fd = cofre_fd(c), .events = POLLIN};
 *   cofre_put_async(c, COFRE_STR("a"), COFRE_STR("1"), NULL, on_put, NULL);
 *   while (poll(&p, 1, -1) > 0) {
 *       cofre_dispatch(c);
 *   }
 *
 * All callbacks run inside cofre_dispatch(), cofre_run() or a blocking call.
 * They may start and cancel calls and free watchers, but a blocking call
 * returns COFRE_FAILED_PRECONDITION there, and cofre_close() must not be
 * called. Only one thread at a time may use a handle, except for
 * cofre_interrupt(). After fork() the child must open its own handle,
 * since calls on the parent's handle fail there.
 */

/* Returns a file descriptor that becomes readable when cofre_dispatch() must be
 * called, including for timers and for calls that were just started. It stays
 * the same until cofre_close(), which closes it. Returns -1 if the process is
 * out of file descriptors. Once this function has been called,
 * cofre_watch_add() does not wait for a login. */
int cofre_fd(struct cofre *c);
/* Runs everything that is ready, without waiting. Returns COFRE_OK, or the code
 * of a watcher that has ended permanently and has no on_end. */
int cofre_dispatch(struct cofre *c);

struct cofre_task; /* a call in progress; invalid after its callback */
struct cofre_result {
    int code; /* result of the function without _async */
    const char *text;
    /* NULL after a failure. Freed after the callback, unless the callback calls
     * cofre_reply_keep(). */
    struct cofre_reply *reply;
};
typedef void cofre_on_done(void *ctx, const struct cofre_result *r);

/* Cancels the call: `on_done` will not run. The server may still execute the
 * call. Accepts NULL. */
void cofre_cancel(struct cofre_task *t);
/* Adds a reference, which needs one more cofre_reply_free(). Returns the reply.
 */
struct cofre_reply *cofre_reply_keep(struct cofre_reply *r);

/* Each function is the asynchronous form of the one without _async. Its results
 * are in the reply. Arguments are copied, so a transaction may be freed
 * immediately. `on_done` runs once, after the function has returned, unless the
 * call is canceled. The functions return NULL, without any effect, only in a
 * child process after fork(). */
struct cofre_task *cofre_login_async(struct cofre *c, cofre_on_done *on_done,
                                     void *ctx);
struct cofre_task *cofre_get_async(struct cofre *c, struct cofre_bytes key,
                                   const struct cofre_get_options *options,
                                   cofre_on_done *on_done, void *ctx);
struct cofre_task *cofre_put_async(struct cofre *c, struct cofre_bytes key,
                                   struct cofre_bytes value,
                                   const struct cofre_put_options *options,
                                   cofre_on_done *on_done, void *ctx);
struct cofre_task *
cofre_delete_async(struct cofre *c, struct cofre_bytes key,
                   const struct cofre_delete_options *options,
                   cofre_on_done *on_done, void *ctx);
struct cofre_task *cofre_compact_async(struct cofre *c, int64_t revision,
                                       bool physical, cofre_on_done *on_done,
                                       void *ctx);
struct cofre_task *cofre_txn_commit_async(struct cofre *c, struct cofre_txn *t,
                                          cofre_on_done *on_done, void *ctx);
struct cofre_task *cofre_lease_grant_async(struct cofre *c, int64_t ttl_s,
                                           int64_t id, cofre_on_done *on_done,
                                           void *ctx);
struct cofre_task *cofre_lease_revoke_async(struct cofre *c, int64_t id,
                                            cofre_on_done *on_done, void *ctx);
struct cofre_task *cofre_lease_keep_alive_async(struct cofre *c, int64_t id,
                                                cofre_on_done *on_done,
                                                void *ctx);
struct cofre_task *cofre_lease_time_to_live_async(struct cofre *c, int64_t id,
                                                  cofre_on_done *on_done,
                                                  void *ctx);
struct cofre_task *cofre_member_list_async(struct cofre *c,
                                           cofre_on_done *on_done, void *ctx);
struct cofre_task *cofre_member_add_async(struct cofre *c,
                                          const char *const *peer_urls,
                                          size_t peer_url_count,
                                          bool as_learner,
                                          cofre_on_done *on_done, void *ctx);
struct cofre_task *cofre_member_remove_async(struct cofre *c, uint64_t id,
                                             cofre_on_done *on_done, void *ctx);
struct cofre_task *cofre_member_promote_async(struct cofre *c, uint64_t id,
                                              cofre_on_done *on_done,
                                              void *ctx);
struct cofre_task *cofre_status_async(struct cofre *c, cofre_on_done *on_done,
                                      void *ctx);

struct cofre_lease {
    int64_t id;
    int64_t ttl_s; /* 0 or less: the lease does not exist */
    int64_t granted_ttl_s;
};
struct cofre_status;

/* Results that the functions without _async return through pointers. */
int64_t cofre_reply_deleted(const struct cofre_reply *r);
bool cofre_reply_succeeded(const struct cofre_reply *r);
struct cofre_lease cofre_reply_lease(const struct cofre_reply *r);
uint64_t cofre_reply_member_id(const struct cofre_reply *r);
void cofre_reply_status(const struct cofre_reply *r,
                        struct cofre_status *ret_status);

/* ---- leases ----
 *   cofre_lease_grant(c, 10, 0, &lease, NULL);
 *   cofre_put(c, COFRE_STR("here"), COFRE_STR("me"),
 *             &(struct cofre_put_options){.lease = lease}, NULL);
 *   struct cofre_keeper *k = cofre_keeper_new(c, lease, 10, NULL, on_over,
 *                                             NULL);
 *   cofre_run(c);
 *   cofre_keeper_free(k);
 *   cofre_lease_revoke(c, lease);
 */
/* If `id` is 0, the server chooses the ID. */
int cofre_lease_grant(struct cofre *c, int64_t ttl_s, int64_t id,
                      int64_t *ret_id, int64_t *ret_ttl_s);
/* Revokes the lease, which deletes its keys. */
int cofre_lease_revoke(struct cofre *c, int64_t id);
/* Renews the lease once. *ret_ttl_s is 0 if the lease does not exist. */
int cofre_lease_keep_alive(struct cofre *c, int64_t id, int64_t *ret_ttl_s);
/* Renews the lease over one stream, every third of its TTL, while cofre_run()
 * or any call runs. `ttl_s` is the current TTL of the lease, which applies
 * until the first response (0: unknown). `on_over` runs once, when the lease
 * does not exist (COFRE_NOT_FOUND), no server has responded within its TTL
 * (COFRE_DEADLINE_EXCEEDED), or renewal is not permitted; cofre_run() then
 * returns. The TTL starts when the library sends a renewal, so `on_over` runs
 * before the cluster expires the lease. Both callbacks may be NULL. */
struct cofre_keeper;
struct cofre_keeper *
cofre_keeper_new(struct cofre *c, int64_t id, int64_t ttl_s,
                 void (*on_answer)(void *ctx, const struct ProtobufCMessage *m,
                                   int64_t ttl_s),
                 void (*on_over)(void *ctx, int code, const char *text),
                 void *ctx);
void cofre_keeper_free(struct cofre_keeper *k); /* accepts NULL */
/* *ret_ttl_s is -1 if the lease does not exist. */
int cofre_lease_time_to_live(struct cofre *c, int64_t id, int64_t *ret_ttl_s,
                             int64_t *ret_granted_ttl_s);

/* ---- cluster ----
 *   cofre_member_list(c, &reply);
 *   for (size_t i = 0; i < cofre_reply_member_count(reply); i++) {
 *       puts(cofre_reply_member(reply, i).name);
 *   }
 */
struct cofre_member {
    uint64_t id;
    const char *name; /* "" until it has started */
    size_t peer_url_count;
    char *const *peer_urls;
    size_t client_url_count;
    char *const *client_urls;
    bool is_learner;
};

int cofre_member_list(struct cofre *c, struct cofre_reply **ret_reply);
size_t cofre_reply_member_count(const struct cofre_reply *r);
struct cofre_member cofre_reply_member(const struct cofre_reply *r,
                                       size_t index);
int cofre_member_add(struct cofre *c, const char *const *peer_urls,
                     size_t peer_url_count, bool as_learner, uint64_t *ret_id);
int cofre_member_remove(struct cofre *c, uint64_t id);
int cofre_member_promote(struct cofre *c, uint64_t id);

struct cofre_status {
    char version[32];
    int64_t db_size; /* bytes */
    int64_t db_size_in_use;
    uint64_t member_id;
    uint64_t leader;
    uint64_t raft_term;
    uint64_t raft_index;
    uint64_t raft_applied_index;
    bool is_learner;
    size_t error_count; /* "etcdserver: no leader" and the like */
};
/* Returns the status of the first endpoint that responds. */
int cofre_status(struct cofre *c, struct cofre_status *ret_status);

/* ---- snapshot ----
 *   int fd = open("backup.db", O_RDWR | O_CREAT | O_EXCL, 0600);
 *   cofre_snapshot(c, fd, NULL, NULL, &snapshot);
 *   fsync(fd);
 */
struct cofre_snapshot {
    uint64_t size;    /* bytes written, checksum included */
    char version[32]; /* storage version of the cluster */
};
/* Writes a snapshot of the store to `fd` and verifies its SHA-256.
 * Returns COFRE_DATA_LOSS if the checksum is wrong or missing, and
 * COFRE_UNKNOWN if `fd` cannot be written. Does not call fsync(). The call
 * timeout applies. `opened` may be NULL; it runs when the client has logged in.
 */
int cofre_snapshot(struct cofre *c, int fd, void (*opened)(void *ctx),
                   void *ctx, struct cofre_snapshot *ret_snapshot);
struct cofre_task *cofre_snapshot_async(struct cofre *c, int fd,
                                        cofre_on_done *on_done, void *ctx);
struct cofre_snapshot cofre_reply_snapshot(const struct cofre_reply *r);

/* ---- calls with protobuf-c messages ----
 *   cofre_call(c, "/etcdserverpb.Maintenance/Hash", &request.base,
 *              &etcdserverpb__hash_response__descriptor, &reply);
 *   const HashResponse *r = (const void *)cofre_reply_message(reply);
 */
/* Makes any unary call. `answer` is the type of the response message. */
int cofre_call(struct cofre *c, const char *path,
               const struct ProtobufCMessage *request,
               const struct ProtobufCMessageDescriptor *answer,
               struct cofre_reply **ret_reply);
/* `path` and `answer` must remain valid until the call completes. */
struct cofre_task *
cofre_call_async(struct cofre *c, const char *path,
                 const struct ProtobufCMessage *request,
                 const struct ProtobufCMessageDescriptor *answer,
                 cofre_on_done *on_done, void *ctx);
const struct ProtobufCMessage *cofre_reply_message(const struct cofre_reply *r);

/* Starts any stream with one request. Sends `request`, and half-closes the
 * stream if `half_close`. `on_message` runs for each response, which is valid
 * during the callback, and returns false to stop. Returns the status code at
 * the end of the stream, or COFRE_OK if the callback stopped it. The call
 * timeout applies if `timed`. */
int cofre_stream(struct cofre *c, const char *path,
                 const struct ProtobufCMessage *request, bool half_close,
                 bool timed, const struct ProtobufCMessageDescriptor *answer,
                 bool (*on_message)(void *ctx,
                                    const struct ProtobufCMessage *m),
                 void *ctx);

/* `on_message` gets `message_ctx`. `path` and `answer` must remain valid until
 * the stream ends. */
struct cofre_task *cofre_stream_async(
    struct cofre *c, const char *path, const struct ProtobufCMessage *request,
    bool half_close, bool timed,
    const struct ProtobufCMessageDescriptor *answer,
    bool (*on_message)(void *ctx, const struct ProtobufCMessage *m),
    void *message_ctx, cofre_on_done *on_done, void *ctx);

#ifdef __cplusplus
}
#endif

#include <cofre_inside.h>

#endif
