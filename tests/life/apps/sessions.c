/*
 * Leases that are renewed as etcd's Go client does it. A lease must exist until
 * a TTL after its last successful renewal was sent, and must expire soon after
 * it is abandoned.
 */
#include <sys/param.h>

#include "apps.h"

enum {
    TTL_S_MIN = 2,
    TTL_S_MAX = 20,
    /* With this TTL, a renewal is in time on the slowest tolerated link. */
    SAFE_TTL_S = 10,
    EXPIRY_MS = 10 * SECOND,
    POLL_MS = 500,
};

static struct session *sessions;

struct session *session_new(void)
{
    struct session s = {.renewed_ms = world.now_ms};
    int64_t ttl_s = TTL_S_MIN + (int64_t)life_pick(TTL_S_MAX - TTL_S_MIN + 1);
    app->next.is_read = true;
    const Pb__LeaseGrantResponse *r =
        CALL(Lease, LeaseGrant, pb__lease_grant, .ttl = ttl_s);
    if (r == NULL) {
        return NULL;
    }
    REQUIRE(r->ttl >= ttl_s);
    life_trace("%s has lease %" PRIx64 " for %" PRId64 " s", app->name, r->id,
               r->ttl);
    s.lease = r->id;
    s.ttl_s = r->ttl;
    s.older = sessions;
    return sessions = mem_dup(&s, sizeof s);
}

static uint64_t session_ttl_ms(const struct session *s)
{
    return (uint64_t)s->ttl_s * SECOND;
}

bool session_is_valid(const struct session *s)
{
    return s && !s->is_revoked &&
           world.now_ms < s->renewed_ms + session_ttl_ms(s);
}

void session_end(struct session *s)
{
    life_trace("%s abandons lease %" PRIx64, app->name, s->lease);
    s->abandoned_ms = world.now_ms;
    if (life_chance(40)) {
        s->is_revoked = app->next.is_read = true;
        app->next.errors = PROTO_LEASE_NOT_FOUND_TEXT;
        CALL(Lease, LeaseRevoke, pb__lease_revoke, .id = s->lease);
    }
}

void session_check_ttl(const struct session *s)
{
    app->next.is_read = true;
    const Pb__LeaseTimeToLiveResponse *r =
        CALL(Lease, LeaseTimeToLive, pb__lease_time_to_live, .id = s->lease,
             .keys = life_chance(50));
    REQUIRE(r == NULL || !session_is_valid(s) ||
            (r->ttl >= 0 && r->grantedttl == s->ttl_s));
}

void sessions_check(const struct node *n)
{
    uint64_t serving_ms = liveness_serving_ms(NULL);
    for (const struct session *s = sessions; s; s = s->older) {
        bool exists = lease_exists(n->store.lessor, s->lease);
        if (!exists && session_is_valid(s)) {
            life_fail("lease %" PRIx64 " has expired early", s->lease);
        }
        if (exists && s->abandoned_ms && serving_ms < world.now_ms &&
            MAX(s->abandoned_ms, serving_ms) + session_ttl_ms(s) + EXPIRY_MS <
                world.now_ms) {
            life_fail("the abandoned lease %" PRIx64 " does not expire",
                      s->lease);
        }
    }
}

/* Keeps one session alive through one member. */
static void sessions_renew(void *state)
{
    struct session *s = *(struct session **)state;
    struct stream *st = session_is_valid(s) && !s->abandoned_ms
                            ? client_open(RPC_PATH(Lease, LeaseKeepAlive))
                            : NULL;
    if (st == NULL) {
        return;
    }
    st->needs_leader = true;
    while (!s->abandoned_ms && !workload.is_leaving) {
        uint64_t sent_ms = world.now_ms;
        SEND(st, pb__lease_keep_alive_request, false, .id = s->lease);
        const Pb__LeaseKeepAliveResponse *r =
            RECEIVE(st, pb__lease_keep_alive_response, sent_ms + CALL_MS);
        if (r == NULL) {
            client_give_up(st, st->opened_ms, NULL);
            return;
        }
        liveness_check_deadline(st, sent_ms);
        REQUIRE(r->id == s->lease);
        if (r->ttl <= 0) {
            bool was_served =
                s->renewed_ms >=
                MAX(st->opened_ms, liveness_serving_ms(st->process));
            REQUIRE(!session_is_valid(s));
            REQUIRE(s->is_revoked || s->ttl_s < SAFE_TTL_S || !was_served);
            break;
        }
        s->renewed_ms = sent_ms;
        uint64_t next_ms = world.now_ms + session_ttl_ms(s) / 3;
        while (world.now_ms < next_ms && !s->abandoned_ms && !st->has_ended &&
               !workload.is_leaving) {
            app_sleep(POLL_MS);
        }
    }
    stream_close(st);
}

void sessions_keep_alive(struct session **current)
{
    app_start("renewer", "light", POLL_MS, sessions_renew, current);
}
