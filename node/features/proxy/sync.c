/* Replaces the endpoints by those of the member list, see sync.h. */
#include "sync.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/proto.h"

enum {
    ASK_MS = 5000, /* timeout of a request, as in etcd's client */
    /* Pause after a failure, unless the interval is shorter. */
    AGAIN_MS = 2000,
    URLS_MAX = 64, /* URLs of one member */
};

struct sync {
    struct upstream *upstream;
    uint64_t interval_ms;
    struct timer *timer;
    struct upstream_call *call; /* NULL: no request in progress */
    struct sync_list list;      /* from the current response */
    int err;                    /* result of decoding it */
    bool has_answer;
};

/* ---- reading ---- */

static int proxy_sync_read_member(struct slice member, struct sync_list *list)
{
    struct slice urls[URLS_MAX];
    struct proto_field f;
    uint32_t count = 0;
    bool has_name = false, is_learner = false;
    int more;
    while ((more = proto_next(&member, &f)) > 0) {
        if (f.number == MEMBER_NAME && f.wire == PROTO_BYTES) {
            has_name = f.bytes.size > 0;
        } else if (f.number == MEMBER_CLIENT_URLS && f.wire == PROTO_BYTES &&
                   count < URLS_MAX) {
            urls[count++] = f.bytes;
        } else if (f.number == MEMBER_IS_LEARNER && f.wire == PROTO_VARINT) {
            is_learner = f.value != 0;
        }
    }
    for (uint32_t i = 0; has_name && !is_learner && i < count; i++) {
        struct endpoint *to = &list->endpoints[list->count];
        bool is_good = list->count < UPSTREAM_ENDPOINTS_MAX &&
                       endpoint_parse(urls[i], to) == 0 &&
                       to->kind != ENDPOINT_OTHER;
        list->count += is_good;
        list->left_count += !is_good;
    }
    return more;
}

int sync_read(struct slice response, struct sync_list *ret_list)
{
    struct proto_field f;
    int more;
    ret_list->count = ret_list->left_count = 0;
    while ((more = proto_next(&response, &f)) > 0) {
        if (f.number == MEMBER_LIST_RESPONSE_MEMBERS && f.wire == PROTO_BYTES &&
            proxy_sync_read_member(f.bytes, ret_list) != 0) {
            return ERR_INVALID;
        }
    }
    return more;
}

/* ---- asking ---- */

/* Whether the response has usable endpoints. */
static bool proxy_sync_take(struct sync *s, enum grpc_code code,
                            const char *text)
{
    if (code != GRPC_OK || !s->has_answer || s->err) {
        log_info("Auto sync endpoints failed.",
                 LOG_STR("error", code != GRPC_OK ? text
                                  : s->err        ? err_text(s->err)
                                                  : "no response"));
        return false;
    }
    if (s->list.count == 0) {
        return false;
    }
    if (upstream_set(s->upstream, s->list.endpoints, s->list.count)) {
        log_info("set etcd endpoints by autoSync",
                 LOG_UINT("count", s->list.count));
    }
    return true;
}

static void proxy_sync_on_message(void *ctx, struct slice message)
{
    struct sync *s = ctx;
    s->has_answer = true;
    s->err = sync_read(message, &s->list);
}

static void proxy_sync_on_status(void *ctx, enum grpc_code code,
                                 const char *text)
{
    struct sync *s = ctx;
    uint64_t pause_ms = s->interval_ms;
    s->call = NULL;
    if (!proxy_sync_take(s, code, text) && pause_ms > AGAIN_MS) {
        pause_ms = AGAIN_MS;
    }
    timer_start(s->timer, pause_ms, 0);
}

static void proxy_sync_ask(void *ctx)
{
    static const struct grpc_client_handler handler = {proxy_sync_on_message,
                                                       proxy_sync_on_status};
    static const char *const no_metadata[] = {NULL};
    static const char linearizable[] = {1 << 3 | PROTO_VARINT, 1};
    struct sync *s = ctx;
    struct upstream_request a = {
        .path = RPC_PATH(Cluster, MemberList),
        .metadata = no_metadata,
        .message = slice_of(linearizable, sizeof linearizable),
        .deadline_ns = loop_now_ns(upstream_loop(s->upstream)) +
                       ASK_MS * UINT64_C(1000000),
        .waits_for_member = true,
        .is_idempotent = true,
    };
    s->has_answer = false;
    s->err = 0;
    s->call = upstream_start(s->upstream, &a, &handler, s);
}

struct sync *sync_new(struct upstream *u, uint64_t interval_ms)
{
    struct sync *s = mem_zalloc(sizeof *s);
    s->upstream = u;
    s->interval_ms = interval_ms;
    s->timer = timer_new(upstream_loop(u), proxy_sync_ask, s);
    timer_start(s->timer, 0, 0);
    return s;
}

void sync_free(struct sync *s)
{
    if (s == NULL) {
        return;
    }
    if (s->call) {
        upstream_cancel(s->call);
    }
    timer_free(s->timer);
    free(s);
}
