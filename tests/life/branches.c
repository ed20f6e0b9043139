/*
 * The invariants of the stores:
 *   - Members of one history have the same keys at each revision.
 *   - A linearizable read has each write that its history has acknowledged
 *     before, and the same keys as the leader that has confirmed it.
 *   - A store that accepts the mark of a backup has had the backup's keys.
 *
 * A history may have several branches once a member has forgotten entries or
 * votes; see branches_allow(). The invariants then hold for each branch.
 */
#include "base/table.h"
#include "net.h"
#include "server/history/history.h"

enum { EPOCHS_MAX = 2048, BACKUPS_MAX = 256, BACKUP_MS = 5 * SECOND };

void branches_allow(struct known_history *l, uint64_t since_ms)
{
    l->lossy_since_ms = l->may_branch && l->lossy_since_ms < since_ms
                            ? l->lossy_since_ms
                            : since_ms;
    l->may_branch = true;
    l->forgotten_ms = world.now_ms;
}

/* ---- epochs ---- */

static struct known_epoch {
    uint64_t id, began_ms;
} epochs[EPOCHS_MAX];

static struct known_epoch *branches_find_epoch(uint64_t id)
{
    uint64_t at = id / 2 % EPOCHS_MAX;
    for (uint32_t left = EPOCHS_MAX; epochs[at].id && epochs[at].id != id;
         at = (at + 1) % EPOCHS_MAX) {
        if (--left == 0) {
            life_fail("the run has too many epochs");
        }
    }
    return &epochs[at];
}

void branches_note_entry(struct slice data)
{
    struct epoch e;
    if (epoch_entry_decode(data, &e) && branches_find_epoch(e.id)->id == 0) {
        *branches_find_epoch(e.id) = (struct known_epoch){e.id, world.now_ms};
    }
}

uint64_t branches_began_ms(uint64_t epoch)
{
    return branches_find_epoch(epoch)->began_ms;
}

uint64_t branches_epoch(struct node *n)
{
    const struct lineage *l = node_lineage(n);
    return l->count ? l->epochs[l->count - 1].id : 0;
}

bool branches_must_have(struct node *n, const struct known_history *l,
                        uint64_t epoch, uint64_t acknowledged_ms)
{
    if (!l->may_branch || acknowledged_ms < l->lossy_since_ms ||
        epoch == branches_epoch(n)) {
        return true;
    }
    /* Nobody has forgotten anything of a later epoch, so a leader that has its
     * first entry has all that it has committed. */
    const struct lineage *own = node_lineage(n);
    for (uint32_t i = 0; i < own->count && !l->has_twins; i++) {
        if (own->epochs[i].id == epoch) {
            return branches_find_epoch(epoch)->began_ms > l->forgotten_ms;
        }
    }
    return false;
}

/* ---- keys ---- */

uint32_t branches_number_of(struct slice key)
{
    uint32_t number = 0;
    for (size_t i = 0; i < key.size; i++) {
        number = number * 10 + (uint32_t)(key.data[i] - '0');
    }
    return number - 1;
}

static bool branches_note_key(void *ctx, const struct mvcc_kv *kv)
{
    int64_t *revisions = ctx;
    revisions[branches_number_of(kv->key)] = kv->mod_revision;
    return true;
}

int64_t *branches_read_keys(const struct node *n)
{
    const struct mvcc_range digits = {
        .key = slice_str("0"), .end = slice_str(":"), .keys_only = true};
    int64_t *revisions =
        mem_zalloc((world.write_count + 1) * sizeof *revisions);
    if (mvcc_range(n->store.mvcc, &digits, branches_note_key, revisions,
                   NULL) != 0) {
        life_fail("the store of %s cannot be read", n->config->name);
    }
    return revisions;
}

/* The digest of the keys that the store had at revision `last`. */
static uint64_t branches_digest(const int64_t *revisions, int64_t last)
{
    uint64_t digest = 0;
    for (uint32_t i = 0; i < world.write_count; i++) {
        if (revisions[i] && revisions[i] <= last) {
            digest += table_hash_u64((uint64_t)revisions[i] * WRITES_MAX, i);
        }
    }
    return digest;
}

const struct content *branches_content(struct process *p)
{
    struct content *c = &p->content;
    if (c->revision != mvcc_revision(p->node->store.mvcc)) {
        int64_t *revisions = branches_read_keys(p->node);
        *c = (struct content){mvcc_revision(p->node->store.mvcc),
                              branches_digest(revisions, INT64_MAX)};
        for (uint32_t i = 0; i < world.write_count; i++) {
            c->keys.bits[i / 64] |= (uint64_t)(revisions[i] != 0) << i % 64;
        }
        free(revisions);
    }
    return c;
}

/* ---- writes ---- */

static void branches_add_write(struct content *c, struct slice data,
                               int64_t revision)
{
    Pb__InternalRaftRequest *rq =
        pb__internal_raft_request__unpack(NULL, data.size, data.data);
    if (rq && rq->put) {
        uint32_t i =
            branches_number_of(slice_of(rq->put->key.data, rq->put->key.len));
        c->digest += table_hash_u64((uint64_t)revision * WRITES_MAX, i);
        c->keys.bits[i / 64] |= UINT64_C(1) << i % 64;
    }
    c->revision = revision;
    pb__internal_raft_request__free_unpacked(rq, NULL);
}

static void branches_compare_applied(const struct node *n,
                                     struct known_history *l,
                                     struct applied own)
{
    uint32_t at = (uint32_t)(own.revision % WRITES_MAX);
    bool is_known = false;
    for (; l->applied[at].revision; at = (at + 1) % WRITES_MAX) {
        const struct applied *other = &l->applied[at];
        if (other->revision != own.revision ||
            (l->may_branch && other->epoch != own.epoch)) {
            continue;
        }
        if (other->digest != own.digest) {
            life_fail("%s has other keys at revision %" PRId64
                      " than another member of history %" PRIx64,
                      n->config->name, own.revision, l->id);
        }
        is_known = true;
    }
    if (!is_known) {
        l->applied[at] = own;
    }
}

REPLACES(apply_entry);
int __wrap_apply_entry(struct apply *a, uint64_t index, uint64_t term,
                       struct slice data, struct apply_out *out)
{
    struct process *p = world.running;
    if (p == NULL) { /* The operator is repairing a store. */
        return __real_apply_entry(a, index, term, data, out);
    }
    struct node *n = p->node;
    int64_t before = world.has_apps ? mvcc_revision(n->store.mvcc)
                                    : branches_content(p)->revision;
    int err = __real_apply_entry(a, index, term, data, out);
    int64_t revision = mvcc_revision(n->store.mvcc);
    if (world.has_apps) {
        apps_note_entry(n, index, revision != before);
        return err;
    }
    struct known_history *l = checks_history(n);
    if (revision != before) {
        branches_add_write(&p->content, data, revision);
    }
    if (revision != before && l) {
        branches_compare_applied(
            n, l,
            (struct applied){revision, branches_epoch(n),
                             p->content.digest ^ table_hash(data)});
    }
    return err;
}

REPLACES(api_raise_corrupt);
void __wrap_api_raise_corrupt(struct api *a, uint64_t id)
{
    const struct known_history *l = checks_history(world.running->node);
    if (l && !l->has_twins) {
        life_fail("%s raises CORRUPT for %" PRIx64, world.running->host->name,
                  id);
    }
    __real_api_raise_corrupt(a, id);
}

/* ---- reads ---- */

static void branches_compare_leader(struct process *p)
{
    const struct node *n = p->node;
    const struct raft_status status = *replica_status(n->replica);
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *leader = host_node(&world.hosts[i]);
        if (leader == NULL || leader == n || leader->id != status.leader ||
            replica_term(leader->replica) != status.term ||
            replica_status(leader->replica)->role != RAFT_LEADER ||
            !peer_is_active(leader->peers, n->id) ||
            !peer_is_active(n->peers, leader->id) ||
            net_find(n->peers, leader->id)->writer != world.hosts[i].process) {
            continue;
        }
        /* Two copies of a member may lead in the same term. */
        if (checks_history(n)->has_twins &&
            p->read_confirmer != world.hosts[i].process) {
            continue;
        }
        const struct content *a = branches_content(p),
                             *b = branches_content(world.hosts[i].process);
        if (a->revision == b->revision && a->digest == b->digest) {
            continue;
        }
        int64_t common = a->revision < b->revision ? a->revision : b->revision;
        int64_t *own = branches_read_keys(n),
                *other = branches_read_keys(leader);
        if (branches_digest(own, common) != branches_digest(other, common)) {
            life_fail("%s serves other keys at revision %" PRId64
                      " than its leader %s",
                      n->config->name, common, leader->config->name);
        }
        free(own);
        free(other);
    }
}

void branches_check_read(struct process *p, uint64_t began_ms)
{
    struct node *n = p->node;
    const struct known_history *l = checks_history(n);
    if (l == NULL) {
        return;
    }
    const struct content *c = branches_content(p);
    for (uint32_t i = 0; i < world.write_count; i++) {
        const struct write *w = &world.writes[i];
        if (!write_set_has(&c->keys, i) && w->history == l &&
            w->acknowledged_ms < began_ms &&
            branches_must_have(n, l, w->epoch, w->acknowledged_ms)) {
            life_fail("%s lacks write %" PRIu32 ", which history %" PRIx64
                      " has acknowledged",
                      n->config->name, i + 1, l->id);
        }
    }
    branches_compare_leader(p);
    salvage_check(p);
}

/* ---- backups ---- */

/* What the backup job stores beside the data, and the digest of that data. */
static struct backup {
    int64_t revision;
    uint32_t mark;
    uint64_t digest;
    const struct known_history *history;
} backups[BACKUPS_MAX];
static uint32_t backup_count;

/* The job continues a backup that is an ancestor, and begins a new history of
 * backups after one that has diverged. */
static void branches_locate_backups(struct node *n, const int64_t *revisions)
{
    const struct known_history *l = checks_history(n);
    for (uint32_t i = 0; i < backup_count; i++) {
        const struct backup *b = &backups[i];
        enum lineage_relation relation =
            lineage_locate(node_lineage(n), b->revision, b->mark);
        if (relation == LINEAGE_ANCESTOR &&
            branches_digest(revisions, b->revision) != b->digest) {
            life_fail("%s continues a backup of revision %" PRId64
                      " that has other keys",
                      n->config->name, b->revision);
        }
        if (relation == LINEAGE_DIVERGED && b->history == l && !l->may_branch) {
            life_fail("%s rejects a backup of revision %" PRId64
                      " of its own history",
                      n->config->name, b->revision);
        }
    }
}

/* This also verifies that the store has the keys that the reads rely on. */
static void branches_back_up(void *ctx)
{
    struct process *p = ctx;
    struct node *n = host_node(p->host);
    if (n == NULL || !n->has_joined || checks_history(n) == NULL) {
        return;
    }
    const struct content *c = branches_content(p);
    int64_t *revisions = branches_read_keys(n);
    if (branches_digest(revisions, INT64_MAX) != c->digest) {
        life_fail("%s has other keys than it has applied", n->config->name);
    }
    branches_locate_backups(n, revisions);
    free(revisions);
    if (backup_count < BACKUPS_MAX) {
        backups[backup_count++] = (struct backup){
            c->revision, lineage_mark(node_lineage(n), c->revision), c->digest,
            checks_history(n)};
    }
}

static void branches_on_due(void *ctx)
{
    struct process *p = world.hosts[life_pick(world.host_count)].process;
    if (p) {
        life_after(0, p, branches_back_up, p);
    }
    life_after(life_pick(2 * BACKUP_MS), NULL, branches_on_due, NULL);
}

void branches_begin(void)
{
    branches_on_due(NULL);
}
