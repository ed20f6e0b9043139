/*
 * The data directory that etcdutl 3.5 restores from a snapshot. Its store is
 * the snapshot without members, at the index of the last entry of the log,
 * which adds the new members in term 1. restore/etcd_log.c describes the log's
 * format. The snapshot of the v2 store is left out, since the entries have the
 * same members.
 */
#include "base/crc32c.h"
#include "base/endian.h"
#include "base/file.h"
#include "life.h"
#include "proto/proto.h"
#include "snapshot/snapshot.h"

enum { FILE_BYTES_MAX = 64 << 20, TERM = 1 };
enum record { METADATA = 1, ENTRY, HARD_STATE, CRC, SNAPSHOT };

/* ---- the store ---- */

struct edited {
    struct snapshot_reader *reader;
    uint32_t next_bucket;
    const char *bucket;
    uint8_t index[8], term[8];
};

static int etcdutl_rewind(void *ctx)
{
    struct edited *e = ctx;
    e->next_bucket = 0;
    return 0;
}

static int etcdutl_next_bucket(void *ctx, struct slice *ret_name)
{
    struct edited *e = ctx;
    if (e->next_bucket == snapshot_reader_bucket_count(e->reader)) {
        return ERR_NOT_FOUND;
    }
    e->bucket = snapshot_reader_bucket_name(e->reader, e->next_bucket++);
    *ret_name = slice_str(e->bucket);
    return snapshot_reader_bucket(e->reader, e->bucket);
}

static int etcdutl_next_record(void *ctx, struct slice *ret_key,
                               struct slice *ret_value)
{
    struct edited *e = ctx;
    bool is_meta = strcmp(e->bucket, "meta") == 0;
    int err;
    if (slice_starts(slice_str(e->bucket), slice_str("members"))) {
        return ERR_NOT_FOUND;
    }
    do {
        err = snapshot_reader_next(e->reader, ret_key, ret_value);
    } while (err == 0 && is_meta && slice_eq_str(*ret_key, "storageVersion"));
    if (err == 0 && is_meta && slice_eq_str(*ret_key, "consistent_index")) {
        *ret_value = slice_of(e->index, sizeof e->index);
    } else if (err == 0 && is_meta && slice_eq_str(*ret_key, "term")) {
        *ret_value = slice_of(e->term, sizeof e->term);
    }
    return err;
}

static int etcdutl_append(void *ctx, struct slice bytes)
{
    return buf_append_slice(ctx, bytes);
}

static void etcdutl_encode_store(const char *snapshot, uint64_t index,
                                 struct buf *out)
{
    struct edited e = {0};
    const struct snapshot_source source = {etcdutl_rewind, etcdutl_next_bucket,
                                           etcdutl_next_record, &e};
    const struct snapshot_sink sink = {etcdutl_append, out};
    uint64_t size;
    put_be64(e.index, index);
    put_be64(e.term, TERM);
    if (snapshot_reader_open(snapshot, &e.reader) != 0 ||
        snapshot_measure(&source, &size) != 0 ||
        snapshot_write(&source, size, &sink) != 0) {
        life_fail("the backup cannot be read: %s", snapshot_error_text());
    }
    snapshot_reader_close(e.reader);
}

/* ---- the log ---- */

static void etcdutl_put_varint(struct buf *out, uint64_t value)
{
    do {
        uint8_t byte = (uint8_t)((value & 0x7f) | (value > 0x7f ? 0x80 : 0));
        buf_append(out, &byte, 1);
    } while (value >>= 7);
}

/* A message with `count` integers from field 1 on, and then `data`. */
static struct slice etcdutl_encode(const uint64_t *numbers, uint32_t count,
                                   struct slice data)
{
    struct buf out = BUF_INIT(FILE_BYTES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        etcdutl_put_varint(&out, (i + 1) << 3 | PROTO_VARINT);
        etcdutl_put_varint(&out, numbers[i]);
    }
    if (data.size) {
        etcdutl_put_varint(&out, (count + 1) << 3 | PROTO_BYTES);
        etcdutl_put_varint(&out, data.size);
        buf_append_slice(&out, data);
    }
    return buf_slice(&out);
}

struct segment {
    struct buf bytes;
    uint32_t crc;
};

static void etcdutl_put_record(struct segment *s, enum record kind,
                               const uint64_t *numbers, uint32_t count,
                               struct slice data)
{
    static const uint8_t zeros[8];
    struct slice message = etcdutl_encode(numbers, count, data);
    s->crc = message.size ? crc32c(s->crc, message.data, message.size) : s->crc;
    struct slice record =
        etcdutl_encode((uint64_t[]){kind, s->crc}, 2, message);
    uint64_t pad = -record.size % 8;
    uint64_t head = record.size | (pad ? (0x80 | pad) << 56 : 0);
    buf_append(&s->bytes, &head, sizeof head);
    buf_append_slice(&s->bytes, record);
    buf_append(&s->bytes, zeros, pad);
}

static void etcdutl_encode_log(const struct members *ms, const char *name,
                               struct segment *s)
{
    const struct slice none = {0};
    uint64_t id = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        id = strcmp(ms->list[i].name, name) == 0 ? ms->list[i].id : id;
    }
    etcdutl_put_record(s, CRC, NULL, 0, none);
    etcdutl_put_record(s, METADATA, (uint64_t[]){id, ms->cluster_id}, 2, none);
    etcdutl_put_record(s, SNAPSHOT, (uint64_t[]){0, 0}, 2, none);
    for (uint32_t i = 0; i < ms->count; i++) {
        struct buf json = BUF_INIT(FILE_BYTES_MAX);
        member_to_json(&ms->list[i], true, &json);
        etcdutl_put_record(
            s, ENTRY, (uint64_t[]){RAFT_ENTRY_CONF_CHANGE, TERM, i + 1}, 3,
            bytes_slice(proto_conf_change(0, RAFT_CONF_ADD_NODE, ms->list[i].id,
                                          buf_slice(&json))));
    }
    etcdutl_put_record(s, HARD_STATE,
                       (uint64_t[]){TERM, ms->list[0].id, ms->count}, 3, none);
    etcdutl_put_record(s, SNAPSHOT, (uint64_t[]){ms->count, TERM}, 2, none);
}

/* ---- the directory ---- */

static void etcdutl_put_file(const char *dir, const char *name,
                             struct buf *bytes)
{
    char *path = mem_printf("%s/%s", dir, name);
    bool is_made;
    if (file_make_directory(file_directory_of(path), &is_made) != 0 ||
        file_put(path, buf_slice(bytes)) != 0) {
        life_fail("cannot write %s", path);
    }
    buf_release(bytes);
}

void etcdutl_restore(const struct restore_options *o)
{
    struct segment log = {BUF_INIT(FILE_BYTES_MAX)};
    struct buf store = BUF_INIT(FILE_BYTES_MAX);
    struct members ms;
    const char *why;
    if (members_parse(o->initial_cluster, o->token, &ms, &why) != 0) {
        life_fail("the restore fails: %s", why);
    }
    etcdutl_encode_store(o->snapshot, ms.count, &store);
    etcdutl_encode_log(&ms, o->name, &log);
    etcdutl_put_file(o->data_dir, "member/snap/db", &store);
    etcdutl_put_file(o->data_dir,
                     "member/wal/0000000000000000-0000000000000000.wal",
                     &log.bytes);
}
