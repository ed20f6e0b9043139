/*
 * The store thread: takes jobs from the inbox, runs one step of the first one,
 * commits, and puts the job at the end of the queue if it has more to do.
 * Nothing else writes to the file.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/thread.h"
#include "internal.h"

enum { PANIC_WAIT_S = 10, DRAIN_POLL_US = 200 };

/* After a failed fsync it is unknown which pages are on the disk, and a second
 * call may succeed without writing them. So nothing is written after the first
 * failure. */
void kvdb_store_fail(struct kvdb *db, int err, const char *what,
                     const char *why)
{
    db->failed = true;
    file_distrust(db->lock_fd); /* the next start bypasses the page cache */
    if (db->fatal) {
        char text[640];
        snprintf(text, sizeof text, "%s %s: %s", what, db->path, why);
        db->fatal(db->ctx, err, text);
    }
}

static int commit(struct kvdb *db, MDB_txn *txn)
{
    uint64_t start_ns = clock_now_ns();
    int rc = mdb_txn_commit(txn);
    if (rc != 0) {
        kvdb_store_fail(db, kvdb_err(rc), "cannot commit to", mdb_strerror(rc));
        return kvdb_err(rc);
    }
    atomic_fetch_add(&db->commit_ns_total, clock_now_ns() - start_ns);
    atomic_fetch_add(&db->commit_count, 1);
    return 0;
}

static _Thread_local volatile bool is_writing;

bool kvdb_is_writing(void)
{
    return is_writing;
}

static int write_step(struct kvdb *db, struct kvdb_job *job)
{
    MDB_txn *txn;
    int dead;
    mdb_reader_check(db->env, &dead); /* else their pages are never reused */
    int rc = mdb_txn_begin(db->env, NULL, 0, &txn);
    if (rc != 0) {
        kvdb_store_fail(db, kvdb_err(rc), "cannot write to", mdb_strerror(rc));
        return kvdb_err(rc);
    }
    int err = job->run(job, txn);
    if (err == 0 && job->stage) {
        err = kvdb_stage_write(db, job->stage, txn);
    }
    if (err != 0 && err != ERR_AGAIN) {
        mdb_txn_abort(txn);
        if (err == ERR_CORRUPT && job->is_optional) {
            kvdb_note_damage(NULL, "%s", kvdb_reason(err));
        } else if (err != ERR_CANCELED) {
            kvdb_store_fail(db, err, "cannot write to", kvdb_reason(err));
        }
        return err;
    }
    int commit_err = commit(db, txn);
    return commit_err != 0 ? commit_err : err;
}

static int step_write(struct kvdb *db, struct kvdb_job *job)
{
    if (db->failed) {
        return ERR_IO;
    }
    is_writing = true;
    int err = write_step(db, job);
    if (db->twin) {
        kvdb_twin_apply_changes(db->twin, err == 0 || err == ERR_AGAIN);
    }
    is_writing = false;
    return err;
}

struct read_step {
    struct kvdb_job *job;
    MDB_txn *txn;
};

static int run_step(void *ctx)
{
    struct read_step *s = ctx;
    return s->job->run(s->job, s->txn);
}

static int step_read(struct kvdb *db, struct kvdb_job *job)
{
    struct read_step s = {.job = job};
    int rc = mdb_txn_begin(db->env, NULL, MDB_RDONLY, &s.txn);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    int err = kvdb_try(run_step, &s);
    mdb_txn_abort(s.txn);
    return err;
}

static struct kvdb_job *job_of(struct mail *l)
{
    return container_of(l, struct kvdb_job, mail);
}

static void enqueue(struct kvdb *db, struct mail *l)
{
    l->next = NULL;
    *db->last = l;
    db->last = &l->next;
}

/* Queues a job for its next step. A job with staged rows, which is a flush,
 * goes before all long jobs: until it is done the changes stay in memory, which
 * would grow without limit if each step had to wait for one of a compaction.
 * Jobs that have not run yet go before it. */
static void requeue(struct kvdb *db, struct kvdb_job *job)
{
    struct mail **at = &db->first;
    job->is_long = !job->staged;
    while (*at && (job->is_long || !job_of(*at)->is_long)) {
        at = &(*at)->next;
    }
    job->mail.next = *at;
    *at = &job->mail;
    if (job->mail.next == NULL) {
        db->last = &job->mail.next;
    }
}

static void dequeue(struct kvdb *db)
{
    db->first = db->first->next;
    if (db->first == NULL) {
        db->last = &db->first;
    }
}

static void finish_job(struct kvdb *db, struct kvdb_job *job, int err)
{
    job->err = err;
    mailbox_post(&db->outbox, &job->mail);
}

/* Moves new jobs from the inbox to the queue, and waits for one if the queue is
 * empty. False: the inbox is closed or, with no_thread, empty, and no job is
 * left. */
static bool receive_jobs(struct kvdb *db)
{
    struct mail *l = db->first || db->no_thread ? mailbox_take(&db->inbox)
                                                : mailbox_wait(&db->inbox);
    while (l) {
        struct mail *next = l->next;
        enqueue(db, l);
        l = next;
    }
    return db->first != NULL;
}

static int kvdb_store_step(struct kvdb *db, struct kvdb_job *job)
{
    if (job->no_txn) {
        return job->run(job, NULL);
    }
    return job->is_read_only ? step_read(db, job) : step_write(db, job);
}

bool kvdb_run(struct kvdb *db)
{
    if (!receive_jobs(db)) {
        return false;
    }
    struct kvdb_job *job = job_of(db->first);
    if (job->staged && !job->has_begun && db->before_flush &&
        !atomic_load(&db->closing)) {
        db->before_flush(db->ctx);
    }
    job->has_begun = true;
    dequeue(db);
    if (atomic_load(&db->closing)) {
        finish_job(db, job, ERR_CANCELED);
        return true;
    }
    int err = kvdb_store_step(db, job);
    /* Before `notify`, so that the loop sees the result. */
    kvdb_close_retired(db);
    if (err == ERR_AGAIN) {
        requeue(db, job);
    } else {
        finish_job(db, job, err);
    }
    if (db->notify) {
        db->notify(db->ctx);
    }
    return true;
}

void kvdb_cancel(struct kvdb *db)
{
    atomic_store(&db->closing, true);
}

static void *store_main(void *arg)
{
    while (kvdb_run(arg)) {
    }
    return NULL;
}

int kvdb_store_start(struct kvdb *db)
{
    mailbox_init(&db->inbox, NULL, NULL);
    mailbox_init(&db->outbox, NULL, NULL);
    if (db->no_thread) {
        return 0;
    }
    if (thread_start(&db->thread, "store", store_main, db) != 0) {
        mailbox_release(&db->inbox);
        mailbox_release(&db->outbox);
        return kvdb_fail(ERR_NOMEM, "cannot start a thread for %s", db->path);
    }
    return 0;
}

static void kvdb_store_finish_all(struct kvdb *db, struct mail *l)
{
    while (l) {
        struct kvdb_job *job = job_of(l);
        l = l->next; /* `done` may free the job */
        if (job->stage) {
            db->staged_bytes -= job->stage->size;
            kvdb_stage_free(job->stage);
            job->stage = NULL;
        }
        db->job_count--;
        job->done(job, job->err);
    }
}

void kvdb_store_stop(struct kvdb *db)
{
    kvdb_cancel(db);
    mailbox_close(&db->inbox);
    if (db->no_thread) {
        while (kvdb_run(db)) {
        }
    } else {
        pthread_join(db->thread, NULL);
    }
    /* `done` may submit new jobs, which are canceled, too. */
    for (;;) {
        struct mail *l = mailbox_take(&db->outbox);
        if (l == NULL && (l = mailbox_take(&db->inbox)) != NULL) {
            for (struct mail *it = l; it; it = it->next) {
                job_of(it)->err = ERR_CANCELED;
            }
        }
        if (l == NULL) {
            break;
        }
        kvdb_store_finish_all(db, l);
    }
    mailbox_release(&db->inbox);
    mailbox_release(&db->outbox);
}

void kvdb_submit(struct kvdb *db, struct kvdb_job *job)
{
    job->stage = job->staged ? kvdb_stage_detach(db) : NULL;
    job->err = 0;
    job->is_long = job->has_begun = false;
    db->job_count++;
    mailbox_post(&db->inbox, &job->mail);
}

/* `letters` has the finished jobs. The caller takes them from the outbox before
 * the read transaction is renewed, so that it sees what they have committed. It
 * may also see steps of unfinished jobs. */
static void renew_and_finish(struct kvdb *db, struct mail *letters)
{
    uint64_t commit_count = atomic_load(&db->commit_count);
    MDB_txn *reader = atomic_exchange(&db->next_reader, NULL);
    if (reader) { /* the file was replaced: a transaction on the new one */
        mdb_txn_abort(db->reader);
        db->reader = reader;
    }
    /* After a read error LMDB rejects further reads in the same transaction. */
    if (reader || commit_count != db->reader_commit || kvdb_damage()) {
        mdb_txn_reset(db->reader);
        int rc = mdb_txn_renew(db->reader);
        if (rc == MDB_PANIC && !db->no_thread) {
            /* A commit has just failed. The store thread knows why, and exits
             * the process. */
            sleep(PANIC_WAIT_S);
        }
        if (rc != 0) {
            /* This transaction has its reader slot already, so only a damaged
             * lock file can be the reason. */
            fprintf(stderr, "cofre: %s: %s\n", db->path, mdb_strerror(rc));
            abort();
        }
        db->reader_commit = commit_count;
        db->reader_number++;
        kvdb_read_txns_renew(db);
    }
    kvdb_store_finish_all(db, letters);
}

void kvdb_poll(struct kvdb *db)
{
    renew_and_finish(db, mailbox_take(&db->outbox));
}

void kvdb_drain(struct kvdb *db)
{
    while (db->job_count > 0) {
        if (db->no_thread) {
            kvdb_run(db);
            kvdb_poll(db);
        } else {
            /* Waiting for the end of a job would keep the reader from before
             * it, and none of the pages that its steps free could be reused. */
            usleep(DRAIN_POLL_US);
            kvdb_poll(db);
        }
    }
}
