/*
 * Exchanges reports with the other members. They show whether all members can
 * apply an entry, and features compute the cluster's health from them. Loop
 * thread only.
 */
#ifndef SERVER_SURVEY_H
#define SERVER_SURVEY_H

#include "features/feature.h"

#define NODE_REPORT_PATH "/cofre/report"

/* survey.c: all other functions need a started survey. */
void node_survey_start(struct node *n);
void node_survey_stop(struct node *n);
/* The callbacks of `api`. */
int node_survey_check_users(void *node, bool adds, struct buf *ret_why);
int node_survey_check_limits(void *node, struct buf *ret_why);

/* report.c */
void node_report_answer(struct node *n, struct peer_request *rq);
/* The callback of `api`. */
void node_report_backup(void *node, int64_t revision);

/* member_status.c */
void node_status_answer(struct node *n, struct peer_request *rq);

#endif
