/*
 * Times at which the last entries were written to the log and synced, from
 * which api explains slow requests. There is one record for each pass of the
 * loop.
 */
#include <stdlib.h>

#include "measures.h"
#include "metrics.h"

enum { RECORDS = 1024 };

struct record {
    uint64_t last_index;
    uint64_t sequence; /* sequence number of the write, see wal_submit() */
    uint64_t written_ms;
    /* 0: not synced here yet, but a majority may have the entry */
    uint64_t synced_ms;
};

struct node_log_times {
    uint64_t count, synced_count; /* since the start */
    struct record records[RECORDS];
};

void node_log_written(struct node *n, const struct raft_ready *ready,
                      uint64_t sequence)
{
    struct node_log_times *t = n->metrics.measures->log_times;
    if (ready->entry_count == 0) {
        return;
    }
    if (t == NULL) {
        t = n->metrics.measures->log_times = mem_zalloc(sizeof *t);
    }
    t->records[t->count++ % RECORDS] = (struct record){
        .last_index = ready->entries[ready->entry_count - 1].index,
        .sequence = sequence,
        .written_ms = loop_now_ms(n->loop),
    };
}

void node_log_synced(struct node *n, uint64_t sequence)
{
    struct node_log_times *t = n->metrics.measures->log_times;
    if (t == NULL) {
        return;
    }
    if (t->count - t->synced_count > RECORDS) {
        t->synced_count = t->count - RECORDS;
    }
    for (; t->synced_count < t->count; t->synced_count++) {
        struct record *r = &t->records[t->synced_count % RECORDS];
        if (r->sequence > sequence) {
            return;
        }
        r->synced_ms = loop_now_ms(n->loop);
    }
}

void node_log_times(void *ctx, uint64_t index, uint64_t *ret_written_ms,
                    uint64_t *ret_synced_ms)
{
    const struct node *n = ctx;
    const struct node_log_times *t = n->metrics.measures->log_times;
    uint64_t oldest = t && t->count > RECORDS ? t->count - RECORDS : 0;
    for (uint64_t i = t ? t->count : 0; i > oldest; i--) {
        const struct record *r = &t->records[(i - 1) % RECORDS];
        if (r->last_index < index) {
            return;
        }
        *ret_written_ms = r->written_ms;
        *ret_synced_ms = r->synced_ms;
    }
}
