/*
 * Random sequences of what happens to a cluster and its backup job: writes,
 * leases, users, compactions, full backups, following, pruning, a job that is
 * killed at any file operation, clocks that jump, the loss of the cluster, an
 * empty one, and restores to any stored state. The job is the real code, on a
 * model of the cluster. At all times:
 *
 *   1. each state that can be fetched has existed;
 *   2. the default restore has every write and every change of users older than
 * 5 s, or it names the histories to choose from;
 *   3. the last such state of each cluster can be fetched;
 *   4. the hash that a state is compared with is that of one of its ancestors.
 *
 * BACKUP_RUNS=n draws more sequences, BACKUP_SEED=n repeats one and prints it;
 * with both, that seed is the first.
 */
#include "model_cluster.h"

#include <ftw.h>

#include "backup/follow.h"
#include "backup/recovery.h"
#include "backup/retention.h"

enum { RUNS = 60, STEPS = 60, START_S = 1600000000, TICK_S = 2, EVERY_S = 20 };

/* What must be restorable of a cluster. */
struct promise {
    int state; /* -1: nothing */
    uint64_t users;
    bool is_restored;
    bool is_known_restored; /* the job can tell that */
    bool has_id;
};

static struct run {
    uint64_t seed;
    bool prints;
    bool has_ids, upgrades, follows;
    bool has_jumped; /* Histories may then appear to overlap in time. */
    struct save_options options;
    struct retention_rule retention;
    struct promise promises[STEPS + 1];
    bool is_stored; /* the job has made a backup of the present cluster */

    struct repository *repository; /* the job's; NULL: it does not run */
    struct repository_driver driver;
    int operations_left; /* until the job is killed; -1: it is not */
    struct source source;
    struct follow follow;
    int64_t backup_in_s;
    bool is_saving;
} run;

static struct age_keys recipients = {.count = 1}, identities = {.count = 1};
static struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
static struct store fetched;

#define TELL(...) (void)(run.prints && printf(__VA_ARGS__))
#define REQUIRE(condition)                                                     \
    do {                                                                       \
        if (!(condition)) {                                                    \
            fail_msg("BACKUP_SEED=%llu: %s; %s", (unsigned long long)run.seed, \
                     #condition, buf_text(&why));                              \
        }                                                                      \
    } while (0)

/* ---- the job ---- */

static bool job_survives(const char *what, const char *name)
{
    if (run.operations_left == 0) {
        return false;
    }
    TELL("    %s %s\n", what, name);
    run.operations_left -= run.operations_left > 0;
    return true;
}

static int job_put(void *ctx, const char *name, const char *path,
                   struct buf *to)
{
    return job_survives("put", name)
               ? repository_directory_driver.put(ctx, name, path, to)
               : ERR_IO;
}

static int job_remove(void *ctx, const char *name, struct buf *to)
{
    return job_survives("remove", name)
               ? repository_directory_driver.remove(ctx, name, to)
               : ERR_IO;
}

/* The follower has a thread of its own, so it may store changes in the middle
 * of a full backup. */
static int job_list(void *ctx,
                    void (*add)(void *list, const struct repository_file *f),
                    void *list, struct buf *to)
{
    if (run.is_saving && run.follows && model.runs && model.busy_percent &&
        draw(2)) {
        struct buf ignored = BUF_INIT(REPOSITORY_WHY_MAX);
        run.is_saving = false;
        cluster_write();
        follow_step(&run.follow, &ignored);
        buf_release(&ignored);
        run.is_saving = true;
    }
    return repository_directory_driver.list(ctx, add, list, to);
}

static void job_start(void)
{
    assert_int_equal(repository_open("backups", true, &run.repository, &why),
                     0);
    repository_set_keys(run.repository, run.options.codec.recipients, NULL);
    run.driver = repository_directory_driver;
    run.driver.list = job_list;
    run.driver.put = job_put;
    run.driver.remove = job_remove;
    run.repository->driver = &run.driver;
    run.operations_left = -1;
    run.backup_in_s = draw(EVERY_S);
    follow_init(&run.follow, run.repository, &run.source, &run.source);
}

static void job_end(void)
{
    if (run.repository) {
        follow_release(&run.follow);
        repository_close(run.repository);
        run.repository = NULL;
    }
}

static void promise_state(int state, uint64_t users)
{
    run.promises[model.cluster].state = state;
    run.promises[model.cluster].users = users;
    run.promises[model.cluster].has_id = model.history_id != 0;
}

static void job_save(void)
{
    struct save_result r;
    int state = model.state;
    run.is_saving = true;
    int err = save_backup(run.repository, &run.source, &run.options, &r, &why);
    while (err && model.runs && model.has_lagged) {
        buf_release(&r.change);
        model.has_lagged = false;
        err = save_backup(run.repository, &run.source, &run.options, &r, &why);
    }
    run.is_saving = false;
    REQUIRE(err == 0 || !model.runs || run.operations_left == 0);
    if (!err) {
        run.is_stored = true;
        run.backup_in_s = EVERY_S;
        promise_state(state, model.store.users);
        follow_on_backup(&run.follow, &r);
        run.retention.now = model.job_clock_s;
        run.retention.newest = r.backup.name;
        retention_apply(run.repository, &run.retention, &why);
    }
    buf_release(&r.change);
}

static void pass_time(int64_t seconds)
{
    model.job_clock_s += seconds;
    model.server_clock_s += seconds;
    run.backup_in_s -= seconds;
}

static void job_tick(void)
{
    pass_time(TICK_S);
    if (run.repository && run.follows && draw(4)) {
        observer_step(&run.follow.observer, &why);
    }
    buf_reset(&why, why.max);
    if (run.repository && run.follows) {
        follow_step(&run.follow, &why);
        TELL("    follows: %s %s\n", buf_text(&why),
             run.follow.backup_reason ? run.follow.backup_reason : "");
    }
    if (run.repository && run.follows && draw(3)) {
        housekeeping_run(&run.follow.writer.housekeeping, run.repository, &why);
    }
    if (run.repository &&
        (run.backup_in_s <= 0 || (run.follows && run.follow.backup_reason))) {
        job_save();
    }
    if (run.operations_left == 0) {
        job_end();
    }
}

/* Two steps of a job that works are within 5 s. */
static void job_work(void)
{
    int state = model.state;
    job_tick();
    job_tick();
    if (run.repository && run.follows && model.runs &&
        run.promises[model.cluster].state <= state) {
        promise_state(state, model.store.users);
    }
}

/* ---- fetching ---- */

/* Whether all writes of state `b` lead to state `a`. */
static bool descends(int a, int b)
{
    const struct state *wanted = &model.states[b];
    while (a >= 0 && (model.states[a].revision != wanted->revision ||
                      model.states[a].hash != wanted->hash)) {
        a = model.states[a].parent;
    }
    return a >= 0;
}

/* `history` NULL: the default one. After success `fetched` has the state. */
static int fetch(const uint64_t *history, const struct at *at, int *ret_state)
{
    struct repository *d;
    struct repository_list list;
    struct recovery_point p;
    buf_reset(&why, why.max);
    assert_int_equal(repository_open("backups", true, &d, &why), 0);
    repository_set_keys(d, NULL, &identities);
    if (history) {
        repository_select(d, *history);
    }
    assert_int_equal(repository_list(d, &list, &why), 0);
    int err = recovery_find(d, &list, at, &p, &why);
    REQUIRE(err == 0 || err == ERR_NOT_FOUND || err == ERR_MISMATCH);
    if (!err) {
        FILE *copy = fopen("copy.db", "w+");
        struct observation hashed = {0};
        const struct recovery_options options = {.ret_hashed =
                                                     draw(2) ? &hashed : NULL};
        REQUIRE(recovery_fetch(d, &list, &p, options, copy, &why) == 0);
        fclose(copy);
        store_read(&fetched, "copy.db");
        REQUIRE(fetched.revision == (p.revision ? p.revision : 1));
        REQUIRE(at || p.unreachable_revision == 0);
        int i = model.state_count - 1;
        uint64_t hash = store_hash(&fetched);
        while (i >= 0 && (model.states[i].revision != fetched.revision ||
                          model.states[i].hash != hash)) {
            i--;
        }
        bool has_existed = i >= 0;
        REQUIRE(has_existed);
        REQUIRE(!hashed.has_hash || descends(i, (int)hashed.hash));
        observation_release(&hashed);
        *ret_state = i;
    }
    repository_list_release(&list);
    repository_close(d);
    return err;
}

static bool has_keys(const struct promise *p)
{
    return p->state >= 0 && model.states[p->state].revision > 1;
}

static struct recovery_point *read_histories(size_t *ret_count)
{
    struct repository *d;
    struct repository_list list;
    assert_int_equal(repository_open("backups", true, &d, &why), 0);
    assert_int_equal(repository_list(d, &list, &why), 0);
    struct recovery_point *all = recovery_last_states(&list, ret_count);
    repository_list_release(&list);
    repository_close(d);
    return all;
}

static struct at draw_at(const struct recovery_point *last)
{
    return draw(2) ? (struct at){AT_REVISION, last->revision - draw(12)}
                   : (struct at){AT_TIME, last->time - draw(2 * EVERY_S)};
}

static void check_default(void)
{
    int newest = model.cluster, state = -1, written = 0;
    while (newest >= 0 && !has_keys(&run.promises[newest])) {
        newest--;
    }
    if (newest < 0) {
        return;
    }
    for (int i = 0; i < model.state_count; i++) {
        written |=
            model.states[i].revision > 1 && model.states[i].cluster != newest;
    }
    const struct promise *p = &run.promises[newest];
    int err = fetch(NULL, NULL, &state);
    if (err) {
        REQUIRE(err == ERR_MISMATCH && written);
        REQUIRE(newest < model.cluster || !p->is_known_restored ||
                run.has_jumped);
        return;
    }
    /* A later cluster replaces this one only if somebody has restored it. */
    int cluster = model.states[state].cluster;
    if (cluster <= newest || !run.promises[cluster].is_restored) {
        REQUIRE(descends(state, p->state));
        /* Without IDs, clusters that differ only in their users are one. */
        REQUIRE(!p->has_id || fetched.users >= p->users);
    }
}

static void check(void)
{
    size_t count;
    struct recovery_point *all = read_histories(&count);
    int last[STEPS + 1], state;
    /* A cluster has one history, however often its job fails. */
    REQUIRE(count <= (size_t)model.cluster + 1);
    for (size_t i = 0; i < count; i++) {
        struct at at = draw_at(&all[i]);
        REQUIRE(fetch(&all[i].label.history, NULL, &last[i]) == 0);
        fetch(draw(4) ? &all[i].label.history : NULL, &at, &state);
    }
    for (int c = 0; c <= model.cluster; c++) {
        bool is_kept = !has_keys(&run.promises[c]);
        for (size_t i = 0; i < count && !is_kept; i++) {
            is_kept = descends(last[i], run.promises[c].state);
        }
        REQUIRE(is_kept);
    }
    free(all);
    check_default();
}

/* ---- what happens ---- */

static void start_cluster(bool restores)
{
    size_t count;
    struct recovery_point *all = read_histories(&count);
    const struct recovery_point *from = count ? &all[draw((int)count)] : NULL;
    struct at at = from ? draw_at(from) : (struct at){0};
    bool is_last = draw(2);
    model.state = -1;
    model.is_restored = restores && from &&
                        fetch(draw(2) ? NULL : &from->label.history,
                              is_last ? NULL : &at, &model.state) == 0;
    int64_t stored_revision = from ? from->revision : 0;
    free(all);
    /* A compacted past state needs an ID or a bump; see change_cluster(). */
    bool needs_bump =
        run.upgrades || (!run.has_ids && !is_last && fetched.compacted);
    /* The volumes of the last cluster are reverted to a state that the backups
     * have gone beyond. Its history ID stays. */
    bool reverts = model.is_restored && model.history_id && !run.upgrades &&
                   model.states[model.state].cluster == model.cluster &&
                   fetched.revision < stored_revision && fetched.revision > 1;
    bool bumps = model.is_restored && !reverts && (needs_bump || draw(4));
    model.store =
        model.is_restored ? fetched : (struct store){.revision = 1, .users = 2};
    if (bumps) {
        int64_t revision = model.store.revision + BUMP;
        model_append(&model.store.all,
                     (struct model_change){revision, .key = -1});
        model.store.revision = revision;
        store_compact(&model.store, revision);
    }
    model.cluster++;
    model.runs = true;
    model.lease = 0;
    if (reverts) {
        TELL("the volumes are reverted\n");
        model.is_restored = false;
    } else {
        model.history_id = run.has_ids ? rng_next(&model.rng) | 1 : 0;
        model.lineage.count = 0;
        model.has_parent = model.is_restored;
    }
    cluster_elect(model.is_restored ? 0 : model.store.revision);
    times_release(&model.times);
    times_init(&model.times);
    cluster_note_state();
    run.is_stored = false;
    run.promises[model.cluster] =
        (struct promise){.state = -1,
                         .is_restored = model.is_restored,
                         .is_known_restored = model.is_restored && run.has_ids};
    /* The job may not see that the revision was lower. */
    for (bool hides = reverts && draw(2);
         hides && model.store.revision <= stored_revision;) {
        cluster_write();
    }
    TELL("cluster %d: restored %d, revision %lld\n", model.cluster,
         model.is_restored, (long long)model.store.revision);
}

static void change_cluster(int kind)
{
    struct store *s = &model.store;
    if (kind < 7) {
        for (int i = draw(5) ? draw(3) : draw(20); i >= 0; i--) {
            cluster_write();
        }
    } else if (kind == 7) {
        cluster_end_lease();
    } else if (kind == 8) {
        s->users++;
    } else if ((run.has_ids && !run.upgrades) || run.is_stored) {
        /* If the stored state has no ID, a cluster that has compacted the last
         * stored revision before its first backup cannot be told from its
         * predecessor. */
        int64_t revision = s->revision - draw(4);
        store_compact(s, revision > s->compacted ? revision : s->compacted);
    }
    TELL("revision %lld, compacted %lld, users %d\n", (long long)s->revision,
         (long long)s->compacted, (int)s->users);
}

static void step(void)
{
    static const int64_t jumps_s[] = {-200000, -3600, -7, 90, 700, 200000};
    int kind = draw(30);
    int64_t jump_s = jumps_s[draw(6)];
    if (kind < 10 && model.runs) {
        change_cluster(kind);
    } else if (kind < 10) {
        start_cluster(draw(3));
    } else if (kind < 18) {
        job_work();
    } else if (kind < 21 && !run.repository) {
        TELL("the job starts\n");
        job_start();
    } else if (kind == 21) {
        run.operations_left = run.repository ? draw(6) : -1;
        job_tick();
    } else if (kind == 22) {
        TELL("the connection breaks, and another member leads\n");
        cluster_elect(model.store.revision);
        source_unwatch(&run.source);
    } else if (kind == 23) {
        TELL("a clock jumps by %lld\n", (long long)jump_s);
        run.has_jumped = true;
        model.job_clock_s += draw(3) ? jump_s : 0;
        model.server_clock_s += draw(3) ? jump_s : 0;
        times_doubt(&model.times, model.server_clock_s);
    } else if (kind == 24) {
        pass_time(jump_s > 0 ? jump_s : 31);
    } else if (kind == 25) {
        TELL("the cluster is lost\n");
        model.runs = false;
        check();
    } else if (kind == 26 && run.upgrades && !run.has_ids && model.runs) {
        TELL("the cluster gets an ID\n");
        run.has_ids = true;
        model.history_id = rng_next(&model.rng) | 1;
        model.is_restored = false;
    } else if (kind == 27) {
        check();
    }
}

static int remove_file(const char *path, const struct stat *st, int kind,
                       struct FTW *at)
{
    return remove(path);
}

static void run_sequence(uint64_t seed, bool prints)
{
    nftw("backups", remove_file, 4, FTW_DEPTH);
    model = (struct model){.rng = {seed},
                           .cluster = -1,
                           .job_clock_s = START_S,
                           .server_clock_s = START_S};
    run = (struct run){.seed = seed, .prints = prints};
    run.has_ids = draw(2);
    run.upgrades = !run.has_ids && draw(2);
    run.follows = draw(5);
    run.options.codec.compresses = draw(4) == 0;
    run.options.codec.recipients = draw(4) ? NULL : &recipients;
    run.retention.keep = draw(4);
    run.retention.keep_s = draw(2) ? 3 * EVERY_S : 3 * 24 * 3600;
    run.retention.every_s = run.follows ? EVERY_S : 0;
    model.busy_percent = draw(2) ? 0 : 10;
    start_cluster(false);
    job_start();
    for (int i = 0; i < STEPS; i++) {
        step();
    }
    check();
    job_end();
    times_release(&model.times);
}

static void drawn_sequences(void **state)
{
    bool is_one = getenv("BACKUP_SEED") && !getenv("BACKUP_RUNS");
    uint64_t first = test_env_number("BACKUP_SEED", 1);
    uint64_t runs = is_one ? 1 : test_env_number("BACKUP_RUNS", RUNS);
    age_key_generate(identities.all[0], recipients.all[0]);
    setenv("TMPDIR", ".", 1);
    for (uint64_t seed = first; seed < first + runs; seed++) {
        run_sequence(seed, is_one);
    }
    buf_release(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(drawn_sequences)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
