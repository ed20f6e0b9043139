/* cofre.Node: the connections and the log level of this member's process. */
#include <sys/param.h>

#include "base/log.h"
#include "internal.h"
#include "proto/node.pb-c.h"

enum { CONNECTIONS_MAX = 10000, NAME_BYTES_MAX = 256, TEXT_BYTES_MAX = 2048 };

struct api_node_list {
    struct arena *arena;
    Pbn__ConnectionsResponse response;
};

static ProtobufCBinaryData api_node_copy_name(struct arena *arena,
                                              struct slice name)
{
    size_t size = MIN(name.size, NAME_BYTES_MAX);
    return (ProtobufCBinaryData){size, size ? arena_dup(arena, name.data, size)
                                            : NULL};
}

static void api_node_add_connection(void *ctx, const struct grpc_conn_info *i)
{
    struct api_node_list *l = ctx;
    if (l->response.count++ >= CONNECTIONS_MAX) {
        return;
    }
    Pbn__Connection *c = arena_alloc(l->arena, sizeof *c);
    pbn__connection__init(c);
    c->remote = arena_strdup(l->arena, i->remote);
    c->user = api_node_copy_name(l->arena, api_connection_user(i->state));
    c->common_name = api_node_copy_name(l->arena, i->common_name);
    c->age_s = i->age_ms / 1000;
    l->response.connections[l->response.n_connections++] = c;
}

void api_node_connections(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    if (!grpc_unpack(call, &pbn__connections_request__descriptor, message)) {
        return;
    }
    Pb__ResponseHeader header;
    struct api_node_list l = {grpc_call_arena(call),
                              PBN__CONNECTIONS_RESPONSE__INIT};
    api_header_pb(a, mvcc_revision(*a->mvcc), &header);
    l.response.header = &header;
    l.response.connections =
        arena_alloc(l.arena, CONNECTIONS_MAX * sizeof *l.response.connections);
    grpc_call_each_conn(call, api_node_add_connection, &l);
    grpc_reply(call, &l.response.base);
}

void api_node_log_level(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    const Pbn__LogLevelRequest *rq =
        grpc_unpack(call, &pbn__log_level_request__descriptor, message);
    if (rq == NULL) {
        return;
    }
    struct buf text = BUF_INIT(TEXT_BYTES_MAX);
    if (rq->level[0] && log_set_level(rq->level, &text) != 0) {
        grpc_finish(call, GRPC_INVALID_ARGUMENT, buf_text(&text));
        buf_release(&text);
        return;
    }
    Pb__ResponseHeader header;
    Pbn__LogLevelResponse r = PBN__LOG_LEVEL_RESPONSE__INIT;
    api_header_pb(a, mvcc_revision(*a->mvcc), &header);
    log_get_level(&text);
    r.header = &header;
    r.level = arena_strdup(grpc_call_arena(call), buf_text(&text));
    buf_release(&text);
    if (rq->level[0]) {
        /* No level hides this line, which explains the lines that follow. */
        log_write(
            LOG_LEVEL_WARN, NULL, __FILE__, __LINE__,
            "log level changed by a client",
            (struct log_field[]){LOG_STR("log-level", r.level),
                                 LOG_STR("client", grpc_call_remote(call))},
            2);
    }
    grpc_reply(call, &r.base);
}
