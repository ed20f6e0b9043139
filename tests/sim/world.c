/* One run: first a phase with random faults, then one without faults, at whose
 * end all members must have the same state. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/table.h"
#include "sim.h"

enum {
    CALM_MS_MAX = 60000,
    /* Writes that must be acknowledged in the phase without faults. */
    CALM_WRITES = 4,
    SEED_STREAMS = 4,
};

static struct sim *world;

struct sim *sim_world(void)
{
    return world;
}

uint64_t sim_pick(struct rng *r, uint64_t n)
{
    return rng_below(r, n ? n : 1);
}

bool sim_chance(struct rng *r, uint32_t permille)
{
    return sim_pick(r, 1000) < permille;
}

void sim_trace(struct sim *s, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    s->hash = table_hash_u64(s->hash ^ s->now, table_hash(slice_str(text)));
    if (s->verbose) {
        printf("%6" PRIu64 " %s\n", s->now, text);
    }
}

void sim_fail(struct sim *s, const char *format, ...)
{
    va_list args;
    if (s->failure[0]) {
        return;
    }
    va_start(args, format);
    vsnprintf(s->failure, sizeof s->failure, format, args);
    va_end(args);
    sim_trace(s, "FAILED %s", s->failure);
}

/* ---- faults ---- */

static uint32_t one_of(struct sim *s, uint32_t a, uint32_t b, uint32_t c)
{
    uint32_t values[] = {a, b, c};
    return values[sim_pick(&s->faults, 3)];
}

static void draw_weather(struct sim *s)
{
    s->weather = (struct sim_weather){
        .drop_permille = one_of(s, 0, 20, 100),
        .duplicate_permille = one_of(s, 0, 20, 100),
        .delay_max_ms = one_of(s, 3, 10, 50),
        .in_order = sim_chance(&s->faults, 500),
        .write_delay_max_ms = one_of(s, 2, 8, 60),
        .pass_permille = one_of(s, 1000, 500, 200),
        .store_permille = one_of(s, 1000, 100, 20),
        .crash_permille = one_of(s, 0, 10, 30),
        .voter_permille = one_of(s, 0, 100, 400),
        .cut_permille = one_of(s, 0, 10, 30),
        .stop_permille = one_of(s, 0, 3, 10),
        .freeze_permille = one_of(s, 0, 5, 20),
        .conf_permille = one_of(s, 0, 20, 150),
        .transfer_permille = one_of(s, 0, 5, 20),
        .write_permille = one_of(s, 30, 100, 300),
        .read_permille = one_of(s, 10, 50, 100),
        .sync_fails_permille = one_of(s, 0, 0, 5),
        .flush_permille = one_of(s, 2, 20, 100),
        .full_permille = one_of(s, 0, 0, 5),
        .jump_permille = one_of(s, 0, 0, 10),
        .old_store_permille = one_of(s, 0, 0, 200),
    };
    static const struct {
        uint32_t bit;
        size_t at;
    } left_out[] = {
        {SIM_NO_CRASH, offsetof(struct sim_weather, crash_permille)},
        {SIM_NO_CRASH, offsetof(struct sim_weather, stop_permille)},
        {SIM_NO_CRASH, offsetof(struct sim_weather, freeze_permille)},
        {SIM_NO_CRASH, offsetof(struct sim_weather, voter_permille)},
        {SIM_NO_CUT, offsetof(struct sim_weather, cut_permille)},
        {SIM_NO_CONF, offsetof(struct sim_weather, conf_permille)},
        {SIM_NO_DISK, offsetof(struct sim_weather, full_permille)},
        {SIM_NO_DISK, offsetof(struct sim_weather, old_store_permille)},
        {SIM_NO_CRASH, offsetof(struct sim_weather, jump_permille)},
        {SIM_NO_TRANSFER, offsetof(struct sim_weather, transfer_permille)},
    };
    for (size_t i = 0; i < sizeof left_out / sizeof *left_out; i++) {
        if (s->no_faults & left_out[i].bit) {
            *(uint32_t *)(void *)((char *)&s->weather + left_out[i].at) = 0;
        }
    }
}

/* With a witness the number of members must stay even for a while, and a member
 * must be down for longer than an election timeout. */
static void draw_weather_of_witness(struct sim *s)
{
    if (s->has_witness) {
        s->weather.conf_permille =
            sim_setting("changes") % 8 == 1 ? s->weather.conf_permille / 20 : 0;
        s->storm_ms *= 3;
    }
}

static void crash_someone(struct sim *s)
{
    struct sim_member *m = &s->members[sim_pick(&s->faults, s->member_count)];
    bool all = sim_chance(&s->faults, 100); /* power failure of all members */
    for (uint32_t i = 0; i < s->member_count; i++) {
        struct sim_member *it = &s->members[i];
        if (it->alive && (all || it == m)) {
            sim_member_crash(s, it);
        }
    }
}

static void transfer(struct sim *s)
{
    struct sim_member *m = sim_member_random(s, &s->faults);
    struct sim_member *to = sim_member_random(s, &s->faults);
    if (m && to && m != to) {
        replica_transfer(m->node.replica, to->id);
    }
}

/* Suspends a member's process. The leader is chosen often, because it still
 * considers itself the leader when it resumes. */
static void freeze(struct sim *s)
{
    struct sim_member *m = sim_member_random(s, &s->faults);
    for (uint32_t i = 0; i < s->member_count && sim_chance(&s->faults, 700);
         i++) {
        if (s->members[i].alive && s->members[i].seen.role == RAFT_LEADER) {
            m = &s->members[i];
        }
    }
    if (m) {
        m->frozen_until = s->now + sim_pick(&s->faults, 50 * SIM_TICK_MS);
        sim_trace(s, "m%" PRIu32 " frozen until %" PRIu64, m->place,
                  m->frozen_until);
    }
}

static void faults(struct sim *s)
{
    const struct sim_weather *w = &s->weather;
    if (s->now % SIM_TICK_MS != 0) {
        return;
    }
    if (sim_chance(&s->faults, w->crash_permille)) {
        crash_someone(s);
    }
    if (sim_chance(&s->faults, w->stop_permille)) {
        struct sim_member *m = sim_member_random(s, &s->faults);
        if (m) {
            sim_member_stop(s, m);
        }
    }
    if (sim_chance(&s->faults, w->freeze_permille)) {
        freeze(s);
    }
    if (sim_chance(&s->faults, w->full_permille)) {
        struct sim_member *m =
            &s->members[sim_pick(&s->faults, s->member_count)];
        m->full_until = s->now + sim_pick(&s->faults, 100 * SIM_TICK_MS);
        sim_trace(s, "m%" PRIu32 "'s disk is full until %" PRIu64, m->place,
                  m->full_until);
    }
    if (sim_chance(&s->faults, w->jump_permille)) {
        struct sim_member *m =
            &s->members[sim_pick(&s->faults, s->member_count)];
        m->clock_ahead_ms += sim_pick(&s->faults, 300 * SIM_TICK_MS);
        sim_trace(s, "m%" PRIu32 "'s clock jumps to %" PRIu64, m->place,
                  sim_member_now(s, m));
    }
    if (s->heal_at && s->heal_at <= s->now) {
        sim_net_heal(s);
    }
    if (sim_chance(&s->faults, w->cut_permille)) {
        sim_net_cut(s);
    }
    if (sim_chance(&s->faults, w->transfer_permille)) {
        transfer(s);
    }
    if (sim_chance(&s->faults, w->conf_permille)) {
        do {
            sim_client_conf(s);
        } while (sim_chance(&s->faults, 400));
    }
}

/* ---- time ---- */

static void members_step(struct sim *s)
{
    for (uint32_t i = 0; i < s->member_count && !s->failure[0]; i++) {
        struct sim_member *m = &s->members[i];
        sim_form_step(s, m);
        if (m->exists && !m->alive && !m->is_gone && m->restart_at <= s->now) {
            sim_member_start(s, m);
        }
        if (m->frozen_until > s->now) {
            continue;
        }
        if (m->alive && m->is_leaving && m->leave_at <= s->now) {
            m->leave_at = s->now + 20;
            if (sim_member_may_leave(s, m)) {
                sim_member_stop(s, m);
                m->is_gone = !m->alive;
            }
        }
        if (m->alive && !s->failure[0]) {
            sim_member_step(s, m);
        }
    }
}

static void step(struct sim *s)
{
    s->now++;
    if (!s->is_calm) {
        faults(s);
    }
    sim_client_step(s);
    sim_watchers_step(s);
    sim_witness_step(s);
    sim_net_step(s);
    sim_tasks_run(s);
    members_step(s);
}

/* ---- the phase without faults ---- */

static bool is_member(const struct sim *s, const struct sim_member *m,
                      bool voters)
{
    /* Use the member list of the member that has applied most. */
    const struct sim_member *newest = NULL;
    for (uint32_t i = 0; i < s->member_count; i++) {
        const struct sim_member *it = &s->members[i];
        if (it->alive && (newest == NULL ||
                          mvcc_applied_index(it->node.store.mvcc) >
                              mvcc_applied_index(newest->node.store.mvcc))) {
            newest = it;
        }
    }
    const struct member *found =
        newest ? members_find(&newest->node.members, m->id) : NULL;
    return found && !(voters && found->is_learner);
}

static bool agreed(struct sim *s)
{
    for (uint32_t i = 0; i < s->member_count; i++) {
        struct sim_member *m = &s->members[i];
        if (!is_member(s, m, false)) {
            continue;
        }
        if (!m->alive || m->seen.leader == 0 ||
            mvcc_applied_index(m->node.store.mvcc) != s->model.applied) {
            return false;
        }
    }
    return s->waiting == 0 && sim_watchers_done(s);
}

static void end_storm(struct sim *s)
{
    s->is_calm = true;
    sim_net_heal(s);
    s->weather.write_permille = 30;
    s->weather.read_permille = 20;
    for (uint32_t i = 0; i < s->member_count; i++) {
        s->members[i].restart_at = s->members[i].frozen_until = s->now;
        s->members[i].full_until = 0;
    }
    sim_trace(s, "calm");
}

static void run_calm(struct sim *s)
{
    end_storm(s);
    uint64_t limit = s->now + CALM_MS_MAX;
    uint64_t acked = s->acked;
    while (s->now < limit && !s->failure[0]) {
        step(s);
        if (s->acked > acked + CALM_WRITES) {
            s->weather.write_permille = 0;
            if (agreed(s)) {
                return;
            }
        }
    }
    sim_fail(s, "no agreement after the storm: %" PRIu64 " new writes",
             s->acked - acked);
}

/* The phase of slow.c has no other faults. */
static void run_slow(struct sim *s)
{
    uint32_t write_permille = s->weather.write_permille;
    s->is_calm = true;
    s->weather.write_permille = 100;
    do {
        step(s);
    } while (!s->failure[0] && sim_slow_step(s));
    s->is_calm = false;
    s->weather.write_permille = write_permille;
}

/* ---- comparison of HashKV on all members ---- */

struct hashing {
    bool is_done;
    int err;
    struct mvcc_hash hash;
};

static void hashed(void *ctx, int err, const struct mvcc_hash *hash)
{
    struct hashing *h = ctx;
    h->is_done = true;
    h->err = err;
    if (err == 0) {
        h->hash = *hash;
    }
}

static void compare_hashes(struct sim *s)
{
    struct hashing first = {0};
    for (uint32_t i = 0; i < s->member_count && !s->failure[0]; i++) {
        struct sim_member *m = &s->members[i];
        struct hashing h = {0};
        if (!m->alive || !is_member(s, m, false)) {
            continue;
        }
        sim_model_compare(s, m);
        s->running = m;
        mvcc_hash_kv(m->node.store.mvcc, 0, hashed, &h);
        kvdb_drain(m->node.store.db);
        s->running = NULL;
        if (!h.is_done || h.err) {
            sim_fail(s, "m%" PRIu32 " has no hash: %s", i, err_name(h.err));
        } else if (first.is_done &&
                   (first.hash.hash != h.hash.hash ||
                    first.hash.hash_revision != h.hash.hash_revision)) {
            sim_fail(s, "m%" PRIu32 " has another hash", i);
        }
        first = h;
    }
}

/* ---- start and end of a run ---- */

static void bootstrap(struct sim *s)
{
    uint32_t count = 1 + (uint32_t)sim_pick(&s->faults, 5);
    if (s->has_witness) {
        count =
            sim_setting("four voters") % 32 < 4 || s->has_slow_phase ? 4 : 2;
    } else if (s->has_slow_phase) {
        count = 3 + count % 3;
    }
    struct buf text = BUF_INIT(1 << 16);
    struct members *all = &s->bootstrap_members;
    const char *why = NULL;
    for (uint32_t i = 0; i < count; i++) {
        struct sim_member *m = sim_member_new(s);
        buf_printf(&text, "%s%s=%s", i ? "," : "", m->config.name, m->url);
    }
    buf_append_byte(&text, '\0');
    if (members_parse((const char *)text.data, "sim", all, &why) != 0) {
        sim_fail(s, "members: %s", why);
        return;
    }
    s->cluster_id = all->cluster_id;
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < all->count; j++) {
            if (strcmp(all->list[j].name, s->members[i].config.name) == 0) {
                s->members[i].id = all->list[j].id;
            }
        }
    }
    sim_form_begin(s);
    buf_release(&text);
}

/* Tests name lower seeds, whose runs must stay the same. */
static const uint64_t first_independent = 1798600000000;

uint64_t sim_setting(const char *name)
{
    struct rng r = {table_hash_u64(table_hash(slice_str(name)), world->seed)};
    return world->seed < first_independent ? world->seed
                                           : rng_below(&r, UINT32_MAX);
}

static void seed_streams(struct sim *s)
{
    struct rng *streams[SEED_STREAMS] = {&s->net, &s->disk, &s->clients,
                                         &s->faults};
    for (uint64_t i = 0; i < SEED_STREAMS; i++) {
        streams[i]->state =
            (s->seed * SEED_STREAMS + i) * 0x9e3779b97f4a7c15u + 1;
    }
}

int sim_run(struct sim *s)
{
    world = s;
    seed_streams(s);
    s->has_witness = sim_setting("witness") % 4 == 1;
    s->has_slow_phase = sim_setting("slow phase") % 32 == 2;
    sim_model_init(&s->model);
    sim_disk_use();
    draw_weather(s);
    draw_weather_of_witness(s);
    bootstrap(s);
    if (s->has_slow_phase) {
        run_slow(s);
    }
    uint64_t storm_end = s->now + s->storm_ms;
    bool has_offers =
        s->seed >= first_independent && sim_setting("offers") % 8 == 0;
    while (s->now < storm_end && !s->failure[0]) {
        step(s);
        if (has_offers) {
            sim_member_offer_commit(s);
        }
    }
    if (!s->failure[0]) {
        run_calm(s);
    }
    if (!s->failure[0]) {
        compare_hashes(s);
    }
    return s->failure[0] ? 1 : 0;
}
