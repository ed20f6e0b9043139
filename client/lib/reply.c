/* Responses: reference counting and access to their fields. */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "client.h"

#define INDEX_TYPE(r, pb_type, pb_descriptor, body)     \
    if ((r)->message->descriptor == &(pb_descriptor)) { \
        pb_type *m = (pb_type *)(void *)(r)->message;   \
        body                                            \
    }

/* Collects the key-value pairs of all ranges of a transaction, in order. */
static void index_txn(struct cofre_reply *r, const Pb__TxnResponse *m)
{
    size_t count = 0;
    for (size_t i = 0; i < m->n_responses; i++) {
        const Pb__ResponseOp *op = m->responses[i];
        if (op->response_case == PB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
            count += op->response_range->n_kvs;
        }
    }
    r->kvs = arena_alloc(&r->arena, (count + 1) * sizeof *r->kvs);
    for (size_t i = 0; i < m->n_responses; i++) {
        const Pb__ResponseOp *op = m->responses[i];
        if (op->response_case != PB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
            continue;
        }
        for (size_t k = 0; k < op->response_range->n_kvs; k++) {
            r->kvs[r->kv_count++] = op->response_range->kvs[k];
        }
    }
}

/* Sets r->header, kvs and members according to the message's type. */
static void index_parts(struct cofre_reply *r)
{
    const ProtobufCFieldDescriptor *header =
        protobuf_c_message_descriptor_get_field_by_name(r->message->descriptor,
                                                        "header");
    if (header && header->descriptor == &pb__response_header__descriptor) {
        memcpy(&r->header, (const char *)r->message + header->offset,
               sizeof r->header);
    }
    INDEX_TYPE(r, Pb__RangeResponse, pb__range_response__descriptor, {
        r->kvs = m->kvs;
        r->kv_count = m->n_kvs;
    })
    INDEX_TYPE(r, Pb__PutResponse, pb__put_response__descriptor, {
        r->kvs = &m->prev_kv;
        r->kv_count = m->prev_kv ? 1 : 0;
    })
    INDEX_TYPE(r, Pb__DeleteRangeResponse,
               pb__delete_range_response__descriptor, {
                   r->kvs = m->prev_kvs;
                   r->kv_count = m->n_prev_kvs;
               })
    INDEX_TYPE(r, Pb__TxnResponse, pb__txn_response__descriptor,
               { index_txn(r, m); })
    INDEX_TYPE(r, Pb__MemberListResponse, pb__member_list_response__descriptor,
               {
                   r->members = m->members;
                   r->member_count = m->n_members;
               })
}

void client_reply_give(struct cofre_reply *r, struct cofre_reply **ret_reply)
{
    if (ret_reply) {
        *ret_reply = r;
    } else {
        cofre_reply_free(r);
    }
}

struct cofre_reply *client_reply_new(const ProtobufCMessageDescriptor *type,
                                     struct slice message)
{
    struct cofre_reply *r = mem_zalloc(sizeof *r);
    r->refs = 1;
    arena_init(&r->arena);
    ProtobufCAllocator allocator = grpc_arena_allocator(&r->arena);
    if (!type) {
        /* A message type without fields accepts any message: all its fields are
         * unknown ones. */
        type = &pb__snapshot_request__descriptor;
        r->bytes = (struct cofre_bytes){
            arena_dup(&r->arena, message.data, message.size), message.size};
    }
    r->message =
        protobuf_c_message_unpack(type, &allocator, message.size, message.data);
    if (r->message) {
        index_parts(r);
    }
    return r;
}

struct cofre_reply *cofre_reply_keep(struct cofre_reply *r)
{
    if (r) {
        r->refs++;
    }
    return r;
}

void cofre_reply_free(struct cofre_reply *r)
{
    if (r && --r->refs == 0) {
        arena_release(&r->arena);
        free(r);
    }
}

const ProtobufCMessage *cofre_reply_message(const struct cofre_reply *r)
{
    return r->message;
}

struct cofre_snapshot cofre_reply_snapshot(const struct cofre_reply *r)
{
    return r->snapshot;
}

struct cofre_header client_header(const Pb__ResponseHeader *h)
{
    if (!h) {
        return (struct cofre_header){0};
    }
    return (struct cofre_header){
        .cluster_id = h->cluster_id,
        .member_id = h->member_id,
        .revision = h->revision,
        .raft_term = h->raft_term,
    };
}

struct cofre_header cofre_reply_header(const struct cofre_reply *r)
{
    return client_header(r->header);
}

struct cofre_kv client_kv(const Pb__KeyValue *kv)
{
    return (struct cofre_kv){
        .key = {kv->key.data, kv->key.len},
        .value = {kv->value.data, kv->value.len},
        .create_revision = kv->create_revision,
        .mod_revision = kv->mod_revision,
        .version = kv->version,
        .lease = kv->lease,
    };
}

size_t cofre_reply_kv_count(const struct cofre_reply *r)
{
    return r->kv_count;
}

struct cofre_kv cofre_reply_kv(const struct cofre_reply *r, size_t index)
{
    return client_kv(r->kvs[index]);
}

size_t cofre_reply_member_count(const struct cofre_reply *r)
{
    return r->member_count;
}

struct cofre_member cofre_reply_member(const struct cofre_reply *r,
                                       size_t index)
{
    const Pb__Member *m = r->members[index];
    return (struct cofre_member){
        .id = m->id,
        .name = m->name,
        .peer_url_count = m->n_peerurls,
        .peer_urls = m->peerurls,
        .client_url_count = m->n_clienturls,
        .client_urls = m->clienturls,
        .is_learner = m->islearner,
    };
}

/* The reply's message as a pb_type; NULL if it has another type. */
#define MESSAGE(r, pb_type, pb_descriptor)             \
    ((r)->message->descriptor == &(pb_descriptor)      \
         ? (const pb_type *)(const void *)(r)->message \
         : NULL)

int64_t cofre_reply_deleted(const struct cofre_reply *r)
{
    const Pb__DeleteRangeResponse *m = MESSAGE(
        r, Pb__DeleteRangeResponse, pb__delete_range_response__descriptor);
    return m ? m->deleted : 0;
}

bool cofre_reply_succeeded(const struct cofre_reply *r)
{
    const Pb__TxnResponse *m =
        MESSAGE(r, Pb__TxnResponse, pb__txn_response__descriptor);
    return m && m->succeeded;
}

struct cofre_lease cofre_reply_lease(const struct cofre_reply *r)
{
    const Pb__LeaseGrantResponse *grant = MESSAGE(
        r, Pb__LeaseGrantResponse, pb__lease_grant_response__descriptor);
    const Pb__LeaseKeepAliveResponse *renewal =
        MESSAGE(r, Pb__LeaseKeepAliveResponse,
                pb__lease_keep_alive_response__descriptor);
    const Pb__LeaseTimeToLiveResponse *left =
        MESSAGE(r, Pb__LeaseTimeToLiveResponse,
                pb__lease_time_to_live_response__descriptor);
    if (grant) {
        return (struct cofre_lease){grant->id, grant->ttl, grant->ttl};
    }
    if (renewal) {
        return (struct cofre_lease){renewal->id, renewal->ttl, renewal->ttl};
    }
    if (left) {
        return (struct cofre_lease){left->id, left->ttl, left->grantedttl};
    }
    return (struct cofre_lease){0};
}

uint64_t cofre_reply_member_id(const struct cofre_reply *r)
{
    const Pb__MemberAddResponse *m =
        MESSAGE(r, Pb__MemberAddResponse, pb__member_add_response__descriptor);
    return m && m->member ? m->member->id : 0;
}

void cofre_reply_status(const struct cofre_reply *r,
                        struct cofre_status *ret_status)
{
    const Pb__StatusResponse *m =
        MESSAGE(r, Pb__StatusResponse, pb__status_response__descriptor);
    if (!m) {
        return;
    }
    *ret_status = (struct cofre_status){
        .db_size = m->dbsize,
        .db_size_in_use = m->dbsizeinuse,
        .member_id = client_header(m->header).member_id,
        .leader = m->leader,
        .raft_term = m->raftterm,
        .raft_index = m->raftindex,
        .raft_applied_index = m->raftappliedindex,
        .is_learner = m->islearner,
        .error_count = m->n_errors,
    };
    snprintf(ret_status->version, sizeof ret_status->version, "%s", m->version);
}

struct cofre_event cofre_watch_event(const struct cofre_watch_news *n, size_t i)
{
    const Pb__WatchResponse *m =
        (const Pb__WatchResponse *)(const void *)n->message;
    const Pb__Event *e = m->events[i];
    struct cofre_event event = {
        .is_delete = e->type == PB__EVENT__EVENT_TYPE__DELETE,
        .kv = client_kv(e->kv),
        .has_previous = e->prev_kv != NULL,
    };
    if (e->prev_kv) {
        event.previous = client_kv(e->prev_kv);
    }
    return event;
}
