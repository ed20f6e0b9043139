/*
 * Higher-level building blocks: a watch that survives compactions, an in-memory
 * view of a prefix, leases, locks, elections, queues and counters. The rules of
 * cofre.h apply: callbacks run inside cofre_dispatch(), cofre_run() or a
 * blocking call, and all objects must be freed before cofre_close(). Each
 * object may be freed inside its own callback.
 *
 * All objects keep working across server restarts and leader changes.
 */
#ifndef COFRE_RECIPES_H
#define COFRE_RECIPES_H

#include <cofre.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- resilient watches and in-memory views ----
 *   static void on_news(void *ctx, const struct cofre_news *n)
 *   {
 *       for (size_t i = 0; i < n->event_count; i++) { ... n->events[i] ... }
 *   }
 *   struct cofre_view *v =
 *       cofre_view_new(c, COFRE_STR("app/"), on_news, NULL, NULL);
 *   cofre_view_wait(v, 0, 0);
 *   if (cofre_view_find(v, COFRE_STR("app/a"), &kv)) { ... }
 */
struct cofre_news {
    /* all changes up to this revision were reported, and none after it */
    int64_t revision;
    /* All pairs were read again: at the start, and when events were
     * compacted before they were received. */
    bool is_anew;
    size_t event_count;
    const struct cofre_event *events;
};

/* Reports all keys with the prefix, and then each change, once and in order, in
 * complete revisions. With is_anew the events are puts of all existing keys;
 * keys without an event were deleted. `on_end` reports why there will be no
 * further changes, for example because the user is not allowed to read the
 * keys; it may be NULL. */
struct cofre_follower;
struct cofre_follower *
cofre_follower_new(struct cofre *c, struct cofre_bytes prefix,
                   void (*on_news)(void *ctx, const struct cofre_news *n),
                   void (*on_end)(void *ctx, int code, const char *text),
                   void *ctx);
void cofre_follower_free(struct cofre_follower *f); /* accepts NULL */

/* Like a follower, but also keeps the pairs in memory, always as they were at
 * one revision. The events are the differences, even with is_anew, and include
 * the previous pairs. The callbacks may be NULL. Results of the functions below
 * are valid until the event loop runs again. */
struct cofre_view;
struct cofre_view *
cofre_view_new(struct cofre *c, struct cofre_bytes prefix,
               void (*on_news)(void *ctx, const struct cofre_news *n),
               void (*on_end)(void *ctx, int code, const char *text),
               void *ctx);
void cofre_view_free(struct cofre_view *v);              /* accepts NULL */
int64_t cofre_view_revision(const struct cofre_view *v); /* 0: not read yet */
size_t cofre_view_count(const struct cofre_view *v);
/* The pairs, in key order. */
struct cofre_kv cofre_view_at(const struct cofre_view *v, size_t index);
/* Returns false if the view does not contain the key. */
bool cofre_view_find(const struct cofre_view *v, struct cofre_bytes key,
                     struct cofre_kv *ret_kv);
/* The pair that was created first. In a view of "NAME/" this is the holder of
 * the lock, or the leader. */
bool cofre_view_oldest(const struct cofre_view *v, struct cofre_kv *ret_kv);
/* Requests the store's current revision, which the view then reaches even
 * if its keys do not change. Returns COFRE_UNAVAILABLE if not connected. */
int cofre_view_progress(struct cofre_view *v);
/* Waits until the view is complete and has reached `revision`, for example that
 * of a put. Returns COFRE_DEADLINE_EXCEEDED after `timeout_ms` (0: no timeout),
 * or the code passed to on_end if the view has ended. */
int cofre_view_wait(struct cofre_view *v, int64_t revision,
                    uint64_t timeout_ms);

/* ---- automatically renewed leases ---- */

/* `on_state` runs with COFRE_OK when the lease is granted, and once with
 * another code when it is lost. It runs before the cluster expires the lease,
 * provided that the program runs the loop in time. A program that does not run
 * the loop for a long time can call cofre_session_left_ms(). `on_state` may be
 * NULL. */
struct cofre_session;
struct cofre_session *cofre_session_new(struct cofre *c, int64_t ttl_s,
                                        void (*on_state)(void *ctx, int code,
                                                         const char *text),
                                        void *ctx);
/* Revokes the lease, which deletes its keys. cofre_close() waits up to a second
 * for the response. Accepts NULL. */
void cofre_session_free(struct cofre_session *s);
int64_t cofre_session_lease(const struct cofre_session *s); /* 0: none */
/* Returns how long the lease is guaranteed to exist. */
uint64_t cofre_session_left_ms(const struct cofre_session *s);

/* ---- locks and elections ----
 *   struct cofre_lock *l =
 *       cofre_lock_new(c, COFRE_STR("job"), COFRE_STR(""), 10, NULL, NULL);
 *   if (cofre_lock_wait(l, 0) == COFRE_OK) { ... }
 *   cofre_lock_free(l);
 * An election is a lock whose value identifies the leader. `cofrectl lock` and
 * `elect` and etcd's libraries use the same keys. */
enum cofre_lock_state {
    COFRE_LOCK_WAITING,
    COFRE_LOCK_HELD,
    /* final: it was held and its lease was lost or its key was deleted,
     * or the cluster rejected it */
    COFRE_LOCK_LOST,
};

struct cofre_lock;
/* Waits in the queue for the lock, even through an outage that is longer than
 * the TTL; it then queues again. `ttl_s` is the time after which another client
 * gets the lock if this program exits without releasing it. `on_state` runs
 * when the state changes; `text` is the reason if the lock is lost. It may be
 * NULL.
 */
struct cofre_lock *cofre_lock_new(struct cofre *c, struct cofre_bytes name,
                                  struct cofre_bytes value, int64_t ttl_s,
                                  void (*on_state)(void *ctx,
                                                   enum cofre_lock_state state,
                                                   const char *text),
                                  void *ctx);
/* Releases the lock or leaves the queue, like cofre_session_free(). */
void cofre_lock_free(struct cofre_lock *l);
/* Makes the current attempt the last one: if another client holds the lock,
 * the state becomes COFRE_LOCK_LOST with COFRE_ALREADY_EXISTS; then free the
 * lock to leave the queue. Called directly after cofre_lock_new(), this tries
 * the lock once. */
void cofre_lock_stop_waiting(struct cofre_lock *l);
enum cofre_lock_state cofre_lock_state(const struct cofre_lock *l);
/* Returns why the lock was lost. COFRE_ABORTED: its key was deleted.
 * COFRE_NOT_FOUND, COFRE_DEADLINE_EXCEEDED: its lease expired or was revoked.
 * Any other code: the cluster rejected the lock, for example with
 * COFRE_PERMISSION_DENIED. COFRE_OK: it is not lost. */
int cofre_lock_code(const struct cofre_lock *l);
/* Returns how long no other client can acquire the lock, or 0 if it is not
 * held. */
uint64_t cofre_lock_left_ms(const struct cofre_lock *l);
/* The key of this holder, empty before it exists, and the revision at which it
 * was created. Each later holder has a larger revision, so a protected resource
 * can reject an earlier holder, for example with cofre_txn_if_number(). */
struct cofre_bytes cofre_lock_key(const struct cofre_lock *l);
int64_t cofre_lock_revision(const struct cofre_lock *l);
/* Waits until the lock is held. Returns COFRE_DEADLINE_EXCEEDED after
 * `timeout_ms` (0: no timeout), or COFRE_ABORTED if the lock is lost. */
int cofre_lock_wait(struct cofre_lock *l, uint64_t timeout_ms);

/* ---- atomic read-modify-write ----
 * After COFRE_UNAVAILABLE and COFRE_DEADLINE_EXCEEDED it is unknown whether the
 * change was made, as for a put. */

/* Reads the key, calls `change` for the new value, and puts it. Retries if
 * another client has changed the key in the meantime. `old` is NULL if the key
 * does not exist. If `change` returns a code other than COFRE_OK, nothing is
 * written, and the call fails with that code. The key keeps its lease. The
 * reply has the new pair. */
typedef int cofre_change(void *change_ctx, const struct cofre_kv *old,
                         struct cofre_bytes *ret_value);
struct cofre_task *cofre_update_async(struct cofre *c, struct cofre_bytes key,
                                      cofre_change *change, void *change_ctx,
                                      cofre_on_done *on_done, void *ctx);
int cofre_update(struct cofre *c, struct cofre_bytes key, cofre_change *change,
                 void *change_ctx, struct cofre_reply **ret_reply);

/* Adds to a number that is stored as decimal text; a missing key counts as 0.
 * Returns COFRE_FAILED_PRECONDITION if the value is not a number, and
 * COFRE_OUT_OF_RANGE on overflow. */
struct cofre_task *cofre_add_async(struct cofre *c, struct cofre_bytes key,
                                   int64_t summand, cofre_on_done *on_done,
                                   void *ctx);
int64_t cofre_reply_number(const struct cofre_reply *r); /* the sum */
int cofre_add(struct cofre *c, struct cofre_bytes key, int64_t summand,
              int64_t *ret_sum);

/* ---- queues ----
 * Elements are keys "NAME/...". Each is returned to one caller, oldest
 * first. */
struct cofre_task *cofre_push_async(struct cofre *c, struct cofre_bytes name,
                                    struct cofre_bytes value,
                                    cofre_on_done *on_done, void *ctx);
int cofre_push(struct cofre *c, struct cofre_bytes name,
               struct cofre_bytes value);
/* Removes the oldest element that is not taken; waits until there is one. The
 * reply has the element. It is lost if the program exits or the call fails
 * while the element is being removed. */
struct cofre_task *cofre_pop_async(struct cofre *c, struct cofre_bytes name,
                                   cofre_on_done *on_done, void *ctx);
/* Removes an element like cofre_pop_async(), with a timeout (0: none).
 * Returns COFRE_DEADLINE_EXCEEDED if no element became available in time. */
int cofre_pop(struct cofre *c, struct cofre_bytes name, uint64_t timeout_ms,
              struct cofre_reply **ret_reply);

/* Takes the oldest element for a worker, whose `lease` is for example that of a
 * cofre_session. Others cannot take it until cofre_finish(). If the lease
 * expires first, because the worker has failed, the element is returned to its
 * place in the queue. */
struct cofre_task *cofre_take_async(struct cofre *c, struct cofre_bytes name,
                                    int64_t lease, cofre_on_done *on_done,
                                    void *ctx);
int cofre_take(struct cofre *c, struct cofre_bytes name, int64_t lease,
               uint64_t timeout_ms, struct cofre_reply **ret_reply);
/* Like cofre_take_async(), or with `lease` 0 like cofre_pop_async(), but does
 * not wait: the reply has no pair if no element is free. */
struct cofre_task *cofre_try_take_async(struct cofre *c,
                                        struct cofre_bytes name, int64_t lease,
                                        cofre_on_done *on_done, void *ctx);
/* Removes a taken element, or returns it to the queue if the work is not done.
 * `key` is that of the element. Returns COFRE_ABORTED if the lease no longer
 * exists, so another worker may have the element. */
struct cofre_task *cofre_finish_async(struct cofre *c, struct cofre_bytes name,
                                      struct cofre_bytes key, int64_t lease,
                                      bool is_done, cofre_on_done *on_done,
                                      void *ctx);
int cofre_finish(struct cofre *c, struct cofre_bytes name,
                 struct cofre_bytes key, int64_t lease, bool is_done);

#ifdef __cplusplus
}
#endif

#endif
