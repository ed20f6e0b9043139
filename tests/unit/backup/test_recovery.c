/*
 * Restoration of past states. A model writes and deletes keys, some with
 * leases, for hours of simulated time, and the changes are saved to a
 * repository as from a cluster. The state restored for any second must equal
 * the model's.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../restore/snapshots.h"

#include "backup/change_writer.h"
#include "backup/recovery.h"
#include "backup/retention.h"
#include "base/mem.h"
#include "base/rng.h"

enum { KEYS = 20, STEPS = 1500, FIRST_REVISION = 1, START_S = 1699972800 };

struct model {
    int64_t revision;
    int64_t now_s;
    struct {
        int64_t created, version, lease;
        int value; /* 0: the key does not exist */
    } keys[KEYS];
};

static struct rng rng;
static struct repository *repository;
static struct buf why;
/* the state after each revision, from FIRST_REVISION on */
static struct model *past;
static size_t past_count;

static int draw(int n)
{
    return (int)rng_below(&rng, (uint64_t)n);
}

static int setup(void **state)
{
    buf_init(&why, REPOSITORY_WHY_MAX);
    return system("rm -rf repository") == 0 &&
                   repository_open("repository", true, &repository, &why) == 0
               ? 0
               : -1;
}

static int teardown(void **state)
{
    repository_close(repository);
    buf_release(&why);
    free(past);
    past = NULL;
    past_count = 0;
    return 0;
}

static void keep_past(const struct model *m)
{
    past = mem_realloc(past, (past_count + 1) * sizeof *past);
    past[past_count++] = *m;
}

/* ---- the cluster ---- */

static void tell(struct change_writer *p, const struct model *m, int key,
                 bool is_delete)
{
    char name[8], value[16];
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    Pb__Event event = PB__EVENT__INIT;
    snprintf(name, sizeof name, "k%02d", key);
    snprintf(value, sizeof value, "%d", m->keys[key].value);
    kv.key = (ProtobufCBinaryData){strlen(name), (uint8_t *)name};
    kv.mod_revision = m->revision;
    event.kv = &kv;
    if (is_delete) {
        event.type = PB__EVENT__EVENT_TYPE__DELETE;
    } else {
        kv.value = (ProtobufCBinaryData){strlen(value), (uint8_t *)value};
        kv.create_revision = m->keys[key].created;
        kv.version = m->keys[key].version;
        kv.lease = m->keys[key].lease;
    }
    change_writer_take(p, &event);
}

/* One revision: a few keys are written or deleted. */
static void change(struct model *m, struct change_writer *p)
{
    int first = draw(KEYS), count = 1 + draw(3);
    m->revision++;
    for (int i = 0; i < count; i++) {
        int key = (first + i) % KEYS;
        bool is_delete = m->keys[key].value && draw(4) == 0;
        if (is_delete) {
            memset(&m->keys[key], 0, sizeof m->keys[key]);
        } else {
            m->keys[key].created =
                m->keys[key].value ? m->keys[key].created : m->revision;
            m->keys[key].version++;
            m->keys[key].value = 1 + draw(1000000);
            m->keys[key].lease = draw(3) == 0 ? 100 + draw(50) : 0;
        }
        tell(p, m, key, is_delete);
    }
    keep_past(m);
}

static void store(struct change_writer *p, const struct model *m,
                  struct times *times)
{
    int64_t ttl_s[1000];
    for (size_t i = 0; i < p->lease_count; i++) {
        ttl_s[i] = 10 + p->leases[i];
    }
    assert_int_equal(change_writer_store(p, m->now_s, times, ttl_s, &why), 0);
    times_release(times);
    times_init(times);
}

/* ---- restoring a state ---- */

static FILE *open_copy(void)
{
    FILE *copy = fopen("copy.db", "w+");
    assert_non_null(copy);
    return copy;
}

struct compared {
    const struct model *m;
    int key;
    bool has_lease[256]; /* in the snapshot, by id */
};

static void read_leases(const char *snapshot, struct compared *c)
{
    struct snapshot_reader *r;
    struct slice id, lease;
    assert_int_equal(snapshot_reader_open(snapshot, &r), 0);
    assert_int_equal(snapshot_reader_bucket(r, "lease"), 0);
    while (snapshot_reader_next(r, &id, &lease) == 0) {
        c->has_lease[id.data[7]] = true;
    }
    snapshot_reader_close(r);
}

static bool compare_key(void *ctx, const struct restore_key *k)
{
    struct compared *c = ctx;
    char name[8], value[16];
    while (c->m->keys[c->key].value == 0) {
        c->key++;
        assert_true(c->key < KEYS);
    }
    snprintf(name, sizeof name, "k%02d", c->key);
    snprintf(value, sizeof value, "%d", c->m->keys[c->key].value);
    assert_true(slice_eq_str(k->key, name));
    assert_true(slice_eq_str(k->value, value));
    assert_int_equal(k->lease, c->m->keys[c->key].lease);
    assert_true(k->lease == 0 || c->has_lease[k->lease]);
    c->key++;
    return true;
}

static void is_state(const char *snapshot, const struct model *m)
{
    struct compared c = {.m = m};
    struct restore_status status;
    int64_t revision;
    read_leases(snapshot, &c);
    assert_int_equal(restore_status_read(snapshot, ".", &status), 0);
    assert_int_equal(status.revision, m->revision);
    assert_int_equal(restore_read_range(snapshot, ".", slice_of("", 1),
                                        slice_of("", 1), compare_key, &c,
                                        &revision),
                     0);
    assert_int_equal(revision, m->revision);
    for (; c.key < KEYS; c.key++) {
        assert_int_equal(m->keys[c.key].value, 0);
    }
}

static int find(const struct at *at, struct recovery_point *m,
                struct repository_list *list)
{
    buf_reset(&why, why.max);
    assert_int_equal(repository_list(repository, list, &why), 0);
    return recovery_find(repository, list, at, m, &why);
}

static void has_state(const struct at *at, const struct model *expected)
{
    struct repository_list list;
    struct recovery_point m;
    assert_int_equal(find(at, &m, &list), 0);
    assert_int_equal(m.revision, expected->revision);
    assert_int_equal(m.revision_latest, expected->revision);
    FILE *copy = open_copy();
    assert_int_equal(recovery_fetch(repository, &list, &m, copy, &why), 0);
    fclose(copy);
    is_state("copy.db", expected);
    repository_list_release(&list);
}

/* The state of the model when the second `at_s` began. */
static const struct model *model_at(int64_t at_s)
{
    size_t i = past_count - 1;
    while (past[i].now_s >= at_s && i > 0) {
        i--;
    }
    return &past[i];
}

static void is_refused(const struct at *at, const char *text)
{
    struct repository_list list;
    struct recovery_point m;
    assert_int_equal(find(at, &m, &list), ERR_NOT_FOUND);
    assert_non_null(strstr(buf_text(&why), text));
    repository_list_release(&list);
}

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
    assert_int_equal(recovery_fetch(repository, &list, &at, copy, &why), 0);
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
    is_refused(&(struct at){AT_TIME, START_S - 1}, "each second from");
    is_refused(&(struct at){AT_TIME, m.now_s + 1}, "each second from");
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
    assert_int_equal(recovery_fetch(repository, &list, &at, copy, &why),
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
    int err = recovery_fetch(repository, &list, &at, copy, &why);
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
    assert_non_null(strstr(buf_text(&why), "--at 11 gives the last state"));
    change_writer_release(&p);
}

/* Clients may choose the ID of a lease. */
static void lease_with_a_negative_id(void **state)
{
    struct model m = {.revision = FIRST_REVISION, .now_s = START_S};
    struct change_writer p;
    struct times times;
    times_init(&times);
    ten_files(&m, &p);
    m.revision++;
    m.keys[0].created = m.revision;
    m.keys[0].version = m.keys[0].value = 1;
    m.keys[0].lease = -1;
    tell(&p, &m, 0, false);
    store(&p, &m, &times);
    assert_int_equal(fetch_last(), 0);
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
    is_refused(&(struct at){AT_TIME, START_S + 10}, "each second from");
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
        cmocka_unit_test_setup_teardown(damaged_file, setup, teardown),
        cmocka_unit_test_setup_teardown(lost_file, setup, teardown),
        cmocka_unit_test_setup_teardown(backup_with_less_than_its_name, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(file_that_lacks_a_revision, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(lease_with_a_negative_id, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(another_line, setup, teardown),
        cmocka_unit_test_setup_teardown(thinned, setup, teardown),
        cmocka_unit_test_setup_teardown(one_a_day, setup, teardown),
        cmocka_unit_test(names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
