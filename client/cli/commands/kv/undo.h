/*
 * cofrectl undo: restores the past state of a range of keys. undo_look.c
 * compares the range at two revisions; undo_write.c writes the differences,
 * except for keys that have changed since the comparison; undo.c reads the
 * flags and prints the results.
 */
#ifndef CLIENT_CLI_UNDO_H
#define CLIENT_CLI_UNDO_H

#include "cli/core/at.h"
#include "cli/core/spool.h"

/* The change that restores a key. */
enum undo_kind { UNDO_CREATE, UNDO_UPDATE, UNDO_DELETE, UNDO_KINDS };
enum undo_state {
    UNDO_OPEN,
    UNDO_WRITTEN,
    UNDO_SKIPPED, /* another client has changed the key since the comparison */
    UNDO_UNKNOWN, /* the request was sent, and its response lost */
    UNDO_STATES
};

/* A key whose state differs from the one to restore. */
struct undo_key {
    struct slice key;
    struct slice value; /* the value to restore, unless UNDO_DELETE */
    int64_t lease;      /* the lease to restore; 0: none, or it has expired */
    int64_t
        lease_ttl_s; /* not 0: a lease that no longer exists is granted again */
    int64_t mod_revision; /* at the comparison; 0: the key did not exist */
    enum undo_kind kind;
    enum undo_state state;
    bool shrinks; /* an update to a smaller value */
    bool has_lost_lease;
    bool is_forced; /* --force: write it even if others have changed it */
};

/* A key of a backup. */
struct undo_past {
    struct cofre_kv kv;
    int64_t lease_ttl_s;
};

struct undo {
    struct cli *x;
    char **words; /* the arguments: key and end of the range */
    int word_count;
    struct arena arena;
    /* The memory of keys and values, of `keys`, and of `past`. */
    struct spool bytes, key_list, past_list;
    struct cofre_bytes first, end;
    int64_t revision; /* revision to restore */
    int64_t seen;     /* revision with which it was compared */
    struct undo_key *keys;
    size_t count;
    uint64_t total; /* keys that exist at either revision */
    /* With --from: the range in the backup, sorted by key. */
    const char *repository; /* --from; NULL: not given */
    const struct undo_past *past;
    size_t past_count;
    /* IDs of the existing leases, sorted; read when first needed. */
    int64_t *leases;
    size_t lease_count;
    bool has_leases;
    /* Changes that free space come first, so that a prefix whose quota is full
     * has room for the others. This reorders `keys`. */
    bool frees_first;

    /* Results of undo_write(). */
    int64_t revision_first, revision_last; /* 0: nothing was written */
    int64_t txn_count;
    const char *error; /* NULL: none */
};

/* undo_past.c: reads u->revision and u->past from the repository. */
void undo_read_past(struct undo *u);
/* undo_look.c: fills u->keys, sorted by key. */
void undo_find_differences(struct undo *u, const struct revision_times *h);
/* For an error message: names a deleted key of the range, and the --at that
 * restores it; "": the cluster knows none. */
const char *undo_describe_deleted(struct undo *u,
                                  const struct revision_times *h);
/* undo_look.c: appends a copy to u->keys. */
void undo_append_key(struct undo *u, const struct undo_key *k);
/* Exits the process because the server has compacted the state to restore. */
_Noreturn void undo_refuse_compacted(const struct undo *u,
                                     const struct revision_times *h,
                                     int64_t revision);
/* undo_write.c: writes the keys in state UNDO_OPEN. Afterwards each key is
 * UNDO_WRITTEN or UNDO_SKIPPED, or u->error has the reason. */
void undo_write(struct undo *u);

#endif
