/*
 * Reads etcd's log, which consists of segments with records. A record is
 *
 *   0  u64  size of the message in the low 56 bits; if bit 63 is set, bits 56
 *           to 58 are the number of padding bytes
 *   8       message walpb.Record: type 1, crc 2, data 3
 *   .       padding
 *
 * The CRC-32C covers the data of all records so far.
 */
#include "etcd_log.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "datadir.h"
#include "proto/proto.h"
#include "raft/raft.h"
#include "v2entry/v2entry.h"

enum record { METADATA = 1, ENTRY, HARD_STATE, CRC, SNAPSHOT };
enum { SECTOR = 512, PAD_FLAG = 0x80, CONVERTED_BYTES_MAX = 64 << 20 };

struct segment {
    const char *path;
    const uint8_t *data;
    size_t size;
    bool is_last;
};

struct reading {
    struct etcd_log *log;
    uint64_t base;
    uint64_t last; /* index of the last entry read; 0: none */
    uint64_t gap;  /* last missing index before `log->first`; 0: none */
    uint32_t crc;
    size_t capacity;
};

/* ---- records ---- */

struct numbers {
    uint64_t at[5]; /* values of integer fields, by field number */
    struct slice data;
};

static int restore_etcd_log_read_numbers(struct slice message,
                                         struct numbers *ret)
{
    struct proto_field f;
    int more;
    *ret = (struct numbers){0};
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.number < 5 && f.wire == PROTO_VARINT) {
            ret->at[f.number] = f.value;
        } else if (f.wire == PROTO_BYTES) {
            ret->data = f.bytes;
        }
    }
    return more;
}

static void drop_list(struct etcd_entry *list, size_t *count, uint64_t index)
{
    while (*count && list[*count - 1].index >= index) {
        bytes_unref(list[--*count].data);
    }
}

static void drop_from(struct etcd_log *log, uint64_t index)
{
    drop_list(log->entries, &log->count, index);
    drop_list(log->member_changes, &log->member_change_count, index);
}

/* Takes over the entry's data. */
static void add_member_change(struct etcd_log *log, struct etcd_entry e)
{
    log->member_changes =
        mem_realloc(log->member_changes, (log->member_change_count + 1) *
                                             sizeof *log->member_changes);
    log->member_changes[log->member_change_count++] = e;
}

static bool etcd_log_sets_attributes(struct slice data)
{
    struct proto_field f;
    while (proto_next(&data, &f) > 0) {
        if (f.number == ENTRY_CLUSTER_MEMBER_ATTR_SET) {
            return true;
        }
    }
    return false;
}

/* Keeps an entry up to `base` if it changes members or their attributes. */
static void keep_member_change(struct etcd_log *log, struct etcd_entry e,
                               struct slice data)
{
    if (e.type != RAFT_ENTRY_NORMAL || etcd_log_sets_attributes(data)) {
        e.data = bytes_copy(data);
        add_member_change(log, e);
        return;
    }
    struct buf now = BUF_INIT(CONVERTED_BYTES_MAX);
    if (v2entry_convert(data, &now) == 0 && now.size) {
        e.data = bytes_copy(buf_slice(&now));
        add_member_change(log, e);
    }
    buf_release(&now);
}

/* Adds an entry, which replaces the one with its index and all later ones. */
static int restore_etcd_log_take_entry(struct reading *r,
                                       const struct numbers *n)
{
    struct etcd_log *log = r->log;
    struct etcd_entry e = {
        .term = n->at[2], .index = n->at[3], .type = (uint32_t)n->at[1]};
    if (e.index == 0) {
        return ERR_CORRUPT;
    }
    if (r->last == 0 || e.index > r->last + 1) {
        r->gap = r->last ? e.index - 1 : 0;
        /* Drops all entries before the first one, or before the gap. */
        drop_from(log, 0);
        log->first = e.index;
        if (e.index > r->base + 1) {
            r->base = e.index - 1;
            log->base = (struct etcd_position){.index = r->base};
        }
    }
    if (e.type == RAFT_ENTRY_NORMAL && v2entry_writes_key(n->data)) {
        log->v2_write_index = e.index;
    }
    r->last = e.index;
    drop_from(log, e.index);
    if (e.index <= r->base) {
        log->base = e.index == r->base ? (struct etcd_position){e.index, e.term}
                                       : log->base;
        keep_member_change(log, e, n->data);
        return 0;
    }
    ARRAY_RESERVE(log->entries, r->capacity, log->count + 1, 256);
    e.data = n->data.size ? bytes_copy(n->data) : NULL;
    log->entries[log->count++] = e;
    return 0;
}

/* A snapshot from the leader supersedes an uncommitted entry at its index, and
 * those after it. They remain in etcd's files. */
static void drop_superseded(struct reading *r, struct etcd_position snapshot)
{
    struct etcd_log *log = r->log;
    if (snapshot.index == 0 || snapshot.index < r->base ||
        snapshot.index > r->last) {
        return;
    }
    uint64_t term = snapshot.index == r->base
                        ? log->base.term
                        : log->entries[snapshot.index - r->base - 1].term;
    if (term && term != snapshot.term) {
        drop_from(log, snapshot.index);
        r->last = snapshot.index - 1;
        log->base.term = snapshot.index == r->base ? 0 : log->base.term;
    }
}

static int restore_etcd_log_take_record(struct reading *r, uint64_t kind,
                                        struct slice data)
{
    struct etcd_log *log = r->log;
    struct numbers n;
    if (restore_etcd_log_read_numbers(data, &n)) {
        return ERR_CORRUPT;
    }
    switch (kind) {
    case METADATA:
        log->member_id = n.at[1];
        log->cluster_id = n.at[2];
        return 0;
    case ENTRY:
        return restore_etcd_log_take_entry(r, &n);
    case HARD_STATE:
        log->term = n.at[1];
        log->vote = n.at[2];
        log->commit = n.at[3];
        return 0;
    case SNAPSHOT:
        log->snapshots = mem_realloc(
            log->snapshots, (log->snapshot_count + 1) * sizeof *log->snapshots);
        log->snapshots[log->snapshot_count++] =
            (struct etcd_position){n.at[1], n.at[2]};
        drop_superseded(r, log->snapshots[log->snapshot_count - 1]);
        return 0;
    default:
        return ERR_CORRUPT;
    }
}

/* ---- segments ---- */

/* Whether the record was torn by a crash. That leaves a sector of zeros. */
static bool is_torn(const struct segment *s, size_t from, size_t to)
{
    static const uint8_t empty[SECTOR];
    if (to > s->size) {
        return true;
    }
    while (from < to) {
        size_t end = from - from % SECTOR + SECTOR;
        end = end < to ? end : to;
        if (memcmp(s->data + from, empty, end - from) == 0) {
            return true;
        }
        from = end;
    }
    return false;
}

static int check_crc(struct reading *r, uint64_t kind, uint32_t crc,
                     struct slice data)
{
    if (kind == CRC) { /* the CRC at the end of the previous segment */
        bool is_first = r->crc == 0;
        r->crc = is_first ? crc : r->crc;
        return r->crc == crc ? 0 : ERR_CORRUPT;
    }
    r->crc =
        crc32c(r->crc, data.data ? data.data : (const uint8_t *)"", data.size);
    return r->crc == crc ? 0 : ERR_CORRUPT;
}

static int restore_etcd_log_read_record(struct reading *r, struct slice record)
{
    struct numbers n;
    if (restore_etcd_log_read_numbers(record, &n)) {
        return ERR_CORRUPT;
    }
    int err = check_crc(r, n.at[1], (uint32_t)n.at[2], n.data);
    return err || n.at[1] == CRC
               ? err
               : restore_etcd_log_take_record(r, n.at[1], n.data);
}

static int read_segment(struct reading *r, const struct segment *s)
{
    size_t at = 0;
    while (s->size - at >= 8) {
        uint64_t head;
        memcpy(&head, s->data + at, 8); /* little endian, as the processor */
        uint64_t size = head & ~(UINT64_C(0xff) << 56);
        uint64_t flags = head >> 56;
        uint64_t pad = flags & PAD_FLAG ? flags & 7 : 0;
        if (head == 0) {
            break;
        }
        size_t from = at + 8;
        bool fits = size <= s->size - from && pad <= s->size - from - size;
        uint32_t crc = r->crc;
        int err = fits ? restore_etcd_log_read_record(
                             r, slice_of(s->data + from, size))
                       : ERR_CORRUPT;
        if (err) {
            if (s->is_last && (!fits || is_torn(s, from, from + size))) {
                r->crc = crc;
                return 0;
            }
            return restore_fail(ERR_CORRUPT, "%s: damaged record at offset %zu",
                                s->path, at);
        }
        at = from + size + pad;
    }
    return 0;
}

static int read_file(struct reading *r, const char *path, bool is_last)
{
    struct slice file;
    int err = restore_map(path, &file);
    if (err == 0) {
        const struct segment s = {path, file.data, file.size, is_last};
        err = read_segment(r, &s);
        restore_unmap(file);
    }
    return err;
}

/* ---- files ---- */

static int is_segment(const struct dirent *e)
{
    size_t size = strlen(e->d_name);
    return size == 37 && strcmp(e->d_name + 33, ".wal") == 0;
}

/* Recognizes a file of etcd's log by its first record, which is of type CRC. */
bool etcd_log_is_file(const char *dir, const char *name)
{
    uint8_t head[10] = {0};
    char *path = mem_printf("%s/%s", dir, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_one = fd >= 0 && read(fd, head, sizeof head) == sizeof head &&
                  head[8] == 0x08 && head[9] == CRC;
    if (fd >= 0) {
        close(fd);
    }
    free(path);
    return is_one;
}

bool etcd_log_exists(const char *dir)
{
    struct dirent **files;
    int count = scandir(dir, &files, is_segment, alphasort);
    bool found = false;
    for (int i = 0; i < count; i++) {
        found = found || etcd_log_is_file(dir, files[i]->d_name);
        free(files[i]);
    }
    if (count >= 0) {
        free(files);
    }
    return found;
}

/* Entries may only be missing if a snapshot covers them. */
static int restore_etcd_log_check_gap(const struct reading *r, const char *dir)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < r->log->snapshot_count; i++) {
        uint64_t index = r->log->snapshots[i].index;
        newest = index > newest ? index : newest;
    }
    return newest >= r->gap
               ? 0
               : restore_fail(ERR_CORRUPT,
                              "%s: log entries before %llu are missing", dir,
                              (unsigned long long)r->gap + 1);
}

int etcd_log_read(const char *dir, uint64_t base, struct etcd_log *ret_log)
{
    struct dirent **files;
    struct reading r = {.log = ret_log, .base = base};
    *ret_log = (struct etcd_log){.base = {.index = base}};
    int count = scandir(dir, &files, is_segment, alphasort);
    int err =
        count > 0
            ? 0
            : restore_fail(ERR_NOT_FOUND,
                           "no etcd write-ahead log found in %s; if it is in "
                           "another directory, specify that with --wal-dir",
                           dir);
    for (int i = 0; i < count; i++) {
        char *path = mem_printf("%s/%s", dir, files[i]->d_name);
        /* cofre's segments have the same file names, and would be read as a
         * torn write. */
        if (i == 0 && !etcd_log_is_file(dir, files[i]->d_name)) {
            err = restore_fail(ERR_CORRUPT,
                               "%s is not an etcd write-ahead log file; use "
                               "the same --wal-dir as etcd did, if any, and "
                               "move any earlier cofre log elsewhere",
                               path);
        }
        err = err ? err : read_file(&r, path, i == count - 1);
        free(path);
        free(files[i]);
    }
    if (count >= 0) {
        free(files);
    }
    err = err ? err : restore_etcd_log_check_gap(&r, dir);
    if (err) {
        etcd_log_release(ret_log);
    }
    return err;
}

void etcd_log_release(struct etcd_log *log)
{
    drop_from(log, 0);
    free(log->entries);
    free(log->member_changes);
    free(log->snapshots);
    *log = (struct etcd_log){0};
}

void etcd_log_advance(struct etcd_log *log, struct etcd_position to)
{
    size_t gone = 0;
    while (gone < log->count && log->entries[gone].index <= to.index) {
        struct etcd_entry *e = &log->entries[gone++];
        keep_member_change(log, *e, bytes_slice(e->data));
        bytes_unref(e->data);
    }
    log->count -= gone;
    if (log->count) {
        memmove(log->entries, log->entries + gone,
                log->count * sizeof *log->entries);
    }
    if (log->base.index < to.index) {
        log->base = to;
    }
}
