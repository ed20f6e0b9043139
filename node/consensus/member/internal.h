/* Private to member/. Each rule returns true if it has set an action. */
#ifndef MEMBER_INTERNAL_H
#define MEMBER_INTERNAL_H

#include "member.h"

#define EACH_HOST(h, v)                            \
    for (const struct member_host *h = (v)->hosts; \
         h < (v)->hosts + (v)->host_count; h++)
#define EACH_LISTED(m, ms) \
    for (const struct member *m = (ms)->list; m < (ms)->list + (ms)->count; m++)

/* view.c */
/* Whether the report is that of a member of this cluster and history. */
bool member_is_peer(const struct member_view *v,
                    const struct formation_report *r);
/* Whether the host has recently reported that a recovery has ended this
 * member's history, and that recovery was not rejected. */
bool member_is_recovery(const struct member_view *v,
                        const struct member_host *h);
/* The host on which member `id` has recently reported; NULL: none. */
const struct member_host *member_find_running(const struct member_view *v,
                                              uint64_t id);
/* The host at which member `id` is listed; NULL: none. */
const struct member_host *member_find_listed(const struct member_view *v,
                                             uint64_t id);
/* Whether requests to the host have failed often enough to call it down. */
bool member_is_down(const struct member_host *h);
/* Sets the action, and returns true. */
bool member_choose(struct member_decision *d, enum member_action action,
                   uint64_t id, const struct member_host *evidence);

/* start.c */
void member_decide_start(const struct member_view *v,
                         struct member_decision *d);

/* abandon.c */
bool member_decide_abandon(const struct member_view *v,
                           struct member_decision *d);

/* recover.c */
bool member_decide_pledge(const struct member_view *v,
                          struct member_decision *d);
bool member_decide_recovery(const struct member_view *v,
                            struct member_decision *d);

/* leave.c */
bool member_decide_leave(const struct member_view *v,
                         struct member_decision *d);

/* store.c */
bool member_decide_store(const struct member_view *v,
                         struct member_decision *d);

#endif
