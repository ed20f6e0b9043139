/*
 * Returns freed memory to the system when the member is idle, on a thread of
 * the pool. Under load the heap keeps it: returning memory and requesting it
 * again for each response costs more than the response itself. Allocations
 * block while memory is returned (4 ms for 50 MiB, measured), so under load
 * this is done every BUSY_TICKS_MAX intervals only, and not while a member with
 * ample memory divides its time among tenants. Near the memory limit,
 * base/heap.h does not wait for this.
 */
#include "base/heap.h"
#include "resources.h"
#include "server/member/node.h"

enum {
    /* less work than this in an interval counts as idle */
    IDLE_WORK_MAX = 1000,
    /* busy intervals until memory is returned nevertheless */
    BUSY_TICKS_MAX = 5,
    /* The limit for unread responses with 4 GiB of memory. */
    AMPLE_UNREAD_BYTES = 512 << 20,
};

struct node_trim {
    bool is_busy;
    uint32_t busy_ticks;   /* consecutive */
    uint64_t work_seen;    /* memory_work_count() at the last tick */
    uint64_t work_trimmed; /* the same at the last trim */
};

/* A counter that grows with all work that frees memory. */
static uint64_t memory_work_count(const struct node *n)
{
    struct grpc_server_stats calls;
    struct kvdb_stats store;
    grpc_server_get_stats(n->grpc, &calls);
    kvdb_get_stats(n->store.db, &store);
    return calls.messages_received + calls.messages_sent + calls.closed_count +
           store.commit_count + mvcc_applied_index(n->store.mvcc) +
           loop_closed_count(n->loop);
}

static void memory_work(void *ctx)
{
    heap_trim();
}

static void memory_done(void *ctx)
{
    struct node *n = ctx;
    n->trim->is_busy = false;
}

void node_trim_memory(struct node *n)
{
    if (n->trim == NULL) {
        n->trim = mem_zalloc(sizeof *n->trim);
    }
    struct node_trim *t = n->trim;
    uint64_t now = memory_work_count(n);
    bool is_idle = now - t->work_seen <= IDLE_WORK_MAX;
    t->work_seen = now;
    if (t->is_busy || now == t->work_trimmed) {
        return;
    }
    if (!is_idle && (++t->busy_ticks < BUSY_TICKS_MAX ||
                     (api_saturation(n->api) != API_RELAXED &&
                      n->budget.unit > AMPLE_UNREAD_BYTES))) {
        return;
    }
    t->busy_ticks = 0;
    t->work_trimmed = now;
    t->is_busy = true;
    loop_offload(n->loop, memory_work, memory_done, n);
}

/* A long log saves a restarted follower a snapshot, but on a small node it
 * takes a quarter of the memory. */
void node_fit_log(struct node *n)
{
    enum { CAP_BYTES_MIN = 16 << 20, SHORT_MS = 10000 };
    const struct memory_budget *budget = &n->budget;
    uint64_t now_ms = loop_now_ms(n->loop);
    int64_t wanted = budget->unit / 2 * 3;
    if (budget->measure == NULL || budget->unit >= 2 * NODE_LOG_BYTES_MAX) {
        return;
    }
    if (budget->measure(wanted) < wanted) {
        n->short_log_until_ms = now_ms + SHORT_MS;
    }
    bool is_capped = now_ms < n->short_log_until_ms || n->members.count == 1;
    uint64_t cap = budget->unit > CAP_BYTES_MIN || n->members.count == 1
                       ? (uint64_t)budget->unit
                       : CAP_BYTES_MIN;
    raft_cap_log(replica_raft(n->replica), is_capped ? cap : 0);
}
