/* Requests between hosts: HTTP, snapshots, and the gRPC call with which a new
 * host has itself added. */
#include <fcntl.h>
#include <unistd.h>

#include "api/internal.h"
#include "base/file.h"
#include "net.h"
#include "server/peers/fetch.h"
#include "server/start/boot.h"
#include "server/start/form.h"
#include "server/survey/survey.h"

enum {
    CALL_TIMEOUT_MS = 10 * SECOND,
    HANDSHAKES = 2, /* round trips of TCP and TLS */
};

struct peer_exchange {
    struct identity from;
    char *method, *path;
    struct buf body;
    bool is_over;
    uint64_t timeout_ms;
    int err, status;
    char cluster_id[24];
    peer_fetch_done *done;
    void *ctx;
};

struct peer_request {
    struct peer_exchange *exchange;
};

static void net_on_answer(void *ctx)
{
    struct peer_exchange *x = ctx;
    if (!x->is_over) {
        x->is_over = true;
        x->done(x->ctx, x->err, x->status, x->cluster_id, buf_slice(&x->body));
    }
}

static void net_on_timeout(void *ctx)
{
    struct peer_exchange *x = ctx;
    if (!x->is_over) {
        x->is_over = true;
        x->done(x->ctx, ERR_TIMEOUT, 0, "", slice_str(""));
    }
}

static struct peer_exchange *net_new_exchange(uint64_t timeout_ms,
                                              peer_fetch_done *done, void *ctx)
{
    struct peer_exchange *x = mem_alloc(sizeof *x);
    *x = (struct peer_exchange){.from.process = world.running,
                                .body = BUF_INIT(64 << 20),
                                .done = done,
                                .ctx = ctx};
    x->timeout_ms = timeout_ms;
    return x;
}

/* Calls `arrived` on the loop of the host, or fails as a connection does. */
static void net_send_request(struct peer_exchange *x, struct host *to,
                             void (*arrived)(void *ctx), void *ctx)
{
    struct host *self = world.running->host;
    uint64_t round_trip_ms = to ? slowness_round_trip_ms(self, to) : 0;
    bool is_lost =
        to && (!net_is_up(self, to) || round_trip_ms >= x->timeout_ms);
    uint64_t handshakes_ms = is_lost ? 0 : HANDSHAKES * round_trip_ms;
    life_after(handshakes_ms + x->timeout_ms, world.running, net_on_timeout, x);
    if (is_lost) {
        return;
    }
    if (net_listener_of(to)) {
        life_after(handshakes_ms + net_delay_ms(self, to), to->process, arrived,
                   ctx);
    } else {
        x->err = ERR_REFUSED;
        life_after(1, world.running, net_on_answer, x);
    }
}

static struct peer_request *net_new_request(struct peer_exchange *x)
{
    return mem_dup(&(struct peer_request){x}, sizeof(struct peer_request));
}

REPLACES(peer_answer);
void __wrap_peer_answer(struct peer_request *rq, int status,
                        const char *content_type, struct slice body)
{
    struct peer_exchange *x = rq->exchange;
    struct process *self = world.running;
    free(rq);
    x->status = status;
    x->body = (struct buf)BUF_INIT(64 << 20);
    buf_append_slice(&x->body, body);
    snprintf(x->cluster_id, sizeof x->cluster_id, "%" PRIx64,
             self->peers ? self->peers->config.cluster_id : 0);
    if (net_is_up(self->host, x->from.process->host)) {
        life_after(net_delay_ms(self->host, x->from.process->host),
                   x->from.process, net_on_answer, x);
    }
}

REPLACES(peer_request_authorization);
const char *__wrap_peer_request_authorization(const struct peer_request *rq)
{
    return "";
}

static void net_on_request(void *ctx)
{
    struct peer_exchange *x = ctx;
    struct peers *peers = world.running->peers;
    if (peers == NULL) {
        return;
    }
    const struct peer_callbacks *c = &peers->config.callbacks;
    struct peer_request *rq = net_new_request(x);
    bool is_members = strcmp(x->path, "/members") == 0;
    if (is_members || strcmp(x->path, "/version") == 0) {
        struct buf json = BUF_INIT(1 << 20);
        if (!c->called) {
            (is_members ? c->members_json : c->version_json)(c->ctx, &json);
        }
        peer_answer(rq, c->called ? 404 : 200, NULL, buf_slice(&json));
        buf_release(&json);
        return;
    }
    int status = strcmp(x->path, PEER_HOST_PATH) == 0
                     ? 200
                     : net_check_history(peers, &x->from);
    if (status == 200) {
        c->request(c->ctx, x->method, x->path, buf_slice(&x->body), rq);
    } else {
        peer_answer_text(rq, status, "history ID mismatch\n");
    }
}

REPLACES(peer_fetch);
struct peer_exchange *__wrap_peer_fetch(struct loop *l, struct peer_pool *pool,
                                        const struct url *url, struct tls *tls,
                                        const char *method, const char *path,
                                        const char *content_type,
                                        struct slice body, uint64_t timeout_ms,
                                        peer_fetch_done *done, void *ctx)
{
    struct peer_exchange *x = net_new_exchange(timeout_ms, done, ctx);
    x->method = mem_strdup(method);
    x->path = mem_strdup(path);
    buf_append_slice(&x->body, body);
    net_send_request(x, net_host_of(url->text), net_on_request, x);
    return x;
}

REPLACES(peer_fetch_field);
int __wrap_peer_fetch_field(struct peer_exchange *x, const char *name,
                            const char *value)
{
    if (strcmp(name, PEER_FROM_FIELD) == 0) {
        x->from.id = strtoull(value, NULL, 16);
    } else if (strcmp(name, PEER_HISTORY_FIELD) == 0) {
        snprintf(x->from.history, sizeof x->from.history, "%s", value);
    }
    return 0;
}

REPLACES(peer_fetch_cancel);
void __wrap_peer_fetch_cancel(struct peer_exchange *x)
{
    if (x) {
        x->is_over = true;
    }
}

/* ---- snapshots ---- */

struct transfer {
    struct peer_exchange *exchange;
    struct peers *peers;
    struct raft_message message;
    uint64_t to;
    struct buf bytes;
};

static void net_on_snapshot(void *ctx)
{
    static uint32_t count;
    struct transfer *t = ctx;
    struct peers *peers = world.running->peers;
    struct peer_request *rq = net_new_request(t->exchange);
    int status = net_check_sender(&t->exchange->from, t->to);
    if (status != 200) {
        peer_answer_text(rq, status, "");
        return;
    }
    char *path =
        mem_printf("%s/tmp%" PRIu32, peers->config.snapshot_dir, count++);
    if (file_put(path, buf_slice(&t->bytes)) != 0) {
        life_fail("a snapshot cannot be written to %s", path);
    }
    peers->config.callbacks.snapshot(peers->config.callbacks.ctx, &t->message,
                                     path, t->bytes.size, rq);
}

static void net_on_snapshot_sent(void *ctx, int err, int status,
                                 const char *cluster_id, struct slice body)
{
    const struct transfer *t = ctx;
    const struct peer_callbacks *c = &t->peers->config.callbacks;
    c->snapshot_sent(c->ctx, t->to, status == 204);
}

static int net_append_snapshot(void *ctx, struct slice bytes)
{
    return buf_append_slice(ctx, bytes);
}

REPLACES(peer_send_snapshot);
void __wrap_peer_send_snapshot(struct peers *peers, struct raft_message *m,
                               const struct snapshot_source *source,
                               uint64_t snapshot_bytes,
                               void (*closed)(void *ctx), void *ctx)
{
    struct transfer *t = mem_alloc(sizeof *t);
    const struct peer *p = net_find(peers, m->to);
    *t = (struct transfer){
        net_new_exchange(CALL_TIMEOUT_MS, net_on_snapshot_sent, t), peers, *m,
        m->to, BUF_INIT(64 << 20)};
    const struct snapshot_sink sink = {net_append_snapshot, &t->bytes};
    if (snapshot_write(source, snapshot_bytes, &sink) != 0) {
        life_fail("a snapshot cannot be encoded");
    }
    t->exchange->from = net_identity(peers);
    net_send_request(t->exchange, p ? net_host_of(p->url) : NULL,
                     net_on_snapshot, t);
    life_after(1, world.running, closed, ctx);
}

/* ---- MemberAdd, as api_member_add() executes it ---- */

struct addition {
    struct peer_exchange *exchange;
    struct node *caller;
    struct member_change change;
    struct replica_proposal proposal;
    struct apply_out out;
};

static void net_on_added(struct replica_proposal *p, int err)
{
    struct addition *a = container_of(p, struct addition, proposal);
    struct buf json = BUF_INIT(1 << 20);
    if (err == 0) {
        members_to_json(&world.running->node->members, &json);
    }
    peer_answer(net_new_request(a->exchange), err || a->out.err ? 500 : 200,
                NULL, buf_slice(&json));
}

static void net_on_add(void *ctx)
{
    struct addition *a = ctx;
    struct node *n = host_node(world.running->host);
    a->change.member.id = api_new_member_id(&a->change.member);
    if (n == NULL || replica_is_learner(n->replica) ||
        (a->change.member.is_standby &&
         node_survey_check_standbys(n, &(struct buf)BUF_INIT(1024)) != 0) ||
        api_check_strict(n->api, &a->change) != 0) {
        peer_answer_text(net_new_request(a->exchange), 503, "");
        return;
    }
    a->proposal =
        (struct replica_proposal){.out = &a->out, .done = net_on_added};
    api_propose_change(n->api, &a->change, &a->proposal);
}

static void net_on_add_answered(void *ctx, int err, int status,
                                const char *cluster_id, struct slice body)
{
    const struct addition *a = ctx;
    loop_stop(a->caller->loop);
}

REPLACES(boot_call);
ProtobufCMessage *
__wrap_boot_call(struct node *n, const struct boot_client *client,
                 const struct net_address *to, bool uses_tls, const char *path,
                 const ProtobufCMessage *request,
                 const ProtobufCMessageDescriptor *type, struct buf *why)
{
    struct addition *a = mem_zalloc(sizeof *a);
    struct members ms;
    if (type != &pb__member_add_response__descriptor) {
        return NULL; /* MemberRemove is only for clusters of etcds */
    }
    a->caller = n;
    char **url = mem_dup(&world.running->host->url, sizeof *url);
    a->change = (struct member_change){
        .type = RAFT_CONF_ADD_LEARNER,
        .member = {.name = "",
                   .peer_urls = url,
                   .peer_url_count = 1,
                   .is_standby =
                       ((const Pb__MemberAddRequest *)request)->n_standbyurls}};
    a->exchange = net_new_exchange(CALL_TIMEOUT_MS, net_on_add_answered, a);
    net_send_request(a->exchange,
                     net_host_of(mem_printf("http://%s:2380", to->host)),
                     net_on_add, a);
    boot_run_loop(n);
    if (a->exchange->status != 200 ||
        members_from_json(buf_slice(&a->exchange->body), &ms) != 0) {
        return NULL;
    }
    Pb__ResponseHeader header = PB__RESPONSE_HEADER__INIT;
    Pb__MemberAddResponse r = PB__MEMBER_ADD_RESPONSE__INIT;
    Pb__Member members[MEMBERS_MAX], *list[MEMBERS_MAX];
    header.cluster_id = strtoull(a->exchange->cluster_id, NULL, 16);
    r.header = &header;
    r.members = list;
    r.n_members = ms.count;
    for (uint32_t i = 0; i < ms.count; i++) {
        const struct member *m = &ms.list[i];
        pb__member__init(list[i] = &members[i]);
        members[i].id = m->id;
        members[i].name = m->name;
        members[i].peerurls = m->peer_urls;
        members[i].n_peerurls = m->peer_url_count;
        members[i].clienturls = m->client_urls;
        members[i].n_clienturls = m->client_url_count;
        members[i].islearner = m->is_learner;
        members[i].isstandby = m->is_standby;
        r.member = m->id == a->change.member.id ? list[i] : r.member;
    }
    uint8_t bytes[1 << 14];
    return protobuf_c_message_unpack(
        type, NULL, protobuf_c_message_pack(&r.base, bytes), bytes);
}
