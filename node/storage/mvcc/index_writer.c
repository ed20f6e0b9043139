/* Adds and removes the versions of keys in KVDB_INDEX; see index_writer.h. */
#include "index_writer.h"

#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "index.h"

/* LMDB moves the versions of a key with more of them to separate pages. */
enum { INLINE_VERSIONS_MAX = 40 };

/* The versions of one key, encoded for a pack. */
struct packed_versions {
    uint8_t bytes[MVCC_PACKED_VERSIONS_SIZE_MAX + MVCC_VERSION_PUT_SIZE_MAX];
    size_t size;
};

/* False: the versions are too many for a pack. */
static bool mvcc_packed_versions_add(struct packed_versions *p,
                                     const struct mvcc_version *v)
{
    p->size = (size_t)(mvcc_version_put(p->bytes + p->size, v) - p->bytes);
    return p->size <= MVCC_PACKED_VERSIONS_SIZE_MAX;
}

static struct slice mvcc_index_writer_key(const struct mvcc_index_writer *w)
{
    return slice_of(w->key, w->key_size);
}

static int mvcc_index_writer_get(struct mvcc_index_writer *w, MDB_val *key,
                                 MDB_val *value, MDB_cursor_op op)
{
    return kvdb_err(mdb_cursor_get(w->out.cursor, key, value, op));
}

int mvcc_index_writer_begin(struct mvcc_index_writer *w, MDB_txn *txn,
                            const struct mvcc_tables *tables)
{
    *w = (struct mvcc_index_writer){.is_packed = kvdb_is_packed(tables->db)};
    return kvdb_err(mdb_cursor_open(txn, tables->index, &w->out.cursor));
}

/* ---- a key with its own row ---- */

static int mvcc_index_writer_put(struct mvcc_index_writer *w,
                                 const struct mvcc_version *v)
{
    uint8_t bytes[MVCC_VERSION_SIZE];
    mvcc_version_encode(mvcc_index_writer_key(w), v, bytes);
    MDB_val k = {w->key_size, w->key}, value = {sizeof bytes, bytes};
    int err = kvdb_err(kvdb_cursor_put(w->out.cursor, &k, &value));
    if (err == 0 && !w->has_put) {
        w->has_put = true;
        mvcc_pages_note(&w->out.pages, w->out.cursor);
        w->out.pages.bytes +=
            v->version > INLINE_VERSIONS_MAX ? 2 * MVCC_PAGE_SIZE : 0;
    }
    return err;
}

/* ---- spans ---- */

static int mvcc_index_writer_copy_pack(struct mvcc_index_writer *w, MDB_val key,
                                       MDB_val value)
{
    int err = mvcc_pack_open(key, value, &w->in);
    if (err == 0) {
        const uint8_t *from = value.mv_data;
        memcpy(w->pack, from, value.mv_size);
        w->in.last.data = memcpy(w->pack_key, key.mv_data, key.mv_size);
        w->in.rest.data = w->pack + (w->in.rest.data - from);
        w->in.suffix.data = w->pack + (w->in.suffix.data - from);
        w->in.versions.data = w->pack + (w->in.versions.data - from);
    }
    return err;
}

/* Opens the span of the selected key, unless that has its own row. A key that
 * no pack covers joins the pack before it, or ascending keys would each begin
 * one. */
static int mvcc_index_writer_open_span(struct mvcc_index_writer *w)
{
    MDB_val k = {w->key_size, w->key}, v;
    int err = mvcc_index_writer_get(w, &k, &v, MDB_SET_RANGE);
    bool has_row = err == 0, is_pack = has_row && mvcc_is_pack(v);
    if (err && err != ERR_NOT_FOUND) {
        return err;
    }
    int order =
        has_row ? slice_cmp(mvcc_index_writer_key(w), kvdb_slice(k)) : -1;
    if (order > 0 || k.mv_size > KVDB_KEY_SIZE_MAX) {
        return kvdb_note_damage(k.mv_data, "the index keys are out of order");
    }
    if (order == 0 && !is_pack) {
        return 0;
    }
    w->is_span_open = true;
    w->is_span_changed = false;
    w->in = (struct mvcc_pack){0};
    w->end_size = has_row ? k.mv_size : 0;
    memcpy(w->end, k.mv_data, w->end_size);
    if (is_pack) {
        w->end[w->end_size++] = 0;
        return mvcc_index_writer_copy_pack(w, k, v);
    }
    if (!w->is_packed || w->key_size > MVCC_PACKED_KEY_SIZE_MAX) {
        return 0;
    }
    err = mvcc_index_writer_get(w, &k, &v, has_row ? MDB_PREV_NODUP : MDB_LAST);
    if (err == 0 && mvcc_is_pack(v)) {
        return mvcc_index_writer_copy_pack(w, k, v);
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

/* Called before each change of a key in a span. */
static int mvcc_index_writer_change_span(struct mvcc_index_writer *w)
{
    MDB_val k = kvdb_val(w->in.last), v;
    bool has_row = !w->is_span_changed && k.mv_size;
    w->is_span_changed = true;
    if (!has_row) {
        return 0;
    }
    int err = mvcc_index_writer_get(w, &k, &v, MDB_SET_KEY);
    if (err == ERR_NOT_FOUND) {
        return kvdb_note_damage(NULL, "the index keys are out of order");
    }
    return err ? err : kvdb_err(kvdb_cursor_del(w->out.cursor));
}

/* Passes the selected key of a span on to the packs, or gives it its own row.
 */
static int mvcc_index_writer_deselect(struct mvcc_index_writer *w)
{
    struct packed_versions packed;
    bool fits = w->is_packed && w->key_size <= MVCC_PACKED_KEY_SIZE_MAX;
    size_t count = w->count;
    w->count = packed.size = 0;
    if (count == 0) {
        return 0;
    }
    for (size_t i = count; fits && i > 0; i--) {
        fits = mvcc_packed_versions_add(&packed, &w->versions[i - 1]);
    }
    if (fits) {
        return mvcc_pack_writer_add(&w->out, mvcc_index_writer_key(w),
                                    slice_of(packed.bytes, packed.size));
    }
    int err = mvcc_index_writer_change_span(w);
    err = err ? err : mvcc_pack_writer_flush(&w->out);
    for (size_t i = 0; err == 0 && i < count; i++) {
        err = mvcc_index_writer_put(w, &w->versions[i]);
    }
    return err;
}

static int mvcc_index_writer_close_span(struct mvcc_index_writer *w)
{
    w->is_span_open = false;
    if (!w->is_span_changed) {
        mvcc_pack_writer_reset(&w->out);
        return 0;
    }
    int err = mvcc_pack_writer_move(&w->out, &w->in, slice_of(NULL, 0));
    return err ? err : mvcc_pack_writer_flush(&w->out);
}

/* Decodes the versions of the pack's current entry. */
static void mvcc_index_writer_unpack(struct mvcc_index_writer *w)
{
    struct mvcc_version v;
    for (struct slice rest = w->in.versions; mvcc_version_take(&rest, &v);) {
        ARRAY_RESERVE(w->versions, w->capacity, w->count + 1, 64);
        w->versions[w->count++] = v;
    }
    for (size_t i = 0; i < w->count / 2; i++) {
        v = w->versions[i];
        w->versions[i] = w->versions[w->count - 1 - i];
        w->versions[w->count - 1 - i] = v;
    }
    mvcc_pack_next(&w->in);
}

int mvcc_index_writer_select(struct mvcc_index_writer *w, MDB_val row)
{
    struct slice key = kvdb_slice(row);
    assert(key.size > 0 && key.size <= KVDB_KEY_SIZE_MAX);
    int err = mvcc_index_writer_deselect(w);
    if (err == 0 && w->is_span_open &&
        (slice_cmp(key, mvcc_index_writer_key(w)) <= 0 ||
         (w->end_size && slice_cmp(key, slice_of(w->end, w->end_size)) >= 0))) {
        err = mvcc_index_writer_close_span(w);
    }
    memcpy(w->key, key.data, key.size);
    w->key_size = key.size;
    w->has_put = false;
    if (err == 0 && !w->is_span_open) {
        err = mvcc_index_writer_open_span(w);
    }
    if (err || !w->is_span_open || w->in.versions.size == 0) {
        return err;
    }
    err = mvcc_pack_writer_move(&w->out, &w->in, key);
    if (err == 0 && mvcc_pack_seek(&w->in, key)) {
        mvcc_index_writer_unpack(w);
    }
    return err;
}

int mvcc_index_writer_end(struct mvcc_index_writer *w, int err)
{
    if (err == 0 || err == ERR_AGAIN) {
        int own = mvcc_index_writer_deselect(w);
        if (own == 0) {
            own = w->is_span_open ? mvcc_index_writer_close_span(w)
                                  : mvcc_pack_writer_flush(&w->out);
        }
        err = own ? own : err;
    }
    if (w->out.cursor) {
        mdb_cursor_close(w->out.cursor);
    }
    buf_release(&w->out.bytes);
    free(w->versions);
    return err;
}

/* ---- the selected key ---- */

int mvcc_index_writer_add(struct mvcc_index_writer *w,
                          const struct mvcc_version *v)
{
    if (!w->is_span_open) {
        return mvcc_index_writer_put(w, v);
    }
    size_t at = w->count;
    int order = -1;
    while (at > 0 && (order = mvcc_rev_cmp(mvcc_rev_of(&w->versions[at - 1]),
                                           mvcc_rev_of(v))) > 0) {
        at--;
    }
    if (order == 0) {
        return 0;
    }
    ARRAY_RESERVE(w->versions, w->capacity, w->count + 1, 64);
    memmove(w->versions + at + 1, w->versions + at,
            (w->count++ - at) * sizeof *v);
    w->versions[at] = *v;
    return mvcc_index_writer_change_span(w);
}

int mvcc_index_writer_at(struct mvcc_index_writer *w, int64_t revision,
                         struct mvcc_version *ret_version)
{
    /* For a key without versions, this verifies that no damage hides it. */
    if (!w->is_span_open || w->count == 0) {
        return mvcc_index_row(w->out.cursor, (MDB_val){w->key_size, w->key},
                              revision, ret_version);
    }
    for (w->found = w->count; w->found-- > 0;) {
        if (w->versions[w->found].main <= revision) {
            *ret_version = w->versions[w->found];
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}

int mvcc_index_writer_oldest(struct mvcc_index_writer *w,
                             struct mvcc_version *ret_version)
{
    if (!w->is_span_open) {
        MDB_val k = {w->key_size, w->key}, v;
        int err = mvcc_index_writer_get(w, &k, &v, MDB_SET_KEY);
        return err ? err
                   : mvcc_version_decode(mvcc_index_writer_key(w),
                                         kvdb_slice(v), ret_version);
    }
    if (w->count == 0) {
        return ERR_NOT_FOUND;
    }
    *ret_version = w->versions[w->found = 0];
    return 0;
}

int mvcc_index_writer_remove(struct mvcc_index_writer *w)
{
    if (!w->is_span_open) {
        mvcc_pages_note(&w->out.pages, w->out.cursor);
        return kvdb_err(kvdb_cursor_del(w->out.cursor));
    }
    if (w->found >= w->count) {
        return kvdb_note_damage(NULL, "the index keys are out of order");
    }
    memmove(w->versions + w->found, w->versions + w->found + 1,
            (--w->count - w->found) * sizeof *w->versions);
    return mvcc_index_writer_change_span(w);
}

/* ---- repacking ---- */

/* Encodes the versions of the row at the cursor. ERR_TOO_LARGE: it cannot be
 * packed. */
static int mvcc_index_writer_pack_row(struct mvcc_index_writer *w,
                                      struct slice key,
                                      struct packed_versions *packed)
{
    int err = key.size > MVCC_PACKED_KEY_SIZE_MAX ? ERR_TOO_LARGE : 0;
    packed->size = 0;
    for (MDB_cursor_op op = MDB_LAST_DUP; err == 0; op = MDB_PREV_DUP) {
        MDB_val k = kvdb_val(key), v;
        struct mvcc_version version;
        err = mvcc_index_writer_get(w, &k, &v, op);
        err = err ? err : mvcc_version_decode(key, kvdb_slice(v), &version);
        if (err == 0 && !mvcc_packed_versions_add(packed, &version)) {
            err = ERR_TOO_LARGE;
        }
    }
    return err == ERR_NOT_FOUND && packed->size ? 0 : err;
}

int mvcc_index_writer_repack(struct mvcc_index_writer *w, struct buf *position)
{
    assert(w->is_packed && w->key_size == 0);
    struct slice after = buf_slice(position);
    MDB_val k = kvdb_val(after), v;
    int err = mvcc_index_writer_get(w, &k, &v,
                                    after.size ? MDB_SET_RANGE : MDB_FIRST);
    if (err == 0 && slice_eq(kvdb_slice(k), after)) {
        err = mvcc_index_writer_get(w, &k, &v, MDB_NEXT_NODUP);
    }
    if (err) {
        return err;
    }
    if (slice_cmp(after, kvdb_slice(k)) >= 0 || k.mv_size > KVDB_KEY_SIZE_MAX) {
        return kvdb_note_damage(k.mv_data, "the index keys are out of order");
    }
    position->size = 0;
    buf_append_slice(position, kvdb_slice(k));
    struct slice key = buf_slice(position);
    struct packed_versions packed;
    bool is_pack = mvcc_is_pack(v);
    err = is_pack ? mvcc_index_writer_copy_pack(w, k, v)
                  : mvcc_index_writer_pack_row(w, key, &packed);
    if (err) {
        return err == ERR_TOO_LARGE ? mvcc_pack_writer_flush(&w->out) : err;
    }
    k = kvdb_val(key);
    err = kvdb_err(kvdb_row_del(mdb_cursor_txn(w->out.cursor),
                                mdb_cursor_dbi(w->out.cursor), &k, NULL));
    if (err) {
        return err;
    }
    return is_pack ? mvcc_pack_writer_move(&w->out, &w->in, slice_of(NULL, 0))
                   : mvcc_pack_writer_add(&w->out, key,
                                          slice_of(packed.bytes, packed.size));
}
