/* Keeps the accounts equal to the rules and the roles, and their use equal to
 * the store. */
#include "internal.h"

enum { COUNT_SLICE_KEYS = 1000 };

_Static_assert((int)MVCC_NO_VALUE == QUOTA_NO_VALUE, "sizes are passed on");

struct quota_book *limits_book(struct limits *l)
{
    return &l->book;
}

bool limits_is_of_role(const struct quota_account *a)
{
    return a->origins == LIMIT_BY_ROLE;
}

/* ---- which accounts exist ---- */

/* A number of the prefix's own quota replaces that of each role. False: the
 * account was removed. */
static bool limit_update_account(struct limits *l, struct quota_account *a)
{
    const struct limit_rule *rule = limit_rule_find(&l->prefixes, a->prefix);
    struct limit_numbers own = {0}, role = {0};
    a->origins = (a->origins & LIMIT_BY_ROLE) | (rule ? LIMIT_BY_PREFIX : 0);
    if (a->origins == 0) {
        limit_stage(l, LIMIT_ROW_USE, a->prefix, (struct slice){NULL, 0});
        quota_remove(&l->book, a);
        return false;
    }
    own = rule ? rule->of.numbers : own;
    role = a->origins & LIMIT_BY_ROLE ? l->roles : role;
    a->limit.bytes = own.bytes    ? own.bytes
                     : role.bytes ? role.bytes
                                  : QUOTA_NONE;
    a->limit.keys = own.keys ? own.keys : role.keys ? role.keys : QUOTA_NONE;
    return true;
}

void limit_update_prefix(struct limits *l, struct slice prefix)
{
    limit_update_account(l, quota_add(&l->book, prefix));
}

static void limit_add_role_prefix(void *ctx, struct slice prefix)
{
    struct limits *l = ctx;
    if (prefix.size <= LIMIT_NAME_SIZE_MAX) {
        quota_add(&l->book, prefix)->origins |= LIMIT_BY_ROLE;
    }
}

void limit_update_roles(struct limits *l)
{
    struct quota_book *b = &l->book;
    for (size_t i = 0; i < b->count; i++) {
        b->accounts[i]->origins &= ~(uint32_t)LIMIT_BY_ROLE;
    }
    if (l->has_roles) {
        auth_each_writable_prefix(l->auth, limit_add_role_prefix, l);
    }
    for (size_t i = b->count; i-- > 0;) {
        limit_update_account(l, b->accounts[i]);
    }
}

void limits_follow_roles(struct limits *l)
{
    if (l->has_roles) {
        limit_update_roles(l);
        limit_observe(l);
    }
}

/* ---- the observer of the store ---- */

static void *limit_find_account(void *ctx, struct slice key)
{
    const struct limits *l = ctx;
    return quota_find(&l->book, key);
}

static void limit_on_change(void *ctx, void *account, struct slice key,
                            int64_t old_size, int64_t new_size)
{
    struct limits *l = ctx;
    const struct quota_change change = {key, old_size, new_size,
                                        mvcc_revision(l->mvcc) + 1,
                                        mvcc_compact_revision(l->mvcc)};
    quota_change(&l->book, account, &change);
}

/* The rows are committed with the delta, so they describe the stored keys. */
static void limit_on_flush(void *ctx)
{
    struct limits *l = ctx;
    list_each(it, next, &l->book.changed)
    {
        const struct quota_account *a =
            container_of(it, struct quota_account, in_changed);
        uint8_t row[QUOTA_ROW_SIZE_MAX];
        size_t size = quota_encode(a, row);
        limit_stage(l, LIMIT_ROW_USE, a->prefix,
                    slice_of(a->is_counted ? row : NULL, size));
        list_remove(it);
    }
    limit_stage_number(l, LIMIT_ROW_USE_REVISION,
                       (uint64_t)mvcc_revision(l->mvcc));
}

void limit_observe(struct limits *l)
{
    const struct mvcc_observer observer = {limit_find_account, limit_on_change,
                                           limit_on_flush, l};
    mvcc_observe(l->mvcc, l->book.count ? &observer : NULL);
}

/* ---- the first count ---- */

struct limit_count {
    struct mvcc *mvcc;
    struct quota_account *account;
    uint32_t keys_left;
    bool is_cut; /* the slice has ended before the prefix has */
};

static bool limit_count_key(void *ctx, const struct mvcc_kv *kv)
{
    struct limit_count *c = ctx;
    quota_count_key(c->account, kv->key, kv->value.size);
    c->is_cut =
        --c->keys_left == 0 || mvcc_time_slice_is_over(c->mvcc, kv->value.size);
    return !c->is_cut;
}

int limits_count_slice(struct limits *l, bool *ret_more)
{
    struct limit_count c = {.mvcc = l->mvcc, .keys_left = COUNT_SLICE_KEYS};
    struct buf from = BUF_INIT(SIZE_MAX);
    uint8_t end[LIMIT_NAME_SIZE_MAX];
    int err = 0;
    mvcc_time_slice_begin(l->mvcc);
    while (err == 0 && !c.is_cut && !list_empty(&l->book.counting)) {
        c.account = container_of(l->book.counting.next, struct quota_account,
                                 in_counting);
        from.size = 0;
        buf_append_slice(&from, buf_slice(&c.account->uncounted));
        const struct mvcc_range range = {
            .key = buf_slice(&from),
            .end = auth_prefix_end(c.account->prefix, end),
            .sizes_only = true};
        err = mvcc_range(l->mvcc, &range, limit_count_key, &c, NULL);
        if (err == 0 && !c.is_cut) {
            quota_count_end(&l->book, c.account);
            c.is_cut = --c.keys_left == 0;
        }
    }
    buf_release(&from);
    *ret_more = !list_empty(&l->book.counting);
    return err;
}
