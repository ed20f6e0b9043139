/*
 * A member is replaced, and the operator later starts its old volume with
 * --force-new-cluster. No member that knew of the removal may leave for that.
 */
#include "life.h"
#include "server/history/history.h"
#include "server/leadership/stop.h"

enum { POLL_MS = 500 };

/* A run has one of these at most. */
static struct {
    struct host *host;
    char *volume;
    uint64_t id, forced_ms;
    struct known_history *history;
    uint64_t informed[HOSTS_MAX]; /* member IDs; 0: none on that host */
} retired;

static void retired_force(void *ctx)
{
    struct host *h = retired.host;
    bool is_removed = false;
    if (world.is_calm) {
        return;
    }
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        if (n && checks_history(n) == retired.history &&
            members_is_removed(&n->members, retired.id) &&
            !world.hosts[i].process->is_writing) {
            retired.informed[i] = n->id;
            is_removed = true;
        }
    }
    if (!is_removed) {
        life_after(POLL_MS, NULL, retired_force, NULL);
        return;
    }
    life_trace("%s is forced to start from its retired volume", h->name);
    life_note(FAULT_RETIRED_FORCED);
    host_kill(h, 0);
    disk_copy(retired.volume, h->dir);
    aside_forget(h);
    h->forces = true;
    h->recovered_witness = 0;
    retired.forced_ms = world.now_ms;
    /* This member may have the removal only in its log. */
    if (life_chance(50)) {
        host_kill(faults_pick_host(), life_pick(3 * SECOND));
    }
}

bool fault_RETIRED_FORCED(struct host *h)
{
    const struct node *n = host_node(h);
    if (retired.host || n == NULL || !h->is_member || n->members.count < 2 ||
        !checks_history(n)) {
        return false;
    }
    retired.host = h;
    retired.id = n->id;
    retired.history = checks_history(n);
    retired.volume = faults_new_path(h);
    host_kill(h, 0);
    disk_copy(h->dir, retired.volume);
    operator_wipe(h, 0);
    world.needs_operator = true;
    life_after(life_pick(20 * SECOND), NULL, retired_force, NULL);
    return false;
}

REPLACES(node_stop_clients);
void __wrap_node_stop_clients(struct node *n)
{
    const struct host *h = world.running->host;
    if (n->state.phase == LIFECYCLE_REMOVED && n->state.is_left_behind &&
        retired.informed[h->number] == n->id &&
        h->replaced_ms < retired.forced_ms &&
        checks_history(n) == retired.history && !retired.history->may_branch &&
        !world.has_recovered && !world.has_restored) {
        life_fail("%s leaves its cluster for a host that it has removed",
                  h->name);
    }
    __real_node_stop_clients(n);
}
