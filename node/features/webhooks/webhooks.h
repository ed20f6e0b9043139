/*
 * Webhooks: the leader posts each change under a prefix to a URL, at least
 * once, and in order of revisions.
 *
 *   watch hub --> hook --> POST --> delivered revision --> store
 *
 * hookdef/hookdef.h describes how hooks are stored.
 *
 * Pure, except that it reads mvcc. Loop thread only. Memory: a hook holds the
 * changes of one response of the watch hub and one body; while a target is slow
 * or fails, the watch hub reads the rest from the history later.
 */
#ifndef WEBHOOKS_WEBHOOKS_H
#define WEBHOOKS_WEBHOOKS_H

#include <stdbool.h>
#include <stdint.h>

#include "hookdef/hookdef.h"

struct hook;
struct hooks;
struct mvcc;
struct watch_hub;

enum {
    /* Limit of a body, until the target shows that it needs a lower one. A
     * larger value has a body of its own. */
    HOOKS_BODY_BYTES = 256 << 10,
    HOOKS_HEADERS_MAX = HOOKS_OWN_HEADERS_MAX + 6,
    HOOKS_RETRY_MS_MIN = 1000, /* doubled after each failure */
    HOOKS_RETRY_MS_MAX = 60000,
    HOOKS_RETRY_AFTER_MS_MAX = 3600 * 1000, /* limit of a target's own wish */
    HOOKS_SAVE_MS = 5000,                   /* between two writes of progress */
    HOOKS_SAVE_STATE_MS = 1000, /* the same when failures begin or end */
};

struct hooks_post {
    const char *url;
    const char *headers[HOOKS_HEADERS_MAX]; /* "Name: value" ..., NULL */
    struct slice body; /* valid until hooks_posted() or `cancel` */
};

/* Outcome of a POST. */
struct hooks_result {
    int status;              /* HTTP status; 0: there was no response */
    const char *cause;       /* if `status` is 0: the reason */
    bool is_unsent;          /* there was no connection */
    const char *location;    /* header Location; "": none */
    uint64_t retry_after_ms; /* header Retry-After; 0: none */
};

struct hooks_callbacks {
    /* Sends a POST; reports the result with hooks_posted(), but not from
     * inside. */
    void (*post)(void *ctx, struct hook *hook, const struct hooks_post *post);
    /* The result is not needed any more. */
    void (*cancel)(void *ctx, struct hook *hook);
    /* Proposes an encoded TxnRequest. It may be lost. */
    void (*save)(void *ctx, struct slice txn);
    /* The secret in this role, valid during the call that asks. False: there is
     * none. */
    bool (*secret)(void *ctx, struct slice role, struct slice *ret_secret);
    /* Distinguishes a revision from the same one after a restore; 0: unknown.
     */
    uint32_t (*mark)(void *ctx, int64_t revision);
    /* Requests a call of hooks_run() soon, but not from inside. */
    void (*wake)(void *ctx);
    /* Requests watch_catch_up() soon. */
    void (*catch_up)(void *ctx);
    /* For the log: the first failure, and with `error` NULL the first success
     * after failures. */
    void (*report)(void *ctx, const char *name, const char *error);
    /* For the log: the target has accepted a change only without its value. */
    void (*report_omitted)(void *ctx, const char *name, int64_t revision);
    void *ctx;
};

struct hooks *hooks_new(struct watch_hub *watch,
                        const struct hooks_callbacks *callbacks);
void hooks_free(struct hooks *all); /* NULL is fine */

/* Does what is due. To be called regularly, and after `wake`. `store` is NULL
 * while this member does not lead; then all hooks are stopped. `unix_s` is the
 * real time. */
void hooks_run(struct hooks *all, struct mvcc *store, uint64_t now_ms,
               int64_t unix_s);
void hooks_posted(struct hook *hook, const struct hooks_result *result);

struct hooks_stats {
    const char *name;
    /* Revisions of the store since the last delivered one. */
    int64_t behind;
    uint64_t posts;    /* successful ones since this member became leader */
    uint64_t failures; /* likewise */
    bool is_failing;
};
void hooks_each(struct hooks *all,
                void (*visit)(void *ctx, const struct hooks_stats *stats),
                void *ctx);

#endif
