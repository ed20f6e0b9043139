/*
 * Linearizable reads (dissertation 6.4). All reads that arrive in one pass of
 * the event loop share a read index; they complete when this member has applied
 * the log up to it.
 */
#include <stdlib.h>

#include "base/bug.h"
#include "base/err.h"
#include "internal.h"

static struct read_batch *batch_of(struct list *link)
{
    return container_of(link, struct read_batch, link);
}

static struct replica_read *read_of(struct list *link)
{
    return container_of(link, struct replica_read, link);
}

static void replica_reads_finish_all(struct list *reads, int err)
{
    while (!list_empty(reads)) {
        struct replica_read *rd = read_of(reads->next);
        list_remove(&rd->link);
        rd->done(rd, err);
    }
}

static void batch_free(struct read_batch *b)
{
    list_remove(&b->link);
    free(b);
}

void replica_read(struct replica *r, struct replica_read *rd)
{
    replica_read_early(r, rd, NULL);
}

void replica_read_early(struct replica *r, struct replica_read *rd,
                        replica_may_pass *may_pass)
{
    rd->may_pass = may_pass;
    rd->deadline_ms = r->now_ms + r->config.request_timeout_ms;
    list_init(&rd->link);
    if (r->stopping) {
        rd->done(rd, ERR_CLOSED);
        return;
    }
    list_append(&r->new_reads, &rd->link);
}

void replica_read_cancel(struct replica *r, struct replica_read *rd)
{
    list_remove(&rd->link);
}

static void request_read_index(struct replica *r, struct read_batch *b)
{
    b->requested_ms = r->now_ms;
    b->is_requested = raft_read_index(r->raft, ++r->next_request) == 0;
    if (HAS_BUG(LIFE_LATE_READ_DISCARDED)) {
        b->first_request = r->next_request;
    }
}

void replica_reads_begin(struct replica *r)
{
    if (list_empty(&r->new_reads)) {
        return;
    }
    struct read_batch *b = mem_zalloc(sizeof *b);
    list_init(&b->reads);
    list_move_all(&b->reads, &r->new_reads);
    list_append(&r->batches, &b->link);
    b->first_request = r->next_request + 1;
    request_read_index(r, b);
}

/* Any request that this process has sent since a batch began is good for it, so
 * a retry does not discard a late response. */
void replica_reads_answered(struct replica *r,
                            const struct raft_read_state *states,
                            uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        list_each(link, next, &r->batches)
        {
            struct read_batch *b = batch_of(link);
            if (b->index == 0 && states[i].request >= b->first_request &&
                states[i].request <= r->next_request) {
                b->index = states[i].index;
            }
        }
    }
}

/* Ends the early reads of a batch: all of them with an error, and otherwise
 * those that may pass. */
static void replica_reads_finish_early(struct read_batch *b, int err)
{
    struct list finished;
    list_init(&finished);
    list_each(link, next, &b->reads)
    {
        struct replica_read *rd = read_of(link);
        if (rd->may_pass && (err || rd->may_pass(rd, b->index))) {
            list_remove(link);
            list_append(&finished, link);
        }
    }
    replica_reads_finish_all(&finished, err);
}

void replica_reads_serve(struct replica *r)
{
    struct raft_status now;
    if (list_empty(&r->batches)) {
        return;
    }
    raft_get_status(r->raft, &now);
    list_each(link, next, &r->batches)
    {
        struct read_batch *b = batch_of(link);
        if (b->index != 0 &&
            (b->index <= now.applied || HAS_BUG(READ_UNAPPLIED))) {
            replica_reads_finish_all(&b->reads, 0);
        } else if (b->index != 0 && !b->has_offered_pass) {
            b->has_offered_pass = true;
            replica_reads_finish_early(b, 0);
        }
        if (b->index != 0 && list_empty(&b->reads)) {
            batch_free(b);
        }
    }
}

void replica_reads_expire(struct replica *r)
{
    list_each(link, next, &r->batches)
    {
        struct read_batch *b = batch_of(link);
        while (!list_empty(&b->reads)) {
            struct replica_read *rd = read_of(b->reads.next);
            if (rd->deadline_ms > r->now_ms) {
                break;
            }
            list_remove(&rd->link);
            r->stats.reads_failed++;
            rd->done(rd, ERR_TIMEOUT);
        }
        if (list_empty(&b->reads)) {
            batch_free(b);
        } else if (b->index == 0 &&
                   (!b->is_requested ||
                    r->now_ms - b->requested_ms >= READ_RETRY_MS)) {
            r->stats.reads_slow++;
            request_read_index(r, b);
        }
    }
}

/* Ends all reads that have no read index yet; an index remains valid when the
 * leader changes, but an early read is better repeated with the new leader.
 * ERR_CLOSED ends all reads. `done` may start a new read, which is not
 * affected. */
void replica_reads_fail(struct replica *r, int err)
{
    struct list unbatched;
    list_init(&unbatched);
    list_move_all(&unbatched, &r->new_reads);
    list_each(link, next, &r->batches)
    {
        struct read_batch *b = batch_of(link);
        if (b->index == 0 || err == ERR_CLOSED) {
            replica_reads_finish_all(&b->reads, err);
            batch_free(b);
        } else {
            replica_reads_finish_early(b, err);
        }
    }
    replica_reads_finish_all(&unbatched, err);
}

void replica_reads_repeat(struct replica *r)
{
    list_each(link, next, &r->batches)
    {
        struct read_batch *b = batch_of(link);
        if (b->index == 0) {
            request_read_index(r, b);
        }
    }
}
