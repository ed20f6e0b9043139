/* The commands of an operator, and how the operator makes one cluster of all
 * hosts when the faults have ended. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "api/internal.h"
#include "base/file.h"
#include "life.h"
#include "proto/proto.h"
#include "server/history/history.h"
#include "server/lifecycle/executor.h"
#include "server/membership/membership.h"

enum {
    /* The cluster gets this time, and this many requests to the share, before
     * each action of the operator. A leader retries the witness once a minute.
     */
    PATIENCE_MS = 75 * SECOND,
    PATIENCE_REQUESTS = 20,
    ACTIONS_MAX = 6,
    LOOK_MS = SECOND,
    RESTART_MS = 5 * SECOND,
    RESPONSE_MS = 90 * SECOND,
    RESPONSE_POLL_MS = 50,
};

void operator_wipe(struct host *h, uint64_t pause_ms)
{
    life_trace("the operator deletes the data of %s", h->name);
    host_kill(h, pause_ms);
    disk_remove(h->dir);
    aside_forget(h);
    h->hidden = NULL;
    h->forces = h->has_refused = false;
}

void operator_force(struct host *h)
{
    const struct node *n = host_node(h);
    life_trace("the operator recovers %s", h->name);
    h->recovered_witness = n ? n->members.witness : 0;
    h->forces = world.has_recovered = true;
    host_kill(h, 0);
}

/* ---- requests to the node, as client/cli/commands/host sends them ---- */

REPLACES(node_requests_listen);
void __wrap_node_requests_listen(struct waker *w)
{
    world.running->request_waker = w;
}

bool operator_request(struct host *h, enum member_request_kind kind)
{
    const struct member_request rq = {
        .kind = kind, .id = world.now_ms, .is_confirmed = true};
    const char *request = mem_printf("%s/" MEMBER_REQUEST_FILE, h->dir);
    const char *response = mem_printf("%s/" MEMBER_RESPONSE_FILE, h->dir);
    struct process *p = h->process;
    struct buf text = BUF_INIT(64 << 10);
    if (p == NULL || p->request_waker == NULL ||
        (host_node(h) == NULL && kind != MEMBER_JOIN)) {
        return false;
    }
    life_trace("the operator runs %s on %s",
               kind == MEMBER_LEAVE  ? "cofre-leave"
               : kind == MEMBER_JOIN ? "cofre-recover --join"
                                     : "cofre-recover",
               h->name);
    member_request_encode(&rq, &text);
    file_put(request, buf_slice(&text));
    for (text.size = 0; file_read(response, &text) != 0 && p->is_alive;) {
        if (world.now_ms > rq.id + RESPONSE_MS) {
            life_fail("%s does not respond to a command", h->name);
        }
        waker_wake(p->request_waker);
        life_run_until(world.now_ms + RESPONSE_POLL_MS);
    }
    unlink(request);
    unlink(response);
    life_trace("the response is: %s", buf_text(&text));
    return strncmp(buf_text(&text), mem_printf("%" PRIx64 " 0\n", rq.id),
                   strcspn(buf_text(&text), "\n") + 1) == 0;
}

/* ---- member remove ---- */

static void operator_on_removed(struct replica_proposal *p, int err)
{
    life_trace("the removal ends: %s", err_name(err));
}

static void operator_send_removal(void *ctx)
{
    struct write *w = ctx;
    struct node *n = host_node(w->process->host);
    const struct member_change c = {.type = RAFT_CONF_REMOVE_NODE,
                                    .member.id = w->member_id};
    if (n && api_check_strict(n->api, &c) == 0) {
        w->proposal.type = RAFT_ENTRY_CONF_CHANGE;
        w->proposal.data = proto_conf_change(w->proposal.id, (int)c.type,
                                             c.member.id, slice_str(""));
        w->proposal.repeats = true;
        w->proposal.done = operator_on_removed;
        replica_propose(n->replica, &w->proposal);
    }
}

void operator_remove(struct host *through, uint64_t id)
{
    struct write *w = clients_new_write(through->process);
    life_trace("the operator removes %" PRIx64 " through %s", id,
               through->name);
    w->member_id = id;
    life_after(0, through->process, operator_send_removal, w);
}

/* ---- backup and restore ---- */

/* The states of the last snapshot that was begun, of the only backup, and of
 * those that all hosts have got. A snapshot has a revision between that of its
 * beginning and that of its completion. */
static struct backup_state {
    uint64_t history_id;
    int64_t first_revision, last_revision;
    struct mvcc *store; /* valid until the snapshot is complete */
} begun, backup, restored_on_all[HISTORIES_MAX];
static uint32_t restored_on_all_count;

static bool operator_has_restored_on_all(void)
{
    for (uint32_t i = 0; i < restored_on_all_count; i++) {
        if (restored_on_all[i].history_id == backup.history_id &&
            restored_on_all[i].first_revision <= backup.last_revision &&
            restored_on_all[i].last_revision >= backup.first_revision) {
            return true;
        }
    }
    return false;
}

static char *operator_backup_path(void)
{
    return mem_printf("%s/backup", world.dir);
}

static int operator_append(void *ctx, struct slice bytes)
{
    return buf_append_slice(ctx, bytes);
}

static void operator_on_snapshot(void *ctx, struct mvcc_snapshot *s, int err)
{
    struct buf bytes = BUF_INIT(64 << 20);
    const struct snapshot_sink sink = {operator_append, &bytes};
    uint64_t size;
    if (err) {
        return;
    }
    if (snapshot_measure(mvcc_snapshot_source(s), &size) != 0 ||
        snapshot_write(mvcc_snapshot_source(s), size, &sink) != 0 ||
        file_put(operator_backup_path(), buf_slice(&bytes)) != 0) {
        life_fail("a backup cannot be written");
    }
    backup = *(const struct backup_state *)ctx;
    backup.last_revision = mvcc_revision(backup.store);
    mvcc_snapshot_close(s);
}

static void operator_open_snapshot(void *ctx)
{
    const struct node *n = host_node(ctx);
    if (n && n->has_joined &&
        (node_history_id(n) != begun.history_id ||
         mvcc_revision(n->store.mvcc) > begun.first_revision)) {
        begun.store = n->store.mvcc;
        begun.history_id = node_history_id(n);
        begun.first_revision = mvcc_revision(n->store.mvcc);
        mvcc_snapshot_open(n->store.mvcc, operator_on_snapshot,
                           mem_dup(&begun, sizeof begun));
    }
}

void operator_back_up(struct host *h)
{
    if (h->process) {
        life_after(0, h->process, operator_open_snapshot, h);
    }
}

/* Either as COFRE_RESTORE does it, on one host, or on each with the whole list.
 * The operator may overlook hosts. The second form is used once for each state:
 * a host that is left from a restore of the same snapshot with the same flags
 * is taken for a member (consensus/README.md). */
bool operator_restore(bool is_by_etcd)
{
    struct buf list = BUF_INIT(4096);
    uint32_t count = life_chance(40) || operator_has_restored_on_all()
                         ? 1
                         : world.host_count;
    uint32_t overlooked_percent = life_chance(70) ? 5 : 40;
    if (access(operator_backup_path(), F_OK) != 0) {
        return false;
    }
    if (count > 1 && restored_on_all_count < HISTORIES_MAX) {
        restored_on_all[restored_on_all_count++] = backup;
    }
    world.has_restored = true;
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(&list, "%s%s=%s", i ? "," : "", world.hosts[i].name,
                   world.hosts[i].url);
    }
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        const struct restore_options o = {
            .snapshot = operator_backup_path(),
            .data_dir = h->dir,
            .name = h->name,
            .initial_cluster = buf_text(&list),
            .token = "etcd-cluster",
            .advertise_peer_urls = h->url,
            .skip_hash_check = true,
            .bump_revision = 1000000,
        };
        if (i > 0 && life_chance(overlooked_percent)) {
            continue;
        }
        operator_wipe(h, life_pick(3 * SECOND));
        if (i < count && is_by_etcd) {
            etcdutl_restore(&o);
        } else if (i < count && restore_run(&o) != 0) {
            life_fail("the restore fails: %s", restore_error_text());
        }
    }
    life_trace("the operator has restored %" PRIu32 " hosts%s", count,
               is_by_etcd ? " by etcdutl" : "");
    return true;
}

/* ---- after the faults ---- */

struct host *operator_find_leader(void)
{
    struct host *best = NULL;
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        if (n && replica_status(n->replica)->role == RAFT_LEADER &&
            (best == NULL ||
             n->members.count > host_node(best)->members.count)) {
            best = &world.hosts[i];
        }
    }
    return best;
}

static bool operator_follows(const struct host *h, const struct node *leader)
{
    const struct node *n = host_node(h);
    const struct member *m = n ? members_find(&leader->members, n->id) : NULL;
    return m && net_host_of(m->peer_urls[0]) == h &&
           node_history_id(n) == node_history_id(leader) &&
           replica_status(n->replica)->leader == leader->id &&
           replica_term(n->replica) == replica_term(leader->replica);
}

bool operator_sees_one_cluster(void)
{
    const struct host *h = operator_find_leader();
    const struct node *leader = h ? host_node(h) : NULL;
    bool is_one =
        leader && leader->members.count == world.host_count &&
        (sites_count_main() % 2 == 0) == (leader->members.witness != 0);
    for (uint32_t i = 0; is_one && i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        is_one = operator_follows(&world.hosts[i], leader) &&
                 strcmp(members_find(&leader->members, n->id)->name,
                        world.hosts[i].name) == 0 &&
                 n->state.phase == LIFECYCLE_NORMAL &&
                 replica_is_learner(n->replica) ==
                     sites_is_standby(&world.hosts[i]) &&
                 members_find(&leader->members, n->id)->is_standby ==
                     sites_is_standby(&world.hosts[i]);
    }
    return is_one;
}

static bool operator_is_content(void)
{
    const struct node *leader =
        operator_sees_one_cluster() ? host_node(operator_find_leader()) : NULL;
    const struct known_history *l = leader ? checks_history(leader) : NULL;
    /* After a restart, the stores may agree before they are up to date. */
    bool is_content = l && l->acknowledged_ms + 2 * LOOK_MS > world.now_ms &&
                      l->acknowledged_ms > world.fault_ms;
    for (uint32_t i = 0; is_content && i < world.host_count; i++) {
        is_content = mvcc_revision(host_node(&world.hosts[i])->store.mvcc) ==
                     mvcc_revision(leader->store.mvcc);
    }
    return is_content;
}

/* A start with `auto` corrects the URL of a volume that has moved. */
static void operator_restart(void *ctx)
{
    host_kill(ctx, 0);
}

/* A host that has lost its data at a new address logs this command. */
static void operator_remove_gone(struct host *through)
{
    const struct members *ms = &host_node(through)->members;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        const struct host *at = net_host_of(m->peer_urls[0]);
        if ((at == NULL || (m->name[0] && strcmp(at->name, m->name) != 0)) &&
            m->id != host_node(through)->id &&
            !node_connected_ms(host_node(through), m->id)) {
            operator_remove(through, m->id);
            return;
        }
    }
}

/* A node that exits at its start takes no request. */
static void operator_join(struct host *h)
{
    if (operator_request(h, MEMBER_JOIN)) {
        aside_forget(h);
    } else {
        operator_wipe(h, 2 * RESTART_MS);
    }
}

/* With a leader the other hosts give their data up, at first by the documented
 * command. Without one the host with the longest log recovers, or a new cluster
 * is installed. */
static void operator_act(bool is_first)
{
    struct host *kept = operator_find_leader();
    bool has_leader = kept, joins[HOSTS_MAX] = {0};
    for (uint32_t i = 0; !has_leader && i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        const struct node *n = host_node(h);
        if (n && members_find(&n->members, n->id) &&
            (kept == NULL ||
             replica_status(n->replica)->last_index >
                 replica_status(host_node(kept)->replica)->last_index)) {
            kept = h;
        }
    }
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        bool is_apart =
            h != kept && !(has_leader && operator_follows(h, host_node(kept)));
        joins[i] = is_apart && has_leader && is_first;
        if (is_apart && !joins[i]) {
            operator_wipe(h, 2 * RESTART_MS);
        }
    }
    if (has_leader) {
        operator_remove_gone(kept);
    }
    if (kept && !(has_leader && operator_follows(kept, host_node(kept)))) {
        operator_force(kept); /* also a leader with another host's volume */
        life_after(RESTART_MS, NULL, operator_restart, kept);
    }
    for (uint32_t i = 0; i < world.host_count; i++) {
        if (joins[i]) {
            operator_join(&world.hosts[i]);
        }
    }
}

/* After a move each host needs the new list (docs/reference/failures.md).
 * Members find the others without it, but nobody connects to a removed one.
 * Returns whether such a host was restarted, which gives it the list. */
static bool operator_update_lists(void)
{
    const struct host *leader = operator_find_leader();
    bool has_restarted = false;
    for (uint32_t i = 0; leader && i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        const struct node *n = host_node(h);
        if (n && members_is_removed(&host_node(leader)->members, n->id) &&
            h != leader && !strstr(n->config->initial_cluster, leader->url)) {
            life_trace("the operator gives %s the new list", h->name);
            host_kill(h, 0);
            has_restarted = true;
        }
    }
    return has_restarted;
}

void operator_repair(void)
{
    for (uint32_t actions = 0;; actions++) {
        uint64_t until_ms = world.now_ms + PATIENCE_MS +
                            PATIENCE_REQUESTS * world.share_latency_ms;
        while (world.now_ms < until_ms) {
            life_run_until(world.now_ms + LOOK_MS);
            if (operator_is_content()) {
                for (uint32_t i = 0; i < world.host_count; i++) {
                    branches_check_read(world.hosts[i].process, world.now_ms);
                }
                aside_check();
                return;
            }
        }
        bool needs_command = world.needs_operator || world.has_lost_share;
        if (!needs_command && actions == 0 && !world.has_sites &&
            operator_update_lists()) {
            continue;
        }
        if (!needs_command || actions == ACTIONS_MAX) {
            life_fail("the hosts have not become one cluster %s",
                      actions ? "by commands" : "without a command");
        }
        operator_act(actions == 0);
    }
}
