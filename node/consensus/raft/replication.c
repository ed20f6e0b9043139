/*
 * Log replication (dissertation 3.5, 3.6, 10.2). The leader appends a proposal
 * to its log immediately, but creates messages only in raft_ready(): all
 * proposals of one pass go to a follower in one MSG_APP, together with the
 * commit index.
 */
#include <assert.h>
#include <inttypes.h>

#include "base/err.h"
#include "internal.h"

static uint64_t data_size(const struct raft_entry *e)
{
    return e->data ? e->data->size : 0;
}

uint64_t raft_entries_bytes(const struct raft_entry *entries, uint64_t count)
{
    uint64_t size = 0;
    for (uint64_t i = 0; i < count; i++) {
        size += data_size(&entries[i]);
    }
    return size;
}

/* ---- proposing ---- */

static bool raft_replication_fits(const struct raft *r,
                                  const struct raft_entry *entries,
                                  uint32_t count)
{
    uint64_t size = raft_entries_bytes(entries, count);
    uint64_t max = r->uncommitted_bytes_cap ? r->uncommitted_bytes_cap
                                            : r->config.uncommitted_bytes_max;
    return max == 0 || size == 0 || r->uncommitted_bytes == 0 ||
           r->uncommitted_bytes + size <= max;
}

void raft_cap_uncommitted(struct raft *r, uint64_t bytes)
{
    r->uncommitted_bytes_cap = bytes;
}

bool raft_conf_change_pending(const struct raft *r)
{
    return r->role == RAFT_LEADER && r->pending_conf_index > r->log.applied &&
           !HAS_BUG(CONF_TWO);
}

const struct raft_entry *raft_unapplied_change(const struct raft *r)
{
    uint64_t index = r->log.last_conf_index;
    return index > r->log.applied && index > r->log.base_index
               ? raft_log_at(&r->log, index)
               : NULL;
}

/* Only one configuration change may be pending (4.1). Another one is replaced
 * by an empty entry, as in etcd. */
static void admit_conf_change(struct raft *r, struct raft_entry *e)
{
    if (e->type == RAFT_ENTRY_NORMAL) {
        return;
    }
    if (raft_conf_change_pending(r)) {
        bytes_unref(e->data);
        *e = (struct raft_entry){
            .term = e->term, .index = e->index, .type = RAFT_ENTRY_NORMAL};
    } else {
        r->pending_conf_index = e->index;
    }
}

/* Takes over the data of each entry when it returns 0. */
int raft_replication_propose(struct raft *r, struct raft_entry *entries,
                             uint32_t count)
{
    assert(r->role == RAFT_LEADER);
    if (r->transferee || r->leaving ||
        !raft_replication_fits(r, entries, count)) {
        return ERR_DROPPED;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct raft_entry e = entries[i];
        e.term = r->term;
        e.index = raft_log_last(&r->log) + 1;
        admit_conf_change(r, &e);
        r->uncommitted_bytes += data_size(&e);
        raft_log_append(&r->log, &e);
        entries[i].data = NULL;
    }
    r->flush = true;
    if (HAS_BUG(EARLY_ACK)) {
        raft_progress_find(r, r->config.id)->match = raft_log_last(&r->log);
    }
    return 0;
}

/* ---- sending ---- */

uint32_t raft_replication_fitting(const struct raft *r, uint64_t from,
                                  uint64_t last)
{
    assert(from > r->log.base_index && last <= raft_log_last(&r->log));
    uint64_t size = 0;
    uint32_t count = 0;
    for (uint64_t i = from; i <= last; i++) {
        size += data_size(raft_log_at(&r->log, i));
        if (count > 0 && size > r->config.message_bytes_max) {
            break;
        }
        count++;
    }
    return count;
}

struct raft_entry *raft_replication_copy(const struct raft *r, uint64_t from,
                                         uint32_t count)
{
    if (count == 0) {
        return NULL;
    }
    assert(from + count - 1 <= raft_log_last(&r->log));
    struct raft_entry *copy =
        mem_dup(raft_log_at(&r->log, from), count * sizeof *copy);
    for (uint32_t i = 0; i < count; i++) {
        bytes_ref(copy[i].data);
        copy[i].cookie = 0;
    }
    return copy;
}

/* Sends a MSG_APP, or a snapshot if the entries have left memory. False: there
 * is no suitable snapshot yet. */
static bool send_append(struct raft *r, struct raft_peer *p, bool with_entries)
{
    assert(r->role == RAFT_LEADER && p->id != r->config.id);
    assert(p->state != RAFT_SNAPSHOT && p->next > 0);
    uint64_t prev = p->next - 1;
    struct raft_message m = {
        .type = RAFT_MSG_APP,
        .to = p->id,
        .term = r->term,
        .index = prev,
        .commit = r->log.commit,
    };
    if (!raft_log_term(&r->log, prev, &m.log_term)) {
        return raft_install_send(r, p);
    }
    if (with_entries) {
        m.entry_count =
            raft_replication_fitting(r, p->next, raft_log_last(&r->log));
        m.entries = raft_replication_copy(r, p->next, m.entry_count);
    }
    m.lineage = raft_epochs_for(r, p);
    p->sent_commit = r->log.commit;
    raft_progress_sent(r, p, &m);
    raft_message_send(r, &m);
    return true;
}

static void flush_peer(struct raft *r, struct raft_peer *p)
{
    for (;;) {
        bool has_entries = p->next <= raft_log_last(&r->log);
        bool has_news = has_entries || p->sent_commit < r->log.commit;
        if (p->state == RAFT_SNAPSHOT) {
            return;
        }
        if (raft_progress_blocked(r, p)) {
            /* The window is full. The response to an empty MSG_APP shows
             * whether the messages in it were lost. */
            if (p->must_send && p->state == RAFT_REPLICATE) {
                send_append(r, p, false);
            }
            return;
        }
        if (!(has_news || p->must_send) || !send_append(r, p, has_entries)) {
            return;
        }
    }
}

void raft_replication_flush(struct raft *r)
{
    r->flush = false;
    if (r->role != RAFT_LEADER) {
        return;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id != r->config.id) {
            flush_peer(r, &r->peers[i]);
        }
    }
}

void raft_replication_send_heartbeats(struct raft *r)
{
    assert(r->role == RAFT_LEADER);
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        if (p->id == r->config.id) {
            continue;
        }
        struct raft_message m = {
            .type = RAFT_MSG_HEARTBEAT,
            .to = p->id,
            .term = r->term,
            .commit = p->match < r->log.commit ? p->match : r->log.commit,
            .context = raft_read_context(r),
            .lineage = raft_epochs_for(r, p),
        };
        raft_message_send(r, &m);
    }
}

/* ---- committing ---- */

static void release_uncommitted(struct raft *r, uint64_t from, uint64_t to)
{
    for (uint64_t i = from; i <= to && r->uncommitted_bytes; i++) {
        uint64_t size = data_size(raft_log_at(&r->log, i));
        r->uncommitted_bytes -=
            size < r->uncommitted_bytes ? size : r->uncommitted_bytes;
    }
}

void raft_replication_commit_to(struct raft *r, uint64_t index)
{
    assert(index <= raft_log_last(&r->log));
    if (index > r->log.commit) {
        release_uncommitted(r, r->log.commit + 1, index);
        r->log.commit = index;
    }
}

/* Only entries of the leader's current term are committed by counting replicas;
 * earlier entries are committed with them (3.6.2). */
void raft_replication_commit(struct raft *r)
{
    uint64_t index = raft_quorum_match(r);
    if (index <= r->log.commit || index > raft_log_last(&r->log)) {
        return;
    }
    if (!raft_log_matches(&r->log, index, r->term) && !HAS_BUG(OLD_TERM)) {
        return;
    }
    if (r->log.commit < r->term_first_index) {
        raft_epochs_forget_encoded(r); /* they tell of this commit */
    }
    raft_replication_commit_to(r, index);
    r->flush = true;
    raft_read_confirm(r);
}

/* ---- follower: MSG_APP and heartbeats ---- */

bool raft_replication_is_sound(const struct raft_message *m)
{
    uint64_t term = m->log_term;
    for (uint32_t i = 0; i < m->entry_count; i++) {
        const struct raft_entry *e = &m->entries[i];
        if (e->index != m->index + 1 + i || e->term < term ||
            e->term > m->term) {
            return false;
        }
        term = e->term;
    }
    return m->log_term <= m->term;
}

int raft_replication_merge(struct raft *r, struct raft_message *m,
                           uint64_t common)
{
    /* A leader never overwrites or deletes its entries (3.6). */
    assert(r->role != RAFT_LEADER);
    struct raft_log *l = &r->log;
    uint32_t i = 0;
    while (i < m->entry_count && m->entries[i].index <= raft_log_last(l) &&
           ((m->entries[i].index <= common &&
             raft_log_matches(l, m->entries[i].index, m->entries[i].term)) ||
            HAS_BUG(KEEP_CONFLICT))) {
        i++;
    }
    if (i == m->entry_count) {
        return 0;
    }
    if (m->entries[i].index <= l->commit) {
        return ERR_PROTOCOL;
    }
    if (m->entries[i].index <= raft_log_last(l)) {
        raft_log_truncate(l, m->entries[i].index);
        raft_ready_truncated(r, m->entries[i].index);
    }
    for (; i < m->entry_count; i++) {
        m->entries[i].cookie = 0;
        raft_log_append(l, &m->entries[i]);
        m->entries[i].data = NULL;
    }
    return 0;
}

static void acknowledge(struct raft *r, uint64_t to, uint64_t index)
{
    assert(r->role == RAFT_FOLLOWER);
    struct raft_message m = {
        .type = RAFT_MSG_APP_RESP, .to = to, .term = r->term, .index = index};
    raft_message_send_persisted(r, &m);
}

/* The last entry that the leader may have, too. */
static uint64_t raft_replication_last_shared(const struct raft *r,
                                             uint64_t common)
{
    return common < raft_log_last(&r->log) ? common : raft_log_last(&r->log);
}

static void refuse_entries(struct raft *r, const struct raft_message *m,
                           uint64_t common)
{
    uint64_t last = raft_replication_last_shared(r, common);
    struct raft_message answer = {
        .type = RAFT_MSG_APP_RESP,
        .to = m->from,
        .term = r->term,
        .index = m->index,
        .reject = true,
    };
    answer.reject_hint = raft_log_find_term(
        &r->log, m->index < last ? m->index : last, m->log_term);
    raft_log_term(&r->log, answer.reject_hint, &answer.log_term);
    RAFT_DEBUG(r,
               "%" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64
               "] rejected MsgApp [logterm: %" PRIu64 ", index: %" PRIu64
               "] from %" PRIx64,
               r->config.id, raft_log_last_term(&r->log),
               raft_log_last(&r->log), m->log_term, m->index, m->from);
    raft_message_send(r, &answer);
}

/* Entries that are durable but not committed never stop a follower, because it
 * may need further entries to commit or replace them. */
static bool raft_replication_exceeds(const struct raft *r, uint64_t reserve)
{
    const struct raft_log *l = &r->log;
    uint64_t most =
        raft_capped(r->config.log_bytes_accepted_max, r->log_bytes_cap / 2 * 3);
    return most && raft_log_memory(r) > most + reserve &&
           (l->stable < raft_log_last(l) || l->applied < l->commit);
}

bool raft_log_is_full(const struct raft *r)
{
    return r->role != RAFT_LEADER && raft_replication_exceeds(r, 0);
}

void raft_set_needed(struct raft *r, bool is_needed)
{
    r->is_needed = is_needed;
}

int raft_replication_append(struct raft *r, struct raft_message *m,
                            uint64_t common)
{
    raft_election_leader_active(r, m->from);
    if (!raft_replication_is_sound(m)) {
        return ERR_PROTOCOL;
    }
    if (m->index < r->log.commit) {
        acknowledge(r, m->from, r->log.commit);
        return 0;
    }
    if (m->entry_count &&
        raft_replication_exceeds(r, r->is_needed ? r->config.log_bytes_reserve
                                                 : 0)) {
        return 0; /* The leader sends the entries again, as after a loss. */
    }
    if ((m->index > common ||
         !raft_log_matches(&r->log, m->index, m->log_term)) &&
        !(HAS_BUG(APPEND_UNMATCHED) && m->index <= raft_log_last(&r->log))) {
        refuse_entries(r, m, common);
        return 0;
    }
    uint64_t last = m->index + m->entry_count;
    int err = raft_replication_merge(r, m, common);
    if (err) {
        return err;
    }
    /* A leader that has sent these entries before needs no second response. If
     * it lacks the first one, the next heartbeat makes it ask again. */
    bool only_commits = m->entry_count == 0 && r->log.commit < last &&
                        r->log.commit < m->commit;
    raft_replication_commit_to(r, m->commit < last ? m->commit : last);
    if (!only_commits) {
        acknowledge(r, m->from, last);
    }
    return 0;
}

void raft_replication_heartbeat(struct raft *r, const struct raft_message *m,
                                uint64_t common)
{
    raft_election_leader_active(r, m->from);
    /* The leader sends at most the index that this member has acknowledged. It
     * is higher than the last index only if this member has lost its log, or if
     * a snapshot was acknowledged that is not installed yet. */
    if (m->commit <= raft_replication_last_shared(r, common)) {
        raft_replication_commit_to(r, m->commit);
    } else if (r->incoming.index == 0) {
        r->lost_index = m->commit;
    }
    struct raft_message answer = {
        .type = RAFT_MSG_HEARTBEAT_RESP,
        .to = m->from,
        .term = r->term,
        .context = bytes_ref(m->context),
    };
    raft_message_send(r, &answer);
}

/* ---- leader: responses and timers ---- */

static void rejected(struct raft *r, struct raft_peer *p,
                     const struct raft_message *m)
{
    uint64_t hint = m->reject_hint;
    if (m->log_term > 0) {
        hint = raft_log_find_term(&r->log, hint, m->log_term);
    }
    if (!raft_progress_rejected(p, m->index, hint)) {
        return;
    }
    if (p->state == RAFT_REPLICATE) {
        raft_progress_to_probe(p);
    }
    RAFT_DEBUG(r,
               "%" PRIx64 " decreased progress of %" PRIx64
               " to [match: %" PRIu64 ", next: %" PRIu64 "]",
               r->config.id, p->id, p->match, p->next);
    p->must_send = true;
    r->flush = true;
}

static void raft_replication_accepted(struct raft *r, struct raft_peer *p,
                                      uint64_t index)
{
    if (index > raft_log_last(&r->log) ||
        !raft_progress_accepted(r, p, index)) {
        return;
    }
    if (p->state == RAFT_PROBE ||
        (p->state == RAFT_SNAPSHOT && p->match >= r->log.base_index)) {
        raft_progress_to_replicate(p);
    }
    raft_replication_commit(r);
    r->flush = true;
    raft_transfer_check(r, p);
}

void raft_replication_answered(struct raft *r, const struct raft_message *m)
{
    struct raft_peer *p = raft_progress_find(r, m->from);
    if (r->role != RAFT_LEADER || p == NULL) {
        return;
    }
    p->recent_active = true;
    p->silent_ticks = 0;
    if (m->reject) {
        rejected(r, p, m);
    } else {
        raft_replication_accepted(r, p, m->index);
    }
}

void raft_replication_heartbeat_answered(struct raft *r,
                                         const struct raft_message *m)
{
    struct raft_peer *p = raft_progress_find(r, m->from);
    if (r->role != RAFT_LEADER || p == NULL) {
        return;
    }
    p->recent_active = true;
    p->silent_ticks = 0;
    p->paused = false;
    if (p->match < raft_log_last(&r->log) || p->state == RAFT_PROBE) {
        p->must_send = true;
        r->flush = true;
    }
    raft_read_heartbeat_answered(r, m);
}

void raft_replication_tick(struct raft *r)
{
    assert(r->role == RAFT_LEADER);
    r->election_elapsed++;
    r->heartbeat_elapsed++;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        struct raft_peer *p = &r->peers[i];
        if (p->id != r->config.id) {
            p->silent_ticks++;
            if (p->match < raft_log_last(&r->log) &&
                ++p->stalled_ticks == r->config.election_ticks) {
                RAFT_DEBUG(r,
                           "%" PRIx64
                           " received no acknowledgment from %" PRIx64
                           " within an election timeout [match: %" PRIu64
                           ", silent ticks: %" PRIu32 "]",
                           r->config.id, p->id, p->match, p->silent_ticks);
            }
        }
    }
    if (r->election_elapsed >= r->config.election_ticks) {
        r->election_elapsed = 0;
        r->transferee = 0; /* the transfer has timed out */
        if (r->config.check_quorum && !r->leaving && !raft_quorum_active(r)) {
            raft_note(r,
                      "%" PRIx64
                      " stepped down to follower since quorum is not active",
                      r->config.id);
            raft_election_become_follower(r, r->term, 0);
            return;
        }
        for (uint32_t i = 0; i < r->peer_count; i++) {
            r->peers[i].was_active = r->peers[i].recent_active;
            r->peers[i].recent_active = false;
        }
    }
    if (r->heartbeat_elapsed >= r->config.heartbeat_ticks) {
        r->heartbeat_elapsed = 0;
        raft_replication_send_heartbeats(r);
        if (r->leaving) {
            raft_transfer_away(r); /* an earlier attempt may have failed */
        }
    }
}
