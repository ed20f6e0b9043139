/* The Election service, except Observe. The leader is the creator of the oldest
 * key under the name; the key's value is what the leader has proclaimed. */
#include "proto/election.pb-c.h"
#include "session.h"

/* ---- "if the key is still the one created at rev, then" ---- */
struct election_call {
    struct api_session session;
    const Pbe__LeaderKey *leader; /* from the request */
};

static const struct election_call *election_of(struct api_session *s)
{
    return container_of(s, struct election_call, session);
}

static void if_leader(struct api_session *s, const Pbe__LeaderKey *leader,
                      Pb__RequestOp *then, uint64_t cost,
                      void (*proceed)(struct api_call *c))
{
    Pb__Compare mine = PB__COMPARE__INIT;
    mine.target = PB__COMPARE__COMPARE_TARGET__CREATE;
    mine.target_union_case = PB__COMPARE__TARGET_UNION_CREATE_REVISION;
    mine.create_revision = leader->rev;
    mine.key = leader->key;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.compare = (Pb__Compare *[]){&mine};
    txn.success = &then;
    txn.n_compare = txn.n_success = 1;
    api_session_txn(s, &txn, cost, proceed);
}

static void put_if_leader(struct api_session *s, const Pbe__LeaderKey *leader,
                          void (*proceed)(struct api_call *c))
{
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = leader->key;
    put.value = proto_binary(s->value);
    put.lease = s->lease;
    Pb__RequestOp then = PB__REQUEST_OP__INIT;
    then.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    then.request_put = &put;
    if_leader(s, leader, &then,
              apply_cost_put(proto_slice(leader->key), s->value), proceed);
}

/* ---- Campaign ---- */
static void election_won(struct api_session *s)
{
    Pb__ResponseHeader header;
    api_header_pb(s->base.api, s->header_revision, &header);
    Pbe__LeaderKey leader = PBE__LEADER_KEY__INIT;
    leader.name = proto_binary(s->name);
    leader.key = proto_binary(s->key);
    leader.rev = s->create_revision;
    leader.lease = s->lease;
    Pbe__CampaignResponse r = PBE__CAMPAIGN_RESPONSE__INIT;
    r.header = &header;
    r.leader = &leader;
    s->queued = false;
    grpc_reply(s->base.call, &r.base);
}

static void api_election_in_queue(struct api_session *s)
{
    api_session_wait(s, API_ELECTION_NOT_LEADER, election_won);
}

static void api_election_campaign(struct api_session *s)
{
    api_session_enter(s, api_election_in_queue);
}

void api_campaign(struct grpc_call *call, struct slice message)
{
    const Pbe__CampaignRequest *q =
        grpc_unpack(call, &pbe__campaign_request__descriptor, message);
    struct api_session *s = q ? api_session_new(call, sizeof *s) : NULL;
    if (s) {
        s->name = proto_slice(q->name);
        s->value = proto_slice(q->value);
        api_session_begin(s, q->lease, api_election_campaign);
    }
}

/* ---- Proclaim and Resign ---- */
static void election_begin(struct grpc_call *call, const Pbe__LeaderKey *leader,
                           struct slice value,
                           void (*next)(struct api_session *s))
{
    struct election_call *e = api_session_new(call, sizeof *e);
    if (e == NULL) {
        return;
    }
    if (!leader) {
        api_session_fail(&e->session.base, API_LEADER_MISSING);
        return;
    }
    e->leader = leader;
    e->session.value = value;
    api_session_begin(&e->session, leader->lease, next);
}

static void proclaimed(struct api_call *c)
{
    if (api_txn_succeeded(c)) {
        api_session_respond_header(c);
    } else {
        api_session_fail(c, API_ELECTION_NOT_LEADER);
    }
}

static void proclaim(struct api_session *s)
{
    put_if_leader(s, election_of(s)->leader, proclaimed);
}

void api_proclaim(struct grpc_call *call, struct slice message)
{
    const Pbe__ProclaimRequest *q =
        grpc_unpack(call, &pbe__proclaim_request__descriptor, message);
    if (q) {
        election_begin(call, q->leader, proto_slice(q->value), proclaim);
    }
}

static void resign(struct api_session *s)
{
    const Pbe__LeaderKey *leader = election_of(s)->leader;
    Pb__DeleteRangeRequest del = PB__DELETE_RANGE_REQUEST__INIT;
    del.key = leader->key;
    Pb__RequestOp then = PB__REQUEST_OP__INIT;
    then.request_case = PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    then.request_delete_range = &del;
    if_leader(s, leader, &then, 0, api_session_respond_header);
}

void api_resign(struct grpc_call *call, struct slice message)
{
    const Pbe__ResignRequest *q =
        grpc_unpack(call, &pbe__resign_request__descriptor, message);
    if (q) {
        election_begin(call, q->leader, (struct slice){NULL, 0}, resign);
    }
}

/* ---- Leader ---- */
static void election_answer_leader(struct api_call *c)
{
    struct mvcc_kv kv;
    struct slice prefix = api_session_of(c)->prefix;
    int err = api_session_may_read(c->api, c->call, prefix);
    err = err ? err : api_session_find(c->api, prefix, INT64_MAX, true, &kv);
    if (err) {
        api_session_fail(c, err == ERR_KEY_NOT_FOUND ? API_ELECTION_NO_LEADER
                                                     : err);
        return;
    }
    if (!api_call_reserve_response(c, kv.encoded.size,
                                   election_answer_leader)) {
        return;
    }
    struct buf *body = &c->api->scratch;
    buf_reset(body, API_SCRATCH_KEEP);
    err = proto_add_message(body, LEADER_RESPONSE_KV, kv.encoded);
    if (err) {
        api_session_fail(c, err);
    } else {
        api_respond(c->api, c->call, mvcc_revision(*c->api->mvcc),
                    buf_slice(body));
    }
}

void api_leader(struct grpc_call *call, struct slice message)
{
    const Pbe__LeaderRequest *q =
        grpc_unpack(call, &pbe__leader_request__descriptor, message);
    struct api_session *s = q ? api_session_new(call, sizeof *s) : NULL;
    if (s) {
        s->prefix =
            api_session_prefix(grpc_call_arena(call), proto_slice(q->name));
        api_read(&s->base, election_answer_leader);
    }
}
