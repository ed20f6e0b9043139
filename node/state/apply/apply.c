/*
 * Decodes committed entries and calls the function for each kind.
 */
#include "apply.h"

#include <assert.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"
#include "v2entry/v2entry.h"

static void *apply_arena_get(void *ctx, size_t size)
{
    return arena_alloc(ctx, size);
}

static void arena_drop(void *ctx, void *pointer)
{
}

void *apply_unpack(struct apply *a, const ProtobufCMessageDescriptor *d,
                   struct slice message)
{
    static const uint8_t nothing;
    return protobuf_c_message_unpack(d, &a->allocator, message.size,
                                     message.data ? message.data : &nothing);
}

void apply_out_init(struct apply_out *out)
{
    *out = (struct apply_out){0};
    buf_init(&out->body, APPLY_BODY_BYTES_MAX);
}

void apply_out_release(struct apply_out *out)
{
    buf_release(&out->body);
    buf_release(&out->lost_keys);
}

int apply_load(struct apply *a)
{
    int err = apply_alarms_load(a);
    if (err || *a->db == NULL) {
        return err;
    }
    err = auth_load(a->auth, *a->db);
    return err ? err : limits_load(a->limits, *a->db, *a->mvcc);
}

int apply_new(const struct apply_config *config, struct apply **ret_apply)
{
    struct apply *a = mem_zalloc(sizeof *a);
    a->config = *config;
    a->mvcc = config->mvcc;
    a->db = config->db;
    a->lessor = config->lessor;
    a->auth = auth_new(&config->tokens);
    a->limits = limits_new(a->auth, a->lessor);
    arena_init(&a->arena);
    a->allocator = (ProtobufCAllocator){apply_arena_get, arena_drop, &a->arena};
    int err = apply_load(a);
    if (err) {
        apply_free(a);
        return err;
    }
    *ret_apply = a;
    return 0;
}

void apply_free(struct apply *a)
{
    if (a) {
        limits_free(a->limits);
        auth_free(a->auth);
        arena_release(&a->arena);
        free(a->alarms);
        free(a);
    }
}

struct auth *apply_auth(const struct apply *a)
{
    return a->auth;
}

struct limits *apply_limits(const struct apply *a)
{
    return a->limits;
}

void apply_set_store_bytes(struct apply *a, uint64_t bytes)
{
    a->store_bytes = bytes;
}

int apply_check_response(struct apply *a, int err)
{
    if (err == ERR_TOO_LARGE || err == ERR_CORRUPT) {
        a->response_err = err;
        err = 0;
    }
    return err;
}

bool apply_survives_damage(const struct apply *a, int err)
{
    const struct apply_hooks *hooks = &a->config.hooks;
    return err == ERR_CORRUPT && hooks->may_reject &&
           hooks->may_reject(hooks->ctx);
}

/* The error serves to raise the alarm, which quotas of prefixes replace. */
bool apply_over_quota(const struct apply *a, uint64_t cost)
{
    return a->config.quota_bytes && cost &&
           a->store_bytes + cost >= a->config.quota_bytes &&
           limits_book(a->limits)->count == 0;
}

enum {
    ENTRY_V2 = 2
}; /* field of entries from old etcd versions, see v2entry_convert() */

struct entry {
    uint32_t kind; /* field number of the operation; 0: none */
    struct slice message;
    uint64_t request_id;
    struct auth_caller who;
    bool may_be_v2; /* may be a request of the v2 API: v2entry_convert() */
};

static bool is_bookkeeping(const struct proto_field *f)
{
    return f->number == ENTRY_ID || f->number == ENTRY_V2 ||
           f->number == ENTRY_HEADER;
}

static void apply_read_header(const struct proto_field *f, struct entry *e)
{
    if (f->number == REQUEST_HEADER_ID && f->wire == PROTO_VARINT) {
        e->request_id = f->value;
    } else if (f->number == REQUEST_HEADER_USERNAME && f->wire == PROTO_BYTES) {
        e->who.user = f->bytes;
    } else if (f->number == REQUEST_HEADER_AUTH_REVISION &&
               f->wire == PROTO_VARINT) {
        e->who.revision = f->value;
    }
}

/* ERR_INVALID: the entry is malformed. If it has several operations, which no
 * member writes, the one with the lowest field number is used. */
static int decode_entry(struct slice data, struct entry *ret_entry)
{
    struct entry e = {0};
    struct proto_field f, h;
    int more;
    while ((more = proto_next(&data, &f)) > 0) {
        if (f.number == ENTRY_HEADER && f.wire == PROTO_BYTES) {
            while (proto_next(&f.bytes, &h) > 0) {
                apply_read_header(&h, &e);
            }
        } else if (f.number == ENTRY_V2) {
            e.may_be_v2 = true;
        } else if (!is_bookkeeping(&f) && f.wire == PROTO_BYTES &&
                   (e.kind == 0 || f.number <= e.kind)) {
            e.kind = f.number;
            e.message = f.bytes;
        }
    }
    if (more == 0) {
        *ret_entry = e;
    }
    return more;
}

uint64_t apply_request_id(struct slice data)
{
    struct entry e;
    return decode_entry(data, &e) == 0 ? e.request_id : 0;
}

static int cluster_version_set(struct apply *a, struct slice message)
{
    const Pbm__ClusterVersionSetRequest *r =
        apply_unpack(a, &pbm__cluster_version_set_request__descriptor, message);
    if (!r) {
        return ERR_CORRUPT;
    }
    if (a->config.hooks.cluster_version_set) {
        a->config.hooks.cluster_version_set(a->config.hooks.ctx, r->ver);
    }
    return 0;
}

static int member_attributes_set(struct apply *a, struct slice message)
{
    const Pbm__ClusterMemberAttrSetRequest *r = apply_unpack(
        a, &pbm__cluster_member_attr_set_request__descriptor, message);
    if (!r) {
        return ERR_CORRUPT;
    }
    Pbm__Attributes none;
    pbm__attributes__init(&none);
    if (a->config.hooks.member_attributes_set) {
        a->config.hooks.member_attributes_set(
            a->config.hooks.ctx, r->member_id,
            r->member_attributes ? r->member_attributes : &none);
    }
    return 0;
}

static int downgrade_set(struct apply *a, struct slice message)
{
    const Pbm__DowngradeInfoSetRequest *r =
        apply_unpack(a, &pbm__downgrade_info_set_request__descriptor, message);
    if (!r) {
        return ERR_CORRUPT;
    }
    if (a->config.hooks.downgrade_set) {
        a->config.hooks.downgrade_set(a->config.hooks.ctx, r->enabled, r->ver);
    }
    return 0;
}

/* While there is a CORRUPT alarm, all entries that change keys are rejected. */
static bool is_refused_by_corrupt_alarm(const struct apply *a, uint32_t kind)
{
    return a->corrupt_count && kind <= ENTRY_LEASE_REVOKE;
}

static int change_auth(struct apply *a, const struct entry *e, uint64_t index,
                       struct apply_out *out)
{
    int err = auth_apply(a->auth, e->kind, e->message, &a->who, index,
                         apply_clock_ms(a), &out->body);
    if (err == ERR_INVALID) {
        return ERR_CORRUPT;
    }
    if (err == 0 && (e->kind == ENTRY_AUTH_ROLE_DELETE ||
                     e->kind == ENTRY_AUTH_ROLE_GRANT_PERMISSION ||
                     e->kind == ENTRY_AUTH_ROLE_REVOKE_PERMISSION)) {
        limits_follow_roles(a->limits);
    }
    out->err = err;
    return 0;
}

static int apply_limits_set(struct apply *a, struct slice message,
                            struct apply_out *out)
{
    const Pblim__SetRequest *r =
        apply_unpack(a, &pblim__set_request__descriptor, message);
    if (!r) {
        return ERR_CORRUPT;
    }
    out->err = auth_check_admin(a->auth, &a->who);
    out->err = out->err ? out->err : limits_set(a->limits, r);
    return 0;
}

static int apply_dispatch(struct apply *a, const struct entry *e,
                          uint64_t index, struct apply_out *out)
{
    if (is_refused_by_corrupt_alarm(a, e->kind)) {
        out->err = ERR_CORRUPT;
        return 0;
    }
    switch (e->kind) {
    case ENTRY_RANGE:
        return 0; /* reads are not logged by this server, and have no effect */
    case ENTRY_PUT:
        return apply_put(a, e->message, out);
    case ENTRY_DELETE_RANGE:
        return apply_delete(a, e->message, out);
    case ENTRY_TXN:
        return apply_txn(a, e->message, out);
    case ENTRY_COMPACTION:
        return apply_compaction(a, e->message, out);
    case ENTRY_LEASE_GRANT:
        return apply_lease_grant(a, e->message, out);
    case ENTRY_LEASE_REVOKE:
        return apply_lease_revoke(a, e->message, out);
    case ENTRY_ALARM:
        return apply_alarm(a, e->message, out);
    case ENTRY_LEASE_CHECKPOINT:
        return apply_lease_checkpoint(a, e->message, out);
    case ENTRY_CLUSTER_VERSION_SET:
        return cluster_version_set(a, e->message);
    case ENTRY_CLUSTER_MEMBER_ATTR_SET:
        return member_attributes_set(a, e->message);
    case ENTRY_DOWNGRADE_INFO_SET:
        return downgrade_set(a, e->message);
    case ENTRY_DOWNGRADE_VERSION_TEST:
        return 0;
    case ENTRY_LIMITS_SET:
        return apply_limits_set(a, e->message, out);
    default:
        return e->kind >= ENTRY_AUTH_ENABLE &&
                       e->kind <= ENTRY_AUTH_ROLE_REVOKE_PERMISSION
                   ? change_auth(a, e, index, out)
                   : ERR_UNSUPPORTED;
    }
}

/* Applies an entry that may be a request of the v2 API: if it is one, applies
 * the equivalent entry of the current format. */
static int apply_v2_entry(struct apply *a, const struct entry *e,
                          struct slice data, uint64_t index,
                          struct apply_out *out)
{
    struct buf now = BUF_INIT(APPLY_BODY_BYTES_MAX);
    struct entry renewed = {0};
    int err = v2entry_convert(data, &now);
    if (err == ERR_NOT_FOUND) {
        err = apply_dispatch(a, e, index, out);
    } else if (err == 0 && now.size) {
        err = decode_entry(buf_slice(&now), &renewed);
        err = err ? err : apply_dispatch(a, &renewed, index, out);
    }
    buf_release(&now);
    return err;
}

void apply_nothing(struct apply *a, uint64_t index, uint64_t term)
{
    mvcc_begin(*a->mvcc);
    mvcc_end(*a->mvcc, index, term);
}

int apply_entry(struct apply *a, uint64_t index, uint64_t term,
                struct slice data, struct apply_out *out)
{
    if (data.size == 0) {
        apply_nothing(a, index, term);
        return 0;
    }
    struct entry e;
    if (decode_entry(data, &e)) {
        return ERR_CORRUPT;
    }
    /* Receives the response when no client waits for it. */
    struct apply_out unwanted;
    apply_out_init(&unwanted);
    struct apply_out *to = out ? out : &unwanted;
    a->who = a->quirks ? apply_caller_of(a, e.kind, e.who) : e.who;
    a->has_client = out != NULL;
    a->response_err = 0;
    arena_reset(&a->arena);
    struct mvcc *m = *a->mvcc;
    int64_t before = mvcc_revision(m);
    mvcc_begin(m);
    int err = e.may_be_v2 ? apply_v2_entry(a, &e, data, index, to)
                          : apply_dispatch(a, &e, index, to);
    assert(err <= 0);
    if (a->response_err) {
        to->err = a->response_err;
        buf_release(&to->body);
    }
    mvcc_end(m, index, term);
    to->revision = mvcc_revision(m);
    /* An entry is one transaction. */
    assert(to->revision == before || to->revision == before + 1);
    to->has_changed = to->revision > before;
    to->user = e.who.user;
    apply_out_release(&unwanted);
    return err;
}
