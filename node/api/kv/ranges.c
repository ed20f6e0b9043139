/*
 * Encodes the response to ranges, on any thread. That of a Txn is
 * TxnResponse{header, succeeded, ResponseOp{RangeResponse{header, kvs ...,
 * more, count}} ...}
 */
#include <stdlib.h>

#include "base/clock.h"
#include "internal.h"
#include "proto/proto.h"

enum { RANGE_HEAD_BYTES_MAX = 6 * VARINT_SIZE_MAX };

/* Encodes ResponseOp{RangeResponse{header}} up to the `size` bytes that follow
 * the header. */
static size_t api_ranges_encode_head(int64_t revision, size_t size,
                                     uint8_t to[RANGE_HEAD_BYTES_MAX])
{
    uint8_t fields[2 * VARINT_SIZE_MAX];
    uint8_t *end =
        proto_u64(fields, RESPONSE_HEADER_REVISION, (uint64_t)revision);
    struct slice header = slice_of(fields, (size_t)(end - fields));
    size_t range = proto_head_size(RANGE_RESPONSE_HEADER, header.size) +
                   header.size + size;
    size_t op = proto_head_size(RESPONSE_OP_RESPONSE_RANGE, range) + range;
    uint8_t *at = proto_head(to, TXN_RESPONSE_RESPONSES, op);
    at = proto_head(at, RESPONSE_OP_RESPONSE_RANGE, range);
    at = proto_copy(proto_head(at, RANGE_RESPONSE_HEADER, header.size), header);
    return (size_t)(at - to);
}

/* Moves the responses of earlier ranges from the body to the parts, and
 * reserves the next part for the head of this range. */
static void api_ranges_reserve_head(struct api_ranges *r)
{
    struct buf *body = r->body;
    struct slice earlier =
        slice_of(body->data + API_BODY_ROOM, r->mark - API_BODY_ROOM);
    if (earlier.size) {
        api_parts_take(&r->parts, bytes_copy(earlier));
        memmove(body->data + API_BODY_ROOM, body->data + r->mark,
                body->size - r->mark);
        body->size -= earlier.size;
    }
    r->head = r->parts.count;
    r->before = r->parts.size;
    api_parts_take(&r->parts, NULL);
}

/* Puts the head in front of a range that is complete. */
static int api_ranges_insert_head(struct api_ranges *r)
{
    uint8_t head[RANGE_HEAD_BYTES_MAX];
    if (r->is_long) {
        int err = api_parts_add(&r->parts, r->body);
        size_t size = api_ranges_encode_head(r->revision,
                                             r->parts.size - r->before, head);
        api_parts_fill(&r->parts, r->head, bytes_copy(slice_of(head, size)));
        return err;
    }
    size_t made = r->body->size - r->mark;
    size_t size = api_ranges_encode_head(r->revision, made, head);
    int err = buf_reserve(r->body, size);
    if (err == 0) {
        uint8_t *at = r->body->data + r->mark;
        memmove(at + size, at, made);
        memcpy(at, head, size);
        r->body->size += size;
    }
    return err;
}

/* Reads a part of the current range, and ends the range if it is complete. The
 * first part is short, because many calls may have to wait after it. */
static int api_ranges_step(struct api_ranges *r, struct mvcc *m)
{
    struct apply_range_job *job = &r->jobs[r->at];
    r->mark = r->body->size;
    int err = r->is_long ? api_parts_step(m, &r->parts, job, r->body)
                         : apply_range_step(m, job, r->body);
    if (err) {
        return err;
    }
    if (job->done) {
        apply_range_end(job);
        r->at++;
        err = r->is_txn ? api_ranges_insert_head(r) : 0;
    } else if (r->is_txn && !r->is_long) {
        api_ranges_reserve_head(r);
    }
    r->is_long = !job->done;
    return err;
}

int api_ranges_read_slice(struct api_ranges *r, struct mvcc *m)
{
    bool is_first = !r->has_begun;
    r->has_begun = true;
    if (is_first) {
        api_body_begin(r->body);
    }
    if (!r->is_txn || r->is_long) {
        return api_ranges_step(r, m);
    }
    int err = is_first ? proto_add_u64(r->body, TXN_RESPONSE_SUCCEEDED,
                                       r->has_succeeded)
                       : 0;
    int64_t seen = 0;
    uint64_t end_work = mvcc_work(m) + API_SLICE_BYTES + APPLY_STEP_WORK;
    size_t end_bytes =
        r->body->size + (is_first ? APPLY_STEP_BYTES : API_SLICE_BYTES);
    uint64_t end_ms = clock_rough_ms() + API_SLICE_MS;
    while (err == 0 && r->at < r->count && !r->is_long &&
           seen < APPLY_STEP_KEYS && r->body->size < end_bytes &&
           mvcc_work(m) < end_work && clock_rough_ms() <= end_ms) {
        const struct apply_range_job *job = &r->jobs[r->at];
        err = api_ranges_step(r, m);
        seen += job->seen;
    }
    return err;
}

int api_ranges_count(struct api_ranges *r)
{
    return api_parts_count(
        &r->parts, r->body->size + apply_range_held_bytes(&r->jobs[r->at]) +
                       (r->is_txn ? r->count * sizeof *r->jobs : 0) +
                       mvcc_view_bytes(r->view));
}

bool api_ranges_are_small(const struct api_ranges *r)
{
    return r->parts.unread_bytes <=
           ADMIT_ALLOWANCE_WHOLE_BYTES + mvcc_view_bytes(r->view);
}

void api_ranges_release(struct api_ranges *r)
{
    for (; r->at < r->count; r->at++) {
        apply_range_end(&r->jobs[r->at]);
    }
    mvcc_view_free(r->view);
    api_parts_release(&r->parts);
    if (r->is_txn) {
        free(r->jobs);
    }
    r->jobs = NULL;
    r->view = NULL;
    r->at = r->count = 0;
    r->has_begun = r->is_long = false;
}
