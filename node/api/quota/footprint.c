/*
 * Keeps prefixes from filling the store with what their quotas do not count:
 * old revisions, and the overhead of each key. With these, a prefix has a
 * footprint, which may exceed its quota in bytes by borrowing free space.
 *
 * The more the store fills, the less may be borrowed, so the prefix that has
 * borrowed most is stopped first. Only a compaction of the whole store frees
 * history; the leader then compacts what is older than API_HISTORY_KEPT_MS.
 */
#include <inttypes.h>

#include "base/log.h"
#include "internal.h"

enum { SMALL_DELTA_BYTES = 16 << 20 };

static int64_t api_footprint_history(const struct api *a,
                                     const struct quota_account *account)
{
    return quota_history_bytes(account, mvcc_compact_revision(*a->mvcc));
}

/* The overhead of the keys after a write, and also what deleting them adds. */
static int64_t api_footprint_overhead(const struct quota_account *account,
                                      const struct quota_claim *write)
{
    int64_t keys =
        account->used.keys + account->reserved.keys + write->worst.keys;
    return keys * QUOTA_REVISION_BYTES + account->key_space +
           account->reserved_key_space + write->key_space;
}

static int64_t api_footprint_of(const struct api *a,
                                const struct quota_account *account,
                                const struct quota_claim *write)
{
    return account->used.bytes + account->reserved.bytes + write->worst.bytes +
           api_footprint_overhead(account, write) +
           api_footprint_history(a, account);
}

/* Partly filled pages can double the size of a small delta when it is flushed.
 * A large one has large values, or is counted by its overhead. */
static int64_t api_footprint_of_store(const struct api *a)
{
    uint64_t delta = mvcc_delta_bytes(*a->mvcc),
             most = a->config.quota_bytes / 4;
    most = most < SMALL_DELTA_BYTES ? most : SMALL_DELTA_BYTES;
    uint64_t flushed = api_store_bytes(a) - mvcc_delta_plain_bytes(*a->mvcc);
    return (int64_t)(flushed + delta + (delta < most ? delta : most));
}

/* A tenant may borrow twice what is free of three quarters of the store: half
 * of an empty store. Deletions of others may fill more than that, so an eighth
 * of what is free of 15/16 is always lent. */
static bool api_footprint_is_lent(const struct api *a, int64_t borrowed,
                                  int64_t store)
{
    int64_t sixteenth = (int64_t)(a->config.quota_bytes / 16);
    return borrowed / 2 <= 12 * sixteenth - store ||
           borrowed <= (15 * sixteenth - store) / 8;
}

/* The part of the borrowed bytes that a compaction would return. */
static int64_t api_footprint_churn(const struct api *a,
                                   const struct quota_account *account,
                                   int64_t borrowed)
{
    int64_t history = api_footprint_history(a, account);
    return borrowed < 0 ? 0 : history < borrowed ? history : borrowed;
}

static bool api_footprint_is_outermost(const struct quota_account *account)
{
    const struct quota_account *outer = account->parent;
    while (outer && outer->limit.bytes == QUOTA_NONE) {
        outer = outer->parent;
    }
    return outer == NULL && account->limit.bytes != QUOTA_NONE;
}

/* Adds up the prefixes with a quota in bytes, without those nested in others.
 */
static void api_footprint_sum(struct api *a)
{
    const int64_t most = INT64_C(1) << 40; /* keeps the sum from overflowing */
    const struct quota_book *b = a->book;
    const struct quota_claim none = {0};
    struct api_footprints *all = &a->quotas->footprints;
    *all = (struct api_footprints){0};
    for (size_t i = 0; i < b->count; i++) {
        const struct quota_account *account = b->accounts[i];
        if (api_footprint_is_outermost(account)) {
            int64_t bytes = api_footprint_of(a, account, &none);
            int64_t unused = account->limit.bytes - bytes;
            all->bytes += bytes;
            all->overhead += api_footprint_overhead(account, &none);
            all->churn += api_footprint_churn(a, account, -unused);
            all->unused += unused < 0 ? 0 : unused < most ? unused : most;
        }
    }
}

/* Deletions are never rejected, so the store must keep room for deleting all
 * keys. Its size does not show yet what a flush adds to the last writes, and
 * the overhead of short keys can be a quarter above the estimate, before and
 * after their deletion. */
static int64_t api_footprint_after_deletion(const struct api *a, int64_t store)
{
    const struct api_footprints *all = &a->quotas->footprints;
    return (store > all->bytes ? store : all->bytes) + all->overhead / 2 * 3;
}

uint64_t api_store_bytes_needed(const struct api *a)
{
    return (uint64_t)api_footprint_after_deletion(a,
                                                  (int64_t)api_store_bytes(a));
}

static bool api_footprint_can_delete(struct api *a, int64_t store,
                                     int64_t margin)
{
    int64_t most = (int64_t)(a->config.quota_bytes / 16 * 15) - margin;
    if (a->quotas->footprints.is_estimate &&
        api_footprint_after_deletion(a, store) > most) {
        api_footprint_sum(a);
    }
    return api_footprint_after_deletion(a, store) <= most;
}

/* The room that a borrower leaves for quotas that are not used up, whose pages
 * may be half empty. Quotas may be overcommitted, so it grows with the borrowed
 * bytes. `own` of these are for history or leases, of which all borrowers have
 * `all`. They count together, but none for more than this borrower. */
static int64_t api_footprint_kept(const struct api *a, int64_t borrowed,
                                  int64_t own, int64_t all)
{
    enum { FACTOR = 5 };
    int64_t equal = own * (int64_t)a->book->count;
    int64_t together = all < own ? own : all < equal ? all : equal;
    int64_t kept = borrowed + FACTOR * together;
    int64_t promised = 2 * a->quotas->footprints.unused;
    return promised < kept ? promised : kept;
}

static bool api_footprint_borrows_too_much(struct api *a,
                                           const struct quota_account *account,
                                           const struct quota_claim *write)
{
    int64_t borrowed =
        api_footprint_of(a, account, write) - account->limit.bytes;
    if (borrowed <= 0) {
        return false;
    }
    int64_t store = api_footprint_of_store(a) + account->reserved.bytes +
                    account->reserved_key_space;
    /* A prefix that borrows stops well before the others do. */
    int64_t kept = api_footprint_kept(a, borrowed,
                                      api_footprint_churn(a, account, borrowed),
                                      a->quotas->footprints.churn);
    int64_t margin = (int64_t)(a->config.quota_bytes / 16) + borrowed / 8 +
                     kept + write->key_space;
    return !api_footprint_is_lent(a, borrowed, store) ||
           !api_footprint_can_delete(a, store, margin);
}

/* Whether the write could fill the store, which would stop all prefixes. Those
 * that are larger, or need more room for their deletion, stop earlier. */
static bool api_footprint_fills_store(struct api *a,
                                      const struct quota_account *account,
                                      const struct quota_claim *write)
{
    int64_t margin = account->reserved.bytes + account->reserved_key_space +
                     write->worst.bytes +
                     api_footprint_of(a, account, write) / 16;
    int64_t overhead = api_footprint_overhead(account, write);
    overhead =
        overhead < account->limit.bytes ? overhead : account->limit.bytes;
    margin += a->writes->space;
    return !api_footprint_can_delete(a, api_footprint_of_store(a),
                                     margin + overhead / 2);
}

int api_footprint_check(struct api *a, const struct quota_account *account,
                        const struct quota_claim *write)
{
    if (a->config.quota_bytes == 0 || account->limit.bytes == QUOTA_NONE) {
        return 0;
    }
    bool borrows = api_footprint_borrows_too_much(a, account, write);
    struct api_footprints *all = &a->quotas->footprints;
    if (borrows && all->is_estimate) {
        api_footprint_sum(a);
        borrows = api_footprint_borrows_too_much(a, account, write);
    }
    if (!borrows && !api_footprint_fills_store(a, account, write)) {
        int64_t overhead =
            write->worst.keys * QUOTA_REVISION_BYTES + write->key_space;
        all->bytes += write->worst.bytes + overhead;
        all->overhead += overhead;
        if (api_footprint_of(a, account, write) > account->limit.bytes) {
            all->churn += write->worst.bytes + overhead;
        }
        all->is_estimate = true;
        return 0;
    }
    struct buf *text = api_tenant_refusal(a, API_LIMIT_HISTORY);
    if (borrows) {
        buf_append_str(text, "counting old revisions and per-key overhead, ");
        api_tenant_quote(text, account->prefix);
        buf_printf(text,
                   " exceeds its quota of %" PRId64 " bytes, and the store is "
                   "filling up; wait for the next compaction, or delete keys",
                   account->limit.bytes);
    } else {
        buf_append_str(text, "the store is nearly full, so ");
        api_tenant_quote(text, account->prefix);
        buf_append_str(text,
                       " cannot accept puts; delete keys, compact and "
                       "defragment the store, or raise --quota-backend-bytes");
    }
    return API_OVER_LIMIT;
}

int api_footprint_check_leases(struct api *a, struct slice user, int64_t count)
{
    enum {
        LEASE_BYTES = 160, /* the rows of a lease and of its owner */
        FREE_LEASES = 1000,
    };
    if (count < FREE_LEASES || a->config.quota_bytes == 0 ||
        a->book->count == 0) {
        return 0;
    }
    /* Leases also borrow, because no quota counts them. */
    int64_t borrowed = count * (int64_t)(LEASE_BYTES + user.size);
    int64_t store = api_footprint_of_store(a);
    int64_t all = (int64_t)lease_count(a->config.lessor) * LEASE_BYTES;
    int64_t margin = (int64_t)(a->config.quota_bytes / 16) +
                     a->quotas->footprints.overhead / 2 +
                     api_footprint_kept(a, borrowed, borrowed, all);
    store = store > borrowed ? store : borrowed;
    if (api_footprint_is_lent(a, borrowed, store) &&
        api_footprint_can_delete(a, store, margin)) {
        return 0;
    }
    struct buf *text = api_tenant_refusal(a, API_LIMIT_LEASES);
    api_tenant_quote(text, user);
    buf_printf(text,
               " has %" PRId64 " leases, and the store is filling up; revoke "
               "leases, or raise --quota-backend-bytes",
               count);
    return API_OVER_LIMIT;
}

/* The first prefix that a compaction would help; NULL: none. */
static const struct quota_account *api_footprint_find_churn(struct api *a)
{
    const struct quota_book *b = a->book;
    bool is_half_full =
        (uint64_t)api_footprint_of_store(a) >= a->config.quota_bytes / 2;
    for (size_t i = 0; i < b->count; i++) {
        const struct quota_account *account = b->accounts[i];
        int64_t history = api_footprint_history(a, account);
        const struct quota_claim largest = {
            .worst = {a->config.request_bytes_max, 1}};
        if ((is_half_full && history > account->limit.bytes) ||
            (history && api_footprint_borrows_too_much(a, account, &largest))) {
            return account;
        }
    }
    return NULL;
}

void api_footprint_tick(struct api *a, uint64_t now_ms)
{
    api_footprint_sum(a);
    struct api_compactor *compactor = &a->quotas->compactor;
    bool may_compact = a->config.quota_bytes && a->book->count &&
                       now_ms >= compactor->next_ms && api_is_leader(a);
    const struct quota_account *cause =
        may_compact ? api_footprint_find_churn(a) : NULL;
    int64_t revision = api_compactor_due(compactor, now_ms, cause != NULL,
                                         mvcc_revision(*a->mvcc));
    if (revision == 0) {
        return;
    }
    bool is_useful = revision > mvcc_compact_revision(*a->mvcc);
    if (is_useful) {
        uint8_t message[1 + VARINT_SIZE_MAX];
        uint8_t *end =
            proto_u64(message, COMPACTION_REQUEST_REVISION, (uint64_t)revision);
        log_warn(
            "the store is filling up, and old revisions put a prefix over its "
            "quota; compacting all but the last five minutes of history",
            LOG_SLICE("prefix", cause->prefix), LOG_INT("revision", revision));
        api_propose_detached(a, NULL, ENTRY_COMPACTION,
                             slice_of(message, (size_t)(end - message)));
    }
    api_compactor_done(compactor, now_ms, is_useful);
}
