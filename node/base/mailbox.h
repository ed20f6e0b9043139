/*
 * Messages between threads: a queue of intrusive items, to which any thread
 * posts and from which the owning thread takes all of them at once. The owner
 * either blocks in mailbox_wait() (log writer and store thread) or is woken by
 * `wake` (the loop).
 */
#ifndef BASE_MAILBOX_H
#define BASE_MAILBOX_H

#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>

struct mail {
    struct mail *next;
};

struct mailbox {
    pthread_mutex_t mutex;
    /* With a condition variable, each wake-up would take two more system calls
     * for the mutex. */
    sem_t filled;
    bool is_awaited; /* the owner is waiting for `filled` */
    struct mail *first;
    struct mail **last;
    bool closed;
    void (*wake)(void *ctx); /* may be NULL; runs on the posting thread */
    void *wake_ctx;
};

void mailbox_init(struct mailbox *m, void (*wake)(void *ctx), void *ctx);
void mailbox_release(struct mailbox *m);

/* Posts a message, which belongs to the mailbox until it is taken. */
void mailbox_post(struct mailbox *m, struct mail *l);

/* Takes all messages, in the order of posting. NULL: none. */
struct mail *mailbox_take(struct mailbox *m);

/* The same, but waits for a message. NULL: only after mailbox_close(). */
struct mail *mailbox_wait(struct mailbox *m);

void mailbox_close(struct mailbox *m);

#endif
