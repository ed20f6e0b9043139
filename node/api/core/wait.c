/* Wakes the scheduler, and polls the conditions that calls wait for. */
#include "internal.h"

void api_schedule(struct api *a)
{
    if (!a->is_scheduled && a->schedule_timer) {
        a->is_scheduled = true;
        timer_start(a->schedule_timer, 0, 0);
    }
}

void api_resume_watches(struct api *a)
{
    api_schedule(a);
}

void api_wait_for(struct api *a, struct waiter *w,
                  bool (*poll)(struct waiter *w))
{
    w->run = poll;
    list_append(&a->waits, &w->link);
}

/* Polls each wait once. Waits that stay, or that a poll adds, are polled the
 * next time. */
void api_poll_waits(struct api *a)
{
    struct list now;
    list_init(&now);
    list_move_all(&now, &a->waits);
    while (!list_empty(&now)) {
        struct list *it = now.next;
        struct waiter *w = container_of(it, struct waiter, link);
        list_remove(it);
        if (!w->run(w)) {
            list_append(&a->waits, it);
        }
    }
}
