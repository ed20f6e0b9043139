#include "repository.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "leftovers.h"
#include "scratch.h"

/* ---- names ---- */

void repository_make_name(struct repository_backup *b)
{
    char utc[TEXT_STAMP_SIZE];
    text_stamp(b->time, utc);
    struct buf name = BUF_INIT(REPOSITORY_NAME_SIZE);
    buf_printf(&name, REPOSITORY_NAME_BEGIN "%s-%" PRId64, utc, b->revision);
    label_append(&b->label, &name);
    if (b->users) {
        buf_printf(&name, "-u%" PRIu64, b->users);
    }
    buf_printf(&name, ".db%s%s", b->is_compressed ? ".zst" : "",
               b->is_encrypted ? ".age" : "");
    snprintf(b->name, sizeof b->name, "%s", buf_text(&name));
    buf_release(&name);
}

bool repository_parse_name(const char *name, struct repository_backup *ret)
{
    struct tm tm = {0};
    struct repository_backup b = {0};
    char again[REPOSITORY_NAME_SIZE];
    if (strlen(name) >= sizeof b.name) {
        return false;
    }
    const char *rest =
        strptime(name, REPOSITORY_NAME_BEGIN TEXT_STAMP "-", &tm);
    if (!rest) {
        return false;
    }
    b.time = timegm(&tm);
    char *end;
    b.revision = strtoll(rest, &end, 10);
    rest = label_parse(end, &b.label);
    b.users = strncmp(rest, "-u", 2) == 0 ? strtoull(rest + 2, NULL, 10) : 0;
    b.is_compressed = strstr(rest, ".zst") != NULL;
    b.is_encrypted = strstr(rest, ".age") != NULL;
    /* Accept only names that repository_make_name() can produce. */
    repository_make_name(&b);
    memcpy(again, b.name, sizeof again);
    if (strcmp(again, name) != 0) {
        return false;
    }
    *ret = b;
    return true;
}

/* ---- open ---- */

int repository_open(const char *where, bool for_writing,
                    struct repository **ret_repository, struct buf *why)
{
    bool is_s3 = strncasecmp(where, "s3:", 3) == 0;
    void *ctx = NULL;
    if (!*where || (!is_s3 && strstr(where, "://"))) {
        buf_printf(why,
                   "\"%s\": the backup location must be a directory or "
                   "s3://bucket/prefix",
                   where);
        return ERR_INVALID;
    }
    int err = is_s3 ? repository_s3_open(where, &ctx, why)
                    : repository_directory_open(where, for_writing, &ctx, why);
    if (err) {
        return err;
    }
    struct repository *d = mem_zalloc(sizeof *d);
    d->driver = is_s3 ? &repository_s3_driver : &repository_directory_driver;
    d->ctx = ctx;
    d->text = mem_strdup(where);
    d->scratch = is_s3 ? scratch_place() : d->text;
    for (size_t n = strlen(where); n > 1 && d->text[n - 1] == '/'; n--) {
        d->text[n - 1] = 0;
    }
    *ret_repository = d;
    return 0;
}

void repository_close(struct repository *d)
{
    if (d) {
        d->driver->close(d->ctx);
        free(d->text);
        free(d);
    }
}

const char *repository_text(const struct repository *d)
{
    return d->text;
}

const char *repository_scratch(const struct repository *d)
{
    return d->scratch;
}

void repository_set_keys(struct repository *d,
                         const struct age_keys *recipients,
                         const struct age_keys *identities)
{
    d->recipients = recipients;
    d->identities = identities;
}

void repository_expect_others(struct repository *d)
{
    d->is_shared = true;
}

bool repository_encrypts(const struct repository *d)
{
    return d->recipients != NULL;
}

void repository_select(struct repository *d, uint64_t history)
{
    d->has_selection = true;
    d->selected_history = history;
}

/* ---- list ---- */

/* Returns the array with room for one more element. Its capacity is a power of
 * two, so it is full when `count` is 0 or a power of two. */
static void *repository_grow(void *all, size_t count, size_t size)
{
    return count & (count - 1)
               ? all
               : mem_realloc(all, (count ? 2 * count : 1) * size);
}

static void repository_add_file(void *ctx, const struct repository_file *f)
{
    struct repository_list *list = ctx;
    struct repository_backup b;
    struct change_file p;
    if (repository_parse_name(f->name, &b)) {
        b.size = f->size;
        bool is_late = f->stored && f->stored < b.time;
        bool is_unknown = !f->stored && b.time > clock_unix_s();
        b.made = is_late ? f->stored : is_unknown ? 0 : b.time;
        list->all = repository_grow(list->all, list->count, sizeof *list->all);
        list->all[list->count++] = b;
    } else if (changes_parse_name(f->name, &p)) {
        p.size = f->size;
        list->changes = repository_grow(list->changes, list->change_count,
                                        sizeof *list->changes);
        list->changes[list->change_count++] = p;
    }
}

/* A backup from the future, of which the repository has no time, is placed by
 * its revision: before the first one that has a higher revision. */
static void repository_place_future(struct repository_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        struct repository_backup *b = &list->all[i];
        if (b->made) {
            continue;
        }
        b->made = b->time;
        for (size_t k = 0; k < list->count; k++) {
            const struct repository_backup *o = &list->all[k];
            if (o->revision > b->revision && o->time < b->made) {
                b->made = o->time;
            }
        }
    }
}

static int repository_compare(int64_t a, int64_t b)
{
    return a < b ? -1 : a > b;
}

/* Within a history, revision and version of the users order the backups without
 * a clock. Files of cofre 0.1 may be of several clusters, and have only times.
 */
static int repository_by_age(const void *a, const void *b)
{
    const struct repository_backup *x = a, *y = b;
    int order = repository_compare((int64_t)x->label.history,
                                   (int64_t)y->label.history);
    order = order ? order : x->label.is_set - y->label.is_set;
    if (!order && x->label.is_set) {
        order = repository_compare(x->revision, y->revision);
        order = order
                    ? order
                    : repository_compare((int64_t)x->users, (int64_t)y->users);
    }
    order = order ? order : repository_compare(x->made, y->made);
    return order ? order : repository_compare(x->revision, y->revision);
}

static int repository_by_chain(const void *a, const void *b)
{
    const struct change_file *x = a, *y = b;
    int order = repository_compare((int64_t)x->label.history,
                                   (int64_t)y->label.history);
    order = order ? order : repository_compare(x->chain, y->chain);
    order = order ? order : repository_compare(x->last, y->last);
    order = order ? order : repository_compare(x->first, y->first);
    return order ? order : repository_compare(x->until, y->until);
}

static void repository_keep_history(struct repository_list *list,
                                    uint64_t history)
{
    size_t count = 0, change_count = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (list->all[i].label.history == history) {
            list->all[count++] = list->all[i];
        }
    }
    for (size_t i = 0; i < list->change_count; i++) {
        if (list->changes[i].label.history == history) {
            list->changes[change_count++] = list->changes[i];
        }
    }
    list->count = count;
    list->change_count = change_count;
}

bool repository_has_backup(const struct repository_backup *all, size_t count,
                           const char *name)
{
    size_t i = 0;
    while (i < count && strcmp(all[i].name, name) != 0) {
        i++;
    }
    return i < count;
}

int repository_list(struct repository *d, struct repository_list *ret_list,
                    struct buf *why)
{
    struct repository_list list = {0};
    int err = d->driver->list(d->ctx, repository_add_file, &list, why);
    if (err) {
        repository_list_release(&list);
        return err;
    }
    if (d->has_selection) {
        repository_keep_history(&list, d->selected_history);
    }
    repository_place_future(&list);
    if (list.count) {
        qsort(list.all, list.count, sizeof *list.all, repository_by_age);
    }
    if (list.change_count) {
        qsort(list.changes, list.change_count, sizeof *list.changes,
              repository_by_chain);
    }
    *ret_list = list;
    return 0;
}

void repository_list_release(struct repository_list *list)
{
    free(list->all);
    free(list->changes);
    *list = (struct repository_list){0};
}

/* ---- checksums ---- */

int repository_sum(FILE *file, char ret_sum[REPOSITORY_SUM_SIZE])
{
    uint8_t block[1 << 16], digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    rewind(file);
    bool ok = hash && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1;
    for (size_t n; ok && (n = fread(block, 1, sizeof block, file)) > 0;) {
        ok = EVP_DigestUpdate(hash, block, n) == 1;
    }
    ok = ok && !ferror(file) && EVP_DigestFinal_ex(hash, digest, &size) == 1;
    EVP_MD_CTX_free(hash);
    if (!ok) {
        return ERR_IO;
    }
    text_hex(digest, size, ret_sum);
    return 0;
}

static int repository_sum_path(const char *path,
                               char ret_sum[REPOSITORY_SUM_SIZE],
                               struct buf *why)
{
    FILE *file = fopen(path, "re");
    int err = file ? repository_sum(file, ret_sum) : ERR_IO;
    if (err) {
        buf_printf(why, "%s: %s", path, strerror(errno));
    }
    if (file) {
        fclose(file);
    }
    return err;
}

static void sum_name(const char *name, char ret_name[REPOSITORY_NAME_SIZE + 8])
{
    snprintf(ret_name, REPOSITORY_NAME_SIZE + 8, "%s" REPOSITORY_SUM_END, name);
}

int repository_store_bytes(struct repository *d, const char *name,
                           struct slice bytes, struct buf *why)
{
    int fd = -1, err = 0;
    char *path = scratch_file_make(d->scratch, &fd, why);
    if (!path) {
        return ERR_IO;
    }
    if (file_write(fd, bytes) != 0 || fsync(fd) != 0) {
        buf_printf(why, "%s: %s", path, strerror(errno));
        err = errno == ENOSPC ? ERR_NO_SPACE : ERR_IO;
    }
    close(fd);
    if (!err) {
        err = d->driver->put(d->ctx, name, path, why);
    }
    scratch_remove(path);
    return err;
}

static int store_sum(struct repository *d, const char *name, const char *sum,
                     struct buf *why)
{
    char sum_file[REPOSITORY_NAME_SIZE + 8];
    struct buf line = BUF_INIT(REPOSITORY_SUM_SIZE + REPOSITORY_NAME_SIZE + 8);
    sum_name(name, sum_file);
    buf_printf(&line, "%s  %s\n", sum, name);
    int err = repository_store_bytes(d, sum_file, buf_slice(&line), why);
    buf_release(&line);
    return err;
}

/* ---- store, fetch, remove ---- */

/* Backups that are in the repository now were made before `b`. If their names
 * have later times, a clock was ahead: it also dated the files of a directory,
 * and so they get the last time before `b`. */
static void repository_date_earlier(struct repository *d,
                                    const struct repository_backup *b)
{
    struct repository_list list;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    if (d->driver->date && repository_list(d, &list, &why) == 0) {
        for (size_t i = 0; i < list.count; i++) {
            if (list.all[i].made > b->time) {
                d->driver->date(d->ctx, list.all[i].name, b->time - 1);
            }
        }
        repository_list_release(&list);
    }
    buf_release(&why);
}

static int read_sum(struct repository *d, const char *name,
                    char ret_sum[REPOSITORY_SUM_SIZE], struct buf *why)
{
    enum { DIGITS = REPOSITORY_SUM_SIZE - 1 };
    char sum_file[REPOSITORY_NAME_SIZE + 8], text[512] = "";
    FILE *file = fmemopen(text, sizeof text - 1, "w");
    if (!file) {
        buf_printf(why, "out of memory");
        return ERR_IO;
    }
    sum_name(name, sum_file);
    int err = d->driver->get(d->ctx, sum_file, file, why);
    fclose(file);
    if (!err && strspn(text, "0123456789abcdef") != DIGITS) {
        buf_printf(why, "%s/%s does not contain a SHA-256 checksum", d->text,
                   sum_file);
        err = ERR_CORRUPT;
    }
    if (!err) {
        memcpy(ret_sum, text, DIGITS);
        ret_sum[DIGITS] = 0;
    }
    return err;
}

/* Two jobs that begin in the same second choose the same name, and the file of
 * one may end up with the checksum of the other. That one notices it here. */
static int repository_check_sum(struct repository *d, const char *name,
                                const char *sum, struct buf *why)
{
    char stored[REPOSITORY_SUM_SIZE];
    struct buf ignored = BUF_INIT(REPOSITORY_WHY_MAX);
    bool differs =
        read_sum(d, name, stored, &ignored) == 0 && strcmp(stored, sum) != 0;
    buf_release(&ignored);
    if (differs) {
        buf_printf(why, "another job has also written %s/%s", d->text, name);
    }
    return differs ? ERR_CORRUPT : 0;
}

int repository_store(struct repository *d, const char *path,
                     struct repository_backup *b, struct buf *why)
{
    char sum[REPOSITORY_SUM_SIZE];
    struct leftovers_note note;
    repository_make_name(b);
    repository_date_earlier(d, b);
    leftovers_begin(&note, d, b->name);
    int err = repository_sum_path(path, sum, why);
    if (!err) {
        err = store_sum(d, b->name, sum, why);
    }
    if (!err) {
        err = d->driver->put(d->ctx, b->name, path, why);
    }
    leftovers_end(&note, err == 0);
    return !err && d->is_shared ? repository_check_sum(d, b->name, sum, why)
                                : err;
}

bool repository_takes_streams(const struct repository *d)
{
    return d->driver->put_stream != NULL;
}

struct streaming {
    struct repository *repository;
    struct repository_backup *backup;
    int (*check)(void *ctx, struct buf *why);
    void *ctx;
};

/* Stores the checksum before the upload is completed, so that no backup appears
 * without its checksum. */
static int finish_stream(void *ctx, const char *sum, uint64_t size,
                         struct buf *why)
{
    struct streaming *s = ctx;
    int err = s->check(s->ctx, why);
    s->backup->size = size;
    return err ? err : store_sum(s->repository, s->backup->name, sum, why);
}

int repository_store_stream(struct repository *d, int fd,
                            struct repository_backup *b,
                            int (*check)(void *ctx, struct buf *why), void *ctx,
                            struct buf *why)
{
    repository_make_name(b);
    struct streaming s = {d, b, check, ctx};
    struct leftovers_note note;
    leftovers_begin(&note, d, b->name);
    int err =
        d->driver->put_stream(d->ctx, b->name, fd, finish_stream, &s, why);
    leftovers_end(&note, err == 0);
    return err;
}

bool repository_lacks_sum(struct repository *d, const char *name)
{
    char sum[REPOSITORY_SUM_SIZE];
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int err = read_sum(d, name, sum, &why);
    buf_release(&why);
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT;
}

/* Copies the file as it is stored. */
static int repository_fetch_stored(struct repository *d, const char *name,
                                   FILE *into, struct buf *why)
{
    char expected[REPOSITORY_SUM_SIZE], real[REPOSITORY_SUM_SIZE];
    int err = read_sum(d, name, expected, why);
    if (!err) {
        err = d->driver->get(d->ctx, name, into, why);
    }
    if (err) {
        return err;
    }
    if (fflush(into) != 0 || repository_sum(into, real) != 0) {
        buf_printf(why, "cannot verify the copy of %s: %s", name,
                   strerror(errno));
        return ERR_IO;
    }
    if (strcmp(expected, real) != 0) {
        buf_printf(why,
                   "%s/%s is damaged: its SHA-256 is %s, but %s.sha256 "
                   "contains %s. Use an older backup",
                   d->text, name, real, name, expected);
        return ERR_CORRUPT;
    }
    return 0;
}

int repository_fetch(struct repository *d, const char *name, FILE *into,
                     struct buf *why)
{
    struct repository_backup b = {0};
    repository_parse_name(name, &b);
    if (!b.is_compressed && !b.is_encrypted) {
        return repository_fetch_stored(d, name, into, why);
    }
    char *path = mem_printf("%s/%s", d->text, name);
    struct scratch_unnamed stored = {0};
    /* A missing key is reported before the download. */
    int err = b.is_encrypted ? codec_require_key(d->identities, path, why) : 0;
    err = err ? err : scratch_unnamed_open(&stored, scratch_place(), why);
    err = err ? err : repository_fetch_stored(d, name, stored.file, why);
    err = err ? err
              : codec_decode_file(d->identities, path, fileno(stored.file),
                                  fileno(into), why);
    scratch_unnamed_close(&stored);
    free(path);
    return err;
}

int repository_remove(struct repository *d, const char *name, struct buf *why)
{
    char sum_file[REPOSITORY_NAME_SIZE + 8];
    char *observed = mem_printf("%s" REPOSITORY_OBSERVATION_END, name);
    sum_name(name, sum_file);
    int err = d->driver->remove(d->ctx, observed, why);
    free(observed);
    err = err ? err : d->driver->remove(d->ctx, name, why);
    return err ? err : d->driver->remove(d->ctx, sum_file, why);
}

struct backup_time_text backup_time_text(time_t time)
{
    struct tm tm;
    struct backup_time_text t;
    gmtime_r(&time, &tm);
    strftime(t.text, sizeof t.text, "%Y-%m-%dT%H:%M:%SZ", &tm);
    return t;
}
