/* The accounts of account.h, each of which exists while it has a holder. */
#include "account.h"

#include <assert.h>
#include <stdlib.h>

#include "memory.h"

struct memory_account {
    struct table_link by_owner;
    struct memory_budget *budget;
    uint32_t holder_count; /* protected by the budget's mutex */
    atomic_int_least64_t bytes[MEMORY_KINDS];
};

static struct memory_account *account_find(const struct memory_budget *b,
                                           uint64_t owner)
{
    struct table_link *found = table_find(&b->accounts, owner);
    return found ? container_of(found, struct memory_account, by_owner) : NULL;
}

static struct memory_account *account_ref(struct memory_budget *b,
                                          uint64_t owner)
{
    pthread_mutex_lock(&b->accounts_mutex);
    struct memory_account *a = account_find(b, owner);
    if (a == NULL) {
        a = mem_zalloc(sizeof *a);
        a->budget = b;
        table_add(&b->accounts, &a->by_owner, owner);
    }
    a->holder_count++;
    pthread_mutex_unlock(&b->accounts_mutex);
    return a;
}

static void account_unref(struct memory_account *a)
{
    struct memory_budget *b = a->budget;
    pthread_mutex_lock(&b->accounts_mutex);
    assert(a->holder_count > 0);
    if (--a->holder_count == 0) {
        for (enum memory_kind kind = 0; kind < MEMORY_KINDS; kind++) {
            assert(a->bytes[kind] == 0);
        }
        table_remove(&b->accounts, &a->by_owner);
        free(a);
    }
    if (b->accounts.count == 0) {
        table_release(&b->accounts);
    }
    pthread_mutex_unlock(&b->accounts_mutex);
}

void account_hold(struct memory_budget *b, struct memory_holder *h,
                  uint64_t owner, enum memory_kind kind, uint64_t bytes)
{
    int64_t more = (int64_t)bytes - (int64_t)h->bytes;
    if (more == 0 || (b == NULL && h->account == NULL)) {
        return;
    }
    struct memory_account *a = h->account ? h->account : account_ref(b, owner);
    int64_t sum = atomic_fetch_add(&a->bytes[kind], more) + more;
    assert(sum >= (int64_t)bytes);
    memory_count(a->budget, kind, more);
    *h = (struct memory_holder){bytes ? a : NULL, bytes};
    if (bytes == 0) {
        account_unref(a);
    }
}

uint64_t account_bytes(struct memory_budget *b, uint64_t owner,
                       enum memory_kind kind)
{
    pthread_mutex_lock(&b->accounts_mutex);
    const struct memory_account *a = account_find(b, owner);
    uint64_t bytes = a ? (uint64_t)a->bytes[kind] : 0;
    pthread_mutex_unlock(&b->accounts_mutex);
    return bytes;
}

static uint64_t account_without(uint64_t sum, const struct account_request *r)
{
    return sum > r->held_bytes ? sum - r->held_bytes : 0;
}

bool account_allows(struct memory_budget *b, const struct account_request *r)
{
    if (b == NULL || b->unit == 0) {
        return true;
    }
    uint64_t total = (uint64_t)b->bytes[r->kind], limit = (uint64_t)b->unit;
    uint64_t own = account_without(account_bytes(b, r->owner, r->kind), r);
    bool is_crowded = total > ADMIT_CROWDED_UNITS * limit;
    limit /= is_crowded ? ADMIT_CROWDED_DIVISOR : 1;
    /* A tenant's large requests must not stop its small ones. */
    limit += r->is_small ? limit / ADMIT_SMALL_EXTRA_DIVISOR : 0;
    enum memory_use use = r->is_lasting ? MEMORY_LASTING
                          : r->is_small ? MEMORY_SMALL_REQUEST
                                        : MEMORY_LARGE_REQUEST;
    /* The large requests of many tenants add up, even within their budgets. */
    bool counts_own = r->is_small || (memory_is_strict(b) && !is_crowded);
    uint64_t used = counts_own ? own : account_without(total, r);
    return memory_allows(b, use, used, own <= limit);
}

bool account_allows_http_output(struct memory_budget *b, uint64_t owner)
{
    int64_t bytes = (int64_t)account_bytes(b, owner, MEMORY_HTTP_OUTPUT);
    pthread_mutex_lock(&b->accounts_mutex);
    uint64_t tenants = b->accounts.count;
    pthread_mutex_unlock(&b->accounts_mutex);
    return b->bytes[MEMORY_HTTP_OUTPUT] <= ADMIT_HTTP_UNREAD_MIN_BYTES ||
           bytes <= memory_headroom(b, tenants);
}
