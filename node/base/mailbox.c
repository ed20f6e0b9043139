/* Passes messages from one thread to another. */
#include "mailbox.h"

#include <stddef.h>

void mailbox_init(struct mailbox *m, void (*wake)(void *ctx), void *ctx)
{
    *m = (struct mailbox){.wake = wake, .wake_ctx = ctx};
    m->last = &m->first;
    pthread_mutex_init(&m->mutex, NULL);
    sem_init(&m->filled, 0, 0);
}

void mailbox_release(struct mailbox *m)
{
    sem_destroy(&m->filled);
    pthread_mutex_destroy(&m->mutex);
}

void mailbox_post(struct mailbox *m, struct mail *l)
{
    l->next = NULL;
    pthread_mutex_lock(&m->mutex);
    bool was_empty = m->first == NULL, is_awaited = m->is_awaited;
    m->is_awaited = false;
    *m->last = l;
    m->last = &l->next;
    pthread_mutex_unlock(&m->mutex);
    if (is_awaited) {
        sem_post(&m->filled);
    }
    if (was_empty && m->wake) {
        m->wake(m->wake_ctx);
    }
}

static struct mail *mailbox_take_locked(struct mailbox *m)
{
    struct mail *l = m->first;
    m->first = NULL;
    m->last = &m->first;
    return l;
}

struct mail *mailbox_take(struct mailbox *m)
{
    pthread_mutex_lock(&m->mutex);
    struct mail *l = mailbox_take_locked(m);
    pthread_mutex_unlock(&m->mutex);
    return l;
}

struct mail *mailbox_wait(struct mailbox *m)
{
    pthread_mutex_lock(&m->mutex);
    while (m->first == NULL && !m->closed) {
        m->is_awaited = true;
        pthread_mutex_unlock(&m->mutex);
        sem_wait(&m->filled);
        pthread_mutex_lock(&m->mutex);
    }
    struct mail *l = mailbox_take_locked(m);
    pthread_mutex_unlock(&m->mutex);
    return l;
}

void mailbox_close(struct mailbox *m)
{
    pthread_mutex_lock(&m->mutex);
    m->closed = true;
    pthread_mutex_unlock(&m->mutex);
    sem_post(&m->filled);
}
