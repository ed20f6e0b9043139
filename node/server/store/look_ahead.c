/*
 * Prefetches pages of the store. A put needs the previous version of its key,
 * and if the store is larger than memory, that page may have to be read from
 * the disk. So, while entries are written to the log, other threads look up
 * their keys. When the entries are applied, the pages are in memory, and the
 * loop thread seldom blocks.
 *
 * The look-ups make a put a third more expensive. So they are made only for
 * some seconds after a tick with several waits for a page; a single one may be
 * for the program's own code.
 */
#include <sys/resource.h>

#include "apply/apply.h"
#include "look_ahead.h"
#include "server/member/node.h"
#include "server/member/parts.h"

enum {
    TICK_FAULTS_MIN = 4,
    ACTIVE_TICKS =
        100, /* ticks of prefetching after TICK_FAULTS_MIN page faults */
    KEYS_BYTES = 256 << 10, /* queued for a thread; more keys are skipped */
};

/* Major page faults of the calling thread. */
static uint64_t look_ahead_page_faults(void)
{
    struct rusage used;
    return getrusage(RUSAGE_THREAD, &used) == 0 ? (uint64_t)used.ru_majflt : 0;
}

void node_look_ahead_tick(struct node *n)
{
    struct node_look_ahead *a = &n->look_ahead;
    uint64_t faults = look_ahead_page_faults() + a->pool_page_faults;
    a->left_ticks = faults >= a->page_faults + TICK_FAULTS_MIN
                        ? ACTIVE_TICKS
                        : a->left_ticks - (a->left_ticks > 0);
    a->page_faults = faults;
}

/* ---- on threads of the pool ---- */
static void look_ahead_work(void *ctx)
{
    struct node_prefetcher *l = ctx;
    struct mvcc *store = mvcc_view_store(l->view);
    struct slice rest = buf_slice(&l->keys);
    uint64_t size, faults = look_ahead_page_faults();
    while (varint_take(&rest, &size)) {
        struct mvcc_stat unused; /* applying the entry reports errors */
        (void)mvcc_stat(store, slice_of(rest.data, size), &unused);
        rest = slice_from(rest, size);
    }
    l->page_faults = look_ahead_page_faults() - faults;
    mvcc_view_free(l->view);
}

/* ---- on the loop thread ---- */
static void look_ahead_done(void *ctx);

static void look_ahead_start(struct node_prefetcher *l)
{
    struct node *n = l->node;
    uint32_t thread =
        KVDB_THREAD_AHEAD + (uint32_t)(l - n->look_ahead.prefetchers);
    if (l->is_busy || l->queued.size == 0 || n->store.mvcc == NULL) {
        return;
    }
    struct buf keys = l->queued;
    l->queued = l->keys;
    l->queued.size = 0;
    l->keys = keys;
    l->view = mvcc_view_of_history(n->store.mvcc, &l->arena, thread, NULL);
    if (l->view) {
        l->is_busy = true;
        loop_offload(n->loop, look_ahead_work, look_ahead_done, l);
    }
}

static void look_ahead_done(void *ctx)
{
    struct node_prefetcher *l = ctx;
    l->is_busy = false;
    l->node->look_ahead.pool_page_faults += l->page_faults;
    arena_reset(&l->arena);
    look_ahead_start(l);
}

static void look_ahead_add(void *ctx, struct slice key)
{
    struct node *n = ctx;
    struct node_look_ahead *a = &n->look_ahead;
    if (mvcc_in_delta(n->store.mvcc, key, INT64_MAX)) {
        return;
    }
    struct buf *to = &a->prefetchers[a->next++ % NODE_PREFETCHERS].queued;
    if (buf_reserve(to, VARINT_SIZE_MAX + key.size) == 0) {
        uint8_t *end = varint_put(to->data + to->size, key.size);
        to->size = (size_t)(proto_copy(end, key) - to->data);
    }
}

void node_look_ahead(struct node *n, const struct raft_ready *ready)
{
    struct node_look_ahead *a = &n->look_ahead;
    if (a->left_ticks == 0 || n->store.mvcc == NULL) {
        return;
    }
    for (uint64_t i = 0; i < ready->entry_count; i++) {
        const struct raft_entry *e = &ready->entries[i];
        if (e->type == RAFT_ENTRY_NORMAL && e->data) {
            apply_each_key(n->store.apply, bytes_slice(e->data), look_ahead_add,
                           n);
        }
    }
    for (int i = 0; i < NODE_PREFETCHERS; i++) {
        look_ahead_start(&a->prefetchers[i]);
    }
}

void node_look_ahead_new(struct node *n)
{
    n->look_ahead.page_faults = look_ahead_page_faults();
    for (int i = 0; i < NODE_PREFETCHERS; i++) {
        struct node_prefetcher *l = &n->look_ahead.prefetchers[i];
        l->node = n;
        arena_init(&l->arena);
        buf_init(&l->keys, KEYS_BYTES);
        buf_init(&l->queued, KEYS_BYTES);
    }
}
