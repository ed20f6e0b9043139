/*
 * Exchanges reports with the other members, has findings/ compute the list of
 * findings from them, and shows that list. Loop thread only.
 *
 *   report.c (own) --+                     +-> log, /readyz, metric (show.c)
 *                    +-> findings_compute -+
 *   survey.c (others)+                     +-> cofre.Findings/List (api)
 */
#ifndef SERVER_SURVEY_H
#define SERVER_SURVEY_H

#include "findings/findings.h"

struct node;
struct peer_request;

#define NODE_REPORT_PATH "/cofre/report"

/* survey.c: all other functions need a started survey. */
int node_survey_start(struct node *n);
void node_survey_stop(struct node *n);
/* The callbacks of `api`. */
uint64_t node_survey_refresh(void *node);
Pbf__ListResponse *node_survey_list(void *node, uint64_t refresh,
                                    struct arena *arena);
int node_survey_check_users(void *node, bool adds, struct buf *ret_why);
int node_survey_check_limits(void *node, struct buf *ret_why);

/* report.c */
void node_report_answer(struct node *n, struct peer_request *rq);
/* The callback of `api`. */
void node_report_backup(void *node, int64_t revision);

/* show.c */
/* The callback of `admin`: the lines of /readyz?verbose. */
void node_findings_lines(void *node, struct buf *out);
void node_metrics_findings(struct node *n, struct buf *out);

#endif
