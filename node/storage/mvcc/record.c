/* Encodes and decodes records, index rows and revisions; record.h has their
 * format. */
#include "record.h"

#include "base/crc32c.h"
#include "base/err.h"
#include "base/varint.h"

/* Tags of mvccpb.KeyValue's fields. */
enum {
    TAG_KEY = 0x0a,
    TAG_CREATE = 0x10,
    TAG_MOD = 0x18,
    TAG_VERSION = 0x20,
    TAG_VALUE = 0x2a,
    TAG_LEASE = 0x30,
};

static size_t bytes_field_size(struct slice s)
{
    return s.size ? 1 + varint_size(s.size) + s.size : 0;
}

static size_t int_field_size(int64_t v)
{
    return v ? 1 + varint_size((uint64_t)v) : 0;
}

static uint8_t *bytes_field_put(uint8_t *p, uint8_t tag, struct slice s)
{
    if (s.size == 0) {
        return p;
    }
    *p++ = tag;
    p = varint_put(p, s.size);
    memcpy(p, s.data, s.size);
    return p + s.size;
}

static uint8_t *int_field_put(uint8_t *p, uint8_t tag, int64_t v)
{
    if (v == 0) {
        return p;
    }
    *p++ = tag;
    return varint_put(p, (uint64_t)v);
}

struct bytes *mvcc_record_new(const struct mvcc_kv *kv)
{
    size_t size =
        bytes_field_size(kv->key) + int_field_size(kv->create_revision) +
        int_field_size(kv->mod_revision) + int_field_size(kv->version) +
        bytes_field_size(kv->value) + int_field_size(kv->lease);
    struct bytes *b = bytes_new(size);
    uint8_t *p = bytes_field_put(b->data, TAG_KEY, kv->key);
    p = int_field_put(p, TAG_CREATE, kv->create_revision);
    p = int_field_put(p, TAG_MOD, kv->mod_revision);
    p = int_field_put(p, TAG_VERSION, kv->version);
    p = bytes_field_put(p, TAG_VALUE, kv->value);
    int_field_put(p, TAG_LEASE, kv->lease);
    return b;
}

struct bytes *mvcc_record_new_tombstone(struct slice key, int64_t main)
{
    return mvcc_record_new(&(struct mvcc_kv){.key = key, .mod_revision = main});
}

struct slice mvcc_record_stored(struct slice encoded, size_t key_size,
                                bool tombstone)
{
    if (tombstone && key_size) {
        encoded.size = 1 + varint_size(key_size) + key_size;
    }
    return encoded;
}

struct slice mvcc_record_key(const uint8_t *encoded, size_t key_size)
{
    return slice_of(encoded + 1 + varint_size(key_size), key_size);
}

/* Each of these two decodes the field at `p` if it has the tag. They return the
 * position of the next field; NULL if this one is invalid, or `p` is NULL. */
static inline const uint8_t *mvcc_record_number(const uint8_t *p,
                                                const uint8_t *end, uint8_t tag,
                                                int64_t *number)
{
    return p && p < end && *p == tag
               ? varint_get(p + 1, end, (uint64_t *)number)
               : p;
}

static inline const uint8_t *mvcc_record_bytes(const uint8_t *p,
                                               const uint8_t *end, uint8_t tag,
                                               struct slice *bytes)
{
    uint64_t size;
    if (p == NULL || p == end || *p != tag) {
        return p;
    }
    p = varint_get(p + 1, end, &size);
    if (p == NULL || size > (uint64_t)(end - p)) {
        return NULL;
    }
    *bytes = slice_of(p, size);
    return p + size;
}

/* One round of the loop decodes a record whose fields are in order. */
int mvcc_record_decode(struct slice encoded, struct mvcc_kv *ret_kv)
{
    struct mvcc_kv kv = {.encoded = encoded};
    const uint8_t *end = encoded.data + encoded.size;
    for (const uint8_t *p = encoded.data, *start; p != end;) {
        start = p;
        p = mvcc_record_bytes(p, end, TAG_KEY, &kv.key);
        p = mvcc_record_number(p, end, TAG_CREATE, &kv.create_revision);
        p = mvcc_record_number(p, end, TAG_MOD, &kv.mod_revision);
        p = mvcc_record_number(p, end, TAG_VERSION, &kv.version);
        p = mvcc_record_bytes(p, end, TAG_VALUE, &kv.value);
        p = mvcc_record_number(p, end, TAG_LEASE, &kv.lease);
        if (p == NULL || p == start) {
            return ERR_CORRUPT;
        }
    }
    *ret_kv = kv;
    return 0;
}

uint8_t *mvcc_version_put(uint8_t *to, const struct mvcc_version *v)
{
    bool is_short = v->tombstone || (v->create_revision == v->main &&
                                     v->version == 1 && v->lease == 0);
    to = varint_put(to, (uint64_t)v->main);
    to = varint_put(to, (uint64_t)v->sub << 2 | is_short << 1 | v->tombstone);
    if (!is_short) {
        to = varint_put(to, (uint64_t)v->main - (uint64_t)v->create_revision);
        to = varint_put(to, (uint64_t)v->version);
        to = varint_put(to, (uint64_t)v->lease);
    }
    return to;
}

bool mvcc_version_take(struct slice *rest, struct mvcc_version *ret_version)
{
    uint64_t main, field, age = 0, version = 1, lease = 0;
    if (!varint_take(rest, &main) || !varint_take(rest, &field)) {
        return false;
    }
    bool tombstone = field & 1, is_short = field & 2;
    if (!is_short && !(varint_take(rest, &age) && varint_take(rest, &version) &&
                       varint_take(rest, &lease))) {
        return false;
    }
    *ret_version = (struct mvcc_version){
        .main = (int64_t)main,
        .sub = (uint32_t)(field >> 2),
        .tombstone = tombstone,
        .create_revision = tombstone ? 0 : (int64_t)(main - age),
        .version = tombstone ? 0 : (int64_t)version,
        .lease = (int64_t)lease,
    };
    return true;
}

enum { CHECK_AT = 20 };

/* The lower 16 bits of the CRC-32C, which also detect every single flipped bit;
 * never 0, which means that there is no check. */
static uint64_t version_check(struct slice row, const uint8_t *version)
{
    /* Reading a word of which only a part was just written defeats store
     * forwarding, so the check is cleared within a whole word. */
    enum { WORD_AT = CHECK_AT / 8 * 8, SHIFT = 8 * (CHECK_AT - WORD_AT) };
    uint8_t rest[MVCC_VERSION_SIZE];
    memcpy(rest, version, sizeof rest);
    put_le64(rest + WORD_AT,
             get_le64(version + WORD_AT) & ~(UINT64_C(0xffff) << SHIFT));
    uint32_t crc = crc32c_of_two(row, slice_of(rest, sizeof rest));
    return crc & 0xffff ? crc & 0xffff : 1;
}

bool mvcc_version_seal(struct slice row, uint8_t version[MVCC_VERSION_SIZE])
{
    uint64_t field = get_be64(version + CHECK_AT);
    if (field >> MVCC_VERSION_BITS) {
        return false;
    }
    put_be64(version + CHECK_AT, field | version_check(row, version)
                                             << MVCC_VERSION_BITS);
    return true;
}

void mvcc_version_encode(struct slice row, const struct mvcc_version *v,
                         uint8_t *to)
{
    put_be64(to, (uint64_t)v->main);
    put_be32(to + 8, v->sub << 1 | v->tombstone);
    put_be64(to + 12, (uint64_t)v->create_revision);
    put_be64(to + CHECK_AT, (uint64_t)v->version);
    put_be64(to + 28, (uint64_t)v->lease);
    mvcc_version_seal(row, to);
}

int mvcc_version_decode(struct slice row, struct slice from,
                        struct mvcc_version *ret_version)
{
    if (from.size != MVCC_VERSION_SIZE) {
        return kvdb_note_damage(from.data, "an index row has the wrong size");
    }
    uint64_t field = get_be64(from.data + CHECK_AT);
    uint64_t check = field >> MVCC_VERSION_BITS;
    if (check && check != version_check(row, from.data)) {
        return kvdb_note_damage(from.data,
                                "an index row does not match its checksum");
    }
    uint32_t sub = get_be32(from.data + 8);
    *ret_version = (struct mvcc_version){
        .main = (int64_t)get_be64(from.data),
        .sub = sub >> 1,
        .tombstone = sub & 1,
        .create_revision = (int64_t)get_be64(from.data + 12),
        .version = (int64_t)(field ^ check << MVCC_VERSION_BITS),
        .lease = (int64_t)get_be64(from.data + 28),
    };
    return 0;
}

size_t mvcc_snapshot_rev_encode(int64_t main, uint64_t sub, bool tombstone,
                                uint8_t *to)
{
    put_be64(to, (uint64_t)main);
    to[8] = '_';
    put_be64(to + 9, sub);
    to[17] = 't';
    return tombstone ? MVCC_SNAPSHOT_TOMBSTONE_SIZE : MVCC_SNAPSHOT_REV_SIZE;
}

int mvcc_snapshot_rev_decode(struct slice from, int64_t *ret_main,
                             uint64_t *ret_sub, bool *ret_tombstone)
{
    bool tombstone = from.size == MVCC_SNAPSHOT_TOMBSTONE_SIZE;
    if ((!tombstone && from.size != MVCC_SNAPSHOT_REV_SIZE) ||
        from.data[8] != '_' || (tombstone && from.data[17] != 't')) {
        return ERR_CORRUPT;
    }
    uint64_t sub = get_be64(from.data + 9);
    if (sub > INT32_MAX || get_be64(from.data) > INT64_MAX) {
        return ERR_CORRUPT;
    }
    *ret_main = (int64_t)get_be64(from.data);
    *ret_sub = sub;
    *ret_tombstone = tombstone;
    return 0;
}
