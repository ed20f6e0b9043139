#include "housekeeping.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "recovery.h"

void change_file_list_add(struct change_file_list *list,
                          const struct change_file *file)
{
    ARRAY_RESERVE(list->all, list->room, list->count + 1, 64);
    list->all[list->count++] = *file;
}

static void housekeeping_join_release(struct housekeeping_join *join)
{
    buf_release(&join->bytes);
    free(join->parts.all);
}

static void housekeeping_drop(struct housekeeping *h)
{
    while (h->join_count) {
        housekeeping_join_release(&h->joins[--h->join_count]);
    }
    h->replaced.count = 0;
}

void housekeeping_init(struct housekeeping *h)
{
    *h = (struct housekeeping){0};
    pthread_mutex_init(&h->lock, NULL);
    pthread_cond_init(&h->changed, NULL);
}

void housekeeping_release(struct housekeeping *h)
{
    housekeeping_drop(h);
    free(h->replaced.all);
    pthread_cond_destroy(&h->changed);
    pthread_mutex_destroy(&h->lock);
}

/* ---- the follower's side ---- */

static void housekeeping_unlock_and_wake(struct housekeeping *h)
{
    h->is_due = true;
    pthread_cond_signal(&h->changed);
    pthread_mutex_unlock(&h->lock);
}

void housekeeping_join(struct housekeeping *h, struct housekeeping_join *join)
{
    pthread_mutex_lock(&h->lock);
    if (h->join_count < HOUSEKEEPING_JOINS_MAX) {
        h->joins[h->join_count++] = *join;
    } else {
        housekeeping_join_release(join);
    }
    housekeeping_unlock_and_wake(h);
}

void housekeeping_remove(struct housekeeping *h, const struct change_file *file)
{
    pthread_mutex_lock(&h->lock);
    change_file_list_add(&h->replaced, file);
    housekeeping_unlock_and_wake(h);
}

bool housekeeping_take_refusal(struct housekeeping *h)
{
    pthread_mutex_lock(&h->lock);
    bool is_refused = h->is_refused;
    if (is_refused) {
        housekeeping_drop(h);
    }
    h->is_refused = false;
    housekeeping_unlock_and_wake(h);
    return is_refused;
}

void housekeeping_ask_audit(struct housekeeping *h,
                            const struct housekeeping_audit *audit)
{
    pthread_mutex_lock(&h->lock);
    if (h->audit_state == API_PROOF_NONE) {
        h->audit = *audit;
        h->audit_state = AUDIT_ASKED;
    }
    housekeeping_unlock_and_wake(h);
}

bool housekeeping_take_audit(struct housekeeping *h,
                             struct housekeeping_audit *ret)
{
    pthread_mutex_lock(&h->lock);
    bool is_done = h->audit_state == AUDIT_DONE;
    if (is_done) {
        *ret = h->audit;
        h->audit_state = API_PROOF_NONE;
    }
    pthread_mutex_unlock(&h->lock);
    return is_done;
}

/* ---- the work; the lock is held, except during requests ---- */

static int housekeeping_run_audit(struct housekeeping *h, struct repository *d,
                                  struct buf *why)
{
    struct housekeeping_audit a = h->audit;
    struct repository_list list;
    pthread_mutex_unlock(&h->lock);
    int err = repository_list(d, &list, why);
    if (!err) {
        size_t count;
        struct recovery_point *last = recovery_last_states(&list, &count);
        for (size_t i = 0; i < count; i++) {
            if (last[i].label.history == a.history) {
                a.is_restorable = last[i].revision >= a.last &&
                                  !repository_lacks_sum(d, last[i].base.name);
                a.users = last[i].base.users;
            }
        }
        a.change_count = list.change_count;
        free(last);
        repository_list_release(&list);
    }
    pthread_mutex_lock(&h->lock);
    h->audit = a;
    h->audit_state = err ? AUDIT_ASKED : AUDIT_DONE;
    return err;
}

static bool housekeeping_run_removal(struct housekeeping *h,
                                     struct repository *d)
{
    struct buf ignored = BUF_INIT(REPOSITORY_WHY_MAX);
    const struct change_file file = h->replaced.all[--h->replaced.count];
    pthread_mutex_unlock(&h->lock);
    int err = repository_remove_changes(d, file.name, &ignored);
    buf_release(&ignored);
    pthread_mutex_lock(&h->lock);
    if (err) {
        change_file_list_add(&h->replaced, &file);
    }
    h->is_refused = err == ERR_DENIED;
    return err == 0;
}

static void housekeeping_run_join(struct housekeeping *h, struct repository *d)
{
    struct buf ignored = BUF_INIT(REPOSITORY_WHY_MAX);
    struct housekeeping_join join = h->joins[0];
    memmove(h->joins, h->joins + 1, --h->join_count * sizeof join);
    pthread_mutex_unlock(&h->lock);
    int err = repository_store_changes(d, buf_slice(&join.bytes), &join.whole,
                                       &ignored);
    buf_release(&ignored);
    pthread_mutex_lock(&h->lock);
    for (size_t i = 0; !err && i < join.parts.count; i++) {
        change_file_list_add(&h->replaced, &join.parts.all[i]);
    }
    housekeeping_join_release(&join);
}

void housekeeping_wait(struct housekeeping *h)
{
    pthread_mutex_lock(&h->lock);
    while (!h->is_due) {
        pthread_cond_wait(&h->changed, &h->lock);
    }
    h->is_due = false;
    pthread_mutex_unlock(&h->lock);
}

/* Removals precede joins, because a join is useless if they are rejected. */
int housekeeping_run(struct housekeeping *h, struct repository *d,
                     struct buf *why)
{
    bool removes = true;
    int err = 0;
    pthread_mutex_lock(&h->lock);
    for (;;) {
        if (h->audit_state == AUDIT_ASKED && !err) {
            err = housekeeping_run_audit(h, d, why);
        } else if (h->replaced.count && removes && !h->is_refused) {
            removes = housekeeping_run_removal(h, d);
        } else if (h->join_count && !h->is_refused) {
            housekeeping_run_join(h, d);
        } else {
            break;
        }
    }
    pthread_mutex_unlock(&h->lock);
    return err;
}
