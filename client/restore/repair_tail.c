/*
 * Examines the log entries that a repaired store has yet to apply. They have
 * their original results until one depends on a lost key. From then on the
 * revisions may differ, so any comparison may have a different result.
 */
#include <stdlib.h>

#include "base/array.h"
#include "base/mem.h"
#include "internal.h"
#include "proto/internal.pb-c.h"
#include "proto/proto.h"
#include "wal/wal.h"

void restore_tail_add_loss(struct restore_tail *t, struct slice key)
{
    ARRAY_RESERVE(t->lost, t->lost_capacity, t->lost_count + 1, 16);
    t->lost[t->lost_count++] = key;
    t->has_diverged |= key.size == 0;
}

static void restore_tail_touch(struct restore_tail *t, ProtobufCBinaryData key,
                               ProtobufCBinaryData end)
{
    bool is_open = end.len == 1 && end.data[0] == 0;
    for (size_t i = 0; i < t->lost_count && !t->has_diverged; i++) {
        int order = slice_cmp(t->lost[i], proto_slice(key));
        t->has_diverged =
            order == 0 ||
            (order > 0 &&
             (is_open || slice_cmp(t->lost[i], proto_slice(end)) < 0));
    }
}

static void restore_tail_write(struct restore_tail *t,
                               const Pb__PutRequest *put,
                               const Pb__DeleteRangeRequest *del, bool reports)
{
    ProtobufCBinaryData key = put ? put->key : del->key;
    restore_tail_touch(t, key, put ? (ProtobufCBinaryData){0} : del->range_end);
    if (reports) {
        t->report(t->ctx, &(struct restore_lost){.key = proto_slice(key),
                                                 .is_uncertain = true});
    }
}

static void restore_tail_txn(struct restore_tail *t, const Pb__TxnRequest *txn,
                             bool reports)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        restore_tail_touch(t, txn->compare[i]->key, txn->compare[i]->range_end);
    }
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Pb__RequestOp *op = i < txn->n_success
                                      ? txn->success[i]
                                      : txn->failure[i - txn->n_success];
        if (op->request_case == PB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            restore_tail_write(t, op->request_put, NULL, reports);
        } else if (op->request_case ==
                   PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            restore_tail_write(t, NULL, op->request_delete_range, reports);
        } else if (op->request_case == PB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            restore_tail_txn(t, op->request_txn, reports);
        } else if (op->request_case == PB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            /* The repair has compacted the old revisions. */
            t->has_diverged |= op->request_range->revision > 0;
        }
    }
}

static void restore_tail_request(struct restore_tail *t,
                                 const Pb__InternalRaftRequest *r)
{
    if (r->put || r->delete_range) {
        restore_tail_write(t, r->put, r->delete_range,
                           t->has_diverged && r->put &&
                               (r->put->ignore_value || r->put->ignore_lease));
    }
    /* A revocation takes a revision only if the lease has keys. */
    t->has_diverged |= r->lease_revoke && t->lost_count;
    if (r->txn) {
        restore_tail_txn(t, r->txn, false);
        restore_tail_txn(t, r->txn, t->has_diverged);
    }
}

static int restore_tail_on_entry(void *ctx, uint64_t term, uint64_t index,
                                 uint32_t type, struct slice data)
{
    struct restore_tail *t = ctx;
    struct member_change c;
    if (index <= t->check->store_index) {
        return 0;
    }
    if (type == RAFT_ENTRY_NORMAL) {
        Pb__InternalRaftRequest *r =
            pb__internal_raft_request__unpack(NULL, data.size, data.data);
        if (r) { /* Other entries, such as v2 requests, change no keys. */
            restore_tail_request(t, r);
            pb__internal_raft_request__free_unpacked(r, NULL);
        }
    } else if (member_change_decode(data, &c) == 0) {
        t->adds_member |= c.member.id != t->check->member_id;
        member_release(&c.member);
    }
    return 0;
}

int restore_tail_read(struct restore_tail *t, const char *copy,
                      const struct restore_check *check)
{
    char *dir = mem_printf("%s/member/wal", copy);
    const struct wal_replay replay = {.entry = restore_tail_on_entry, .ctx = t};
    struct wal_identity who;
    struct wal_stats stats;
    t->check = check;
    int err = restore_read_log(dir, &replay, &who, &stats);
    free(dir);
    return err ? restore_fail(err, "%s", wal_error_text()) : 0;
}
