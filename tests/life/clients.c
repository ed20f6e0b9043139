/* Clients that write a new key each, and read linearizably, through any host.
 */
#include <stdio.h>

#include "api/internal.h"
#include "life.h"

enum { PAUSE_MS_MAX = 500, REQUEST_BYTES_MAX = 256 };

struct write *clients_new_write(struct process *p)
{
    if (world.write_count == WRITES_MAX) {
        life_fail("the run has too many writes");
    }
    struct write *w = &world.writes[world.write_count++];
    w->process = p;
    w->sent_ms = world.now_ms;
    apply_out_init(&w->out);
    w->proposal.id = world.write_count;
    w->proposal.out = &w->out;
    return w;
}

/* The ids of a node's own requests begin with its member id. */
struct write *clients_write_of(uint64_t request_id)
{
    return request_id >= 1 && request_id <= world.write_count
               ? &world.writes[request_id - 1]
               : NULL;
}

size_t clients_value(uint64_t id, char ret[VALUE_SIZE])
{
    return (size_t)snprintf(ret, VALUE_SIZE, "<put %" PRIu64 ">", id);
}

void clients_propose(struct write *w, Pb__InternalRaftRequest *rq,
                     void (*done)(struct replica_proposal *p, int err))
{
    Pb__RequestHeader header = PB__REQUEST_HEADER__INIT;
    uint8_t bytes[REQUEST_BYTES_MAX];
    header.id = w->proposal.id;
    rq->header = &header;
    w->proposal.data =
        bytes_copy(slice_of(bytes, protobuf_c_message_pack(&rq->base, bytes)));
    rq->header = NULL;
    w->proposal.done = done;
    replica_propose(w->process->node->replica, &w->proposal);
}

static void clients_on_put(struct replica_proposal *p, int err)
{
    struct write *w = container_of(p, struct write, proposal);
    if (err || w->out.err) {
        return;
    }
    life_trace("%s acknowledges write %" PRIu64, w->process->host->name, p->id);
    w->acknowledged_ms = world.now_ms;
    w->history = checks_history(w->process->node);
    w->member_id = w->process->node->id;
    w->epoch = branches_epoch(w->process->node);
    w->revision = mvcc_revision(w->process->node->store.mvcc);
    w->is_durable = !w->process->is_writing;
    if (w->history) {
        w->history->acknowledged_ms = world.now_ms;
    }
}

struct reading {
    struct replica_read read;
    struct process *process;
    uint64_t began_ms;
};

static void clients_on_read(struct replica_read *rd, int err)
{
    struct reading *r = container_of(rd, struct reading, read);
    if (err == 0) {
        branches_check_read(r->process, r->began_ms);
    }
    free(r);
}

static bool clients_are_served(const struct process *p)
{
    const struct node *n = host_node(p->host);
    return n && !replica_is_learner(n->replica);
}

static void clients_write(void *ctx)
{
    struct process *p = ctx;
    if (!clients_are_served(p)) {
        return;
    }
    struct write *w = clients_new_write(p);
    Pb__InternalRaftRequest rq = PB__INTERNAL_RAFT_REQUEST__INIT;
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    char key[16], value[VALUE_SIZE];
    put.key.len = (size_t)snprintf(key, sizeof key, "%" PRIu64, w->proposal.id);
    put.key.data = (uint8_t *)key;
    put.value.len = clients_value(w->proposal.id, value);
    put.value.data = (uint8_t *)value;
    rq.put = &put;
    clients_propose(w, &rq, clients_on_put);
}

void clients_write_everywhere(void)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct process *p = world.hosts[i].process;
        if (p) {
            life_after(0, p, clients_write, p);
        }
    }
}

static void clients_send(void *ctx)
{
    struct process *p = ctx;
    const struct node *n = host_node(p->host);
    if ((clients_are_served(p) || (n && api_is_standby(n->api))) &&
        life_chance(40)) {
        struct reading *r = mem_alloc(sizeof *r);
        *r = (struct reading){{.done = clients_on_read}, p, world.now_ms};
        replica_read(p->node->replica, &r->read);
    } else {
        clients_write(p);
    }
}

static void clients_on_due(void *ctx)
{
    struct process *p = world.hosts[life_pick(world.host_count)].process;
    if (p) {
        life_after(0, p, clients_send, p);
    }
    life_after(1 + life_pick(PAUSE_MS_MAX), NULL, clients_on_due, NULL);
}

void clients_begin(void)
{
    clients_on_due(NULL);
}
