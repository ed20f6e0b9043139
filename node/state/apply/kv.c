/* Applies Put, DeleteRange and Compaction. */
#include <assert.h>

#include "base/bug.h"
#include "base/err.h"
#include "internal.h"

void apply_put_of(const Pb__PutRequest *from, struct proto_put *ret)
{
    *ret = (struct proto_put){
        .key = proto_slice(from->key),
        .value = proto_slice(from->value),
        .lease = from->lease,
        .prev_kv = from->prev_kv,
        .ignore_value = from->ignore_value,
        .ignore_lease = from->ignore_lease,
    };
}

void apply_delete_of(const Pb__DeleteRangeRequest *from,
                     struct proto_delete *ret)
{
    *ret = (struct proto_delete){
        .key = proto_slice(from->key),
        .end = proto_slice(from->range_end),
        .prev_kv = from->prev_kv,
    };
}

/* Inline, since for a plain put the call would cost more than the tests. */
inline int apply_check_put(struct apply *a, const struct proto_put *put)
{
    if (put->lease != 0 && !lease_exists(a->lessor, put->lease)) {
        return ERR_LEASE_NOT_FOUND;
    }
    if (put->ignore_value) {
        struct mvcc_kv kv;
        return mvcc_get_at(*a->mvcc, put->key, mvcc_revision(*a->mvcc), &kv);
    }
    if (put->ignore_lease) {
        struct mvcc_stat stat;
        return mvcc_stat(*a->mvcc, put->key, &stat);
    }
    return 0;
}

/* Reads the previous version of the key: its value for ignore_value, and the
 * KeyValue for the response. Both are copied, because the put may free them. */
static int read_previous(struct apply *a, const struct proto_put *put,
                         struct slice *ret_value, struct buf *body)
{
    struct mvcc_kv kv;
    int err = mvcc_get(*a->mvcc, put->key, &kv);
    if (err) {
        return put->ignore_value ? err : apply_check_response(a, err);
    }
    if (put->ignore_value) {
        *ret_value = arena_slice(&a->arena, kv.value);
    }
    if (put->prev_kv && body) {
        err = apply_check_response(
            a, proto_add_message(body, PUT_RESPONSE_PREV_KV, kv.encoded));
    }
    return err;
}

int apply_do_put(struct apply *a, const struct proto_put *put, struct buf *body)
{
    struct mvcc_stat stat;
    int err = mvcc_stat(*a->mvcc, put->key, &stat);
    bool exists = err == 0;
    if (err && err != ERR_KEY_NOT_FOUND) {
        return err;
    }
    struct slice value = put->value;
    if (exists && (put->ignore_value || (put->prev_kv && body))) {
        err = read_previous(a, put, &value, body);
        if (err) {
            return err;
        }
    }
    int64_t old_lease = exists ? stat.lease : 0;
    int64_t lease = put->ignore_lease ? old_lease : put->lease;
    err = mvcc_put(*a->mvcc, put->key, value, lease, exists ? &stat : NULL);
    if (err) {
        return err;
    }
    if (old_lease && old_lease != lease) {
        if (!HAS_BUG(LEASE_KEEPS_KEY)) {
            lease_detach(a->lessor, old_lease, put->key);
        }
    }
    if (lease) {
        /* Fails only if ignore_lease keeps a lease that is missing from an old
         * snapshot. */
        (void)lease_attach(a->lessor, lease, put->key);
    }
    return 0;
}

int apply_put(struct apply *a, struct slice message, struct apply_out *out)
{
    struct proto_put put;
    if (proto_decode_put(message, &put)) {
        return ERR_CORRUPT;
    }
    if (a->nospace_count) {
        out->err = ERR_NO_SPACE;
        return 0;
    }
    out->err = apply_may_put(a, &put);
    if (out->err) {
        return 0;
    }
    int err = apply_check_put(a, &put);
    if (err == ERR_LEASE_NOT_FOUND || err == ERR_KEY_NOT_FOUND ||
        (err && apply_survives_damage(a, err))) {
        out->err = err;
        return 0;
    }
    if (err == 0) {
        err = apply_do_put(a, &put, a->has_client ? &out->body : NULL);
    }
    if (apply_over_quota(a, apply_cost_put(put.key, put.value))) {
        out->err = ERR_NO_SPACE;
    }
    return err;
}

struct delete_run {
    struct apply *a;
    struct buf *body; /* for the deleted KeyValues; NULL: not needed */
    int err;
};

static void deleted(void *ctx, const struct mvcc_kv *kv)
{
    struct delete_run *run = ctx;
    if (kv->lease) {
        lease_detach(run->a->lessor, kv->lease, kv->key);
    }
    if (run->body && run->err == 0) {
        run->err = proto_add_message(run->body, DELETE_RANGE_RESPONSE_PREV_KVS,
                                     kv->encoded);
    }
}

/* The count precedes the deleted pairs, which begin at `mark`. */
static int apply_insert_count(struct buf *body, size_t mark, int64_t count)
{
    uint8_t field[1 + VARINT_SIZE_MAX];
    size_t size = (size_t)(proto_u64(field, DELETE_RANGE_RESPONSE_DELETED,
                                     (uint64_t)count) -
                           field);
    int err = buf_reserve(body, size);
    if (err == 0 && size) {
        memmove(body->data + mark + size, body->data + mark, body->size - mark);
        memcpy(body->data + mark, field, size);
        body->size += size;
    }
    return err;
}

int apply_do_delete(struct apply *a, const struct proto_delete *del,
                    struct buf *body)
{
    bool pairs = del->prev_kv && body;
    size_t mark = body ? body->size : 0;
    struct delete_run run = {.a = a, .body = pairs ? body : NULL};
    int64_t count = 0;
    int err = mvcc_delete_range(*a->mvcc, del->key, del->end, pairs, deleted,
                                &run, &count);
    if (err == ERR_CORRUPT && pairs) {
        a->response_err = err;
        return apply_do_delete(a, del, NULL); /* deletes the remaining keys */
    }
    if (err || !body) {
        return err;
    }
    return apply_check_response(
        a, run.err ? run.err : apply_insert_count(body, mark, count));
}

int apply_delete(struct apply *a, struct slice message, struct apply_out *out)
{
    struct proto_delete del;
    if (proto_decode_delete(message, &del)) {
        return ERR_CORRUPT;
    }
    out->err = apply_may_delete(a, &a->who, &del);
    return out->err
               ? 0
               : apply_do_delete(a, &del, a->has_client ? &out->body : NULL);
}

static void apply_on_compacted(void *ctx, int err)
{
    struct apply_out *out = ctx;
    assert(out->compacted);
    out->compacted(out, err);
}

int apply_compaction(struct apply *a, struct slice message,
                     struct apply_out *out)
{
    int64_t revision;
    if (proto_decode_number(message, COMPACTION_REQUEST_REVISION, &revision) !=
        0) {
        return ERR_CORRUPT;
    }
    int err = mvcc_compact(*a->mvcc, revision,
                           out->compacted ? apply_on_compacted : NULL, out);
    if (err == ERR_COMPACTED || err == ERR_FUTURE) {
        out->err = err;
        err = 0;
    }
    return err;
}
