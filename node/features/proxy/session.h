/*
 * A key attached to a lease that is kept alive. When the lease is lost, the key
 * is put again with a new one. Pure: session_next() returns the next step, and
 * the caller reports its result and time.
 *
 *            granted            put done
 *     NONE ----------> GRANTED ----------> HELD --+
 *      ^                  |                 |  ^  | renewed
 *      +------------------+-----------------+  +--+
 *        lease expired, or does not exist
 *
 * One step at a time. A step that failed is tried again after a pause: that
 * of a grant or a put doubles from SESSION_PAUSE_MS_MIN to _MAX; that of a
 * renewal stays short, since the lease's end bounds it. Between two grants
 * there is at least SESSION_PAUSE_MS_MIN. The TTL is counted from when the
 * grant or renewal was requested, so the lease cannot expire earlier than
 * assumed.
 */
#ifndef PROXY_SESSION_H
#define PROXY_SESSION_H

#include <stdbool.h>
#include <stdint.h>

enum {
    SESSION_PAUSE_MS_MIN = 1000,
    SESSION_PAUSE_MS_MAX = 10000,
    SESSION_RENEW_PAUSE_MS = 500,
    SESSION_TIMEOUT_MS_MIN = 1000, /* timeout of a request */
    SESSION_TIMEOUT_MS_MAX = 5000,
};

enum session_state { SESSION_NONE, SESSION_GRANTED, SESSION_HELD };

enum session_step {
    SESSION_WAIT, /* nothing to do until session_due_ms() */
    /* Grant a lease, then call session_granted() or session_failed(). */
    SESSION_GRANT,
    /* Put the key, then call session_put_done() or session_failed(). */
    SESSION_PUT,
    /* Renew the lease, then call session_renewed() or session_failed(). */
    SESSION_RENEW,
    /* Returned once: the key may be gone; call session_next() again. */
    SESSION_LOST,
};

struct session { /* embedded by the caller, zeroed; read-only for it */
    enum session_state state;
    int64_t lease;   /* 0: none */
    uint64_t ttl_ms; /* from the last grant or renewal */
    /* When the last grant was requested; 0: never. */
    uint64_t granted_ms;
    uint64_t expires_ms;
    uint64_t due_ms;   /* time of the next step */
    uint64_t pause_ms; /* pause after the next failure; 0: the minimum */
    bool is_lost;      /* SESSION_LOST is still to be returned */
};

/* What to do at `now_ms`. */
enum session_step session_next(struct session *s, uint64_t now_ms);
/* When to call session_next() again. */
uint64_t session_due_ms(const struct session *s);
/* Timeout of the step's request in ms. */
uint64_t session_timeout_ms(const struct session *s);

/* `requested_ms`: when the request was sent; `ttl_s`: from the response. An
 * invalid lease (id 0 or no TTL) counts as a failure. */
void session_granted(struct session *s, int64_t lease, int64_t ttl_s,
                     uint64_t requested_ms);
void session_put_done(struct session *s);
/* ttl_s <= 0: the lease does not exist. */
void session_renewed(struct session *s, int64_t ttl_s, uint64_t requested_ms);
/* `is_gone`: the lease does not exist. */
void session_failed(struct session *s, bool is_gone, uint64_t now_ms);

#endif
