/* The Maintenance, Health and Node services, and automatic compaction. */
#ifndef API_MAINTENANCE_INTERNAL_H
#define API_MAINTENANCE_INTERNAL_H

#include "api/quota/internal.h"

enum {
    API_SNAPSHOT_CHUNK = 32 << 10,
    API_SNAPSHOT_BATCH = 8, /* chunks prepared at a time */
};

struct api_maintenance {
    struct api *api;
    struct api_compactor compactor;
    struct replica_proposal compaction;
    struct apply_out compaction_out;
    bool compaction_busy;
};

/* ---- autocompact.c ---- */
void api_auto_compact(struct api *a);
void api_auto_compact_stop(struct api *a);

/* ---- hash.c ---- */
api_method api_hash;

/* ---- health.c ---- */
api_method api_health_check, api_health_watch, api_health_list;

/* ---- maintenance.c ---- */
api_method api_status_rpc, api_alarm_rpc, api_hash_kv, api_defragment,
    api_move_leader;

/* ---- node.c ---- */
api_method api_node_connections, api_node_log_level;

/* ---- snapshot.c ---- */
api_method api_snapshot;
void api_snapshot_end(struct grpc_call *call);

#endif
