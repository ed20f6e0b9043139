/*
 * Functions for programs that are part of cofre. cofre.h includes them.
 */
#ifndef COFRE_INSIDE_H
#define COFRE_INSIDE_H

#include <cofre.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- for programs that are part of cofre ---- */

/* The event loop of the client, for programs that are built with cofre's
 * sources (net/net.h). Other programs use cofre_run_for() and
 * cofre_interrupt(). */
struct loop *cofre_loop(struct cofre *c);
/* The number of endpoints, and each endpoint as configured. */
size_t cofre_endpoint_count(const struct cofre *c);
const char *cofre_endpoint(const struct cofre *c, size_t index);
/* The index of the endpoint that new calls and watchers try first. */
size_t cofre_current_endpoint(const struct cofre *c);
/* Limits the time that later calls wait for a message from one endpoint; 0: no
 * limit. A stream then fails. A unary call, which has to be idempotent, is sent
 * to the next endpoint with twice the limit. Watchers are not affected. */
void cofre_set_silence_limit(struct cofre *c, uint64_t limit_ms);
/* Allows later streams, such as a snapshot, to use a member that has no leader
 * or lags behind it. */
void cofre_stream_without_leader(struct cofre *c);
/* Makes calls fail as they do in etcd's client: not before their deadline, and
 * without the cause in the text. */
void cofre_imitate_etcd(struct cofre *c);
/* Makes calls fail as soon as all endpoints have refused a connection or have
 * an unknown name, if no server has responded yet. Without this function calls
 * wait for the servers until their deadline. */
void cofre_fail_when_refused(struct cofre *c);
/* Makes the watcher end when it loses a stream that a server had accepted,
 * instead of resuming it. */
void cofre_watcher_never_resume(struct cofre_watcher *w);
/* True if a server with this version sends a requested progress notification
 * only when all events up to its revision have been delivered. */
bool cofre_progress_is_exact(const char *version);

#ifdef __cplusplus
}
#endif

#endif
