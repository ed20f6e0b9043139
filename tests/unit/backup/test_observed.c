/*
 * The leases and the compaction of a past state. Both change without a new
 * revision, so a restore takes them from observations.
 */
#include "../restore/snapshots.h"

#include "backup/change_writer.h"
#include "backup/recovery.h"
#include "base/mem.h"

/* Sets of leases are bit masks of their IDs. */
enum { A = 1 << 1, B = 1 << 2, C = 1 << 3, TTL_S = 5, START_S = 1699972800 };

static struct repository *repository;
static struct repository_backup base;
static struct change_writer writer;
static struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);

/* ---- the job; times are seconds since START_S ---- */

/* A full backup of revision 1 with lease A. */
static int observed_setup(void **state)
{
    static char bytes[17];
    const struct row rows[] = {
        rev_row(1, true, "\x0a\x01z", 3),
        {"lease", {[7] = 1}, 8, "\x08\x01\x10\x05", 4},
        number_row("consistent_index", 4711, bytes),
    };
    base = (struct repository_backup){.time = START_S, .revision = 1};
    make_snapshot("observed.db", rows, 3);
    assert_int_equal(system("rm -rf observed"), 0);
    assert_int_equal(repository_open("observed", true, &repository, &why), 0);
    change_writer_init(&writer, repository);
    change_writer_begin(&writer, START_S, START_S, 1);
    return repository_store(repository, "observed.db", &base, &why);
}

static int observed_teardown(void **state)
{
    change_writer_release(&writer);
    repository_close(repository);
    buf_reset(&why, 0);
    return 0;
}

static void store(int until_s, int changed_s)
{
    const int64_t ttl_s[] = {TTL_S, TTL_S};
    struct times times;
    times_init(&times);
    if (writer.newest > writer.last) {
        times_add(&times, writer.newest, START_S + changed_s,
                  START_S + changed_s);
    }
    assert_int_equal(
        change_writer_store(&writer, START_S + until_s, &times, ttl_s, &why),
        0);
    assert_int_equal(housekeeping_run(&writer.housekeeping, repository, &why),
                     0);
    times_release(&times);
}

/* Overwrites the only key, and stores the change a second later. */
static void observed_put(int at_s, int leases)
{
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    Pb__Event event = PB__EVENT__INIT;
    kv.key = kv.value = (ProtobufCBinaryData){1, (uint8_t *)"k"};
    kv.create_revision = 2;
    kv.version = writer.newest;
    kv.mod_revision = writer.newest + 1;
    kv.lease = leases ? __builtin_ctz((unsigned)leases) : 0;
    event.kv = &kv;
    change_writer_take(&writer, &event);
    store(at_s + 1, at_s);
}

/* `padding` further leases make the observation large. */
static void observe_padded(int at_s, int leases, int64_t compact_revision,
                           int padding)
{
    struct observation o = {START_S + at_s, writer.newest, compact_revision};
    o.leases = mem_alloc((size_t)(padding + 3) * sizeof *o.leases);
    for (int id = 1; id <= 3 + padding; id++) {
        if (id > 3 || leases & 1 << id) {
            o.leases[o.lease_count++] = (struct restore_lease){id, TTL_S};
        }
    }
    change_writer_observe(&writer, &o);
    observation_release(&o);
    store(at_s + 1, 0);
}

static void observed_observe(int at_s, int leases, int64_t compact_revision)
{
    observe_padded(at_s, leases, compact_revision, 0);
}

/* As save.c does, it has no TTLs. */
static void observe_base(void)
{
    struct restore_lease a = {1};
    const struct observation o = {START_S, 1, 0, true, 0, &a, 1};
    assert_int_equal(
        repository_store_observation(repository, base.name, &o, &why), 0);
}

/* ---- restoring ---- */

static void observed_note_lease(void *ctx, const struct restore_lease *l)
{
    assert_int_equal(l->ttl_s, TTL_S);
    *(int *)ctx |= l->id <= 3 ? 1 << l->id : 0;
}

static int skipped_count; /* in the last fetch */

static void count_skipped(const char *reason)
{
    skipped_count++;
}

static void observed_fetch(const struct at *at, int *ret_leases,
                           int64_t *ret_compacted)
{
    struct repository_list list;
    struct recovery_point p;
    struct restore_status status;
    FILE *copy = fopen("observed.db", "w+");
    assert_int_equal(repository_list(repository, &list, &why), 0);
    assert_int_equal(recovery_find(repository, &list, at, &p, &why), 0);
    const struct recovery_options options = {.skipped = count_skipped};
    skipped_count = 0;
    assert_int_equal(recovery_fetch(repository, &list, &p, options, copy, &why),
                     0);
    fclose(copy);
    repository_list_release(&list);
    *ret_leases = 0;
    assert_int_equal(
        restore_each_lease("observed.db", observed_note_lease, ret_leases), 0);
    assert_int_equal(restore_status_read("observed.db", ".", &status), 0);
    *ret_compacted = status.compact_revision;
}

#define AT(s) (&(struct at){AT_TIME, START_S + (s)})
#define EXPECT(at, leases, compact_revision)           \
    do {                                               \
        int found;                                     \
        int64_t compacted;                             \
        observed_fetch(at, &found, &compacted);        \
        assert_int_equal(found, leases);               \
        assert_int_equal(compacted, compact_revision); \
    } while (0)

/* ---- tests ---- */

static void later_observation_in_a_joined_file(void **state)
{
    observed_put(2, 0);
    observed_observe(4, A, 0);
    observed_observe(20, B, 2);
    observed_put(700, 0);
    EXPECT(AT(10), A, 0);
    EXPECT(AT(20), A, 0);
    EXPECT(AT(21), B, 2);
}

static void observation_after_the_last_change(void **state)
{
    observed_put(2, 0);
    observed_put(4, 0);
    observed_observe(10, B, 3);
    store(60, 0);
    EXPECT(AT(30), B, 3);
    observed_put(70, 0);
    EXPECT(AT(30), B, 3);
    EXPECT((&(struct at){AT_REVISION, 3}), B, 3);
}

static void expect_each_observation(int padding)
{
    observed_put(2, 0);
    observed_put(4, C);
    observed_put(6, 0);
    observed_observe(7, A, 0);
    observe_padded(10, A | B, 0, padding);
    observe_padded(20, B, 2, padding);
    observe_padded(30, C, 2, padding);
    for (int i = 0; i < 3; i++) {
        EXPECT(AT(5), A | C, 0);
        EXPECT(AT(15), A | B, 0);
        EXPECT(AT(25), B, 2);
        EXPECT(AT(31), C, 2);
        EXPECT(NULL, C, 2);
        observed_put(40 + i * 700, 0); /* the second one joins the files */
    }
}

static void several_observations_of_a_revision(void **state)
{
    expect_each_observation(0);
}

static void several_large_observations_of_a_revision(void **state)
{
    expect_each_observation(10000);
}

static void no_change_since_the_full_backup(void **state)
{
    observed_observe(10, B, 0);
    observed_observe(20, C, 0);
    observed_put(30, 0);
    EXPECT(AT(5), A, 0);
    EXPECT(AT(15), B, 0);
    EXPECT(AT(25), C, 0);
}

/* The next process does not repeat the observations of the empty file. */
static void observation_before_a_restart(void **state)
{
    observed_put(2, 0);
    observed_observe(10, B, 2);
    change_writer_begin(&writer, writer.chain, writer.until, writer.last);
    observed_put(20, 0);
    observed_put(30, 0);
    EXPECT(AT(25), B, 2);
    EXPECT(NULL, B, 2);
}

static void last_state_depends_on_no_clock(void **state)
{
    observed_put(2, 0);
    observed_observe(5000, B, 0);
    observed_observe(10, C, 2);
    EXPECT(NULL, C, 2);
}

/* The joined file has the TTLs of all leases that its changes have. */
static void put_leased_keys(void)
{
    observed_put(2, 0);
    observed_put(10, B);
    observed_put(700, C);
}

static void observation_of_the_full_backup(void **state)
{
    observe_base();
    put_leased_keys();
    EXPECT(AT(5), A, 0);
    EXPECT(AT(15), A | B, 0);
}

/* This is a repository of cofre 0.3. */
static void no_lease_is_dropped_without_observations(void **state)
{
    put_leased_keys();
    EXPECT(AT(5), A | B | C, 0);
    EXPECT(NULL, A | B | C, 0);
}

static void damaged_observation_of_the_full_backup(void **state)
{
    char *name = mem_printf("%s" REPOSITORY_OBSERVATION_END, base.name);
    assert_int_equal(
        repository_store_bytes(repository, name, slice_str("damaged"), &why),
        0);
    free(name);
    put_leased_keys();
    EXPECT(AT(5), A | B | C, 0);
    assert_int_equal(skipped_count, 1);
}

/* The file after the state is read for its observations alone. */
static void damaged_file_after_the_state(void **state)
{
    struct repository_list list;
    observed_put(2, 0);
    observed_observe(4, B, 2);
    observed_put(10, 0);
    observed_put(20, 0);
    assert_int_equal(repository_list(repository, &list, &why), 0);
    assert_int_equal(repository_store_bytes(repository, list.changes[2].name,
                                            slice_str("damaged"), &why),
                     0);
    repository_list_release(&list);
    EXPECT((&(struct at){AT_REVISION, 3}), B, 2);
    assert_int_equal(skipped_count, 1);
}

#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, observed_setup, observed_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(later_observation_in_a_joined_file),
        TEST(observation_after_the_last_change),
        TEST(several_observations_of_a_revision),
        TEST(several_large_observations_of_a_revision),
        TEST(no_change_since_the_full_backup),
        TEST(observation_before_a_restart),
        TEST(last_state_depends_on_no_clock),
        TEST(observation_of_the_full_backup),
        TEST(no_lease_is_dropped_without_observations),
        TEST(damaged_observation_of_the_full_backup),
        TEST(damaged_file_after_the_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
