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
void api_hash(struct grpc_call *call, struct slice message);

/* ---- health.c ---- */
void api_health_check(struct grpc_call *call, struct slice message);
void api_health_watch(struct grpc_call *call, struct slice message);
void api_health_list(struct grpc_call *call, struct slice message);

/* ---- maintenance.c ---- */
void api_status_rpc(struct grpc_call *call, struct slice message);
void api_alarm_rpc(struct grpc_call *call, struct slice message);
void api_hash_kv(struct grpc_call *call, struct slice message);
void api_defragment(struct grpc_call *call, struct slice message);
void api_move_leader(struct grpc_call *call, struct slice message);

/* ---- node.c ---- */
void api_node_connections(struct grpc_call *call, struct slice message);
void api_node_log_level(struct grpc_call *call, struct slice message);

/* ---- snapshot.c ---- */
void api_snapshot(struct grpc_call *call, struct slice message);
void api_snapshot_end(struct grpc_call *call);

#endif
