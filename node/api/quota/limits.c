/* cofre.Limits: sets and lists the limits of tenants. */
#include <stdlib.h>

#include "base/array.h"
#include "internal.h"

enum {
    FULLEST_MAX = 100,
    ROW_BYTES = 256, /* the memory and the work for listing a quota or a user */
};

/* ---- Set ---- */

struct limits_set_call {
    struct api_call base;
    struct slice message;
};

static void api_limits_applied(struct api_call *c)
{
    if (c->out.err == ERR_NOT_FOUND) {
        api_fail(c->call, API_NO_SUCH_LIMIT);
    } else if (c->out.err == ERR_TOO_LARGE) {
        api_fail(c->call, API_TOO_MANY_LIMITS);
    } else if (c->out.err) {
        api_fail(c->call, c->out.err);
    } else {
        api_respond_applied(c);
    }
}

/* Proposes once all members are known to be able to apply the entry. */
static bool api_limits_try_set(struct api_call *c)
{
    struct limits_set_call *s = container_of(c, struct limits_set_call, base);
    struct api *a = s->base.api;
    const struct api_callbacks *callbacks = &a->config.callbacks;
    struct buf why = BUF_INIT(SIZE_MAX);
    int err = callbacks->check_limits
                  ? callbacks->check_limits(callbacks->ctx, &why)
                  : 0;
    if (err == ERR_AGAIN &&
        api_now_ms(a) < s->base.began_ms + a->config.request_timeout_ms) {
        return false;
    }
    if (err == 0) {
        api_propose(&s->base, ENTRY_LIMITS_SET, s->message, api_limits_applied);
    } else if (err == ERR_AGAIN) {
        api_fail(s->base.call, API_TIMEOUT);
    } else {
        grpc_finish(s->base.call, GRPC_FAILED_PRECONDITION, buf_text(&why));
    }
    buf_release(&why);
    return true;
}

void api_limits_set(struct grpc_call *call, struct slice message)
{
    const Pblim__SetRequest *r =
        grpc_unpack(call, &pblim__set_request__descriptor, message);
    if (r == NULL) {
        return;
    }
    /* A later version may know more limits, which must not be dropped. */
    const char *fault =
        r->base.n_unknown_fields
            ? "the request contains a field that this member does not recognize"
            : limits_check(r);
    if (fault) {
        grpc_finish(call, GRPC_INVALID_ARGUMENT,
                    arena_printf(grpc_call_arena(call), "cofre: %s", fault));
        return;
    }
    struct limits_set_call *s = api_call_new_sized(call, sizeof *s);
    s->base.handles_apply_errors = true;
    s->message = grpc_call_keep_message(call);
    api_call_poll(&s->base, api_limits_try_set);
}

/* ---- List ---- */

struct limits_list_call {
    struct api_call base;
    uint32_t fullest;
    Pblim__User **users; /* on the heap */
    size_t user_count, user_capacity;
};

static Pblim__Quota *api_limits_new_quota(struct arena *arena, int64_t bytes,
                                          int64_t keys)
{
    Pblim__Quota *q = arena_alloc(arena, sizeof *q);
    pblim__quota__init(q);
    q->max_bytes = bytes == QUOTA_NONE ? 0 : bytes;
    q->max_keys = keys == QUOTA_NONE ? 0 : keys;
    return q;
}

static void api_limits_list_quotas(const struct limits_list_call *l,
                                   const struct auth_caller *caller,
                                   Pblim__ListResponse *r)
{
    const struct api *a = l->base.api;
    const struct quota_book *b = a->book;
    struct arena *arena = grpc_call_arena(l->base.call);
    struct quota_account **list =
        arena_alloc(arena, (b->count + 1) * sizeof(struct quota_account *));
    size_t count = 0;
    for (size_t i = 0; i < b->count; i++) {
        list[count] = b->accounts[i];
        count += api_space_is_visible(a, caller, b->accounts[i]);
    }
    r->n_quotas =
        l->fullest ? quota_select_fullest(list, count, l->fullest) : count;
    r->quotas = arena_alloc(arena, (r->n_quotas + 1) * sizeof *r->quotas);
    for (size_t i = 0; i < r->n_quotas; i++) {
        const struct quota_account *account = list[i];
        Pblim__Quota *q = api_limits_new_quota(arena, account->limit.bytes,
                                               account->limit.keys);
        q->prefix = proto_binary(account->prefix);
        q->bytes = account->used.bytes;
        q->keys = account->used.keys;
        q->history_bytes =
            quota_history_bytes(account, mvcc_compact_revision(*a->mvcc));
        q->growth_bytes = quota_growth_bytes(b, account);
        q->is_of_role = limits_is_of_role(account);
        q->is_counting = !account->is_counted;
        r->quotas[i] = q;
    }
}

static struct api_delays api_limits_delays(const struct api *a,
                                           struct slice name, bool is_user)
{
    struct api_delays delays = {0};
    API_CALL_HOOKS(a, get_delays, (struct api_tenant_name){name, is_user},
                   &delays);
    return delays;
}

static void api_limits_add_user(struct limits_list_call *l, struct slice name,
                                bool is_user)
{
    const struct api *a = l->base.api;
    const struct api_tenant *t = api_tenant_find(a, name, is_user);
    const struct limit_user *known = limits_of_user(a->limits, name);
    struct limit_numbers n = api_tenant_limits(a, name, is_user);
    const struct api_delays delays = api_limits_delays(a, name, is_user);
    if (l->fullest && !delays.is_recent) {
        return;
    }
    Pblim__User *u = arena_alloc(grpc_call_arena(l->base.call), sizeof *u);
    pblim__user__init(u);
    u->name = proto_binary(name);
    u->share_percent = n.share_percent;
    u->share_weight = n.share_weight;
    u->max_watches = n.watches;
    u->max_connections = n.connections;
    u->max_leases = n.leases;
    u->leases = known ? known->lease_count : 0;
    if (t) {
        u->watches = t->watch_count;
        u->connections = atomic_load(&t->refs) - 1;
    }
    u->waiting = delays.waiting_count;
    u->delayed = (int64_t)delays.delayed_count;
    ARRAY_RESERVE(l->users, l->user_capacity, l->user_count + 1, 16);
    l->users[l->user_count++] = u;
}

static void api_limits_add_known(void *ctx, const struct limit_user *u)
{
    struct limits_list_call *l = ctx;
    api_limits_add_user(l, u->name, auth_is_on(l->base.api->auth));
}

static int api_limits_by_name(const void *a, const void *b)
{
    return slice_cmp(proto_slice((*(Pblim__User *const *)a)->name),
                     proto_slice((*(Pblim__User *const *)b)->name));
}

/* Adds users with limits or leases, connected users, and delayed addresses. */
static void api_limits_add_all_users(struct limits_list_call *l)
{
    const struct api *a = l->base.api;
    limits_each_user(a->limits, api_limits_add_known, l);
    list_each(it, next, &a->tenants->all)
    {
        const struct api_tenant *t =
            container_of(it, struct api_tenant, in_all);
        if ((t->is_user ||
             api_limits_delays(a, t->name, false).delayed_count) &&
            limits_of_user(a->limits, t->name) == NULL) {
            api_limits_add_user(l, t->name, t->is_user);
        }
    }
    if (l->user_count) {
        qsort(l->users, l->user_count, sizeof *l->users, api_limits_by_name);
    }
}

static void api_limits_answer(struct api_call *c)
{
    struct limits_list_call *l = container_of(c, struct limits_list_call, base);
    struct api *a = c->api;
    Pb__ResponseHeader header;
    Pblim__ListResponse r = PBLIM__LIST_RESPONSE__INIT;
    struct auth_caller caller;
    int err = api_get_caller(a, c->call, &caller);
    err = err ? err : api_check_auth_revision(a, &caller);
    if (err) {
        api_fail(c->call, err);
        return;
    }
    uint64_t bytes = ROW_BYTES * (a->book->count + a->tenants->by_name.count);
    if (!api_call_reserve_response(c, bytes, api_limits_answer)) {
        return;
    }
    if (auth_check_admin(a->auth, &caller) == 0) {
        const struct limit_numbers *roles = limits_of_roles(a->limits);
        r.each_role = roles ? api_limits_new_quota(grpc_call_arena(c->call),
                                                   roles->bytes, roles->keys)
                            : NULL;
        api_limits_add_all_users(l);
    } else if (caller.user.size) {
        api_limits_add_user(l, caller.user, true);
    }
    api_limits_list_quotas(l, &caller, &r);
    api_header_pb(a, mvcc_revision(*a->mvcc), &header);
    r.header = &header;
    r.users = l->users;
    r.n_users = l->user_count;
    r.revision = limits_revision(a->limits);
    api_reply(c->call, &r.base);
    free(r.users);
}

void api_limits_list(struct grpc_call *call, struct slice message)
{
    const Pblim__ListRequest *r =
        grpc_unpack(call, &pblim__list_request__descriptor, message);
    if (r == NULL) {
        return;
    }
    struct limits_list_call *l = api_call_new_sized(call, sizeof *l);
    l->fullest = r->fullest < FULLEST_MAX ? r->fullest : FULLEST_MAX;
    if (r->serializable && l->base.api->has_joined) {
        api_call_take_turn(&l->base, api_limits_answer);
    } else {
        api_read(&l->base, api_limits_answer);
    }
}

/* ---- for metrics and reports ---- */

/* Any user can ask for a report, so the quotas are scanned only once a pass. */
void api_get_limit_stats(struct api *a, struct api_limit_stats *ret)
{
    struct api_limit_stats *s = &a->quotas->stats;
    if (a->passes->count >= a->quotas->next_stats_pass) {
        a->quotas->next_stats_pass = a->passes->count + 1;
        *s = (struct api_limit_stats){0};
        for (size_t i = 0; i < a->book->count; i++) {
            double fullness = quota_fullness(a->book->accounts[i]);
            s->nearly_full_count += fullness >= QUOTA_WARNING_PERCENT / 100.0;
            s->fullest = fullness > s->fullest ? fullness : s->fullest;
        }
    }
    *ret = *s;
    ret->pass_work_max = a->passes->work_max;
    memcpy(ret->refused_counts, a->refused_counts, sizeof ret->refused_counts);
}
