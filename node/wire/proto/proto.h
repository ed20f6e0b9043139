/*
 * Hand-written protobuf code for the paths where generated code costs too much:
 * the bytes of a Put go from the client's message into the log entry and from
 * there into the store without becoming a tree of structs.
 *
 * Encoding is canonical if fields are written in ascending order: zero values
 * are left out, and varints have their minimal size. Decoding is as lenient as
 * the reference implementation: unknown fields and fields with another wire
 * type are skipped, and the last value of a scalar counts.
 */
#ifndef PROTO_PROTO_H
#define PROTO_PROTO_H

#include <proto/fields.h> /* generated from the .proto files by fields.awk */
#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/bytes.h"
#include "base/slice.h"
#include "base/varint.h"
#include "rpcs.h"

enum {
    PROTO_VARINT = 0,
    PROTO_FIXED64 = 1,
    PROTO_BYTES = 2,
    PROTO_GROUP = 3,
    PROTO_GROUP_END = 4,
    PROTO_FIXED32 = 5,
};

/* ---- bytes in structs of the generated code, borrowed in both directions
 * ---- */
static inline struct slice proto_slice(ProtobufCBinaryData b)
{
    return slice_of(b.data, b.len);
}

static inline ProtobufCBinaryData proto_binary(struct slice s)
{
    return (ProtobufCBinaryData){s.size, (uint8_t *)(uintptr_t)s.data};
}

/* ---- encoding into memory that is large enough; returns its new end ---- */
static inline size_t proto_u64_size(uint32_t field, uint64_t v)
{
    return v ? varint_size((uint64_t)field << 3) + varint_size(v) : 0;
}

static inline uint8_t *proto_u64(uint8_t *to, uint32_t field, uint64_t v)
{
    if (v) {
        to = varint_put(to, (uint64_t)field << 3 | PROTO_VARINT);
        to = varint_put(to, v);
    }
    return to;
}

/* Writes the tag and the length of a nested message or bytes field. */
static inline uint8_t *proto_head(uint8_t *to, uint32_t field, size_t size)
{
    to = varint_put(to, (uint64_t)field << 3 | PROTO_BYTES);
    return varint_put(to, size);
}

static inline size_t proto_head_size(uint32_t field, size_t size)
{
    return varint_size((uint64_t)field << 3) + varint_size(size);
}

static inline uint8_t *proto_copy(uint8_t *to, struct slice s)
{
    if (s.size) {
        memcpy(to, s.data, s.size);
    }
    return to + s.size;
}

/* ---- encoding into a buffer; ERR_TOO_LARGE: the buffer's maximum ---- */
int proto_add_u64(struct buf *b, uint32_t field, uint64_t v);
/* An empty message is written, too, since it differs from a missing one. */
int proto_add_message(struct buf *b, uint32_t field, struct slice message);
/* An empty field is left out. */
int proto_add_bytes(struct buf *b, uint32_t field, struct slice bytes);
/* Write a nested message of unknown size: begin, add fields, end. */
int proto_begin(struct buf *b, uint32_t field, size_t *ret_mark);
int proto_end(struct buf *b, size_t mark);

/* ---- decoding ---- */
struct proto_field {
    uint32_t number;
    uint32_t wire;
    uint64_t value;     /* varint and fixed */
    struct slice bytes; /* borrowed from the message */
};

/* Reads the next field and removes it from `rest`. 1: a field; 0: the end;
 * ERR_INVALID: malformed bytes, which includes groups. */
int proto_next(struct slice *rest, struct proto_field *ret_field);
/* The same, but skips complete groups, nested up to 32 levels: etcd's members
 * accept them in messages between members. */
int proto_next_but_groups(struct slice *rest, struct proto_field *ret_field);
/* Reads one varint field, which is 0 if absent. ERR_INVALID. */
int proto_decode_number(struct slice message, uint32_t field, int64_t *ret);

/* ---- requests of the hot paths; slices borrow from the message ---- */
struct proto_put {
    struct slice key;
    struct slice value;
    int64_t lease;
    bool prev_kv;
    bool ignore_value;
    bool ignore_lease;
};

struct proto_range {
    struct slice key;
    struct slice end;
    int64_t limit;
    int64_t revision;
    int32_t sort_order;
    int32_t sort_target;
    bool serializable;
    bool keys_only;
    bool count_only;
    int64_t min_mod_revision;
    int64_t max_mod_revision;
    int64_t min_create_revision;
    int64_t max_create_revision;
};

struct proto_delete {
    struct slice key;
    struct slice end;
    bool prev_kv;
};

struct proto_watch_create {
    struct slice key;
    struct slice end;
    int64_t start_revision;
    int64_t watch_id;
    bool progress_notify;
    bool prev_kv;
    bool fragment;
    bool no_put;
    bool no_delete;
};

/* ERR_INVALID: not protobuf. */
int proto_decode_put(struct slice message, struct proto_put *ret);
int proto_decode_range(struct slice message, struct proto_range *ret);
int proto_decode_delete(struct slice message, struct proto_delete *ret);
int proto_decode_watch_create(struct slice message,
                              struct proto_watch_create *ret);

/* A learner or a standby rejects calls with these texts, without executing
 * them, so the caller may send them to another member, writes as well. `text`
 * may be NULL. */
#define PROTO_LEARNER_TEXT "etcdserver: rpc not supported for learner"
#define PROTO_STANDBY_TEXT \
    "cofre: this member is a read-only standby; send writes to the main site"
bool proto_is_learner_text(const char *text);

/* The texts of api/status.h that other modules send or compare. etcd's API
 * gives many errors one gRPC code, and identifies each by its text. */
#define PROTO_AUTH_OFF_TEXT "etcdserver: authentication is not enabled"
#define PROTO_BAD_MEMBER_URLS_TEXT "etcdserver: given member URLs are invalid"
#define PROTO_BAD_TOKEN_TEXT "etcdserver: invalid auth token"
#define PROTO_COMPACTED_TEXT \
    "etcdserver: mvcc: required revision has been compacted"
#define PROTO_FUTURE_TEXT \
    "etcdserver: mvcc: required revision is a future revision"
#define PROTO_KEY_EMPTY_TEXT "etcdserver: key is not provided"
#define PROTO_LEADER_CHANGED_TEXT "etcdserver: leader changed"
#define PROTO_LEARNER_NOT_READY_TEXT                                       \
    "etcdserver: can only promote a learner member which is in sync with " \
    "leader"
#define PROTO_LEASE_NOT_FOUND_TEXT "etcdserver: requested lease not found"
#define PROTO_NOT_ENOUGH_STARTED_TEXT \
    "etcdserver: re-configuration failed due to not enough started members"
#define PROTO_NO_LEADER_TEXT "etcdserver: no leader"
#define PROTO_NO_ROOT_ROLE_TEXT "etcdserver: root user does not have root role"
#define PROTO_OLD_RIGHTS_TEXT "etcdserver: revision of auth store is old"
#define PROTO_ROLE_EXISTS_TEXT "etcdserver: role name already exists"
#define PROTO_STOPPED_TEXT "etcdserver: server stopped"
#define PROTO_TIMEOUT_TEXT "etcdserver: request timed out"
#define PROTO_TOO_LARGE_TEXT "etcdserver: request is too large"
#define PROTO_TOO_MANY_LEARNERS_TEXT \
    "etcdserver: too many learner members in cluster"
#define PROTO_TOO_MANY_OPS_TEXT "etcdserver: too many operations in txn request"
#define PROTO_TOO_MANY_REQUESTS_TEXT "etcdserver: too many requests"
#define PROTO_UNHEALTHY_TEXT "etcdserver: unhealthy cluster"
#define PROTO_USER_EMPTY_TEXT "etcdserver: user name is empty"
/* The beginning of the error by which a member reports that it waits for the
 * store of another member. The command line and the console recognize it. */
#define PROTO_REPAIR_PREFIX "mending"
/* Precedes the prefix in the error of a write that exceeds a quota. */
#define PROTO_QUOTA_TEXT "the quota of "
/* Whether the text is an error of etcd's API, and not one of gRPC or of the
 * connection. */
bool proto_is_api_error(const char *text);
/* Whether this cancel_reason is that of a watch that has lost its permission.
 * Its compact_revision is set only for etcd's Go client. */
static inline bool proto_is_watch_denied(struct slice reason)
{
    return slice_starts(reason, slice_str("rpc error: "));
}

/* Encodes a ConfChange as the data of an entry. Returns one reference. `id` 0:
 * none. */
struct bytes *proto_conf_change(uint64_t id, int type, uint64_t node_id,
                                struct slice context);

#endif
