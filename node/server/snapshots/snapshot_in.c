/*
 * Installs a store snapshot from the leader. The present store serves until the
 * new one is complete: the snapshot is read into a new store beside it, and
 * only then passed to Raft. A record in the log marks the new store as the
 * valid one, then it replaces the old file. The next start completes an
 * installation that a crash interrupted.
 *
 *   file received -> store.new.mdb filled by a bulk thread -> renamed to
 *   store.new.<index>.mdb -> accepted by Raft -> install record durable in the
 *   WAL -> renamed to store.mdb -> opened
 *
 * The index in the name marks a complete store, and names its record in the
 * log; all other leftovers are deleted. The sender gets its response when Raft
 * has accepted the snapshot. A snapshot that cannot be read is rejected, and
 * changes nothing.
 */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "server/history/history.h"
#include "server/leadership/stop.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "server/membership/publish.h"
#include "server/store/boot_log.h"
#include "server/store/store.h"
#include "snapshots.h"

#define COMPLETE_PREFIX "store.new."

struct node_install {
    struct node *node;
    struct raft_message message; /* empty after Raft has taken it */
    struct peer_request
        *request; /* the sender's request, still awaiting its response */
    /* path of the received file, which is deleted after reading */
    char *snapshot;
    char *refusal;           /* why the snapshot cannot be installed */
    uint64_t snapshot_index; /* index according to the message */
    struct raft_snapshot_meta meta;
    int err;
    /* Last entry applied to the new store, which may be newer. */
    uint64_t index;
    uint64_t term;
};

static char *snapshot_in_complete_path(const struct node *n, uint64_t index)
{
    return mem_printf("%s/" COMPLETE_PREFIX "%llu.mdb", n->paths.member,
                      (unsigned long long)index);
}

static int snapshot_in_replace_store(const struct node *n, uint64_t index)
{
    char *complete = snapshot_in_complete_path(n, index);
    int err = node_store_rename(n, complete, n->paths.store);
    free(complete);
    return err;
}

static void snapshot_in_delete_complete(const struct node *n, uint64_t index)
{
    char *complete = snapshot_in_complete_path(n, index);
    unlink(complete);
    free(complete);
}

/* ---- before Raft accepts the snapshot ---- */

/* Whether the configuration that came with the snapshot has this member. */
static bool snapshot_in_has_member(const void *ctx, uint64_t id)
{
    const struct raft_conf_state *conf = ctx;
    bool has = false;
    for (uint32_t i = 0; i < conf->voter_count; i++) {
        has |= conf->voters[i] == id;
    }
    for (uint32_t i = 0; i < conf->learner_count; i++) {
        has |= conf->learners[i] == id;
    }
    return has;
}

/* Makes the message agree with the new store at `path`. A sender that includes
 * its lineage has the right witness in its store, and may have omitted it from
 * the message. With other senders the message counts: etcd keeps the row of a
 * witness that was removed long ago. */
static int snapshot_in_reconcile(struct raft_message *m, const char *path)
{
    struct kvdb *db;
    int err =
        kvdb_open(&(struct kvdb_config){.path = path, .no_thread = true}, &db);
    if (err) {
        return err;
    }
    if (m->context) {
        m->snapshot->conf.witness = node_witness_row_read(db);
        node_lineage_stage(db, bytes_slice(m->context));
    } else {
        node_witness_row_stage(db, m->snapshot->conf.witness);
    }
    /* Early releases of etcd 3.5 never update a member's row. This member would
     * take promoted voters for learners, and form a quorum without them. */
    if (m->snapshot_data) {
        err = node_stage_v2_members(db, bytes_slice(m->snapshot_data));
    }
    int close_err = kvdb_close_edited(db, path);
    return err ? err : close_err;
}

/* On a bulk thread. */
static void snapshot_in_fill(void *ctx)
{
    struct node_install *in = ctx;
    const struct node *n = in->node;
    unlink(n->paths.incoming);
    const struct mvcc_install options = {.least_index = in->snapshot_index,
                                         .is_member = snapshot_in_has_member,
                                         .ctx = &in->message.snapshot->conf,
                                         .spares_log = true,
                                         .is_unpacked =
                                             wal_keeps_old_format(n->wal)};
    in->err = mvcc_install(in->snapshot, n->paths.incoming, &options,
                           &in->index, &in->term);
    unlink(in->snapshot);
    if (in->err == ERR_UNSUPPORTED) {
        in->refusal = mem_strdup(mvcc_refusal_text());
    }
    if (in->err == 0) {
        in->err = snapshot_in_reconcile(&in->message, n->paths.incoming);
    }
    if (in->err == 0) {
        char *complete = snapshot_in_complete_path(n, in->index);
        in->err = node_store_rename(n, n->paths.incoming, complete);
        free(complete);
    }
}

static void snapshot_in_answer(struct peer_request *rq, int status,
                               const char *text)
{
    peer_answer(rq, status, text ? "text/plain; charset=utf-8" : NULL,
                text ? slice_str(text) : slice_of(NULL, 0));
}

static void snapshot_in_end(struct node_install *in)
{
    in->node->snapshots.install = NULL;
    raft_message_release(&in->message);
    free(in->snapshot);
    free(in->refusal);
    free(in);
}

/* Passes the message to Raft. True: Raft will install the snapshot. */
static bool snapshot_in_pass_to_raft(struct replica *r, struct raft_message *m)
{
    struct raft *raft = replica_raft(r);
    uint64_t before = raft_incoming(raft);
    replica_step(r, m);
    return raft_incoming(raft) != before;
}

static void snapshot_in_write_record(struct node *n,
                                     const struct node_install *in)
{
    const uint8_t mark = BOOT_MARK_INSTALL;
    wal_snapshot(n->wal, in->index, in->term, slice_of(&mark, 1));
    const struct raft_status *now = replica_status(n->replica);
    wal_hard_state(n->wal, now->term, now->vote, in->index);
    boot_sync_log(n->wal);
}

/* Whether the snapshot's last entry is durable in this member's log. Then the
 * entries after it must be kept: they may have been committed with this
 * member's acknowledgement. Otherwise it has acknowledged none of them, and a
 * crash could leave the store ahead of the log. */
static bool snapshot_in_is_in_log(const struct node_install *in)
{
    const struct raft *raft = replica_raft(in->node->replica);
    struct raft_status now;
    raft_get_status(raft, &now);
    return in->index <= now.durable_index &&
           (in->index <= now.commit ||
            raft_term_at(raft, in->index) == in->term);
}

/* The last index up to which the log agrees with the snapshot, if they differ
 * after it; otherwise UINT64_MAX. */
static uint64_t snapshot_in_find_divergence(const struct node_install *in)
{
    const struct lineage *own = raft_lineage(replica_raft(in->node->replica));
    struct lineage theirs;
    lineage_decode(bytes_slice(in->message.context), &theirs);
    /* No leader would supersede a log that has joined its epoch, whatever came
     * before. The log differs only where it exceeds that epoch. */
    uint64_t last_id = own->count ? own->epochs[own->count - 1].id : 0;
    for (uint32_t i = 0; last_id && i < theirs.count; i++) {
        if (theirs.epochs[i].id == last_id) {
            uint64_t last = i + 1 < theirs.count
                                ? theirs.epochs[i + 1].index - 1
                                : UINT64_MAX;
            return last < in->index && last < own->index ? last : UINT64_MAX;
        }
    }
    const struct lineage_comparison c = lineage_compare(own, &theirs);
    /* Raft's lineage has no revisions, so only the indexes count. */
    return c.relation == LINEAGE_DIVERGED && c.index < in->index &&
                   c.index < own->index
               ? c.index
               : UINT64_MAX;
}

/* For a member without a store: the snapshot becomes the store. Raft is not
 * involved, since the log is complete. */
static void snapshot_in_repair_store(struct node_install *in)
{
    struct node *n = in->node;
    uint64_t common = snapshot_in_find_divergence(in);
    /* A leader decides which of two branches survives. */
    bool is_other_branch = common < replica_status(n->replica)->commit;
    if (in->index < n->repair.log_base || is_other_branch) {
        log_warn(
            is_other_branch
                ? "the received snapshot is missing entries that this member "
                  "has committed"
                : "the received snapshot ends before this member's log begins",
            LOG_ID("from", in->message.from), LOG_UINT("index", in->index),
            LOG_UINT("log-begins-after", n->repair.log_base));
        snapshot_in_delete_complete(n, in->index);
        snapshot_in_answer(in->request, 500,
                           "the snapshot does not match the log\n");
        snapshot_in_end(in);
        return;
    }
    if (common != UINT64_MAX || !snapshot_in_is_in_log(in)) {
        snapshot_in_write_record(n, in);
    }
    if (snapshot_in_replace_store(n, in->index) != 0) {
        log_fatal("cannot replace the store with the received snapshot",
                  LOG_STR("path", n->paths.store));
    }
    snapshot_in_answer(in->request, 204, NULL);
    snapshot_in_end(in);
    log_info("received a snapshot from another member; restarting to use it",
             LOG_STR("path", n->paths.store));
    node_restart_soon(n);
}

static void snapshot_in_filled(void *ctx)
{
    struct node_install *in = ctx;
    struct node *n = in->node;
    if (in->err) {
        log_error(
            "cannot install a snapshot received from a peer", LOG_ERR(in->err),
            LOG_STR("cause", in->refusal ? in->refusal : ""),
            LOG_ID("from", in->message.from), LOG_STR("path", in->snapshot),
            LOG_UINT("index", in->snapshot_index));
        snapshot_in_answer(in->request, 500,
                           "the snapshot cannot be installed\n");
        snapshot_in_end(in);
        return;
    }
    if (n->stopping) {
        snapshot_in_answer(in->request, 500, "this member is shutting down\n");
        snapshot_in_end(in);
        return;
    }
    if (n->repair.lacks_store) {
        snapshot_in_repair_store(in);
        return;
    }
    bool is_taken = snapshot_in_pass_to_raft(n->replica, &in->message);
    in->message = (struct raft_message){0};
    snapshot_in_answer(in->request, 204, NULL);
    if (!is_taken) {
        /* obsolete: entries have arrived in the meantime */
        snapshot_in_delete_complete(n, in->index);
        snapshot_in_end(in);
    }
}

void node_snapshot_arrived(void *ctx, struct raft_message *m, const char *path,
                           uint64_t bytes, struct peer_request *rq)
{
    struct node *n = ctx;
    if (n->stopping || n->snapshots.install) {
        unlink(path);
        raft_message_release(m);
        snapshot_in_answer(rq, 500,
                           n->stopping ? "this member is shutting down\n"
                                       : "a snapshot is being installed\n");
        return;
    }
    if (!n->repair.lacks_store &&
        !raft_wants_snapshot(replica_raft(n->replica), m)) {
        replica_step(n->replica, m); /* responds to the sender */
        unlink(path);
        snapshot_in_answer(rq, 204, NULL);
        return;
    }
    struct node_install *in = mem_zalloc(sizeof *in);
    *in = (struct node_install){
        .node = n,
        .message = *m,
        .request = rq,
        .snapshot = mem_strdup(path),
        .snapshot_index = m->snapshot->index,
    };
    n->snapshots.install = in;
    loop_offload_bulk(n->loop, snapshot_in_fill, snapshot_in_filled, in);
}

/* ---- after Raft has accepted the snapshot ---- */

static void snapshot_in_put_in_place(void *ctx)
{
    struct node_install *in = ctx;
    struct node *n = in->node;
    if (n->stopping) {
        snapshot_in_end(in);
        return;
    }
    if (!HAS_BUG(INSTALL_UNRECORDED)) {
        snapshot_in_write_record(n, in);
    }
    char *complete = snapshot_in_complete_path(n, in->index);
    int err = node_store_replace(n, complete);
    free(complete);
    if (err) {
        log_fatal("cannot open the installed store", LOG_ERR(err),
                  LOG_STR("path", n->paths.store));
    }
    n->conf_index = in->index;
    n->repair.log_is_complete = false;
    /* The log no longer has the first entry of its epoch. */
    node_copies_save(n);
    node_put_peers(n, &n->members);
    log_info("applied snapshot",
             LOG_UINT("incoming-leader-snapshot-index", in->meta.index),
             LOG_UINT("incoming-leader-snapshot-term", in->meta.term));
    replica_installed(n->replica, &in->meta);
    /* this member may become leader before it applies the next entry */
    node_offer_snapshot(n);
    node_check_joined(n);
    node_publish_installed(n);
    snapshot_in_end(in);
}

static void snapshot_in_no_work(void *ctx)
{
}

void node_snapshot_install(struct node *n,
                           const struct raft_snapshot_meta *meta)
{
    struct node_install *in = n->snapshots.install;
    if (in == NULL || in->snapshot_index != meta->index) {
        log_fatal("Raft accepted a snapshot whose store is missing",
                  LOG_UINT("index", meta->index));
        return;
    }
    log_info(
        "applying snapshot",
        LOG_UINT("current-applied-index", mvcc_applied_index(n->store.mvcc)),
        LOG_UINT("incoming-leader-snapshot-index", meta->index),
        LOG_UINT("incoming-leader-snapshot-term", meta->term));
    in->meta = *meta;
    loop_offload(n->loop, snapshot_in_no_work, snapshot_in_put_in_place,
                 in); /* runs after this pass */
}

/* ---- at start ---- */

/* Interrupted installations leave files as large as stores. */
static void snapshot_in_delete_leftovers(const struct node *n)
{
    DIR *directory = opendir(n->paths.member);
    struct dirent *it;
    while (directory && (it = readdir(directory)) != NULL) {
        if (strncmp(it->d_name, COMPLETE_PREFIX, strlen(COMPLETE_PREFIX)) ==
            0) {
            char *path = mem_printf("%s/%s", n->paths.member, it->d_name);
            unlink(path);
            free(path);
        }
    }
    if (directory) {
        closedir(directory);
    }
}

/* The log has an install record, but the crash may have come before the rename.
 */
int node_snapshot_finish(struct node *n, uint64_t snapshot_index)
{
    char *complete = snapshot_in_complete_path(n, snapshot_index);
    int err = 0;
    if (snapshot_index != 0 && access(complete, F_OK) == 0) {
        log_info("completing the installation of a snapshot",
                 LOG_STR("path", complete), LOG_UINT("index", snapshot_index));
        err = snapshot_in_replace_store(n, snapshot_index);
    }
    free(complete);
    if (err == 0) {
        snapshot_in_delete_leftovers(n);
    }
    return err;
}
