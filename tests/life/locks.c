/*
 * Two clients compete for a lock: a key with a lease, which is created only if
 * it does not exist. The holder renews the lease through any host, and at some
 * time stops. It relies on the lock until a TTL after it has sent the last
 * renewal that succeeded, and nobody else may get the lock before that.
 */
#include "life.h"
#include "server/peers/forward.h"

enum { CLIENTS = 2, TTL_S = 8, PAUSE_MS = 3 * SECOND };

static struct contender {
    struct write *request; /* the last grant or attempt */
    int64_t lease;         /* 0: it has none */
    uint64_t renewed_ms;   /* when the last successful renewal was sent */
    /* The history that has granted the lease. A recovery copies it to another
     * one, where it expires at another time. */
    struct known_history *history;
    bool holds;
    struct acknowledgement {
        uint64_t epoch, at_ms;
    } locked, renewed;
} contenders[CLIENTS];

struct renewing {
    struct replica_read read;
    struct contender *contender;
    struct process *process;
    int64_t lease;
    uint64_t sent_ms;
};

static bool locks_has_lease(const struct contender *c)
{
    return c->lease && world.now_ms < c->renewed_ms + TTL_S * SECOND;
}

/* The contender that still waits for this request; NULL: none. */
static struct contender *locks_find(const struct replica_proposal *p, int err)
{
    for (uint32_t i = 0; err == 0 && i < CLIENTS; i++) {
        const struct write *w = contenders[i].request;
        if (w && &w->proposal == p && w->out.err == 0) {
            return &contenders[i];
        }
    }
    return NULL;
}

static void locks_on_attempt(struct replica_proposal *p, int err)
{
    struct contender *c = locks_find(p, err);
    struct node *n = world.running->node;
    struct mvcc_kv kv;
    if (c == NULL || mvcc_get(n->store.mvcc, slice_str("lock"), &kv) != 0 ||
        kv.lease != c->lease || checks_history(n) != c->history) {
        return;
    }
    c->holds = c->history != NULL;
    const struct contender *other = &contenders[c == contenders];
    c->locked = (struct acknowledgement){branches_epoch(n), world.now_ms};
    /* The response may arrive after the client's own lease has run out. */
    if (c->holds && other->holds && other->history == c->history &&
        locks_has_lease(c) && locks_has_lease(other) &&
        branches_must_have(n, c->history, other->locked.epoch,
                           other->locked.at_ms) &&
        branches_must_have(n, c->history, other->renewed.epoch,
                           other->renewed.at_ms)) {
        life_fail("two clients hold the lock");
    }
}

static void locks_on_granted(struct replica_proposal *p, int err)
{
    struct contender *c = locks_find(p, err);
    if (c) {
        c->lease = (int64_t)p->id;
        c->history = checks_history(world.running->node);
        c->renewed_ms = c->request->sent_ms;
        c->renewed = (struct acknowledgement){
            branches_epoch(world.running->node), world.now_ms};
    }
}

static void locks_attempt(struct contender *c)
{
    static uint8_t key[] = "lock";
    Pb__InternalRaftRequest rq = PB__INTERNAL_RAFT_REQUEST__INIT;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    Pb__Compare absent = PB__COMPARE__INIT, *compares = &absent;
    Pb__RequestOp op = PB__REQUEST_OP__INIT, *ops = &op;
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    absent.key = put.key = (ProtobufCBinaryData){sizeof key - 1, key};
    absent.target_union_case = PB__COMPARE__TARGET_UNION_VERSION;
    put.lease = c->lease;
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    txn.compare = &compares;
    txn.success = &ops;
    txn.n_compare = txn.n_success = 1;
    rq.txn = &txn;
    c->request = clients_new_write(world.running);
    clients_propose(c->request, &rq, locks_on_attempt);
}

static void locks_on_renewed(void *ctx, int err, int64_t ttl_s)
{
    struct renewing *r = ctx;
    struct contender *c = r->contender;
    struct node *n = host_node(r->process->host);
    if (err == 0 && ttl_s > 0 && c->lease == r->lease && n &&
        r->sent_ms > c->renewed_ms && c->history == checks_history(n)) {
        c->renewed_ms = r->sent_ms;
        c->renewed = (struct acknowledgement){branches_epoch(n), world.now_ms};
    }
}

static void locks_on_batch(void *ctx, const int64_t *ttls_s)
{
    locks_on_renewed(ctx, 0, ttls_s ? ttls_s[0] : 0);
}

/* The leader renews after a read index, as api/lease/keepalive.c does. */
static void locks_on_leading(struct replica_read *rd, int err)
{
    struct renewing *r = container_of(rd, struct renewing, read);
    int64_t ttl_s = 0;
    err = err ? err : api_renew(r->process->node->api, r->lease, &ttl_s);
    locks_on_renewed(r, err, ttl_s);
}

static bool locks_may_pass(struct replica_read *rd, uint64_t index)
{
    const struct renewing *r = container_of(rd, struct renewing, read);
    return api_lease_is_settled(r->process->node->api, r->lease, index);
}

static void locks_act(void *ctx)
{
    struct contender *c = ctx;
    struct node *n = host_node(world.running->host);
    if (n == NULL || replica_is_learner(n->replica)) {
        return;
    }
    if (!locks_has_lease(c) || life_chance(10)) {
        Pb__InternalRaftRequest rq = PB__INTERNAL_RAFT_REQUEST__INIT;
        Pb__LeaseGrantRequest grant = PB__LEASE_GRANT_REQUEST__INIT;
        *c = (struct contender){.request = clients_new_write(world.running)};
        grant.id = (int64_t)c->request->proposal.id;
        grant.ttl = TTL_S;
        rq.lease_grant = &grant;
        clients_propose(c->request, &rq, locks_on_granted);
        return;
    }
    struct renewing *r = mem_alloc(sizeof *r);
    *r = (struct renewing){
        {.done = locks_on_leading}, c, world.running, c->lease, world.now_ms};
    if (lease_is_primary(n->store.lessor)) {
        replica_read_early(n->replica, &r->read, locks_may_pass);
    } else if (world.now_ms % 2) {
        node_forward_keepalives(n, &r->lease, 1, locks_on_batch, r);
    } else {
        node_forward_keepalive(n, c->lease, locks_on_renewed, r);
    }
    if (!c->holds) {
        locks_attempt(c);
    }
}

static void locks_on_due(void *ctx)
{
    struct process *p = world.hosts[life_pick(world.host_count)].process;
    if (p) {
        life_after(0, p, locks_act, ctx);
    }
    life_after(PAUSE_MS / 2 + life_pick(PAUSE_MS), NULL, locks_on_due, ctx);
}

void locks_begin(void)
{
    for (uint32_t i = 0; i < CLIENTS; i++) {
        locks_on_due(&contenders[i]);
    }
}
