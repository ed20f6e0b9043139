#include "proto.h"

#include "base/endian.h"
#include "base/err.h"

enum { GROUP_DEPTH_MAX = 32, NUMBER_MAX = (1 << 29) - 1 };

int proto_add_u64(struct buf *b, uint32_t field, uint64_t v)
{
    if (v == 0) {
        return 0;
    }
    int err = buf_reserve(b, 2 * VARINT_SIZE_MAX);
    if (err == 0) {
        b->size = (size_t)(proto_u64(b->data + b->size, field, v) - b->data);
    }
    return err;
}

int proto_add_message(struct buf *b, uint32_t field, struct slice message)
{
    size_t need = proto_head_size(field, message.size) + message.size;
    int err = buf_reserve(b, need);
    if (err == 0) {
        uint8_t *to = proto_head(b->data + b->size, field, message.size);
        proto_copy(to, message);
        b->size += need;
    }
    return err;
}

int proto_add_bytes(struct buf *b, uint32_t field, struct slice bytes)
{
    return bytes.size ? proto_add_message(b, field, bytes) : 0;
}

int proto_begin(struct buf *b, uint32_t field, size_t *ret_mark)
{
    int err = buf_reserve(b, 2 * VARINT_SIZE_MAX);
    if (err == 0) {
        /* One byte is reserved for the length; proto_end() inserts more. */
        uint8_t *to = proto_head(b->data + b->size, field, 0);
        b->size = (size_t)(to - b->data);
        *ret_mark = b->size;
    }
    return err;
}

int proto_end(struct buf *b, size_t mark)
{
    size_t size = b->size - mark;
    size_t more = varint_size(size) - 1;
    int err = buf_reserve(b, more);
    if (err == 0) {
        if (more) {
            memmove(b->data + mark + more, b->data + mark, size);
        }
        varint_put(b->data + mark - 1, size);
        b->size += more;
    }
    return err;
}

static inline int proto_take_varint(struct slice *rest, uint64_t *ret)
{
    const uint8_t *end = rest->data + rest->size;
    const uint8_t *next = varint_get_strict(rest->data, end, ret);
    if (next == NULL) {
        return ERR_INVALID;
    }
    *rest = slice_of(next, (size_t)(end - next));
    return 0;
}

static inline int proto_take_bytes(struct slice *rest, uint64_t size,
                                   struct slice *ret)
{
    if (size > rest->size) {
        return ERR_INVALID;
    }
    *ret = slice_of(rest->data, (size_t)size);
    *rest = slice_from(*rest, (size_t)size);
    return 0;
}

static inline int proto_take_tag(struct slice *rest, struct proto_field *ret)
{
    uint64_t tag;
    if (proto_take_varint(rest, &tag) || tag >> 3 == 0 ||
        tag >> 3 > NUMBER_MAX) {
        return ERR_INVALID;
    }
    *ret = (struct proto_field){.number = (uint32_t)(tag >> 3),
                                .wire = (uint32_t)(tag & 7)};
    return 0;
}

/* Reads a field's value, of any wire type but groups. */
__attribute__((always_inline)) static inline int
proto_take_value(struct slice *rest, struct proto_field *f)
{
    uint64_t size = 0;
    int err;
    switch (f->wire) {
    case PROTO_VARINT:
        return proto_take_varint(rest, &f->value);
    case PROTO_FIXED64:
        err = proto_take_bytes(rest, 8, &f->bytes);
        f->value = err ? 0 : get_le64(f->bytes.data);
        return err;
    case PROTO_FIXED32:
        err = proto_take_bytes(rest, 4, &f->bytes);
        f->value = err ? 0 : get_le32(f->bytes.data);
        return err;
    case PROTO_BYTES:
        err = proto_take_varint(rest, &size);
        return err ? err : proto_take_bytes(rest, size, &f->bytes);
    default:
        return ERR_INVALID;
    }
}

/* Reads a field of the most common kind: less than 16 KiB of bytes. False:
 * another kind, or malformed. */
static inline bool proto_take_short_bytes(struct slice *rest,
                                          struct proto_field *ret)
{
    const uint8_t *at = rest->data;
    if (rest->size < 3 || at[0] >> 3 == 0 || at[0] >= 0x80 ||
        (at[0] & 7) != PROTO_BYTES) {
        return false;
    }
    bool is_long = at[1] >= 0x80;
    size_t size = is_long ? (at[1] & 0x7fu) | (size_t)at[2] << 7 : at[1];
    size_t head = is_long ? 3 : 2;
    if ((is_long && at[2] >= 0x80) || size > rest->size - head) {
        return false;
    }
    *ret = (struct proto_field){.number = at[0] >> 3,
                                .wire = PROTO_BYTES,
                                .bytes = slice_of(at + head, size)};
    *rest = slice_from(*rest, head + size);
    return true;
}

/* Inline for speed, since every request is decoded twice by the functions
 * below. */
__attribute__((always_inline)) static inline int
proto_read_field(struct slice *rest, struct proto_field *ret_field)
{
    if (rest->size == 0) {
        return 0;
    }
    if (proto_take_short_bytes(rest, ret_field)) {
        return 1;
    }
    return proto_take_tag(rest, ret_field) || proto_take_value(rest, ret_field)
               ? ERR_INVALID
               : 1;
}

int proto_next(struct slice *rest, struct proto_field *ret_field)
{
    return proto_read_field(rest, ret_field);
}

/* Skips to the end of the group whose start was just read. */
static int proto_skip_group(struct slice *rest, uint32_t number)
{
    uint32_t open[GROUP_DEPTH_MAX] = {number};
    int depth = 1;
    while (depth > 0) {
        struct proto_field f;
        if (rest->size == 0 || proto_take_tag(rest, &f)) {
            return ERR_INVALID;
        }
        if (f.wire == PROTO_GROUP) {
            if (depth == GROUP_DEPTH_MAX) {
                return ERR_INVALID;
            }
            open[depth++] = f.number;
        } else if (f.wire == PROTO_GROUP_END) {
            if (open[--depth] != f.number) {
                return ERR_INVALID;
            }
        } else if (proto_take_value(rest, &f)) {
            return ERR_INVALID;
        }
    }
    return 0;
}

int proto_next_but_groups(struct slice *rest, struct proto_field *ret_field)
{
    while (rest->size) {
        struct proto_field f;
        if (proto_take_tag(rest, &f)) {
            return ERR_INVALID;
        }
        if (f.wire != PROTO_GROUP) {
            int err = proto_take_value(rest, &f);
            *ret_field = err ? *ret_field : f;
            return err ? err : 1;
        }
        if (proto_skip_group(rest, f.number)) {
            return ERR_INVALID;
        }
    }
    return 0;
}

int proto_decode_number(struct slice message, uint32_t field, int64_t *ret)
{
    struct proto_field f;
    int more;
    int64_t value = 0;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.number == field && f.wire == PROTO_VARINT) {
            value = (int64_t)f.value;
        }
    }
    if (more == 0) {
        *ret = value;
    }
    return more;
}

/* Number and wire type in one value, so that a field with an unexpected wire
 * type is treated as unknown. */
#define KEY(number, wire) ((number) << 3 | (wire))
#define FIELD_KEY(f) ((f)->number << 3 | (f)->wire)

static void proto_put_field(struct proto_put *p, const struct proto_field *f)
{
    switch (FIELD_KEY(f)) {
    case KEY(PUT_REQUEST_KEY, PROTO_BYTES):
        p->key = f->bytes;
        break;
    case KEY(PUT_REQUEST_VALUE, PROTO_BYTES):
        p->value = f->bytes;
        break;
    case KEY(PUT_REQUEST_LEASE, PROTO_VARINT):
        p->lease = (int64_t)f->value;
        break;
    case KEY(PUT_REQUEST_PREV_KV, PROTO_VARINT):
        p->prev_kv = f->value != 0;
        break;
    case KEY(PUT_REQUEST_IGNORE_VALUE, PROTO_VARINT):
        p->ignore_value = f->value != 0;
        break;
    case KEY(PUT_REQUEST_IGNORE_LEASE, PROTO_VARINT):
        p->ignore_lease = f->value != 0;
        break;
    default:
        break;
    }
}

int proto_decode_put(struct slice message, struct proto_put *ret)
{
    struct proto_put p = {0};
    struct proto_field f;
    int more;
    while ((more = proto_read_field(&message, &f)) > 0) {
        proto_put_field(&p, &f);
    }
    if (more == 0) {
        *ret = p;
    }
    return more;
}

static void proto_range_set_number(struct proto_range *r,
                                   const struct proto_field *f)
{
    int64_t v = (int64_t)f->value;
    switch (f->number) {
    case RANGE_REQUEST_LIMIT:
        r->limit = v;
        break;
    case RANGE_REQUEST_REVISION:
        r->revision = v;
        break;
    case RANGE_REQUEST_SORT_ORDER:
        r->sort_order = (int32_t)v;
        break;
    case RANGE_REQUEST_SORT_TARGET:
        r->sort_target = (int32_t)v;
        break;
    case RANGE_REQUEST_SERIALIZABLE:
        r->serializable = v != 0;
        break;
    case RANGE_REQUEST_KEYS_ONLY:
        r->keys_only = v != 0;
        break;
    case RANGE_REQUEST_COUNT_ONLY:
        r->count_only = v != 0;
        break;
    case RANGE_REQUEST_MIN_MOD_REVISION:
        r->min_mod_revision = v;
        break;
    case RANGE_REQUEST_MAX_MOD_REVISION:
        r->max_mod_revision = v;
        break;
    case RANGE_REQUEST_MIN_CREATE_REVISION:
        r->min_create_revision = v;
        break;
    case RANGE_REQUEST_MAX_CREATE_REVISION:
        r->max_create_revision = v;
        break;
    default:
        break;
    }
}

int proto_decode_range(struct slice message, struct proto_range *ret)
{
    struct proto_range r = {0};
    struct proto_field f;
    int more;
    while ((more = proto_read_field(&message, &f)) > 0) {
        if (f.wire == PROTO_VARINT) {
            proto_range_set_number(&r, &f);
        } else if (f.wire == PROTO_BYTES && f.number == RANGE_REQUEST_KEY) {
            r.key = f.bytes;
        } else if (f.wire == PROTO_BYTES &&
                   f.number == RANGE_REQUEST_RANGE_END) {
            r.end = f.bytes;
        }
    }
    if (more == 0) {
        *ret = r;
    }
    return more;
}

int proto_decode_delete(struct slice message, struct proto_delete *ret)
{
    struct proto_delete d = {0};
    struct proto_field f;
    int more;
    while ((more = proto_read_field(&message, &f)) > 0) {
        if (f.wire == PROTO_BYTES && f.number == DELETE_RANGE_REQUEST_KEY) {
            d.key = f.bytes;
        } else if (f.wire == PROTO_BYTES &&
                   f.number == DELETE_RANGE_REQUEST_RANGE_END) {
            d.end = f.bytes;
        } else if (f.wire == PROTO_VARINT &&
                   f.number == DELETE_RANGE_REQUEST_PREV_KV) {
            d.prev_kv = f.value != 0;
        }
    }
    if (more == 0) {
        *ret = d;
    }
    return more;
}

bool proto_is_learner_text(const char *text)
{
    return text && (strcmp(text, PROTO_LEARNER_TEXT) == 0 ||
                    strcmp(text, PROTO_STANDBY_TEXT) == 0);
}

bool proto_is_api_error(const char *text)
{
    return slice_starts(slice_str(text), slice_str("etcdserver: "));
}
