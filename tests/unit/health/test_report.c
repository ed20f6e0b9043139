/* Reports of other members are input: no content may break a member, or set a
 * timing outside the bounds. */
#include <stdlib.h>

#include "../test.h"
#include "base/rng.h"
#include "health/health.h"
#include "proto/raft.pb-c.h"

enum { SELF = 1, OTHER = 2 };

static struct {
    struct raft *raft;
    struct health *health;
    uint64_t now_ms;
} rig;

static void start(void)
{
    const struct raft_config config = {.id = SELF,
                                       .election_ticks = 10,
                                       .heartbeat_ticks = 1,
                                       .message_bytes_max = 1024,
                                       .inflight_max = 8};
    const struct raft_restore restore = {
        .hard = {.term = 1},
        .snapshot = {.conf = {.voter_count = 3, .voters = {SELF, OTHER, 3}}},
    };
    const struct health_config health = {
        .priority = 1, .can_lead = true, .adapts_timing = true};
    assert_int_equal(raft_new(&config, &restore, &rig.raft), 0);
    rig.health = health_new(&health, rig.raft, 100, 10);
    health_tick(rig.health, rig.now_ms, false);
}

static void finish(void)
{
    health_free(rig.health);
    raft_free(rig.raft);
}

static struct bytes *packed(const Pbr__Health *report)
{
    struct bytes *b = bytes_new(pbr__health__get_packed_size(report));
    pbr__health__pack(report, b->data);
    return b;
}

/* Delivers a message, and lets a tick pass. */
static void deliver(enum raft_message_type type, uint64_t from,
                    struct bytes *report)
{
    struct raft_message m = {.type = type,
                             .from = from,
                             .to = SELF,
                             .term = raft_term(rig.raft),
                             .health = report};
    health_receive(rig.health, &m);
    raft_step(rig.raft, &m);
    rig.now_ms += health_status(rig.health)->heartbeat_ms;
    health_tick(rig.health, rig.now_ms, false);
}

static void a_timeout_out_of_bounds_gives_the_default(void **state)
{
    const struct {
        uint32_t sent_ms, used_ms;
        bool is_refused;
    } cases[] = {{250, 250, false},       {249, 1000, true},
                 {5000, 5000, false},     {5001, 1000, true},
                 {1, 1000, true},         {0, 1000, false},
                 {UINT32_MAX, 1000, true}};
    start();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        Pbr__Health report = PBR__HEALTH__INIT;
        report.has_election_ms = true;
        report.election_ms = cases[i].sent_ms;
        deliver(RAFT_MSG_HEARTBEAT, OTHER, packed(&report));
        const struct health_status *now = health_status(rig.health);
        assert_int_equal(now->election_ms, cases[i].used_ms);
        assert_int_equal(now->obstacles,
                         cases[i].is_refused << HEALTH_OBSTACLE_BAD_TIMING);
    }
    finish();
}

static void a_slow_round_trip_is_forgotten_without_a_leader(void **state)
{
    Pbr__MemberHealth self = PBR__MEMBER_HEALTH__INIT, leader = self;
    Pbr__MemberHealth *list[] = {&self, &leader};
    Pbr__Health report = PBR__HEALTH__INIT;
    uint64_t us;
    self.has_id = leader.has_id = self.has_rtt_worst_ms = true;
    self.id = SELF;
    self.rtt_worst_ms = 5000;
    leader.id = OTHER;
    report.members = list;
    report.n_members = 2;
    start();
    deliver(RAFT_MSG_HEARTBEAT, OTHER, packed(&report));
    deliver(RAFT_MSG_HEARTBEAT, OTHER, packed(&report));
    assert_int_equal(health_cause(rig.health, SELF, &us), HEALTH_CAUSE_NETWORK);
    for (int i = 0; i < 1000; i++) {
        rig.now_ms += health_status(rig.health)->heartbeat_ms;
        health_tick(rig.health, rig.now_ms, false);
    }
    assert_int_equal(health_cause(rig.health, SELF, &us), HEALTH_CAUSE_NONE);
    finish();
}

/* Mostly extreme values. */
static uint64_t draw(struct rng *rng)
{
    uint64_t bits = rng_below(rng, 65);
    return bits ? (UINT64_MAX >> (64 - bits)) - rng_below(rng, 2) : 0;
}

/* Sets all numbers of a generated message, by its descriptor. */
static void draw_fields(struct rng *rng, ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        uint64_t value = draw(rng);
        bool is_wide = f->type == PROTOBUF_C_TYPE_UINT64 ||
                       f->type == PROTOBUF_C_TYPE_FIXED64;
        if (f->type != PROTOBUF_C_TYPE_MESSAGE) {
            memcpy((char *)m + f->offset, &value, is_wide ? 8 : 4);
            memset((char *)m + f->quantifier_offset, 1, 1);
        }
    }
}

static const char *name_of(void *ctx, uint64_t id)
{
    return "name";
}

static void deliver_drawn(struct rng *rng, enum raft_message_type type)
{
    Pbr__MemberHealth member = PBR__MEMBER_HEALTH__INIT, *list[] = {&member};
    Pbr__Health report = PBR__HEALTH__INIT;
    draw_fields(rng, &member.base);
    draw_fields(rng, &report.base);
    member.id = rng_below(rng, 5);
    report.n_members = 1;
    report.members = list;
    struct bytes *b = packed(&report);
    if (rng_below(rng, 4) == 0) {
        b->data[rng_below(rng, b->size)] = (uint8_t)draw(rng);
    }
    deliver(type,
            type == RAFT_MSG_HEARTBEAT ? OTHER : OTHER + rng_below(rng, 3), b);

    const struct health_status *now = health_status(rig.health);
    struct buf text = BUF_INIT(256);
    assert_in_range(now->election_ms, 250, 5000);
    assert_in_range(now->heartbeat_ms, 50, now->election_ms / 5);
    health_describe(rig.health, member.id, name_of, NULL, &text);
    buf_release(&text);
}

static void drawn_reports_to_a_follower(void **state)
{
    struct rng rng = {.state = 1};
    start();
    for (int i = 0; i < 20000; i++) {
        deliver_drawn(&rng, RAFT_MSG_HEARTBEAT);
    }
    finish();
}

static void drawn_reports_to_a_leader(void **state)
{
    struct rng rng = {.state = 2};
    struct raft_ready ready;
    struct raft_status now;
    start();
    raft_campaign(rig.raft);
    raft_ready(rig.raft, &ready);
    raft_persisted(rig.raft, 0, 2);
    deliver(RAFT_MSG_VOTE_RESP, OTHER, NULL);
    for (int i = 0; i < 20000; i++) {
        deliver_drawn(&rng, RAFT_MSG_HEARTBEAT_RESP);
    }
    raft_get_status(rig.raft, &now);
    assert_int_equal(now.role, RAFT_LEADER);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_timeout_out_of_bounds_gives_the_default),
        cmocka_unit_test(a_slow_round_trip_is_forgotten_without_a_leader),
        cmocka_unit_test(drawn_reports_to_a_follower),
        cmocka_unit_test(drawn_reports_to_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
