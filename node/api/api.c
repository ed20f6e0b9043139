/* The table of methods, and start and stop of the services. */
#include "api.h"

#include <assert.h>
#include <stdlib.h>

#include "internal.h"
#include "proto/election.pb-c.h"
#include "proto/limits.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/users.pb-c.h"

/* The column `node` of proto/rpcs.h. */
#define SERVED_BY(name, end) \
    .method.on_message = api_##name, .method.on_end = end
#define API_RPC_CALL(name) SERVED_BY(name, api_call_end)
#define API_RPC_AT_ONCE(name) SERVED_BY(name, NULL)
#define API_RPC_SESSION(name) SERVED_BY(name, api_session_end)
#define API_RPC_OPEN(name) SERVED_BY(name, api_stream_end)
#define API_RPC_STREAM(name) SERVED_BY(name, api_##name##_end)
#define API_RPC_BIDI(name) \
    API_RPC_STREAM(name), .method.on_half_close = api_##name##_half_close

static const struct api_rpc core_rpcs[] = {RPCS(API_RPC)
                                               RPCS_OF_MEMBERS(API_RPC){0}};

void api_add_rpcs(struct api *a, const struct api_rpc *rpcs, void *state)
{
    for (; rpcs->name; rpcs++) {
        uint32_t i = a->method_count++;
        assert(i < API_RPCS_MAX);
        a->methods[i] = rpcs->method;
        a->methods[i].user = a;
        a->rpcs[i] = rpcs;
        a->rpc_states[i] = state;
    }
}

const struct api_rpc *api_rpc_at(const struct api *a, uint32_t index)
{
    return index < a->method_count ? a->rpcs[index] : NULL;
}

uint32_t api_rpc_index(const struct grpc_call *call)
{
    return (uint32_t)(grpc_call_method(call) - api_of(call)->methods);
}

void *api_rpc_state(const struct grpc_call *call)
{
    return api_of(call)->rpc_states[api_rpc_index(call)];
}

static void encode_ids(struct api *a)
{
    uint8_t *end = proto_u64(a->ids, RESPONSE_HEADER_CLUSTER_ID,
                             a->config.members->cluster_id);
    end = proto_u64(end, RESPONSE_HEADER_MEMBER_ID, a->config.member_id);
    a->ids_size = (size_t)(end - a->ids);
}

static void api_on_room(void *ctx)
{
    api_later(ctx);
}

struct api *api_new(const struct api_config *config)
{
    struct api *a = mem_zalloc(sizeof *a);
    a->config = *config;
    a->mvcc = config->mvcc;
    a->db = config->db;
    list_init(&a->streams);
    list_init(&a->waits);
    fair_queue_init(&a->slices, QUEUE_SLICE);
    fair_queue_init(&a->offloads, QUEUE_SLICE);
    for (enum queue_kind kind = 0; kind < QUEUE_INPUT; kind++) {
        fair_queue_init(&a->queues[kind], kind);
    }
    list_init(&a->detached);
    list_init(&a->resets);
    list_init(&a->calls);
    buf_init(&a->scratch, APPLY_BODY_BYTES_MAX);
    encode_ids(a);
    if (config->compact_period_ms) {
        api_compactor_init(&a->compactor, API_COMPACT_PERIODIC,
                           (int64_t)config->compact_period_ms);
    } else {
        api_compactor_init(&a->compactor, API_COMPACT_REVISION,
                           config->compact_revisions);
    }
    api_add_rpcs(a, core_rpcs, NULL);
    api_tenants_init(a);
    if (config->loop) {
        a->later = timer_new(config->loop, api_later_fire, a);
        a->room = timer_new(config->loop, api_on_room, a);
        a->passes.hook.run = api_room_end_pass;
        loop_add_hook(config->loop, &a->passes.hook);
    }
    return a;
}

void api_free(struct api *a)
{
    if (a) {
        api_expire_stop(a);
        api_checkpoint_stop(a);
        api_unapplied_forget(a);
        api_auto_compact_stop(a);
        api_propose_detached_stop(a);
        fair_queue_release(&a->slices);
        fair_queue_release(&a->offloads);
        for (enum queue_kind kind = 0; kind < QUEUE_INPUT; kind++) {
            fair_queue_release(&a->queues[kind]);
        }
        api_tenants_release(a);
        if (a->config.loop) {
            list_remove(&a->passes.hook.link);
        }
        timer_free(a->later);
        timer_free(a->room);
        buf_release(&a->scratch);
        free(a);
    }
}

uint64_t api_refused_count(const struct api *a)
{
    return a->refused_count;
}

void api_store_replaced(struct api *a)
{
    encode_ids(a);
    api_follow_rights(a);
    api_tenants_follow_limits(a);
    api_later(a);
}

void api_set_joined(struct api *a)
{
    a->has_joined = true;
}

const struct grpc_method *api_methods(struct api *a, uint32_t *ret_count)
{
    *ret_count = a->method_count;
    return a->methods;
}

/* Polls each wait once. Waits that stay, or that a poll adds, are polled the
 * next time. */
void api_poll_waits(struct api *a)
{
    struct list now;
    list_init(&now);
    while (!list_empty(&a->waits)) {
        struct list *it = a->waits.next;
        list_remove(it);
        list_append(&now, it);
    }
    while (!list_empty(&now)) {
        struct list *it = now.next;
        struct waiter *w = container_of(it, struct waiter, link);
        list_remove(it);
        if (!w->run(w)) {
            list_append(&a->waits, it);
        }
    }
}

static void end_leaderless(struct api *a)
{
    uint64_t most = API_LEADERLESS_ELECTIONS * a->config.election_timeout_ms;
    if (replica_leaderless_ms(a->config.replica) < most) {
        return;
    }
    list_each(it, next, &a->streams)
    {
        struct api_stream *s = container_of(it, struct api_stream, link);
        if (s->has_leader) {
            s->has_leader = false;
            api_fail(s->call, API_NO_LEADER);
        }
    }
}

void api_tick(struct api *a, uint64_t now_ms)
{
    a->tick_ms = now_ms;
    api_quota_tick(a);
    end_leaderless(a);
    api_poll_waits(a);
    api_expire_adjust_grace(a);
    api_expire_leases(a);
    api_checkpoint_leases(a);
    api_unapplied_trim(a);
    api_auto_compact(a);
    api_tenants_tick(a, now_ms);
    api_turns_wake_proposals(a);
    watch_tick(a->config.watch, now_ms);
    if (watch_wants_catch_up(a->config.watch)) {
        api_later(a);
    }
}

void api_applied(struct api *a)
{
    api_tenants_follow_limits(a);
    api_room_renew(a);
    api_space_count(a);
    api_turns_wake_proposals(a);
    if (!list_empty(&a->waits) || watch_wants_catch_up(a->config.watch)) {
        api_later(a);
    }
}
