/* Prefetches pages of the store, see look_ahead.c. Loop thread only. */
#ifndef SERVER_LOOK_AHEAD_H
#define SERVER_LOOK_AHEAD_H

#include "base/arena.h"
#include "base/buf.h"
#include "mvcc/mvcc.h"
#include "raft/raft.h"

struct node;

/* At most this many of the pool's four threads prefetch. */
enum { NODE_PREFETCHERS = 3 };

struct node_look_ahead {
    uint32_t left_ticks;       /* 0: inactive */
    uint32_t next;             /* prefetcher, modulo their number */
    uint64_t page_faults;      /* major ones, at the last tick */
    uint64_t pool_page_faults; /* those on the pool's threads */
    struct node_prefetcher {
        struct node *node;
        bool is_busy;
        /* Keys, each after its size as a varint. */
        struct buf queued;
        struct buf keys; /* the pool's thread reads these keys */
        struct arena arena;
        struct mvcc_view *view;
        uint64_t page_faults;
    } prefetchers[NODE_PREFETCHERS];
};

void node_look_ahead_new(struct node *n);
void node_look_ahead_tick(struct node *n);
/* Reads ahead the keys of entries that are being written to the log. */
void node_look_ahead(struct node *n, const struct raft_ready *ready);

#endif
