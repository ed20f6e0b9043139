/* Evaluates the comparisons of a Txn, in steps if the Txn only reads. */
#include "internal.h"

struct compare_run {
    struct mvcc *m;
    const Pb__Compare *compare;
    struct apply_compare_job *job;
    int64_t seen;
    bool cut;
    int err;
};

static int64_t wanted_number(const Pb__Compare *c)
{
    /* If the value's type does not match the target, it counts as 0. */
    switch (c->target) {
    case PB__COMPARE__COMPARE_TARGET__VERSION:
        return c->target_union_case == PB__COMPARE__TARGET_UNION_VERSION
                   ? c->version
                   : 0;
    case PB__COMPARE__COMPARE_TARGET__CREATE:
        return c->target_union_case == PB__COMPARE__TARGET_UNION_CREATE_REVISION
                   ? c->create_revision
                   : 0;
    case PB__COMPARE__COMPARE_TARGET__MOD:
        return c->target_union_case == PB__COMPARE__TARGET_UNION_MOD_REVISION
                   ? c->mod_revision
                   : 0;
    case PB__COMPARE__COMPARE_TARGET__LEASE:
        return c->target_union_case == PB__COMPARE__TARGET_UNION_LEASE
                   ? c->lease
                   : 0;
    default:
        return 0;
    }
}

static int64_t found_number(const Pb__Compare *c, const struct mvcc_kv *kv)
{
    switch (c->target) {
    case PB__COMPARE__COMPARE_TARGET__VERSION:
        return kv->version;
    case PB__COMPARE__COMPARE_TARGET__CREATE:
        return kv->create_revision;
    case PB__COMPARE__COMPARE_TARGET__MOD:
        return kv->mod_revision;
    case PB__COMPARE__COMPARE_TARGET__LEASE:
        return kv->lease;
    default:
        return 0;
    }
}

static bool apply_compare_holds(const Pb__Compare *c, const struct mvcc_kv *kv)
{
    int order;
    if (c->target == PB__COMPARE__COMPARE_TARGET__VALUE) {
        struct slice want = {NULL, 0};
        if (c->target_union_case == PB__COMPARE__TARGET_UNION_VALUE) {
            want = proto_slice(c->value);
        }
        order = slice_cmp(kv->value, want);
    } else {
        int64_t found = found_number(c, kv), want = wanted_number(c);
        order = found < want ? -1 : found > want;
    }
    switch (c->result) {
    case PB__COMPARE__COMPARE_RESULT__EQUAL:
        return order == 0;
    case PB__COMPARE__COMPARE_RESULT__GREATER:
        return order > 0;
    case PB__COMPARE__COMPARE_RESULT__LESS:
        return order < 0;
    case PB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return order != 0;
    default:
        return true;
    }
}

static bool apply_compare_continue(struct compare_run *run, struct slice key,
                                   size_t bytes)
{
    if (++run->seen < APPLY_STEP_KEYS &&
        !mvcc_time_slice_is_over(run->m, bytes)) {
        return true;
    }
    run->cut = true;
    run->err = apply_continue_after(&run->job->from, key);
    return false;
}

static bool apply_compare_visit(void *ctx, const struct mvcc_kv *kv)
{
    struct compare_run *run = ctx;
    run->job->any = true;
    run->job->holds = apply_compare_holds(run->compare, kv);
    return run->job->holds &&
           apply_compare_continue(run, kv->key, kv->encoded.size);
}

static bool apply_compare_skip(void *ctx, struct slice key)
{
    return apply_compare_continue(ctx, key, 0);
}

/* Lease and value are in the record, the rest is in the index. */
bool apply_compare_reads_record(const Pb__Compare *c)
{
    return c->target == PB__COMPARE__COMPARE_TARGET__VALUE ||
           c->target == PB__COMPARE__COMPARE_TARGET__LEASE;
}

static int apply_compare_read(struct mvcc *m, struct compare_run *run)
{
    const Pb__Compare *c = run->compare;
    struct apply_compare_job *job = run->job;
    bool begun = job->from.size > 0;
    struct mvcc_range look = {
        .key = begun ? buf_slice(&job->from) : proto_slice(c->key),
        .end = proto_slice(c->range_end),
        .revision = job->revision,
        .keys_only = !apply_compare_reads_record(c),
        .skip = apply_compare_skip,
    };
    if (!begun) {
        mvcc_note_range(m);
    }
    run->cut = false;
    int err = mvcc_range(m, &look, apply_compare_visit, run, NULL);
    return err ? err : run->err;
}

static void apply_compare_end_one(struct compare_run *run)
{
    const Pb__Compare *c = run->compare;
    struct apply_compare_job *job = run->job;
    if (!job->any) {
        struct mvcc_kv absent = {0};
        job->holds = c->target != PB__COMPARE__COMPARE_TARGET__VALUE &&
                     apply_compare_holds(c, &absent);
    }
    job->any = false;
    job->from.size = 0;
    job->at++;
}

void apply_compare_begin(struct apply_compare_job *job, int64_t revision)
{
    *job = (struct apply_compare_job){.revision = revision, .holds = true};
    buf_init(&job->from, APPLY_BODY_BYTES_MAX);
}

int apply_compare_step(struct mvcc *m, const Pb__TxnRequest *txn,
                       struct apply_compare_job *job)
{
    struct compare_run run = {.m = m, .job = job};
    /* A range without keys also takes work, but calls no callback. */
    uint64_t end_work = mvcc_work(m) + 4 * APPLY_STEP_WORK;
    mvcc_time_slice_begin(m);
    while (job->holds && job->at < txn->n_compare) {
        run.compare = txn->compare[job->at];
        int err = apply_compare_read(m, &run);
        /* A comparison of a single key is complete after one step. */
        if (err || (run.cut && run.compare->range_end.len)) {
            return err;
        }
        apply_compare_end_one(&run);
        if (run.cut || mvcc_work(m) >= end_work) {
            return 0;
        }
    }
    job->done = true;
    return 0;
}

void apply_compare_end(struct apply_compare_job *job)
{
    buf_release(&job->from);
}

int apply_compares(struct mvcc *m, const Pb__TxnRequest *txn, bool *ret_holds)
{
    struct apply_compare_job job;
    int err = 0;
    apply_compare_begin(&job, 0);
    while (err == 0 && !job.done) {
        err = apply_compare_step(m, txn, &job);
    }
    *ret_holds = job.holds;
    apply_compare_end(&job);
    return err;
}
