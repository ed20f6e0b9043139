/*
 * Damaged pages of the tables of members, users and settings, which have no
 * checksums. If a disk has written a page to the wrong place or lost it, a read
 * must return the original rows or report the damage. Otherwise the node would
 * neither serve nor request a new store.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "../store.h"

#define PATH "damage.db"
#define SINGLE_ROW "version" /* the only row of its table */

enum {
    /* Rows of the first table. Another table has half as many, so that the
       number of rows reveals a table whose root page was replaced by that of
       the other. */
    ROWS = 100,
    PAGE = 4096,
    KEY_SIZE = 96,
    /* LMDB ignores damage of the older one of the first two pages */
    FIRST_PAGE = 2,
    PAGES_MAX = 64,
    /* Exit statuses of the reading process. */
    READ_ALL = 0,
    FOUND_DAMAGE = 3,
    BELIEVED_IT = 4,
    KNOWS_NO_REASON = 5,
};

static const enum kvdb_table tables[] = {KVDB_META, KVDB_MEMBERS};
enum { TABLES = sizeof tables / sizeof tables[0] };

static int nothing(struct kvdb_job *job, MDB_txn *txn)
{
    return 0;
}

static void committed(struct kvdb_job *job, int err)
{
    assert_int_equal(err, 0);
}

static int name_row(char *ret, int table, int row)
{
    return sprintf(ret, "%d/%060d", table, row);
}

/* Makes several commits, so that there are free pages, too. */
static void fill(void)
{
    struct kvdb *db;
    const struct kvdb_config config = {
        .path = PATH, .no_fsync = true, .fatal = store_fatal};
    unlink(PATH);
    assert_int_equal(kvdb_open(&config, &db), 0);
    for (int row = 0; row < ROWS; row++) {
        struct kvdb_job job = {
            .run = nothing, .done = committed, .staged = true};
        for (int table = 0; table <= row % TABLES; table++) {
            char key[KEY_SIZE];
            struct slice name =
                slice_of(key, (size_t)name_row(key, table, row));
            kvdb_stage_put(db, tables[table], name, name);
        }
        kvdb_stage_put(db, KVDB_CLUSTER, slice_str(SINGLE_ROW), slice_str("3"));
        kvdb_submit(db, &job);
        kvdb_drain(db);
    }
    kvdb_close(db);
}

static int result_of(int err)
{
    return err == 0                              ? READ_ALL
           : err == ERR_CORRUPT && kvdb_damage() ? FOUND_DAMAGE
           : err == ERR_NOT_FOUND                ? BELIEVED_IT
                                                 : KNOWS_NO_REASON;
}

struct rows {
    int table;
    int count;
    bool are_right;
};

static int add_row(void *ctx, struct slice key, struct slice value)
{
    struct rows *rows = ctx;
    char name[KEY_SIZE];
    /* The second table has the odd rows. */
    int row = rows->table ? 2 * rows->count + 1 : rows->count;
    size_t size = (size_t)name_row(name, rows->table, row);
    rows->count++;
    rows->are_right &=
        slice_eq(key, slice_of(name, size)) && slice_eq(key, value);
    return 0;
}

/* Reads the tables in the background, as the scrub does. */
static int look(struct kvdb *db)
{
    struct kvdb_read_txn *reader = kvdb_read_txn_ref(db, KVDB_THREAD_SCRUB);
    int result = result_of(kvdb_read_txn_check(reader));
    kvdb_read_txn_unref(reader);
    return result;
}

static int read_all(struct kvdb *db)
{
    struct kvdb_stats stats;
    struct slice value;
    kvdb_get_stats(db, &stats); /* reads the list of free pages */
    int result =
        result_of(kvdb_get(db, KVDB_CLUSTER, slice_str(SINGLE_ROW), &value));
    for (int table = 0; table < TABLES && result == READ_ALL; table++) {
        struct rows rows = {.table = table, .are_right = true};
        result = result_of(kvdb_each(db, tables[table], add_row, &rows));
        if (result == READ_ALL &&
            (rows.count != ROWS / (table + 1) || !rows.are_right)) {
            result = BELIEVED_IT;
        }
    }
    return result == READ_ALL && kvdb_damage() ? FOUND_DAMAGE : result;
}

/* LMDB has reported a damaged page. A node would request another store. */
static void leave(void *ctx, int err, const char *text)
{
    _exit(err == ERR_CORRUPT ? FOUND_DAMAGE : KNOWS_NO_REASON);
}

/* Reads in a separate process, which ends at the first error, as a node does.
 */
static int run(int (*read)(struct kvdb *db))
{
    int status;
    pid_t pid = fork();
    if (pid == 0) {
        struct kvdb *db;
        const struct kvdb_config config = {
            .path = PATH, .no_fsync = true, .fatal = leave};
        int err = kvdb_open(&config, &db);
        _exit(err == ERR_CORRUPT ? FOUND_DAMAGE
              : err              ? KNOWS_NO_REASON
                                 : read(db));
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void check(const uint8_t *whole, size_t size, size_t at,
                  const uint8_t *page, int *found)
{
    int fd = open(PATH, O_RDWR | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(fd, whole, size), size);
    assert_int_equal(pwrite(fd, page, PAGE, (off_t)(at * PAGE)), PAGE);
    close(fd);
    int result = run(read_all);
    if (result != READ_ALL && result != FOUND_DAMAGE) {
        fail_msg("page %zu, with that of %" PRIu64 ": a reader ended with %d",
                 at, *(const uint64_t *)page, result);
    }
    if (result == FOUND_DAMAGE) {
        assert_int_equal(run(look), FOUND_DAMAGE);
    }
    *found += result == FOUND_DAMAGE;
}

static void lost_pages_are_found(void **state)
{
    static const uint8_t zeros[PAGE];
    static uint8_t whole[PAGES_MAX * PAGE];
    int found = 0;
    fill();
    int fd = open(PATH, O_RDONLY);
    ssize_t size = read(fd, whole, sizeof whole);
    close(fd);
    assert_true(size > FIRST_PAGE * PAGE && size < (ssize_t)sizeof whole);
    for (size_t at = FIRST_PAGE; at < (size_t)size / PAGE; at++) {
        check(whole, (size_t)size, at, zeros, &found);
        for (size_t from = FIRST_PAGE; from < (size_t)size / PAGE; from++) {
            if (from != at) {
                check(whole, (size_t)size, at, whole + from * PAGE, &found);
            }
        }
    }
    printf("%d damages were found\n", found);
    assert_true(found > 0);
    unlink(PATH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lost_pages_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
