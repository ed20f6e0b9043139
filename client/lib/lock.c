/*
 * Locks as in etcd's concurrency package. Each contender puts a key under
 * "NAME/" with its own lease; the key with the lowest create revision holds the
 * lock, and every other contender watches its predecessor:
 *
 *   lease -> key put -> is our key the oldest?
 *     no:  watch the predecessor, check again when it is deleted
 *     yes: lock held; watch our own key
 *
 * If the lease or the key is lost, for example in an outage, a holder has lost
 * the lock. A contender that waits has only lost its place, and begins again.
 */
#include <stdio.h>

#include "recipes.h"

enum { RETRY_MS = 100 };

struct cofre_lock {
    struct cofre *client;
    struct cofre_session *session; /* NULL: `retry` begins another one */
    int64_t ttl_s;
    struct cofre_bytes name;
    struct cofre_bytes value;
    struct cofre_bytes key; /* size 0: none yet */
    char *why;              /* reason of the last change of state */
    int code;               /* why the lock was lost; COFRE_OK: it was not */
    int64_t revision;       /* create revision of `key`; 0: not put yet */
    enum cofre_lock_state state;
    bool stops_waiting; /* see cofre_lock_stop_waiting() */
    struct cofre_task *task;
    struct cofre_watcher *watcher;
    struct timer *retry;
    void (*on_state)(void *ctx, enum cofre_lock_state state, const char *text);
    void *ctx;
};

static void lock_set_state(struct cofre_lock *l, enum cofre_lock_state state,
                           const char *text)
{
    if (l->state == state || l->state == COFRE_LOCK_LOST) {
        return;
    }
    l->state = state;
    free(l->why);
    l->why = mem_strdup(text);
    if (l->on_state) {
        l->on_state(l->ctx, state, text);
    }
}

/* True if the lease or the key is gone, and not if the cluster has rejected a
 * call. */
static bool lock_has_lost_place(int code)
{
    return code == COFRE_NOT_FOUND || code == COFRE_DEADLINE_EXCEEDED ||
           code == COFRE_ABORTED;
}

static void lock_lose(struct cofre_lock *l, int code, const char *text)
{
    cofre_cancel(l->task);
    l->task = NULL;
    cofre_watcher_free(l->watcher);
    l->watcher = NULL;
    timer_stop(l->retry);
    if (l->state == COFRE_LOCK_WAITING && lock_has_lost_place(code)) {
        cofre_session_free(l->session);
        l->session = NULL;
        timer_start(l->retry, RETRY_MS, 0);
        return;
    }
    l->code = l->code ? l->code : code;
    lock_set_state(l, COFRE_LOCK_LOST, text);
}

/* Returns true if the call failed: it is then retried, or the lock is lost. */
static bool lock_handle_error(struct cofre_lock *l,
                              const struct cofre_result *r)
{
    l->task = NULL;
    if (client_is_transient(l->client, r->code)) {
        timer_start(l->retry, RETRY_MS, 0);
    } else if (r->code != COFRE_OK) {
        lock_lose(l, r->code, r->text);
    }
    return r->code != COFRE_OK;
}

static void lock_check_order(struct cofre_lock *l);

static void lock_on_watch(void *ctx, const struct cofre_watch_news *n)
{
    struct cofre_lock *l = ctx;
    if (n->event_count > 0 || n->canceled) {
        lock_check_order(l);
    }
}

static void lock_on_watch_end(void *ctx, int code, const char *text)
{
    lock_lose(ctx, code, text);
}

/* Watches for the deletion of `key`, upon which the order is checked again. */
static void lock_watch(struct cofre_lock *l, struct cofre_bytes key,
                       int64_t from)
{
    l->watcher = cofre_watcher_new(l->client, lock_on_watch, l);
    cofre_watcher_on_end(l->watcher, lock_on_watch_end);
    client_watch_add(l->watcher, key,
                     &(struct cofre_watch_options){
                         .start_revision = from,
                         .no_put = true,
                         .progress_notify = true,
                     });
}

/* The response has our key and its predecessor, newest first. */
static void lock_on_order(void *ctx, const struct cofre_result *r)
{
    struct cofre_lock *l = ctx;
    if (lock_handle_error(l, r)) {
        return;
    }
    size_t count = cofre_reply_kv_count(r->reply);
    int64_t next = cofre_reply_header(r->reply).revision + 1;
    if (count == 0 ||
        cofre_reply_kv(r->reply, 0).create_revision != l->revision) {
        lock_lose(l, COFRE_ABORTED, "its key was deleted");
    } else if (count == 1) {
        lock_watch(l, l->key, next);
        lock_set_state(l, COFRE_LOCK_HELD, "");
    } else if (l->stops_waiting) {
        lock_lose(l, COFRE_ALREADY_EXISTS, "another client holds it");
    } else {
        lock_watch(l, cofre_reply_kv(r->reply, 1).key, next);
    }
}

static void lock_check_order(struct cofre_lock *l)
{
    struct arena arena;
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    cofre_watcher_free(l->watcher);
    l->watcher = NULL;
    arena_init(&arena);
    request.key = client_binary(l->name);
    request.range_end = client_prefix_end(&arena, l->name);
    request.max_create_revision = l->revision;
    request.sort_target = PB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = PB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request.limit = 2;
    l->task = client_idempotent(
        cofre_call_async(l->client, RPC_PATH(KV, Range), &request.base,
                         &pb__range_response__descriptor, lock_on_order, l));
    arena_release(&arena);
}

static void lock_on_put(void *ctx, const struct cofre_result *r)
{
    struct cofre_lock *l = ctx;
    if (lock_handle_error(l, r)) {
        return;
    }
    /* The key exists already if an earlier attempt succeeded but its response
     * was lost. */
    l->revision = cofre_reply_succeeded(r->reply)
                      ? cofre_reply_header(r->reply).revision
                      : cofre_reply_kv(r->reply, 0).create_revision;
    lock_check_order(l);
}

static void lock_put_key(struct cofre_lock *l)
{
    struct cofre_bytes key = l->key;
    struct cofre_txn *t = cofre_txn_new();
    cofre_txn_if_number(t, key, COFRE_TARGET_CREATE_REVISION, COFRE_EQUAL, 0);
    cofre_txn_put(t, true, key, l->value, cofre_session_lease(l->session));
    cofre_txn_get(t, false, key, (struct cofre_bytes){0});
    l->task =
        client_idempotent(cofre_txn_commit_async(l->client, t, lock_on_put, l));
    cofre_txn_free(t);
}

static void lock_begin(struct cofre_lock *l);

static void lock_on_retry(void *ctx)
{
    struct cofre_lock *l = ctx;
    if (!l->session) {
        lock_begin(l);
    } else if (l->revision == 0) {
        lock_put_key(l);
    } else {
        lock_check_order(l);
    }
}

static void lock_on_session(void *ctx, int code, const char *text)
{
    struct cofre_lock *l = ctx;
    if (code != COFRE_OK) {
        lock_lose(l, code, text);
        return;
    }
    char id[24];
    snprintf(id, sizeof id, "%llx",
             (unsigned long long)cofre_session_lease(l->session));
    l->key = client_bytes_concat(l->name, COFRE_STR(id));
    lock_put_key(l);
}

static void lock_begin(struct cofre_lock *l)
{
    client_bytes_free(l->key);
    l->key = (struct cofre_bytes){0};
    l->revision = 0;
    l->session = cofre_session_new(l->client, l->ttl_s, lock_on_session, l);
}

struct cofre_lock *cofre_lock_new(struct cofre *c, struct cofre_bytes name,
                                  struct cofre_bytes value, int64_t ttl_s,
                                  void (*on_state)(void *ctx,
                                                   enum cofre_lock_state state,
                                                   const char *text),
                                  void *ctx)
{
    struct cofre_lock *l = mem_zalloc(sizeof *l);
    l->client = c;
    l->name = client_bytes_concat(name, COFRE_STR("/"));
    l->value = client_bytes_dup(value);
    l->on_state = on_state;
    l->ctx = ctx;
    l->retry = timer_new(c->loop, lock_on_retry, l);
    l->ttl_s = ttl_s;
    lock_begin(l);
    return l;
}

void cofre_lock_free(struct cofre_lock *l)
{
    if (!l || client_is_forked(l->client)) {
        return;
    }
    cofre_cancel(l->task);
    cofre_watcher_free(l->watcher);
    timer_free(l->retry);
    cofre_session_free(l->session);
    client_bytes_free(l->name);
    client_bytes_free(l->value);
    client_bytes_free(l->key);
    free(l->why);
    free(l);
}

void cofre_lock_stop_waiting(struct cofre_lock *l)
{
    l->stops_waiting = true;
    if (l->state == COFRE_LOCK_WAITING && l->watcher) {
        lock_check_order(l);
    }
}

enum cofre_lock_state cofre_lock_state(const struct cofre_lock *l)
{
    return l->state;
}

int cofre_lock_code(const struct cofre_lock *l)
{
    return l->code;
}

uint64_t cofre_lock_left_ms(const struct cofre_lock *l)
{
    return l->state == COFRE_LOCK_HELD ? cofre_session_left_ms(l->session) : 0;
}

struct cofre_bytes cofre_lock_key(const struct cofre_lock *l)
{
    return l->key;
}

int64_t cofre_lock_revision(const struct cofre_lock *l)
{
    return l->revision;
}

static bool lock_is_decided(const void *ctx)
{
    return ((const struct cofre_lock *)ctx)->state != COFRE_LOCK_WAITING;
}

int cofre_lock_wait(struct cofre_lock *l, uint64_t timeout_ms)
{
    struct cofre *c = l->client;
    int code = client_run_until(c, lock_is_decided, l, timeout_ms);
    return code == COFRE_OK && l->state == COFRE_LOCK_LOST
               ? client_error(c, COFRE_ABORTED, l->why)
               : code;
}
