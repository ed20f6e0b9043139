/* Unpacks protobuf messages into a call's memory. */
#include <stdio.h>

#include "base/text.h"
#include "base/varint.h"
#include "grpc/internal.h"

/* 128 nested Txns have two levels each; the rest is for the innermost
 * request. */
enum { DEPTH_MAX = 300 };

static void *grpc_unpack_arena_get(void *ctx, size_t size)
{
    return arena_alloc(ctx, size);
}

static void grpc_unpack_arena_put(void *ctx, void *p)
{
}

ProtobufCAllocator grpc_arena_allocator(struct arena *a)
{
    return (ProtobufCAllocator){.alloc = grpc_unpack_arena_get,
                                .free = grpc_unpack_arena_put,
                                .allocator_data = a};
}

/* ---- what may be parsed ---- */

/*
 * A request enters the log unchanged, and each member, including an etcd
 * member, must decode it to the same message. protobuf-c accepts bytes that
 * Go's decoder rejects or reads differently, and its strings end at the first
 * zero, so this check rejects such requests. It also limits the nesting,
 * because protobuf-c recurses.
 */
enum verdict { VALID, MALFORMED, NOT_UTF8 };

enum {
    NUMBER_MAX = 0x1fffffff,
    VARINT = 0,
    FIXED64 = 1,
    BYTES = 2,
    FIXED32 = 5
};

struct field {
    uint32_t id;
    uint32_t wire;
    struct slice body; /* content, if `wire` is BYTES */
};

static bool grpc_unpack_take_varint(struct slice *s, uint64_t *ret)
{
    const uint8_t *end = s->data + s->size;
    const uint8_t *next = s->size ? varint_get_strict(s->data, end, ret) : NULL;
    if (next) {
        *s = slice_of(next, (size_t)(end - next));
    }
    return next != NULL;
}

static bool grpc_unpack_take_field(struct slice *s, struct field *ret)
{
    uint64_t tag = 0, n = 0;
    if (!grpc_unpack_take_varint(s, &tag) || tag >> 3 == 0 ||
        tag >> 3 > NUMBER_MAX) {
        return false;
    }
    *ret = (struct field){.id = (uint32_t)(tag >> 3), .wire = tag & 7};
    switch (ret->wire) {
    case VARINT:
        return grpc_unpack_take_varint(s, &n);
    case FIXED64:
        n = 8;
        break;
    case FIXED32:
        n = 4;
        break;
    case BYTES:
        if (!grpc_unpack_take_varint(s, &n)) {
            return false;
        }
        break;
    default:
        return false;
    }
    if (n > s->size) {
        return false;
    }
    ret->body = slice_of(s->data, ret->wire == BYTES ? (size_t)n : 0);
    *s = slice_from(*s, (size_t)n);
    return true;
}

/* Whether a field may have this wire type. All numbers of the API are varints,
 * and a list of them may be packed. */
static bool grpc_unpack_fits(const ProtobufCFieldDescriptor *f, uint32_t wire)
{
    bool is_long = f->type == PROTOBUF_C_TYPE_MESSAGE ||
                   f->type == PROTOBUF_C_TYPE_BYTES ||
                   f->type == PROTOBUF_C_TYPE_STRING;
    return wire == (is_long ? BYTES : VARINT) ||
           (wire == BYTES && f->label == PROTOBUF_C_LABEL_REPEATED);
}

/* When a single message comes twice, some decoders merge the two and others
 * take the last. Returns a bit for each such field, so that grpc_unpack_check()
 * finds the second one; 0 for all other fields. No message of the API has more
 * than 64 fields. */
static uint64_t grpc_unpack_bit_of(const ProtobufCMessageDescriptor *d,
                                   const ProtobufCFieldDescriptor *f)
{
    bool is_single = f->type == PROTOBUF_C_TYPE_MESSAGE &&
                     f->label != PROTOBUF_C_LABEL_REPEATED;
    return is_single ? UINT64_C(1) << (f - d->fields) : 0;
}

static enum verdict grpc_unpack_check(const ProtobufCMessageDescriptor *d,
                                      struct slice s, unsigned levels)
{
    uint64_t seen = 0;
    struct field field;
    while (s.size) {
        if (!grpc_unpack_take_field(&s, &field)) {
            return MALFORMED;
        }
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field(d, field.id);
        if (f == NULL) {
            continue;
        }
        uint64_t bit = grpc_unpack_bit_of(d, f);
        if (!grpc_unpack_fits(f, field.wire) || (seen & bit)) {
            return MALFORMED;
        }
        seen |= bit;
        if (f->type == PROTOBUF_C_TYPE_STRING && !text_is_utf8(field.body)) {
            return NOT_UTF8;
        }
        if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
            enum verdict v = levels ? grpc_unpack_check(f->descriptor,
                                                        field.body, levels - 1)
                                    : MALFORMED;
            if (v != VALID) {
                return v;
            }
        }
    }
    return VALID;
}

static void grpc_unpack_fail(struct grpc_call *c, const char *why)
{
    const char *what = grpc_call_is_unary(c)
                           ? "grpc: error unmarshalling request: "
                           : "grpc: failed to unmarshal the received "
                             "message: ";
    grpc_finish(c, GRPC_INTERNAL, arena_printf(&c->arena, "%s%s", what, why));
}

void *grpc_unpack(struct grpc_call *c, const ProtobufCMessageDescriptor *d,
                  struct slice message)
{
    bool is_stream = c->method->kind == GRPC_BIDI_STREAM;
    ProtobufCAllocator a =
        grpc_arena_allocator(is_stream ? &c->scratch : &c->arena);
    enum verdict v = grpc_unpack_check(d, message, DEPTH_MAX);
    if (v == NOT_UTF8) {
        grpc_unpack_fail(c, "string field contains invalid UTF-8");
        return NULL;
    }
    void *m = v == VALID
                  ? protobuf_c_message_unpack(d, &a, message.size, message.data)
                  : NULL;
    if (m == NULL) {
        grpc_unpack_fail(c, "proto:\xc2\xa0"
                            "cannot parse invalid wire-format data");
    }
    return m;
}
