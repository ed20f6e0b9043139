/* MemberList. Headers of this service have revision 0. */
#include "internal.h"
#include "proto/proto.h"

/* Patroni and other clients take their endpoints from this list, even those of
 * learners. So only a standby lists the client URLs of standbys. */
Pb__Member **api_members(struct api *a, struct arena *arena)
{
    const struct members *ms = a->config.members;
    Pb__Member *members = arena_alloc(arena, (ms->count + 1) * sizeof *members);
    Pb__Member **list = arena_alloc(arena, (ms->count + 1) * sizeof *list);
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *from = &ms->list[i];
        Pb__Member *to = &members[i];
        pb__member__init(to);
        to->id = from->id;
        to->name = arena_strdup(arena, from->name);
        to->peerurls = from->peer_urls;
        to->n_peerurls = from->peer_url_count;
        to->clienturls = from->client_urls;
        to->n_clienturls =
            from->is_standby && !api_is_standby(a) ? 0 : from->client_url_count;
        to->islearner = from->is_learner;
        to->isstandby = from->is_standby;
        list[i] = to;
    }
    return list;
}

static void api_cluster_serve(struct api_call *c)
{
    Pb__ResponseHeader header;
    api_header_pb(c->api, 0, &header);
    Pb__MemberListResponse r = PB__MEMBER_LIST_RESPONSE__INIT;
    r.header = &header;
    r.members = api_members(c->api, grpc_call_arena(c->call));
    r.n_members = c->api->config.members->count;
    grpc_reply(c->call, &r.base);
}

void api_member_list(struct grpc_call *call, struct slice message)
{
    int64_t linearizable;
    if (proto_decode_number(message, MEMBER_LIST_REQUEST_LINEARIZABLE,
                            &linearizable) != 0) {
        api_fail_unmarshal(call);
        return;
    }
    struct api_call *c = api_call_new(call);
    if (linearizable) {
        api_read(c, api_cluster_serve);
    } else {
        api_cluster_serve(c);
    }
}
