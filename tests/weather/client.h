/* A client of the cluster, and the answers to its calls. */
#ifndef WEATHER_CLIENT_H
#define WEATHER_CLIENT_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/rng.h"
#include "cofre.h"
#include "history.h"

/* Keys are "w/" and a number. */
enum {
    HOT = 8,              /* the first keys, which clients use most */
    KEYS = 150,           /* all keys without a lease, except LAST */
    LEASES = 4000,        /* keys with a lease, numbered from KEYS on */
    LAST = KEYS + LEASES, /* written at the end */
    COUNTER,
};

struct client {
    pthread_t thread;
    unsigned id;
    struct cofre *c;
    struct rng rng;
    uint64_t writes;
    struct calls calls;
    struct events events;
    _Atomic int64_t seen; /* the newest revision that an answer or event had */
    uint64_t failures;
};

uint64_t now_us(void);
void nap(uint64_t ms);
/* The header with the password of the user "app"; NULL: no authentication. */
const char *authorization(void);
bool is_over(void); /* true when the run's time is over */
uint64_t new_value(struct client *k);
bool write_key(struct client *k, uint32_t key, int64_t lease);

/* The threads' functions; `ctx` is the client. */
void *lessee(void *ctx);     /* writes keys with leases */
void *locker(void *ctx);     /* takes the lock and releases it */
void *url_writer(void *ctx); /* swaps keys and increments COUNTER, by URLs */
void *url_locker(void *ctx); /* takes the same lock by its URL */

/* Starts the target of a webhook at an address of this host, and adds the
 * hook. */
void target_begin(struct client *k, const char *address);
/* Waits for the key LAST, at most until the given time. */
struct deliveries target_end(uint64_t until_us);

#endif
