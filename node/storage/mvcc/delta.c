/* A delta: changes in memory that are not in LMDB yet. The loop writes it, and
 * the flush reads it. */
#include "delta.h"

#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "base/mem.h"

enum {
    /* An estimate of a record's struct bytes and the allocator's header. */
    RECORD_OVERHEAD = 24,
};

struct mvcc_delta *mvcc_delta_new(void)
{
    struct mvcc_delta *d = mem_alloc(sizeof *d);
    *d = (struct mvcc_delta){0};
    atomic_init(&d->refs, 1);
    mvcc_tree_init(&d->tree);
    return d;
}

struct mvcc_delta *mvcc_delta_ref(struct mvcc_delta *d)
{
    if (d) {
        atomic_fetch_add_explicit(&d->refs, 1, memory_order_relaxed);
    }
    return d;
}

void mvcc_delta_unref(struct mvcc_delta *d)
{
    if (d == NULL ||
        atomic_fetch_sub_explicit(&d->refs, 1, memory_order_acq_rel) > 1) {
        return;
    }
    if (d->is_counted) {
        memory_count(d->budget, MEMORY_READS, -(int64_t)d->bytes);
    }
    for (size_t i = 0; i < d->rec_count; i++) {
        bytes_unref(mvcc_delta_rec(d, i)->record);
    }
    for (size_t i = 0; i * MVCC_CHUNK_RECS < d->rec_count; i++) {
        free(d->chunks[i]);
    }
    free(d->chunks);
    mvcc_tree_release(&d->tree);
    free(d);
}

static void find_path(struct mvcc_delta *d, struct slice key)
{
    if (d->is_path_cached &&
        slice_eq(key, slice_of(d->path_key, d->path_key_size))) {
        return;
    }
    mvcc_tree_find(&d->tree, key, &d->path);
    d->is_path_cached = key.size <= MVCC_PATH_KEY_SIZE_MAX;
    if (d->is_path_cached) {
        d->path_key_size = (uint32_t)key.size;
        memcpy(d->path_key, key.data, key.size);
    }
}

struct mvcc_rec *mvcc_rec_at(struct mvcc_rec *newest, int64_t revision,
                             uint64_t *skipped)
{
    while (newest && newest->main > revision) {
        ++*skipped;
        newest = newest->prev;
    }
    return newest;
}

static struct mvcc_rec *mvcc_delta_at_path(const struct mvcc_path *path,
                                           int64_t revision, uint64_t *skipped)
{
    int leaf = path->depth - 1;
    return path->found ? mvcc_rec_at(path->node[leaf]->rec[path->pos[leaf]],
                                     revision, skipped)
                       : NULL;
}

struct mvcc_rec *mvcc_delta_find(struct mvcc_delta *d, struct slice key,
                                 int64_t revision, uint64_t *skipped)
{
    if (d->rec_count == 0) {
        return NULL;
    }
    find_path(d, key);
    return mvcc_delta_at_path(&d->path, revision, skipped);
}

struct mvcc_rec *mvcc_delta_find_shared(const struct mvcc_delta *d,
                                        struct slice key, int64_t revision,
                                        uint64_t *skipped)
{
    struct mvcc_path path;
    if (d->rec_count == 0) {
        return NULL;
    }
    mvcc_tree_find(&d->tree, key, &path);
    return mvcc_delta_at_path(&path, revision, skipped);
}

static struct mvcc_rec *next_slot(struct mvcc_delta *d)
{
    size_t chunk = d->rec_count / MVCC_CHUNK_RECS;
    if (d->rec_count % MVCC_CHUNK_RECS == 0) {
        ARRAY_RESERVE(d->chunks, d->chunk_capacity, chunk + 1, 16);
        d->chunks[chunk] = mem_alloc(MVCC_CHUNK_RECS * sizeof(struct mvcc_rec));
    }
    return mvcc_delta_rec(d, d->rec_count++);
}

struct mvcc_rec *mvcc_delta_append(struct mvcc_delta *d,
                                   const struct mvcc_rec *rec)
{
    struct mvcc_rec *slot = next_slot(d);
    *slot = *rec;
    slot->prev = NULL;
    if (rec->key_size) {
        find_path(d, mvcc_rec_key(slot));
        if (d->path.found) {
            int leaf = d->path.depth - 1;
            slot->prev = d->path.node[leaf]->rec[d->path.pos[leaf]];
        }
        d->bytes -= d->tree.bytes;
        mvcc_tree_insert(&d->tree, &d->path, slot);
        d->bytes += d->tree.bytes;
        d->is_path_cached = false;
    }
    d->bytes += sizeof *slot + rec->record->size + RECORD_OVERHEAD;
    d->plain_bytes += MVCC_SNAPSHOT_OVERHEAD + rec->record->size;
    d->revision = rec->main;
    return slot;
}

size_t mvcc_delta_lower(const struct mvcc_delta *d, int64_t revision)
{
    size_t low = 0;
    size_t high = d->rec_count;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (mvcc_delta_rec(d, mid)->main < revision) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

void mvcc_rec_version(const struct mvcc_rec *rec,
                      struct mvcc_version *ret_version)
{
    *ret_version = (struct mvcc_version){
        .main = rec->main,
        .sub = rec->sub,
        .tombstone = rec->tombstone,
        .create_revision = rec->create_revision,
        .version = rec->version,
        .lease = rec->lease,
    };
}

uint32_t mvcc_rec_digest(const struct mvcc_rec *rec)
{
    struct slice key = mvcc_rec_key(rec);
    uint8_t fields[MVCC_VERSION_SIZE];
    put_le64(fields, (uint64_t)rec->main);
    put_le64(fields + 8, (uint64_t)rec->create_revision);
    put_le64(fields + 16, (uint64_t)rec->version);
    put_le64(fields + 24, (uint64_t)rec->lease);
    put_le32(fields + 32, rec->sub << 1 | rec->tombstone);
    return crc32c(crc32c(0, fields, sizeof fields), key.data, key.size);
}
