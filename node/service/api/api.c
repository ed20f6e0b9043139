/* The table of methods, and start and stop of the services. */
#include "api.h"

#include <stdlib.h>

#include "internal.h"
#include "proto/proto.h"

/* The columns of proto/rpcs.h. */
#define CALL(name) .on_message = api_##name, .on_end = api_call_end
#define AT_ONCE(name) .on_message = api_##name
#define SESSION(name) .on_message = api_##name, .on_end = api_session_end
#define OPEN(name) .on_message = api_##name, .on_end = api_stream_end
#define STREAM(name) .on_message = api_##name, .on_end = api_##name##_end
#define BIDI(name) STREAM(name), .on_half_close = api_##name##_half_close
#define METHOD(service, method, kind_, needs, does, gateway, node, ...) \
    {.path = RPC_PATH(service, method), .kind = GRPC_##kind_, node},

static const struct grpc_method table[] = {RPCS(METHOD)
                                               RPCS_OF_MEMBERS(METHOD)};

enum { METHOD_COUNT = sizeof table / sizeof *table };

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
    list_init(&a->slices);
    list_init(&a->reads);
    api_turns_init(a);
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
    a->methods = mem_dup(table, sizeof table);
    a->method_count = METHOD_COUNT;
    for (uint32_t i = 0; i < METHOD_COUNT; i++) {
        a->methods[i].user = a;
    }
    api_begin_audit(a);
    api_load_begin(a, table);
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
        api_auto_compact_stop(a);
        api_propose_detached_stop(a);
        api_tenants_release(a);
        if (a->config.loop) {
            list_remove(&a->passes.hook.link);
        }
        timer_free(a->later);
        timer_free(a->room);
        buf_release(&a->scratch);
        free(a->methods);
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
        struct api_wait *w = container_of(it, struct api_wait, link);
        list_remove(it);
        if (!w->poll(w)) {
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
    if (a->config.load) {
        load_tick(a->config.load, now_ms);
    }
    api_quota_tick(a);
    end_leaderless(a);
    api_poll_waits(a);
    api_expire_leases(a);
    api_checkpoint_leases(a);
    api_auto_compact(a);
    api_tenants_tick(a, now_ms);
    watch_tick(a->config.watch, now_ms);
    if (watch_wants_catch_up(a->config.watch)) {
        api_later(a);
    }
}

void api_applied(struct api *a)
{
    api_room_renew(a);
    api_space_count(a);
    if (!list_empty(&a->waits) || watch_wants_catch_up(a->config.watch)) {
        api_later(a);
    }
}
