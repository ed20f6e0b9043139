/*
 * Reports events to the audit log: changes that clients make through this
 * member, and refused calls. A change is written when its entry is applied,
 * with its result; any other call when it ends.
 */
#include "audit/audit.h"

#include "auth/auth.h"
#include "internal.h"
#include "proto/election.pb-c.h"
#include "proto/internal.pb-c.h"
#include "proto/keys.pb-c.h"
#include "proto/load.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/times.pb-c.h"

/* protoc-gen-c names this descriptor without an underscore after KV. */
#define pb__hash_kv_request__descriptor pb__hash_kvrequest__descriptor

enum does {
    READS,  /* log its refusals */
    WRITES, /* log its entries and all failures */
    ACTS,   /* no log entry of its own: log the end of each call */
};

struct row {
    const char *name; /* "KV/Put" */
    enum does does;
    const ProtobufCMessageDescriptor *request;
};

/* The columns of proto/rpcs.h. */
#define NO_PATH NULL
#define PATH(path, prefix, name) &prefix##__##name##_request__descriptor
#define ROW(service, method, kind, needs, does, gateway, ...) \
    {#service "/" #method, does, gateway},

/* Indexed like api_methods(). */
static const struct row rows[] = {RPCS(ROW) RPCS_OF_MEMBERS(ROW)};

static const char expired[] = "Lease/Expired";

_Static_assert(sizeof rows / sizeof *rows <= 64,
               "api.audited has one bit for each method");

static uint32_t api_audit_method_of(const struct api *a,
                                    const struct grpc_call *call)
{
    return (uint32_t)(grpc_call_method(call) - a->methods);
}

static bool is_audited(const struct api *a, uint32_t method)
{
    return a->audited >> method & 1;
}

void api_begin_audit(struct api *a)
{
    const struct audit *audit = a->config.audit;
    for (uint32_t i = 0; audit && i < a->method_count; i++) {
        a->audited |= (uint64_t)audit_wants(audit, rows[i].name) << i;
    }
    a->audits_leases = audit && audit_wants(audit, expired);
}

void api_end_audit(struct api *a)
{
    a->audited = 0;
    a->audits_leases = false;
    a->config.audit = NULL;
}

/* ---- who ---- */

/* Fills in the client. `user` empty: no login was needed; then the common name
 * of the client's certificate is used, if it has one. */
static void api_audit_put_caller(const struct api *a,
                                 const struct grpc_call *call,
                                 struct slice user, struct audit_event *e)
{
    struct slice name = grpc_call_common_name(call);
    e->address = grpc_call_address(call);
    if (user.size) {
        e->user = user;
        e->proof = api_token(call).data ? AUDIT_TOKEN : AUDIT_CERTIFICATE;
    } else if (name.size && !auth_is_on(apply_auth(a->config.apply))) {
        e->user = name;
        e->proof = AUDIT_CERTIFICATE;
    }
}

/* ---- changes ---- */

static const ProtobufCMessageDescriptor *api_audit_type_of(uint32_t field)
{
    switch (field) {
    case ENTRY_PUT:
        return &pb__put_request__descriptor;
    case ENTRY_DELETE_RANGE:
        return &pb__delete_range_request__descriptor;
    case ENTRY_TXN:
        return &pb__txn_request__descriptor;
    default: {
        const ProtobufCFieldDescriptor *d =
            protobuf_c_message_descriptor_get_field(
                &pb__internal_raft_request__descriptor, field);
        return d ? d->descriptor : NULL;
    }
    }
}

/* An entry may also only read, or change nothing. */
static bool api_audit_has_changed(const struct api_entry *entry,
                                  const struct apply_out *out)
{
    struct slice rest = entry->message;
    struct proto_field f;
    switch (entry->field) {
    case ENTRY_PUT:
    case ENTRY_DELETE_RANGE:
    case ENTRY_TXN:
        return out->has_changed;
    case ENTRY_ALARM:
        while (proto_next(&rest, &f) > 0) {
            if (f.number == ALARM_REQUEST_ACTION) {
                return f.value != PB__ALARM_REQUEST__ALARM_ACTION__GET;
            }
        }
        return false;
    default:
        return true;
    }
}

/* For a login, the user is in the entry. */
static void audit_put_login(const struct api_entry *entry,
                            struct audit_event *e)
{
    struct slice rest = entry->message;
    struct proto_field f;
    e->proof = AUDIT_PASSWORD;
    while (proto_next(&rest, &f) > 0) {
        if (f.number == INTERNAL_AUTHENTICATE_REQUEST_NAME &&
            f.wire == PROTO_BYTES) {
            e->user = f.bytes;
        }
    }
}

static void api_audit_note_entry(const struct api *a, uint32_t method,
                                 const struct api_entry *entry,
                                 const struct apply_out *out,
                                 struct audit_event *e)
{
    if (out->err == 0 && !api_audit_has_changed(entry, out)) {
        return;
    }
    if (entry->field == ENTRY_AUTHENTICATE) {
        audit_put_login(entry, e);
    }
    e->method = rows[method].name;
    e->type = api_audit_type_of(entry->field);
    e->message = entry->message;
    e->answer = out->err ? (struct slice){NULL, 0} : buf_slice(&out->body);
    e->lost_keys = buf_slice(&out->lost_keys);
    e->lost_count = out->lost_count;
    e->revision = out->has_changed ? out->revision : 0;
    if (out->err) {
        struct api_status status = api_status_of(out->err);
        e->result = grpc_code_name(status.code);
        e->error = status.text;
    }
    audit_note(a->config.audit, e);
}

void api_entry_keep(const struct api *a, const struct grpc_call *call,
                    struct api_entry *entry, uint32_t field,
                    size_t message_size, struct bytes *data,
                    struct apply_out *out)
{
    uint32_t method = api_audit_method_of(a, call);
    api_entry_release(entry);
    if (is_audited(a, method) && rows[method].does == WRITES) {
        size_t head = proto_head_size(field, message_size);
        entry->data = bytes_ref(data);
        entry->field = field;
        entry->message = slice_of(data->data + head, message_size);
        out->lost_keys.max =
            field == ENTRY_LEASE_REVOKE ? API_LOST_KEYS_BYTES : 0;
    }
}

void api_entry_release(struct api_entry *entry)
{
    bytes_unref(entry->data);
    entry->data = NULL;
}

void api_audit_entry(const struct api *a, const struct grpc_call *call,
                     const struct api_entry *entry, const struct apply_out *out)
{
    if (entry->data && out->err == 0 && a->config.audit) {
        struct audit_event e = {0};
        api_audit_put_caller(a, call, out->user, &e);
        api_audit_note_entry(a, api_audit_method_of(a, call), entry, out, &e);
    }
}

/* The user of the call; empty without one. */
static struct slice api_audit_user_of(struct api *a,
                                      const struct grpc_call *call)
{
    struct auth_caller who;
    return api_get_caller(a, call, &who) == 0 ? who.user
                                              : (struct slice){NULL, 0};
}

void api_client_keep(struct api *a, const struct grpc_call *call,
                     struct api_client *ret)
{
    struct audit_event e = {0};
    buf_init(&ret->address, SIZE_MAX);
    buf_init(&ret->user, SIZE_MAX);
    api_audit_put_caller(a, call, api_audit_user_of(a, call), &e);
    buf_append_slice(&ret->address, e.address);
    buf_append_slice(&ret->user, e.user);
    ret->method = api_audit_method_of(a, call);
    ret->proof = e.proof;
}

void api_client_release(struct api_client *client)
{
    buf_release(&client->address);
    buf_release(&client->user);
}

void api_audit_left(const struct api *a, const struct api_client *client,
                    const struct api_entry *entry, const struct apply_out *out)
{
    if (entry->data && a->config.audit) {
        struct audit_event e = {
            .address = buf_slice(&client->address),
            .user = buf_slice(&client->user),
            .proof = client->proof,
        };
        api_audit_note_entry(a, client->method, entry, out, &e);
    }
}

void api_audit_expired(const struct api *a, int64_t lease,
                       const struct apply_out *out)
{
    uint8_t message[1 + VARINT_SIZE_MAX];
    const uint8_t *end =
        proto_u64(message, LEASE_REVOKE_REQUEST_ID, (uint64_t)lease);
    if (a->audits_leases && out->err == 0) {
        const struct audit_event e = {
            .method = expired,
            .type = &pb__lease_revoke_request__descriptor,
            .message = slice_of(message, (size_t)(end - message)),
            .lost_keys = buf_slice(&out->lost_keys),
            .lost_count = out->lost_count,
            .revision = out->has_changed ? out->revision : 0,
        };
        audit_note(a->config.audit, &e);
    }
}

/* ---- refusals, and what has no entry ---- */

/* Whether the client's login, token or permissions were rejected. */
static bool api_audit_is_refusal(int err, enum grpc_code code)
{
    switch (err) {
    case ERR_BAD_LOGIN:
    case ERR_NO_PASSWORD:
    case ERR_USER_EMPTY:
    case ERR_USER_NOT_FOUND:
        return true;
    default:
        /* Some services translate the code, so the error decides. */
        code = err ? api_status_of(err).code : code;
        return code == GRPC_PERMISSION_DENIED || code == GRPC_UNAUTHENTICATED;
    }
}

static void audit_put_request(const struct grpc_call *call,
                              const struct row *row, struct audit_event *e)
{
    const struct grpc_method *m = grpc_call_method(call);
    bool is_call = m->on_end == api_call_end || m->on_end == api_session_end;
    const struct api_call *c = is_call ? grpc_call_ctx(call) : NULL;
    /* the last entry that the call proposed */
    const struct api_entry *entry = c && c->entry.data ? &c->entry : NULL;
    e->type = entry ? api_audit_type_of(entry->field) : row->request;
    e->message = entry ? entry->message : grpc_call_message(call);
    if (strcmp(row->name, "KV/RangeStream") == 0) {
        e->type = &pb__range_request__descriptor;
    }
}

static void audit_note_end(struct api *a, const struct grpc_call *call,
                           struct audit_event *e, int err, enum grpc_code code)
{
    api_audit_put_caller(a, call, api_audit_user_of(a, call), e);
    e->method = rows[api_audit_method_of(a, call)].name;
    e->result = code == GRPC_OK ? NULL : grpc_code_name(code);
    e->error = err ? api_status_of(err).text : NULL;
    audit_note(a->config.audit, e);
}

/* Whether the end of this call is logged. If the client canceled a change or
 * its deadline passed, the change is logged when it is applied. */
static bool audit_wants_end(const struct row *row, const struct audit_event *e,
                            int err, enum grpc_code code)
{
    bool is_given_up =
        err == 0 && (code == GRPC_CANCELED || code == GRPC_DEADLINE_EXCEEDED);
    if (api_audit_is_refusal(err, code) || row->does == ACTS) {
        return true;
    }
    return row->does == WRITES && code != GRPC_OK && !is_given_up &&
           (e->type != &pb__txn_request__descriptor ||
            audit_changes_keys(e->type, e->message));
}

void api_ended(struct api *a, const struct grpc_call *call, enum grpc_code code)
{
    uint32_t method = api_audit_method_of(a, call);
    const struct row *row = &rows[method];
    api_load_end(a, call);
    if (is_audited(a, method) && (code != GRPC_OK || row->does == ACTS)) {
        struct audit_event e = {0};
        audit_put_request(call, row, &e);
        if (audit_wants_end(row, &e, a->failure, code)) {
            audit_note_end(a, call, &e, a->failure, code);
        }
    }
}

void api_audit_watch(const struct api *a, const struct grpc_call *call,
                     struct slice message, int err)
{
    if (is_audited(a, api_audit_method_of(a, call))) {
        struct audit_event e = {
            .type = &pb__watch_create_request__descriptor,
            .message = message,
        };
        audit_note_end(api_of(call), call, &e, err, api_status_of(err).code);
    }
}

/* ---- what has to be kept until then ---- */

/* Keeps the messages of all small unary methods. Those of KV keep theirs only
 * when needed. */
void api_audit_call(const struct api *a, struct grpc_call *call)
{
    uint32_t method = api_audit_method_of(a, call);
    if (is_audited(a, method) && grpc_call_method(call)->kind == GRPC_UNARY &&
        strncmp(rows[method].name, "KV/", 3) != 0) {
        api_audit_read(a, call);
    }
}

void api_audit_read(const struct api *a, struct grpc_call *call)
{
    struct slice kept = {NULL, 0};
    if (is_audited(a, api_audit_method_of(a, call))) {
        kept = grpc_call_keep_message(call);
    }
    (void)kept;
}
