/* Private to grpc: calls between a client and a server on the same loop. */
#ifndef GRPC_LOCAL_H
#define GRPC_LOCAL_H

#include "grpc/internal.h"

/* Connects a new client call with a new call of its channel's server. */
void grpc_local_open(struct grpc_client_call *client, const char *path,
                     const char *const *metadata, uint64_t deadline_ms);
/* Hands over what either side has queued, or closes a canceled call, in the
 * next pass of the loop. */
void grpc_local_wake(struct grpc_local *l);

/* A local channel counts as a connection. NULL: the call has ended. */
struct grpc_conn_state **grpc_local_conn_state(const struct grpc_local *l);
/* Queues a part of a response, and takes it over. */
void grpc_local_write(struct grpc_local *l, struct h2_chunk *chunk);
/* Queues the status of a call that is settled. `text` may be NULL. */
void grpc_local_finish(struct grpc_local *l, const char *text);
/* As grpc_call_queued() and grpc_call_on_drain(). */
size_t grpc_local_queued(const struct grpc_local *l);
void grpc_local_watch_drain(struct grpc_local *l, size_t low);

/* The callback of grpc_server.local_timer. */
void grpc_local_on_timer(void *server);
void grpc_local_finish_all(struct grpc_server *s, enum grpc_code code,
                           const char *text);
/* Closes the calls for which slow_reader_must_close() is true. */
void grpc_local_close_stalled(struct grpc_server *s);
void grpc_local_close_all(struct grpc_server *s);

#endif
