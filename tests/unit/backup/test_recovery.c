/*
 * Restoration of past states. A model writes and deletes keys, some with
 * leases, for hours of simulated time, and the changes are saved to a
 * repository as from a cluster. The state restored for any second must equal
 * the model's.
 */
#include "recovery_model.h"

/* ---- full backups ---- */

/* The first backup is an empty store, the others are the states of their
 * revisions. */
static void save_first(int64_t time)
{
    static char bytes[17];
    const struct row rows[] = {
        rev_row(1, true, "\x0a\x01z", 3),
        {.bucket = "lease",
         .key = {0, 0, 0, 0, 0, 0, 0, 120},
         .key_size = 8,
         .value = "\x08\x78\x10\x05",
         .value_size = 4},
        number_row("consistent_index", 4711, bytes),
    };
    struct repository_backup b = {.time = time, .revision = 1};
    make_snapshot("copy.db", rows, 3);
    assert_int_equal(repository_store(repository, "copy.db", &b, &why), 0);
}

static void save_next(const struct model *m)
{
    struct repository_list list;
    struct recovery_point at;
    struct repository_backup b = {.time = m->now_s, .revision = m->revision};
    assert_int_equal(find(&(struct at){AT_REVISION, m->revision}, &at, &list),
                     0);
    FILE *copy = open_copy();
    assert_int_equal(
        recovery_fetch(repository, &list, &at, as_observed, copy, &why), 0);
    fclose(copy);
    assert_int_equal(repository_store(repository, "copy.db", &b, &why), 0);
    repository_list_release(&list);
}

/* Several hours with bursts of changes, restarts of the follower, and a full
 * backup every hour. */
static void live(struct model *m, struct change_writer *p)
{
    struct times times;
    times_init(&times);
    save_first(m->now_s);
    keep_past(m);
    change_writer_begin(p, m->now_s, m->now_s, m->revision);
    int64_t saved_s = m->now_s;
    for (int i = 0; i < STEPS; i++) {
        int64_t at_s = m->now_s;
        for (int k = draw(4); k > 0; k--) {
            change(m, p);
        }
        if (m->revision > times_revision(&times) && m->revision > p->last) {
            times_add(&times, m->revision, at_s, at_s);
        }
        m->now_s += draw(20) == 0 ? draw(100) : 1 + draw(10);
        if (draw(3) == 0) {
            store(p, m, &times);
        }
        if (draw(300) == 0) {
            store(p, m, &times);
            change_writer_begin(p, p->chain, p->until, p->last);
        }
        if (m->now_s - saved_s > 3600) {
            store(p, m, &times);
            save_next(m);
            saved_s = m->now_s;
        }
    }
    m->now_s += 60; /* stores an empty change file */
    store(p, m, &times);
    times_release(&times);
}

static void any_second(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    rng.state = 7;
    change_writer_init(&p, repository);
    live(&m, &p);
    for (int i = 0; i < 200; i++) {
        int64_t at_s = START_S + 1 + draw((int)(m.now_s - START_S));
        has_state(&(struct at){AT_TIME, at_s}, model_at(at_s));
    }
    for (int i = 0; i < 20; i++) {
        const struct model *one = &past[draw((int)past_count)];
        has_state(&(struct at){AT_REVISION, one->revision}, one);
    }
    is_refused(&(struct at){AT_TIME, START_S - 1}, "any point in time from");
    is_refused(&(struct at){AT_TIME, m.now_s + 1}, "any point in time from");
    is_refused(&(struct at){AT_REVISION, m.revision + 1}, "revisions 1 to");
    change_writer_release(&p);
}

/* ---- damaged and missing files ---- */

/* Ten consecutive change files of ten seconds, each with a change. */
static void ten_files(struct model *m, struct change_writer *p)
{
    struct times times;
    times_init(&times);
    change_writer_init(p, repository);
    save_first(m->now_s);
    keep_past(m);
    change_writer_begin(p, m->now_s, m->now_s, m->revision);
    for (int i = 0; i < 10; i++) {
        change(m, p);
        times_add(&times, m->revision, m->now_s + 5, m->now_s + 5);
        past[past_count - 1].now_s = m->now_s + 5;
        m->now_s += 10;
        store(p, m, &times);
    }
    times_release(&times);
}

/* It may have users that were changed later in that second. */
static void backup_of_the_requested_second(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    struct repository_list list;
    struct recovery_point at;
    ten_files(&m, &p);
    save_next(&m);
    assert_int_equal(find(&(struct at){AT_TIME, m.now_s}, &at, &list), 0);
    assert_int_equal(at.revision, m.revision);
    assert_int_equal(at.base.time, START_S);
    repository_list_release(&list);
    change_writer_release(&p);
}

static char *nth_file(size_t n)
{
    struct repository_list list;
    assert_int_equal(repository_list(repository, &list, &why), 0);
    assert_true(n < list.change_count);
    char *path = mem_printf("repository/%s", list.changes[n].name);
    repository_list_release(&list);
    return path;
}

/* The error names the damaged change file, and states that do not need this
 * change file can be restored. */
static void damaged_file(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    struct repository_list list;
    struct recovery_point at;
    ten_files(&m, &p);
    char *path = nth_file(5);
    FILE *f = fopen(path, "r+");
    assert_int_equal(fseek(f, -9, SEEK_END), 0);
    int c = fgetc(f);
    assert_int_equal(fseek(f, -1, SEEK_CUR), 0);
    fputc(c ^ 1, f);
    fclose(f);
    has_state(&(struct at){AT_TIME, START_S + 50}, model_at(START_S + 50));
    assert_int_equal(find(&(struct at){AT_REVISION, 9}, &at, &list), 0);
    FILE *copy = open_copy();
    assert_int_equal(
        recovery_fetch(repository, &list, &at, as_observed, copy, &why),
        ERR_CORRUPT);
    assert_non_null(strstr(buf_text(&why), path));
    fclose(copy);
    repository_list_release(&list);
    free(path);
    change_writer_release(&p);
}

/* No state after a missing change file can be restored, and the error names the
 * gap.
 */
static void lost_file(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    ten_files(&m, &p);
    char *path = nth_file(5);
    assert_int_equal(unlink(path), 0);
    free(path);
    has_state(&(struct at){AT_TIME, START_S + 50}, model_at(START_S + 50));
    is_refused(&(struct at){AT_TIME, START_S + 70}, "(revisions 1 to 6)");
    change_writer_release(&p);
}

static int fetch_last(void)
{
    struct repository_list list;
    struct recovery_point at;
    FILE *copy = open_copy();
    assert_int_equal(find(NULL, &at, &list), 0);
    int err = recovery_fetch(repository, &list, &at, as_observed, copy, &why);
    fclose(copy);
    repository_list_release(&list);
    return err;
}

/* The name of a streamed backup is chosen before its content is known. */
static void backup_with_less_than_its_name(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    ten_files(&m, &p);
    struct repository_backup b = {.time = m.now_s, .revision = 7};
    has_state(&(struct at){AT_REVISION, 5}, &past[5 - FIRST_REVISION]);
    assert_int_equal(repository_store(repository, "copy.db", &b, &why), 0);
    has_state(NULL, &m);
    has_state(&(struct at){AT_REVISION, 7}, &past[7 - FIRST_REVISION]);
    change_writer_release(&p);
}

static void file_that_lacks_a_revision(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    struct times times;
    times_init(&times);
    ten_files(&m, &p);
    m.revision++;
    change(&m, &p);
    store(&p, &m, &times);
    assert_int_equal(fetch_last(), ERR_CORRUPT);
    assert_non_null(
        strstr(buf_text(&why), "Use --at 11 to get the last state"));
    change_writer_release(&p);
}

/* Stores ten files, and one more with a key that has this lease. */
static void store_key_with_lease(int64_t lease, bool has_record)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    struct times times;
    times_init(&times);
    ten_files(&m, &p);
    m.revision++;
    m.keys[0].created = m.revision;
    m.keys[0].version = m.keys[0].value = 1;
    m.keys[0].lease = lease;
    tell(&p, &m, 0, false);
    p.lease_count = has_record ? p.lease_count : 0;
    store(&p, &m, &times);
    change_writer_release(&p);
}

/* Clients may choose the ID of a lease. */
static void lease_with_a_negative_id(void **state)
{
    store_key_with_lease(-1, true);
    assert_int_equal(fetch_last(), 0);
}

static void note_ttl(void *ctx, const struct restore_lease *l)
{
    ((int64_t *)ctx)[l->id] = l->ttl_s;
}

/* cofre 0.3 wrote such files after an ID was granted again. */
static void lease_without_a_record(void **state)
{
    int64_t ttl_s[256] = {0};
    store_key_with_lease(255, false);
    assert_int_equal(fetch_last(), 0);
    assert_int_equal(restore_each_lease("copy.db", note_ttl, ttl_s), 0);
    assert_int_equal(ttl_s[255], CHANGES_UNKNOWN_TTL_S);
}

static void damaged_empty_file(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    struct times times;
    times_init(&times);
    ten_files(&m, &p);
    m.now_s += 60;
    store(&p, &m, &times);
    char *path = nth_file(10);
    assert_int_equal(truncate(path, 10), 0);
    has_state(NULL, &m);
    free(path);
    change_writer_release(&p);
}

/* Lease 120 of the full backup has been granted again with another TTL, and
 * lease 200 has no key. An idle cluster has its observation in an empty file,
 * which the next one replaces. */
static void compaction_and_leases(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct restore_lease leases[] = {{120, 7}, {200, 9}};
    int64_t ttl_s[256] = {0}, expected_s[256] = {[120] = 7, [200] = 9};
    struct restore_status status;
    struct change_writer p;
    struct times times;
    times_init(&times);
    ten_files(&m, &p);
    change_writer_observe(
        &p, &(struct observation){m.now_s, m.revision, 9, .leases = leases, 2});
    for (int i = 0; i < 3; i++) {
        store(&p, &m, &times);
        m.now_s += 60;
    }
    has_state(NULL, &m);
    assert_int_equal(restore_status_read("copy.db", ".", &status), 0);
    assert_int_equal(status.compact_revision, 9);
    assert_int_equal(restore_each_lease("copy.db", note_ttl, ttl_s), 0);
    for (int key = 0; key < KEYS; key++) {
        int64_t id = m.keys[key].lease;
        expected_s[id] = id && id != 120 ? 10 + id : expected_s[id];
    }
    assert_memory_equal(ttl_s, expected_s, sizeof ttl_s);
    change_writer_release(&p);
}

/* The cluster was restored from its first backup and writes other changes under
 * the same revisions. */
static void another_line(void **state)
{
    struct model old = {.revision = FIRST_REVISION, .now_s = START_S}, new;
    struct change_writer p;
    new = old;
    ten_files(&old, &p);
    change_writer_release(&p);
    const struct model then = *model_at(START_S + 70);
    past_count = 0;
    new.now_s = START_S + 1000;
    ten_files(&new, &p);
    has_state(&(struct at){AT_TIME, START_S + 70}, &then);
    has_state(&(struct at){AT_TIME, START_S + 1070}, model_at(START_S + 1070));
    is_refused(&(struct at){AT_TIME, START_S + 500}, ", and from ");
    change_writer_release(&p);
}

/* ---- deletion of old backups ---- */

static void thin(int64_t keep, int64_t keep_s, int64_t now_s)
{
    struct repository_list list;
    assert_int_equal(repository_list(repository, &list, &why), 0);
    retention_choose(&list,
                     &(struct retention_rule){keep, keep_s, now_s, "none"});
    for (size_t i = 0; i < list.count; i++) {
        if (list.all[i].is_expired) {
            repository_remove(repository, list.all[i].name, &why);
        }
    }
    for (size_t i = 0; i < list.change_count; i++) {
        if (list.changes[i].is_expired) {
            repository_remove_changes(repository, list.changes[i].name, &why);
        }
    }
    repository_list_release(&list);
}

static size_t backup_count(void)
{
    struct repository_list list;
    assert_int_equal(repository_list(repository, &list, &why), 0);
    size_t count = list.count;
    repository_list_release(&list);
    return count;
}

/* Every second of the retention period can still be restored. */
static void thinned(void **state)
{
    enum { KEPT_S = 3600 };
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    rng.state = 11;
    change_writer_init(&p, repository);
    live(&m, &p);
    size_t before = backup_count();
    thin(0, m.now_s - START_S, m.now_s);
    assert_int_equal(backup_count(), before);
    thin(0, KEPT_S, m.now_s);
    assert_true(backup_count() < before);
    for (int i = 0; i < 30; i++) {
        int64_t at_s = m.now_s - draw(KEPT_S);
        has_state(&(struct at){AT_TIME, at_s}, model_at(at_s));
    }
    thin(1, 0, m.now_s);
    assert_int_equal(backup_count(), 1);
    is_refused(&(struct at){AT_TIME, START_S + 10}, "any point in time from");
    change_writer_release(&p);
}

/* Some days later one backup per day remains, and the newest one. */
static void one_a_day(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    rng.state = 13;
    change_writer_init(&p, repository);
    live(&m, &p);
    assert_true(backup_count() > 2);
    thin(0, 30 * 24 * 3600, m.now_s + 3 * 24 * 3600);
    assert_int_equal(backup_count(), 2);
    for (int i = 0; i < 10; i++) {
        int64_t at_s = START_S + 1 + draw((int)(m.now_s - START_S));
        has_state(&(struct at){AT_TIME, at_s}, model_at(at_s));
    }
    change_writer_release(&p);
}

static void frequent_user_changes_keep_the_period(void **state)
{
    enum { COUNT = 30, KEEP = 4, EVERY_S = 3600, STEP_S = 300 };
    struct repository_backup all[COUNT];
    const time_t start = START_S / EVERY_S * EVERY_S,
                 now = start + COUNT * STEP_S;
    for (int i = 0; i < COUNT; i++) {
        all[i] = (struct repository_backup){.time = start + i * STEP_S,
                                            .made = start + i * STEP_S,
                                            .revision = 2 + i,
                                            .users = 1 + (uint64_t)i};
    }
    struct change_file changes = {
        .chain = start, .until = now, .first = 3, .last = 2 + COUNT};
    struct repository_list list = {
        .all = all, .count = COUNT, .changes = &changes, .change_count = 1};
    retention_choose(&list, &(struct retention_rule){.keep = KEEP,
                                                     .now = now,
                                                     .newest = "none",
                                                     .every_s = EVERY_S});
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(all[i].is_expired,
                         i * STEP_S % EVERY_S != 0 && i < COUNT - 2 * KEEP);
    }
}

static void overlapping_histories_need_a_choice(void **state)
{
    const uint64_t first = UINT64_C(1) << HISTORY_POSITION_SHIFT;
    struct repository_backup all[] = {
        {.time = START_S, .revision = 5, .label = {true, first}},
        {.time = START_S + 10,
         .revision = 9,
         .label = {true, 2 * first | HISTORY_RESTORED}}};
    struct repository_list list = {.all = all, .count = 2};
    struct recovery_point p;
    assert_int_equal(recovery_find(repository, &list, NULL, &p, &why), 0);
    assert_int_equal(p.revision, 9);
    all[0].time += 20;
    assert_int_equal(recovery_find(repository, &list, NULL, &p, &why),
                     ERR_MISMATCH);
}

static void names(void **state)
{
    static const char *const bad[] = {
        "changes-20261219T000000Z-20261219T010203Z-4712-4710.gz",
        "changes-20261219T000000Z-20261219T010203Z-04712-4800.gz",
        "changes-20261219T000000Z-20261219T010203Z-4712-4800.gz.part",
        "changes-20261219T000000Z-20261399T010203Z-4712-4800.gz",
        "changes-20261219T000000Z-4712-4800.gz",
        "changes-",
        "",
    };
    struct change_file p = {
        .chain = START_S, .until = START_S + 9, .first = 4712, .last = 4711};
    struct change_file again;
    changes_make_name(&p);
    assert_true(changes_parse_name(p.name, &again));
    assert_int_equal(again.chain, p.chain);
    assert_int_equal(again.until, p.until);
    assert_int_equal(again.first, 4712);
    assert_int_equal(again.last, 4711);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_false(changes_parse_name(bad[i], &again));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(any_second, setup, teardown),
        cmocka_unit_test_setup_teardown(backup_of_the_requested_second, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(damaged_file, setup, teardown),
        cmocka_unit_test(frequent_user_changes_keep_the_period),
        cmocka_unit_test_setup_teardown(overlapping_histories_need_a_choice,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(lost_file, setup, teardown),
        cmocka_unit_test_setup_teardown(backup_with_less_than_its_name, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(file_that_lacks_a_revision, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(lease_with_a_negative_id, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(lease_without_a_record, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(damaged_empty_file, setup, teardown),
        cmocka_unit_test_setup_teardown(compaction_and_leases, setup, teardown),
        cmocka_unit_test_setup_teardown(another_line, setup, teardown),
        cmocka_unit_test_setup_teardown(thinned, setup, teardown),
        cmocka_unit_test_setup_teardown(one_a_day, setup, teardown),
        cmocka_unit_test(names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
