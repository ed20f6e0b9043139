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
#include "base/minmax.h"
#include "base/text.h"
#include "internal.h"

enum {
    /* Deletions of a Txn, and keys in them, that count against its puts. */
    CREDITED_RANGES_MAX = 128,
    CREDITED_KEYS_MAX = 1000,
};

/* ---- the growth by a write ---- */

/* The claims of one branch of a Txn. */
struct space_branch {
    struct api_growth *items; /* one for each account that it changes */
    size_t count, capacity;
    /* The branch, or one around it, deletes all keys from this one on; no data:
     * it does not. As in etcd, only such a deletion may overlap a put. */
    struct slice cleared;
};

struct space_plan {
    struct api *api;
    bool is_exact; /* old values are looked up */
    int64_t
        pending_size; /* no pending write of the tenant has a larger value */
    struct space_branch *branch; /* the one that is being added up */
    /* Deletions that may run together with that branch. Each key frees its
     * space only once. */
    const Pb__DeleteRangeRequest **deletions;
    size_t deletion_count;
    uint32_t credited_keys;
    int err;
};

static struct space_plan api_space_new_plan(const struct api_call *c,
                                            struct space_branch *branch)
{
    const struct api_tenant *t = api_tenant_of(c->api, c->call);
    return (struct space_plan){.api = c->api,
                               .pending_size =
                                   t ? (int64_t)t->writes.largest : 0,
                               .branch = branch};
}

/* Adds an empty claim if the branch has none for the account. */
static struct quota_claim *api_space_claim_of(struct space_branch *b,
                                              struct quota_account *account)
{
    size_t at = 0;
    while (at < b->count && b->items[at].account != account) {
        at++;
    }
    if (at == b->count) {
        ARRAY_RESERVE(b->items, b->capacity, b->count + 1, 4);
        b->items[b->count++] = (struct api_growth){.account = account};
    }
    return &b->items[at].claim;
}

static int64_t api_space_sum(int64_t a, int64_t b)
{
    return a + b;
}

static void api_space_combine(struct quota_claim *to,
                              const struct quota_claim *c,
                              int64_t (*op)(int64_t, int64_t))
{
    to->net.bytes = op(to->net.bytes, c->net.bytes);
    to->net.keys = op(to->net.keys, c->net.keys);
    to->growth.bytes = op(to->growth.bytes, c->growth.bytes);
    to->growth.keys = op(to->growth.keys, c->growth.keys);
    to->worst.bytes = op(to->worst.bytes, c->worst.bytes);
    to->worst.keys = op(to->worst.keys, c->worst.keys);
    to->key_space = op(to->key_space, c->key_space);
}

static void api_space_add(struct space_plan *p, struct quota_account *account,
                          struct quota_claim claim)
{
    for (; account; account = account->parent) {
        api_space_combine(api_space_claim_of(p->branch, account), &claim,
                          api_space_sum);
    }
}

/* A nested put frees no space, because a later nested Txn may delete its key.
 */
static void api_space_add_put(struct space_plan *p, struct slice key,
                              size_t value_size, bool keeps_value,
                              bool is_nested)
{
    struct quota_account *account = quota_find(p->api->book, key);
    int64_t old_size = QUOTA_NO_VALUE;
    struct slice cleared = p->branch->cleared;
    bool is_cleared = cleared.data && slice_cmp(key, cleared) >= 0;
    if (account && (p->is_exact || keeps_value) && !is_cleared) {
        int err = mvcc_value_size(*p->api->mvcc, key, &old_size);
        p->err = err && err != ERR_KEY_NOT_FOUND ? err : p->err;
    }
    struct quota_claim claim = {.key_space = quota_key_space(key.size)};
    if (!keeps_value || is_cleared) {
        claim.net = quota_growth_of(key, old_size, (int64_t)value_size);
        claim.growth = claim.net.bytes > 0 ? claim.net : claim.growth;
        claim.net = is_nested ? claim.growth : claim.net;
        claim.worst = quota_growth_of(key, QUOTA_NO_VALUE, (int64_t)value_size);
    } else {
        /* The value is stored again, which adds to the history. */
        claim.worst.bytes =
            (int64_t)key.size + max_i64(old_size, p->pending_size);
    }
    api_space_add(p, account, claim);
}

static bool api_space_has_open_end(const Pb__DeleteRangeRequest *d)
{
    return d->range_end.len == 1 && d->range_end.data[0] == 0;
}

static bool api_space_deletes(const Pb__DeleteRangeRequest *d, struct slice key)
{
    int order = slice_cmp(key, proto_slice(d->key));
    return d->range_end.len == 0
               ? order == 0
               : order >= 0 && (api_space_has_open_end(d) ||
                                slice_cmp(key, proto_slice(d->range_end)) < 0);
}

static bool api_space_credit_key(void *ctx, const struct mvcc_kv *kv)
{
    struct space_plan *p = ctx;
    size_t at = 0;
    while (at < p->deletion_count &&
           !api_space_deletes(p->deletions[at], kv->key)) {
        at++;
    }
    if (at == p->deletion_count) {
        int64_t size;
        int err = mvcc_value_size(*p->api->mvcc, kv->key, &size);
        if (err) {
            p->err = err;
            return false;
        }
        const struct quota_claim claim = {
            .net = quota_growth_of(kv->key, size, QUOTA_NO_VALUE)};
        api_space_add(p, quota_find(p->api->book, kv->key), claim);
    }
    return ++p->credited_keys < CREDITED_KEYS_MAX;
}

/* A nested deletion with an open end frees nothing, because it may overlap a
 * put outside of its branch that has counted on the same key. */
static void api_space_add_deletion(struct space_plan *p,
                                   const Pb__DeleteRangeRequest *d,
                                   bool is_nested)
{
    const struct mvcc_range range = {.key = proto_slice(d->key),
                                     .end = proto_slice(d->range_end),
                                     .keys_only = true};
    struct slice *cleared = &p->branch->cleared;
    if (api_space_has_open_end(d) && is_nested) {
        return;
    }
    if (api_space_has_open_end(d) &&
        (cleared->data == NULL || slice_cmp(range.key, *cleared) < 0)) {
        *cleared = range.key;
    }
    if (p->deletion_count < CREDITED_RANGES_MAX &&
        p->credited_keys < CREDITED_KEYS_MAX) {
        int err =
            mvcc_range(*p->api->mvcc, &range, api_space_credit_key, p, NULL);
        p->err = err ? err : p->err;
        p->deletions[p->deletion_count++] = d;
    }
}

static void api_space_add_txn(struct space_plan *p, const Pb__TxnRequest *txn,
                              bool is_nested);

static void api_space_add_ops(struct space_plan *p, Pb__RequestOp *const *ops,
                              size_t count, bool is_nested)
{
    for (size_t i = 0; i < count && p->is_exact; i++) {
        if (ops[i]->request_case ==
            PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            api_space_add_deletion(p, ops[i]->request_delete_range, is_nested);
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == PB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            const Pb__PutRequest *put = ops[i]->request_put;
            api_space_add_put(p, proto_slice(put->key), put->value.len,
                              put->ignore_value, is_nested);
        } else if (ops[i]->request_case ==
                   PB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            api_space_add_txn(p, ops[i]->request_txn, true);
        }
    }
}

/* Adds the larger claims of the two branches. */
static void api_space_add_txn(struct space_plan *p, const Pb__TxnRequest *txn,
                              bool is_nested)
{
    struct space_branch *outer = p->branch;
    struct space_branch first = {.cleared = outer->cleared}, second = first;
    p->branch = &first;
    api_space_add_ops(p, txn->success, txn->n_success, is_nested);
    if (!is_nested) { /* nothing else runs together with the second branch */
        p->deletion_count = p->credited_keys = 0;
    }
    p->branch = &second;
    api_space_add_ops(p, txn->failure, txn->n_failure, is_nested);
    for (size_t i = 0; i < second.count; i++) {
        api_space_claim_of(&first, second.items[i].account);
    }
    for (size_t i = 0; i < first.count; i++) {
        struct api_growth *g = &first.items[i];
        const struct quota_claim *other =
            api_space_claim_of(&second, g->account);
        /* A whole branch without puts always fits. */
        if (!is_nested && g->claim.key_space == 0) {
            g->claim = *other;
        } else if (is_nested || other->key_space) {
            api_space_combine(&g->claim, other, max_i64);
        }
        api_space_combine(api_space_claim_of(outer, g->account), &g->claim,
                          api_space_sum);
    }
    p->branch = outer;
    free(first.items);
    free(second.items);
}

/* ---- rejections ---- */

bool api_space_is_visible(const struct api *a, const struct auth_caller *caller,
                          const struct quota_account *account)
{
    uint8_t bytes[LIMIT_NAME_SIZE_MAX];
    struct slice key = account->prefix, end = auth_prefix_end(key, bytes);
    return auth_check_keys(a->auth, caller, AUTH_READ, key, end) == 0 ||
           auth_check_keys(a->auth, caller, AUTH_WRITE, key, end) == 0;
}

/* The use of a prefix that also has the keys of others is left out. */
static int api_space_refuse(struct api *a, const struct auth_caller *caller,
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
    if (api_space_is_visible(a, caller, account)) {
        buf_printf(text, ", %" PRId64 " are in use", used);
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

static int api_space_check(struct api *a, const struct auth_caller *caller,
                           const struct api_growth *g)
{
    enum quota_verdict verdict = quota_check(g->account, &g->claim);
    if (verdict != QUOTA_FITS) {
        return api_space_refuse(a, caller, g, verdict == QUOTA_OVER_BYTES);
    }
    return api_footprint_check(a, g->account, &g->claim);
}

/* ---- reservations ---- */

static void api_space_reserve(struct api_call *c, struct api_growth g)
{
    struct api_reserved *r = &c->reserved;
    quota_reserve(g.account, &g.claim);
    if (g.account->parent == NULL) {
        int64_t space = g.claim.worst.bytes + g.claim.key_space +
                        g.claim.worst.keys * QUOTA_REVISION_BYTES;
        r->space += space;
        c->api->writes->space += space;
    }
    if (r->count == 0) {
        r->first = g;
    } else {
        r->others = mem_realloc(r->others, r->count * sizeof g);
        r->others[r->count - 1] = g;
    }
    r->count++;
}

/* Checks the accounts in which the write puts, reserves their claims, and frees
 * the plan. */
static int api_space_commit(struct api_call *c,
                            const struct auth_caller *caller,
                            const struct space_plan *plan)
{
    struct api_growth *items = plan->branch->items;
    int err = plan->err;
    for (size_t i = 0; i < plan->branch->count && err == 0; i++) {
        err = items[i].claim.key_space
                  ? api_space_check(c->api, caller, &items[i])
                  : 0;
    }
    for (size_t i = 0; i < plan->branch->count && err == 0; i++) {
        if (items[i].claim.key_space) {
            api_space_reserve(c, items[i]);
        }
    }
    free(items);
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

/* A write without permission is rejected when it is applied. Here and for a Txn
 * it must neither learn a use, nor reserve the space of another tenant. */
int api_space_reserve_put(struct api_call *c, const struct proto_put *put)
{
    struct api *a = c->api;
    struct quota_account *account = quota_find(a->book, put->key);
    if (account == NULL) {
        return 0;
    }
    struct auth_caller caller = {0};
    if (auth_is_on(a->auth)) {
        caller = api_space_caller(c);
        if (auth_check_keys(a->auth, &caller, AUTH_WRITE, put->key,
                            (struct slice){NULL, 0}) != 0) {
            return 0;
        }
    }
    const struct quota_size size = {(int64_t)(put->key.size + put->value.size),
                                    1};
    if (account->parent == NULL && quota_has_room(account, size) &&
        !put->ignore_value) {
        const struct api_growth g = {
            account, {size, size, size, quota_key_space(put->key.size)}};
        int err = api_footprint_check(a, account, &g.claim);
        if (err == 0) {
            api_space_reserve(c, g);
        }
        return err;
    }
    struct space_branch claims = {0};
    struct space_plan plan = api_space_new_plan(c, &claims);
    for (; account; account = account->parent) {
        plan.is_exact |= !quota_has_room(account, size);
    }
    api_space_add_put(&plan, put->key, put->value.size, put->ignore_value,
                      false);
    return api_space_commit(c, &caller, &plan);
}

int api_space_reserve_txn(struct api_call *c, const Pb__TxnRequest *txn)
{
    struct auth_caller caller = api_space_caller(c);
    if (apply_check_txn_keys(c->api->config.apply, &caller, txn) != 0) {
        return 0;
    }
    const Pb__DeleteRangeRequest *deletions[CREDITED_RANGES_MAX];
    struct space_branch claims = {0};
    struct space_plan plan = api_space_new_plan(c, &claims);
    api_space_add_txn(&plan, txn, false);
    for (size_t i = 0; i < claims.count; i++) {
        plan.is_exact |= !quota_has_room(claims.items[i].account,
                                         claims.items[i].claim.worst);
    }
    if (plan.is_exact) {
        claims.count = 0;
        plan.deletions = deletions;
        api_space_add_txn(&plan, txn, false);
    }
    return api_space_commit(c, &caller, &plan);
}

/* ---- the first count ---- */

/* After an error the next tick tries again; the store reports its damage
 * itself. The result of a long count is stored immediately. */
static bool api_space_count_slice(struct waiter *w)
{
    struct api *a = container_of(w, struct api_quotas, counting)->api;
    bool more;
    int err = limits_count_slice(a->limits, &more);
    if (err == 0 && !more && a->quotas->is_count_long) {
        mvcc_flush(*a->mvcc, NULL, NULL);
    }
    a->quotas->is_count_long = more;
    return err || !more;
}

void api_space_count(struct api *a)
{
    if (!list_empty(&a->book->counting) &&
        list_empty(&a->quotas->counting.link)) {
        api_run_in_slices(a, &a->quotas->counting, api_space_count_slice);
    }
}

void api_space_tick(struct api *a, uint64_t now_ms)
{
    api_space_count(a);
    quota_tick(a->book, now_ms);
    api_footprint_tick(a, now_ms);
}
