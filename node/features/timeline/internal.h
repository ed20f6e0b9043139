/* Private to timeline/. */
#ifndef TIMELINE_INTERNAL_H
#define TIMELINE_INTERNAL_H

#include "callers.h"
#include "features/feature.h"
#include "notes/notes.h"
#include "proto/times.pb-c.h"

struct timeline {
    struct node *node;
    bool is_recording; /* false: the member has no store */

    struct times times;
    struct notes times_file;
    /* The last confirmation: all revisions up to this time were applied here.
     * 0: none. */
    int64_t seen_s;
    int64_t ticked_s;
    bool is_current; /* this member has applied all committed entries */
    bool is_reading;
    int64_t asked_s; /* the start of that read */
    struct replica_read read;

    struct callers *callers; /* NULL: --note-callers=false */
    struct notes callers_file;
    int64_t callers_saved_s;
};

/* The methods of TIMELINE_RPCS. */
void timeline_list_callers(struct grpc_call *call, struct slice message);
void timeline_key_history(struct grpc_call *call, struct slice message);

/* key_history.c: for another member, which has checked the client's permission.
 */
#define TIMELINE_HISTORY_PATH "/cofre/history"
void timeline_answer_history(void *state, struct slice body,
                             struct peer_request *rq);

#endif
