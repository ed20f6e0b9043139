/*
 * Computes the status of a snapshot. Keys are counted without storing them:
 * after the compacted revision, a record of version 1 creates a key, and a
 * tombstone deletes one; up to that revision, each key has only its newest
 * record. An unfinished compaction may have left others, so such a snapshot is
 * loaded into a temporary store, which finishes it.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/crc32c.h"
#include "base/endian.h"
#include "base/err.h"
#include "internal.h"
#include "mvcc/mvcc.h"
#include "proto/proto.h"
#include "snapshot/snapshot.h"

enum {
    PAGES_MIN = 2,
    REVISION_SIZE = 17, /* main 8 | '_' | sub 8 [| 't'] */
};

/* Reads the version of a KeyValue, and whether its key is empty. */
static int restore_status_read_version(struct slice kv, int64_t *ret_version,
                                       bool *ret_empty)
{
    struct proto_field f;
    int more;
    *ret_version = 0;
    *ret_empty = true;
    while ((more = proto_next(&kv, &f)) > 0) {
        if (f.number == KEY_VALUE_KEY && f.bytes.size) {
            *ret_empty = false;
        } else if (f.number == KEY_VALUE_VERSION) {
            *ret_version = (int64_t)f.value;
        }
    }
    return more;
}

int restore_count_record(struct restore_count *c, struct slice rev,
                         struct slice kv, int64_t *ret_revision)
{
    int64_t version;
    bool empty;
    if (rev.size < REVISION_SIZE ||
        restore_status_read_version(kv, &version, &empty) != 0) {
        return restore_fail(ERR_CORRUPT,
                            "cannot read a record in the snapshot");
    }
    int64_t main = (int64_t)get_be64(rev.data);
    bool tombstone = rev.size > REVISION_SIZE;
    *ret_revision = main;
    if (empty) {
        c->empty_key = !tombstone;
        c->empty_key_revision = main;
    } else if (main <= c->compacted) {
        c->live += !tombstone;
    } else {
        c->live += tombstone ? -1 : version == 1;
    }
    return 0;
}

/* Notes a row of the bucket `auth` or `meta`. */
static void restore_status_note_row(struct slice k, struct slice v,
                                    struct restore_status *st)
{
    if (slice_eq_str(k, "storageVersion") && v.size < sizeof st->version) {
        memcpy(st->version, v.data, v.size);
    } else if (slice_eq_str(k, "authEnabled")) {
        st->is_auth_enabled = v.size == 1 && v.data[0] == 1;
    } else if (slice_eq_str(k, "authRevision") && v.size == sizeof(uint64_t)) {
        st->auth_revision = get_be64(v.data);
    } else if (slice_eq_str(k, "cofreLimit/revision") &&
               v.size == sizeof(uint64_t)) {
        st->limits_revision = get_be64(v.data);
    }
}

static int read_bucket(struct snapshot_reader *r, const char *name,
                       struct restore_count *c, struct restore_status *st)
{
    bool keys = strcmp(name, "key") == 0;
    bool has_rows = strcmp(name, "meta") == 0 || strcmp(name, "auth") == 0;
    struct slice k, v;
    int err = snapshot_reader_bucket(r, name);
    st->hash = crc32c(st->hash, name, strlen(name));
    while (err == 0 && (err = snapshot_reader_next(r, &k, &v)) == 0) {
        st->hash = crc32c(st->hash, k.data, k.size);
        st->hash = crc32c(st->hash, v.data, v.size);
        if (keys) {
            err = restore_count_record(c, k, v, &st->revision);
            if (err != 0) {
                return err;
            }
        } else if (has_rows) {
            restore_status_note_row(k, v, st);
        }
    }
    return err == ERR_NOT_FOUND
               ? 0
               : restore_fail(err, "%s", snapshot_error_text());
}

/* Reads the revisions of the last finished and the last scheduled compaction;
 * -1: none. */
static int read_compacted(struct snapshot_reader *r, int64_t *ret_finished,
                          int64_t *ret_scheduled)
{
    struct slice k, v;
    *ret_finished = *ret_scheduled = -1;
    int err = snapshot_reader_bucket(r, "meta");
    if (err == ERR_NOT_FOUND) {
        return restore_fail(ERR_CORRUPT,
                            "the snapshot has no bucket named meta");
    }
    while (err == 0 && (err = snapshot_reader_next(r, &k, &v)) == 0) {
        if (v.size < sizeof(uint64_t)) {
            continue;
        }
        if (slice_eq_str(k, "finishedCompactRev")) {
            *ret_finished = (int64_t)get_be64(v.data);
        } else if (slice_eq_str(k, "scheduledCompactRev")) {
            *ret_scheduled = (int64_t)get_be64(v.data);
        }
    }
    return err == ERR_NOT_FOUND
               ? 0
               : restore_fail(err, "%s", snapshot_error_text());
}

static int restore_status_read_all(struct snapshot_reader *r,
                                   const char *snapshot, const char *scratch,
                                   struct restore_status *st)
{
    struct restore_count c = {0};
    int64_t scheduled;
    int err = read_compacted(r, &c.compacted, &scheduled);
    for (uint32_t i = 0; err == 0 && i < snapshot_reader_bucket_count(r); i++) {
        err = read_bucket(r, snapshot_reader_bucket_name(r, i), &c, st);
    }
    if (err == 0 && scheduled > c.compacted) {
        err = restore_count_keys(snapshot, scratch, &c.live);
    }
    st->compact_revision = MAX(MAX(scheduled, c.compacted), 0);
    st->store_revision = MAX(st->compact_revision, st->revision);
    st->key_count = c.live + c.empty_key;
    st->bump_revision = c.empty_key ? c.empty_key_revision : 0;
    st->bytes = snapshot_reader_bytes(r);
    return err;
}

int restore_find_file(const char *snapshot, struct stat *ret_file)
{
    if (stat(snapshot, ret_file) != 0) {
        bool missing = errno == ENOENT;
        return restore_fail(
            missing ? ERR_NOT_FOUND : ERR_IO, "stat %s: %s", snapshot,
            missing ? "no such file or directory" : strerror(errno));
    }
    return S_ISDIR(ret_file->st_mode)
               ? restore_fail(ERR_INVALID, "%s is a directory, not a file",
                              snapshot)
               : 0;
}

int restore_status_read(const char *snapshot, const char *scratch,
                        struct restore_status *ret_status)
{
    struct stat file;
    int found = restore_find_file(snapshot, &file);
    if (found != 0) {
        return found;
    }
    if (file.st_size < (off_t)PAGES_MIN * SNAPSHOT_PAGE_SIZE) {
        return restore_fail(ERR_TOO_SMALL, "file size too small %lld",
                            (long long)file.st_size);
    }
    if (restore_is_store(snapshot)) {
        return restore_fail(
            ERR_UNSUPPORTED,
            "%s is a member's store, not a snapshot; use \"hashkv\" to read "
            "it, or \"snapshot save\" to create a snapshot",
            snapshot);
    }
    struct snapshot_reader *r;
    struct restore_status st = {0};
    int err = snapshot_reader_open(snapshot, &r);
    if (err != 0) {
        return restore_fail(err, "%s", snapshot_error_text());
    }
    err = restore_status_read_all(r, snapshot, scratch, &st);
    snapshot_reader_close(r);
    if (err == 0) {
        *ret_status = st;
    }
    return err;
}
