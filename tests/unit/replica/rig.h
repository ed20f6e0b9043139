/* One replica with a real Raft core, and callbacks that only record their
 * calls. */
#ifndef TESTS_UNIT_REPLICA_RIG_H
#define TESTS_UNIT_REPLICA_RIG_H

#include <stdlib.h>

#include "../test.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "replica/replica.h"

enum { SELF = 1, OTHER = 2, THIRD = 3, TICK_MS = 100, TIMEOUT_MS = 7000 };

static struct {
    struct replica *r;
    uint64_t now_ms;
    uint64_t written; /* sequence of the last write */
    uint64_t applied_index;
    uint32_t apply_count;
    uint32_t apply_count_max; /* 0: no limit */
    uint32_t conf_change_count;
    struct replica_proposal *last_applied;
    uint32_t sent_count;
    enum raft_message_type sent[64];
    uint64_t sent_index[64];
    struct raft_snapshot_meta installing;
    struct bytes *read_index; /* request data of the last MSG_READ_INDEX */
    struct raft_witness_request witness; /* the last request */
} rig;

static inline uint64_t on_persist(void *ctx, const struct raft_ready *ready)
{
    return ++rig.written;
}

static inline void on_send(void *ctx, struct raft_message *messages,
                           uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (rig.sent_count < 64) {
            rig.sent[rig.sent_count] = messages[i].type;
            rig.sent_index[rig.sent_count++] = messages[i].index;
        }
        if (messages[i].type == RAFT_MSG_READ_INDEX) {
            bytes_unref(rig.read_index);
            rig.read_index = bytes_ref(messages[i].entries[0].data);
        }
        raft_message_release(&messages[i]);
    }
}

static inline void on_apply(void *ctx, const struct raft_entry *e,
                            struct replica_proposal *p)
{
    assert_int_equal(e->index, rig.applied_index + 1);
    rig.applied_index = e->index;
    rig.apply_count++;
    rig.conf_change_count += e->type == RAFT_ENTRY_CONF_CHANGE;
    rig.last_applied = p;
}

static inline bool on_may_apply(void *ctx, bool begins_pass)
{
    return rig.apply_count_max == 0 || rig.apply_count < rig.apply_count_max;
}

static inline void on_applied(void *ctx)
{
}

static inline void on_install(void *ctx, const struct raft_snapshot_meta *meta)
{
    rig.installing = *meta;
}

static inline void on_changed(void *ctx, const struct raft_status *before,
                              const struct raft_status *now)
{
}

static inline void on_note(void *ctx, bool is_debug, const char *text)
{
}

static inline void on_witness(void *ctx, const struct raft_witness_request *rq)
{
    rig.witness = *rq;
}

static inline uint64_t on_request_id(void *ctx, const struct raft_entry *e)
{
    return e->data && e->data->size == 8 ? get_be64(e->data->data) : 0;
}

static inline void start(uint32_t voters)
{
    memset(&rig, 0, sizeof rig);
    const struct replica_callbacks callbacks = {
        .persist = on_persist,
        .send = on_send,
        .apply = on_apply,
        .may_apply = on_may_apply,
        .applied = on_applied,
        .install = on_install,
        .changed = on_changed,
        .note = on_note,
        .witness = on_witness,
        .request_id = on_request_id,
    };
    const struct replica_config config = {
        .raft = {.id = SELF,
                 .election_ticks = 10,
                 .heartbeat_ticks = 1,
                 .pre_vote = true,
                 .check_quorum = true,
                 .message_bytes_max = 1 << 20,
                 .inflight_max = 64,
                 .seed = 1},
        .tick_ms = TICK_MS,
        .request_timeout_ms = TIMEOUT_MS,
        .is_strict = true,
    };
    const struct raft_restore restore = {
        .hard = {.term = 1},
        .snapshot = {.conf = {.voter_count = voters,
                              .voters = {SELF, OTHER, THIRD}}},
    };
    assert_int_equal(replica_new(&config, &restore, &callbacks, &rig.r), 0);
}

static inline void pass(void)
{
    replica_pass(rig.r, rig.now_ms);
}

static inline void sync_log(void)
{
    replica_persisted(rig.r, rig.written);
    pass();
}

static inline void tick(int times)
{
    for (int i = 0; i < times; i++) {
        rig.now_ms += TICK_MS;
        replica_tick(rig.r, rig.now_ms);
        pass();
    }
}

static inline void lead_alone(void)
{
    start(1);
    pass();
    raft_campaign(replica_raft(rig.r));
    pass();
    sync_log(); /* the own vote */
    sync_log(); /* the term's first entry */
    assert_int_equal(replica_status(rig.r)->role, RAFT_LEADER);
}

static inline void finish(void)
{
    replica_free(rig.r);
    bytes_unref(rig.read_index);
    rig.read_index = NULL;
}

struct asked {
    struct replica_proposal base;
    int err;
    int calls;
};

static inline void asked_done(struct replica_proposal *p, int err)
{
    struct asked *a = container_of(p, struct asked, base);
    a->err = err;
    a->calls++;
}

static inline void ask_init(struct asked *a, uint64_t id)
{
    *a = (struct asked){
        .base = {.id = id, .data = bytes_new(8), .done = asked_done}};
    put_be64(a->base.data->data, id);
}

static inline void ask(struct asked *a, uint64_t id)
{
    ask_init(a, id);
    replica_propose(rig.r, &a->base);
}

#endif
