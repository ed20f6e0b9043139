/* Holds a lock until a signal arrives; used by lock and elect. */
#ifndef CLIENT_CLI_SESSION_H
#define CLIENT_CLI_SESSION_H

#include <cofre_recipes.h>
#include <uv.h>

#include "cli/cli.h"

/* Zeroed by the caller. Must not move, because the event loop points to it. */
struct cli_session {
    /* Set by the caller: the lock is given up if another client still holds it
     * after `wait_ms`. */
    bool is_limited;
    uint64_t wait_ms;
    bool is_late;       /* `wait_ms` has passed */
    bool is_unanswered; /* --command-timeout has elapsed, too */
    struct timer *deadline;
    struct cli *x;
    struct cofre_lock *lock;
    const char *why;         /* error with which the lock was lost */
    const char *key;         /* the key that holds the lock */
    int64_t header_revision; /* store revision when the lock was acquired */
    bool is_interrupted;     /* by SIGINT or SIGTERM */
    uv_signal_t signals[2];
};

/* Acquires the lock; *ret_reply contains its key. Exits the process on failure
 * or after a signal. */
void cli_session_take(struct cli_session *s, struct cli *x, const char *name,
                      int64_t ttl_s, const char *value,
                      struct cofre_reply **ret_reply);
/* Returns NULL while the lock is held, or the reason why it was lost. The
 * result changes only while the client's loop runs, and a change stops the
 * loop. */
const char *cli_session_check(const struct cli_session *s);
/* Holds the lock until a signal arrives (returns NULL) or the lock is lost
 * (returns the reason). */
const char *cli_session_hold(struct cli_session *s);
/* Releases the lock and closes the client. */
void cli_session_end(struct cli_session *s);

#endif
