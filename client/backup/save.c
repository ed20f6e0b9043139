#include "save.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"
#include "history.h"
#include "scratch.h"

struct save {
    struct repository *repository;
    struct source *source;
    const struct save_options *options;
    struct source_state before; /* the snapshot has at least its revision */
    struct save_result *result;
    struct observation earlier; /* the leases before the snapshot */
    struct observation observation;
    int observe_err;
    struct buf observe_why;

    /* The thread that receives a stream. */
    int out_fd;
    pthread_t thread;
    bool has_ended;
    int err;
    struct buf why;
};

static bool save_is_encoded(const struct save *s)
{
    return s->options->codec.compresses || s->options->codec.recipients;
}

static void save_enter(struct save *s, enum save_stage stage, int fd)
{
    s->result->stage = stage;
    if (s->options->on_stage) {
        s->options->on_stage(s->options->ctx, stage, fd);
    }
}

static int save_fail(const char *what, int number, struct buf *why)
{
    buf_printf(why, "%s: %s", what, strerror(number));
    return number == ENOSPC ? ERR_NO_SPACE : ERR_IO;
}

/* Sets the label of the backup, whose revision is set. */
static int save_label(struct save *s, int64_t bump_revision, struct buf *why)
{
    struct save_result *r = s->result;
    struct label *l = &r->backup.label;
    struct source_state now;
    int err = source_query(s->source, &now, why);
    if (!err &&
        (now.revision < r->backup.revision ||
         history_differs(&s->before.lineage.history, &now.lineage.history) ||
         lineage_compare(&s->before.lineage, &now.lineage).relation ==
             LINEAGE_DIVERGED)) {
        buf_append_str(why, "the responding cluster is not the one on which "
                            "the backup started");
        err = ERR_UNAVAILABLE;
    }
    err = err ? err
              : source_first_change(s->source, r->backup.revision, &r->change,
                                    why);
    if (err) {
        return err;
    }
    *l = (struct label){.is_set = true,
                        .id = lineage_mark(&now.lineage, r->backup.revision)};
    label_set_change(l, buf_slice(&r->change), r->backup.is_encrypted);
    return backup_history_identify(s->repository, s->source, bump_revision,
                                   &l->history, why);
}

/* Observes the cluster at the backup's revision. The snapshot must have the
 * leases that existed both before and after it. A backup that cannot be
 * compared is better than none, so a failure is only reported.
 * `compact_revision` is the snapshot's; 0: none, or not known. */
static void save_observe(struct save *s, int64_t compact_revision)
{
    struct observation *o = &s->observation;
    struct buf *why = &s->observe_why;
    struct source_state now;
    uint64_t store_bytes;
    int64_t revision = MAX(s->result->backup.revision, 1);
    size_t kept = 0;
    o->time_s = s->result->backup.time;
    int err =
        s->observe_err ? s->observe_err : source_query(s->source, &now, why);
    /* For a revision that it has compacted to, a member returns the hash from
     * before the compaction, unless it is asked for its newest one. */
    if (!err && now.revision == revision) {
        err = source_hash(s->source, revision, true, o, &store_bytes, why);
    }
    if (!err && o->revision != revision) {
        err = source_hash(s->source, revision, false, o, &store_bytes, why);
    }
    if (!err && compact_revision > MAX(o->compact_revision, 1) &&
        compact_revision != revision) {
        buf_append_str(why,
                       "the hash came from a member that is lagging behind");
        err = ERR_UNAVAILABLE;
    }
    err = err ? err : source_leases(s->source, revision, o, why);
    for (size_t i = 0; i < o->lease_count; i++) {
        o->leases[kept] = o->leases[i];
        kept += observation_lease(&s->earlier, o->leases[i].id) != NULL;
    }
    o->lease_count = kept;
    if (err) {
        observation_release(o);
        snprintf(s->result->unobserved_reason,
                 sizeof s->result->unobserved_reason, "%s", buf_text(why));
    }
}

/* ---- by a stream ---- */

/* Returns 0 or the errno of the encoder. */
static int save_receive_encoded(struct save *s)
{
    struct codec_thread encoder;
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return errno;
    }
    int number =
        codec_thread_start(&encoder, &s->options->codec, ends[0], s->out_fd);
    if (number == 0) {
        s->err = source_snapshot(s->source, ends[1], &s->why);
    }
    close(ends[1]);
    return number ? number : codec_thread_end(&encoder);
}

/* Writes the encoded snapshot to s->out_fd, and closes that. Its signals are
 * blocked, so an upload that ends early causes no SIGPIPE. */
static void *save_receive(void *ctx)
{
    struct save *s = ctx;
    int number = 0;
    if (save_is_encoded(s)) {
        number = save_receive_encoded(s);
    } else {
        s->err = source_snapshot(s->source, s->out_fd, &s->why);
    }
    if (number) {
        buf_reset(&s->why, s->why.max);
        s->err = save_fail("writing the backup", number, &s->why);
    }
    close(s->out_fd);
    return NULL;
}

/* Waits for the thread. 0: the snapshot is complete, and has the checksum that
 * the server has sent. */
static int save_await_snapshot(void *ctx, struct buf *why)
{
    struct save *s = ctx;
    pthread_join(s->thread, NULL);
    s->has_ended = true;
    if (s->err) {
        s->result->stage = SAVE_RECEIVING;
        buf_append_slice(why, buf_slice(&s->why));
    }
    return s->err;
}

static int save_stream(struct save *s, struct buf *why)
{
    struct repository_backup *b = &s->result->backup;
    int ends[2];
    b->revision = s->before.revision;
    int err = save_label(s, 0, why);
    if (err) {
        return err;
    }
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return save_fail("cannot create a pipe", errno, why);
    }
    s->out_fd = ends[1];
    int number = thread_start(&s->thread, "receive", save_receive, s);
    if (number) {
        close(ends[0]);
        close(ends[1]);
        return save_fail("cannot start a thread", number, why);
    }
    save_enter(s, SAVE_STORING, -1);
    err = repository_store_stream(s->repository, ends[0], b,
                                  save_await_snapshot, s, why);
    close(ends[0]);
    if (!s->has_ended) {
        pthread_join(s->thread, NULL);
    }
    if (!err) {
        save_observe(s, 0);
    }
    return err;
}

/* ---- by a file ---- */

struct save_leases {
    const struct observation *observed;
    bool *are_found; /* for each observed lease */
};

static void save_find_lease(void *ctx, const struct restore_lease *l)
{
    struct save_leases *f = ctx;
    const struct restore_lease *o = observation_lease(f->observed, l->id);
    if (o) {
        f->are_found[o - f->observed->leases] = true;
    }
}

/* An ID that was listed before and after the snapshot may have been revoked and
 * granted again in between. */
static int save_drop_absent_leases(struct observation *o, const char *path,
                                   struct buf *why)
{
    struct save_leases f = {o, mem_zalloc(o->lease_count + 1)};
    size_t kept = 0;
    int err = restore_each_lease(path, save_find_lease, &f);
    for (size_t i = 0; i < o->lease_count; i++) {
        o->leases[kept] = o->leases[i];
        kept += f.are_found[i];
    }
    o->lease_count = kept;
    free(f.are_found);
    buf_append_str(why, err ? restore_error_text() : "");
    return err;
}

/* A proxy may pass the request for the snapshot to another member. */
static bool save_has_lagged(const struct save *s,
                            const struct restore_status *status,
                            struct buf *why)
{
    /* A new store has the first revision of its users without a row for it. */
    uint64_t users =
        source_users_version(MAX(status->auth_revision, 1),
                             status->is_auth_enabled, status->limits_revision);
    if (status->store_revision < s->before.revision && s->before.revision > 1) {
        buf_printf(why,
                   "the snapshot is at revision %" PRId64
                   ", but the cluster had reached %" PRId64,
                   status->store_revision, s->before.revision);
    } else if (users < s->result->backup.users) {
        buf_append_str(
            why, "the snapshot is missing a change to users, roles or limits");
    } else {
        return false;
    }
    buf_append_str(why, "; it came from a member that is lagging behind");
    return true;
}

/* `place` is a directory in which plain content may be. */
static int save_verify(struct save *s, const char *path, const char *place,
                       struct buf *why)
{
    struct save_result *r = s->result;
    struct restore_status status;
    char *directory = scratch_directory_make_in(place, why);
    if (!directory) {
        return ERR_IO;
    }
    int err = restore_status_read(path, directory, &status);
    scratch_remove(directory);
    if (err) {
        buf_append_str(why, restore_error_text());
        return err;
    }
    if (save_has_lagged(s, &status, why)) {
        r->stage = SAVE_RECEIVING;
        return ERR_UNAVAILABLE;
    }
    r->backup.revision = status.store_revision;
    r->key_count = status.key_count - (status.bump_revision > 0);
    err = save_label(s, status.bump_revision, why);
    if (err) {
        return err;
    }
    save_observe(s, status.compact_revision);
    err = save_drop_absent_leases(&s->observation, path, why);
    return !err && s->options->prove
               ? s->options->prove(s->options->ctx, path, &s->observation, why)
               : err;
}

/* Receives the snapshot into the open file, and verifies it. */
static int save_receive_file(struct save *s, int fd, const char *path,
                             const char *place, struct buf *why)
{
    save_enter(s, SAVE_RECEIVING, fd);
    int err = source_snapshot(s->source, fd, why);
    if (!err) {
        save_enter(s, SAVE_VERIFYING, -1);
        err = save_verify(s, path, place, why);
    }
    return err;
}

/* The encoder works while the snapshot is received and verified. */
static int save_encode_file(struct save *s, int out_fd, struct buf *why)
{
    const char *directory = repository_scratch(s->repository);
    const char *place =
        s->options->codec.recipients ? scratch_place() : directory;
    struct scratch_unnamed plain;
    struct codec_thread encoder;
    int err = scratch_unnamed_open(&plain, place, why);
    if (err) {
        return err;
    }
    int in_fd = open(plain.path, O_RDONLY | O_CLOEXEC);
    int number = in_fd < 0 ? errno
                           : codec_thread_start(&encoder, &s->options->codec,
                                                in_fd, out_fd);
    if (number == 0) {
        err = save_receive_file(s, fileno(plain.file), plain.path, place, why);
        number = codec_thread_end(&encoder);
    }
    scratch_unnamed_close(&plain);
    return err || !number ? err : save_fail(directory, number, why);
}

static int save_file(struct save *s, struct buf *why)
{
    const char *directory = repository_scratch(s->repository);
    struct stat st = {0};
    int fd = -1;
    char *path = scratch_file_make(directory, &fd, why);
    if (!path) {
        return ERR_IO;
    }
    int err = save_is_encoded(s)
                  ? save_encode_file(s, fd, why)
                  : save_receive_file(s, fd, path, directory, why);
    if (!err && (fsync(fd) != 0 || fstat(fd, &st) != 0)) {
        err = save_fail(directory, errno, why);
    }
    close(fd);
    if (!err) {
        save_enter(s, SAVE_STORING, -1);
        s->result->backup.size = (uint64_t)st.st_size;
        err = repository_store(s->repository, path, &s->result->backup, why);
    }
    scratch_remove(path);
    return err;
}

int save_backup(struct repository *d, struct source *source,
                const struct save_options *o, struct save_result *ret,
                struct buf *why)
{
    struct save s = {.repository = d,
                     .source = source,
                     .options = o,
                     .result = ret,
                     .observe_why = BUF_INIT(REPOSITORY_WHY_MAX),
                     .why = BUF_INIT(REPOSITORY_WHY_MAX)};
    time_t now = clock_unix_s();
    *ret = (struct save_result){
        .backup = {.time = now,
                   .made = now,
                   .is_compressed = o->codec.compresses,
                   .is_encrypted = o->codec.recipients != NULL},
        .change = BUF_INIT(CHANGES_PLAIN_MAX),
        .key_count = -1,
    };
    /* If the users change after this, the version is too low, which only causes
     * another backup. */
    int err = source_users(source, &ret->backup.users, why);
    err = err ? err : source_query(source, &s.before, why);
    if (!err) {
        s.observe_err = source_leases(source, s.before.revision, &s.earlier,
                                      &s.observe_why);
        err = o->streams ? save_stream(&s, why) : save_file(&s, why);
    }
    if (!err && s.observation.has_hash) {
        err = repository_store_observation(d, ret->backup.name, &s.observation,
                                           why);
    }
    observation_release(&s.earlier);
    observation_release(&s.observation);
    buf_release(&s.observe_why);
    buf_release(&s.why);
    return err;
}
