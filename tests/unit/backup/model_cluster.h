/*
 * A model of a cluster, which replaces backup/source.c. It records each state
 * that any cluster has had, with its predecessor, so a fetched backup can be
 * looked up.
 */
#ifndef TESTS_UNIT_BACKUP_MODEL_CLUSTER_H
#define TESTS_UNIT_BACKUP_MODEL_CLUSTER_H

#include <unistd.h>

#include "../../lib/store_model.h"
#include "../restore/snapshots.h"
#include "backup/changes.h"
#include "backup/source.h"
#include "base/rng.h"

enum { KEYS = 5, STATES_MAX = 4000, BUMP = 1000 };

/* Values are unique and not 0. The record of --bump-revision has the key -1. */
struct store {
    struct store_model all;
    int64_t revision, compacted;
    uint64_t users;
};

struct state {
    int parent; /* index; -1: none */
    int cluster;
    int64_t revision;
    uint64_t hash;
};

static struct model {
    struct rng rng;
    int64_t job_clock_s, server_clock_s;
    int64_t next_value;
    struct state states[STATES_MAX];
    int state_count;
    bool has_deleted[STATES_MAX]; /* by revision, modulo its size */

    /* The present cluster. */
    int cluster;
    bool runs, is_restored;
    bool has_parent; /* its history began with a restore */
    uint64_t history_id;
    struct lineage lineage; /* only its epochs */
    struct store store;
    int state;
    int64_t lease; /* that which new keys may get */
    struct times times;
    unsigned busy_percent; /* of requests during which a client writes */
    bool has_lagged; /* the last snapshot came from a member that is behind */
} model;

static int draw(int n)
{
    return (int)rng_below(&model.rng, (uint64_t)n);
}

__typeof__(clock_gettime) __wrap_clock_gettime, __real_clock_gettime;
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret)
{
    if (clock != CLOCK_REALTIME) {
        return __real_clock_gettime(clock, ret);
    }
    *ret = (struct timespec){.tv_sec = model.job_clock_s};
    return 0;
}

/* ---- the store ---- */

/* All fields are 0 if the key does not exist. */
static struct model_change store_key(const struct store *s, int key)
{
    const struct model_change *c = model_live(&s->all, key, INT64_MAX);
    return c ? *c : (struct model_change){0};
}

static uint64_t store_hash(const struct store *s)
{
    uint64_t hash = 0;
    for (int key = 0; key < KEYS; key++) {
        const struct model_change k = store_key(s, key);
        const int64_t fields[] = {k.revision, k.value, k.lease,
                                  k.create_revision, k.version};
        for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
            hash = hash * 1099511628211u + (uint64_t)fields[i];
        }
    }
    return hash;
}

static void store_compact(struct store *s, int64_t revision)
{
    model_compact(&s->all, revision);
    s->compacted = revision;
}

/* The event borrows from `r` and `kv`. */
static Pb__Event record_event(struct model_change *r, Pb__KeyValue *kv)
{
    static uint8_t names[] = "abcdefgh";
    Pb__Event event = PB__EVENT__INIT;
    pb__key_value__init(kv);
    event.kv = kv;
    if (r->key < 0) {
        return event;
    }
    kv->key = (ProtobufCBinaryData){1, &names[r->key]};
    kv->mod_revision = r->revision;
    if (r->value) {
        kv->value = (ProtobufCBinaryData){8, (uint8_t *)&r->value};
        kv->create_revision = r->create_revision;
        kv->version = r->version;
        kv->lease = r->lease;
    } else {
        event.type = PB__EVENT__EVENT_TYPE__DELETE;
    }
    return event;
}

/* Reads a snapshot, which must have the lease of each key. */
static void store_read(struct store *s, const char *path)
{
    struct snapshot_reader *reader;
    struct slice key, value;
    s->all.count = 0;
    s->revision = 1;
    s->compacted = 0;
    assert_int_equal(snapshot_reader_open(path, &reader), 0);
    assert_int_equal(snapshot_reader_bucket(reader, "auth"), 0);
    assert_int_equal(snapshot_reader_next(reader, &key, &value), 0);
    s->users = get_be64(value.data);
    assert_int_equal(snapshot_reader_bucket(reader, "meta"), 0);
    do {
        assert_int_equal(snapshot_reader_next(reader, &key, &value), 0);
    } while (!slice_eq_str(key, "finishedCompactRev"));
    s->compacted = (int64_t)get_be64(value.data);
    assert_int_equal(snapshot_reader_bucket(reader, "key"), 0);
    while (snapshot_reader_next(reader, &key, &value) == 0) {
        Pb__KeyValue *kv = pb__key_value__unpack(NULL, value.size, value.data);
        struct model_change r = {.revision = (int64_t)get_be64(key.data),
                                 .sub = (uint32_t)get_be64(key.data + 9),
                                 .key =
                                     kv->key.len ? kv->key.data[0] - 'a' : -1,
                                 .lease = kv->lease,
                                 .is_delete = kv->key.len && !kv->value.len,
                                 .create_revision = kv->create_revision,
                                 .version = kv->version};
        if (kv->value.len) {
            memcpy(&r.value, kv->value.data, 8);
        }
        model_append(&s->all, r);
        s->revision = r.revision;
        pb__key_value__free_unpacked(kv, NULL);
    }
    for (int i = 0; i < KEYS; i++) {
        assert_int_equal(snapshot_reader_bucket(reader, "lease"), 0);
        for (int64_t id = 0; id != store_key(s, i).lease;
             id = (int64_t)get_be64(key.data)) {
            assert_int_equal(snapshot_reader_next(reader, &key, &value), 0);
        }
    }
    snapshot_reader_close(reader);
}

/* ---- the cluster ---- */

/* `revision` is the last one before the new leader's writes. */
static void cluster_elect(int64_t revision)
{
    struct lineage *l = &model.lineage;
    while (l->count && l->epochs[l->count - 1].revision > revision) {
        l->count--;
    }
    l->index++;
    lineage_begin(l, &(struct epoch){rng_next(&model.rng) | 1, l->index,
                                     l->index, revision});
}

static void cluster_note_state(void)
{
    assert_in_range(model.state_count, 0, STATES_MAX - 1);
    model.states[model.state_count] =
        (struct state){model.state, model.cluster, model.store.revision,
                       store_hash(&model.store)};
    model.state = model.state_count++;
    times_add(&model.times, model.store.revision, model.server_clock_s,
              model.server_clock_s);
}

/* Without IDs, two clusters with the same change at the same revision cannot be
 * told apart. Values are unique, so only deletions have to avoid that. */
static bool cluster_may_delete(int64_t revision)
{
    bool was_taken = model.has_deleted[revision % STATES_MAX];
    model.has_deleted[revision % STATES_MAX] = true;
    return !was_taken;
}

static void cluster_write(void)
{
    struct store *s = &model.store;
    int64_t revision = ++s->revision;
    int first = draw(KEYS);
    for (int sub = 0, count = 1 + draw(2); sub < count; sub++) {
        int key = (first + sub) % KEYS;
        if (!store_key(s, key).value || draw(4) ||
            (sub == 0 && !cluster_may_delete(revision))) {
            model.lease =
                model.lease && draw(3) ? model.lease : ++model.next_value;
            model_put(&s->all, revision, key, ++model.next_value,
                      draw(3) ? 0 : model.lease);
        } else {
            model_delete(&s->all, revision, key, key + 1);
        }
    }
    cluster_note_state();
}

static void cluster_end_lease(void)
{
    struct store *s = &model.store;
    int64_t lease = store_key(s, draw(KEYS)).lease, revision = s->revision + 1;
    if (!lease || !cluster_may_delete(revision)) {
        return;
    }
    for (int i = 0; i < KEYS; i++) {
        if (store_key(s, i).lease == lease) {
            model_delete(&s->all, revision, i, i + 1);
        }
    }
    s->revision = revision;
    model.lease = 0;
    cluster_note_state();
}

/* ---- backup/source.h ---- */

struct source {
    int cluster; /* to which the watch is connected; -1: it has ended */
    int64_t next_revision;
    bool (*on_event)(void *ctx, const Pb__Event *event);
    void *ctx;
};

static int cluster_answer(struct buf *why)
{
    if (!model.runs) {
        buf_append_str(why, "no cluster");
        return ERR_UNAVAILABLE;
    }
    if ((unsigned)draw(100) < model.busy_percent) {
        cluster_write();
    }
    return 0;
}

int source_query(struct source *s, struct source_state *ret, struct buf *why)
{
    int err = cluster_answer(why);
    *ret = (struct source_state){model.server_clock_s, model.store.revision};
    if (model.history_id) {
        ret->lineage = model.lineage;
        ret->lineage.history =
            (struct history){model.history_id, 0, model.has_parent};
        ret->lineage.revision = model.store.revision;
    }
    return err;
}

int source_users(struct source *s, uint64_t *ret_version, struct buf *why)
{
    *ret_version = source_users_version(model.store.users, false, 0);
    return cluster_answer(why);
}

int source_is_inherited(struct source *s, bool *ret_is_inherited,
                        struct buf *why)
{
    *ret_is_inherited = false;
    return 0;
}

int source_times(struct source *s, int64_t after, struct times *ret,
                 struct buf *why)
{
    int err = cluster_answer(why);
    times_init(ret);
    for (uint32_t i = 0; !err && model.history_id && i < model.times.count;
         i++) {
        const struct times_span *span = &model.times.spans[i];
        if (span->revision > after) {
            ret->sealed = ret->count;
            times_add(ret, span->revision, span->from_s, span->to_s);
        }
    }
    return err;
}

int source_lease_ttls(struct source *s, struct restore_lease *leases,
                      size_t count, struct buf *why)
{
    for (size_t i = 0; i < count; i++) {
        leases[i].ttl_s = 30;
    }
    return count ? cluster_answer(why) : 0;
}

int source_first_change(struct source *s, int64_t revision, struct buf *record,
                        struct buf *why)
{
    int err = cluster_answer(why);
    if (err || (revision > 1 && revision < model.store.compacted)) {
        return err;
    }
    for (size_t i = 0; i < model.store.all.count && !record->size; i++) {
        struct model_change *r = &model.store.all.changes[i];
        Pb__KeyValue kv;
        if (r->revision == revision && r->key >= 0) {
            Pb__Event event = record_event(r, &kv);
            changes_add_event(record, &event, 0);
        }
    }
    buf_append_str(record, record->size ? "" : LABEL_NO_RECORD);
    return 0;
}

static bool cluster_has_lease(int64_t id)
{
    bool exists = id == model.lease;
    for (int i = 0; i < KEYS; i++) {
        exists |= store_key(&model.store, i).lease == id;
    }
    return exists;
}

/* The hash is the index of the state. */
int source_hash(struct source *s, int64_t revision, bool is_newest,
                struct observation *o, uint64_t *ret_store_bytes,
                struct buf *why)
{
    int err = cluster_answer(why);
    int state = model.state;
    while (!is_newest && model.states[state].revision > revision) {
        state = model.states[state].parent;
    }
    o->revision = model.states[state].revision;
    o->compact_revision = model.store.compacted;
    o->hash = (uint32_t)state;
    o->has_hash = true;
    *ret_store_bytes = draw(2) ? 0 : 8 << 20;
    return err;
}

int source_leases(struct source *s, int64_t revision, struct observation *o,
                  struct buf *why)
{
    int err = cluster_answer(why);
    o->leases = calloc(KEYS + 1, sizeof *o->leases);
    for (int64_t id = 1; id <= model.next_value; id++) {
        if (cluster_has_lease(id)) {
            o->leases[o->lease_count++].id = id;
        }
    }
    return err;
}

int source_compact_revision(struct source *s, int64_t revision,
                            int64_t *compact_revision, struct buf *why)
{
    *compact_revision = model.store.compacted;
    return cluster_answer(why);
}

int source_snapshot(struct source *source, int fd, struct buf *why)
{
    static struct row rows[MODEL_CHANGES_MAX + KEYS + 8];
    static char values[MODEL_CHANGES_MAX][64], users[8], compacted[17];
    struct store *s = &model.store;
    size_t count = 0;
    int err = cluster_answer(why);
    if (err) {
        return err;
    }
    model.has_lagged = s->revision > s->compacted + 2 && draw(8) == 0;
    bool lacks_users = !model.has_lagged && s->users > 2 && draw(8) == 0;
    put_be64((uint8_t *)users, s->users - lacks_users);
    rows[count++] = (struct row){"auth", "authRevision", 12, users, 8};
    /* A row without a key only makes its bucket. */
    rows[count++] = (struct row){"key"};
    for (size_t i = 0; i < s->all.count; i++) {
        struct model_change *r = &s->all.changes[i];
        Pb__KeyValue kv;
        if (model.has_lagged && r->revision == s->revision) {
            break;
        }
        record_event(r, &kv);
        kv.mod_revision = r->value ? r->revision : 0;
        rows[count] = rev_row(r->revision, r->is_delete, values[i],
                              pb__key_value__pack(&kv, (uint8_t *)values[i]));
        put_be64(rows[count++].key + 9, r->sub);
    }
    rows[count++] = (struct row){"lease"};
    for (int64_t id = 1; id <= model.next_value; id++) {
        if (cluster_has_lease(id) || model.has_lagged) {
            rows[count] = (struct row){"lease", "", 8, "\x10\x1e", 2};
            put_be64(rows[count++].key, (uint64_t)id);
        }
    }
    rows[count++] =
        number_row("finishedCompactRev", (uint64_t)s->compacted, compacted);
    write_snapshot(fdopen(dup(fd), "w"), rows, count);
    model.has_lagged |= lacks_users;
    return 0;
}

int source_watch(struct source *s, int64_t from_revision,
                 bool (*on_event)(void *ctx, const Pb__Event *event), void *ctx,
                 struct buf *why)
{
    *s = (struct source){model.cluster, from_revision, on_event, ctx};
    return cluster_answer(why);
}

void source_unwatch(struct source *s)
{
    s->cluster = -1;
}

int source_collect(struct source *s, int64_t duration_ms, struct buf *why)
{
    if (s->cluster != model.cluster || !model.runs) {
        s->cluster = -1;
        buf_append_str(why, "the watch has ended");
        return ERR_UNAVAILABLE;
    }
    if (s->next_revision < model.store.compacted) {
        return ERR_COMPACTED;
    }
    for (size_t i = 0; i < model.store.all.count; i++) {
        struct model_change *r = &model.store.all.changes[i];
        Pb__KeyValue kv;
        if (r->revision >= s->next_revision && r->key >= 0) {
            Pb__Event event = record_event(r, &kv);
            s->on_event(s->ctx, &event);
        }
    }
    s->next_revision = model.store.revision + 1;
    return 0;
}

int source_await(struct source *s, int64_t revision, int64_t limit_ms,
                 bool *ret_is_delivered, struct buf *why)
{
    *ret_is_delivered = true;
    return source_collect(s, limit_ms, why);
}

#endif
