/* Stores of other machines and versions. */
#include <dlfcn.h>

#include "../store.h"

#define PATH "open.db"

static long page_bytes = 4096;

/* What LMDB asks for the size of a page. */
long sysconf(int name)
{
    static long (*real)(int);
    if (name == _SC_PAGESIZE) {
        return page_bytes;
    }
    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "sysconf");
    }
    return real(name);
}

static int nothing(struct kvdb_job *job, MDB_txn *txn)
{
    return 0;
}

static void committed(struct kvdb_job *job, int err)
{
    assert_int_equal(err, 0);
}

static struct kvdb *open_on(long bytes)
{
    struct kvdb *db;
    const struct kvdb_config config = {.path = PATH, .fatal = store_fatal};
    page_bytes = bytes;
    int err = kvdb_open(&config, &db);
    if (err) {
        fail_msg("%s", kvdb_error_text());
    }
    return db;
}

static void put(struct kvdb *db, const char *key)
{
    struct kvdb_job job = {.run = nothing, .done = committed, .staged = true};
    kvdb_stage_put(db, KVDB_META, slice_str(key), slice_str("1"));
    kvdb_submit(db, &job);
    kvdb_drain(db);
}

static void check(struct kvdb *db, const char *key)
{
    struct slice value;
    assert_int_equal(kvdb_get(db, KVDB_META, slice_str(key), &value), 0);
}

static void small_store_moves(void **state)
{
    static const long sizes[] = {4096, 16384, 65536};
    for (int from = 0; from < 3; from++) {
        for (int to = 0; to < 3; to++) {
            unlink(PATH);
            unlink(PATH "-lock");
            struct kvdb *db = open_on(sizes[from]);
            put(db, "before");
            kvdb_close(db);
            db = open_on(sizes[to]);
            check(db, "before");
            put(db, "after");
            kvdb_close(db);
            db = open_on(sizes[from]);
            check(db, "before");
            check(db, "after");
            kvdb_close(db);
        }
    }
}

static void set_format(const char *format)
{
    struct kvdb *db = open_on(4096);
    struct kvdb_job job = {.run = nothing, .done = committed, .staged = true};
    kvdb_stage_put(db, KVDB_STATE, slice_str("format"), slice_str(format));
    kvdb_submit(db, &job);
    kvdb_drain(db);
    kvdb_close(db);
}

/* A store of a later version is not damaged, so it must not be repaired. */
static void newer_format(void **state)
{
    static const struct {
        const char *format;
        int err;
        const char *text;
    } rows[] = {
        {"cofre-kv 5", ERR_UNSUPPORTED, "newer version of cofre"},
        {"another", ERR_CORRUPT, "not a cofre store"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct kvdb *db = NULL;
        const struct kvdb_config config = {.path = PATH, .fatal = store_fatal};
        unlink(PATH);
        unlink(PATH "-lock");
        set_format(rows[i].format);
        assert_int_equal(kvdb_open(&config, &db), rows[i].err);
        assert_non_null(strstr(kvdb_error_text(), rows[i].text));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_store_moves),
        cmocka_unit_test(newer_format),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
