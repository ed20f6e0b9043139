/* Converts an encoded message to JSON, in one pass over its fields. */
#include <inttypes.h>

#include "base/text.h"
#include "internal.h"

static int pbjson_encode_put_message(const ProtobufCMessageDescriptor *d,
                                     struct slice rest, struct buf *out,
                                     uint32_t depth);

static uint32_t pbjson_encode_wire_of(ProtobufCType t)
{
    return t == PROTOBUF_C_TYPE_STRING || t == PROTOBUF_C_TYPE_BYTES ||
                   t == PROTOBUF_C_TYPE_MESSAGE
               ? PROTO_BYTES
               : PROTO_VARINT;
}

static int pbjson_encode_put_base64(struct buf *out, struct slice s)
{
    size_t before = out->size;
    size_t need = 2 + (s.size + 2) / 3 * 4;
    int err = buf_reserve(out, need);
    if (err) {
        return err;
    }
    buf_append_byte(out, '"');
    text_base64(out, s);
    buf_append_byte(out, '"');
    return out->size - before == need ? 0 : ERR_TOO_LARGE;
}

static int pbjson_encode_put_quoted(struct buf *out, uint64_t value,
                                    bool is_signed)
{
    bool is_negative = is_signed && (int64_t)value < 0;
    int err = buf_append_str(out, is_negative ? "\"-" : "\"");
    err = err ? err : text_decimal(out, is_negative ? -value : value);
    return err ? err : buf_append_byte(out, '"');
}

static int pbjson_encode_put_value(const ProtobufCFieldDescriptor *f,
                                   const struct proto_field *v, struct buf *out,
                                   uint32_t depth)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_BOOL:
        return buf_append_str(out, v->value ? "true" : "false");
    case PROTOBUF_C_TYPE_INT32:
        return buf_printf(out, "%" PRId32, (int32_t)v->value);
    case PROTOBUF_C_TYPE_UINT32:
        return buf_printf(out, "%" PRIu32, (uint32_t)v->value);
    case PROTOBUF_C_TYPE_INT64:
        return pbjson_encode_put_quoted(out, v->value, true);
    case PROTOBUF_C_TYPE_UINT64:
        return pbjson_encode_put_quoted(out, v->value, false);
    case PROTOBUF_C_TYPE_ENUM: {
        const ProtobufCEnumValue *e =
            protobuf_c_enum_descriptor_get_value(f->descriptor, (int)v->value);
        return e ? buf_printf(out, "\"%s\"", e->name)
                 : buf_printf(out, "%" PRId32, (int32_t)v->value);
    }
    case PROTOBUF_C_TYPE_STRING: {
        int err = buf_reserve(out, v->bytes.size * 6 + 2);
        if (err == 0) {
            text_json_string(out, v->bytes);
        }
        return err;
    }
    case PROTOBUF_C_TYPE_BYTES:
        return pbjson_encode_put_base64(out, v->bytes);
    case PROTOBUF_C_TYPE_MESSAGE:
        return pbjson_encode_put_message(f->descriptor, v->bytes, out,
                                         depth + 1);
    default:
        return ERR_UNSUPPORTED;
    }
}

static bool pbjson_encode_is_zero(const ProtobufCFieldDescriptor *f,
                                  const struct proto_field *v)
{
    if (f->type == PROTOBUF_C_TYPE_MESSAGE ||
        (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) {
        return false;
    }
    return pbjson_encode_wire_of(f->type) == PROTO_BYTES ? v->bytes.size == 0
                                                         : v->value == 0;
}

struct position {
    uint32_t last;  /* number of the previous field */
    bool is_listed; /* the JSON list of that field is still open */
    bool is_first;  /* no field is written yet */
};

static int pbjson_encode_put_name(struct position *at,
                                  const ProtobufCFieldDescriptor *f,
                                  struct buf *out)
{
    bool is_list = f->label == PROTOBUF_C_LABEL_REPEATED;
    if (f->id == at->last) {
        return is_list ? buf_append_byte(out, ',') : ERR_INVALID;
    }
    if (f->id < at->last) {
        return ERR_INVALID;
    }
    /* A response may have millions of fields, too many for buf_printf(). */
    int err = buf_append_str(out, at->is_first    ? "\""
                                  : at->is_listed ? "],\""
                                                  : ",\"");
    err = err ? err : buf_append_str(out, f->name);
    err = err ? err : buf_append_str(out, is_list ? "\":[" : "\":");
    *at = (struct position){.last = f->id, .is_listed = is_list};
    return err;
}

/* Writes a packed list: scalars in one field without tags between them. */
static int pbjson_encode_put_packed(struct position *at,
                                    const ProtobufCFieldDescriptor *f,
                                    struct slice rest, struct buf *out)
{
    int err = 0;
    while (rest.size && err == 0) {
        struct proto_field v = {.number = f->id, .wire = PROTO_VARINT};
        if (!varint_take(&rest, &v.value)) {
            return ERR_INVALID;
        }
        err = pbjson_encode_put_name(at, f, out);
        if (err == 0) {
            err = pbjson_encode_put_value(f, &v, out, 0);
        }
    }
    return err;
}

static int pbjson_encode_put_field(struct position *at,
                                   const ProtobufCFieldDescriptor *f,
                                   const struct proto_field *v, struct buf *out,
                                   uint32_t depth)
{
    bool is_list = f->label == PROTOBUF_C_LABEL_REPEATED;
    uint32_t wire = pbjson_encode_wire_of(f->type);
    if (is_list && wire == PROTO_VARINT && v->wire == PROTO_BYTES) {
        return pbjson_encode_put_packed(at, f, v->bytes, out);
    }
    if (v->wire != wire || (!is_list && pbjson_encode_is_zero(f, v))) {
        return 0;
    }
    int err = pbjson_encode_put_name(at, f, out);
    return err ? err : pbjson_encode_put_value(f, v, out, depth);
}

static int pbjson_encode_put_message(const ProtobufCMessageDescriptor *d,
                                     struct slice rest, struct buf *out,
                                     uint32_t depth)
{
    if (depth == PBJSON_MESSAGES_MAX) {
        return ERR_INVALID;
    }
    struct position at = {.is_first = true};
    struct proto_field v;
    int err = buf_append_byte(out, '{');
    while (err == 0) {
        int rc = proto_next(&rest, &v);
        if (rc <= 0) {
            err = rc;
            break;
        }
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field(d, v.number);
        if (f) {
            err = pbjson_encode_put_field(&at, f, &v, out, depth);
        }
    }
    return err ? err : buf_append_str(out, at.is_listed ? "]}" : "}");
}

int pbjson_from_proto(const ProtobufCMessageDescriptor *d, struct slice message,
                      struct buf *out)
{
    return pbjson_encode_put_message(d, message, out, 0);
}
