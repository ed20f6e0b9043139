/* Creates the backup of a past state from the full backup before it and the
 * changes since. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/array.h"
#include "base/err.h"
#include "base/idmap.h"
#include "base/mem.h"
#include "proto/proto.h"
#include "recovery.h"
#include "scratch.h"

enum { KV_LEASE = 6 }; /* the field number in a KeyValue */

static bool recovery_has_file(const struct repository_list *list,
                              const char *name)
{
    size_t i = 0;
    while (i < list->change_count && strcmp(list->changes[i].name, name) != 0) {
        i++;
    }
    return i < list->change_count;
}

int recovery_fetch_changes(struct repository *d, struct repository_list *list,
                           const struct change_file *p, struct buf *plain,
                           struct buf *why)
{
    struct buf reason = BUF_INIT(REPOSITORY_WHY_MAX);
    struct buf ignored = BUF_INIT(REPOSITORY_WHY_MAX);
    struct repository_list now;
    int err = repository_fetch_changes(d, p->name, plain, &reason);
    if (err == ERR_NOT_FOUND && repository_list(d, &now, &ignored) == 0) {
        err = recovery_has_file(&now, p->name) ? err : ERR_AGAIN;
        repository_list_release(list);
        *list = now;
    }
    if (err && err != ERR_AGAIN) {
        buf_append_slice(why, buf_slice(&reason));
    }
    buf_release(&reason);
    buf_release(&ignored);
    return err;
}

/* ---- collecting the changes ---- */

struct collected_changes {
    int64_t after, to;  /* wanted revisions: after < revision <= to */
    uint32_t next_sub;  /* the number of collected changes of `after` */
    FILE *changes;      /* the wanted changes, encoded as in a change file */
    struct slice rest;  /* the part of `whole` that was not read yet */
    struct slice whole; /* `changes`, mapped into memory */
    struct restore_lease *leases;
    size_t lease_count, lease_room;
    struct idmap used_leases; /* the IDs that the wanted changes have */
    struct restore_status base;
    int64_t base_time_s;
    int64_t at_s;                /* the requested second; 0: none */
    int64_t read_last;           /* the last revision of the files read */
    bool needs_hash;             /* observations without one do not count */
    struct observation observed; /* the last one between the base and `to` */
    time_t observed_until;       /* the end time of the file with `observed` */
    bool has_ended_leases;       /* the result has leases that it lacks */
    void (*skipped)(const char *why); /* see recovery_options */
};

static void recovery_fetch_add_lease(struct collected_changes *g,
                                     const struct restore_lease *l)
{
    ARRAY_RESERVE(g->leases, g->lease_room, g->lease_count + 1, 64);
    g->leases[g->lease_count++] = *l;
}

/* Files of cofre 0.3 name a lease only at its first use in a chain, so they
 * lack one that was granted again after the base. TTL 0 stands for unknown. */
static void recovery_fetch_add_used_lease(struct collected_changes *g,
                                          struct slice kv)
{
    struct proto_field f;
    while (proto_next(&kv, &f) > 0) {
        int64_t id = f.number == KV_LEASE ? (int64_t)f.value : 0;
        if (id && !idmap_get(&g->used_leases, (uint64_t)id)) {
            idmap_put(&g->used_leases, (uint64_t)id, g);
            recovery_fetch_add_lease(g, &(struct restore_lease){.id = id});
        }
    }
}

/* Adds the observed leases, and orders all. */
static void sort_leases(struct collected_changes *g)
{
    size_t kept = 0;
    for (size_t i = 0; i < g->observed.lease_count; i++) {
        recovery_fetch_add_lease(g, &g->observed.leases[i]);
    }
    if (g->lease_count) {
        qsort(g->leases, g->lease_count, sizeof *g->leases,
              observation_lease_order);
    }
    for (size_t i = 0; i < g->lease_count; i++) {
        const struct restore_lease *l = &g->leases[i];
        const struct restore_lease *observed =
            observation_lease(&g->observed, l->id);
        if (kept == 0 || g->leases[kept - 1].id != l->id) {
            g->leases[kept] = observed ? *observed : *l;
            g->leases[kept++].replaces = observed != NULL;
        } else if (!observed) {
            /* The longer of two TTLs lets no key expire early. */
            g->leases[kept - 1].ttl_s =
                MAX(g->leases[kept - 1].ttl_s, l->ttl_s);
        }
    }
    g->lease_count = kept;
    for (struct restore_lease *l = g->leases; kept--; l++) {
        l->ttl_s = l->ttl_s || l->replaces ? l->ttl_s : CHANGES_UNKNOWN_TTL_S;
    }
}

/* Leases and compactions change without a new revision, so times decide at the
 * first and the last revision. Elsewhere the order of the files does, which
 * holds even if the job's clock is wrong. */
static int recovery_fetch_observe(struct collected_changes *g,
                                  const struct change_file *p,
                                  struct slice bytes)
{
    struct observation o;
    int err = observation_decode(bytes, &o);
    if (err) {
        return err;
    }
    bool is_after_base =
        o.revision > g->base.store_revision ||
        (o.revision == g->base.store_revision && o.time_s >= g->base_time_s);
    is_after_base &= MAX(o.compact_revision, 1) >= g->base.compact_revision;
    bool is_before_end =
        o.revision < g->to ||
        (o.revision == g->to && (g->at_s == 0 || o.time_s < g->at_s));
    bool is_newer =
        o.revision > g->observed.revision ||
        (o.revision == g->observed.revision && p->until >= g->observed_until);
    if (is_after_base && is_before_end && is_newer &&
        (o.has_hash || !g->needs_hash)) {
        observation_release(&g->observed);
        g->observed = o;
        g->observed_until = p->until;
    } else {
        observation_release(&o);
    }
    return 0;
}

/* Each revision after the first has changes, which are numbered from 0. */
static bool recovery_fetch_is_next(struct collected_changes *g,
                                   const struct restore_change *c)
{
    bool is_next = c->sub ? c->revision == g->after && c->sub == g->next_sub
                          : c->revision == g->after + 1;
    if (is_next) {
        g->after = c->revision;
        g->next_sub = c->sub + 1;
    }
    return is_next;
}

/* Copies the wanted changes of a change file to g->changes. */
static int recovery_fetch_collect_file(struct collected_changes *g,
                                       const struct change_file *p,
                                       struct slice plain)
{
    struct changes_record r;
    int64_t after = g->after, to = p->last < g->to ? p->last : g->to;
    int err;
    g->read_last = p->last;
    for (;;) {
        const uint8_t *start = plain.data;
        if ((err = changes_next(&plain, &r)) != 0) {
            break;
        }
        if (r.kind == CHANGES_LEASE) {
            recovery_fetch_add_lease(g, &r.lease);
        } else if (r.kind == CHANGES_OBSERVATION &&
                   recovery_fetch_observe(g, p, r.change.kv) != 0) {
            return ERR_CORRUPT;
        } else if (r.kind == CHANGES_CHANGE && r.change.revision > after &&
                   r.change.revision <= to) {
            size_t size = (size_t)(plain.data - start);
            if (!recovery_fetch_is_next(g, &r.change)) {
                g->after -= r.change.sub && r.change.revision == g->after;
                return ERR_CORRUPT;
            }
            if (fwrite(start, 1, size, g->changes) != size) {
                return ERR_IO;
            }
            recovery_fetch_add_used_lease(g, r.change.kv);
        }
    }
    return err != ERR_NOT_FOUND ? err : g->after < to ? ERR_CORRUPT : 0;
}

/* The change file that contains the next revision and has the highest last
 * revision; if all are collected, the newest one that ends there. NULL: none.
 */
static const struct change_file *
recovery_fetch_next_file(const struct repository_list *list,
                         const struct recovery_point *m, int64_t after)
{
    const struct change_file *best = NULL;
    for (size_t i = 0; i < list->change_count; i++) {
        const struct change_file *p = &list->changes[i];
        if (p->label.history != m->label.history || p->chain != m->chain) {
            continue;
        }
        if (after >= m->revision ? p->last == m->revision
                                 : p->first <= after + 1 && p->last > after &&
                                       (!best || p->last > best->last)) {
            best = p;
        }
    }
    return best;
}

/* The last state also needs the observations of the newest file. If that file
 * is empty, recovery_fetch_observations() reads it instead. */
static int recovery_fetch_collect(struct repository *d,
                                  struct repository_list *list,
                                  const struct recovery_point *m,
                                  struct collected_changes *g, struct buf *why)
{
    struct buf plain = BUF_INIT(CHANGES_PLAIN_MAX);
    int err = 0;
    bool needs_newest = m->is_last;
    while ((!err || err == ERR_AGAIN) && (g->after < g->to || needs_newest)) {
        const struct change_file *p =
            recovery_fetch_next_file(list, m, g->after);
        if (g->after >= g->to) {
            err = 0;
            /* If it is gone, a running follower has stored a later state. */
            if (!p || p->first > p->last) {
                break;
            }
        }
        if (!p) {
            buf_printf(
                why, "%s contains no changes from revision %" PRId64 " onward",
                repository_text(d), g->after + 1);
            err = ERR_NOT_FOUND;
            break;
        }
        buf_reset(&plain, plain.max);
        bool is_newest = p == recovery_fetch_next_file(list, m, g->to);
        err = recovery_fetch_changes(d, list, p, &plain, why);
        needs_newest &= !is_newest || err == ERR_AGAIN;
        if (!err &&
            (err = recovery_fetch_collect_file(g, p, buf_slice(&plain))) != 0) {
            buf_printf(why, "%s/%s: %s", repository_text(d), p->name,
                       err == ERR_CORRUPT ? "a change is missing or damaged"
                                          : err_text(err));
        }
        if (err == ERR_CORRUPT) {
            buf_printf(why,
                       ". Use --at %" PRId64 " to get the last state before it",
                       g->after);
        }
    }
    buf_release(&plain);
    return err;
}

/* ---- observations in other files ---- */

/* True if the file was not needed for its changes, and may have a later
 * observation of the state: it is empty, or has the revision after g->to. */
static bool recovery_fetch_may_observe(const struct collected_changes *g,
                                       const struct recovery_point *m,
                                       const struct change_file *p)
{
    int64_t last = MAX(p->last, 1); /* the files of an empty store have 0 */
    return p->label.history == m->label.history && p->chain == m->chain &&
           (p->first > p->last || p->last > g->read_last) &&
           p->first <= g->to + 1 && last >= g->observed.revision &&
           (last > g->base.store_revision ||
            (last == g->base.store_revision && p->until >= g->base_time_s));
}

/* The keys do not depend on these files, so one that is damaged or encrypted
 * with another key must not prevent the restore. */
static int recovery_fetch_optional(const struct collected_changes *g, int err,
                                   struct buf *reason, struct buf *why)
{
    bool is_unreadable = err == ERR_CORRUPT || err == ERR_DENIED;
    if (is_unreadable && g->skipped) {
        g->skipped(reason->size ? buf_text(reason)
                                : "a change file is damaged");
    }
    if (!err || err == ERR_NOT_FOUND || is_unreadable) {
        return 0;
    }
    buf_append_slice(why, buf_slice(reason));
    return err;
}

static int recovery_fetch_observations(struct repository *d,
                                       struct repository_list *list,
                                       const struct recovery_point *m,
                                       struct collected_changes *g,
                                       struct buf *why)
{
    struct buf plain = BUF_INIT(CHANGES_PLAIN_MAX);
    struct buf reason = BUF_INIT(REPOSITORY_WHY_MAX);
    int err = 0;
    for (size_t i = 0; !err && i < list->change_count;) {
        const struct change_file p = list->changes[i++];
        struct changes_record r;
        if (!recovery_fetch_may_observe(g, m, &p)) {
            continue;
        }
        buf_reset(&plain, plain.max);
        buf_reset(&reason, reason.max);
        err = recovery_fetch_changes(d, list, &p, &plain, &reason);
        if (err == ERR_AGAIN) {
            err = 0;
            i = 0;
            continue;
        }
        struct slice rest = buf_slice(&plain);
        while (!err && (err = changes_next(&rest, &r)) == 0) {
            if (r.kind == CHANGES_OBSERVATION) {
                err = recovery_fetch_observe(g, &p, r.change.kv);
            }
        }
        err = recovery_fetch_optional(g, err, &reason, why);
        if (g->at_s && p.last >= g->to && p.until > g->at_s) {
            break;
        }
    }
    buf_release(&plain);
    buf_release(&reason);
    return err;
}

/* A change file has the leases of all its changes, even of those before the
 * base or after g->to. Only an observation shows which of them to remove. That
 * of the base has no TTLs, so it must not pass through sort_leases(). */
static int recovery_fetch_observe_base(struct repository *d, const char *name,
                                       struct collected_changes *g,
                                       struct buf *why)
{
    struct buf reason = BUF_INIT(REPOSITORY_WHY_MAX);
    int err = repository_fetch_observation(d, name, &g->observed, &reason);
    err = recovery_fetch_optional(g, err, &reason, why);
    buf_release(&reason);
    return err;
}

/* ---- the backup ---- */

static int recovery_fetch_result(int err, struct buf *why)
{
    buf_append_str(why, err ? restore_error_text() : "");
    return err;
}

static int rewind_changes(void *ctx)
{
    struct collected_changes *g = ctx;
    g->rest = g->whole;
    return 0;
}

static int recovery_fetch_next_change(void *ctx, struct restore_change *ret)
{
    struct collected_changes *g = ctx;
    struct changes_record r;
    int err = changes_next(&g->rest, &r);
    if (!err) {
        *ret = r.change; /* the file contains only changes */
    }
    return err;
}

static int recovery_fetch_write(struct collected_changes *g, const char *base,
                                FILE *into, struct buf *why)
{
    long size = fflush(g->changes) == 0 ? ftell(g->changes) : -1;
    void *at = MAP_FAILED;
    if (size > 0) {
        at = mmap(NULL, (size_t)size, PROT_READ, MAP_SHARED, fileno(g->changes),
                  0);
    }
    if (size < 0 || (size > 0 && at == MAP_FAILED)) {
        buf_printf(why, "cannot read the fetched changes: %s", strerror(errno));
        return ERR_IO;
    }
    g->whole = slice_of(size ? at : NULL, (size_t)size);
    const struct restore_changes c = {rewind_changes,
                                      recovery_fetch_next_change, g, g->leases,
                                      g->lease_count};
    int err =
        recovery_fetch_result(restore_extend(base, &c, fileno(into)), why);
    if (size) {
        munmap(at, (size_t)size);
    }
    return err;
}

static void recovery_fetch_find_ended(void *ctx, const struct restore_lease *l)
{
    struct collected_changes *g = ctx;
    g->has_ended_leases |= !observation_lease(&g->observed, l->id);
}

static bool recovery_fetch_keeps_lease(void *ctx, int64_t id)
{
    const struct observation *o = ctx;
    return o->revision == 0 || observation_lease(o, id);
}

/* Removes from the backup in `fd` what the cluster had removed. */
static int recovery_fetch_trim(struct collected_changes *g,
                               int64_t compact_revision, const char *directory,
                               int fd)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    int err = g->observed.revision
                  ? restore_each_lease(path, recovery_fetch_find_ended, g)
                  : 0;
    if (!err &&
        (g->has_ended_leases || compact_revision > g->base.compact_revision)) {
        err = restore_trim(path, directory, compact_revision,
                           recovery_fetch_keeps_lease, &g->observed, fd);
    }
    return err;
}

int recovery_fetch(struct repository *d, struct repository_list *list,
                   const struct recovery_point *m,
                   struct recovery_options options, FILE *into, struct buf *why)
{
    struct scratch_unnamed base = {0}, changes = {0};
    if (!m->chain) {
        return repository_fetch(d, m->base.name, into, why);
    }
    char *directory = scratch_directory_make(why);
    if (!directory) {
        return ERR_IO;
    }
    int err = scratch_unnamed_open(&base, scratch_place(), why);
    err = err ? err : scratch_unnamed_open(&changes, scratch_place(), why);
    err = err ? err : repository_fetch(d, m->base.name, base.file, why);
    struct collected_changes g = {.to = m->revision,
                                  .changes = changes.file,
                                  .base_time_s = m->base.time,
                                  .at_s = m->is_last ? 0 : m->time,
                                  .skipped = options.skipped,
                                  .needs_hash = options.ret_hashed != NULL};
    /* The changes continue the content of the base, which may not be what its
     * name says: that of a stream is chosen before the snapshot is received. */
    err = err ? err
              : recovery_fetch_result(
                    restore_status_read(base.path, directory, &g.base), why);
    g.after = g.base.store_revision = MAX(g.base.store_revision, 1);
    g.to = MAX(g.to, 1);
    err = err ? err : recovery_fetch_collect(d, list, m, &g, why);
    err = err ? err : recovery_fetch_observations(d, list, m, &g, why);
    if (!err) {
        sort_leases(&g);
        err = recovery_fetch_write(&g, base.path, into, why);
    }
    if (!err && g.observed.revision == 0) {
        err = recovery_fetch_observe_base(d, m->base.name, &g, why);
    }
    scratch_unnamed_close(&base);
    scratch_unnamed_close(&changes);
    int64_t compact_revision = options.compacts_all && g.whole.size
                                   ? g.to
                                   : g.observed.compact_revision;
    err = err ? err
              : recovery_fetch_result(recovery_fetch_trim(&g, compact_revision,
                                                          directory,
                                                          fileno(into)),
                                      why);
    if (!err && options.ret_hashed) {
        *options.ret_hashed = g.observed;
    } else {
        observation_release(&g.observed);
    }
    free(g.leases);
    idmap_release(&g.used_leases);
    scratch_remove(directory);
    return err;
}
