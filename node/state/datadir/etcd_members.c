#include "etcd_members.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "datadir.h"
#include "proto/internal.pb-c.h"
#include "proto/membership.pb-c.h"
#include "proto/proto.h"

enum { FIELDS = 3 };

struct reading {
    struct members members;
    uint64_t index; /* index of the v2 snapshot that was read; 0: none */
    bool has_keys;
};

/* ---- the newest snapshot of the v2 store ---- */

static int restore_etcd_members_read_fields(struct slice message,
                                            struct proto_field fields[FIELDS])
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.number < FIELDS) {
            fields[f.number] = f;
        }
    }
    return more;
}

/* The file is a message {crc 1, data 2}; its data is a raftpb.Snapshot {data 1,
 * metadata 2}. */
static int decode_v2_snapshot(struct slice file, struct reading *r)
{
    struct proto_field outer[FIELDS] = {0}, inner[FIELDS] = {0};
    if (restore_etcd_members_read_fields(file, outer) ||
        outer[2].bytes.size == 0 ||
        crc32c(0, outer[2].bytes.data, outer[2].bytes.size) !=
            (uint32_t)outer[1].value ||
        restore_etcd_members_read_fields(outer[2].bytes, inner)) {
        return ERR_CORRUPT;
    }
    return members_from_v2(inner[1].bytes, &r->members, &r->has_keys);
}

static int read_v2_snapshot(const char *dir, struct etcd_position mark,
                            struct reading *r)
{
    struct slice file;
    char *path = mem_printf("%s/%016llx-%016llx.snap", dir,
                            (unsigned long long)mark.term,
                            (unsigned long long)mark.index);
    int err = restore_map(path, &file);
    if (err == 0) {
        err = decode_v2_snapshot(file, r);
        restore_unmap(file);
        err = err ? restore_fail(ERR_CORRUPT, "%s is damaged", path) : 0;
    }
    free(path);
    r->index = err ? 0 : mark.index;
    return err;
}

static int by_index_down(const void *a, const void *b)
{
    const struct etcd_position *x = a, *y = b;
    return (x->index < y->index) - (x->index > y->index);
}

/* Reads the newest intact snapshot, as etcd does. Returns the error of the last
 * one that was tried. If there is none, r->index stays 0. */
static int read_newest_v2_snapshot(const char *dir, const struct etcd_log *log,
                                   uint64_t at, struct reading *r)
{
    struct etcd_position *marks =
        mem_dup(log->snapshots, log->snapshot_count * sizeof *marks);
    int err = 0;
    if (log->snapshot_count) {
        qsort(marks, log->snapshot_count, sizeof *marks, by_index_down);
    }
    for (size_t i = 0; i < log->snapshot_count && r->index == 0; i++) {
        if (marks[i].index && marks[i].index <= at &&
            marks[i].index <= log->commit) {
            err = read_v2_snapshot(dir, marks[i], r);
        }
    }
    free(marks);
    return err;
}

/* ---- later changes in the log ---- */

static int restore_etcd_members_change(struct members *ms,
                                       const struct etcd_entry *e,
                                       int64_t learners_max)
{
    struct member_change c;
    int err = member_change_decode(bytes_slice(e->data), &c);
    if (err) {
        return restore_fail(err,
                            "log entry %llu is not a valid membership change",
                            (unsigned long long)e->index);
    }
    if (member_change_check(ms, &c, learners_max) == 0) {
        member_change_apply(ms, &c);
    }
    member_release(&c.member);
    return 0;
}

static void apply_attributes(struct members *ms, const struct etcd_entry *e)
{
    struct slice data = bytes_slice(e->data);
    Pb__InternalRaftRequest *r =
        pb__internal_raft_request__unpack(NULL, data.size, data.data);
    const Pbm__ClusterMemberAttrSetRequest *set =
        r ? r->cluster_member_attr_set : NULL;
    if (set && set->member_attributes) {
        const Pbm__Attributes *to = set->member_attributes;
        members_set_attributes(ms, set->member_id, to->name, to->client_urls,
                               (uint32_t)to->n_client_urls);
    }
    if (r) {
        pb__internal_raft_request__free_unpacked(r, NULL);
    }
}

static int apply_log_changes(struct reading *r, const struct etcd_log *log,
                             uint64_t at, int64_t learners_max)
{
    int err = 0;
    for (size_t i = 0; err == 0 && i < log->member_change_count; i++) {
        const struct etcd_entry *e = &log->member_changes[i];
        if (e->index <= r->index || e->index > at) {
            continue;
        }
        if (e->type == 0) {
            apply_attributes(&r->members, e);
        } else {
            err = restore_etcd_members_change(&r->members, e, learners_max);
        }
    }
    return err;
}

int etcd_members_read(const char *snap_dir, const struct etcd_log *log,
                      uint64_t at, int64_t learners_max,
                      struct members *ret_members, bool *ret_has_keys)
{
    struct reading r = {0};
    int err = read_newest_v2_snapshot(snap_dir, log, at, &r);
    bool is_whole = r.index >= at || (log->first && log->first <= r.index + 1);
    if (is_whole) {
        err = apply_log_changes(&r, log, at, learners_max);
    } else if (err) {
        err = err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
    } else {
        err = restore_fail(
            ERR_CORRUPT,
            "log entry %llu is missing, and may contain a membership change",
            (unsigned long long)r.index + 1);
    }
    if (err) {
        members_release(&r.members);
        return err;
    }
    *ret_members = r.members;
    *ret_has_keys = r.has_keys || log->v2_write_index > r.index;
    return 0;
}
