/* Formats an event as a line of JSON. A busy member writes 100,000 lines per
 * second, so frequent parts are copied as constant text. */
#include <stdio.h>
#include <time.h>

#include "base/text.h"
#include "internal.h"
#include "proto/rpc.pb-c.h"

/* A key is truncated to 1/KEY_PART of the maximal line, and no further key is
 * begun after 1/KEYS_PART of it, since escaping and base64 may take seven bytes
 * for each byte of a key. */
enum { KEY_PART = 32, KEYS_PART = 4 };

/* Like buf_append(), with an inlined copy if there is room. */
static inline void audit_line_put(struct buf *out, const void *data,
                                  size_t size)
{
    if (out->capacity - out->size >= size) {
        memcpy(out->data + out->size, data, size);
        out->size += size;
    } else {
        buf_append(out, data, size);
    }
}

#define PUT(out, text) audit_line_put(out, text, sizeof text - 1)

static void audit_line_put_str(struct buf *out, const char *text)
{
    audit_line_put(out, text, strlen(text));
}

/* Like text_json_string(), but faster for plain text. */
static bool audit_line_put_text(struct buf *out, struct slice text)
{
    if (text_json_plain(text) < text.size) {
        return text_json_string(out, text);
    }
    PUT(out, "\"");
    if (text.size) {
        audit_line_put(out, text.data, text.size);
    }
    PUT(out, "\"");
    return true;
}

void audit_time(char to[AUDIT_TIME_SIZE])
{
    struct timespec now;
    struct tm tm;
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &tm);
    size_t size = strftime(to, AUDIT_TIME_SIZE, "%Y-%m-%dT%H:%M:%S", &tm);
    snprintf(to + size, AUDIT_TIME_SIZE - size, ".%06ldZ", now.tv_nsec / 1000);
}

/* ---- keys ---- */

struct keys {
    struct buf *out;
    size_t start;     /* offset of the line in `out` */
    size_t bytes_max; /* maximal size of the line */
    uint64_t count, left_out;
};

static const char key_name[] = "key";

/* Keys that are not UTF-8 are also written as base64, so that keys with the
 * same text can be distinguished. */
static void put_key(const struct keys *k, const char *name, struct slice key)
{
    size_t most = k->bytes_max / KEY_PART, size = key.size;
    if (size > most) {
        key.size = most;
        while (key.size > most - 4 && (key.data[key.size] & 0xc0) == 0x80) {
            key.size--;
        }
    }
    if (name == key_name) {
        PUT(k->out, ",\"key\":");
    } else {
        buf_printf(k->out, ",\"%s\":", name);
    }
    if (!audit_line_put_text(k->out, key)) {
        buf_printf(k->out, ",\"%s_base64\":\"", name);
        text_base64(k->out, key);
        PUT(k->out, "\"");
    }
    if (size > most) {
        buf_printf(k->out, ",\"%s_bytes\":%zu", name, size);
    }
}

static void audit_line_see(void *ctx, const struct audit_op *op)
{
    struct keys *k = ctx;
    if (k->out->size - k->start > k->bytes_max / KEYS_PART) {
        k->left_out++;
        return;
    }
    if (k->count++ == 0) {
        PUT(k->out, ",\"keys\":[{\"op\":\"");
    } else {
        PUT(k->out, ",{\"op\":\"");
    }
    audit_line_put_str(k->out, op->what);
    PUT(k->out, "\"");
    put_key(k, key_name, op->key);
    if (op->end.size) {
        put_key(k, "range_end", op->end);
    }
    if (op->lease) {
        buf_printf(k->out, ",\"lease\":\"%llx\"",
                   (unsigned long long)op->lease);
    }
    PUT(k->out, "}");
}

static void put_keys(const struct audit_event *e, size_t start,
                     size_t bytes_max, struct buf *out)
{
    struct keys k = {.out = out, .start = start, .bytes_max = bytes_max};
    audit_each_op(e, audit_line_see, &k);
    if (k.count) {
        PUT(out, "]");
    }
    if (e->lost_count > k.count) {
        k.left_out = e->lost_count - k.count;
    }
    if (k.left_out) {
        PUT(out, ",\"more_keys\":");
        text_decimal(out, k.left_out);
    }
}

/* ---- the rest ---- */

static void put_proof(struct buf *out, enum api_proof proof)
{
    switch (proof) {
    case API_PROOF_NONE:
        PUT(out, ",\"auth\":\"none\",\"address\":");
        break;
    case API_PROOF_TOKEN:
        PUT(out, ",\"auth\":\"token\",\"address\":");
        break;
    case API_PROOF_CERTIFICATE:
        PUT(out, ",\"auth\":\"certificate\",\"address\":");
        break;
    case API_PROOF_PASSWORD:
        PUT(out, ",\"auth\":\"password\",\"address\":");
        break;
    }
}

/* Requests of other types have fields besides keys. */
static bool has_fields(const ProtobufCMessageDescriptor *type)
{
    return type && type != &pb__put_request__descriptor &&
           type != &pb__txn_request__descriptor &&
           type != &pb__range_request__descriptor &&
           type != &pb__delete_range_request__descriptor &&
           type != &pb__watch_create_request__descriptor;
}

static void put_request(const struct audit_event *e, size_t most,
                        struct buf *out)
{
    static const char head[] = ",\"request\":{";
    size_t before = out->size;
    if (has_fields(e->type)) {
        PUT(out, head);
        audit_put_fields(e->type, e->message, most, out);
        if (out->size == before + sizeof head - 1) {
            out->size = before;
        } else {
            PUT(out, "}");
        }
    }
}

void audit_put_line(const struct audit_event *e, const char *time,
                    size_t bytes_max, struct buf *out)
{
    size_t start = out->size;
    PUT(out, "{\"ts\":\"");
    audit_line_put_str(out, time);
    PUT(out, "\",\"user\":");
    audit_line_put_text(out, e->user);
    put_proof(out, e->proof);
    audit_line_put_text(out, e->address);
    PUT(out, ",\"method\":\"");
    audit_line_put_str(out, e->method);
    PUT(out, "\"");
    put_keys(e, start, bytes_max, out);
    put_request(e, start + bytes_max / 4 * 3, out);
    if (e->revision) {
        PUT(out, ",\"revision\":");
        text_decimal(out, (uint64_t)e->revision);
    }
    if (e->result == NULL) {
        PUT(out, ",\"result\":\"OK\"}\n");
        return;
    }
    PUT(out, ",\"result\":\"");
    audit_line_put_str(out, e->result);
    PUT(out, "\"");
    if (e->error) {
        PUT(out, ",\"error\":");
        audit_line_put_text(out, slice_str(e->error));
    }
    PUT(out, "}\n");
}
