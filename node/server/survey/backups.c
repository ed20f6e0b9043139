/* The record of backups, and cofre.Backups, through which jobs add to it. The
 * file <member>/backups is a Report with the record's fields alone. */
#include "base/clock.h"
#include "base/err.h"
#include "base/table.h"
#include "proto/backups.pb-c.h"
#include "state.h"

enum { BACKUPS_FILE_BYTES_MAX = 1024 };

static int64_t backups_now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- reports and the file ---- */

void backups_put(struct survey_backup_record *b, Pbf__Report *r,
                 struct arena *arena)
{
    r->backups = arena_alloc(arena, SURVEY_BACKUPS_MAX * sizeof *r->backups);
    for (; r->n_backups < b->last.count; r->n_backups++) {
        r->backups[r->n_backups] = &b->last.list[r->n_backups];
    }
    if (b->jobs.worked_ms || b->jobs.failed_ms) {
        r->backup_jobs = arena_alloc(arena, sizeof *r->backup_jobs);
        survey_jobs_describe(&b->jobs, r->backup_jobs);
    }
}

void backups_merge(struct survey_backup_record *b, const Pbf__Report *from)
{
    for (size_t i = 0; i < from->n_backups; i++) {
        b->is_unsaved |=
            survey_backups_add(&b->last, from->backups[i]->time_s,
                               from->backups[i]->revision, clock_unix_s());
    }
    if (from->backup_jobs) {
        b->is_unsaved |=
            survey_jobs_add(&b->jobs, from->backup_jobs, backups_now_ms());
    }
}

static int backups_decode(void *record, struct slice bytes)
{
    struct survey_backup_record *b = record;
    Pbf__Report *r = survey_report_decode(bytes);
    if (r == NULL) {
        return ERR_CORRUPT;
    }
    backups_merge(b, r);
    b->is_unsaved = false;
    pbf__report__free_unpacked(r, NULL);
    return 0;
}

static bool backups_encode(void *record, int64_t now_s, struct buf *out)
{
    struct survey_backup_record *b = record;
    if (b->is_unsaved) {
        Pbf__Report r = PBF__REPORT__INIT;
        struct arena arena;
        arena_init(&arena);
        b->is_unsaved = false;
        backups_put(b, &r, &arena);
        survey_report_encode(&r, out);
        arena_release(&arena);
    }
    return true;
}

static void backups_encode_again(void *record)
{
    struct survey_backup_record *b = record;
    b->is_unsaved = true;
}

const struct notes_kind backups_file_kind = {
    .file = "backups",
    .name = "the backup timestamps",
    .bytes_max = BACKUPS_FILE_BYTES_MAX,
    .decode = backups_decode,
    .encode = backups_encode,
    .encode_again = backups_encode_again,
};

/* ---- results ---- */

static void backups_note(struct survey_backup_record *b,
                         const Pbb__ReportRequest *rq)
{
    int64_t now_ms = backups_now_ms(), now_s = now_ms / 1000;
    Pbf__BackupJobs news = PBF__BACKUP_JOBS__INIT;
    news.worked_ms = rq->works ? now_ms : 0;
    news.failed_ms = rq->error[0] ? now_ms : 0;
    news.error = rq->error;
    news.is_repeated = rq->is_repeated;
    b->is_unsaved |= survey_jobs_add(&b->jobs, &news, now_ms);
    if (rq->stored_revision > 0) {
        b->is_unsaved |=
            survey_backups_add(&b->last, now_s, rq->stored_revision, now_s);
    }
}

/* Nothing tells whether a client such as etcdctl has kept its snapshot, so that
 * is assumed. */
void node_backups_note_snapshot(void *node, const char *client,
                                int64_t revision)
{
    struct node *n = node;
    if (n->survey == NULL) {
        return;
    }
    struct survey_backup_record *b = &n->survey->backups;
    for (size_t i = 0; i < SURVEY_JOBS_MAX; i++) {
        if (b->job_clients[i] == table_hash(slice_str(client))) {
            b->job_clients[i] = 0;
            return;
        }
    }
    Pbb__ReportRequest stored = PBB__REPORT_REQUEST__INIT;
    stored.stored_revision = revision;
    stored.works = b->jobs.error[0] != '\0';
    backups_note(b, &stored);
}

/* ---- gRPC ---- */

static void backups_report(struct grpc_call *call, struct slice message)
{
    struct node *n = api_rpc_state(call);
    struct survey_backup_record *b = &n->survey->backups;
    const Pbb__ReportRequest *rq =
        grpc_unpack(call, &pbb__report_request__descriptor, message);
    if (rq == NULL) {
        return;
    }
    if (rq->begins_backup) {
        b->job_clients[b->begun_count++ % SURVEY_JOBS_MAX] =
            table_hash(slice_str(grpc_call_remote(call)));
    }
    backups_note(b, rq);
    Pbb__ReportResponse r = PBB__REPORT_RESPONSE__INIT;
    r.header = api_new_header(call);
    grpc_reply(call, &r.base);
}

static void backups_lock(struct grpc_call *call, struct slice message)
{
    struct node *n = api_rpc_state(call);
    struct survey_backup_record *b = &n->survey->backups;
    const struct raft_status *now = replica_status(n->replica);
    const Pbb__LockRequest *rq =
        grpc_unpack(call, &pbb__lock_request__descriptor, message);
    if (rq == NULL) {
        return;
    }
    Pbb__LockResponse r = PBB__LOCK_RESPONSE__INIT;
    r.header = api_new_header(call);
    r.is_leader = now->leader == n->id;
    if (r.is_leader) {
        uint64_t now_ms = loop_now_ms(n->loop);
        /* A new cluster's first backup need not wait for an earlier holder. */
        survey_locks_enter_term(&b->locks, now->term, b->jobs.worked_ms != 0,
                                now_ms);
        r.is_granted = survey_locks_take(&b->locks, rq->destination, rq->job,
                                         rq->holds, now_ms);
    }
    grpc_reply(call, &r.base);
}

const struct api_rpc node_backups_rpcs[] = {RPCS_OF_BACKUPS(API_RPC){0}};
