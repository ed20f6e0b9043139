/*
 * Prints messages as JSON, driven by their descriptors. Scripts parse the
 * output of etcdctl, so it must equal that of Go's encoding/json for the
 * generated structs: names and order of the fields are those of the .proto
 * files.
 */
#include "base/text.h"
#include "cli/cli.h"

static const void *json_member_at(const ProtobufCMessage *m, size_t offset)
{
    return (const char *)m + offset;
}

static bool is_id(const ProtobufCFieldDescriptor *f)
{
    return f->type == PROTOBUF_C_TYPE_UINT64 &&
           (strcmp(f->name, "cluster_id") == 0 ||
            strcmp(f->name, "member_id") == 0 || strcmp(f->name, "ID") == 0);
}

static void json_number(struct buf *out, const ProtobufCFieldDescriptor *f,
                        const void *at, bool hex_ids)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_INT64:
        buf_printf(out, "%lld", (long long)*(const int64_t *)at);
        break;
    case PROTOBUF_C_TYPE_UINT64:
        buf_printf(out, hex_ids && is_id(f) ? "\"%llx\"" : "%llu",
                   (unsigned long long)*(const uint64_t *)at);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        buf_printf(out, "%u", *(const uint32_t *)at);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        buf_append_str(out, *(const protobuf_c_boolean *)at ? "true" : "false");
        break;
    default: /* int32, enum */
        buf_printf(out, "%d", *(const int32_t *)at);
    }
}

static void json_append_value(struct buf *out,
                              const ProtobufCFieldDescriptor *f, const void *at,
                              bool hex_ids)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        cli_json_message(out, *(ProtobufCMessage *const *)at, hex_ids);
        break;
    case PROTOBUF_C_TYPE_STRING:
        cli_json_string(out, slice_str(*(char *const *)at));
        break;
    case PROTOBUF_C_TYPE_BYTES:
        buf_append_byte(out, '"');
        text_base64(out, proto_slice(*(const ProtobufCBinaryData *)at));
        buf_append_byte(out, '"');
        break;
    default:
        json_number(out, f, at, hex_ids);
    }
}

static size_t value_size(const ProtobufCFieldDescriptor *f)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        return 8;
    case PROTOBUF_C_TYPE_MESSAGE:
    case PROTOBUF_C_TYPE_STRING:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        return 4;
    }
}

static bool json_is_zero(const ProtobufCFieldDescriptor *f, const void *at)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return *(void *const *)at == NULL;
    case PROTOBUF_C_TYPE_STRING:
        return **(char *const *)at == 0;
    case PROTOBUF_C_TYPE_BYTES:
        return ((const ProtobufCBinaryData *)at)->len == 0;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        return *(const uint64_t *)at == 0;
    default:
        return *(const uint32_t *)at == 0;
    }
}

static void json_append_name(struct buf *out, const ProtobufCFieldDescriptor *f,
                             bool *first)
{
    buf_printf(out, "%s\"%s\":", *first ? "" : ",", f->name);
    *first = false;
}

static void json_repeated(struct buf *out, const ProtobufCMessage *m,
                          const ProtobufCFieldDescriptor *f, bool hex_ids)
{
    size_t count = *(const size_t *)json_member_at(m, f->quantifier_offset);
    const char *items = *(char *const *)json_member_at(m, f->offset);
    buf_append_byte(out, '[');
    for (size_t i = 0; i < count; i++) {
        if (i > 0) {
            buf_append_byte(out, ',');
        }
        json_append_value(out, f, items + i * value_size(f), hex_ids);
    }
    buf_append_byte(out, ']');
}

/* Prints the field that is set in a oneof, as a nested object:
 * "Response":{"response_put":{...}}. */
static void json_oneof(struct buf *out, const ProtobufCMessage *m,
                       const ProtobufCFieldDescriptor *f, bool *first,
                       bool hex_ids)
{
    if (*(const uint32_t *)json_member_at(m, f->quantifier_offset) != f->id) {
        return;
    }
    buf_printf(out, "%s\"Response\":{\"%s\":", *first ? "" : ",", f->name);
    json_append_value(out, f, json_member_at(m, f->offset), hex_ids);
    buf_append_byte(out, '}');
    *first = false;
}

void cli_json_body(struct buf *out, const ProtobufCMessage *m, bool hex_ids)
{
    bool first = true;
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
            json_oneof(out, m, f, &first, hex_ids);
        } else if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            if (*(const size_t *)json_member_at(m, f->quantifier_offset) > 0) {
                json_append_name(out, f, &first);
                json_repeated(out, m, f, hex_ids);
            }
        } else if (!json_is_zero(f, json_member_at(m, f->offset))) {
            json_append_name(out, f, &first);
            json_append_value(out, f, json_member_at(m, f->offset), hex_ids);
        }
    }
}

void cli_json_message(struct buf *out, const ProtobufCMessage *m, bool hex_ids)
{
    buf_append_byte(out, '{');
    cli_json_body(out, m, hex_ids);
    buf_append_byte(out, '}');
}
