/* Reads and writes the packs of KVDB_INDEX; pack.h has their format. */
#include "pack.h"

#include <assert.h>

#include "base/crc32c.h"
#include "base/err.h"

enum { CRC_SIZE = 4 };

static size_t mvcc_pack_shared(struct slice a, struct slice b)
{
    size_t size = a.size < b.size ? a.size : b.size, at = 0;
    for (; at + sizeof(uint64_t) <= size; at += sizeof(uint64_t)) {
        uint64_t difference = get_le64(a.data + at) ^ get_le64(b.data + at);
        if (difference) {
            return at + (size_t)__builtin_ctzll(difference) / 8;
        }
    }
    while (at < size && a.data[at] == b.data[at]) {
        at++;
    }
    return at;
}

/* ---- reading ---- */

int mvcc_pack_open(MDB_val key, MDB_val value, struct mvcc_pack *ret_pack)
{
    if (key.mv_size <= MVCC_PACKED_KEY_SIZE_MAX && value.mv_size > CRC_SIZE &&
        value.mv_size <= MVCC_PACK_SIZE_MAX) {
        ret_pack->last = kvdb_slice(key);
        ret_pack->rest = slice_from(kvdb_slice(value), CRC_SIZE);
        if (get_le32(value.mv_data) ==
                crc32c_of_two(ret_pack->last, ret_pack->rest) &&
            mvcc_pack_next(ret_pack)) {
            return 0;
        }
    }
    ret_pack->versions.size = 0;
    return kvdb_note_damage(value.mv_data,
                            "an index row does not match its checksum");
}

bool mvcc_pack_next(struct mvcc_pack *p)
{
    const uint8_t *head = p->rest.data;
    p->versions.size = 0;
    if (p->rest.size < MVCC_PACK_ENTRY_HEAD_SIZE) {
        return false;
    }
    size_t size = (size_t)MVCC_PACK_ENTRY_HEAD_SIZE + head[1] + head[2];
    if (size > p->rest.size || head[0] > p->last.size ||
        head[0] + head[1] == 0 ||
        head[0] + head[1] > MVCC_PACKED_KEY_SIZE_MAX) {
        return false;
    }
    p->shared = head[0];
    p->suffix = slice_of(head + MVCC_PACK_ENTRY_HEAD_SIZE, head[1]);
    p->versions = slice_of(p->suffix.data + head[1], head[2]);
    p->rest = slice_from(p->rest, size);
    return p->versions.size > 0;
}

/* Passes the entries after the current one that their first bytes show to be
 * below a key. Of two keys up to the row's, the one that shares less with it is
 * smaller. */
static void mvcc_pack_skip(struct mvcc_pack *p, size_t shared,
                           struct slice suffix)
{
    enum { READ_SIZE = MVCC_PACK_ENTRY_HEAD_SIZE + 2 };
    const uint8_t *rest = p->rest.data;
    size_t at = 0;
    uint32_t start = suffix.size > 1 ? get_be16(suffix.data)
                     : suffix.size   ? (uint32_t)suffix.data[0] << 8
                                     : 0;
    /* A byte beyond an entry's suffix decides only if the entry is a proper
     * prefix of the key, and then the entry is below it anyway. */
    uint32_t wanted = (uint32_t)shared << 16 | start;
    while (at + READ_SIZE <= p->rest.size &&
           ((uint32_t)rest[at] << 16 |
            get_be16(rest + at + MVCC_PACK_ENTRY_HEAD_SIZE)) < wanted) {
        at += (size_t)MVCC_PACK_ENTRY_HEAD_SIZE + rest[at + 1] + rest[at + 2];
    }
    p->rest = slice_from(p->rest, at < p->rest.size ? at : p->rest.size);
}

bool mvcc_pack_seek(struct mvcc_pack *p, struct slice key)
{
    size_t shared = mvcc_pack_shared(key, p->last);
    struct slice suffix = slice_from(key, shared);
    if (suffix.size &&
        (shared == p->last.size || suffix.data[0] > p->last.data[shared])) {
        p->rest.size = p->versions.size = 0;
    }
    while (p->versions.size && p->shared <= shared) {
        int order = p->shared < shared ? -1 : slice_cmp(p->suffix, suffix);
        if (order >= 0) {
            return order == 0;
        }
        mvcc_pack_skip(p, shared, suffix);
        mvcc_pack_next(p);
    }
    return false;
}

struct slice mvcc_pack_key(const struct mvcc_pack *p,
                           uint8_t to[MVCC_PACKED_KEY_SIZE_MAX])
{
    memcpy(mempcpy(to, p->last.data, p->shared), p->suffix.data,
           p->suffix.size);
    return slice_of(to, p->shared + p->suffix.size);
}

int mvcc_pack_at(const struct mvcc_pack *p, int64_t revision,
                 struct mvcc_version *ret_version)
{
    for (struct slice rest = p->versions;
         mvcc_version_take(&rest, ret_version);) {
        if (ret_version->main <= revision) {
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}

/* ---- writing ---- */

static struct slice mvcc_pack_item_key(const struct mvcc_pack_writer *w,
                                       uint32_t number)
{
    return slice_of(w->bytes.data + w->items[number].start,
                    w->items[number].key_size);
}

/* Encodes the items from `first` to `end`, exclusive, and returns the size; 0
 * if they do not fit into one pack. */
static size_t mvcc_pack_encode(const struct mvcc_pack_writer *w, uint32_t first,
                               uint32_t end, uint8_t to[MVCC_PACK_SIZE_MAX])
{
    struct slice last = mvcc_pack_item_key(w, end - 1);
    size_t size = CRC_SIZE;
    for (uint32_t i = first; i < end; i++) {
        struct slice key = mvcc_pack_item_key(w, i);
        size_t shared = mvcc_pack_shared(key, last);
        size_t rest = key.size - shared + w->items[i].versions_size;
        if (size + MVCC_PACK_ENTRY_HEAD_SIZE + rest > MVCC_PACK_SIZE_MAX) {
            return 0;
        }
        to[size++] = (uint8_t)shared;
        to[size++] = (uint8_t)(key.size - shared);
        to[size++] = w->items[i].versions_size;
        memcpy(to + size, key.data + shared, rest);
        size += rest;
    }
    if (size == MVCC_VERSION_SIZE) {
        to[size++] = 0;
    }
    put_le32(to, crc32c_of_two(last, slice_of(to + CRC_SIZE, size - CRC_SIZE)));
    return size;
}

/* Halves the items until they fit, so that every pack has room to grow. */
static int mvcc_pack_write(struct mvcc_pack_writer *w, uint32_t first,
                           uint32_t end)
{
    uint8_t pack[MVCC_PACK_SIZE_MAX];
    MDB_val v = {mvcc_pack_encode(w, first, end, pack), pack};
    if (v.mv_size == 0) {
        assert(end - first > 1);
        uint32_t middle = (first + end) / 2;
        int err = mvcc_pack_write(w, first, middle);
        return err ? err : mvcc_pack_write(w, middle, end);
    }
    MDB_val k = kvdb_val(mvcc_pack_item_key(w, end - 1));
    int err = kvdb_err(kvdb_cursor_put_new(w->cursor, &k, &v));
    if (err == 0) {
        mvcc_pages_note(&w->pages, w->cursor);
    }
    return err == ERR_EXISTS
               ? kvdb_note_damage(NULL, "the index keys are out of order")
               : err;
}

void mvcc_pack_writer_reset(struct mvcc_pack_writer *w)
{
    w->count = 0;
    w->bytes.size = 0;
}

int mvcc_pack_writer_flush(struct mvcc_pack_writer *w)
{
    int err = w->count ? mvcc_pack_write(w, 0, w->count) : 0;
    mvcc_pack_writer_reset(w);
    return err;
}

/* The key is the concatenation of `start` and `rest`, without the last
 * `versions_size` bytes. */
static int mvcc_pack_writer_gather(struct mvcc_pack_writer *w,
                                   struct slice start, struct slice rest,
                                   size_t versions_size)
{
    size_t size = start.size + rest.size;
    assert(size - versions_size <= MVCC_PACKED_KEY_SIZE_MAX);
    int err =
        w->count == MVCC_PACK_WRITER_KEYS_MAX ? mvcc_pack_writer_flush(w) : 0;
    w->items[w->count++] = (struct mvcc_pack_item){
        (uint32_t)w->bytes.size, (uint8_t)(size - versions_size),
        (uint8_t)versions_size};
    if (w->bytes.capacity - w->bytes.size < size) {
        w->bytes.max = SIZE_MAX;
        buf_reserve(&w->bytes, size);
    }
    memcpy(mempcpy(w->bytes.data + w->bytes.size, start.data, start.size),
           rest.data, rest.size);
    w->bytes.size += size;
    return err;
}

int mvcc_pack_writer_add(struct mvcc_pack_writer *w, struct slice key,
                         struct slice versions)
{
    assert(versions.size > 0 && versions.size <= MVCC_PACKED_VERSIONS_SIZE_MAX);
    return mvcc_pack_writer_gather(w, key, versions, versions.size);
}

int mvcc_pack_writer_move(struct mvcc_pack_writer *w, struct mvcc_pack *p,
                          struct slice end)
{
    struct mvcc_pack stop = *p;
    if (end.size) {
        mvcc_pack_seek(&stop, end);
    }
    const uint8_t *first_kept =
        end.size && stop.versions.size ? stop.versions.data : NULL;
    int err = 0;
    for (; err == 0 && p->versions.size && p->versions.data != first_kept;
         mvcc_pack_next(p)) {
        err = mvcc_pack_writer_gather(
            w, slice_of(p->last.data, p->shared),
            slice_of(p->suffix.data, p->suffix.size + p->versions.size),
            p->versions.size);
    }
    return err;
}
