#include "state.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "node.h"

enum { STATE_BYTES_MAX = 64 << 10 };

struct state_version {
    struct buf json;
    bool adopts_history;
};

/* Whichever thread gets the mutex writes the newest version, so an older one
 * never replaces it. A job of the pool may outlive the node, so this is never
 * freed. */
struct state_writer {
    struct node_paths paths;
    _Atomic(struct state_version *) unwritten;
    pthread_mutex_t mutex;
    int err; /* the result of the last write */
};

struct state_job {
    struct state_writer *writer;
    struct node *node;
    void (*done)(struct node *n);
};

static void state_version_free(struct state_version *v)
{
    if (v) {
        buf_release(&v->json);
        free(v);
    }
}

static void state_submit(const struct node *n)
{
    struct lifecycle state = n->state;
    struct state_version v = {BUF_INIT(STATE_BYTES_MAX)};
    if (state.history.id == 0 && n->adopted_history.id != 0) {
        state.history = n->adopted_history;
        v.adopts_history = true;
    }
    lifecycle_encode(&state, &v.json);
    state_version_free(
        atomic_exchange(&n->state_writer->unwritten, mem_dup(&v, sizeof v)));
}

static int state_put(const struct node_paths *paths, struct slice json)
{
    bool has_directory = access(paths->member, F_OK) == 0;
    const char *path = has_directory ? paths->state : paths->early_state;
    int number = file_put(path, json);
    if (number) {
        log_error("cannot write to the data directory", LOG_STR("path", path),
                  LOG_STR("error", strerror(number)));
        return ERR_IO;
    }
    if (has_directory) {
        unlink(paths->early_state);
    }
    return 0;
}

static int state_write_newest(struct state_writer *w)
{
    pthread_mutex_lock(&w->mutex);
    struct state_version *v = atomic_exchange(&w->unwritten, NULL);
    if (v) {
        w->err = state_put(&w->paths, buf_slice(&v->json));
        if (w->err && v->adopts_history) {
            log_fatal("cannot save the cluster's history ID");
        }
    }
    int err = w->err;
    pthread_mutex_unlock(&w->mutex);
    state_version_free(v);
    return err;
}

int node_state_save(const struct node *n)
{
    state_submit(n);
    return state_write_newest(n->state_writer);
}

static void state_job_work(void *ctx)
{
    const struct state_job *job = ctx;
    state_write_newest(job->writer);
}

static void state_job_done(void *ctx)
{
    struct state_job *job = ctx;
    if (job->done) {
        job->done(job->node);
    }
    free(job);
}

void node_state_save_async(struct node *n, void (*done)(struct node *n))
{
    const struct state_job job = {n->state_writer, n, done};
    state_submit(n);
    loop_offload(n->loop, state_job_work, state_job_done,
                 mem_dup(&job, sizeof job));
}

void node_state_wait(const struct node *n)
{
    if (n->state_writer) {
        state_write_newest(n->state_writer);
    }
}

int node_state_enter(struct node *n, enum lifecycle_phase phase)
{
    enum lifecycle_phase before = n->state.phase;
    lifecycle_enter(&n->state, phase);
    int err = node_state_save(n);
    if (err) {
        n->state.phase = before;
    } else if (phase != before) {
        log_debug("data directory phase changed",
                  LOG_STR("from", lifecycle_phase_name(before)),
                  LOG_STR("to", lifecycle_phase_name(phase)));
    }
    return err;
}

int node_state_read(struct node *n)
{
    struct buf json = BUF_INIT(STATE_BYTES_MAX);
    const char *path = n->paths.state;
    int number = file_read(path, &json);
    if (number == ENOENT) {
        path = n->paths.early_state;
        number = file_read(path, &json);
    }
    int err = number ? 0 : lifecycle_decode(buf_slice(&json), &n->state);
    buf_release(&json);
    if (number && number != ENOENT && number != ENOTDIR) {
        /* The error from creating the directories names a missing permission.
         */
        err = boot_make_directories(n);
        return err ? err
                   : boot_refuse(
                         "cannot read the state file of the data directory",
                         path, strerror(number));
    }
    if (err == ERR_UNSUPPORTED) {
        return boot_refuse("this file was written by a newer version of cofre",
                           path, "run that version instead");
    }
    if (err) {
        return boot_refuse(
            "the state file of the data directory is damaged", path,
            "if other members have the data, move the directory that contains "
            "this file elsewhere; otherwise, delete the file");
    }
    return 0;
}

int node_state_load(struct node *n)
{
    if (n->state_writer == NULL) {
        n->state_writer = mem_zalloc(sizeof *n->state_writer);
        n->state_writer->paths = n->paths;
        pthread_mutex_init(&n->state_writer->mutex, NULL);
    }
    int err = node_state_read(n);
    if (err == 0 && node_markers_read(n) && (err = node_state_save(n)) == 0) {
        node_markers_delete(n);
    }
    return err;
}
