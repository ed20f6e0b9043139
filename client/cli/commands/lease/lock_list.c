/*
 * cofrectl lock --list: the locks and elections, and who holds each.
 *
 * Their keys are NAME/LEASE, with the id of the lease that they belong to in
 * hexadecimal; the oldest key of a name is the holder's. So they are found by
 * the leases, without reading all keys.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/core/at.h"
#include "cli/core/who.h"
#include "lock_list.h"

struct lock_claim {
    struct slice name, key, value;
    int64_t revision;          /* the key's create_revision */
    struct who_change *caller; /* only for holders */
};

struct lock_table {
    struct cli *x;
    const char *prefix;
    struct lock_claim *list;
    size_t count, capacity;
};

/* The name in NAME/LEASE; no data: it is another key. */
static struct slice lock_name_of(struct slice key, int64_t lease)
{
    char end[24];
    int size = snprintf(end, sizeof end, "/%" PRIx64, (uint64_t)lease);
    struct slice tail = slice_of(end, (size_t)size);
    if (key.size <= tail.size ||
        !slice_eq(slice_from(key, key.size - tail.size), tail)) {
        return (struct slice){NULL, 0};
    }
    return slice_of(key.data, key.size - tail.size);
}

/* A key that was deleted in the meantime, or that the user may not read, is
 * left out. */
static void lock_list_add(struct lock_table *t, struct slice key,
                          struct slice name)
{
    struct arena *a = &t->x->flags.arena;
    struct cofre_reply *reply = NULL;
    if (cofre_get(t->x->client, (struct cofre_bytes){key.data, key.size}, NULL,
                  &reply) != COFRE_OK ||
        cofre_reply_kv_count(reply) == 0) {
        cofre_reply_free(reply);
        return;
    }
    ARRAY_RESERVE(t->list, t->capacity, t->count + 1, 16);
    struct cofre_kv kv = cofre_reply_kv(reply, 0);
    struct slice copy = arena_slice(a, key);
    t->list[t->count++] = (struct lock_claim){
        .name = slice_of(copy.data, name.size),
        .key = copy,
        .value = arena_slice(a, slice_of(kv.value.data, kv.value.size)),
        .revision = kv.create_revision,
    };
    cofre_reply_free(reply);
}

static void lock_list_read_lease(struct lock_table *t, int64_t id)
{
    Pb__LeaseTimeToLiveRequest request = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    request.id = id;
    request.keys = true;
    if (cli_try_call(t->x->client, &request.base, &reply) == COFRE_OK) {
        const Pb__LeaseTimeToLiveResponse *m =
            CLI_MESSAGE(Pb__LeaseTimeToLiveResponse, reply);
        for (size_t i = 0; i < m->n_keys; i++) {
            struct slice key = proto_slice(m->keys[i]);
            struct slice name = lock_name_of(key, id);
            if (name.data && slice_starts(key, slice_str(t->prefix))) {
                lock_list_add(t, key, name);
            }
        }
    }
    cofre_reply_free(reply);
}

static int lock_list_order(const void *a, const void *b)
{
    const struct lock_claim *one = a, *two = b;
    int c = slice_cmp(one->name, two->name);
    return c ? c
             : (one->revision > two->revision) -
                   (one->revision < two->revision);
}

static int lock_list_order_callers(const void *a, const void *b)
{
    const struct who_change *one = a, *two = b;
    return (one->revision > two->revision) - (one->revision < two->revision);
}

static bool lock_list_is_holder(const struct lock_table *t, size_t i)
{
    return i == 0 || !slice_eq(t->list[i].name, t->list[i - 1].name);
}

/* Finds the clients that have created the holders' keys. */
static struct who_change *lock_list_query_callers(struct lock_table *t)
{
    struct who_change *all = mem_alloc((t->count + 1) * sizeof *all);
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) {
        if (lock_list_is_holder(t, i)) {
            all[count++] = (struct who_change){.key = t->list[i].key,
                                               .revision = t->list[i].revision};
        }
    }
    qsort(all, count, sizeof *all, lock_list_order_callers);
    struct who *who = who_new(t->x);
    for (size_t i = 0; i < count; i += WHO_CHANGES_MAX) {
        size_t left = count - i;
        who_query(who, all + i, left < WHO_CHANGES_MAX ? left : WHO_CHANGES_MAX,
                  &t->x->flags.arena);
    }
    who_free(who);
    for (size_t i = 0; i < t->count; i++) {
        const struct who_change key = {.revision = t->list[i].revision};
        t->list[i].caller = lock_list_is_holder(t, i)
                                ? bsearch(&key, all, count, sizeof *all,
                                          lock_list_order_callers)
                                : NULL;
    }
    return all;
}

static void lock_list_print(const struct lock_table *t, size_t i,
                            const struct revision_times *h)
{
    const struct lock_claim *c = &t->list[i];
    struct buf out = BUF_INIT(SIZE_MAX);
    size_t waiting = 0;
    while (i + waiting + 1 < t->count &&
           !lock_list_is_holder(t, i + waiting + 1)) {
        waiting++;
    }
    text_quote(&out, c->name);
    buf_append_str(&out, "  held");
    if (c->caller->user.size) {
        buf_append_str(&out, " by ");
        text_quote(&out, c->caller->user);
    }
    if (c->caller->address.size) {
        buf_append_str(&out, " from ");
        buf_append_slice(&out, c->caller->address);
    }
    size_t before = out.size;
    buf_append_str(&out, " since ");
    size_t start = out.size;
    at_time_text(h, c->revision, &out);
    out.size = out.size > start ? out.size : before;
    if (c->value.size) {
        buf_append_str(&out, " with the value ");
        text_quote(&out, c->value);
    }
    buf_append_str(&out, "; lease ");
    buf_append_slice(&out, slice_from(c->key, c->name.size + 1));
    if (waiting) {
        buf_printf(&out, "; %zu waiting", waiting);
    }
    buf_append_byte(&out, '\n');
    cli_print_buf(&out);
}

void cli_lock_list(struct cli *x, const char *prefix)
{
    struct lock_table t = {.x = x, .prefix = prefix};
    Pb__LeaseLeasesRequest request = PB__LEASE_LEASES_REQUEST__INIT;
    struct revision_times h;
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const Pb__LeaseLeasesResponse *m =
        CLI_MESSAGE(Pb__LeaseLeasesResponse, reply);
    for (size_t i = 0; i < m->n_leases; i++) {
        lock_list_read_lease(&t, m->leases[i]->id);
    }
    cofre_reply_free(reply);
    if (t.count == 0) {
        puts("no lock is held");
        return;
    }
    qsort(t.list, t.count, sizeof *t.list, lock_list_order);
    struct who_change *callers = lock_list_query_callers(&t);
    at_query_history(x, &h);
    for (size_t i = 0; i < t.count; i++) {
        if (lock_list_is_holder(&t, i)) {
            lock_list_print(&t, i, &h);
        }
    }
    times_release(&h.times);
    free(callers);
    free(t.list);
}
