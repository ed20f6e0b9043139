/*
 * Writes the keys in transactions, each under the condition that its keys have
 * not changed since the comparison. If the condition fails, the response
 * contains the current keys: those changed by others are skipped, and the rest
 * is sent again.
 *
 * Several threads, each with its own client, take keys from one list. If the
 * response to a transaction is lost, it is sent again; if it had been executed,
 * the condition fails and the keys already have the intended values.
 */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/mem.h"
#include "cli/core/progress.h"
#include "undo.h"

enum {
    WRITERS_MAX = 6,
    TXN_KEYS = 128, /* the servers' default of --max-txn-ops */
    TXN_BYTES = 512 << 10,
    RETRY_MAX_S = 10, /* time for retries since the last success */
    RETRY_US = 200000,
};

struct work {
    struct undo *u;
    /* protects the fields below and the results in `u` */
    pthread_mutex_t mutex;
    size_t next, end; /* the keys of this phase that nobody has taken */
    size_t txn_keys;
    /* Pending writes reserve more of a quota than they need. After a quota has
     * rejected one, each transaction holds this lock exclusively. */
    pthread_rwlock_t sending;
    atomic_bool is_serial;
};

struct writer {
    struct work *work;
    struct cofre *client;
    pthread_t thread;
    bool
        was_alone; /* no other transaction ran concurrently with its last one */
};

static atomic_bool is_interrupted;

static void undo_write_on_interrupt(int number)
{
    atomic_store(&is_interrupted, true);
}

static struct cofre_bytes undo_write_bytes_of(struct slice s)
{
    return (struct cofre_bytes){s.data, s.size};
}

static size_t txn_keys(struct work *w)
{
    pthread_mutex_lock(&w->mutex);
    size_t count = w->txn_keys;
    pthread_mutex_unlock(&w->mutex);
    return count;
}

/* ---- one transaction ---- */

static void undo_write_add(struct cofre_txn *t, const struct undo_key *k)
{
    struct cofre_bytes key = undo_write_bytes_of(k->key);
    if (!k->is_forced) {
        cofre_txn_if_number(t, key, COFRE_TARGET_MOD_REVISION, COFRE_EQUAL,
                            k->mod_revision);
    }
    if (k->kind == UNDO_DELETE) {
        cofre_txn_delete(t, true, key, (struct cofre_bytes){0});
    } else {
        cofre_txn_put(t, true, key, undo_write_bytes_of(k->value), k->lease);
    }
    cofre_txn_get(t, false, key, (struct cofre_bytes){0});
}

static bool undo_write_has_target_state(const struct undo_key *k,
                                        const struct cofre_kv *is)
{
    if (k->kind == UNDO_DELETE || is == NULL) {
        return k->kind == UNDO_DELETE && is == NULL;
    }
    return is->lease == k->lease &&
           slice_eq(slice_of(is->value.data, is->value.size), k->value);
}

/* Evaluates a failed condition. The reply has the current state of the open
 * keys, in their order; keys that do not exist are missing in it. */
static void undo_write_judge(struct undo_key *keys, size_t count,
                             const struct cofre_reply *reply)
{
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        struct undo_key *k = &keys[i];
        struct cofre_kv kv, *is = NULL;
        if (k->state != UNDO_OPEN) {
            continue;
        }
        if (at < cofre_reply_kv_count(reply)) {
            kv = cofre_reply_kv(reply, at);
            is = slice_eq(slice_of(kv.key.data, kv.key.size), k->key) ? &kv
                                                                      : NULL;
            at += is != NULL;
        }
        if (!k->is_forced && (is ? is->mod_revision : 0) != k->mod_revision) {
            k->state = undo_write_has_target_state(k, is) ? UNDO_WRITTEN
                                                          : UNDO_SKIPPED;
        }
    }
}

static void undo_write_set_open(struct undo_key *keys, size_t count,
                                enum undo_state to)
{
    for (size_t i = 0; i < count; i++) {
        keys[i].state = keys[i].state == UNDO_OPEN ? to : keys[i].state;
    }
}

static void undo_write_note_success(struct work *w, int64_t revision)
{
    struct undo *u = w->u;
    pthread_mutex_lock(&w->mutex);
    u->txn_count++;
    if (u->revision_first == 0 || revision < u->revision_first) {
        u->revision_first = revision;
    }
    if (revision > u->revision_last) {
        u->revision_last = revision;
    }
    pthread_mutex_unlock(&w->mutex);
}

/* ---- errors ---- */

/* Grants the missing leases of a backup again, and removes other leases that
 * have expired since the comparison. False: there is none among these keys. */
static bool undo_write_replace_leases(struct writer *r, struct undo_key *keys,
                                      size_t count)
{
    int64_t asked = 0, ttl_s = -1, granted_s;
    bool has_changed = false;
    for (size_t i = 0; i < count; i++) {
        if (keys[i].lease == 0) {
            continue;
        }
        if (keys[i].lease_ttl_s) {
            /* Another thread may just have granted it. */
            int code = keys[i].lease == asked
                           ? COFRE_OK
                           : cofre_lease_grant(r->client, keys[i].lease_ttl_s,
                                               keys[i].lease, &asked, NULL);
            if (code != COFRE_OK && code != COFRE_FAILED_PRECONDITION) {
                return false;
            }
            asked = keys[i].lease;
            has_changed = true;
            continue;
        }
        if (keys[i].lease != asked &&
            cofre_lease_time_to_live(r->client, keys[i].lease, &ttl_s,
                                     &granted_s) != COFRE_OK) {
            return false;
        }
        asked = keys[i].lease;
        if (ttl_s < 0) {
            keys[i].lease = 0;
            keys[i].has_lost_lease = has_changed = true;
        }
    }
    return has_changed;
}

/* etcd's proxy replaces the code of an error by UNKNOWN, and etcd appends a
 * cause to the text of a timeout. */
static bool undo_write_is_transient(int code, const char *text)
{
    return code == COFRE_UNAVAILABLE || code == COFRE_DEADLINE_EXCEEDED ||
           slice_starts(slice_str(text), slice_str(PROTO_TIMEOUT_TEXT)) ||
           strcmp(text, PROTO_LEADER_CHANGED_TEXT) == 0;
}

/* Whether a transaction with fewer keys may succeed. gRPC rejects a large
 * message with the code of a full store, but not with a text of the API. */
static bool undo_write_is_too_large(int code, const char *text)
{
    return strcmp(text, PROTO_TOO_MANY_OPS_TEXT) == 0 ||
           strcmp(text, PROTO_TOO_LARGE_TEXT) == 0 ||
           (code == COFRE_RESOURCE_EXHAUSTED && !proto_is_api_error(text));
}

/* Handles a failed transaction. True: send it again. */
static bool undo_write_may_retry(struct writer *r, struct undo_key *keys,
                                 size_t count, int code, uint64_t since_ns)
{
    struct work *w = r->work;
    char *text = mem_strdup(cofre_error_text(r->client));
    bool may_again = false;
    if (!r->was_alone && strstr(text, PROTO_QUOTA_TEXT)) {
        w->is_serial = may_again = true;
    } else if (undo_write_is_too_large(code, text) && count > 1) {
        pthread_mutex_lock(&w->mutex);
        w->txn_keys = w->txn_keys < count ? w->txn_keys : (count + 1) / 2;
        pthread_mutex_unlock(&w->mutex);
        may_again = true;
    } else if (strcmp(text, PROTO_LEASE_NOT_FOUND_TEXT) == 0) {
        may_again = undo_write_replace_leases(r, keys, count);
    } else if (undo_write_is_transient(code, text) &&
               !atomic_load(&is_interrupted) &&
               clock_now_ns() - since_ns < RETRY_MAX_S * UINT64_C(1000000000)) {
        usleep(RETRY_US);
        may_again = true;
    }
    if (!may_again) {
        pthread_mutex_lock(&w->mutex);
        if (!w->u->error) {
            w->u->error = arena_strdup(&w->u->arena, text);
        }
        pthread_mutex_unlock(&w->mutex);
    }
    free(text);
    return may_again;
}

/* ---- the list of keys ---- */

/* Sends the open keys in one transaction. After COFRE_OK some may still be
 * open, and must be sent again. */
static int send_open(struct writer *r, struct undo_key *keys, size_t count)
{
    struct cofre_txn *t = cofre_txn_new();
    struct cofre_reply *reply = NULL;
    bool is_written = false;
    for (size_t i = 0; i < count; i++) {
        if (keys[i].state == UNDO_OPEN) {
            undo_write_add(t, &keys[i]);
        }
    }
    r->was_alone = r->work->is_serial;
    (r->was_alone ? pthread_rwlock_wrlock
                  : pthread_rwlock_rdlock)(&r->work->sending);
    int code = cofre_txn_commit(r->client, t, &is_written, &reply);
    pthread_rwlock_unlock(&r->work->sending);
    if (code == COFRE_OK && is_written) {
        undo_write_set_open(keys, count, UNDO_WRITTEN);
        undo_write_note_success(r->work, cofre_reply_header(reply).revision);
    } else if (code == COFRE_OK) {
        undo_write_judge(keys, count, reply);
    }
    cofre_reply_free(reply);
    cofre_txn_free(t);
    return code;
}

static bool undo_write_has_open(const struct undo_key *keys, size_t count)
{
    size_t i = 0;
    while (i < count && keys[i].state != UNDO_OPEN) {
        i++;
    }
    return i < count;
}

/* Writes the keys, in several transactions if necessary. False: an error. */
static bool undo_write_keys(struct writer *r, struct undo_key *keys,
                            size_t count)
{
    uint64_t since_ns = clock_now_ns();
    while (count) {
        size_t most = txn_keys(r->work), n = count < most ? count : most;
        if (!undo_write_has_open(keys, n)) {
            keys += n;
            count -= n;
            continue;
        }
        int code = send_open(r, keys, n);
        if (code == COFRE_OK) {
            since_ns = clock_now_ns();
        } else if (!undo_write_may_retry(r, keys, n, code, since_ns)) {
            if (undo_write_is_transient(code, cofre_error_text(r->client))) {
                undo_write_set_open(keys, n, UNDO_UNKNOWN);
            }
            return false;
        }
    }
    return true;
}

/* Takes the next keys from the list, as many as fit into a transaction. Returns
 * 0 if none is left, or after an error or a signal. */
static size_t undo_write_take(struct work *w, struct undo_key **ret_keys)
{
    struct undo *u = w->u;
    size_t count = 0, bytes = 0;
    pthread_mutex_lock(&w->mutex);
    *ret_keys = u->keys + w->next;
    bool is_over = u->error || atomic_load(&is_interrupted);
    while (!is_over && w->next < w->end && count < w->txn_keys &&
           (count == 0 || bytes < TXN_BYTES)) {
        bytes += u->keys[w->next].key.size + u->keys[w->next].value.size;
        w->next++;
        count++;
    }
    pthread_mutex_unlock(&w->mutex);
    return count;
}

static void *writer_main(void *ctx)
{
    struct writer *r = ctx;
    struct undo_key *keys;
    size_t count;
    while ((count = undo_write_take(r->work, &keys)) > 0 &&
           undo_write_keys(r, keys, count)) {
        cli_progress_add(count);
    }
    return NULL;
}

static void undo_write_phase(struct writer *writers, size_t count)
{
    size_t started = 1; /* this thread is the first */
    while (started < count &&
           pthread_create(&writers[started].thread, NULL, writer_main,
                          &writers[started]) == 0) {
        started++;
    }
    writer_main(&writers[0]);
    for (size_t i = 1; i < started; i++) {
        pthread_join(writers[i].thread, NULL);
    }
}

static int undo_write_phase_of(const struct undo_key *k)
{
    return k->kind == UNDO_DELETE || k->shrinks ? 0 : 1;
}

static int undo_write_compare(const void *a, const void *b)
{
    const struct undo_key *x = a, *y = b;
    int order = undo_write_phase_of(x) - undo_write_phase_of(y);
    return order ? order : slice_cmp(x->key, y->key);
}

/* A single writer keeps the order without phases, and may need only one
 * transaction. */
static void undo_write_phases(struct work *w, struct writer *writers,
                              size_t count)
{
    struct undo *u = w->u;
    bool has_phases = u->frees_first && u->count > TXN_KEYS;
    if (u->frees_first) {
        qsort(u->keys, u->count, sizeof *u->keys, undo_write_compare);
    }
    while (w->next == w->end && w->end < u->count) {
        do {
            w->end++;
        } while (w->end < u->count &&
                 (!has_phases || undo_write_phase_of(&u->keys[w->end]) ==
                                     undo_write_phase_of(&u->keys[w->next])));
        undo_write_phase(writers, count);
    }
}

void undo_write(struct undo *u)
{
    struct work w = {.u = u, .txn_keys = TXN_KEYS};
    struct writer writers[WRITERS_MAX];
    size_t count = u->count ? (u->count - 1) / TXN_KEYS + 1 : 1;
    count = count < WRITERS_MAX ? count : WRITERS_MAX;
    pthread_mutex_init(&w.mutex, NULL);
    pthread_rwlock_init(&w.sending, NULL);
    signal(SIGINT, undo_write_on_interrupt);
    signal(SIGTERM, undo_write_on_interrupt);
    for (size_t i = 0; i < count; i++) {
        writers[i] = (struct writer){
            .work = &w,
            .client = cli_open_one(u->x, pflag_text(&u->x->flags, "endpoints")),
        };
        cofre_set_failed(writers[i].client, NULL, NULL);
    }
    cli_progress_begin(u->x, "writing", u->count);
    undo_write_phases(&w, writers, count);
    cli_progress_end();
    for (size_t i = 0; i < count; i++) {
        cofre_close(writers[i].client);
    }
    if (atomic_load(&is_interrupted) && !u->error) {
        u->error = "interrupted";
    }
    pthread_rwlock_destroy(&w.sending);
    pthread_mutex_destroy(&w.mutex);
}
