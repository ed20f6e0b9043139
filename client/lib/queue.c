/*
 * A queue: each element is a key under "NAME/", ordered by create revision. A
 * client pops an element by deleting its key in a transaction, which only one
 * client can do.
 *
 * A worker that takes an element puts a claim with its lease instead: the key
 * "NAME//taken/ID". Others skip the element until the claim is deleted, which
 * also happens when the lease ends. The worker deletes element and claim when
 * the work is done. A claim is younger than its element, so the oldest key of
 * a queue is an element, and the claims are read only if it is taken.
 */
#include <stdio.h>
#include <sys/random.h>

#include "recipes.h"

enum { ID_BYTES = 16, ID_SIZE = 2 * ID_BYTES + 1, RETRY_MS = 100 };

struct taking {
    struct cofre *client;
    struct cofre_bytes name;   /* "NAME/" */
    struct cofre_bytes claims; /* "NAME//taken/" */
    int64_t lease;             /* lease of the claim; 0: delete the element */
    char claim_id[ID_SIZE];    /* value of the claim */
    struct cofre_task *whole;  /* the composite task that the caller has */
    struct cofre_task *part;   /* its pending call; NULL: none */
    struct cofre_watcher *watcher;
    bool reads_claims;
    bool waits; /* the call waits for an element and a server */
    struct cofre_reply *claimed; /* the claims; NULL: not read */
    struct cofre_reply *found;   /* begins with the element to take */
    int64_t next_revision;       /* the first one that was not searched */
    struct timer *retry;
};

/* Writes a random number in hexadecimal. */
static void queue_make_id(char ret_id[ID_SIZE])
{
    uint8_t id[ID_BYTES];
    if (getrandom(id, sizeof id, 0) != sizeof id) {
        abort(); /* up to 256 bytes are never returned partially */
    }
    for (size_t i = 0; i < sizeof id; i++) {
        snprintf(ret_id + 2 * i, 3, "%02x", id[i]);
    }
}

struct cofre_task *cofre_push_async(struct cofre *c, struct cofre_bytes name,
                                    struct cofre_bytes value,
                                    cofre_on_done *on_done, void *ctx)
{
    char text[1 + ID_SIZE] = "/";
    queue_make_id(text + 1);
    struct cofre_bytes key = client_bytes_concat(name, COFRE_STR(text));
    struct cofre_task *t = cofre_put_async(c, key, value, NULL, on_done, ctx);
    client_bytes_free(key);
    return t;
}

int cofre_push(struct cofre *c, struct cofre_bytes name,
               struct cofre_bytes value)
{
    struct client_wait w = {.client = c};
    return client_wait(
        &w, cofre_push_async(c, name, value, client_on_waited, &w), NULL);
}

/* ---- keys ---- */

static bool queue_begins_with(struct cofre_bytes key, struct cofre_bytes prefix)
{
    return key.size >= prefix.size &&
           memcmp(key.data, prefix.data, prefix.size) == 0;
}

static bool queue_are_equal(struct cofre_bytes a, struct cofre_bytes b)
{
    return a.size == b.size && queue_begins_with(a, b);
}

/* "NAME/" becomes "NAME//taken/". */
static struct cofre_bytes queue_claims_of(struct cofre_bytes name)
{
    return client_bytes_concat(name, COFRE_STR("/taken/"));
}

/* Returns the claim's key for an element's key; free it. A key of another queue
 * gets one that does not exist. */
static struct cofre_bytes queue_claim_of(struct cofre_bytes name,
                                         struct cofre_bytes claims,
                                         struct cofre_bytes element)
{
    size_t skipped = queue_begins_with(element, name) ? name.size : 0;
    const char *id = (const char *)element.data + skipped;
    return client_bytes_concat(
        claims, (struct cofre_bytes){id, element.size - skipped});
}

static bool queue_is_claimed(const struct taking *t, struct cofre_bytes element)
{
    struct cofre_bytes claim = queue_claim_of(t->name, t->claims, element);
    size_t count = t->claimed ? cofre_reply_kv_count(t->claimed) : 0;
    bool is_claimed = false;
    for (size_t i = 0; i < count && !is_claimed; i++) {
        is_claimed = queue_are_equal(cofre_reply_kv(t->claimed, i).key, claim);
    }
    client_bytes_free(claim);
    return is_claimed;
}

/* ---- taking an element ---- */

static void queue_forget_search(struct taking *t)
{
    cofre_watcher_free(t->watcher);
    t->watcher = NULL;
    cofre_reply_free(t->claimed);
    t->claimed = NULL;
    cofre_reply_free(t->found);
    t->found = NULL;
}

static void taking_free(void *ctx)
{
    struct taking *t = ctx;
    cofre_cancel(t->part);
    queue_forget_search(t);
    timer_free(t->retry);
    client_bytes_free(t->name);
    client_bytes_free(t->claims);
    free(t);
}

static void queue_end(struct taking *t, int code, const char *text)
{
    struct cofre_task *whole = t->whole;
    struct cofre_reply *found = cofre_reply_keep(t->found);
    t->part = NULL;
    taking_free(t);
    client_end(whole, code, text, code == COFRE_OK ? found : NULL);
    cofre_reply_free(found);
}

static void queue_find(struct taking *t);

static void queue_on_watch(void *ctx, const struct cofre_watch_news *n)
{
    struct taking *t = ctx;
    bool is_due = n->canceled;
    for (size_t i = 0; i < n->event_count; i++) {
        struct cofre_event e = cofre_watch_event(n, i);
        /* a new element, or one that is no longer taken */
        is_due |= e.is_delete == queue_begins_with(e.kv.key, t->claims);
    }
    if (is_due) {
        queue_find(t);
    }
}

static void queue_on_watch_end(void *ctx, int code, const char *text)
{
    queue_end(ctx, code, text);
}

static void queue_wait_for_element(struct taking *t)
{
    t->watcher = cofre_watcher_new(t->client, queue_on_watch, t);
    cofre_watcher_on_end(t->watcher, queue_on_watch_end);
    client_watch_add(t->watcher, t->name,
                     &(struct cofre_watch_options){
                         .prefix = true,
                         .start_revision = t->next_revision,
                         .no_delete = !t->reads_claims,
                         .progress_notify = true,
                     });
}

/* Returns true if the call failed: it is then repeated, or the task ends. */
static bool queue_handle_error(struct taking *t, const struct cofre_result *r,
                               bool may_repeat)
{
    t->part = NULL;
    if (may_repeat && client_is_transient(t->client, r->code)) {
        timer_start(t->retry, RETRY_MS, 0);
    } else if (r->code != COFRE_OK) {
        queue_end(t, r->code, r->text);
    }
    return r->code != COFRE_OK;
}

static void queue_on_taken(void *ctx, const struct cofre_result *r)
{
    struct taking *t = ctx;
    /* A claim may be put again: its value shows whose it is. */
    if (queue_handle_error(t, r, t->lease != 0)) {
        return;
    }
    bool is_claimed =
        !cofre_reply_succeeded(r->reply) && cofre_reply_kv_count(r->reply) > 0;
    if (cofre_reply_succeeded(r->reply) ||
        (is_claimed && queue_are_equal(cofre_reply_kv(r->reply, 0).value,
                                       COFRE_STR(t->claim_id)))) {
        queue_end(t, COFRE_OK, "");
        return;
    }
    t->reads_claims |= is_claimed;
    queue_find(t); /* another client has the element */
}

static void queue_take_found(struct taking *t)
{
    struct cofre_kv kv = cofre_reply_kv(t->found, 0);
    struct cofre_bytes claim = queue_claim_of(t->name, t->claims, kv.key);
    struct cofre_txn *txn = cofre_txn_new();
    cofre_txn_if_number(txn, kv.key, COFRE_TARGET_MOD_REVISION, COFRE_EQUAL,
                        kv.mod_revision);
    cofre_txn_if_number(txn, claim, COFRE_TARGET_VERSION, COFRE_EQUAL, 0);
    if (t->lease) {
        cofre_txn_put(txn, true, claim, COFRE_STR(t->claim_id), t->lease);
    } else {
        cofre_txn_delete(txn, true, kv.key, (struct cofre_bytes){0});
    }
    cofre_txn_get(txn, false, claim, (struct cofre_bytes){0});
    t->part = cofre_txn_commit_async(t->client, txn, queue_on_taken, t);
    if (t->lease) {
        client_idempotent(t->part);
    }
    cofre_txn_free(txn);
    client_bytes_free(claim);
}

/* Keeps only the first free element in the reply. False: there is none. */
static bool queue_select(const struct taking *t, struct cofre_reply *r)
{
    for (size_t i = 0; i < r->kv_count; i++) {
        struct cofre_bytes key = cofre_reply_kv(r, i).key;
        if (!queue_begins_with(key, t->claims) && !queue_is_claimed(t, key)) {
            r->kvs[0] = r->kvs[i];
            r->kv_count = 1;
            return true;
        }
    }
    return false;
}

static void queue_on_found(void *ctx, const struct cofre_result *r)
{
    struct taking *t = ctx;
    if (queue_handle_error(t, r, t->waits)) {
        return;
    }
    if (!t->reads_claims) {
        t->next_revision = cofre_reply_header(r->reply).revision + 1;
    }
    if (queue_select(t, r->reply)) {
        t->found = cofre_reply_keep(r->reply);
        queue_take_found(t);
    } else if (!t->reads_claims && cofre_reply_kv_count(r->reply) > 0) {
        t->reads_claims = true;
        queue_find(t);
    } else if (t->waits) {
        queue_wait_for_element(t);
    } else {
        r->reply->kv_count = 0;
        t->found = cofre_reply_keep(r->reply);
        queue_end(t, COFRE_OK, "");
    }
}

static void queue_read(struct taking *t, struct cofre_bytes prefix,
                       int64_t limit, cofre_on_done *on_done)
{
    struct arena arena;
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    arena_init(&arena);
    request.key = client_binary(prefix);
    request.range_end = client_prefix_end(&arena, prefix);
    request.sort_target = PB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = PB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    request.limit = limit;
    t->part = cofre_call_async(t->client, RPC_PATH(KV, Range), &request.base,
                               &pb__range_response__descriptor, on_done, t);
    arena_release(&arena);
}

static void queue_on_claims(void *ctx, const struct cofre_result *r)
{
    struct taking *t = ctx;
    if (queue_handle_error(t, r, t->waits)) {
        return;
    }
    t->claimed = cofre_reply_keep(r->reply);
    t->next_revision = cofre_reply_header(r->reply).revision + 1;
    /* Among so many keys there is a free element, if any: the others are at
     * most the claims and their elements. */
    size_t count = 2 * cofre_reply_kv_count(r->reply) + 1;
    queue_read(t, t->name, (int64_t)count, queue_on_found);
}

static void queue_find(struct taking *t)
{
    queue_forget_search(t);
    if (t->reads_claims) {
        queue_read(t, t->claims, 0, queue_on_claims);
    } else {
        queue_read(t, t->name, 1, queue_on_found);
    }
}

static void queue_on_retry(void *ctx)
{
    struct taking *t = ctx;
    if (t->found) {
        queue_take_found(t);
    } else {
        queue_find(t);
    }
}

static struct cofre_task *queue_start(struct cofre *c, struct cofre_bytes name,
                                      int64_t lease, bool waits,
                                      cofre_on_done *on_done, void *ctx)
{
    struct taking *t = mem_zalloc(sizeof *t);
    const struct client_method method = {
        .on_done = on_done,
        .ctx = ctx,
        .on_cancel = taking_free,
        .part = t,
    };
    t->client = c;
    t->lease = lease;
    t->waits = waits;
    t->name = client_bytes_concat(name, COFRE_STR("/"));
    t->claims = queue_claims_of(t->name);
    queue_make_id(t->claim_id);
    t->whole = client_start(c, &method, NULL);
    if (!t->whole) {
        client_bytes_free(t->name);
        client_bytes_free(t->claims);
        free(t);
        return NULL;
    }
    t->retry = timer_new(c->loop, queue_on_retry, t);
    queue_find(t);
    return t->whole;
}

struct cofre_task *cofre_take_async(struct cofre *c, struct cofre_bytes name,
                                    int64_t lease, cofre_on_done *on_done,
                                    void *ctx)
{
    return queue_start(c, name, lease, true, on_done, ctx);
}

struct cofre_task *cofre_try_take_async(struct cofre *c,
                                        struct cofre_bytes name, int64_t lease,
                                        cofre_on_done *on_done, void *ctx)
{
    return queue_start(c, name, lease, false, on_done, ctx);
}

struct cofre_task *cofre_pop_async(struct cofre *c, struct cofre_bytes name,
                                   cofre_on_done *on_done, void *ctx)
{
    return cofre_take_async(c, name, 0, on_done, ctx);
}

static bool queue_is_done(const void *ctx)
{
    return ((const struct client_wait *)ctx)->is_done;
}

int cofre_take(struct cofre *c, struct cofre_bytes name, int64_t lease,
               uint64_t timeout_ms, struct cofre_reply **ret_reply)
{
    struct client_wait w = {.client = c};
    struct cofre_task *t =
        cofre_take_async(c, name, lease, client_on_waited, &w);
    int code =
        t ? client_run_until(c, queue_is_done, &w, timeout_ms) : c->error_code;
    if (!w.is_done) {
        cofre_cancel(t);
        return code;
    }
    return client_wait(&w, t, ret_reply);
}

int cofre_pop(struct cofre *c, struct cofre_bytes name, uint64_t timeout_ms,
              struct cofre_reply **ret_reply)
{
    return cofre_take(c, name, 0, timeout_ms, ret_reply);
}

/* ---- the end of the work ---- */

struct ending {
    struct cofre_task *whole; /* the composite task that the caller has */
    struct cofre_task *part;
};

static void ending_free(void *ctx)
{
    struct ending *e = ctx;
    cofre_cancel(e->part);
    free(e);
}

static void queue_on_ended(void *ctx, const struct cofre_result *r)
{
    struct ending *e = ctx;
    struct cofre_task *whole = e->whole;
    bool is_late = r->code == COFRE_OK && !cofre_reply_succeeded(r->reply);
    free(e);
    if (is_late) {
        client_end(whole, COFRE_ABORTED,
                   "the element is not claimed with this lease; another client "
                   "may have taken it",
                   NULL);
    } else {
        client_end(whole, r->code, r->text, r->reply);
    }
}

struct cofre_task *cofre_finish_async(struct cofre *c, struct cofre_bytes name,
                                      struct cofre_bytes key, int64_t lease,
                                      bool is_done, cofre_on_done *on_done,
                                      void *ctx)
{
    struct ending *e = mem_zalloc(sizeof *e);
    const struct client_method method = {
        .on_done = on_done,
        .ctx = ctx,
        .on_cancel = ending_free,
        .part = e,
    };
    e->whole = client_start(c, &method, NULL);
    if (!e->whole) {
        free(e);
        return NULL;
    }
    struct cofre_bytes prefix = client_bytes_concat(name, COFRE_STR("/"));
    struct cofre_bytes claims = queue_claims_of(prefix);
    struct cofre_bytes claim = queue_claim_of(prefix, claims, key);
    struct cofre_txn *txn = cofre_txn_new();
    cofre_txn_if_number(txn, claim, COFRE_TARGET_LEASE, COFRE_EQUAL, lease);
    cofre_txn_delete(txn, true, claim, (struct cofre_bytes){0});
    if (is_done) {
        cofre_txn_delete(txn, true, key, (struct cofre_bytes){0});
    }
    e->part = cofre_txn_commit_async(c, txn, queue_on_ended, e);
    cofre_txn_free(txn);
    client_bytes_free(claim);
    client_bytes_free(claims);
    client_bytes_free(prefix);
    return e->whole;
}

int cofre_finish(struct cofre *c, struct cofre_bytes name,
                 struct cofre_bytes key, int64_t lease, bool is_done)
{
    struct client_wait w = {.client = c};
    return client_wait(
        &w,
        cofre_finish_async(c, name, key, lease, is_done, client_on_waited, &w),
        NULL);
}
