/* Private header of lease/: the state, and functions that its files share. */
#ifndef LEASE_INTERNAL_H
#define LEASE_INTERNAL_H

#include "base/idmap.h"
#include "base/table.h"
#include "lease.h"

enum { LEASE_NO_SLOT = -1 };

struct lease {
    int64_t id;
    int64_t ttl_s;
    int64_t remaining_s; /* remaining TTL of the last checkpoint; 0: none */
    uint64_t expiry_ms;  /* only when primary */
    /* lease_expired() returns it then: expiry or retry. When not primary, the
     * expiry before lease_demote(), or 0. */
    uint64_t due_ms;
    ptrdiff_t slot; /* index in the heap, or LEASE_NO_SLOT */
    void *keys;     /* a tree of struct lease_key, for tsearch() */
    size_t key_count;
    uint64_t key_bytes;
};

struct lease_key {
    struct table_link link; /* in lessor.keys */
    struct lease *lease;
    uint32_t size;
    uint8_t data[];
};

/* A binary heap with the smallest due_ms first. */
struct lease_heap {
    struct lease **slots;
    size_t count;
    size_t capacity;
};

struct lessor {
    struct lessor_config config;
    struct idmap leases;    /* id as u64 -> struct lease */
    struct table keys;      /* struct lease_key by key */
    struct lease_heap heap; /* all leases; empty when not primary */
    size_t checkpoint_at;   /* slot where lease_checkpoints_due() continues */
    bool primary;
    uint64_t key_bytes; /* the sum over all leases */
    /* The lease with the most keys, as far as that is known; may be NULL. */
    const struct lease *largest;
    uint64_t grace_ms;
    /* Leases whose TTL ended before this time stay expired if the grace period
     * grows. */
    uint64_t expired_until_ms;
    struct lease_stats stats;
};

/* The remaining TTL of the last checkpoint, or the whole TTL. */
uint64_t lease_logged_ttl_ms(const struct lease *lease);
/* Sets the expiry and updates the heap. */
void lease_set_expiry(struct lessor *l, struct lease *lease,
                      uint64_t expiry_ms);
struct lease *lease_find(const struct lessor *l, int64_t id);

void lease_heap_release(struct lease_heap *h);
void lease_heap_push(struct lease_heap *h, struct lease *lease);
void lease_heap_remove(struct lease_heap *h, struct lease *lease);
/* Restores the heap's order after due_ms of a lease has changed. */
void lease_heap_moved(struct lease_heap *h, struct lease *lease);

/* NULL: the key is not attached to a lease. */
struct lease_key *lease_find_key(const struct lessor *l, struct slice key,
                                 uint64_t hash);
void lease_drop_keys(struct lessor *l, struct lease *lease);
/* Call after removing the largest lease, which had `key_count` keys. */
void lease_replace_largest(struct lessor *l, size_t key_count);

/* ERR_CORRUPT: the row is malformed. */
int lease_row_decode(struct slice row, int64_t *ret_id, int64_t *ret_ttl_s,
                     int64_t *ret_remaining_s);
void lease_row_store(struct lessor *l, const struct lease *lease);
void lease_row_drop(struct lessor *l, int64_t id);

#endif
