/*
 * Builds a long response in parts of equal size, so that the allocator can
 * reuse freed parts. Each is freed when it is sent.
 */
#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "internal.h"

/* A step ends only after the record that exceeds APPLY_STEP_BYTES. */
enum { PART_BYTES = APPLY_STEP_BYTES + (16 << 10) };

void api_parts_take(struct api_parts *p, struct bytes *part)
{
    ARRAY_RESERVE(p->items, p->capacity, p->count + 1, 8);
    p->items[p->count++] = part;
    p->size += part ? part->size : 0;
}

void api_parts_fill(struct api_parts *p, size_t at, struct bytes *part)
{
    p->items[at] = part;
    p->size += part->size;
}

int api_parts_add(struct api_parts *p, struct buf *body)
{
    size_t size = body->size - API_BODY_ROOM;
    if (size > APPLY_BODY_BYTES_MAX - p->size) {
        return ERR_TOO_LARGE;
    }
    if (size > API_SMALL_BODY) {
        api_parts_take(p, api_body_detach(body));
    } else if (size) {
        api_parts_take(p,
                       bytes_copy(slice_from(buf_slice(body), API_BODY_ROOM)));
    }
    api_body_begin(body);
    return 0;
}

int api_parts_count(struct api_parts *p, size_t other_bytes)
{
    size_t bytes = p->size + other_bytes;
    memory_count(p->budget, MEMORY_READS,
                 (int64_t)bytes - (int64_t)p->unread_bytes);
    p->unread_bytes = bytes;
    return bytes > ADMIT_SAFE_RESPONSE_BYTES &&
                   memory_for_responses(p->budget) < 0 &&
                   (memory_is_strict(p->budget) ||
                    memory_reclaim(p->budget, 0) < 0)
               ? ERR_TOO_LARGE
               : 0;
}

int api_parts_charge(struct api_parts *p, struct grpc_call *call,
                     size_t *charged_bytes)
{
    size_t more =
        p->unread_bytes > *charged_bytes ? p->unread_bytes - *charged_bytes : 0;
    memory_count(p->budget, MEMORY_READS, -(int64_t)p->unread_bytes);
    p->unread_bytes = 0;
    *charged_bytes += more;
    return more ? api_charge(call, more) : 0;
}

int api_parts_step(struct mvcc *m, struct api_parts *p,
                   struct apply_range_job *job, struct buf *body)
{
    size_t made = 0;
    for (;;) {
        size_t before = body->size;
        int err = apply_range_step(m, job, body);
        size_t more = body->size - before;
        made += more;
        /* A step that ended before it was full has used up its time. */
        bool again =
            more >= APPLY_STEP_BYTES && made < API_SLICE_BYTES && !p->is_paced;
        if (err || job->done || job->paused || job->is_short ||
            body->size < APPLY_STEP_BYTES) {
            return err;
        }
        size_t whole = p->size;
        err = api_parts_add(p, body);
        if (err) {
            return err;
        }
        if (job->pause_bytes) { /* relative to the body, which is empty now */
            size_t part = p->size - whole;
            job->pause_bytes =
                job->pause_bytes > part ? job->pause_bytes - part : 1;
        }
        buf_reserve(body, PART_BYTES);
        if (!again) {
            return 0;
        }
    }
}

void api_parts_send(struct api_parts *p, struct grpc_call *call,
                    struct slice head)
{
    grpc_send_parts(call, head, p->items, p->count);
    api_parts_release(p);
}

int api_parts_respond(struct api_parts *p, struct buf *body, struct api *a,
                      struct grpc_call *call, int64_t revision)
{
    uint8_t head[API_HEADER_BYTES_MAX];
    if (p->count == 0) {
        api_respond_body(a, call, revision, body);
        return 0;
    }
    int err = api_parts_add(p, body);
    if (err == 0) {
        api_parts_send(p, call, slice_of(head, api_header(a, revision, head)));
        grpc_finish(call, GRPC_OK, NULL);
    }
    return err;
}

void api_parts_release(struct api_parts *p)
{
    for (size_t i = 0; i < p->count; i++) {
        bytes_unref(p->items[i]);
    }
    free(p->items);
    memory_count(p->budget, MEMORY_READS, -(int64_t)p->unread_bytes);
    *p = (struct api_parts){.budget = p->budget};
}
