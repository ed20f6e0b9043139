/* Executes Ranges by ascending key, in steps: reads, filters and limits them.
 */
#include <assert.h>

#include "base/err.h"
#include "internal.h"

enum {
    SORT_BY_VALUE = 4,
    /* The tags, lengths and numbers of a KeyValue take at most this size. */
    KEY_OVERHEAD_BYTES = 64,
    /* A seek counts as this many keys toward the limit of a step. */
    SEEK_KEYS = 8,
};

void apply_range_of(const Pb__RangeRequest *from, struct proto_range *ret)
{
    *ret = (struct proto_range){
        .key = proto_slice(from->key),
        .end = proto_slice(from->range_end),
        .limit = from->limit,
        .revision = from->revision,
        .sort_order = (int32_t)from->sort_order,
        .sort_target = (int32_t)from->sort_target,
        .serializable = from->serializable,
        .keys_only = from->keys_only,
        .count_only = from->count_only,
        .min_mod_revision = from->min_mod_revision,
        .max_mod_revision = from->max_mod_revision,
        .min_create_revision = from->min_create_revision,
        .max_create_revision = from->max_create_revision,
    };
}

bool apply_range_is_filtered(const struct proto_range *r)
{
    return r->min_mod_revision || r->max_mod_revision ||
           r->min_create_revision || r->max_create_revision;
}

bool apply_range_is_index_only(const struct proto_range *r)
{
    return r->keys_only && r->sort_target != SORT_BY_VALUE;
}

/* Bounds are inclusive. 0 means no bound; negative ones are used as they are.
 */
bool apply_range_passes(const struct proto_range *r, const struct mvcc_kv *kv)
{
    return (!r->max_mod_revision || kv->mod_revision <= r->max_mod_revision) &&
           (!r->min_mod_revision || kv->mod_revision >= r->min_mod_revision) &&
           (!r->max_create_revision ||
            kv->create_revision <= r->max_create_revision) &&
           (!r->min_create_revision ||
            kv->create_revision >= r->min_create_revision);
}

static size_t number_size(int64_t v)
{
    return v ? 1 + varint_size((uint64_t)v) : 0;
}

/* Adds a KeyValue without its value. It has the lease, as in etcd 3.4 to 3.6:
 * clients recognize locks by it. */
static int apply_range_add_key(struct buf *body, const struct mvcc_kv *kv)
{
    size_t size =
        kv->key.size ? proto_head_size(KEY_VALUE_KEY, kv->key.size) : 0;
    size += kv->key.size + number_size(kv->create_revision) +
            number_size(kv->mod_revision) + number_size(kv->version) +
            number_size(kv->lease);
    size_t whole = proto_head_size(RANGE_RESPONSE_KVS, size) + size;
    int err = buf_reserve(body, whole);
    if (err) {
        return err;
    }
    uint8_t *to = proto_head(body->data + body->size, RANGE_RESPONSE_KVS, size);
    if (kv->key.size) {
        to = proto_copy(proto_head(to, KEY_VALUE_KEY, kv->key.size), kv->key);
    }
    to =
        proto_u64(to, KEY_VALUE_CREATE_REVISION, (uint64_t)kv->create_revision);
    to = proto_u64(to, KEY_VALUE_MOD_REVISION, (uint64_t)kv->mod_revision);
    to = proto_u64(to, KEY_VALUE_VERSION, (uint64_t)kv->version);
    to = proto_u64(to, KEY_VALUE_LEASE, (uint64_t)kv->lease);
    body->size += whole;
    assert(to == body->data + body->size);
    return 0;
}

int apply_range_add(const struct proto_range *r, const struct mvcc_kv *kv,
                    struct buf *body)
{
    return r->keys_only
               ? apply_range_add_key(body, kv)
               : proto_add_message(body, RANGE_RESPONSE_KVS, kv->encoded);
}

/* ---- steps ---- */
struct step {
    struct mvcc *m;
    struct apply_range_job *job;
    struct buf *body;
    bool filtered;
    size_t body_max; /* the step ends when the response is larger */
    bool cut;        /* the step ended early; job->from is the next key */
    bool seeks;      /* The step continues with a new scan at job->from. */
    int err;
};

/* True when the response has all its keys; further keys are only counted, in
 * the index. */
static bool apply_range_is_full(const struct apply_range_job *job)
{
    return job->range.count_only ||
           (job->range.limit > 0 && job->sent >= job->range.limit);
}

/* True when the response has reached one of the caller's limits for a pause. */
static bool apply_range_must_pause(const struct step *s, size_t next_bytes)
{
    const struct apply_range_job *job = s->job;
    return (job->pause_sent > 0 && job->sent >= job->pause_sent) ||
           (job->pause_bytes > 0 && s->body->size >= job->pause_bytes) ||
           (job->room_bytes > 0 &&
            s->body->size + next_bytes + KEY_OVERHEAD_BYTES > job->room_bytes);
}

static int apply_range_continue_at(struct buf *from, struct slice key)
{
    from->size = 0;
    return buf_append_slice(from, key);
}

/* The smallest key after `key` is `key` and a zero byte. */
int apply_continue_after(struct buf *from, struct slice key)
{
    int err = apply_range_continue_at(from, key);
    return err ? err : buf_append_byte(from, 0);
}

static bool apply_range_stop_before(struct step *s, struct slice key)
{
    s->err = apply_range_continue_at(&s->job->from, key);
    s->cut = true;
    return false;
}

static bool apply_range_stop_after(struct step *s, struct slice key)
{
    s->err = apply_continue_after(&s->job->from, key);
    s->cut = true;
    return false;
}

/* True when the step has reached its limit on keys, bytes or time. */
static bool apply_range_step_is_over(const struct step *s, size_t bytes)
{
    int64_t most =
        apply_range_is_full(s->job) ? APPLY_STEP_COUNTS : APPLY_STEP_KEYS;
    return s->job->seen >= most || s->body->size > s->body_max ||
           mvcc_time_slice_is_over(s->m, bytes);
}

static bool apply_range_visit(void *ctx, const struct mvcc_kv *kv)
{
    struct step *s = ctx;
    struct apply_range_job *job = s->job;
    bool passes = !s->filtered || apply_range_passes(&job->range, kv);
    size_t bytes = job->range.keys_only ? kv->key.size : kv->encoded.size;
    if (passes && !apply_range_is_full(job) &&
        apply_range_must_pause(s, bytes)) {
        job->paused = true;
        return apply_range_stop_before(s, kv->key);
    }
    job->count++;
    job->seen++;
    if (passes) {
        if (apply_range_is_full(job)) {
            job->more = !job->range.count_only;
        } else {
            s->err = apply_range_add(&job->range, kv, s->body);
            job->sent++;
            if (s->err) {
                return false;
            }
            if (apply_range_is_full(job)) {
                /* The remaining keys are counted in the index. */
                return apply_range_stop_after(s, kv->key);
            }
        }
    }
    return apply_range_step_is_over(s, kv->encoded.size)
               ? apply_range_stop_after(s, kv->key)
               : true;
}

static bool apply_range_is_open_ended(const struct proto_range *r)
{
    return r->end.size == 1 && r->end.data[0] == 0;
}

static bool apply_range_visit_listing(void *ctx, const struct mvcc_kv *kv)
{
    struct step *s = ctx;
    struct apply_range_job *job = s->job;
    size_t above =
        apply_range_is_open_ended(&job->range) ? 0 : job->range.end.size;
    const uint8_t *slash =
        kv->key.size > above
            ? memchr(kv->key.data + above, '/', kv->key.size - above)
            : NULL;
    if (slash == NULL) {
        return apply_range_visit(s, kv);
    }
    struct slice name =
        slice_of(kv->key.data, (size_t)(slash + 1 - kv->key.data));
    if (apply_range_must_pause(s, name.size)) {
        job->paused = true;
        return apply_range_stop_before(s, kv->key);
    }
    job->count++;
    job->sent++;
    job->seen += SEEK_KEYS;
    s->err = apply_range_add_key(s->body, &(struct mvcc_kv){.key = name});
    s->err = s->err ? s->err : apply_range_continue_at(&job->from, name);
    if (s->err == 0) {
        job->from.data[name.size - 1] = '/' + 1;
    }
    s->cut = true;
    s->seeks = !apply_range_step_is_over(s, kv->encoded.size);
    return false;
}

/* Called for keys that do not exist at this revision. They count towards the
 * step's limit, since reading them takes time, too. */
static bool apply_range_skip(void *ctx, struct slice key)
{
    struct step *s = ctx;
    s->job->seen++;
    return apply_range_step_is_over(s, 0) ? apply_range_stop_after(s, key)
                                          : true;
}

static int apply_range_read(struct mvcc *m, struct step *s)
{
    struct apply_range_job *job = s->job;
    bool begun = job->from.size > 0;
    struct mvcc_range range = {
        .key = begun ? buf_slice(&job->from) : job->range.key,
        .end = job->until.size ? job->until : job->range.end,
        .revision = job->range.revision,
        .keys_only =
            apply_range_is_full(job) || apply_range_is_index_only(&job->range),
        .skip = apply_range_skip,
    };
    s->cut = s->seeks = false;
    int err = mvcc_range(m, &range,
                         job->is_listing ? apply_range_visit_listing
                                         : apply_range_visit,
                         s, NULL);
    return err ? err : s->err;
}

static int apply_range_finish(struct apply_range_job *job, struct buf *body)
{
    job->done = true;
    int err = proto_add_u64(body, RANGE_RESPONSE_MORE, job->more);
    return err ? err
               : proto_add_u64(body, RANGE_RESPONSE_COUNT,
                               (uint64_t)job->count);
}

int apply_range_begin(struct mvcc *m, const struct proto_range *range,
                      struct apply_range_job *ret_job)
{
    int64_t revision =
        range->revision > 0 ? range->revision : mvcc_txn_revision(m);
    mvcc_note_range(m);
    int err = mvcc_check_revision(m, revision);
    if (err == 0) {
        *ret_job = (struct apply_range_job){.range = *range};
        ret_job->range.revision = revision;
        buf_init(&ret_job->from, APPLY_BODY_BYTES_MAX);
    }
    return err;
}

int apply_range_step(struct mvcc *m, struct apply_range_job *job,
                     struct buf *body)
{
    assert(!job->done);
    struct step s = {
        .m = m,
        .job = job,
        .body = body,
        .filtered = apply_range_is_filtered(&job->range),
        .body_max = body->size + APPLY_STEP_BYTES,
    };
    job->paused = job->is_short = false;
    job->seen = 0;
    mvcc_time_slice_begin(m);
    int err;
    if (!job->range.count_only && apply_range_is_sorted(&job->range)) {
        bool is_done = false;
        err = apply_range_sorted(m, job, body, &is_done);
        return err || !is_done ? err : apply_range_finish(job, body);
    }
    bool was_full = apply_range_is_full(job);
    do {
        err = apply_range_read(m, &s);
    } while (err == 0 && s.seeks);
    if (err == 0 && s.cut && !was_full && apply_range_is_full(job) &&
        job->range.end.size) {
        /* Counts the remaining keys in the same step. */
        err = apply_range_read(m, &s);
    }
    if (err == 0 && !s.cut && job->until.size) {
        job->is_short = true;
        /* A skipped subdirectory may end after `job->until`. */
        return slice_cmp(buf_slice(&job->from), job->until) < 0
                   ? apply_range_continue_at(&job->from, job->until)
                   : 0;
    }
    if (err == 0 && !job->paused && (!s.cut || job->range.end.size == 0)) {
        err = apply_range_finish(job, body);
    }
    return err;
}

void apply_range_end(struct apply_range_job *job)
{
    buf_release(&job->from);
    apply_order_free(job->order);
    job->order = NULL;
}

int apply_range(struct apply *a, const struct proto_range *range,
                struct buf *body)
{
    struct apply_range_job job;
    int err = apply_range_begin(*a->mvcc, range, &job);
    if (err) {
        return err;
    }
    /* The store does not change between these steps. */
    job.is_store_pinned = true;
    while (err == 0 && !job.done) {
        err = apply_range_step(*a->mvcc, &job, body);
        if (err == 0 && apply_range_held_bytes(&job) > body->max) {
            err = ERR_TOO_LARGE;
        }
    }
    apply_range_end(&job);
    return err;
}

/* Checks the revision of a Range in a Txn. Only 0 means the current one.
 * Negative ones are compared as they are, so they count as compacted; only -1
 * is accepted if the store was never compacted. */
int apply_check_range(struct apply *a, const struct proto_range *range)
{
    if (range->revision == 0) {
        return 0;
    }
    if (range->revision > mvcc_revision(*a->mvcc)) {
        return ERR_FUTURE;
    }
    return range->revision < mvcc_compact_revision(*a->mvcc) ? ERR_COMPACTED
                                                             : 0;
}
