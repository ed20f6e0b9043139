/* Encodes and sends the responses of unary calls. */
#include "internal.h"

void api_encode_ids(struct api *a)
{
    uint8_t *end = proto_u64(a->ids, RESPONSE_HEADER_CLUSTER_ID,
                             a->config.members->cluster_id);
    end = proto_u64(end, RESPONSE_HEADER_MEMBER_ID, a->config.member_id);
    a->ids_size = (size_t)(end - a->ids);
}

void api_body_begin(struct buf *body)
{
    static const uint8_t room[API_BODY_ROOM];
    buf_reset(body, API_SCRATCH_KEEP);
    buf_append(body, room, sizeof room);
}

void api_body_adopt(struct buf *body)
{
    size_t size = body->size;
    body->size = body->capacity = API_BODY_ROOM + size;
    body->data = mem_realloc(body->data, body->capacity);
    memmove(body->data + API_BODY_ROOM, body->data, size);
}

struct bytes *api_body_detach(struct buf *body)
{
    size_t size, capacity = body->capacity;
    uint8_t *data = buf_detach(body, &size);
    /* Spare capacity is not counted, and small responses are not rationed. */
    if (capacity - size > size / 4 ||
        size <= API_BODY_ROOM + ADMIT_SMALL_RESPONSE_BYTES) {
        data = mem_realloc(data, size);
    }
    return bytes_init(data, (uint32_t)(size - API_BODY_ROOM));
}

size_t api_body_bytes_max(const struct memory_budget *budget, uint64_t promised)
{
    int64_t room = memory_for_responses(budget) / ADMIT_RESPONSE_COPIES;
    uint64_t bytes =
        promised + (room < ADMIT_SAFE_RESPONSE_BYTES ? ADMIT_SAFE_RESPONSE_BYTES
                                                     : (uint64_t)room);
    return bytes < APPLY_BODY_BYTES_MAX ? bytes : APPLY_BODY_BYTES_MAX;
}

size_t api_header(const struct api *a, int64_t revision,
                  uint8_t to[API_HEADER_BYTES_MAX])
{
    enum { HEAD_BYTES = 2 }; /* tag and a size below 128 */
    uint8_t *fields = to + HEAD_BYTES;
    memcpy(fields, a->ids, sizeof a->ids);
    uint8_t *end = proto_u64(fields + a->ids_size, RESPONSE_HEADER_REVISION,
                             (uint64_t)revision);
    end = proto_u64(end, RESPONSE_HEADER_RAFT_TERM,
                    replica_term(a->config.replica));
    /* Every response has its header in the same field. */
    proto_head(to, PUT_RESPONSE_HEADER, (size_t)(end - fields));
    return (size_t)(end - to);
}

void api_header_pb(const struct api *a, int64_t revision,
                   Pb__ResponseHeader *ret_header)
{
    pb__response_header__init(ret_header);
    ret_header->cluster_id = a->config.members->cluster_id;
    ret_header->member_id = a->config.member_id;
    ret_header->revision = revision;
    ret_header->raft_term = replica_term(a->config.replica);
}

void api_respond(struct api *a, struct grpc_call *call, int64_t revision,
                 struct slice body)
{
    uint8_t head[API_HEADER_BYTES_MAX + API_SMALL_BODY];
    size_t size = api_header(a, revision, head);
    if (body.size <= API_SMALL_BODY) {
        proto_copy(head + size, body);
        grpc_send_bytes(call, slice_of(head, size + body.size), NULL);
    } else {
        struct bytes *tail = bytes_copy(body);
        grpc_send_bytes(call, slice_of(head, size), tail);
        bytes_unref(tail);
    }
    grpc_finish(call, GRPC_OK, NULL);
}

void api_respond_body(struct api *a, struct grpc_call *call, int64_t revision,
                      struct buf *body)
{
    struct slice content = slice_from(buf_slice(body), API_BODY_ROOM);
    if (content.size <= API_SCRATCH_KEEP) {
        api_respond(a, call, revision, content);
        return;
    }
    uint8_t head[API_HEADER_BYTES_MAX];
    size_t size = api_header(a, revision, head);
    struct bytes *tail = api_body_detach(body);
    grpc_send_bytes(call, slice_of(head, size), tail);
    bytes_unref(tail);
    grpc_finish(call, GRPC_OK, NULL);
}

Pb__ResponseHeader *api_new_header(struct grpc_call *call)
{
    const struct api *a = api_of(call);
    Pb__ResponseHeader *header =
        arena_alloc(grpc_call_arena(call), sizeof *header);
    api_header_pb(a, mvcc_revision(*a->mvcc), header);
    return header;
}
