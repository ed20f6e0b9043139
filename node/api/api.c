/* The table of methods, and start and stop of the services. */
#include "api.h"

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
#define API_RPC_CALL(name) SERVED_BY(name, api_call_end), .has_api_call = true
#define API_RPC_AT_ONCE(name) SERVED_BY(name, NULL)
#define API_RPC_SESSION(name) \
    SERVED_BY(name, api_session_end), .has_api_call = true
#define API_RPC_OPEN(name) SERVED_BY(name, api_stream_end)
#define API_RPC_STREAM(name) SERVED_BY(name, api_##name##_end)
#define API_RPC_BIDI(name) \
    API_RPC_STREAM(name), .method.on_half_close = api_##name##_half_close

static const struct api_rpc core_rpcs[] = {RPCS(API_RPC)
                                               RPCS_OF_MEMBERS(API_RPC){0}};

struct api_state {
    struct api core; /* first */
    struct api_tenants tenants;
    struct api_writes writes;
    struct api_passes passes;
    struct api_scheduler scheduler;
    struct api_calls calls;
    struct api_quotas quotas;
    struct api_leases leases;
    struct api_maintenance maintenance;
};

static void api_on_retry(void *ctx)
{
    api_schedule(ctx);
}

struct api *api_new(const struct api_config *config)
{
    struct api_state *all = mem_zalloc(sizeof *all);
    struct api *a = &all->core;
    *a = (struct api){
        .config = *config,
        .mvcc = config->mvcc,
        .db = config->db,
        .auth = apply_auth(config->apply),
        .limits = apply_limits(config->apply),
        .tenants = &all->tenants,
        .writes = &all->writes,
        .passes = &all->passes,
        .scheduler = &all->scheduler,
        .calls = &all->calls,
        .quotas = &all->quotas,
        .leases = &all->leases,
        .maintenance = &all->maintenance,
    };
    a->book = limits_book(a->limits);
    all->writes.api = all->passes.api = all->quotas.api = all->maintenance.api =
        a;
    all->writes.gate.limit = config->write_work_max;
    all->writes.job.run = api_write_run;
    list_init(&a->waits);
    list_init(&a->calls->unary);
    list_init(&a->calls->streams);
    list_init(&a->calls->detached);
    list_init(&a->leases->resets);
    list_init(&a->leases->stalled);
    list_init(&a->leases->unasked);
    list_init(&a->quotas->counting.link);
    buf_init(&a->scratch, APPLY_BODY_BYTES_MAX);
    buf_init(&a->refusal, SIZE_MAX);
    api_queues_init(a);
    api_compactor_init(&a->quotas->compactor, API_COMPACT_PERIODIC,
                       API_HISTORY_KEPT_MS);
    api_encode_ids(a);
    if (config->compact_period_ms) {
        api_compactor_init(&a->maintenance->compactor, API_COMPACT_PERIODIC,
                           (int64_t)config->compact_period_ms);
    } else {
        api_compactor_init(&a->maintenance->compactor, API_COMPACT_REVISION,
                           config->compact_revisions);
    }
    api_add_rpcs(a, core_rpcs, NULL);
    api_tenants_init(a);
    if (config->loop) {
        a->schedule_timer = timer_new(config->loop, api_run_scheduler, a);
        a->scheduler->retry_timer = timer_new(config->loop, api_on_retry, a);
        a->passes->hook.run = api_pass_end;
        loop_add_hook(config->loop, &a->passes->hook);
    }
    return a;
}

void api_set_memory(struct api *a, uint64_t memory_bytes,
                    uint64_t write_work_max)
{
    a->config.memory_bytes = memory_bytes;
    a->config.write_work_max = a->writes->gate.limit = write_work_max;
}

void api_free(struct api *a)
{
    if (a) {
        api_expire_stop(a);
        api_checkpoint_stop(a);
        api_unapplied_forget(a);
        api_auto_compact_stop(a);
        api_propose_detached_stop(a);
        api_quota_stop(a);
        api_queues_release(a);
        api_tenants_release(a);
        if (a->config.loop) {
            list_remove(&a->passes->hook.link);
        }
        timer_free(a->schedule_timer);
        timer_free(a->scheduler->retry_timer);
        free(a->calls->tolerated.list);
        buf_release(&a->scratch);
        buf_release(&a->refusal);
        free(a);
    }
}

void api_store_replaced(struct api *a)
{
    api_encode_ids(a);
    api_follow_rights(a);
    api_tenants_follow_limits(a);
    api_schedule(a);
}

static void end_leaderless(struct api *a)
{
    uint64_t most = API_LEADERLESS_ELECTIONS * a->config.election_timeout_ms;
    if (replica_leaderless_ms(a->config.replica) < most) {
        return;
    }
    list_each(it, next, &a->calls->streams)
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
    api_keepalive_batch(a);
    api_time_to_live_batch(a);
    api_unapplied_trim(a);
    api_auto_compact(a);
    if (now_ms >= a->tenants->sweep_ms) {
        api_reserved_tick(a);
    }
    api_tenants_tick(a, now_ms);
    api_space_tick(a, now_ms);
    api_write_tick(a);
    api_wake_proposals(a);
    watch_tick(a->config.watch, now_ms);
    if (watch_wants_catch_up(a->config.watch)) {
        api_schedule(a);
    }
}

void api_applied(struct api *a)
{
    api_tenants_follow_limits(a);
    api_expire_excuse_step(a, api_pass_renew(a));
    api_space_count(a);
    api_wake_proposals(a);
    if (!list_empty(&a->waits) || watch_wants_catch_up(a->config.watch)) {
        api_schedule(a);
    }
}
