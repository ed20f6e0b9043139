/*
 * Removes the store of a starting member, or replaces it by an older copy, as
 * after the restoration of a volume or the loss of the last writes.
 * Several members may lack a store at the same time, as long as another member
 * can send one to each of them. Otherwise the removed store is restored, as a
 * real member continues with its damaged store in this case.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "server/repair/repair.h"
#include "server/store/boot_log.h"
#include "sim.h"

enum { LOSS_PERMILLE = 200, COPY_PERMILLE = 300 };

static char *store_path(const struct sim_member *m, const char *suffix)
{
    return mem_printf("%s/store.mdb%s", m->dir, suffix);
}

static bool has_file(const struct sim_member *m, const char *suffix)
{
    char *path = store_path(m, suffix);
    bool has = access(path, F_OK) == 0;
    free(path);
    return has;
}

static void store_rename(const struct sim_member *m, const char *from,
                         const char *to)
{
    char *old = store_path(m, from), *new = store_path(m, to);
    if (rename(old, new) != 0) {
        abort();
    }
    free(old);
    free(new);
}

static void store_copy(const struct sim_member *m, const char *from,
                       const char *to)
{
    char *old = store_path(m, from), *new = store_path(m, to);
    struct buf bytes = BUF_INIT(64 << 20);
    if (file_read(old, &bytes) != 0 || file_put(new, buf_slice(&bytes)) != 0) {
        abort();
    }
    buf_release(&bytes);
    free(old);
    free(new);
}

static bool lacks_store(const struct sim_member *m)
{
    return m->exists && !m->is_gone && m->lacks_store;
}

bool sim_damage_is_open(const struct sim *s)
{
    for (uint32_t i = 0; i < s->member_count; i++) {
        if (lacks_store(&s->members[i])) {
            return true;
        }
    }
    return false;
}

/* Whether this member can send its store to a member whose log begins after
 * index `base`. The sender may first have to learn from the receiver that its
 * own entries are committed. */
static bool can_send(const struct sim *s, const struct sim_member *m,
                     uint64_t base)
{
    if (!m->exists || m->is_gone || m->is_leaving || !m->alive ||
        m->node.repair.lacks_store) {
        return false;
    }
    const struct sim_model *o = &s->model;
    return mvcc_durable_index(m->node.store.mvcc) >= base ||
           (m->write_due == 0 && base + 1 <= o->applied &&
            raft_term_at(replica_raft(m->node.replica), base + 1) ==
                o->at[base + 1].term);
}

bool sim_damage_is_mendable(struct sim *s, struct sim_member *m)
{
    bool is_mendable = true;
    for (uint32_t i = 0; i < s->member_count; i++) {
        const struct sim_member *needy = &s->members[i];
        bool has_sender = false;
        if (needy != m && !lacks_store(needy)) {
            continue;
        }
        for (uint32_t j = 0; j < s->member_count; j++) {
            has_sender |= &s->members[j] != m &&
                          can_send(s, &s->members[j], needy->log_base);
        }
        is_mendable &= has_sender;
    }
    if (!is_mendable && has_file(m, ".lost")) {
        sim_trace(s, "m%" PRIu32 " takes its store back", m->place);
        store_rename(m, ".lost", "");
        m->was_repaired = false;
        return false;
    }
    return true;
}

void sim_damage_store(struct sim *s, struct sim_member *m)
{
    if (s->is_calm || (s->no_faults & SIM_NO_DISK) || !has_file(m, "")) {
        return;
    }
    if (has_file(m, ".old") &&
        sim_chance(&s->faults, s->weather.old_store_permille)) {
        sim_trace(s, "m%" PRIu32 " has an older store", m->place);
        store_rename(m, "", ".lost");
        store_rename(m, ".old", "");
    } else if (sim_setting("store loss") % 4 == 1 &&
               sim_chance(&s->faults, LOSS_PERMILLE)) {
        sim_trace(s, "m%" PRIu32 " loses its store", m->place);
        store_rename(m, "", ".lost");
        s->lost_stores++;
    } else if (s->weather.old_store_permille &&
               sim_chance(&s->faults, COPY_PERMILLE)) {
        store_copy(m, "", ".old");
    }
}

/* ---- members without a store ---- */

/* Decides how a member without a store continues. Corresponds to
 * node_repair_choose() in repair.c. */
void sim_damage_choose(struct sim *s, struct sim_member *m,
                       struct boot_log *log)
{
    struct node *n = &m->node;
    m->lacks_store = false;
    if (access(n->paths.store, F_OK) == 0 || boot_log_is_empty(log)) {
        return;
    }
    m->was_repaired = true;
    if (boot_log_is_complete(log) && log->base_index == 0) {
        return;
    }
    m->log_base = log->base_index;
    if (sim_damage_is_mendable(s, m)) {
        m->lacks_store = n->repair.lacks_store = true;
        boot_log_without_store(log);
        n->repair.log_base = log->store_least;
    }
}

/* Requests a store from a random member. Corresponds to repair_snapshot.c,
 * which uses HTTP. */
void sim_damage_request_store(struct sim *s, struct sim_member *m)
{
    /* Also a member that was removed and has not stopped yet. */
    struct sim_member *from = &s->members[sim_pick(&s->net, s->member_count)];
    struct raft_message entries;
    if (!from->alive || from->node.repair.lacks_store) {
        return;
    }
    if (m->node.snapshots.install || !sim_chance(&s->net, 100) ||
        !sim_net_is_up(s, m->place, from->place)) {
        return;
    }
    s->running = from;
    struct raft *helper = replica_raft(from->node.replica);
    int err =
        node_snapshot_request(&from->node, m->id, m->node.repair.log_base);
    if (err == ERR_AGAIN &&
        raft_give_committed(replica_raft(m->node.replica),
                            replica_status(from->node.replica)->commit,
                            &entries)) {
        err = raft_take_committed(helper, &entries);
        sim_trace(s, "m%" PRIu32 " takes committed entries of m%" PRIu32 ": %s",
                  from->place, m->place, err_name(err));
    }
    s->running = m;
}
