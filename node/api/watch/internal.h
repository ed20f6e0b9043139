/* The Watch service. */
#ifndef API_WATCH_INTERNAL_H
#define API_WATCH_INTERNAL_H

#include "api/kv/internal.h"

enum {
    /* With more unsent, the stream's watchers count as behind. */
    API_WATCH_QUEUE_BYTES = 1 << 20,
    API_WATCH_DRAINED_BYTES = 256 << 10,
    /* Watch responses to requests of a client that does not read them, at which
     * its requests are not read either. */
    API_WATCH_UNREAD_MAX = 65536,
    API_WATCH_HEAD_BYTES_MAX = 256, /* fits the longest cancel_reason */
};

/* False: the client has to read first, and `drained` is called when it has. */
static inline bool
api_stream_takes_events(struct api_stream *s,
                        void (*drained)(struct grpc_call *call))
{
    bool is_ample = memory_pressure(s->api->config.budget) == PRESSURE_NONE;
    if (grpc_call_queued(s->call) <=
        (is_ample ? API_WATCH_QUEUE_BYTES : ADMIT_WATCH_UNREAD_BYTES)) {
        return true;
    }
    grpc_call_on_drain(
        s->call, is_ample ? API_WATCH_DRAINED_BYTES : ADMIT_WATCH_UNREAD_BYTES,
        drained);
    return false;
}

/* ---- catch_up.c ---- */
/* Schedules old events for the stream's watchers that are behind. */
void api_catch_up(struct api_stream *s);
void api_history_end(struct api_stream *s);

/* ---- watch.c ---- */
/* Whether a watcher may keep a key of this size. API_WATCH_KEYS_TOO_LARGE,
 * API_NO_MEMORY. */
int api_watch_check_size(const struct api *a, size_t size);
/* Encodes the fields between header and events. */
uint8_t *api_watch_head(uint8_t *to, const struct watch_response *r);
void api_watch_drained(struct grpc_call *call);
api_method api_watch;
void api_watch_end(struct grpc_call *call);

#endif
