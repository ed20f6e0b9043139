/* The Lock and Election services. */
#ifndef API_CONCURRENCY_INTERNAL_H
#define API_CONCURRENCY_INTERNAL_H

#include "api/lease/internal.h"
#include "api/watch/internal.h"

/* ---- election.c ---- */
api_method api_campaign, api_proclaim, api_resign, api_leader;

/* ---- lock.c ---- */
api_method api_lock, api_unlock;

/* ---- lock_queue.c ---- */
void api_session_end(struct grpc_call *call);

/* ---- observe.c ---- */
api_method api_observe;
void api_observe_end(struct grpc_call *call);

#endif
