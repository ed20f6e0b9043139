/*
 * Reports events to the audit log: changes that clients make through this
 * member, and rejected calls. A change is written when its entry is applied,
 * with its result; any other call when it ends.
 */
#include "audit.h"
#include "base/err.h"
#include "proto/internal.pb-c.h"

/* ---- changes ---- */

static const ProtobufCMessageDescriptor *audit_type_of(uint32_t field)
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
static bool audit_has_changed(const struct api_change *entry)
{
    struct slice rest = entry->message;
    struct proto_field f;
    switch (entry->field) {
    case ENTRY_PUT:
    case ENTRY_DELETE_RANGE:
    case ENTRY_TXN:
        return entry->out->has_changed;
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
static void audit_put_login(const struct api_change *entry,
                            struct audit_event *e)
{
    struct slice rest = entry->message;
    struct proto_field f;
    e->proof = API_PROOF_PASSWORD;
    while (proto_next(&rest, &f) > 0) {
        if (f.number == INTERNAL_AUTHENTICATE_REQUEST_NAME &&
            f.wire == PROTO_BYTES) {
            e->user = f.bytes;
        }
    }
}

static void audit_on_applied(void *audit, const struct api_change *change)
{
    const struct apply_out *out = change->out;
    /* A call that fails is logged at its end. */
    bool is_due = out->err ? change->is_detached : audit_has_changed(change);
    if (!change->is_kept || !is_due || !audit_wants(audit, change->name)) {
        return;
    }
    struct audit_event e = {
        .method = change->name,
        .user = change->who.user,
        .address = change->who.address,
        .proof = change->who.proof,
        .type = audit_type_of(change->field),
        .message = change->message,
        .answer = out->err ? slice_of(NULL, 0) : buf_slice(&out->body),
        .lost_keys = buf_slice(&out->lost_keys),
        .lost_count = out->lost_count,
        .revision = out->has_changed ? out->revision : 0,
    };
    if (change->field == ENTRY_AUTHENTICATE) {
        audit_put_login(change, &e);
    }
    if (out->err) {
        struct api_status status = api_status_of(out->err);
        e.result = grpc_code_name(status.code);
        e.error = status.text;
    }
    audit_note(audit, &e);
}

/* ---- rejected calls, and calls without an entry ---- */

/* Whether the client's login, token or permissions were rejected. */
static bool audit_is_refusal(int err, enum grpc_code code)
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
                              const struct api_rpc *rpc, struct audit_event *e)
{
    uint32_t field;
    struct slice entry = api_entry_of(call, &field);
    e->type = entry.data ? audit_type_of(field) : rpc->request;
    e->message = entry.data ? entry : grpc_call_message(call);
    if (strcmp(rpc->name, "KV/RangeStream") == 0) {
        e->type = &pb__range_request__descriptor;
    }
}

static void audit_note_end(struct audit *audit, const struct grpc_call *call,
                           struct audit_event *e, int err, enum grpc_code code)
{
    const struct api_identity who = api_identity_of(call);
    e->user = who.user;
    e->address = who.address;
    e->proof = who.proof;
    e->result = code == GRPC_OK ? NULL : grpc_code_name(code);
    e->error = err ? api_status_of(err).text : NULL;
    audit_note(audit, e);
}

/* Whether the end of this call is logged. If the client canceled a change or
 * its deadline passed, the change is logged when it is applied. */
static bool audit_wants_end(const struct api_rpc *rpc,
                            const struct audit_event *e, int err,
                            enum grpc_code code)
{
    bool is_given_up =
        err == 0 && (code == GRPC_CANCELED || code == GRPC_DEADLINE_EXCEEDED);
    if (audit_is_refusal(err, code) || rpc->does == RPC_ACTS) {
        return true;
    }
    return rpc->does == RPC_WRITES && code != GRPC_OK && !is_given_up &&
           (e->type != &pb__txn_request__descriptor ||
            audit_changes_keys(e->type, e->message));
}

static void audit_on_ended(void *audit, struct grpc_call *call,
                           enum grpc_code code, int err)
{
    const struct api_rpc *rpc = api_rpc_at(api_of(call), api_rpc_index(call));
    if ((code != GRPC_OK || rpc->does == RPC_ACTS) &&
        audit_wants(audit, rpc->name)) {
        struct audit_event e = {.method = rpc->name};
        audit_put_request(call, rpc, &e);
        if (audit_wants_end(rpc, &e, err, code)) {
            audit_note_end(audit, call, &e, err, code);
        }
    }
}

static void audit_on_watch_request(void *audit, struct grpc_call *call,
                                   struct slice message, int err)
{
    struct audit_event e = {.method = "Watch/Watch",
                            .type = &pb__watch_create_request__descriptor,
                            .message = message};
    if (err && audit_wants(audit, e.method)) {
        audit_note_end(audit, call, &e, err, api_status_of(err).code);
    }
}

static bool audit_keeps(void *audit, const char *name)
{
    return audit_wants(audit, name);
}

const struct api_hooks audit_hooks = {
    .keeps = audit_keeps,
    .applied = audit_on_applied,
    .ended = audit_on_ended,
    .watch_request = audit_on_watch_request,
};
