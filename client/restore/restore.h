/*
 * Works on backups and data directories without a running server: restores,
 * inspects, extends and repairs them. A snapshot may be from etcd (3.4 to 3.7)
 * or from cofre. It is read as a stream, so the memory needed does not depend
 * on its size.
 *
 * The functions block the calling thread and log nothing; restore_error_text()
 * has the reason of a failure.
 */
#ifndef RESTORE_RESTORE_H
#define RESTORE_RESTORE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "datadir/datadir.h"

struct restore_options {
    const char *snapshot; /* or the store file of a member */
    const char *data_dir;
    const char *wal_dir; /* "" or NULL: inside the data directory */
    const char *name;
    const char *initial_cluster;
    const char *token;
    const char *advertise_peer_urls; /* separated by commas */
    bool skip_hash_check;
    /* > 0: raises the revision by that much, and marks all earlier history as
     * compacted. */
    int64_t bump_revision;
    /* Called for each member of the new cluster, in order of ids; may be
     * NULL. */
    void (*on_member)(void *ctx, uint64_t cluster_id, uint64_t id,
                      const char *peer_urls);
    void *ctx;
};

/* Creates the data directory of member `name` of a new cluster. It is written
 * under a temporary name and renamed at the end. A failure leaves no files, and
 * after a crash the function can be called again. Every member of the cluster
 * must be restored from the same snapshot. ERR_INVALID (an option), ERR_EXISTS
 * (a directory is not empty), ERR_NOT_FOUND (no such snapshot), ERR_CORRUPT,
 * ERR_UNSUPPORTED, ERR_TOO_LARGE (revision), ERR_NO_SPACE, ERR_IO. */
int restore_run(const struct restore_options *options);

struct restore_status {
    uint32_t hash;    /* CRC-32C over all buckets */
    int64_t revision; /* of the last record, as etcdutl reports it */
    /* The revision of the store, which is higher if a compaction has passed the
     * last record, as after a forced recovery; 0: nothing was written. */
    int64_t store_revision;
    int64_t compact_revision; /* of the last compaction that began; 0: none */
    int64_t key_count;        /* without deleted keys */
    /* The revision to which the last restore has raised the store; 0: none has.
     * Its record has no key, so clients do not see it; `key_count` includes it,
     * as etcdutl does. */
    int64_t bump_revision;
    uint64_t auth_revision; /* 0: users and roles were never changed */
    bool is_auth_enabled;
    uint64_t limits_revision;
    uint64_t bytes;   /* size without the SHA-256 at the end */
    char version[32]; /* etcd's version of the store's format; "" before 3.6 */
};
/* Reads the whole snapshot, and so verifies its structure. `scratch` is a
 * directory for a temporary store, which is only needed if the snapshot has an
 * unfinished compaction. ERR_NOT_FOUND, ERR_TOO_SMALL (the file cannot
 * be a snapshot), ERR_CORRUPT, ERR_IO, ERR_NO_SPACE. */
int restore_status_read(const char *snapshot, const char *scratch,
                        struct restore_status *ret_status);

struct restore_hash {
    uint32_t hash;
    int64_t revision;
    int64_t compact_revision; /* -1: none */
};
/* Computes the hash that HashKV of a member with this snapshot returns;
 * revision 0: the newest. `snapshot` may also be the store of a member, which
 * may be running. A temporary store is created in `scratch`. ERR_COMPACTED,
 * ERR_FUTURE, and those of restore_status_read(). */
int restore_hash_kv(const char *snapshot, const char *scratch, int64_t revision,
                    struct restore_hash *ret_hash);

/* The same for a member that has compacted the snapshot to `compact_revision`,
 * unless it is compacted further. */
int restore_hash_kv_compacted(const char *snapshot, const char *scratch,
                              int64_t compact_revision, int64_t revision,
                              struct restore_hash *ret_hash);

/* Replaces the content of `fd`, which may be the snapshot itself, with the
 * snapshot after a compaction, and without the leases that no key has and that
 * `keeps_lease` does not keep; NULL keeps all. `snapshot`, `scratch` and errors
 * as in restore_hash_kv(). */
int restore_trim(const char *snapshot, const char *scratch,
                 int64_t compact_revision,
                 bool (*keeps_lease)(void *ctx, int64_t id), void *ctx, int fd);

struct restore_key {
    struct slice key, value;
    int64_t lease;       /* 0: none */
    int64_t lease_ttl_s; /* the granted TTL; 0: the snapshot lacks the lease */
    int64_t create_revision, mod_revision, version;
};
/* Calls `visit` for the keys from `key` to `end` at the snapshot's newest
 * revision, in order, until it returns false. `end` is that of a Range request.
 * `snapshot`, `scratch` and errors as in restore_hash_kv(). */
int restore_read_range(const char *snapshot, const char *scratch,
                       struct slice key, struct slice end,
                       bool (*visit)(void *ctx, const struct restore_key *key),
                       void *ctx, int64_t *ret_revision);

/* ---- copy.c and check.c: would a node start on this data directory? ---- */
/* Copies a data directory into the empty directory `to`, with the log from
 * `wal_dir` if that is not "". ERR_BUSY (a member runs there), ERR_NOT_FOUND,
 * ERR_IO, ERR_NO_SPACE.
 */
int restore_copy_member(const char *data_dir, const char *wal_dir,
                        const char *to);
/* Gives a copy of restore_copy_member() the layout of its original: a log
 * outside the data directory is removed from the copy. */
int restore_place_log(const char *data_dir, const char *wal_dir,
                      const char *copy);

struct restore_check {
    bool is_etcd;     /* it is etcd data, which cofre takes over at startup */
    char version[32]; /* only if is_etcd: version of the cluster */
    uint64_t member_id, cluster_id;
    int64_t revision, key_count;
    uint32_t member_count, user_count;
    uint64_t store_bytes;
    uint64_t store_index, log_last; /* applied index; last index of the log */
    uint64_t term;
    uint64_t torn_bytes; /* size of a torn write, which a start truncates */
};
/* Verifies a copy made by restore_copy_member(), which it may change. Damaged
 * pages of the store may crash the process, so this must be called in a child
 * process. Errors are those of a start. */
int restore_check(const char *copy, struct restore_check *ret_check);

/* ---- offline.c: the data directory of a stopped member ---- */
struct restore_sizes {
    uint64_t before; /* size of the store in bytes */
    uint64_t after;
    bool is_converted; /* the store had the format of an earlier version */
};
/* Opens the store, defragments it if `ret_sizes` is not NULL, and closes it.
 * `wait_ms` is the time to wait for a member that still runs; 0: no limit.
 * ERR_NOT_FOUND, ERR_UNSUPPORTED (etcd data), ERR_BUSY, ERR_CORRUPT,
 * ERR_IO, ERR_NO_SPACE. */
int restore_use_directory(const char *data_dir, uint64_t wait_ms,
                          struct restore_sizes *ret_sizes);

/* ---- extend.c: adds later changes to a backup ---- */
struct restore_change {
    int64_t revision;
    uint32_t sub; /* number within the revision, from 0 */
    bool is_delete;
    struct slice kv; /* encoded KeyValue as in a snapshot */
};

struct restore_lease {
    int64_t id;
    int64_t ttl_s;
    /* For restore_extend(): a lease of the snapshot that has this ID and
     * another TTL has since expired or been revoked. */
    bool replaces;
};
/* Calls `visit` for the leases of a snapshot. Errors as in
 * restore_status_read(). */
int restore_each_lease(const char *snapshot,
                       void (*visit)(void *ctx, const struct restore_lease *l),
                       void *ctx);

/* Changes in order of (revision, sub). They are read twice. */
struct restore_changes {
    int (*rewind)(void *ctx);
    /* Returns the next change, borrowed until the next call; ERR_NOT_FOUND
     * after the last one. */
    int (*next)(void *ctx, struct restore_change *ret);
    void *ctx;
    /* In order of ids, without duplicates. */
    const struct restore_lease *leases;
    size_t lease_count;
};

/* Writes the snapshot with the changes added, as a member would have sent it
 * after the last one, to the empty file `fd`, and appends its SHA-256. Changes
 * that the snapshot already has are skipped. Users, roles and alarms remain as
 * in the snapshot. ERR_CORRUPT, ERR_IO, ERR_NO_SPACE, ERR_NOT_FOUND (no such
 * snapshot), and errors of `changes`. */
int restore_extend(const char *snapshot, const struct restore_changes *changes,
                   int fd);

/* ---- extract.c ---- */
/* Writes a snapshot with only the keys under the prefix, their history and
 * their leases, and without users, roles, limits and alarms. `fd` and errors as
 * in restore_extend(). */
int restore_extract(const char *snapshot, struct slice prefix, int fd);

/* ---- repair.c ---- */
struct restore_lost {
    int64_t revision; /* revision of the damaged record */
    struct slice key; /* its key, which may be damaged, too; empty: unknown */
    int64_t now;      /* revision of the key in the new store; 0: none */
    /* No record is lost, but the log has a transaction on this key, or on the
     * range that begins with it, which may now take its other branch. */
    bool is_uncertain;
};
/* Replaces the damaged store in a copied data directory by a new one with all
 * intact records, and calls `lost` for the others. The index is built anew, so
 * this also helps if no record is damaged. Calls kvdb_try_catch_faults(), but
 * damaged metadata may still crash the process. *ret_has_peers is set if
 * records are lost: the cluster has other members. ERR_NOT_FOUND, ERR_CORRUPT,
 * ERR_IO, ERR_NO_SPACE. */
int restore_repair(const char *copy,
                   void (*lost)(void *ctx, const struct restore_lost *),
                   void *ctx, bool *ret_has_peers);

#endif
