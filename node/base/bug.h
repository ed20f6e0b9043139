/*
 * Deliberate bugs, to show that the simulator finds them (make sim-bugs). In
 * every product build HAS_BUG() is the constant 0 and leaves no code.
 */
#ifndef BASE_BUG_H
#define BASE_BUG_H

#include <stdbool.h>

/* clang-format off */
#define BUG_LIST(X)                                                         \
    X(VOTE_TWICE) /* votes twice in a term */                               \
    X(VOTE_FORGOTTEN) /* does not store its vote */                         \
    X(VOTE_FOR_OLDER) /* votes for a log older than its own */              \
    X(OLD_TERM) /* commits an older term's entry by counting */             \
    X(EARLY_ACK) /* acknowledges entries before they are durable */         \
    X(KEEP_CONFLICT) /* keeps entries that the leader has replaced */       \
    X(APPEND_UNMATCHED) /* appends without a match of the previous entry */ \
    X(CONF_TWO) /* allows two conf changes at the same time */              \
    X(LEARNER_COUNTS) /* counts learners for a commit */                    \
    X(CONF_COMMIT_LOST) /* forgets in a crash that a conf committed */      \
    X(COMMITTED_UNMATCHED) /* takes committed entries without a match */    \
    X(WITNESS_SET_IGNORED) /* votes for members outside the set */          \
    X(WITNESS_TERM_IGNORED) /* the witness accepts older terms */           \
    X(WITNESS_NOT_INFORMED) /* counts the witness before its record */      \
    X(WITNESS_KEPT) /* counts the witness's record in the next term */      \
    X(READ_ALONE) /* serves reads without asking a majority */             \
    X(READ_ANY_PAIR) /* takes any follower's read for a majority */         \
    X(READ_BEFORE_TERM) /* reads before an entry of its term committed */   \
    X(READ_UNAPPLIED) /* reads before the read index is applied */          \
    X(SNAPSHOT_OVER_NEWER) /* installs a snapshot older than its state */   \
    X(SNAPSHOT_OLD_CONF) /* sends a snapshot with an older conf */          \
    X(INSTALL_UNRECORDED) /* writes no record of an installed snapshot */   \
    X(STOP_PROMISES) /* writes at a stop a commit index past the log */     \
    X(LOG_RELEASED_EARLY) /* deletes log segments that the store lacks */   \
    X(NO_SYNC) /* writes without fdatasync */                               \
    X(CACHE_BELIEVED) /* reads pages that a failed sync left in memory */   \
    X(TORN_TAKEN) /* replays a torn frame */                                \
    X(FLUSH_AHEAD) /* stores an applied index that is one too high */       \
    X(FLUSH_BEFORE_LOG) /* flushes entries that the log has not synced */   \
    X(PENDING_LOST) /* does not rebuild the pending index at a start */     \
    X(MOVE_TO_LAGGING) /* transfers leadership to a follower far behind */  \
    X(MOVE_WITHOUT_REST) /* transfers leadership again and again */         \
    X(PROPOSAL_ANY_TERM) /* a later leader accepts a repeated proposal */   \
    X(PROPOSAL_AFTER_SNAPSHOT) /* repeats an entry of a snapshot */         \
    X(WATCH_FORGOTTEN) /* never catches up watchers that are behind */      \
    X(WATCH_GAP) /* skips events that a snapshot brought */                 \
    X(LEASE_MISPLACED) /* keeps a lease in the heap at its old time */      \
    X(LEASE_SHARES_KEY) /* leaves a key with two leases */                  \
    X(LEASE_KEYS_LOST) /* forgets in a restart which keys leases have */    \
    X(LEASE_KEEPS_KEY) /* keeps a moved key at its old lease */             \
    /* The model in tests/member has to find those that begin with MEMBER_. */ \
    X(MEMBER_PLEDGE_IGNORED) /* recovers without the others' agreement */   \
    X(MEMBER_SILENCE_RELEASES) /* takes a silent survivor for lost */       \
    X(MEMBER_STANDBY_IGNORED) /* prefers any voter's log to a standby's */  \
    X(MEMBER_STANDBY_DROPPED) /* a standby gives up its copy in a recovery */ \
    X(MEMBER_SOURCE_ASSUMED) /* takes any peer for the source of a store */ \
    X(MEMBER_IDENTITY_IGNORED) /* joins whatever its name and token */ \
    X(MEMBER_EVEN_LIST_REFUSED) /* an even number of hosts prevents repairs */ \
    /* For these, the second word names the search in tests/member/rules. */ \
    X(MEMBER_PROMOTION_UNCONFIRMED) /* trusts what a learner once had */    \
    X(MEMBER_STOP_UNPROBED) /* counts a voter without a new sync */         \
    X(MEMBER_QUOTA_UNCHECKED) /* joins although the store does not fit */   \
    X(MEMBER_QUOTA_SHARED) /* one member's quota raises the alarm */        \
    X(MEMBER_PLAINTEXT_PUBLISHED) /* publishes a stale http:// URL */       \
    X(MEMBER_PLAINTEXT_SHARED) /* any http:// URL opens all peer ports */   \
    X(MEMBER_PLAINTEXT_AWAITED) /* awaits TLS on members that are down */   \
    X(MEMBER_RESTORE_FORGOTTEN) /* moves a restored store without its state */ \
    /* The simulator of tests/life has to find those that begin with LIFE_. */ \
    X(LIFE_HISTORY_IGNORED) /* exchanges messages with another history */   \
    X(LIFE_CONTRADICTION_IGNORED) /* follows a contradicting leader */      \
    X(LIFE_EPOCH_IGNORED) /* compares logs by their terms alone */          \
    X(LIFE_MARK_BY_HISTORY) /* marks backups without their epoch */         \
    X(LIFE_ASIDE_UNREPORTED) /* does not report lost writes */              \
    X(LIFE_BRANCH_DELETED) /* deletes data that it should move */           \
    X(LIFE_FOREIGN_LOG_SERVED) /* applies the log of another history */     \
    X(LIFE_COPY_TRUSTED) /* does not compare the witness's storage */       \
    X(LIFE_RENAME_TRUSTED) /* relies on RENAME_NOREPLACE of a share */      \
    X(LIFE_WITNESS_UNREVOKED) /* a recovery leaves the witness valid */     \
    X(LIFE_STALL_IGNORED) /* waits for a follower whose disk hangs */       \
    X(LIFE_STALLED_COUNTS) /* reports a voter whose disk hangs as healthy */ \
    X(LIFE_VOTE_DISCARDED) /* does not wait for a slow witness */           \
    X(LIFE_WITNESS_ID_DERIVED) /* derives the witness's id from the log */  \
    X(LIFE_SINGLE_WAITS) /* a single voter needs a lost witness */          \
    X(LIFE_NO_DEADLINE) /* holds a conf change without a deadline */        \
    X(LIFE_SIGNAL_LOST) /* forgets a signal that arrived in the start */    \
    X(LIFE_RETIRED_BELIEVED) /* leaves on the word of a removed host */     \
    X(LIFE_REPAIR_REJOINS) /* a repaired store keeps its history */         \
    X(LIFE_REPAIR_BUMPS_FIRST) /* raises the revision before the replay */  \
    X(LIFE_REPAIR_UNDONE) /* rebuilds a repaired store from the log */      \
    X(LIFE_SLOW_VOTER_FAILS) /* records and elects again and again */       \
    X(LIFE_SLOW_MEMBER_RETURNS) /* ends a record for a stalling member */   \
    X(LIFE_LATE_READ_DISCARDED) /* accepts only the last read index */      \
    X(LIFE_RETRY_UNMARKED) /* a canceled Lock deletes its retry's key */    \
    X(LIFE_NO_BACKOFF) /* never waits long enough for slow votes */         \
    X(LIFE_STANDBY_PROMOTED) /* a standby requests its promotion */         \
    X(LIFE_STANDBY_BLOCKS) /* a standby counts as a joining member */       \
    X(LIFE_LAG_UNDERSTATED) /* a failed probe counts as a success */        \
    X(LIFE_OLD_SITE_BOOTSTRAPS) /* fenced hosts start an empty cluster */   \
    X(LIFE_SHORT_LOG_SERVED) /* accepts a log that ends before the store */
/* clang-format on */

enum bug {
    BUG_NONE,
#define BUG_ENUM(name) BUG_##name,
    BUG_LIST(BUG_ENUM)
#undef BUG_ENUM
};

#ifdef COFRE_BUGS
extern enum bug bug_is;
#define HAS_BUG(name) (bug_is == BUG_##name)
#else
#define HAS_BUG(name) 0
#endif

/* The name of a bug; numbers start at 1. NULL: after the last one of this
 * build. */
const char *bug_name(int number);
/* Enables a bug. False: this build has none of that name. */
bool bug_set(const char *name);

#endif
