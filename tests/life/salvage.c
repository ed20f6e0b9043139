/*
 * A crash, a flipped bit in a value, and the real `store repair`. If the host
 * continues with the result, each of its writes is either listed as lost or has
 * its original revision, on which compare-and-swaps depend.
 */
#include <ctype.h>

#include "base/file.h"
#include "life.h"
#include "server/history/history.h"

enum { FILE_BYTES_MAX = 64 << 20, TRIES = 20 };

static struct salvage {
    int64_t
        *revisions; /* of the writes that must be kept; NULL: no check is due */
    uint32_t write_count;
    uint64_t member_id, history_id, time_ms;
    bool may_shift; /* A lock is lost, so later revisions may differ. */
} salvages[HOSTS_MAX];

/* Changes all copies of one value, because some are in free pages. */
static bool salvage_damage(const char *dir)
{
    char *path = mem_printf("%s/member/store.mdb", dir);
    struct buf file = BUF_INIT(FILE_BYTES_MAX);
    bool is_damaged = false;
    file_read(path, &file);
    for (int i = 0; i < TRIES && file.size && !is_damaged; i++) {
        char value[VALUE_SIZE];
        size_t size = clients_value(1 + life_pick(world.write_count), value);
        for (uint8_t *at; (at = memmem(file.data, file.size, value, size));) {
            at[1] ^= 1;
            is_damaged = true;
        }
    }
    is_damaged = is_damaged && file_put(path, buf_slice(&file)) == 0;
    buf_release(&file);
    return is_damaged;
}

static void salvage_on_lost(void *ctx, const struct restore_lost *lost)
{
    struct salvage *s = ctx;
    if (lost->key.size == 0 || !isdigit(lost->key.data[0])) {
        s->may_shift = true;
        return;
    }
    uint32_t i = branches_number_of(lost->key);
    life_trace("the repair loses write %" PRIu32, i + 1);
    s->revisions[i] = 0;
    world.unsalvaged.bits[i / 64] |= UINT64_C(1) << i % 64;
}

static void salvage_repair(struct host *h)
{
    struct salvage *s = &salvages[h->number];
    char *copy = faults_new_path(h);
    bool has_peers = false;
    disk_copy(h->dir, copy);
    if (!salvage_damage(copy)) {
        s->revisions = NULL;
        return;
    }
    life_trace("the operator repairs the store of %s", h->name);
    life_note(FAULT_REPAIR);
    if (restore_repair(copy, salvage_on_lost, s, &has_peers) != 0) {
        life_fail("the repair fails: %s", restore_error_text());
    }
    disk_copy(copy, h->dir);
    aside_forget(h);
    world.needs_operator = true;
    world.has_recovered |= !has_peers;
    if (has_peers && life_chance(50)) {
        operator_force(h);
    }
}

bool fault_REPAIR(struct host *h)
{
    const struct node *n = host_node(h);
    /* Otherwise the log may lack entries that are applied. */
    if (n == NULL || !h->is_member || h->process->is_writing) {
        return false;
    }
    salvages[h->number] =
        (struct salvage){branches_read_keys(n), world.write_count, n->id,
                         node_history_id(n), world.now_ms};
    host_kill(h, life_pick(3 * SECOND));
    salvage_repair(h);
    return false;
}

void salvage_check(struct process *p)
{
    struct salvage *s = &salvages[p->host->number];
    const struct node *n = p->node;
    if (s->revisions == NULL || p->host->replaced_ms != s->time_ms ||
        n->id != s->member_id || n->state.history.parent != s->history_id ||
        s->history_id == 0) {
        return;
    }
    const int64_t *now = branches_read_keys(n);
    for (uint32_t i = 0; i < s->write_count; i++) {
        if (s->revisions[i] &&
            (s->may_shift ? now[i] == 0 : now[i] != s->revisions[i])) {
            life_fail("the repair of %s has moved write %" PRIu32
                      " from revision %" PRId64 " to %" PRId64,
                      p->host->name, i + 1, s->revisions[i], now[i]);
        }
    }
    s->revisions = NULL;
}
