/* Decides when to grant, put and renew, see session.h. */
#include "session.h"

#include <assert.h>

/* Longer TTLs are cut, so that ms do not overflow. */
enum { TTL_S_MAX = 1000000000 };

static void set_lease_time(struct session *s, int64_t ttl_s,
                           uint64_t requested_ms)
{
    ttl_s = ttl_s < TTL_S_MAX ? ttl_s : TTL_S_MAX;
    s->ttl_ms = (uint64_t)ttl_s * 1000;
    s->expires_ms = requested_ms + s->ttl_ms;
}

/* Returns to SESSION_NONE. */
static void proxy_session_lose(struct session *s)
{
    s->is_lost = s->state == SESSION_HELD;
    s->state = SESSION_NONE;
    s->lease = 0;
    s->due_ms = s->granted_ms + SESSION_PAUSE_MS_MIN;
}

enum session_step session_next(struct session *s, uint64_t now_ms)
{
    if (s->state != SESSION_NONE && now_ms >= s->expires_ms) {
        proxy_session_lose(s);
    }
    if (s->is_lost) {
        s->is_lost = false;
        return SESSION_LOST;
    }
    if (now_ms < s->due_ms) {
        return SESSION_WAIT;
    }
    return s->state == SESSION_NONE      ? SESSION_GRANT
           : s->state == SESSION_GRANTED ? SESSION_PUT
                                         : SESSION_RENEW;
}

uint64_t session_due_ms(const struct session *s)
{
    bool ends_first = s->state != SESSION_NONE && s->expires_ms < s->due_ms;
    return ends_first ? s->expires_ms : s->due_ms;
}

uint64_t session_timeout_ms(const struct session *s)
{
    uint64_t ms =
        s->state == SESSION_NONE ? SESSION_TIMEOUT_MS_MAX : s->ttl_ms / 3;
    return ms < SESSION_TIMEOUT_MS_MIN   ? SESSION_TIMEOUT_MS_MIN
           : ms > SESSION_TIMEOUT_MS_MAX ? SESSION_TIMEOUT_MS_MAX
                                         : ms;
}

void session_granted(struct session *s, int64_t lease, int64_t ttl_s,
                     uint64_t requested_ms)
{
    assert(s->state == SESSION_NONE);
    s->granted_ms = requested_ms;
    if (lease == 0 || ttl_s <= 0) {
        session_failed(s, false, requested_ms);
        return;
    }
    s->state = SESSION_GRANTED;
    s->lease = lease;
    s->due_ms = requested_ms;
    set_lease_time(s, ttl_s, requested_ms);
}

void session_put_done(struct session *s)
{
    assert(s->state == SESSION_GRANTED);
    s->state = SESSION_HELD;
    s->pause_ms = 0;
    s->due_ms = s->expires_ms - s->ttl_ms + s->ttl_ms / 3;
}

void session_renewed(struct session *s, int64_t ttl_s, uint64_t requested_ms)
{
    assert(s->state == SESSION_HELD);
    if (ttl_s <= 0) {
        proxy_session_lose(s);
        return;
    }
    set_lease_time(s, ttl_s, requested_ms);
    s->due_ms = requested_ms + s->ttl_ms / 3;
}

void session_failed(struct session *s, bool is_gone, uint64_t now_ms)
{
    if (s->state == SESSION_HELD) {
        s->due_ms = now_ms + SESSION_RENEW_PAUSE_MS;
    } else {
        s->pause_ms = s->pause_ms ? 2 * s->pause_ms : SESSION_PAUSE_MS_MIN;
        if (s->pause_ms > SESSION_PAUSE_MS_MAX) {
            s->pause_ms = SESSION_PAUSE_MS_MAX;
        }
        s->due_ms = now_ms + s->pause_ms;
    }
    if (is_gone && s->state != SESSION_NONE) {
        uint64_t due_ms = s->due_ms;
        proxy_session_lose(s);
        s->due_ms = s->due_ms > due_ms ? s->due_ms : due_ms;
    }
}
