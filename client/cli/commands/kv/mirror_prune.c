#include "mirror_prune.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/core/progress.h"
#include "hookdef/hookdef.h"

enum {
    PAGE_KEYS = 10000,
    RETRY_US = 250000,
    CALL_TIMEOUT_MS = 5000, /* for a read's first attempt */
    PROBE_TTL_S = 60,
};

/* True: the call has to be made again. */
static bool prune_must_retry(const struct mirror_prune *p, struct cofre *c,
                             int code)
{
    if (code == COFRE_UNAVAILABLE || code == COFRE_DEADLINE_EXCEEDED) {
        usleep(RETRY_US);
        return true;
    }
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "cannot prune: %s: %s",
                 c == p->source.client ? "source" : "destination",
                 cli_error_text(c, &p->x->flags.arena));
    }
    return false;
}

/* Reads up to `limit` keys of a side, without their values. An empty `first`
 * means the start of the prefix. The caller frees the reply. */
static struct cofre_reply *prune_read(const struct mirror_prune *p,
                                      const struct mirror_side *side,
                                      struct slice first, int64_t limit,
                                      int64_t revision)
{
    struct cofre_bytes prefix = COFRE_STR(side->prefix);
    void *end = mem_alloc(prefix.size + 1);
    const struct cofre_get_options options = {
        .range_end = {end, cofre_prefix_end(prefix, end)},
        .limit = limit,
        .revision = revision,
        .keys_only = true};
    if (first.size == 0) {
        /* The smallest key is "\0". */
        first = slice_of(prefix.data, prefix.size ? prefix.size : 1);
    }
    struct cofre_reply *reply = NULL;
    uint64_t timeout_ms = CALL_TIMEOUT_MS;
    int code;
    do {
        cofre_set_call_timeout(side->client, timeout_ms);
        timeout_ms *= 2; /* the network may be slow */
        code = cofre_get(side->client,
                         (struct cofre_bytes){first.data, first.size}, &options,
                         &reply);
    } while (prune_must_retry(p, side->client, code));
    cofre_set_call_timeout(side->client, 0);
    free(end);
    return reply;
}

/* ---- the check ---- */

static uint64_t prune_cluster_id(const struct mirror_prune *p,
                                 const struct mirror_side *side)
{
    struct cofre_reply *reply = prune_read(p, side, slice_str(""), 1, 0);
    uint64_t id = cofre_reply_header(reply).cluster_id;
    cofre_reply_free(reply);
    return id;
}

/* Separate clusters have the same ID if they were bootstrapped with the same
 * flags, such as the defaults. Only in a single cluster does the source know a
 * lease that the destination has just granted. */
static bool prune_shares_leases(const struct mirror_prune *p)
{
    struct cofre *from = p->source.client, *to = p->destination.client;
    int64_t lease, left_s;
    int code;
    do {
        while (prune_must_retry(
            p, to, cofre_lease_grant(to, PROBE_TTL_S, 0, &lease, NULL))) {
        }
        /* A linearizable read makes the source's member apply the grant. */
        cofre_reply_free(prune_read(p, &p->source, slice_str(""), 1, 0));
        while (prune_must_retry(
            p, from, cofre_lease_time_to_live(from, lease, &left_s, NULL))) {
        }
        /* The response proves nothing if the lease has expired before it. */
        code = cofre_lease_revoke(to, lease);
    } while (code == COFRE_NOT_FOUND || prune_must_retry(p, to, code));
    return left_s >= 0;
}

void mirror_prune_check(const struct mirror_prune *p)
{
    struct slice from = slice_str(p->source.prefix);
    struct slice to = slice_str(p->destination.prefix);
    uint64_t source_id = prune_cluster_id(p, &p->source);
    uint64_t destination_id = prune_cluster_id(p, &p->destination);
    if ((slice_starts(from, to) || slice_starts(to, from)) &&
        source_id == destination_id && prune_shares_leases(p)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--prune could delete keys of the source, because the "
                 "destination is the same cluster and the prefixes \"%s\" and "
                 "\"%s\" overlap; choose another destination or --dest-prefix",
                 p->source.prefix, p->destination.prefix);
    }
}

/* ---- the comparison ---- */

/* A position in the sorted keys of one side. */
struct prune_cursor {
    const struct mirror_side *side;
    int64_t revision;         /* 0: each page is read at the newest one */
    struct cofre_reply *page; /* NULL: nothing has been read yet */
    size_t index;
};

static struct slice prune_page_key(const struct cofre_reply *page, size_t index)
{
    struct cofre_bytes key = cofre_reply_kv(page, index).key;
    return slice_of(key.data, key.size);
}

/* Returns the key at the cursor, which is valid until the cursor has moved, or
 * an empty slice after the last key. */
static struct slice prune_peek(const struct mirror_prune *p,
                               struct prune_cursor *c)
{
    if (c->page == NULL ||
        (c->index == cofre_reply_kv_count(c->page) &&
         CLI_MESSAGE(Pb__RangeResponse, c->page)->more && c->index > 0)) {
        struct buf first = BUF_INIT(SIZE_MAX);
        if (c->page) {
            struct slice last = prune_page_key(c->page, c->index - 1);
            buf_append(&first, last.data, last.size);
            buf_append_byte(&first, 0);
        }
        cofre_reply_free(c->page);
        c->page =
            prune_read(p, c->side, buf_slice(&first), PAGE_KEYS, c->revision);
        c->index = 0;
        buf_release(&first);
    }
    return c->index < cofre_reply_kv_count(c->page)
               ? prune_page_key(c->page, c->index)
               : slice_str("");
}

/* Moves the cursor to the first key that is not less than `wanted`. */
static bool prune_seek(const struct mirror_prune *p, struct prune_cursor *c,
                       struct slice wanted)
{
    struct slice key;
    while ((key = prune_peek(p, c)).size && slice_cmp(key, wanted) < 0) {
        c->index++;
    }
    return slice_eq(key, wanted);
}

/* A key is never empty, and each cluster has its own webhooks. */
static bool prune_is_mirrored(struct slice key)
{
    return key.size && !slice_starts(key, slice_str(HOOKS_PREFIX));
}

uint64_t mirror_prune_run(const struct mirror_prune *p, int64_t revision)
{
    struct prune_cursor from = {.side = &p->source, .revision = revision};
    struct prune_cursor to = {.side = &p->destination};
    struct buf name = BUF_INIT(SIZE_MAX);
    uint64_t count = 0;
    cli_progress_begin(p->x, "pruning", 0);
    for (struct slice key; (key = prune_peek(p, &to)).size; to.index++) {
        /* Replacing the prefix keeps the order of the keys. */
        struct slice rest = slice_from(key, strlen(p->destination.prefix));
        name.size = 0;
        buf_append_str(&name, p->source.prefix);
        buf_append(&name, rest.data, rest.size);
        if (prune_is_mirrored(key) && prune_is_mirrored(buf_slice(&name)) &&
            !prune_seek(p, &from, buf_slice(&name))) {
            p->on_stale(p->ctx, buf_slice(&name));
            count++;
        }
    }
    cli_progress_end();
    cofre_reply_free(from.page);
    cofre_reply_free(to.page);
    buf_release(&name);
    return count;
}
