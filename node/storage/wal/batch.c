/* The loop thread's side of the log: encodes records into a batch and sends it
 * to the writer thread. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "wal/internal.h"

void wal_batch_free(struct wal_batch *b)
{
    buf_release(&b->records);
    buf_release(&b->conf);
    free(b);
}

void wal_batches_free(struct mail *first)
{
    while (first) {
        struct mail *next = first->next;
        wal_batch_free(container_of(first, struct wal_batch, mail));
        first = next;
    }
}

static struct wal_batch *batch_get(struct wal *w)
{
    if (w->spare == NULL) {
        w->spare = mailbox_take(&w->returned);
    }
    struct wal_batch *b;
    if (w->spare) {
        b = container_of(w->spare, struct wal_batch, mail);
        w->spare = b->mail.next;
        atomic_fetch_sub(&w->spare_count, 1);
    } else {
        b = mem_zalloc(sizeof *b);
        buf_init(&b->records,
                 (size_t)WAL_RECORD_SIZE_MAX + WAL_BATCH_BYTES_MAX);
        buf_init(&b->conf, WAL_CONF_SIZE_MAX);
    }
    assert(b->records.size == 0);
    b->has_conf = false;
    b->state_before = w->state;
    return b;
}

void wal_post(struct wal *w)
{
    struct wal_batch *b = w->building;
    if (b == NULL) {
        return;
    }
    assert(b->records.size > 0);
    assert(atomic_load(&w->posted) <= w->submitted);
    w->building = NULL;
    b->number = w->submitted;
    b->state_after = w->state;
    atomic_store(&w->posted, b->number);
    mailbox_post(&w->inbox, &b->mail);
}

static void wal_batch_add(struct wal *w, const struct wal_record *record)
{
    /* A batch guarantees the order of its records, not that they are written
     * atomically, so a large one can be split. */
    if (w->building && w->building->records.size > WAL_BATCH_BYTES_MAX) {
        wal_post(w);
    }
    if (w->building == NULL) {
        w->building = batch_get(w);
    }
    int err = wal_record_encode(&w->building->records, record, &w->state.chain);
    if (err < 0) {
        fputs("wal: a record exceeds the size limit\n", stderr);
        abort(); /* the caller's bug: requests have a far smaller limit */
    }
    wal_state_add(&w->state, record);
}

void wal_entry(struct wal *w, uint64_t term, uint64_t index, uint32_t type,
               struct slice data)
{
    assert(index > 0);
    wal_batch_add(w, &(struct wal_record){.type = WAL_ENTRY,
                                          .entry_type = type,
                                          .term = term,
                                          .index = index,
                                          .data = data});
}

void wal_hard_state(struct wal *w, uint64_t term, uint64_t vote,
                    uint64_t commit)
{
    wal_batch_add(w, &(struct wal_record){.type = WAL_HARD_STATE,
                                          .term = term,
                                          .vote = vote,
                                          .commit = commit});
}

void wal_snapshot(struct wal *w, uint64_t index, uint64_t term,
                  struct slice conf)
{
    assert(conf.size <= WAL_CONF_SIZE_MAX);
    wal_batch_add(w, &(struct wal_record){.type = WAL_SNAPSHOT,
                                          .term = term,
                                          .index = index,
                                          .data = conf});
    struct wal_batch *b = w->building;
    b->has_conf = true;
    buf_reset(&b->conf, WAL_CONF_SIZE_MAX);
    buf_append_slice(&b->conf, conf);
}

uint64_t wal_submit(struct wal *w, bool sync)
{
    if (w->building) {
        w->submitted++;
    }
    if (sync ||
        (w->building && w->building->records.size > WAL_UNSYNCED_BYTES_MAX)) {
        wal_post(w);
    }
    return w->submitted;
}

uint64_t wal_durable(struct wal *w)
{
    return atomic_load_explicit(&w->durable, memory_order_acquire);
}

void wal_wait(struct wal *w)
{
    enum { POLL_US = 200 };
    uint64_t number = atomic_load(&w->posted);
    if (w->config.no_thread && wal_durable(w) < number) {
        wal_run(w);
    }
    while (!w->config.no_thread && wal_durable(w) < number) {
        usleep(POLL_US);
    }
}

void wal_rotate(struct wal *w)
{
    wal_post(w); /* the open batch belongs to the old segment */
    struct wal_batch *b = mem_zalloc(sizeof *b);
    b->rotates = true;
    mailbox_post(&w->inbox, &b->mail);
}

void wal_release(struct wal *w, uint64_t index)
{
    struct wal_batch *b = mem_zalloc(sizeof *b);
    b->releases = true;
    b->release_index = index;
    mailbox_post(&w->inbox, &b->mail);
}
