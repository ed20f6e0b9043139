/* Compares a range of keys at two revisions, by a merge of two sorted readers.
 */
#include "cli/core/scan.h"
#include "undo.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "proto/keys.pb-c.h"
#include "proto/times.pb-c.h"

struct reader {
    struct undo *u;
    const struct revision_times *history;
    int64_t revision;
    struct cli_page page;
    size_t at, count;
    struct buf next; /* first key of the next page */
    bool is_past;    /* reads u->past instead of the server */
};

static void reader_init(struct reader *r, struct undo *u,
                        const struct revision_times *h, int64_t revision)
{
    *r = (struct reader){
        .u = u, .history = h, .revision = revision, .page.has_more = true};
    buf_init(&r->next, INT32_MAX);
    buf_append(&r->next, u->first.data, u->first.size);
}

static void reader_release(struct reader *r)
{
    cli_page_release(&r->page);
    buf_release(&r->next);
}

void undo_refuse_compacted(const struct undo *u, const struct revision_times *h,
                           int64_t revision)
{
    fflush(stdout);
    fprintf(stderr,
            "This state may still be in a backup. To restore it, use --from "
            "with the backup directory or s3://bucket/prefix.\n");
    at_refuse_compacted(h, revision);
}

static void undo_look_read_page(struct reader *r)
{
    struct cofre *c = r->u->x->client;
    struct cofre_bytes first = {r->next.data, r->next.size};
    if (cli_page_read(&r->page, c, first, r->u->end, r->revision) != COFRE_OK) {
        if (strcmp(cofre_error_text(c), PROTO_COMPACTED_TEXT) == 0) {
            undo_refuse_compacted(r->u, r->history, r->revision);
        }
        cli_exit(CLI_EXIT_ERROR, "%s; nothing was written",
                 cli_error_text(c, &r->u->arena));
    }
    r->at = 0;
    r->count = r->page.count;
    if (r->page.has_more) {
        cli_page_next(&r->page, &r->next);
    }
}

/* Returns the current key. False: no key is left. */
static bool undo_reader_peek(struct reader *r, struct cofre_kv *ret)
{
    if (r->is_past) {
        r->count = r->u->past_count;
        *ret = r->at < r->count ? r->u->past[r->at].kv : (struct cofre_kv){0};
        return r->at < r->count;
    }
    if (r->at == r->count && r->page.has_more) {
        undo_look_read_page(r);
    }
    if (r->at == r->count) {
        return false;
    }
    *ret = r->page.kvs[r->at];
    return true;
}

static struct slice slice_in(struct cofre_bytes b)
{
    return slice_of(b.data, b.size);
}

/* ---- leases ---- */

static int by_number(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return x < y ? -1 : x > y;
}

static void undo_look_read_leases(struct undo *u)
{
    Pb__LeaseLeasesRequest request = PB__LEASE_LEASES_REQUEST__INIT;
    struct cofre_reply *reply = cli_call(u->x, &request.base, NULL);
    const Pb__LeaseLeasesResponse *m =
        CLI_MESSAGE(Pb__LeaseLeasesResponse, reply);
    u->leases = arena_alloc(&u->arena, (m->n_leases + 1) * sizeof *u->leases);
    u->lease_count = m->n_leases;
    for (size_t i = 0; i < m->n_leases; i++) {
        u->leases[i] = m->leases[i]->id;
    }
    qsort(u->leases, u->lease_count, sizeof *u->leases, by_number);
    u->has_leases = true;
    cofre_reply_free(reply);
}

static bool undo_lease_exists(struct undo *u, int64_t lease)
{
    if (!u->has_leases) {
        undo_look_read_leases(u);
    }
    return bsearch(&lease, u->leases, u->lease_count, sizeof lease,
                   by_number) != NULL;
}

/* ---- differences ---- */

static struct slice undo_look_keep(struct undo *u, struct cofre_bytes b)
{
    return slice_of(spool_append(&u->bytes, b.data, b.size), b.size);
}

void undo_append_key(struct undo *u, const struct undo_key *k)
{
    struct undo_key *kept = spool_append(&u->key_list, k, sizeof *k);
    u->keys = kept - u->count++;
}

/* Adds a difference between the state to restore and the present one; NULL:
 * the key does not exist in that state. `ttl_s`: as in struct undo_key. */
static void undo_look_note(struct undo *u, const struct cofre_kv *was,
                           int64_t ttl_s, const struct cofre_kv *is)
{
    struct undo_key k = {
        .key = undo_look_keep(u, is ? is->key : was->key),
        .kind = !is   ? UNDO_CREATE
                : was ? UNDO_UPDATE
                      : UNDO_DELETE,
        .mod_revision = is ? is->mod_revision : 0,
        .shrinks = was && is && was->value.size < is->value.size,
    };
    if (was) {
        /* The values of a backup are kept already. */
        k.value = u->repository ? slice_in(was->value)
                                : undo_look_keep(u, was->value);
        k.lease = ttl_s || (was->lease && undo_lease_exists(u, was->lease))
                      ? was->lease
                      : 0;
        k.lease_ttl_s = ttl_s;
        k.has_lost_lease = was->lease && !k.lease;
    }
    undo_append_key(u, &k);
}

/* Another lease is a difference only if the old one exists, or can be granted
 * again. */
static bool undo_look_has_changed(struct undo *u, const struct cofre_kv *was,
                                  int64_t ttl_s, const struct cofre_kv *is)
{
    return was->mod_revision != is->mod_revision &&
           (!slice_eq(slice_in(was->value), slice_in(is->value)) ||
            (was->lease != is->lease &&
             (was->lease == 0 || ttl_s || undo_lease_exists(u, was->lease))));
}

void undo_find_differences(struct undo *u, const struct revision_times *h)
{
    struct reader old, now;
    struct cofre_kv was, is;
    reader_init(&old, u, h, u->revision);
    old.is_past = u->repository != NULL;
    bool has_old = undo_reader_peek(&old, &was);
    if (u->seen == 0) {
        u->seen = u->repository ? h->revision : old.page.store_revision;
    }
    reader_init(&now, u, h, u->seen);
    bool has_now = undo_reader_peek(&now, &is);
    while (has_old || has_now) {
        int order = !has_old   ? 1
                    : !has_now ? -1
                               : slice_cmp(slice_in(was.key), slice_in(is.key));
        int64_t ttl_s =
            has_old && old.is_past ? u->past[old.at].lease_ttl_s : 0;
        u->total++;
        if (order < 0) {
            undo_look_note(u, &was, ttl_s, NULL);
        } else if (order > 0) {
            undo_look_note(u, NULL, 0, &is);
        } else if (undo_look_has_changed(u, &was, ttl_s, &is)) {
            undo_look_note(u, &was, ttl_s, &is);
        }
        old.at += order <= 0;
        now.at += order >= 0;
        has_old = has_old && (order > 0 || undo_reader_peek(&old, &was));
        has_now = has_now && (order < 0 || undo_reader_peek(&now, &is));
    }
    reader_release(&old);
    reader_release(&now);
}

/* ---- keys that exist at neither revision ---- */

struct undo_deletion {
    struct slice key;
    int64_t revision; /* 0: none is known */
    bool has_more;    /* not all deleted keys were examined */
};

static void undo_look_keep_latest(struct undo *u, struct slice key,
                                  struct undo_deletion *latest)
{
    struct cofre_reply *reply = NULL;
    Pbt__HistoryRequest request = PBT__HISTORY_REQUEST__INIT;
    request.key = proto_binary(key);
    request.limit = 1;
    if (cli_try_call(u->x->client, &request.base, &reply) != COFRE_OK) {
        return;
    }
    const Pbt__HistoryResponse *m = CLI_MESSAGE(Pbt__HistoryResponse, reply);
    if (m->n_changes && m->changes[0]->is_delete &&
        m->changes[0]->revision > latest->revision) {
        *latest = (struct undo_deletion){arena_slice(&u->arena, key),
                                         m->changes[0]->revision};
    }
    cofre_reply_free(reply);
}

/* Examines the first deleted keys only. etcd cannot list deleted keys. */
static struct undo_deletion undo_look_find_deletion(struct undo *u)
{
    enum { EXAMINED_MAX = 32 }; /* each takes a request */
    Pbk__ListRequest request = PBK__LIST_REQUEST__INIT;
    struct slice from = slice_in(u->first);
    struct undo_deletion latest = {0};
    request.range_end = proto_binary(slice_in(u->end));
    request.deleted = true;
    request.limit = EXAMINED_MAX;
    while (from.size && request.limit > 0) {
        struct cofre_reply *reply = NULL;
        request.key = proto_binary(from);
        if (cli_try_call(u->x->client, &request.base, &reply) != COFRE_OK) {
            break;
        }
        const Pbk__ListResponse *m = CLI_MESSAGE(Pbk__ListResponse, reply);
        from = arena_slice(&u->arena, proto_slice(m->next_key));
        for (size_t i = 0; i < m->n_entries && request.limit > 0;
             i++, request.limit--) {
            undo_look_keep_latest(u, proto_slice(m->entries[i]->name), &latest);
        }
        cofre_reply_free(reply);
    }
    latest.has_more = request.limit == 0;
    return latest;
}

const char *undo_describe_deleted(struct undo *u,
                                  const struct revision_times *h)
{
    const struct undo_deletion d = undo_look_find_deletion(u);
    if (d.revision == 0) {
        return "";
    }
    struct buf time = BUF_INIT(SIZE_MAX);
    at_time_text(h, d.revision, &time);
    const char *text =
        arena_printf(&u->arena,
                     ". %s was deleted at revision %" PRId64
                     "%s%s; use --at %" PRId64 " to restore it%s",
                     cli_quoted(&u->arena, d.key), d.revision,
                     time.size ? ", " : "", buf_text(&time), d.revision - 1,
                     d.has_more ? ". More keys were deleted, possibly later; "
                                  "use \"history --prefix\" to list them"
                                : "");
    buf_release(&time);
    return text;
}
