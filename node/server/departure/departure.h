/* A member leaves its cluster: it was removed, or the cluster has continued
 * without it. Loop thread only. */
#ifndef SERVER_DEPARTURE_H
#define SERVER_DEPARTURE_H

#include "formation/formation.h"
#include "server/member/node.h"

/* removed.c: this member was removed from the cluster. It logs that and stops,
 * as soon as a majority of the remaining voters has the removal. */
void node_removed_soon(struct node *n);
/* Stops the removed member immediately. `is_left_behind`: the cluster may have
 * continued without some entries of this member's log. */
void node_removed(struct node *n, bool is_left_behind);
/* As node_removed_soon(), after a member with a leader has reported it. */
void node_removal_confirmed(struct node *n);
/* The callback `removed` of `peer`. */
void node_removal_reported(void *node, const char *history_text);

/* ---- stranded.c: a branch that no leader reaches ---- */

void node_stranded_tick(struct node *n);
/* Whether this member's branch has a majority now, as far as it can know. Other
 * members give up their data on this report. */
bool node_leader_is_current(struct node *n);
/* Requests the reports of the other members, and compares each. */
void node_stranded_ask(struct node *n);
/* A host with another history has rejected this member as left behind. */
void node_stranded_rejected(struct node *n);
/* Stops or restarts this member if the report shows that the cluster has
 * continued without it. */
void node_stranded_compare(struct node *n, const struct formation_report *r,
                           bool is_unlisted);

/* ---- fencing.c: whether to believe a recovered host ---- */

/* Stops this member, unless its cluster has removed or replaced that host. `r`
 * is the host's report; NULL: not known. `is_unlisted`: no member has its
 * address. */
void node_fencing_begin(struct node *n, const struct formation_report *r,
                        bool is_unlisted);

#endif
