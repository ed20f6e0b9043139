/*
 * Random formations: 2 to 5 hosts that start late, crash, lose volumes or get
 * their volumes late, and whose messages are lost, carry out the decisions of
 * formation_decide(). Clusters are modeled: a cluster has a leader while a
 * majority of its voters runs with data.
 *
 * In the end the faults stop, and all hosts must be members of one cluster, the
 * one that was written to. FORMATION_RUNS=n runs more seeds, FORMATION_SEED=n
 * one.
 */
#include <stdlib.h>

#include "../test.h"
#include "base/mem.h"
#include "base/rng.h"
#include "formation/formation.h"

enum {
    HOSTS = 5,
    CLUSTERS = 256,
    RUNS = 10000,
    ROUND_MS = 500,
    FAULTY_ROUNDS = 250,
    CALM_ROUNDS = 400,
};

struct cluster {
    struct members members;
    struct formation_volumes bootstrap_members;
    const char *expects;
    bool was_written;
    uint64_t started[HOSTS]; /* volume of each founder */
};

struct host {
    uint32_t number;
    char name[16], url[32];
    bool runs;
    int data;     /* index of the cluster; -1: none */
    int detached; /* data of a volume that is attached later; -1: none */
    uint64_t member_id;
    uint64_t volume, process;
    struct formation f; /* while it runs without data */
    struct formation_volumes stored_bootstrap_members;
    const struct host *caller;
    char why[200]; /* reason of the last decision */
};

struct world {
    struct rng rng;
    uint64_t now_ms, next_id;
    uint32_t host_count;
    /* The first hosts expect only each other, the others expect all. */
    uint32_t first_count;
    struct members expected, expected_first;
    bool is_repairing; /* a volume was lost, and its host has not joined yet */
    int kept;          /* the cluster that must remain at the end; -1: any */
    struct host hosts[HOSTS];
    struct cluster clusters[CLUSTERS];
    int cluster_count;
    uint32_t loss_percent;
};

static char of_all[] = "all", of_first[] = "first";

static void put_member(struct members *ms, uint64_t id, struct host *h,
                       bool is_learner, bool has_run)
{
    char *urls[] = {h->url}, *client_urls[] = {h->url};
    members_put(ms, &(struct member){
                        .id = id,
                        .name = has_run || !is_learner ? h->name : (char[]){""},
                        .peer_urls = urls,
                        .peer_url_count = 1,
                        .client_urls = client_urls,
                        .client_url_count = has_run,
                        .is_learner = is_learner});
}

/* ---- clusters ---- */

static struct host *host_of(struct world *w, int cluster,
                            const struct member *m)
{
    for (uint32_t i = 0; i < w->host_count; i++) {
        struct host *h = &w->hosts[i];
        if (h->data == cluster && h->member_id == m->id) {
            return h;
        }
    }
    return NULL;
}

static bool has_leader(struct world *w, int cluster)
{
    const struct members *ms = &w->clusters[cluster].members;
    uint32_t voters = 0, running = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct host *h = host_of(w, cluster, &ms->list[i]);
        voters += !ms->list[i].is_learner;
        running += !ms->list[i].is_learner && h && h->runs;
    }
    return running * 2 > voters;
}

/* A member publishes its name, a learner is promoted, and a cluster of the
 * running hosts is written to. */
static void run_clusters(struct world *w)
{
    for (int c = 0; c < w->cluster_count; c++) {
        struct members *ms = &w->clusters[c].members;
        if (!has_leader(w, c)) {
            continue;
        }
        for (uint32_t i = 0; i < ms->count; i++) {
            struct host *h = host_of(w, c, &ms->list[i]);
            if (h && h->runs && rng_below(&w->rng, 3) == 0) {
                put_member(ms, h->member_id, h, false, true);
            }
        }
        w->clusters[c].was_written |= rng_below(&w->rng, 8) == 0;
    }
}

static uint64_t id_of(struct cluster *c, const struct host *h)
{
    for (uint32_t i = 0; i < c->members.count; i++) {
        if (member_has_url(&c->members.list[i], h->url)) {
            return c->members.list[i].id;
        }
    }
    return 0;
}

/* Whether any volume has data of the cluster. */
static bool is_stored(const struct world *w, int cluster)
{
    for (uint32_t i = 0; i < w->host_count; i++) {
        if (w->hosts[i].data == cluster || w->hosts[i].detached == cluster) {
            return true;
        }
    }
    return false;
}

/* The ids and the first entries derive from the list of hosts, so
 * bootstrap_members that have the same list start the same cluster. */
static int cluster_of_list(struct world *w, const struct host *h)
{
    int c = 0;
    while (c < w->cluster_count &&
           (w->clusters[c].expects != h->f.expects || !is_stored(w, c))) {
        c++;
    }
    return c;
}

static void found(struct world *w, struct host *h)
{
    const struct formation_volumes *bootstrap_members = &h->f.bootstrap_members;
    int c = cluster_of_list(w, h);
    if (c == w->cluster_count) {
        assert_in_range(c, 0, CLUSTERS - 1);
        w->cluster_count++;
        w->clusters[c].bootstrap_members = *bootstrap_members;
        w->clusters[c].expects = h->f.expects;
        w->clusters[c].members.cluster_id = 100 + (uint64_t)c;
        for (uint32_t i = 0; i < h->f.expected->count; i++) {
            put_member(&w->clusters[c].members, ++w->next_id, &w->hosts[i],
                       false, false);
        }
    }
    /* A founder that has lost its volume has also lost its vote. */
    uint64_t *started = &w->clusters[c].started[h->number - 1];
    assert_true(*started == 0 || *started == h->volume);
    *started = h->volume;
    h->data = c;
    h->member_id = id_of(&w->clusters[c], h);
}

static void join(struct world *w, struct host *h, int c)
{
    uint64_t old = id_of(&w->clusters[c], h);
    if (!has_leader(w, c)) {
        return;
    }
    if (old) {
        members_remove(&w->clusters[c].members, old);
    }
    if (rng_below(&w->rng, 10) == 0 && w->loss_percent) {
        h->runs = false; /* it ends before it has recorded its new id */
        return;
    }
    put_member(&w->clusters[c].members, ++w->next_id, h, true, false);
    h->data = c;
    h->member_id = w->next_id;
}

/* ---- hosts ---- */

static struct formation_report report_of(struct world *w, const struct host *h)
{
    struct formation_report r = {.process = h->process, .volume = h->volume};
    if (!h->runs || rng_below(&w->rng, 100) < w->loss_percent) {
        return r;
    }
    if (h->data < 0) {
        r.state = FORMATION_WAITING;
        r.expects = h->f.expects;
        r.bootstrap_members = h->f.bootstrap_members;
    } else {
        r.state = FORMATION_MEMBER;
        r.member_id = h->member_id;
        r.members = w->clusters[h->data].members;
        r.has_leader = has_leader(w, h->data);
        r.bootstrap_members = w->clusters[h->data].bootstrap_members;
        r.was_written = w->clusters[h->data].was_written;
    }
    return r;
}

static void start(struct world *w, struct host *h)
{
    h->runs = true;
    h->process = rng_next(&w->rng);
    if (h->data < 0 && h->detached >= 0 && rng_below(&w->rng, 2) == 0) {
        h->data = h->detached;
        h->detached = -1;
    }
    if (h->volume == 0) {
        h->volume = rng_next(&w->rng);
        h->stored_bootstrap_members = (struct formation_volumes){0};
    }
    bool is_first = h->number <= w->first_count;
    const struct members *expected =
        is_first ? &w->expected_first : &w->expected;
    h->caller = NULL;
    h->f = (struct formation){
        .expected = expected,
        .self = members_find(expected, h->number),
        .expects = is_first ? of_first : of_all,
        .volume = h->volume,
        .bootstrap_members = h->stored_bootstrap_members,
        .began_ms = w->now_ms,
    };
}

static void step_without_data(struct world *w, struct host *h)
{
    struct formation_report reports[HOSTS];
    struct formation_decision d;
    for (uint32_t i = 0; i < h->f.expected->count; i++) {
        reports[i] = report_of(w, &w->hosts[i]);
    }
    struct formation_report caller = {0};
    if (h->caller) {
        caller = report_of(w, h->caller);
        h->f.caller = &caller;
    }
    (h->f.expects == of_first ? &w->expected_first : &w->expected)->cluster_id =
        100 + (uint64_t)cluster_of_list(w, h);
    formation_decide(&h->f, reports, w->now_ms, &d);
    snprintf(h->why, sizeof h->why, "%s", buf_text(&d.why));
    h->stored_bootstrap_members = h->f.bootstrap_members;
    if (d.action == FORMATION_BOOTSTRAP) {
        found(w, h);
    } else if (d.action == FORMATION_ADD || d.action == FORMATION_REPLACE) {
        join(w, h, (int)d.cluster->members.cluster_id - 100);
    }
    if (h->data >= 0) {
        h->stored_bootstrap_members = (struct formation_volumes){0};
        h->volume = rng_next(&w->rng);
    }
    buf_release(&d.why);
}

/* Members connect to all others, also to those that wait; and compare their
 * cluster with that of expected hosts. */
static void step_with_data(struct world *w, struct host *h)
{
    const struct formation_report own = {
        .state = FORMATION_MEMBER,
        .process = h->process,
        .volume = h->volume,
        .member_id = h->member_id,
        .members = w->clusters[h->data].members,
        .was_written = w->clusters[h->data].was_written,
    };
    for (uint32_t i = 0; i < w->host_count; i++) {
        struct host *other = &w->hosts[i];
        const struct formation_report r = report_of(w, other);
        if (other == h || r.state == FORMATION_SILENT) {
            continue;
        }
        if (r.state == FORMATION_WAITING &&
            id_of(&w->clusters[h->data], other)) {
            other->f.called_ms = w->now_ms;
            other->caller = h;
        }
        if (formation_compare(&own, &r) == FORMATION_YIELDS) {
            h->data = -1;
            start(w, h);
            return;
        }
    }
}

/* ---- faults ---- */

/* Whether all hosts are members of one cluster, so that it survives the loss of
 * one volume. */
static bool is_whole(struct world *w)
{
    int c = w->hosts[0].data;
    bool is_whole = c >= 0 && w->clusters[c].members.count == w->host_count;
    for (uint32_t i = 0; i < w->host_count; i++) {
        const struct host *h = &w->hosts[i];
        const struct member *m =
            c >= 0 ? members_find(&w->clusters[c].members, h->member_id) : NULL;
        is_whole &= h->data == c && m && !m->is_learner;
    }
    return is_whole;
}

static void lose_volume(struct world *w, struct host *h)
{
    h->detached = rng_below(&w->rng, 2) ? h->data : -1;
    h->data = -1;
    h->volume = 0;
    h->runs = false;
    w->is_repairing = true;
}

static void disturb(struct world *w)
{
    struct host *h = &w->hosts[rng_below(&w->rng, w->host_count)];
    uint64_t kind = rng_below(&w->rng, 40);
    /* A host that expects no other forms a new cluster unless another one
     * calls, which must run for that: see run_with_late_volumes(). */
    bool is_alone = w->first_count == 1 && h == w->hosts;
    if (kind < 3 && h->runs) {
        h->runs = false;
    } else if (kind < 9 && !h->runs) {
        start(w, h);
    } else if (kind == 9 && w->host_count > 2 && !is_alone && is_whole(w)) {
        /* The volume is lost, or is attached again at a later start. */
        lose_volume(w, h);
    } else if (kind == 10 && w->first_count > 2 && !w->is_repairing) {
        lose_volume(w, h);
        h->detached = -1;
    }
}

/* ---- a run ---- */

/* A detached volume may belong to a member that was replaced. Its node finds
 * this out from the others, and sets its data aside. */
static void drop_removed(struct world *w)
{
    for (uint32_t i = 0; i < w->host_count; i++) {
        struct host *h = &w->hosts[i];
        if (h->runs && h->data >= 0 && has_leader(w, h->data) &&
            members_find(&w->clusters[h->data].members, h->member_id) == NULL) {
            h->data = -1;
            start(w, h);
        }
    }
}

static void run_round(struct world *w)
{
    w->now_ms += ROUND_MS;
    for (uint32_t i = 0; i < w->host_count; i++) {
        struct host *h = &w->hosts[i];
        if (h->runs && h->data < 0) {
            step_without_data(w, h);
        } else if (h->runs) {
            step_with_data(w, h);
        }
    }
    run_clusters(w);
    drop_removed(w);
}

static void begin(struct world *w, uint64_t seed)
{
    *w = (struct world){
        .rng = {seed}, .now_ms = 1, .loss_percent = 20, .kept = -1};
    w->host_count = 2 + (uint32_t)rng_below(&w->rng, HOSTS - 1);
    w->first_count = 1 + (uint32_t)rng_below(&w->rng, w->host_count);
    for (uint32_t i = 0; i < w->host_count; i++) {
        struct host *h = &w->hosts[i];
        *h = (struct host){.number = i + 1, .data = -1, .detached = -1};
        snprintf(h->name, sizeof h->name, "n%u", i);
        snprintf(h->url, sizeof h->url, "http://n%u:1", i);
        put_member(&w->expected, i + 1, h, false, false);
        if (i < w->first_count) {
            put_member(&w->expected_first, i + 1, h, false, false);
        }
    }
}

/* Each host begins with a cluster of its own; `written` of them have data. */
static void begin_apart(struct world *w, uint32_t written)
{
    for (uint32_t i = 0; i < w->host_count; i++) {
        struct host *h = &w->hosts[i];
        struct cluster *c = &w->clusters[w->cluster_count];
        /* The ids derive from "localhost" on each host. */
        h->member_id = 7;
        h->data = w->cluster_count++;
        c->members.cluster_id = 100 + (uint64_t)h->data;
        c->was_written = i < written;
        put_member(&c->members, h->member_id, h, false, true);
        start(w, h);
    }
}

static void end(struct world *w)
{
    for (int i = 0; i < w->cluster_count; i++) {
        members_release(&w->clusters[i].members);
    }
    members_release(&w->expected);
    members_release(&w->expected_first);
}

static int written_cluster(struct world *w)
{
    for (uint32_t i = 0; i < w->host_count; i++) {
        int c = w->hosts[i].data;
        if (c >= 0 && w->clusters[c].was_written && has_leader(w, c)) {
            return c;
        }
    }
    return -1;
}

static void calm_down(struct world *w)
{
    w->loss_percent = 0;
    for (uint32_t i = 0; i < w->host_count; i++) {
        if (!w->hosts[i].runs) {
            start(w, &w->hosts[i]);
        }
    }
    for (int i = 0; i < CALM_ROUNDS && !is_whole(w); i++) {
        run_round(w);
    }
}

static void describe(const struct world *w)
{
    for (uint32_t i = 0; i < w->host_count; i++) {
        const struct host *h = &w->hosts[i];
        printf("host %u of %u/%u: cluster %d, member %llu; %u founders; %s\n",
               i, w->first_count, w->host_count, h->data,
               (unsigned long long)h->member_id, h->f.bootstrap_members.count,
               h->why);
    }
    for (int c = 0; c < w->cluster_count; c++) {
        printf("cluster %d%s:", c, w->clusters[c].was_written ? " (data)" : "");
        for (uint32_t i = 0; i < w->clusters[c].members.count; i++) {
            const struct member *m = &w->clusters[c].members.list[i];
            printf(" %llu=%s%s%s", (unsigned long long)m->id, m->peer_urls[0],
                   m->is_learner ? " learner" : "",
                   m->client_url_count ? "" : " new");
        }
        printf("\n");
    }
}

static void each_seed(void (*run)(struct world *w))
{
    struct world *w = mem_alloc(sizeof *w);
    uint64_t first = test_env_number("FORMATION_SEED", 1);
    uint64_t runs =
        getenv("FORMATION_SEED") ? 1 : test_env_number("FORMATION_RUNS", RUNS);
    for (uint64_t seed = first; seed < first + runs; seed++) {
        begin(w, seed);
        run(w);
        if (!is_whole(w) || (w->kept >= 0 && w->hosts[0].data != w->kept)) {
            describe(w);
            fail_msg("FORMATION_SEED=%llu: %s", (unsigned long long)seed,
                     is_whole(w) ? "a second cluster was formed"
                                 : "the hosts are not one cluster");
        }
        end(w);
    }
    free(w);
}

static void run_with_faults(struct world *w)
{
    int before = -1;
    for (int i = 0; i < FAULTY_ROUNDS; i++) {
        disturb(w);
        run_round(w);
        w->is_repairing &= !is_whole(w);
        if (is_whole(w) && w->clusters[w->hosts[0].data].was_written) {
            if (before >= 0) {
                assert_int_equal(w->hosts[0].data, before);
            }
            before = w->hosts[0].data;
        }
    }
    calm_down(w);
    w->kept = before;
}

static void one_cluster_under_faults(void **state)
{
    each_seed(run_with_faults);
}

/* Volumes of the first hosts are attached late, while the others run with data
 * of the cluster: these are no majority, but their connections prevent a new
 * cluster. */
static void run_with_late_volumes(struct world *w)
{
    calm_down(w);
    int before = w->hosts[0].data;
    if (w->first_count < w->host_count) {
        for (uint32_t i = 0; i < w->first_count; i++) {
            struct host *h = &w->hosts[i];
            h->detached = h->data;
            h->data = -1;
            h->volume = 0;
            start(w, h);
        }
        for (int i = 0; i < 100; i++) {
            run_round(w);
        }
        for (uint32_t i = 0; i < w->first_count; i++) {
            struct host *h = &w->hosts[i];
            while (h->data < 0 && h->detached >= 0) {
                start(w, h);
            }
            h->detached = -1;
        }
        calm_down(w);
    }
    w->kept = before;
}

static void late_volumes(void **state)
{
    each_seed(run_with_late_volumes);
}

static void run_apart(struct world *w)
{
    w->first_count = 0; /* all have the whole list now */
    begin_apart(w, (uint32_t)rng_below(&w->rng, 2));
    w->kept = written_cluster(w);
    calm_down(w);
}

static void separate_clusters_become_one(void **state)
{
    each_seed(run_apart);
}

static void two_written_clusters_stay(void **state)
{
    struct world *w = mem_alloc(sizeof *w);
    for (uint64_t seed = 1; seed <= 100; seed++) {
        begin(w, seed);
        w->first_count = 0;
        begin_apart(w, 2);
        calm_down(w);
        assert_int_equal(w->hosts[0].data, 0);
        assert_int_equal(w->hosts[1].data, 1);
        end(w);
    }
    free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_cluster_under_faults),
        cmocka_unit_test(late_volumes),
        cmocka_unit_test(separate_clusters_become_one),
        cmocka_unit_test(two_written_clusters_stay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
