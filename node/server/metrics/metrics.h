/* Measurements of the member, and the pages /metrics and /debug/vars. Loop
 * thread only. */
#ifndef SERVER_METRICS_H
#define SERVER_METRICS_H

#include "api/call.h"
#include "base/histogram.h"
#include "base/metric.h"
#include "replica/replica.h"

struct node;

/* measures.c: measurements for /metrics. node_measure_callbacks() wraps the
 * replica's callbacks; the other functions are called at each event. */
void node_measures_new(struct node *n);
void node_measure_callbacks(struct node *n,
                            struct replica_callbacks *callbacks);
void node_measure_methods(struct node *n);
void node_measure_call(struct node *n, uint32_t method, bool failed,
                       uint64_t took_ns);
void node_measure_store(struct node *n); /* at the end of a job */
void node_measure_tick(struct node *n);
/* The clock that bounds the time slices of long reads. */
uint64_t node_time_slice_ms(void);
/* A snapshot for a peer was begun, was sent; one from a peer was received. */
void node_measure_snapshot(struct node *n, uint64_t id);
void node_measure_snapshot_sent(struct node *n, uint64_t id, bool ok);
void node_measure_snapshot_arrived(struct node *n);
/* log_times.c: the log is durable up to this write. */
void node_log_synced(struct node *n, uint64_t sequence);
/* The callback of `api`. */
void node_log_times(void *ctx, uint64_t index, uint64_t *ret_written_ms,
                    uint64_t *ret_synced_ms);
/* metrics_work.c */
void node_metrics_work(struct node *n, struct buf *out);
/* metrics_limits.c */
void node_metrics_limits(struct node *n, struct buf *out);
/* metrics_process.c */
void node_metrics_process(struct node *n, struct buf *out);
uint64_t node_resident_bytes(void);

/* metrics.c */
void node_metrics(struct node *n, struct buf *out);
/* metrics_grpc.c */
void node_count_handled(struct node *n, const struct grpc_method *m,
                        enum grpc_code code, uint64_t took_ns);
void node_count_client(struct node *n, const struct grpc_call *call);
void node_metrics_grpc(struct node *n, struct buf *out);
/* vars.c */
void node_vars_json(void *ctx, struct buf *out);

#endif
