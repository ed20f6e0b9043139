/*
 * The work of a follower that may wait: it stores joined change files, removes
 * the replaced ones, and checks that the repository is complete. The follower
 * only queues it, so that a slow repository cannot delay the next changes. One
 * other thread may call housekeeping_wait() and housekeeping_run().
 */
#ifndef CLIENT_BACKUP_HOUSEKEEPING_H
#define CLIENT_BACKUP_HOUSEKEEPING_H

#include <pthread.h>

#include "repository.h"

enum { HOUSEKEEPING_JOINS_MAX = 4 };

struct change_file_list {
    struct change_file *all;
    size_t count, room;
};
void change_file_list_add(struct change_file_list *list,
                          const struct change_file *file);

struct housekeeping_join {
    struct change_file whole;
    struct buf bytes;
    struct change_file_list parts;
};

/* Can the state at revision `last` of this history be restored? */
struct housekeeping_audit {
    uint64_t history;
    int64_t last;
    uint64_t tag; /* The audit returns this unchanged. */

    /* The result. */
    bool is_restorable;
    uint64_t users;      /* the version of the users in the base backup */
    size_t change_count; /* files in the repository */
};

/* Private. */
struct housekeeping {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool is_due;
    struct housekeeping_join joins[HOUSEKEEPING_JOINS_MAX];
    size_t join_count;
    struct change_file_list replaced;
    bool is_refused;
    enum { API_PROOF_NONE, AUDIT_ASKED, AUDIT_DONE } audit_state;
    struct housekeeping_audit audit;
};

void housekeeping_init(struct housekeeping *h);
void housekeeping_release(struct housekeeping *h);

/* Takes over the bytes and the list. If too many joins are waiting or this one
 * fails, its parts remain: they have the same changes. */
void housekeeping_join(struct housekeeping *h, struct housekeeping_join *join);
void housekeeping_remove(struct housekeeping *h,
                         const struct change_file *file);
/* Whether the repository has rejected a removal since the last call; the joins
 * and removals up to now are then dropped. Otherwise those that have failed are
 * tried again. */
bool housekeeping_take_refusal(struct housekeeping *h);
/* Does nothing until the result of the previous audit has been taken. */
void housekeeping_ask_audit(struct housekeeping *h,
                            const struct housekeeping_audit *audit);
bool housekeeping_take_audit(struct housekeeping *h,
                             struct housekeeping_audit *ret);

/* Returns when there may be work. */
void housekeeping_wait(struct housekeeping *h);
/* Does all queued work. An error is that of an audit, which stays queued. */
int housekeeping_run(struct housekeeping *h, struct repository *d,
                     struct buf *why);

#endif
