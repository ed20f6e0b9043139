/*
 * The state of a data directory. Pure: member_decide() chooses the changes, and
 * server/member/state.c keeps the state in one file that is replaced
 * atomically. node/server/README.md has the diagram of the phases.
 *
 * Each step that cannot be repeated is preceded by a change of the phase, so
 * that a start after a crash continues where the previous one has ended.
 */
#ifndef LIFECYCLE_LIFECYCLE_H
#define LIFECYCLE_LIFECYCLE_H

#include "formation/formation.h"

/* Name of the file, in the member's directory. */
#define LIFECYCLE_FILE "state"
/* Key in the store's table `meta` with the id of the history in hexadecimal.
 * Backups carry it; the store's own member never reads it. */
#define LIFECYCLE_HISTORY_ROW "cofreHistory"

enum lifecycle_phase {
    LIFECYCLE_NORMAL, /* nothing is under way */
    /* The log lacks entries that this member has acknowledged. */
    LIFECYCLE_OUTDATED,
    /* A request to replace the member was sent, and may have succeeded. */
    LIFECYCLE_REQUESTED,
    /* The member begins an empty log as `member_id`, which the cluster has
     * added, or which is its own if a leader has superseded its log. The old
     * log may still be in place. */
    LIFECYCLE_ADDED,
    /* The log of `member_id` exists; the member waits for its promotion. */
    LIFECYCLE_LEARNER,
    /* A forced recovery has a new history; the log may lack its entries. */
    LIFECYCLE_FORCING,
    /* The host gives its cluster up, unless that is written to in the meantime.
     */
    LIFECYCLE_YIELDING,
    /* The same by an operator's command, whatever the cluster has. */
    LIFECYCLE_ABANDONED,
    LIFECYCLE_REMOVED, /* the cluster has removed the member */
    /* cofre 0.3 has found a leader with other committed entries. A start
     * resumes, and compares the logs again. */
    LIFECYCLE_CONTRADICTED,
    /* `store repair` has lost records that other members may have. Only the
       operator knows which data to keep. */
    LIFECYCLE_SALVAGED,
    LIFECYCLE_PHASES,
};

struct lifecycle {
    enum lifecycle_phase phase;
    struct history history;
    uint64_t volume; /* random number of the data directory; 0: none yet */
    struct formation_volumes bootstrap_members;
    /* ADDED: the new member. REQUESTED: the member to be replaced. Otherwise
     * `cluster_id` is that of the list for which `bootstrap_members` were
     * chosen. */
    uint64_t member_id, cluster_id;
    bool is_promoted; /* the member requests its promotion as a learner */
    /* REMOVED: the cluster may have continued without entries of this log. */
    bool is_left_behind;
    /* `snapshot restore` ended at this revision; 0: not restored. */
    int64_t restored_revision;
    bool is_restore_compared; /* by the hashes of all members */
    /* The store differs from that of a majority, or damage has cost records or
     * writes, so the log must not be used to rebuild it. This lasts as long as
     * the log.
     */
    bool store_differs;
    /* The term of the leader that has superseded this member's log, for
     * raft_config.log_term_min; 0: none has. */
    uint64_t superseded_term;
    /* The last history that a retired host has begun; 0: none. That cluster may
     * replace the host, and would then pass for a recovery. */
    uint64_t rejected_history_id;
    uint64_t revoked_witness; /* id of a witness to be revoked; 0: none */
    /* The other member whose recovery this one has agreed to; 0: none. */
    uint64_t survivor;
    bool recovers; /* the others have agreed, and the next start forces it */
    /* The history that this standby has left for a recovered one; 0: none. Its
     * log may not have received that recovery yet. */
    uint64_t followed_from;
};

/* Changes the phase, and asserts that the transition exists. */
void lifecycle_enter(struct lifecycle *s, enum lifecycle_phase phase);
/* Every offline change of data ends with this step, so that members with the
 * old data reject this one. `revision` is the last one that both have. With ID
 * 0, the first leader chooses the ID, because the members are restored
 * separately. */
void lifecycle_begin_history(struct lifecycle *s, uint64_t id,
                             int64_t revision);
const char *lifecycle_phase_name(enum lifecycle_phase phase);

/* The content of the file, a JSON object. ERR_CORRUPT: it is not one of a
 * state; ERR_UNSUPPORTED: a later version has written it. */
void lifecycle_encode(const struct lifecycle *s, struct buf *out);
int lifecycle_decode(struct slice json, struct lifecycle *ret);

#endif
