#include "change_writer.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "grpc/grpc.h"

enum {
    SMALL_BYTES = 8 << 20, /* uncompressed size above which a change file is due
                              immediately */
    JOIN_S = 600, /* small change files are joined after this time, or above: */
    JOIN_BYTES = 2 << 20,  /* compressed size */
    JOIN_PLAIN = 64 << 20, /* uncompressed size */
    JOIN_COUNT = 2,        /* fewer small change files are not worth joining */
    EMPTY_INTERVAL_S = 30, /* between two empty change files */
    REFUSAL_S = 24 * 3600, /* pause after the repository has rejected the
                              removal of a change file */
    OBSERVATIONS_BYTES = 16 << 10, /* more are not repeated in the next file */
    PACKED_MAX = INT32_MAX,        /* compressed size of a change file */
};

void change_writer_init(struct change_writer *p, struct repository *d)
{
    *p = (struct change_writer){.repository = d};
    housekeeping_init(&p->housekeeping);
    buf_init(&p->changes, CHANGES_PLAIN_MAX);
    buf_init(&p->joined, PACKED_MAX);
    buf_init(&p->newest_change, CHANGES_PLAIN_MAX);
    buf_init(&p->observations, CHANGES_PLAIN_MAX);
}

static void change_writer_reset_leases(struct change_writer *p)
{
    idmap_release(&p->known_leases);
    p->known_leases = (struct idmap){0};
    p->lease_count = 0;
}

static void change_writer_reset_joined(struct change_writer *p, time_t now)
{
    buf_reset(&p->joined, JOIN_BYTES);
    p->joined_plain = 0;
    p->joined_at = now;
    p->small.count = 0;
}

/* True if the repository removes change files, so that it is useful to join
 * them. */
static bool change_writer_may_remove(const struct change_writer *p)
{
    return p->until >= p->removes_from;
}

void change_writer_begin(struct change_writer *p, time_t chain, time_t until,
                         int64_t last)
{
    p->chain = chain;
    p->until = until;
    p->last = p->newest = last;
    p->newest_sub = 0;
    change_writer_reset_leases(p);
    p->empty_file.name[0] = 0;
    p->observations.size = 0;
    buf_reset(&p->changes, SMALL_BYTES);
    buf_reset(&p->newest_change, SMALL_BYTES);
    change_writer_reset_joined(p, until);
}

void change_writer_release(struct change_writer *p)
{
    buf_release(&p->changes);
    buf_release(&p->joined);
    buf_release(&p->newest_change);
    buf_release(&p->observations);
    idmap_release(&p->known_leases);
    free(p->leases);
    free(p->small.all);
    housekeeping_release(&p->housekeeping);
}

/* ---- collecting ---- */

static void change_writer_add_lease(struct change_writer *p, int64_t id)
{
    if (idmap_get(&p->known_leases, (uint64_t)id)) {
        return;
    }
    ARRAY_RESERVE(p->leases, p->lease_room, p->lease_count + 1, 64);
    p->leases[p->lease_count++] = id;
    idmap_put(&p->known_leases, (uint64_t)id, p);
}

void change_writer_take(struct change_writer *p, const Pb__Event *event)
{
    const Pb__KeyValue *kv = event->kv;
    if (kv->mod_revision <= p->last) {
        return;
    }
    size_t start = p->changes.size;
    if (kv->mod_revision != p->newest) {
        p->newest = kv->mod_revision;
        p->newest_sub = 0;
    }
    changes_add_event(&p->changes, event, p->newest_sub++);
    if (p->newest_sub == 1) {
        buf_reset(&p->newest_change, SMALL_BYTES);
        buf_append_slice(&p->newest_change,
                         slice_from(buf_slice(&p->changes), start));
    }
    if (kv->lease) {
        change_writer_add_lease(p, kv->lease);
    }
}

bool change_writer_are_many(const struct change_writer *p)
{
    return p->changes.size > SMALL_BYTES;
}

/* ---- storing ---- */

/* Appends the times of the revisions from p->last to p->newest. p->last is
 * included because it may have been made after p->until. */
static void change_writer_add_times(const struct change_writer *p,
                                    const struct times *t, struct buf *out)
{
    int64_t known = p->last;
    struct times_span base = {.to_s = p->until}; /* the store was empty */
    if (p->last < 1 || times_of(t, p->last, &base) == 0) {
        base.revision = p->last;
        changes_add_time(out, &base);
    }
    for (uint32_t i = 0; i < t->count && known < p->newest; i++) {
        struct times_span s = t->spans[i];
        s.revision = s.revision < p->newest ? s.revision : p->newest;
        if (s.revision > known) {
            changes_add_time(out, &s);
            known = s.revision;
        }
    }
}

static void change_writer_pack(const struct change_writer *p,
                               const struct times *times, const int64_t *ttl_s,
                               struct buf *ret)
{
    struct buf head = BUF_INIT(CHANGES_PLAIN_MAX);
    changes_begin(&head);
    change_writer_add_times(p, times, &head);
    for (size_t i = 0; i < p->lease_count; i++) {
        changes_add_lease(&head, p->leases[i], ttl_s[i]);
    }
    buf_append_slice(&head, buf_slice(&p->observations));
    const struct slice parts[] = {buf_slice(&head), buf_slice(&p->changes)};
    grpc_gzip_pack(parts, 2, ret);
    buf_release(&head);
}

/* Queues a join that replaces the small change files. */
static void change_writer_join(struct change_writer *p)
{
    if (p->small.count >= JOIN_COUNT) {
        housekeeping_join(
            &p->housekeeping,
            &(struct housekeeping_join){.whole = {.chain = p->chain,
                                                  .until = p->until,
                                                  .first = p->joined_first,
                                                  .last = p->last,
                                                  .label = p->joined_label},
                                        .bytes = p->joined,
                                        .parts = p->small});
        buf_init(&p->joined, PACKED_MAX);
        p->small = (struct change_file_list){0};
    }
    change_writer_reset_joined(p, p->until);
}

void change_writer_observe(struct change_writer *p, const struct observation *o)
{
    /* A restore to a time needs the earlier observations, so their file is
     * kept. No joined file may span it: recovery.c takes the files to be in the
     * order of their times. */
    if (p->observations.size > OBSERVATIONS_BYTES) {
        if (p->empty_file.name[0]) {
            change_writer_join(p);
        }
        p->empty_file.name[0] = 0;
        p->observations.size = 0;
    }
    changes_add_observation(&p->observations, o);
    p->is_new = true;
}

/* Discards the collected changes, which are in the repository as `change file`.
 */
static void change_writer_add_small(struct change_writer *p,
                                    const struct change_file *file,
                                    const struct buf *packed)
{
    if (change_writer_may_remove(p)) {
        p->joined_first = p->small.count ? p->joined_first : file->first;
        change_file_list_add(&p->small, file);
        buf_append_slice(&p->joined, buf_slice(packed));
        p->joined_plain += p->changes.size + p->observations.size;
        p->joined_label = file->label;
    }
    buf_reset(&p->changes, SMALL_BYTES);
    p->observations.size = 0;
    change_writer_reset_leases(p);
}

int change_writer_store(struct change_writer *p, time_t until,
                        const struct times *times, const int64_t *ttl_s,
                        struct buf *why)
{
    bool is_empty = p->changes.size == 0;
    if (housekeeping_take_refusal(&p->housekeeping)) {
        p->removes_from = p->until + REFUSAL_S;
        change_writer_reset_joined(p, p->until);
    }
    /* The first file shows whether this process may write to the repository. */
    if (is_empty && !p->is_new &&
        until - p->until < (p->has_stored ? EMPTY_INTERVAL_S : 1)) {
        return 0;
    }
    struct buf packed = BUF_INIT(PACKED_MAX);
    struct change_file file = {.chain = p->chain,
                               .until = until > p->until ? until : p->until,
                               .first = p->last + 1,
                               .last = p->newest,
                               .label = p->label};
    label_set_change(&file.label, buf_slice(&p->newest_change),
                     repository_encrypts(p->repository));
    change_writer_pack(p, times, ttl_s, &packed);
    int err =
        repository_store_changes(p->repository, buf_slice(&packed), &file, why);
    if (!err) {
        p->last = file.last;
        p->until = file.until;
        p->is_new = false;
        p->has_stored = true;
        if (!is_empty) {
            change_writer_add_small(p, &file, &packed);
        }
        /* This change file replaces the previous empty one, unless it has
         * overwritten it. */
        if (p->empty_file.name[0] && change_writer_may_remove(p) &&
            strcmp(p->empty_file.name, file.name) != 0) {
            housekeeping_remove(&p->housekeeping, &p->empty_file);
        }
        p->empty_file = is_empty ? file : (struct change_file){0};
    }
    buf_release(&packed);
    bool is_due = p->until - p->joined_at >= JOIN_S ||
                  p->joined.size >= JOIN_BYTES || p->joined_plain >= JOIN_PLAIN;
    if (!err && is_due) {
        change_writer_join(p);
    }
    return err;
}
