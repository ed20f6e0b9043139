/* The Lock and Election services. */
#ifndef API_CONCURRENCY_INTERNAL_H
#define API_CONCURRENCY_INTERNAL_H

#include "api/lease/internal.h"
#include "api/watch/internal.h"

/* ---- election.c ---- */
void api_campaign(struct grpc_call *call, struct slice message);
void api_proclaim(struct grpc_call *call, struct slice message);
void api_resign(struct grpc_call *call, struct slice message);
void api_leader(struct grpc_call *call, struct slice message);

/* ---- lock.c ---- */
void api_lock(struct grpc_call *call, struct slice message);
void api_unlock(struct grpc_call *call, struct slice message);

/* ---- lock_queue.c ---- */
void api_session_end(struct grpc_call *call);

/* ---- observe.c ---- */
void api_observe(struct grpc_call *call, struct slice message);
void api_observe_end(struct grpc_call *call);

#endif
