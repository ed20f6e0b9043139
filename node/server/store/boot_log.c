/*
 * Collects the log's entries while the log is read at start, and drops old
 * entries that the store has already.
 */
#include <stdlib.h>

#include "base/bug.h"
#include "base/endian.h"
#include "base/err.h"
#include "boot_log.h"
#include "server/membership/membership.h"

void boot_log_init(struct boot_log *log, uint64_t keep_entries,
                   uint64_t keep_bytes)
{
    *log = (struct boot_log){.keep_entries = keep_entries,
                             .keep_bytes = keep_bytes};
}

void boot_log_release(struct boot_log *log)
{
    for (uint64_t i = log->first; i < log->count; i++) {
        bytes_unref(log->entries[i].data);
    }
    free(log->entries);
    *log = (struct boot_log){0};
}

void boot_log_clear(struct boot_log *log)
{
    uint64_t entries = log->keep_entries, bytes = log->keep_bytes;
    boot_log_release(log);
    boot_log_init(log, entries, bytes);
}

static uint64_t boot_log_last_index(const struct boot_log *log)
{
    return log->first < log->count ? log->entries[log->count - 1].index
                                   : log->base_index;
}

static void boot_log_drop_last(struct boot_log *log)
{
    struct raft_entry *e = &log->entries[--log->count];
    struct lineage *l = &log->epochs;
    l->count -= l->count && l->epochs[l->count - 1].index == e->index;
    log->bytes -= bytes_slice(e->data).size;
    bytes_unref(e->data);
}

static void boot_log_drop_first(struct boot_log *log)
{
    struct raft_entry *e = &log->entries[log->first++];
    log->base_index = e->index;
    log->base_term = e->term;
    log->bytes -= bytes_slice(e->data).size;
    bytes_unref(e->data);
}

/* Drops old entries that the store has, so that a long log does not have to fit
 * in memory. */
static void boot_log_trim(struct boot_log *log)
{
    while (log->first < log->count &&
           log->entries[log->first].index <= log->flushed &&
           (log->count - log->first > log->keep_entries ||
            log->bytes > log->keep_bytes)) {
        boot_log_drop_first(log);
    }
}

static void boot_log_make_room(struct boot_log *log)
{
    if (log->count < log->capacity) {
        return;
    }
    uint64_t live = log->count - log->first;
    if (log->first > log->capacity / 2) {
        memmove(log->entries, log->entries + log->first,
                live * sizeof *log->entries);
    } else {
        log->capacity = log->capacity ? log->capacity * 2 : 64;
        struct raft_entry *wider =
            mem_alloc(log->capacity * sizeof *log->entries);
        if (live) {
            memcpy(wider, log->entries + log->first, live * sizeof *wider);
        }
        free(log->entries);
        log->entries = wider;
    }
    log->first = 0;
    log->count = live;
}

int boot_log_append(struct boot_log *log, uint64_t term, uint64_t index,
                    uint32_t type, struct slice data)
{
    while (log->first < log->count && boot_log_last_index(log) >= index) {
        boot_log_drop_last(log);
    }
    bool empty = log->first == log->count;
    if (log->oldest == 0) {
        log->oldest = index;
    }
    if (empty && log->base_index == 0 && log->base_term == 0) {
        log->base_index = index - 1;
        /* Otherwise boot_log_restore() gets the term from the store. */
        log->base_term = log->flushed == index - 1 ? log->flushed_term : 0;
    }
    if (index <= log->base_index) {
        /* committed and in the store: a rewritten entry is the same */
        return 0;
    }
    if (index != boot_log_last_index(log) + 1) {
        return ERR_CORRUPT;
    }
    boot_log_make_room(log);
    log->entries[log->count++] = (struct raft_entry){
        .term = term,
        .index = index,
        .type = (enum raft_entry_type)type,
        .data = data.size ? bytes_copy(data) : NULL,
    };
    log->bytes += data.size;
    struct epoch e = {.term = term, .index = index};
    if (type == RAFT_ENTRY_NORMAL && epoch_entry_decode(data, &e)) {
        lineage_begin(&log->epochs, &e);
    }
    boot_log_trim(log);
    return 0;
}

static int boot_log_on_entry(void *ctx, uint64_t term, uint64_t index,
                             uint32_t type, struct slice data)
{
    return boot_log_append(ctx, term, index, type, data);
}

static int boot_log_on_hard_state(void *ctx, uint64_t term, uint64_t vote,
                                  uint64_t commit)
{
    struct boot_log *log = ctx;
    log->hard = (struct raft_hard_state){term, vote, commit};
    return 0;
}

static int boot_log_on_snapshot(void *ctx, uint64_t index, uint64_t term,
                                struct slice mark)
{
    struct boot_log *log = ctx;
    if (mark.size && mark.data[0] == BOOT_MARK_INSTALL) {
        while (log->first < log->count) {
            boot_log_drop_last(log);
        }
        log->base_index = index;
        log->base_term = term;
        log->installed = index;
        log->epochs.count = 0;
    } else if (mark.size > sizeof(uint64_t) && log->epochs.count == 0) {
        /* The first entry of this epoch is no longer in the log. */
        lineage_begin(&log->epochs,
                      &(struct epoch){get_be64(mark.data + 1), term});
    }
    if (index > log->flushed) {
        log->flushed = index;
        log->flushed_term = term;
    }
    boot_log_trim(log);
    return 0;
}

void boot_log_replay(struct boot_log *log, struct wal_replay *ret_replay)
{
    *ret_replay = (struct wal_replay){
        .entry = boot_log_on_entry,
        .hard_state = boot_log_on_hard_state,
        .snapshot = boot_log_on_snapshot,
        .ctx = log,
    };
}

bool boot_log_is_complete(const struct boot_log *log)
{
    return log->oldest == 1 && log->installed == 0;
}

void boot_log_hide_beginning(struct boot_log *log)
{
    if (log->base_index == 0 && log->first < log->count) {
        boot_log_drop_first(log);
    }
}

void boot_log_without_store(struct boot_log *log)
{
    log->lacks_store = true;
    log->store_least = log->base_index;
    if (log->base_index > 0 && log->base_term == 0 && log->first < log->count) {
        /* Raft needs the term of the entry before the log */
        boot_log_drop_first(log);
    }
}

/* These requests leave a store without keys, users or limits as it is. If they
 * counted as data until they are applied, other hosts would give up their
 * cluster for one that then turns out to be empty, and yields as well. */
static bool boot_log_creates_no_data(uint32_t entry_field)
{
    switch (entry_field) {
    case ENTRY_ID:
    case ENTRY_HEADER:
    case ENTRY_CLUSTER_VERSION_SET:
    case ENTRY_CLUSTER_MEMBER_ATTR_SET:
    case ENTRY_RANGE:
    case ENTRY_DELETE_RANGE:
    case ENTRY_COMPACTION:
    case ENTRY_LEASE_GRANT:
    case ENTRY_LEASE_REVOKE:
    case ENTRY_LEASE_CHECKPOINT:
    case ENTRY_ALARM:
    case ENTRY_AUTH_USER_GET:
    case ENTRY_AUTH_USER_LIST:
    case ENTRY_AUTH_ROLE_GET:
    case ENTRY_AUTH_ROLE_LIST:
    case ENTRY_AUTH_STATUS:
    case ENTRY_AUTHENTICATE:
        return true;
    default:
        return false;
    }
}

static bool boot_log_may_write(const struct raft_entry *e)
{
    struct slice rest = bytes_slice(e->data);
    struct proto_field f;
    int more = 0;
    if (epoch_entry_decode(rest, &(struct epoch){0})) {
        return false;
    }
    while (e->type == RAFT_ENTRY_NORMAL && (more = proto_next(&rest, &f)) > 0) {
        if (!boot_log_creates_no_data(f.number)) {
            return true;
        }
    }
    return more < 0;
}

uint64_t boot_log_last_write(const struct boot_log *log)
{
    for (uint64_t i = log->count; i > log->first; i--) {
        if (boot_log_may_write(&log->entries[i - 1])) {
            return log->entries[i - 1].index;
        }
    }
    return 0;
}

bool boot_log_has_gap(const struct boot_log *log, const struct node *n)
{
    return !log->lacks_store &&
           mvcc_durable_index(n->store.mvcc) < log->base_index;
}

bool boot_log_is_short(const struct boot_log *log, const struct node *n)
{
    return !log->lacks_store &&
           mvcc_durable_index(n->store.mvcc) > boot_log_last_index(log);
}

/* Whether the log contradicts an epoch of `l`: the log has another ID for that
 * term, or has committed another entry at the first index of the epoch. */
static bool boot_log_contradicts(const struct boot_log *log,
                                 const struct lineage *l)
{
    const struct lineage *own = &log->epochs;
    for (const struct epoch *e = l->epochs; e < l->epochs + l->count; e++) {
        uint64_t id = lineage_epoch_id(own, e->term);
        /* A long list may have lost its oldest epochs. */
        bool is_covered = log->oldest && e->index >= log->oldest &&
                          e->index > log->installed &&
                          e->index <= log->hard.commit &&
                          own->count < LINEAGE_EPOCHS_MAX / 2;
        if (e->id && e->term > 1 && e->id != id && (id || is_covered)) {
            return true;
        }
    }
    return false;
}

bool boot_log_is_foreign(const struct boot_log *log, const struct node *n)
{
    uint64_t applied = log->lacks_store ? 0 : mvcc_durable_index(n->store.mvcc);
    bool is_foreign = boot_log_contradicts(log, &n->store.lineage) ||
                      boot_log_contradicts(log, &n->repair.lineage);
    /* A forced recovery has continued the log, but not the rest of the data. */
    is_foreign |= lineage_is_recovered_from(&log->epochs, n->state.history.id);
    if (applied > log->base_index && applied <= boot_log_last_index(log)) {
        uint64_t term = mvcc_durable_term(n->store.mvcc);
        is_foreign |=
            term &&
            term !=
                log->entries[log->first + applied - log->base_index - 1].term;
    }
    return is_foreign && !HAS_BUG(LIFE_FOREIGN_LOG_SERVED);
}

int boot_log_restore(struct boot_log *log, const struct node *n,
                     struct raft_restore *ret_restore)
{
    uint64_t applied =
        log->lacks_store ? log->base_index : mvcc_durable_index(n->store.mvcc);
    uint64_t last = boot_log_last_index(log);
    if (boot_log_has_gap(log, n)) {
        return ERR_CORRUPT; /* entries between store and log are missing */
    }
    if (applied > last) {
        /* The start continues with the store alone, by --force-new-cluster or
         * --unsafe-no-fsync. All that a store holds was committed. */
        while (log->first < log->count) {
            boot_log_drop_last(log);
        }
        log->base_index = applied;
        log->base_term = mvcc_durable_term(n->store.mvcc);
        log->is_behind_store = true;
    } else if (log->base_index > 0 && log->base_term == 0) {
        if (log->base_index == applied) {
            log->base_term = mvcc_durable_term(n->store.mvcc);
        } else {
            boot_log_drop_first(log);
        }
    }
    *ret_restore = (struct raft_restore){
        .hard = log->hard,
        .snapshot = {.index = log->base_index, .term = log->base_term},
        .applied = applied,
        .entries = log->entries + log->first,
        .entry_count = log->count - log->first,
        .lineage = log->lacks_store ? &n->repair.lineage : &n->store.lineage,
    };
    node_conf_of_members(n, &ret_restore->snapshot.conf);
    /* Entries up to `flushed` were committed, even if the store that had them
     * is lost. */
    uint64_t known = log->flushed < last ? log->flushed : last;
    known = known > applied ? known : applied;
    if (ret_restore->hard.commit < known) {
        ret_restore->hard.commit = known;
    }
    if (ret_restore->hard.term < log->base_term) {
        ret_restore->hard.term = log->base_term;
        ret_restore->hard.vote = 0; /* this member has not voted in that term */
    }
    return 0;
}

uint64_t boot_log_raised_index(const struct boot_log *log, uint64_t applied)
{
    uint64_t raised = 0;
    for (uint64_t i = log->first; i < log->count; i++) {
        const struct raft_entry *e = &log->entries[i];
        struct member_change c;
        if (e->index <= applied && e->type == RAFT_ENTRY_CONF_CHANGE &&
            member_change_decode(bytes_slice(e->data), &c) == 0) {
            raised = c.raise_revision ? e->index : raised;
            member_release(&c.member);
        }
    }
    return raised;
}

bool boot_log_is_empty(const struct boot_log *log)
{
    return log->first == log->count && log->base_index == 0 &&
           log->flushed == 0 && log->hard.term == 0;
}
