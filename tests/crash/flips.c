/*
 * Damages a store and a log in many ways, one each time, and reads them as a
 * node does:
 *   flips COUNT SEED      in the working folder, which is empty
 * Every answer must be the right one, or an error. A store may also stop the
 * process, after which a node sets it aside (server/repair/repair.h). The rows
 * of a store have checksums, its pages have none: so a damaged page can hide a
 * key until the background has read the store again, which must find it. What
 * looks like a write that a crash cut off may be cut off at the end of the log,
 * and nowhere else. flips_member.c continues with a compaction and a repair.
 */
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/rng.h"
#include "flips_member.h"
#include "mvcc/mvcc.h"
#include "wal/wal.h"

enum {
    KEYS = 700,
    TURNS = 3, /* times that each key is written */
    VALUE_BYTES = 200,
    ENTRIES = 900,
    SEGMENT_BYTES = 64 << 10,
    BLOCK = 4096,
    HEAD_BYTES = 24,
    FILES_MAX = 32,
    READ_AGAIN_BYTES = 1 << 20,
};

static const char *const names[] = {
    [RIGHT] = "made no difference",
    [FOUND] = "were found at once",
    [FOUND_LATER] = "were found when the store was read again",
    [CUT_OFF] = "look like a write that a crash cut off",
    [LISTED] = "lost keys that the repair listed",
    [UNNAMED] = "lost keys that the repair reported without their names",
    [BEYOND_REPAIR] = "made the repair fail",
    [WRONG] = "led to a wrong answer",
};

struct content {
    char name[64];
    struct buf bytes;
};

struct files {
    struct content list[FILES_MAX];
    int count;
};

/* ---- files ---- */

static void read_files(const char *directory, struct files *ret)
{
    DIR *dir = opendir(directory);
    struct dirent *item;
    *ret = (struct files){0};
    while (dir && (item = readdir(dir)) != NULL) {
        char path[512];
        struct stat st;
        snprintf(path, sizeof path, "%s/%s", directory, item->d_name);
        if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0 ||
            strstr(item->d_name, "lock")) {
            continue;
        }
        struct content *c = &ret->list[ret->count++];
        snprintf(c->name, sizeof c->name, "%.63s", item->d_name);
        buf_init(&c->bytes, SIZE_MAX);
        file_read(path, &c->bytes);
    }
    closedir(dir);
}

static void write_files(const char *directory, const struct files *files)
{
    mkdir(directory, 0700);
    for (int i = 0; i < files->count; i++) {
        char path[512];
        snprintf(path, sizeof path, "%s/%s", directory, files->list[i].name);
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (fd < 0 || file_write(fd, buf_slice(&files->list[i].bytes)) != 0) {
            perror(path);
            exit(2);
        }
        close(fd);
    }
}

/* ---- damage ---- */

/* The bytes in use, so that few draws fall on nothing. */
static size_t used(const struct content *c)
{
    size_t size = c->bytes.size;
    while (size && c->bytes.data[size - 1] == 0) {
        size--;
    }
    return size;
}

static size_t draw_block(struct rng *rng, size_t size)
{
    return rng_below(rng, (size + BLOCK - 1) / BLOCK) * BLOCK;
}

static void swap(struct content *c, size_t a, size_t b)
{
    uint8_t held[BLOCK];
    if (a + BLOCK <= c->bytes.size && b + BLOCK <= c->bytes.size) {
        memcpy(held, c->bytes.data + a, BLOCK);
        memcpy(c->bytes.data + a, c->bytes.data + b, BLOCK);
        memcpy(c->bytes.data + b, held, BLOCK);
    }
}

/* True: the file now ends there, or has the zeros there that followed its last
 * byte. */
static bool damage(struct files *files, struct rng *rng, char text[128])
{
    struct content *c = &files->list[rng_below(rng, (uint64_t)files->count)];
    uint8_t *data = c->bytes.data;
    size_t size = used(c), at = rng_below(rng, size);
    size_t block = draw_block(rng, size), other = draw_block(rng, size);
    size_t rest = c->bytes.size - block < BLOCK ? c->bytes.size - block : BLOCK;
    switch (rng_below(rng, 10)) {
    case 0:
        snprintf(text, 128, "%s ends at %zu", c->name, at);
        c->bytes.size = at;
        return true;
    case 1:
        snprintf(text, 128, "%s has zeros at %zu", c->name, block);
        memset(data + block, 0, rest);
        return block + rest >= size;
    case 2:
        snprintf(text, 128, "%s has swapped %zu and %zu", c->name, block,
                 other);
        swap(c, block, other);
        return (block > other ? block : other) + BLOCK >= size;
    case 3: /* Headers have few bytes, on which many others depend. */
        at = MIN(block + rng_below(rng, HEAD_BYTES), size - 1);
        /* fall through */
    default:
        snprintf(text, 128, "%s has another bit at %zu", c->name, at);
        data[at] ^= (uint8_t)(1 << rng_below(rng, 8));
        return false;
    }
}

/* ---- the store ---- */

struct reader {
    uint32_t crc;
    int count;
};

static bool add(void *ctx, const struct mvcc_kv *kv)
{
    struct reader *r = ctx;
    r->crc = crc32c(r->crc, kv->key.data, kv->key.size);
    r->crc = crc32c(r->crc, kv->value.data, kv->value.size);
    r->crc = crc32c(r->crc, (const uint8_t *)&kv->mod_revision,
                    sizeof kv->mod_revision);
    r->count++;
    return true;
}

/* What the index says of a key. */
static bool add_stat(void *ctx, const struct mvcc_kv *kv)
{
    struct reader *r = ctx;
    const int64_t numbers[] = {kv->create_revision, kv->mod_revision,
                               kv->version, kv->lease};
    r->crc = crc32c(r->crc, kv->key.data, kv->key.size);
    r->crc = crc32c(r->crc, (const uint8_t *)numbers, sizeof numbers);
    r->count++;
    return true;
}

static bool add_event(void *ctx, const struct mvcc_event *event)
{
    struct reader *r = ctx;
    r->crc = crc32c(r->crc, event->record->data, event->record->size);
    r->count++;
    return true;
}

/* Each key by itself, all in one, now and in the past, and their history. */
static int read_store(struct mvcc *m, uint32_t *ret_crc)
{
    struct reader r = {0};
    int err = 0;
    for (int i = 0; i < KEYS && err == 0; i++) {
        char key[32];
        struct mvcc_kv kv;
        snprintf(key, sizeof key, "key-%06d", i);
        err = mvcc_get(m, slice_str(key), &kv);
        if (err == 0) {
            add(&r, &kv);
        } else if (err == ERR_KEY_NOT_FOUND) {
            err = 0;
        }
    }
    for (int64_t revision = 0; revision < TURNS * KEYS && err == 0;
         revision += KEYS) {
        struct mvcc_range all = {.key = slice_of("\0", 1),
                                 .end = slice_of("\0", 1),
                                 .revision = revision};
        int64_t count;
        err = mvcc_range(m, &all, add, &r, &count);
        r.count += (int)count;
        all.keys_only = true;
        err = err ? err : mvcc_range(m, &all, add_stat, &r, &count);
    }
    err = err ? err : mvcc_history(m, KEYS / 2, add_event, &r);
    r.crc = crc32c(r.crc, (const uint8_t *)&r.count, sizeof r.count);
    *ret_crc = r.crc;
    return err;
}

void storage_failed(void *ctx, int err, const char *text)
{
    _exit(FOUND);
}

int open_store(const char *directory, struct kvdb **ret_db, struct mvcc **ret_m)
{
    char *path = mem_printf("%s/store.mdb", directory);
    const struct kvdb_config config = {
        .path = path,
        .no_fsync = true,
        .no_thread = true,
        .fatal = storage_failed,
    };
    int err = kvdb_open(&config, ret_db);
    free(path);
    const struct mvcc_config mc = {.db = err ? NULL : *ret_db};
    return err ? err : mvcc_open(&mc, ret_m);
}

static void flushed(void *ctx, int err)
{
    if (err) {
        exit(2);
    }
}

void pack_store(const char *directory)
{
    char *path = mem_printf("%s/store.mdb", directory);
    char *packed = mem_printf("%s/packed", directory);
    if (kvdb_copy(path, packed) != 0 || rename(packed, path) != 0) {
        fprintf(stderr, "flips: %s\n", kvdb_error_text());
        exit(2);
    }
    free(path);
    free(packed);
}

static void make_store(const char *directory)
{
    struct kvdb *db;
    struct mvcc *m;
    mkdir(directory, 0700);
    if (open_store(directory, &db, &m) != 0) {
        exit(2);
    }
    for (int i = 0; i < KEYS * TURNS; i++) {
        char key[32], value[VALUE_BYTES];
        struct mvcc_stat stat;
        snprintf(key, sizeof key, "key-%06d", i * 11 % KEYS);
        /* A third stays plain; the others are compressed with a dictionary. */
        struct rng common = {i % 3 ? i % 2 : i + 2};
        for (size_t at = 0; at < sizeof value; at++) {
            value[at] = (char)rng_next(&common);
        }
        value[0] = (char)i;
        mvcc_begin(m);
        bool exists = mvcc_stat(m, slice_str(key), &stat) == 0;
        mvcc_put(m, slice_str(key), slice_of(value, sizeof value), 0,
                 exists ? &stat : NULL);
        mvcc_end(m, (uint64_t)i + 1, 1);
        if (i % KEYS == KEYS - 1) {
            /* The last turn stays pending, so that a start has to read it. */
            (i + 1 < KEYS * TURNS ? mvcc_flush : mvcc_flush_records)(m, flushed,
                                                                     NULL);
            kvdb_drain(db);
        }
    }
    mvcc_close(m);
    kvdb_close(db);
    pack_store(directory);
}

static int read_again(struct mvcc *m)
{
    struct mvcc_scrub s = {0};
    int err = 0;
    while (err == 0) {
        err = mvcc_scrub_begin(m, &s);
        err = err ? err : mvcc_scrub_read(&s, READ_AGAIN_BYTES);
        mvcc_scrub_end(&s);
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

static enum outcome try_store(const char *directory, uint32_t right, bool ends)
{
    struct kvdb *db;
    struct mvcc *m;
    uint32_t crc;
    if (open_store(directory, &db, &m) != 0 || read_store(m, &crc) != 0) {
        return FOUND;
    }
    return crc == right ? RIGHT : read_again(m) ? FOUND_LATER : WRONG;
}

/* ---- the log ---- */

static int on_entry(void *ctx, uint64_t term, uint64_t index, uint32_t type,
                    struct slice data)
{
    struct reader *r = ctx;
    r->crc = crc32c(r->crc, data.data, data.size);
    r->count++;
    return index == (uint64_t)r->count ? 0 : ERR_CORRUPT;
}

static int on_hard_state(void *ctx, uint64_t term, uint64_t vote,
                         uint64_t commit)
{
    struct reader *r = ctx;
    r->crc = crc32c(r->crc, (const uint8_t *)&commit, sizeof commit);
    return 0;
}

static int on_snapshot(void *ctx, uint64_t index, uint64_t term,
                       struct slice conf)
{
    return ERR_CORRUPT; /* none was written */
}

static struct wal_config log_config(const char *directory)
{
    return (struct wal_config){
        .dir = directory,
        .segment_bytes = SEGMENT_BYTES,
        .no_fsync = true,
        .no_thread = true,
        .fatal = storage_failed,
    };
}

static int read_log(const char *directory, struct reader *ret)
{
    const struct wal_config config = log_config(directory);
    const struct wal_replay replay = {on_entry, on_hard_state, on_snapshot,
                                      ret};
    struct wal_identity who;
    struct wal *w;
    *ret = (struct reader){0};
    return wal_open(&config, &replay, &who, &w);
}

static void make_log(const char *directory)
{
    const struct wal_config config = log_config(directory);
    const struct wal_identity who = {1, 2};
    struct wal *w;
    if (wal_create(&config, &who, &w) != 0) {
        exit(2);
    }
    for (int i = 1; i <= ENTRIES; i++) {
        char data[400];
        memset(data, 'a' + i % 26, sizeof data);
        wal_entry(w, 1, (uint64_t)i, 0,
                  slice_of(data, (size_t)(i * 13 % 400) + 1));
        if (i % 3 == 0) {
            wal_hard_state(w, 1, 1, (uint64_t)i);
            wal_submit(w, true);
            wal_run(w);
        }
    }
    wal_close(w);
}

static enum outcome try_log(const char *directory, uint32_t right, bool ends)
{
    struct reader r;
    if (read_log(directory, &r) != 0) {
        return FOUND;
    }
    return r.crc == right ? RIGHT : ends && r.count < ENTRIES ? CUT_OFF : WRONG;
}

/* ---- the pages without which a repair fails ---- */

struct comparison {
    const struct buf *whole, *damaged;
    bool differs;
};

static void compare_page(struct comparison *c, size_t offset)
{
    size_t size = (size_t)getpagesize(), at = offset - offset % size;
    c->differs |= at + size > c->damaged->size ||
                  memcmp(c->whole->data + at, c->damaged->data + at, size) != 0;
}

static int compare_page_of_row(void *ctx, struct slice key, struct slice value)
{
    uint64_t offset;
    if (!kvdb_find_place(key.data, &offset)) {
        exit(2);
    }
    compare_page(ctx, offset);
    return 0;
}

/* LMDB's two headers, the list of tables, which is the last page of a packed
 * file, and the tables that hold no keys. */
static bool is_metadata_damaged(const struct buf *whole,
                                const struct buf *damaged)
{
    const struct kvdb_config config = {.path = "crashed/store.mdb",
                                       .no_fsync = true,
                                       .no_thread = true,
                                       .fatal = storage_failed};
    struct comparison c = {whole, damaged};
    struct kvdb *db;
    if (kvdb_open(&config, &db) != 0) {
        exit(2);
    }
    compare_page(&c, 0);
    compare_page(&c, (size_t)getpagesize());
    compare_page(&c, whole->size - 1);
    for (int table = KVDB_STATE; table < KVDB_TABLE_COUNT; table++) {
        kvdb_each(db, table, compare_page_of_row, &c);
    }
    kvdb_close(db);
    return c.differs;
}

/* ---- each in a process of its own ---- */

struct subject {
    const char *name;
    struct files files;
    uint32_t right;
    /* NULL: try_member(). */
    enum outcome (*try)(const char *directory, uint32_t right, bool ends);
};

/* True: as it should be. */
static bool try_one(const struct subject *s, const char *directory,
                    uint64_t seed, unsigned counts[OUTCOMES + 1])
{
    struct rng rng = {seed};
    char text[128];
    struct files files = s->files;
    for (int i = 0; i < files.count; i++) {
        struct slice whole = buf_slice(&s->files.list[i].bytes);
        buf_init(&files.list[i].bytes, SIZE_MAX);
        buf_append_slice(&files.list[i].bytes, whole);
    }
    bool ends = damage(&files, &rng, text);
    write_files(directory, &files);
    bool may_fail = s->try ? s->try == try_store
                           : is_metadata_damaged(&s->files.list[0].bytes,
                                                 &files.list[0].bytes);
    for (int i = 0; i < files.count; i++) {
        buf_release(&files.list[i].bytes);
    }
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        alarm(WAIT_S);
        _exit(s->try ? s->try(directory, s->right, ends) : try_member(seed));
    }
    int status;
    waitpid(pid, &status, 0);
    bool is_over = WIFEXITED(status) && WEXITSTATUS(status) < OUTCOMES;
    bool is_stopped = WIFSIGNALED(status) && WTERMSIG(status) != SIGALRM;
    counts[is_over ? WEXITSTATUS(status) : OUTCOMES]++;
    bool has_failed =
        is_stopped || (is_over && WEXITSTATUS(status) == BEYOND_REPAIR);
    if (has_failed ? may_fail : is_over && WEXITSTATUS(status) != WRONG) {
        return true;
    }
    printf("not ok %s, seed %llu: %s: %s\n", s->name, (unsigned long long)seed,
           text,
           is_over      ? names[WEXITSTATUS(status)]
           : is_stopped ? "stopped the process"
                        : "it did not end");
    return false;
}

static unsigned try_all(const struct subject *s, const char *directory,
                        uint64_t count, uint64_t seed)
{
    unsigned counts[OUTCOMES + 1] = {0}, failed = 0;
    for (uint64_t i = 0; i < count; i++) {
        failed += !try_one(s, directory, seed + i, counts);
    }
    printf("%s: of %llu damages", s->name, (unsigned long long)count);
    for (int i = 0; i < OUTCOMES; i++) {
        if (counts[i]) {
            printf(" %u %s,", counts[i], names[i]);
        }
    }
    printf(" %u stopped the process\n", counts[OUTCOMES]);
    return failed;
}

int main(int argc, char **argv)
{
    const struct rlimit none = {0, 0};
    if (argc != 3) {
        fprintf(stderr, "usage: flips COUNT SEED\n");
        return 2;
    }
    setrlimit(RLIMIT_CORE, &none);
    /* A damaged count must not use up the machine's memory. */
    setrlimit(RLIMIT_DATA, &(struct rlimit){512 << 20, 512 << 20});
    uint64_t count = strtoull(argv[1], NULL, 10);
    uint64_t seed = strtoull(argv[2], NULL, 10) * 1000000;
    struct subject store = {.name = "store", .try = try_store};
    struct subject log = {.name = "log", .try = try_log};
    struct subject member = {.name = "member"};
    struct reader r;
    struct kvdb *db;
    struct mvcc *m;
    make_store("store");
    make_log("log");
    make_member("crashed");
    read_files("crashed", &member.files);
    read_files("store", &store.files);
    read_files("log", &log.files);
    if (open_store("store", &db, &m) != 0 || read_store(m, &store.right) != 0 ||
        read_log("log", &r) != 0 || r.count != ENTRIES) {
        fprintf(stderr, "flips: what is whole cannot be read\n");
        return 2;
    }
    mvcc_close(m);
    kvdb_close(db);
    log.right = r.crc;
    uint64_t repairs = count / 20; /* Each takes as long as many reads. */
    unsigned failed =
        try_all(&store, "damaged-store", count / 2 - repairs, seed);
    failed += try_all(&log, "damaged-log", count - count / 2, seed);
    failed += try_all(&member, "member", repairs, seed);
    printf("%llu passed, %u failed\n", (unsigned long long)count - failed,
           failed);
    return failed > 0;
}
