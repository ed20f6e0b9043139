/* The faults that replace a host's files: older copies, clones, and volumes
 * that are not mounted. */
#include <stdio.h>

#include "life.h"
#include "server/start/boot.h"

enum { COPY_MS_MAX = 2 * SECOND }; /* between the snapshots of two volumes */

/* ---- older copies of volumes ---- */

struct older_copy {
    struct host *host;
    struct known_history *history;
    uint64_t made_ms, member_id, last_index;
    char *from, *path;
};

static struct older_copy *volumes_copy(struct host *h, const char *part)
{
    const struct node *n = host_node(h);
    if (n == NULL || checks_history(n) == NULL) {
        return NULL;
    }
    struct older_copy *c = mem_alloc(sizeof *c);
    *c = (struct older_copy){h,
                             checks_history(n),
                             world.now_ms - SECOND,
                             n->id,
                             replica_status(n->replica)->last_index,
                             mem_printf("%s%s", h->dir, part),
                             faults_new_path(h)};
    disk_copy(c->from, c->path);
    return c;
}

/* The other hosts are down or cut off at first, so that the copy leads. */
static void volumes_revert(void *ctx)
{
    struct older_copy *c = ctx;
    if (world.is_calm) {
        return;
    }
    life_trace("the volume of %s is reverted to %" PRIu64, c->host->name,
               c->made_ms);
    life_note(FAULT_VOLUME_REVERTED);
    for (uint32_t i = 0; life_chance(50) && i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        host_kill(h, 5 * SECOND + life_pick(30 * SECOND));
        /* A random time would hardly meet a host on the branch that is lost. */
        if (h != c->host && life_has(FAULT_STORE_DAMAGED)) {
            faults_delete_store(h);
        }
    }
    host_kill(c->host, 0);
    disk_copy(c->path, c->from);
    aside_forget(c->host);
    c->host->reverted_ms = world.now_ms;
    branches_allow(c->history, c->made_ms);
    world.needs_operator = true;
}

bool fault_VOLUME_REVERTED(struct host *h)
{
    struct older_copy *c = volumes_copy(h, "");
    if (c) {
        life_after(life_pick(FAULT_MS_MAX), NULL, volumes_revert, c);
    }
    return false;
}

/* Snapshots of all volumes, which a tool such as Velero takes one after the
 * other while the hosts run. */
struct volume_set {
    uint64_t began_ms;
    char *paths[HOSTS_MAX];
    uint32_t first, count;
    /* A volume was copied while its host was no member, or may have been on a
     * branch of its own. */
    bool may_lack_majority;
};

static void volumes_revert_all(void *ctx)
{
    const struct volume_set *s = ctx;
    if (world.is_calm) {
        return;
    }
    life_trace("all volumes are reverted to %" PRIu64, s->began_ms);
    life_note(FAULT_VOLUMES_REVERTED);
    world.needs_operator |= s->may_lack_majority;
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        host_kill(h, life_pick(life_chance(70) ? 3 * SECOND : 20 * SECOND));
        disk_copy(s->paths[i], h->dir);
        aside_forget(h);
    }
    for (uint32_t i = 0; i < world.history_count; i++) {
        branches_allow(world.histories[i], s->began_ms - SECOND);
    }
}

static void volumes_copy_next(void *ctx)
{
    struct volume_set *s = ctx;
    struct host *h = &world.hosts[(s->first + s->count++) % world.host_count];
    life_trace("the volume of %s is copied", h->name);
    const struct node *n = host_node(h);
    s->may_lack_majority |= !h->is_member || (n && n->removal);
    for (uint32_t i = 0; i < world.history_count; i++) {
        s->may_lack_majority |= world.histories[i]->may_branch;
    }
    s->paths[h->number] = faults_new_path(h);
    disk_copy(h->dir, s->paths[h->number]);
    if (s->count < world.host_count) {
        life_after(life_pick(COPY_MS_MAX), NULL, volumes_copy_next, s);
    } else {
        life_after(life_pick(FAULT_MS_MAX), NULL, volumes_revert_all, s);
    }
}

bool fault_VOLUMES_REVERTED(struct host *h)
{
    const struct volume_set s = {.began_ms = world.now_ms, .first = h->number};
    volumes_copy_next(mem_dup(&s, sizeof s));
    return false;
}

REPLACES(boot_log_is_foreign);
bool __wrap_boot_log_is_foreign(const struct boot_log *log,
                                const struct node *n)
{
    bool is_foreign = __real_boot_log_is_foreign(log, n);
    if (is_foreign && !(world.occurred >> FAULT_LOG_REVERTED & 1)) {
        life_fail("%s rejects its own log", n->config->name);
    }
    return is_foreign;
}

/* Whether the store has flushed an epoch that the older log never had. */
static bool volumes_has_left_log(const struct older_copy *c,
                                 const struct node *n)
{
    const struct lineage *l = &n->store.lineage;
    bool has_left = false;
    for (uint32_t i = 0; i < l->count; i++) {
        has_left |= l->epochs[i].term > 1 &&
                    l->epochs[i].index <= mvcc_durable_index(n->store.mvcc) &&
                    branches_began_ms(l->epochs[i].id) > c->made_ms + SECOND;
    }
    return has_left;
}

/* An older log can be recognized only if it ends before the store, or is of
 * another history. */
static void volumes_revert_log(void *ctx)
{
    struct older_copy *c = ctx;
    const struct node *n = host_node(c->host);
    if (world.is_calm || n == NULL || n->id != c->member_id ||
        (checks_history(n) == c->history
             ? mvcc_durable_index(n->store.mvcc) <= c->last_index
             : !volumes_has_left_log(c, n))) {
        return;
    }
    life_trace("the log of %s is reverted to %" PRIu64, c->host->name,
               c->made_ms);
    life_note(FAULT_LOG_REVERTED);
    c->host->old_log_history = checks_history(n);
    c->host->old_log_ms = c->made_ms;
    host_kill(c->host, 0);
    disk_copy(c->path, c->from);
    aside_forget(c->host);
    world.needs_operator = true;
}

bool fault_LOG_REVERTED(struct host *h)
{
    struct older_copy *c = volumes_copy(h, "/member/wal");
    if (c) {
        life_after(life_pick(FAULT_MS_MAX), NULL, volumes_revert_log, c);
    }
    return false;
}

/* Two processes with one member id vote and acknowledge independently. */
bool fault_VOLUME_CLONED(struct host *h)
{
    struct host *to = faults_pick_host();
    struct older_copy *c = to != h ? volumes_copy(h, "") : NULL;
    if (c) {
        life_trace("the volume of %s is cloned to %s", h->name, to->name);
        host_kill(to, 0);
        disk_copy(c->path, to->dir);
        aside_forget(to);
        branches_allow(c->history, c->made_ms);
        c->history->has_twins = world.needs_operator = true;
    }
    return c;
}

/* ---- missing volumes ---- */

static void volumes_mount(void *ctx)
{
    struct host *h = ctx;
    if (h->hidden && !world.is_calm) {
        life_trace("%s gets its old volume back", h->name);
        host_kill(h, life_pick(3 * SECOND));
        disk_remove(h->dir);
        rename(h->hidden, h->dir);
        h->hidden = NULL;
        aside_forget(h);
        /* A copy of this volume, or a share of its time, may have run since. */
        uint32_t reverts = 1u << FAULT_VOLUMES_REVERTED |
                           1u << FAULT_SHARE_REVERTED |
                           1u << FAULT_SHARE_COPIED;
        bool has_copy =
            world.occurred & reverts || h->reverted_ms >= h->hidden_ms;
        for (uint32_t i = 0; has_copy && i < world.history_count; i++) {
            branches_allow(world.histories[i], h->hidden_ms - SECOND);
        }
    }
}

bool fault_VOLUME_MISSING(struct host *h)
{
    bool is_all = life_chance(40);
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *each = &world.hosts[i];
        if ((is_all || each == h) && each->hidden == NULL) {
            life_trace("%s starts without its volume", each->name);
            host_kill(each, life_pick(3 * SECOND));
            each->hidden = faults_new_path(each);
            each->hidden_ms = world.now_ms;
            rename(each->dir, each->hidden);
            aside_forget(each);
            life_after(life_pick(2 * FAULT_MS_MAX), NULL, volumes_mount, each);
        }
    }
    return world.needs_operator = true;
}
