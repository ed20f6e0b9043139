/*
 * Exchanges reports with the other members. They show whether all members can
 * apply an entry, and the findings are computed from them. Loop
 * thread only.
 */
#ifndef SERVER_SURVEY_H
#define SERVER_SURVEY_H

#include "features/feature.h"
#include "findings/findings.h"

/* survey.c: all other functions need a started survey. */
void node_survey_start(struct node *n);
void node_survey_stop(struct node *n);
/* The callbacks of `api`. */
int node_survey_find_etcd(void *node);
int node_survey_check_users(void *node, bool adds, struct buf *ret_why);
uint64_t node_survey_entry_memory(void *node, uint64_t *refresh);
int node_survey_check_quota(void *node);
int node_survey_check_limits(void *node, struct buf *ret_why);
int node_survey_check_standbys(void *node, struct buf *ret_why);
/* Makes the present reports of the other members outdated. */
uint64_t node_survey_refresh(struct node *n);
/* Whether the reports have arrived that node_survey_refresh() has asked for. */
bool node_survey_has(struct node *n, uint64_t refresh);
/* The view, in `arena`. `refresh` is a result of node_survey_refresh(), or 0
 * for the present reports. NULL: the new ones have not arrived yet. */
const struct survey_view *node_survey_view(struct node *n, uint64_t refresh,
                                           struct arena *arena);

/* show.c */
/* Their state is the node. */
extern const struct api_rpc node_findings_rpcs[];
/* Logs the changes, every second. True: request new reports soon. */
bool node_findings_tick(struct node *n, const struct survey_view *view);
void node_findings_forget(struct node *n);
void node_findings_metrics(struct node *n, struct buf *out);
/* The callbacks of `api` and `admin`. */
char *node_findings_status_error(void *node, struct arena *arena);
void node_findings_explain_readiness(void *node, struct buf *out);

/* report.c */
/* A request with a body also asks for a check of the witness. */
void node_report_answer(struct node *n, struct slice request,
                        struct peer_request *rq);

/* backups.c */
/* Their state is the node. */
extern const struct api_rpc node_backups_rpcs[];
/* The callback of `api`. */
void node_backups_note_snapshot(void *node, const char *client,
                                int64_t revision);

/* standby.c */
void node_standby_tick(struct node *n);
/* Whether the member list marks `id` as a standby. */
bool standby_is(const struct node *n, uint64_t id);
/* The callback of `api`. */
bool node_standby_is_cut_off(void *node);

/* member_status.c */
void node_status_answer(struct node *n, struct peer_request *rq);

#endif
