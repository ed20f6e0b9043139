/*
 * The memory of each tenant. Every layer derives the same owner from a user
 * name or an IP address with table_hash(). So a request stays in one account
 * while it waits in the gateway, runs as a call, and has its response sent.
 *
 * Any thread may use an account, but only one at a time may use a holder.
 */
#ifndef BASE_ADMISSION_ACCOUNT_H
#define BASE_ADMISSION_ACCOUNT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct memory_budget;

enum memory_kind {
    MEMORY_CONNECTIONS,
    MEMORY_INPUT,   /* requests that are still arriving */
    MEMORY_WAITING, /* complete HTTP bodies, and messages of paused streams */
    MEMORY_CALLS,
    MEMORY_WATCHES,
    MEMORY_READS,         /* unfinished responses, and what their views keep */
    MEMORY_OUTPUT,        /* in one output queue */
    MEMORY_SHARED_OUTPUT, /* see memory_count_shared() */
    MEMORY_STORE,         /* changes that are not flushed */
    /* The part of MEMORY_OUTPUT that has left its call for an HTTP client. */
    MEMORY_HTTP_OUTPUT,
    /* The part of MEMORY_CONNECTIONS whose HTTP requests have no call yet. */
    MEMORY_HTTP_QUEUED,
    MEMORY_KINDS,
};

/* Memory of one kind. It begins as all zeros, and must end with 0 bytes. */
struct memory_holder {
    struct memory_account *account;
    uint64_t bytes;
};

/* Sets the holder's bytes, which cannot fail. A holder keeps its budget and its
 * owner until it has 0 bytes again. */
void account_hold(struct memory_budget *b, struct memory_holder *h,
                  uint64_t owner, enum memory_kind kind, uint64_t bytes);

static inline void account_release(struct memory_holder *h,
                                   enum memory_kind kind)
{
    if (h->account) {
        account_hold(NULL, h, 0, kind, 0);
    }
}

uint64_t account_bytes(struct memory_budget *b, uint64_t owner,
                       enum memory_kind kind);

/* A request of the kind MEMORY_WAITING or MEMORY_CALLS that wants to grow. */
struct account_request {
    uint64_t owner;
    enum memory_kind kind;
    uint64_t held_bytes; /* its part of the account so far */
    bool is_small;
    bool is_lasting;
};
/* Only the other requests count, so that a single one always fits. */
bool account_allows(struct memory_budget *b, const struct account_request *r);

/* While memory is short, a tenant gets further large responses over HTTP only
 * if its unread ones fit into the headroom. If hardly
 * any are unread, waiting would free nothing. */
bool account_allows_http_output(struct memory_budget *b, uint64_t owner);

#endif
