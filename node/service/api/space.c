/*
 * Checks the quotas of prefixes before a write is proposed, and reserves its
 * worst case until it is applied.
 *
 * Far from the limits, a put counts as a new key. Near one, the old values are
 * looked up, so that a write which does not grow is always accepted. Each
 * branch of a Txn has to fit, since it is not known yet which one will run.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/text.h"
#include "internal.h"

enum {
    /* Deletions of a Txn, and keys in them, that count against its puts. */
    CREDITED_RANGES_MAX = 128,
    CREDITED_KEYS_MAX = 1000,
};

/* ---- the growth by one branch ---- */

struct space_plan {
    struct api *api;
    bool is_exact;            /* old values are looked up */
    struct api_growth *items; /* one for each account in which a key is put */
    size_t count, capacity;
    uint32_t credited_keys;
    int64_t
        pending_size; /* no pending write of the tenant has a larger value */
    /* The branch deletes all keys from this one on; no data: it does not. As in
     * etcd, only such a deletion may overlap a put. */
    struct slice cleared;
    int err;
};

static struct space_plan api_space_new_plan(const struct api_call *c)
{
    const struct api_tenant *t = api_tenant_of(c->api, c->call);
    return (struct space_plan){
        .api = c->api, .pending_size = t ? (int64_t)t->writes.largest : 0};
}

static void api_space_sum(struct quota_size *sum, struct quota_size more)
{
    sum->bytes += more.bytes;
    sum->keys += more.keys;
}

/* A deletion only counts in accounts in which the branch puts. */
static void api_space_add(struct space_plan *p, struct quota_account *account,
                          struct quota_claim claim, bool is_put)
{
    for (; account; account = account->parent) {
        size_t at = 0;
        while (at < p->count && p->items[at].account != account) {
            at++;
        }
        if (at == p->count && is_put) {
            ARRAY_RESERVE(p->items, p->capacity, p->count + 1, 4);
            p->items[p->count++] = (struct api_growth){.account = account};
        }
        if (at < p->count) {
            struct quota_claim *sum = &p->items[at].claim;
            api_space_sum(&sum->net, claim.net);
            api_space_sum(&sum->growth, claim.growth);
            api_space_sum(&sum->worst, claim.worst);
        }
    }
}

/* `is_certain`: the put is executed if its branch is, so it may also free
 * space. */
static void api_space_add_put(struct space_plan *p, struct slice key,
                              size_t value_size, bool keeps_value,
                              bool is_certain)
{
    struct quota_account *account = quota_find(p->api->tenants.book, key);
    int64_t old_size = QUOTA_NO_VALUE;
    bool is_cleared = p->cleared.data && slice_cmp(key, p->cleared) >= 0;
    if (account && (p->is_exact || keeps_value) && !is_cleared) {
        int err = mvcc_value_size(*p->api->mvcc, key, &old_size);
        p->err = err && err != ERR_KEY_NOT_FOUND ? err : p->err;
    }
    struct quota_claim claim = {0};
    if (!keeps_value || is_cleared) {
        struct quota_size size =
            quota_growth_of(key, old_size, (int64_t)value_size);
        claim.growth = size.bytes > 0 ? size : claim.growth;
        claim.net = is_certain ? size : claim.growth;
        claim.worst = quota_growth_of(key, QUOTA_NO_VALUE, (int64_t)value_size);
    } else {
        /* The value is stored again, which adds to the history. */
        claim.worst.bytes =
            (int64_t)key.size +
            (old_size > p->pending_size ? old_size : p->pending_size);
    }
    api_space_add(p, account, claim, true);
}

static void api_space_add_puts(struct space_plan *p, Pb__RequestOp *const *ops,
                               size_t count, bool is_certain)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == PB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            const Pb__PutRequest *put = ops[i]->request_put;
            api_space_add_put(p, proto_slice(put->key), put->value.len,
                              put->ignore_value, is_certain);
        } else if (ops[i]->request_case ==
                   PB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            const Pb__TxnRequest *txn = ops[i]->request_txn;
            api_space_add_puts(p, txn->success, txn->n_success, false);
            api_space_add_puts(p, txn->failure, txn->n_failure, false);
        }
    }
}

static bool api_space_credit_key(void *ctx, const struct mvcc_kv *kv)
{
    struct space_plan *p = ctx;
    const struct quota_claim claim = {
        .net =
            quota_growth_of(kv->key, (int64_t)kv->value.size, QUOTA_NO_VALUE)};
    api_space_add(p, quota_find(p->api->tenants.book, kv->key), claim, false);
    return ++p->credited_keys < CREDITED_KEYS_MAX;
}

static bool api_space_has_open_end(const Pb__DeleteRangeRequest *d)
{
    return d->range_end.len == 1 && d->range_end.data[0] == 0;
}

static void api_space_find_cleared(struct space_plan *p,
                                   Pb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Pb__DeleteRangeRequest *d = ops[i]->request_delete_range;
        if (ops[i]->request_case ==
                PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE &&
            api_space_has_open_end(d) &&
            (p->cleared.data == NULL ||
             slice_cmp(proto_slice(d->key), p->cleared) < 0)) {
            p->cleared = proto_slice(d->key);
        }
    }
}

/* Whether all keys of the first deletion are before those of the second. */
static bool api_space_is_before(const Pb__DeleteRangeRequest *first,
                                const Pb__DeleteRangeRequest *second)
{
    struct slice end = proto_slice(first->range_end);
    struct slice key = proto_slice(second->key);
    if (end.size == 0) {
        return slice_cmp(proto_slice(first->key), key) < 0;
    }
    return !api_space_has_open_end(first) && slice_cmp(end, key) <= 0;
}

/* Deletions may overlap, and each key frees its space only once. */
static void api_space_add_deletions(struct space_plan *p,
                                    Pb__RequestOp *const *ops, size_t count)
{
    const Pb__DeleteRangeRequest *credited[CREDITED_RANGES_MAX];
    size_t known = 0;
    for (size_t i = 0; i < count && known < CREDITED_RANGES_MAX &&
                       p->credited_keys < CREDITED_KEYS_MAX;
         i++) {
        if (ops[i]->request_case !=
            PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            continue;
        }
        const Pb__DeleteRangeRequest *d = ops[i]->request_delete_range;
        size_t k = 0;
        while (k < known && (api_space_is_before(d, credited[k]) ||
                             api_space_is_before(credited[k], d))) {
            k++;
        }
        if (k == known) {
            const struct mvcc_range range = {.key = proto_slice(d->key),
                                             .end = proto_slice(d->range_end)};
            int err = mvcc_range(*p->api->mvcc, &range, api_space_credit_key, p,
                                 NULL);
            p->err = err ? err : p->err;
            credited[known++] = d;
        }
    }
}

/* Makes the plan of a branch, exactly if it comes near a limit. */
static void api_space_plan(struct space_plan *p, Pb__RequestOp *const *ops,
                           size_t count)
{
    api_space_add_puts(p, ops, count, true);
    for (size_t i = 0; i < p->count && !p->is_exact; i++) {
        p->is_exact =
            !quota_has_room(p->items[i].account, p->items[i].claim.worst);
    }
    if (p->is_exact) {
        p->count = 0;
        api_space_find_cleared(p, ops, count);
        api_space_add_puts(p, ops, count, true);
        api_space_add_deletions(p, ops, count);
    }
}

/* ---- refusals ---- */

bool api_space_is_visible(const struct api *a, const struct auth_caller *who,
                          const struct quota_account *account)
{
    uint8_t bytes[LIMIT_NAME_SIZE_MAX];
    struct slice key = account->prefix, end = auth_prefix_end(key, bytes);
    return auth_check_keys(a->tenants.auth, who, AUTH_READ, key, end) == 0 ||
           auth_check_keys(a->tenants.auth, who, AUTH_WRITE, key, end) == 0;
}

/* The use of a prefix that also has the keys of others is left out. */
static int api_space_refuse(struct api *a, const struct auth_caller *who,
                            const struct api_growth *g, bool is_of_bytes)
{
    const struct quota_account *account = g->account;
    struct buf *text =
        api_tenant_refusal(a, is_of_bytes ? API_LIMIT_BYTES : API_LIMIT_KEYS);
    int64_t limit = is_of_bytes ? account->limit.bytes : account->limit.keys;
    int64_t used = is_of_bytes ? account->used.bytes + account->reserved.bytes
                               : account->used.keys + account->reserved.keys;
    buf_append_str(text, PROTO_QUOTA_TEXT);
    api_tenant_quote(text, account->prefix);
    buf_printf(text, " is exceeded: its limit is %" PRId64 " %s", limit,
               is_of_bytes ? "bytes" : "keys");
    if (api_space_is_visible(a, who, account)) {
        buf_printf(text, ", %" PRId64 " are used", used);
    }
    int64_t added = is_of_bytes ? g->claim.net.bytes : g->claim.net.keys;
    if (added > 0) {
        buf_printf(text, ", and the write adds %" PRId64, added);
    } else {
        buf_append_str(text, ", and concurrent writes may need the space that "
                             "this one frees; try again");
    }
    return API_OVER_LIMIT;
}

static int api_space_check(struct api *a, const struct auth_caller *who,
                           const struct api_growth *g)
{
    enum quota_verdict verdict = quota_check(g->account, &g->claim);
    if (verdict != QUOTA_FITS) {
        return api_space_refuse(a, who, g, verdict == QUOTA_OVER_BYTES);
    }
    return api_footprint_check(a, g->account, g->claim.worst);
}

/* ---- reservations ---- */

static void api_space_reserve(struct api_reserved *r, struct api_growth g)
{
    quota_reserve(g.account, &g.claim);
    if (r->count == 0) {
        r->first = g;
    } else {
        r->others = mem_realloc(r->others, r->count * sizeof g);
        r->others[r->count - 1] = g;
    }
    r->count++;
}

void api_space_release(struct api_reserved *r)
{
    if (r->count) {
        quota_release(r->first.account, &r->first.claim);
    }
    if (r->count > 1) {
        for (uint32_t i = 0; i < r->count - 1; i++) {
            quota_release(r->others[i].account, &r->others[i].claim);
        }
        free(r->others);
        r->others = NULL;
    }
    r->count = 0;
}

/* Checks all plans, then reserves them, and frees their items. */
static int api_space_commit(struct api_call *c, const struct auth_caller *who,
                            struct space_plan *plans, size_t count)
{
    int err = 0;
    for (size_t k = 0; k < count; k++) {
        err = err ? err : plans[k].err;
        for (size_t i = 0; i < plans[k].count && err == 0; i++) {
            err = api_space_check(c->api, who, &plans[k].items[i]);
        }
    }
    for (size_t k = 0; k < count; k++) {
        for (size_t i = 0; i < plans[k].count && err == 0; i++) {
            api_space_reserve(&c->reserved, plans[k].items[i]);
        }
        free(plans[k].items);
    }
    return err;
}

static struct auth_caller api_space_caller(const struct api_call *c)
{
    uint64_t revision = api_auth_revision(c->api);
    const struct api_tenant *t =
        revision ? api_tenant_of(c->api, c->call) : NULL;
    return t && t->is_user ? (struct auth_caller){t->name, revision}
                           : (struct auth_caller){0};
}

/* A write without permission is refused when it is applied. Here and for a Txn
 * it must neither learn a use, nor reserve the space of another tenant. */
int api_space_reserve_put(struct api_call *c, const struct proto_put *put)
{
    struct api *a = c->api;
    struct quota_account *account = quota_find(a->tenants.book, put->key);
    if (account == NULL) {
        return 0;
    }
    struct auth_caller who = {0};
    if (auth_is_on(a->tenants.auth)) {
        who = api_space_caller(c);
        if (auth_check_keys(a->tenants.auth, &who, AUTH_WRITE, put->key,
                            (struct slice){NULL, 0}) != 0) {
            return 0;
        }
    }
    const struct quota_size size = {(int64_t)(put->key.size + put->value.size),
                                    1};
    if (account->parent == NULL && quota_has_room(account, size) &&
        !put->ignore_value) {
        int err = api_footprint_check(a, account, size);
        if (err == 0) {
            api_space_reserve(&c->reserved,
                              (struct api_growth){account, {size, size, size}});
        }
        return err;
    }
    struct space_plan plan = api_space_new_plan(c);
    for (; account; account = account->parent) {
        plan.is_exact |= !quota_has_room(account, size);
    }
    api_space_add_put(&plan, put->key, put->value.size, put->ignore_value,
                      true);
    return api_space_commit(c, &who, &plan, 1);
}

int api_space_reserve_txn(struct api_call *c, const Pb__TxnRequest *txn)
{
    struct space_plan plans[] = {api_space_new_plan(c), api_space_new_plan(c)};
    struct auth_caller who = api_space_caller(c);
    if (apply_check_txn_keys(c->api->config.apply, &who, txn) != 0) {
        return 0;
    }
    api_space_plan(&plans[0], txn->success, txn->n_success);
    api_space_plan(&plans[1], txn->failure, txn->n_failure);
    return api_space_commit(c, &who, plans, 2);
}

/* ---- the first count ---- */

/* After an error the next tick tries again; the store reports its damage
 * itself. The result of a long count is stored at once. */
static bool api_space_count_slice(struct api_wait *w)
{
    struct api *a = container_of(w, struct api, counting);
    bool more;
    int err = limits_count_slice(a->tenants.limits, &more);
    if (err == 0 && !more && a->is_count_long) {
        mvcc_flush(*a->mvcc, NULL, NULL);
    }
    a->is_count_long = more;
    return err || !more;
}

void api_space_count(struct api *a)
{
    if (!list_empty(&a->tenants.book->counting) &&
        list_empty(&a->counting.link)) {
        api_run_in_slices(a, &a->counting, api_space_count_slice);
    }
}

void api_space_tick(struct api *a, uint64_t now_ms)
{
    api_space_count(a);
    quota_tick(a->tenants.book, now_ms);
    api_footprint_compact(a, now_ms);
}
