/*
 * Work between the passes of the loop, run by a timer with no delay: long jobs
 * in slices (one slice of one range, one catch-up step of the watchers, then
 * sockets are read again), and proposals that follow from an applied entry,
 * which must not be made while entries are being applied.
 */
#include "internal.h"

void api_later(struct api *a)
{
    if (!a->later_armed && a->later) {
        a->later_armed = true;
        timer_start(a->later, 0, 0);
    }
}

void api_resume_watches(struct api *a)
{
    api_later(a);
}

void api_run_in_slices(struct api *a, struct api_wait *w,
                       bool (*slice)(struct api_wait *w))
{
    w->owner = NULL;
    w->poll = slice;
    list_append(&a->slices, &w->link);
    api_later(a);
}

void api_read_in_slices(struct grpc_call *call, struct api_wait *w,
                        bool (*slice)(struct api_wait *w),
                        bool (*ration)(struct api_wait *w))
{
    struct api *a = api_of(call);
    w->owner = api_charged_tenant(call);
    w->poll = slice;
    w->ration = ration;
    list_append(&a->reads, &w->link);
    api_later(a);
}

static const void *api_later_owner_of(struct list *link)
{
    return container_of(link, struct api_wait, link)->owner;
}

/* Runs a slice of the first job, which stays first for API_SLICES_IN_ROW
 * slices: alternating would hold every response's memory at the same time and
 * finish them all later. Then `others` jobs run before it does again, and
 * tenants take turns. True:
 * more slices remain. */
static bool run_first_slice(struct list *jobs, size_t others)
{
    if (list_empty(jobs)) {
        return false;
    }
    struct list *first = jobs->next;
    struct api_wait *w = container_of(first, struct api_wait, link);
    list_remove(first);
    const void *owner = w->owner;
    bool stays = false;
    if (!w->poll(w)) {
        bool has_slices = ++w->slice_count < API_SLICES_IN_ROW;
        w->slice_count = has_slices ? w->slice_count : 0;
        stays = has_slices || others == 0;
        list_insert(jobs, stays ? 0 : others, first);
    }
    if (owner && !stays) {
        list_turn(jobs, owner, api_later_owner_of);
    }
    return !list_empty(jobs);
}

bool api_view_has_expired(const struct api *a, const struct api_wait *w)
{
    return w->view_ms && memory_view_has_expired(a->config.budget,
                                                 api_now_ms(a) - w->view_ms);
}

/* Ends the reads whose views have expired. Lets those that would have to wait
 * continue within their allowances: all if there is no room, or those of other
 * tenants if only the first may grow. */
static void api_later_check_reads(struct api *a, bool has_room)
{
    bool is_short = !memory_admits_read(a->config.budget);
    if (list_empty(&a->reads) ||
        !(is_short || memory_views_expire(a->config.budget))) {
        return;
    }
    const void *first = api_later_owner_of(a->reads.next);
    struct list all;
    list_init(&all);
    list_move_all(&all, &a->reads);
    list_each(it, next, &all)
    {
        struct api_wait *w = container_of(it, struct api_wait, link);
        list_remove(it);
        bool must_wait = !has_room || (is_short && w->owner != first);
        bool has_left =
            api_view_has_expired(a, w) ? w->poll(w) : must_wait && w->ration(w);
        if (!has_left) {
            list_append(&a->reads, it);
        }
    }
}

void api_later_fire(void *ctx)
{
    struct api *a = ctx;
    a->later_armed = false;
    api_poll_waits(a);
    api_expire_leases(a);
    bool more = api_turns_give(a);
    more |= run_first_slice(&a->slices, SIZE_MAX);
    more |= run_first_slice(&a->offloads, SIZE_MAX);
    bool has_room = unread_has_room(a->config.budget);
    /* A loop without pauses would delay the small requests of other tenants. */
    bool is_paced = a->room && a->pressure == API_CROWDED;
    if (has_room && (!is_paced || api_clock_ms(a) >= a->next_slice_ms)) {
        /* Short of memory, only one response grows. */
        size_t others =
            memory_admits_read(a->config.budget) ? API_READS_OPEN_MAX - 1 : 0;
        more |= run_first_slice(&a->reads, others) && !is_paced;
        a->next_slice_ms = is_paced ? api_clock_ms(a) + 1 : 0;
    }
    api_later_check_reads(a, has_room);
    int err;
    /* After an error of the store, watchers stay where they are until the next
     * tick; the store reports the error itself. */
    more |= watch_catch_up(a->config.watch, &err);
    bool needs_memory = api_turns_need_memory(a);
    bool waits = !list_empty(&a->reads) || needs_memory ||
                 (!has_room && watch_wants_catch_up(a->config.watch));
    if (waits && !has_room) {
        memory_note_wait(a->config.budget);
    }
    more |= needs_memory && !is_paced && memory_admits_read(a->config.budget);
    if (more) {
        api_later(a);
    } else if (a->room && waits) {
        timer_start(a->room, is_paced ? 1 : ADMIT_RETRY_MS, 0);
    }
}
