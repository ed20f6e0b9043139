/* Extracts from a request its keys, and the fields that are not secret. */
#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "internal.h"
#include "proto/election.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum {
    DEPTH_MAX = 500, /* nested Txns; api rejects deeper ones */
    TEXT_MAX = 200,  /* bytes logged of a field */
};

typedef void (*see_fn)(void *ctx, const struct audit_op *op);

struct walk {
    see_fn see;
    void *ctx;
};

/* ---- keys ---- */

/* Reports the key and range_end in the given fields, which are 1 and 2 in
 * nearly all requests. */
static void see_key(const struct walk *w, const char *what,
                    struct slice message, uint32_t key, uint32_t end)
{
    struct audit_op op = {.what = what};
    struct proto_field f;
    while (proto_next(&message, &f) > 0) {
        if (f.wire != PROTO_BYTES) {
            continue;
        }
        if (f.number == key) {
            op.key = f.bytes;
        } else if (f.number == end) {
            op.end = f.bytes;
        }
    }
    w->see(w->ctx, &op);
}

static void see_put(const struct walk *w, struct slice message)
{
    struct proto_put put;
    if (proto_decode_put(message, &put) == 0) {
        const struct audit_op op = {
            .what = "put", .key = put.key, .lease = put.lease};
        w->see(w->ctx, &op);
    }
}

static void see_txn(const struct walk *w, struct slice txn, struct slice answer,
                    int depth);

/* The operation of a RequestOp; if several are set, the last one counts. */
static struct proto_field take_op(struct slice message)
{
    struct proto_field f, op = {0};
    while (proto_next(&message, &f) > 0) {
        if (f.wire == PROTO_BYTES && f.number <= REQUEST_OP_REQUEST_TXN) {
            op = f;
        }
    }
    return op;
}

/* `answer`: the ResponseOp; no data: the operation was not applied. */
static void see_op(const struct walk *w, struct slice message,
                   struct slice answer, int depth)
{
    struct proto_field op = take_op(message), found = {0};
    switch (op.number) {
    case REQUEST_OP_REQUEST_PUT:
        see_put(w, op.bytes);
        break;
    case REQUEST_OP_REQUEST_DELETE_RANGE:
        see_key(w, "delete", op.bytes, DELETE_RANGE_REQUEST_KEY,
                DELETE_RANGE_REQUEST_RANGE_END);
        break;
    case REQUEST_OP_REQUEST_RANGE:
        if (answer.data == NULL) {
            see_key(w, "read", op.bytes, RANGE_REQUEST_KEY,
                    RANGE_REQUEST_RANGE_END);
        }
        break;
    case REQUEST_OP_REQUEST_TXN:
        if (answer.data) {
            proto_next(&answer, &found); /* ResponseOp has one field */
        }
        see_txn(w, op.bytes, found.bytes, depth + 1);
        break;
    default:
        break;
    }
}

/* Removes the next ResponseOp from `answer` and returns it. */
static struct slice next_answer(struct slice *answer)
{
    struct proto_field f;
    while (answer->data && proto_next(answer, &f) > 0) {
        if (f.number == TXN_RESPONSE_RESPONSES && f.wire == PROTO_BYTES) {
            return f.bytes;
        }
    }
    return (struct slice){NULL, 0};
}

static bool has_succeeded(struct slice answer)
{
    struct proto_field f;
    while (proto_next(&answer, &f) > 0) {
        if (f.number == TXN_RESPONSE_SUCCEEDED) {
            return f.value != 0;
        }
    }
    return false;
}

static void see_txn(const struct walk *w, struct slice txn, struct slice answer,
                    int depth)
{
    bool is_applied = answer.data != NULL;
    bool succeeded = is_applied && has_succeeded(answer);
    struct proto_field f;
    while (depth < DEPTH_MAX && proto_next(&txn, &f) > 0) {
        bool is_op =
            f.number == TXN_REQUEST_SUCCESS || f.number == TXN_REQUEST_FAILURE;
        if (f.wire != PROTO_BYTES) {
            continue;
        }
        if (f.number == TXN_REQUEST_COMPARE && !is_applied) {
            see_key(w, "read", f.bytes, COMPARE_KEY, COMPARE_RANGE_END);
        } else if (is_op && !is_applied) {
            see_op(w, f.bytes, answer, depth);
        } else if (is_op && succeeded == (f.number == TXN_REQUEST_SUCCESS)) {
            see_op(w, f.bytes, next_answer(&answer), depth);
        }
    }
}

static void see_deleted_keys(const struct walk *w, struct slice keys)
{
    struct proto_field f;
    while (proto_next(&keys, &f) > 0) {
        const struct audit_op op = {.what = "delete", .key = f.bytes};
        w->see(w->ctx, &op);
    }
}

/* The key of a role with the name of a webhook is the webhook's secret: reports
 * the name instead. `role`: the number of the field with the role. */
static bool see_secret(const struct walk *w, const char *what,
                       struct slice message, uint32_t role)
{
    struct proto_field f;
    struct audit_op op = {.what = what};
    while (proto_next(&message, &f) > 0) {
        op.key = f.number == role && f.wire == PROTO_BYTES ? f.bytes : op.key;
    }
    if (!slice_starts(op.key, slice_str(API_RESERVED_PREFIX))) {
        return false;
    }
    w->see(w->ctx, &op);
    return true;
}

/* The permission is a nested message. */
static void see_permission(const struct walk *w, struct slice message)
{
    struct proto_field f;
    if (see_secret(w, "grant", message,
                   AUTH_ROLE_GRANT_PERMISSION_REQUEST_NAME)) {
        return;
    }
    while (proto_next(&message, &f) > 0) {
        if (f.number == AUTH_ROLE_GRANT_PERMISSION_REQUEST_PERM &&
            f.wire == PROTO_BYTES) {
            see_key(w, "grant", f.bytes, PERMISSION_KEY, PERMISSION_RANGE_END);
        }
    }
}

void audit_each_op(const struct audit_event *e, see_fn see, void *ctx)
{
    const struct walk w = {see, ctx};
    const ProtobufCMessageDescriptor *t = e->type;
    if (t == &pb__put_request__descriptor) {
        see_put(&w, e->message);
    } else if (t == &pb__txn_request__descriptor) {
        see_txn(&w, e->message, e->answer, 0);
    } else if (t == &pb__delete_range_request__descriptor) {
        see_key(&w, "delete", e->message, DELETE_RANGE_REQUEST_KEY,
                DELETE_RANGE_REQUEST_RANGE_END);
    } else if (t == &pb__range_request__descriptor ||
               t == &pb__watch_create_request__descriptor) {
        see_key(&w, "read", e->message, RANGE_REQUEST_KEY,
                RANGE_REQUEST_RANGE_END);
    } else if (t == &pb__auth_role_grant_permission_request__descriptor) {
        see_permission(&w, e->message);
    } else if (t == &pb__auth_role_revoke_permission_request__descriptor &&
               !see_secret(&w, "revoke", e->message,
                           AUTH_ROLE_REVOKE_PERMISSION_REQUEST_ROLE)) {
        see_key(&w, "revoke", e->message,
                AUTH_ROLE_REVOKE_PERMISSION_REQUEST_KEY,
                AUTH_ROLE_REVOKE_PERMISSION_REQUEST_RANGE_END);
    } else if (t == &pbl__unlock_request__descriptor) {
        see_key(&w, "delete", e->message, UNLOCK_REQUEST_KEY, 0);
    } else if (t == &pbl__lock_request__descriptor ||
               t == &pbe__campaign_request__descriptor ||
               t == &pbe__leader_request__descriptor) {
        see_key(&w, "read", e->message, LOCK_REQUEST_NAME, 0);
    }
    see_deleted_keys(&w, e->lost_keys);
}

static void see_change(void *found, const struct audit_op *op)
{
    *(bool *)found |= strcmp(op->what, "read") != 0;
}

bool audit_changes_keys(const ProtobufCMessageDescriptor *type,
                        struct slice message)
{
    const struct audit_event e = {.type = type, .message = message};
    bool found = false;
    audit_each_op(&e, see_change, &found);
    return found;
}

/* ---- other fields ---- */

/* Allow-list of fields that are logged besides keys. These names are not secret
 * in any message. */
enum form { PLAIN, HEX, NESTED };
static const struct {
    const char *name;
    enum form form;
} logged_fields[] = {
    {"standbyURLs", PLAIN},
    {"name", PLAIN},
    {"user", PLAIN},
    {"role", PLAIN},
    {"perm", NESTED},
    {"permType", PLAIN},
    {"ID", HEX},
    {"TTL", PLAIN},
    {"lease", HEX},
    {"peerURLs", PLAIN},
    {"memberID", HEX},
    {"targetID", HEX},
    {"isLearner", PLAIN},
    {"alarm", PLAIN},
    {"action", PLAIN},
    {"version", PLAIN},
    {"revision", PLAIN},
    {"physical", PLAIN},
    {"prefix", PLAIN},
    {"each_role", PLAIN},
    {"remove", PLAIN},
    {"max_bytes", PLAIN},
    {"max_keys", PLAIN},
    {"share_percent", PLAIN},
    {"share_weight", PLAIN},
    {"max_watches", PLAIN},
    {"max_connections", PLAIN},
    {"max_leases", PLAIN},
};

static bool audit_request_is_open(const char *name, enum form *ret_form)
{
    for (size_t i = 0; i < sizeof logged_fields / sizeof *logged_fields; i++) {
        if (strcmp(logged_fields[i].name, name) == 0) {
            *ret_form = logged_fields[i].form;
            return true;
        }
    }
    return false;
}

static void audit_request_put_number(const ProtobufCFieldDescriptor *d,
                                     enum form form, uint64_t value,
                                     struct buf *out)
{
    const ProtobufCEnumValue *name =
        d->type == PROTOBUF_C_TYPE_ENUM
            ? protobuf_c_enum_descriptor_get_value(d->descriptor, (int)value)
            : NULL;
    if (name) {
        buf_printf(out, "\"%s\"", name->name);
    } else if (d->type == PROTOBUF_C_TYPE_BOOL) {
        buf_append_str(out, value ? "true" : "false");
    } else {
        buf_printf(out, form == HEX ? "\"%" PRIx64 "\"" : "%" PRId64, value);
    }
}

static void audit_request_put_value(const ProtobufCFieldDescriptor *d,
                                    enum form form, const struct proto_field *f,
                                    struct buf *out)
{
    if (f->wire == PROTO_BYTES) {
        struct slice text = f->bytes;
        text.size = text.size < TEXT_MAX ? text.size : TEXT_MAX;
        text_json_string(out, text);
    } else {
        audit_request_put_number(d, form, f->value, out);
    }
}

static void audit_request_put_name(const ProtobufCFieldDescriptor *d,
                                   bool is_list, struct buf *out)
{
    bool is_first = out->size == 0 || out->data[out->size - 1] == '{';
    buf_printf(out, "%s\"%s\":%s", is_first ? "" : ",", d->name,
               is_list ? "[" : "");
}

/* Appends all values of a field, as an array if it is repeated. */
static void audit_request_put_field(const ProtobufCFieldDescriptor *d,
                                    enum form form, struct slice message,
                                    size_t most, struct buf *out)
{
    bool is_list = d->label == PROTOBUF_C_LABEL_REPEATED;
    struct proto_field f;
    int count = 0;
    while (out->size < most && proto_next(&message, &f) > 0) {
        if (f.number != d->id || (count && !is_list)) {
            continue;
        }
        if (form == NESTED) {
            audit_put_fields(d->descriptor, f.bytes, most, out);
            return;
        }
        if (count++ == 0) {
            audit_request_put_name(d, is_list, out);
        } else {
            buf_append_byte(out, ',');
        }
        audit_request_put_value(d, form, &f, out);
    }
    if (count && is_list) {
        buf_append_byte(out, ']');
    } else if (count == 0 && d->type == PROTOBUF_C_TYPE_ENUM) {
        /* An enum's zero value is not encoded, but has a meaning, such as READ
         * for a permission. */
        audit_request_put_name(d, false, out);
        audit_request_put_number(d, form, 0, out);
    }
}

void audit_put_fields(const ProtobufCMessageDescriptor *type,
                      struct slice message, size_t most, struct buf *out)
{
    enum form form;
    for (unsigned i = 0; type && i < type->n_fields; i++) {
        if (audit_request_is_open(type->fields[i].name, &form)) {
            audit_request_put_field(&type->fields[i], form, message, most, out);
        }
    }
}
