/* Draws the bytes that each connection of a flood sends: valid HTTP/1.1, HTTP/2
 * or WebSocket, in shapes that client libraries do not let a test choose. */
#include <nghttp2/nghttp2.h>
#include <stdio.h>

#include "base/endian.h"
#include "greedy.h"
#include "h2/h2.h"

enum {
    FRAME_BYTES_MAX = 16384, /* HTTP/2's default */
    WINDOW_BYTES = 1 << 30,
    /* One such header fits into HPACK's table, so it is repeated in one byte.
     */
    PADDING_BYTES = 2900,
    PADDING_COUNT_MAX = 30, /* above the limit of each protocol */
    PADDING_MAX = H2_STREAM_WINDOW_BYTES - 1000,
};

/* The keys are /b/, /b/x and /b0. */
#define KEY_JSON "\"key\":\"L2IveA==\""
#define SPAN_JSON "\"key\":\"L2Iv\",\"range_end\":\"L2Iw\""
#define KEY_PROTO "\n\4/b/x"
#define SPAN_PROTO "\n\3/b/\22\3/b0"

struct target {
    const char *path;
    const char *body; /* NULL: a GET */
};

static const struct target grpc_targets[] = {
    {KV "Range", KEY_PROTO},
    {KV "Range", SPAN_PROTO},
    {KV "Range", SPAN_PROTO "\30\1"}, /* with a limit of 1 */
    {KV "Range", "\n\3" SINGLE_KEY},
    {KV "RangeStream", SPAN_PROTO},
    {KV "Put", KEY_PROTO},
    {WATCH, "\n\12" SPAN_PROTO},
    {LEASE "LeaseKeepAlive", ""},
    {"/etcdserverpb.Maintenance/Status", ""},
    {"/etcdserverpb.Auth/AuthStatus", ""},
    {"/grpc.health.v1.Health/Check", ""},
};

/* Those with a body come first, because only they work over WebSocket. */
enum { POST_TARGETS = 6 };
static const struct target http_targets[] = {
    {"/v3/kv/range", "{" KEY_JSON "}"},
    {"/v3/kv/range", "{" SPAN_JSON ",\"limit\":20}"},
    {"/v3/kv/put", "{" KEY_JSON "}"},
    {"/v3/watch", "{\"create_request\":{" SPAN_JSON "}}"},
    {"/v3/watch", "{\"create_request\":{" SPAN_JSON ",\"prev_kv\":true}}"},
    {"/v3/lease/keepalive", "{\"ID\":1}"},
    {"/kv/" GREEDY_PREFIX "?recurse&values"},
    {"/kv/" GREEDY_PREFIX "x?wait"},
    {"/kv/" SINGLE_KEY},
    {"/health"},
    {"/readyz"},
    {"/metrics"},
    {"/ui/"},
    {"/ui/status?member=1"},
};

/* Only HTTP/2 can cancel a request. */
enum ending { COMPLETE, LEFT_OPEN, CANCELED, CANCELED_TOGETHER };
static const char *const ending_names[] = {"complete", "left open", "canceled",
                                           "canceled together"};

struct plan {
    const struct target *target;
    bool is_grpc;
    bool is_gzip;
    bool expires;           /* Each call has a deadline of 40 ms. */
    uint64_t padding_count; /* headers of PADDING_BYTES */
    uint64_t frame_bytes;
    enum ending ending;
    struct buf body;
    nghttp2_hd_deflater *hpack;
};

static void scripts_add_bytes(struct buf *b, uint8_t byte, size_t count)
{
    buf_reserve(b, count);
    memset(b->data + b->size, byte, count);
    b->size += count;
}

/* Pads JSON with white space, and protobuf with an unknown field. */
static void scripts_make_body(struct plan *p, uint64_t padding)
{
    struct buf *b = &p->body;
    if (p->is_grpc) {
        size_t mark;
        scripts_add_bytes(b, 0, 5);
        buf_append_str(b, p->target->body);
        if (padding) {
            proto_begin(b, 99, &mark);
            scripts_add_bytes(b, 'x', padding);
            proto_end(b, mark);
        }
        put_be32(b->data + 1, (uint32_t)b->size - 5);
    } else if (p->target->body) {
        scripts_add_bytes(b, ' ', padding);
        buf_append_str(b, p->target->body);
    }
}

/* ---- HTTP/2 ---- */

static void scripts_add_frame(struct buf *b, uint8_t type, uint8_t flags,
                              uint32_t stream, struct slice payload)
{
    uint8_t head[9];
    put_be32(head, (uint32_t)payload.size << 8 | type);
    head[4] = flags;
    put_be32(head + 5, stream);
    buf_append(b, head, sizeof head);
    buf_append_slice(b, payload);
}

static void scripts_add_window(struct buf *b, uint32_t bytes)
{
    uint8_t setting[6] = {0, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE};
    put_be32(setting + 2, bytes);
    scripts_add_frame(b, NGHTTP2_SETTINGS, 0, 0,
                      slice_of(setting, sizeof setting));
}

void script_open_windows(struct buf *b)
{
    scripts_add_window(b, WINDOW_BYTES);
}

/* Without a window, the node must keep the body of every response. */
static void scripts_add_preface(struct buf *b, bool has_window)
{
    uint8_t more[4];
    put_be32(more, WINDOW_BYTES);
    buf_append_str(b, NGHTTP2_CLIENT_MAGIC);
    scripts_add_window(b, has_window ? WINDOW_BYTES : 0);
    scripts_add_frame(b, NGHTTP2_WINDOW_UPDATE, 0, 0,
                      slice_of(more, sizeof more));
}

static nghttp2_nv scripts_header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value,
                        strlen(name), strlen(value)};
}

static void scripts_add_headers(struct buf *b, const struct plan *p,
                                uint32_t stream, uint8_t flags)
{
    uint8_t block[FRAME_BYTES_MAX];
    char padding[PADDING_BYTES + 1] = "";
    nghttp2_nv headers[8 + PADDING_COUNT_MAX] = {
        scripts_header(":method", p->target->body ? "POST" : "GET"),
        scripts_header(":scheme", "https"),
        scripts_header(":path", p->target->path),
        scripts_header(":authority", "127.0.0.1"),
        scripts_header("content-type",
                       p->is_grpc ? "application/grpc" : "application/json"),
        scripts_header(p->is_grpc ? "token" : "authorization", greedy.token)};
    memset(padding, 'x', PADDING_BYTES);
    size_t count = 6;
    if (p->is_gzip) {
        headers[count++] = scripts_header("grpc-encoding", "gzip");
    }
    if (p->expires) {
        headers[count++] = scripts_header("grpc-timeout", "40m");
    }
    for (uint64_t i = 0; i < p->padding_count; i++) {
        headers[count++] = scripts_header("padding", padding);
    }
    ssize_t size =
        nghttp2_hd_deflate_hd(p->hpack, block, sizeof block, headers, count);
    scripts_add_frame(b, NGHTTP2_HEADERS, flags | NGHTTP2_FLAG_END_HEADERS,
                      stream, slice_of(block, (size_t)size));
}

static void scripts_add_cancel(struct buf *b, uint32_t stream)
{
    const uint8_t code[4] = {0, 0, 0, NGHTTP2_CANCEL};
    scripts_add_frame(b, NGHTTP2_RST_STREAM, 0, stream,
                      slice_of(code, sizeof code));
}

/* `end` holds the flags of the last frame. */
static void scripts_add_body(struct buf *b, const struct plan *p,
                             uint32_t stream, uint8_t end)
{
    for (size_t at = 0; at < p->body.size; at += p->frame_bytes) {
        size_t size = at_most(p->body.size - at, p->frame_bytes);
        scripts_add_frame(b, NGHTTP2_DATA, at + size == p->body.size ? end : 0,
                          stream, slice_of(p->body.data + at, size));
    }
}

static void scripts_add_stream(struct buf *b, const struct plan *p,
                               uint32_t stream)
{
    uint8_t end = p->ending == COMPLETE || p->ending == CANCELED
                      ? NGHTTP2_FLAG_END_STREAM
                      : 0;
    scripts_add_headers(b, p, stream, p->body.size ? 0 : end);
    scripts_add_body(b, p, stream, end);
    if (p->ending == CANCELED) {
        scripts_add_cancel(b, stream);
    }
}

/* ---- HTTP/1.1 and WebSocket ---- */

static void scripts_add_head(struct buf *b, const struct plan *p,
                             const char *method)
{
    buf_printf(b, "%s %s HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: %s\r\n",
               method, p->target->path, greedy.token);
    for (uint64_t i = 0; i < p->padding_count; i++) {
        buf_printf(b, "Padding: %0*d\r\n", PADDING_BYTES, 0);
    }
}

/* A body that is left open lacks its last chunk. */
static void scripts_add_request(struct buf *b, const struct plan *p,
                                bool is_complete)
{
    scripts_add_head(b, p, p->body.size ? "POST" : "GET");
    buf_append_str(b, p->body.size ? "Transfer-Encoding: chunked\r\n\r\n" : "");
    for (size_t at = 0; at < p->body.size; at += p->frame_bytes) {
        size_t size = at_most(p->body.size - at, p->frame_bytes);
        buf_printf(b, "%zx\r\n%.*s\r\n", size, (int)size, p->body.data + at);
    }
    buf_append_str(b, !is_complete ? "" : p->body.size ? "0\r\n\r\n" : "\r\n");
}

static void scripts_add_upgrade(struct buf *b, const struct plan *p)
{
    scripts_add_head(b, p, "GET");
    buf_append_str(b, "Connection: Upgrade\r\nUpgrade: websocket\r\n"
                      "Sec-WebSocket-Version: 13\r\n"
                      "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n");
}

/* The mask is zero, so it leaves the text unchanged. */
static void scripts_add_message(struct buf *b, const struct plan *p,
                                bool is_complete)
{
    enum { FINAL = 0x80, TEXT = 1, MASKED = 0x80, TWO_LENGTH_BYTES = 126 };
    for (size_t at = 0; at < p->body.size; at += p->frame_bytes) {
        size_t size = at_most(p->body.size - at, p->frame_bytes);
        bool is_final = is_complete && at + size == p->body.size;
        uint8_t head[8] = {(is_final ? FINAL : 0) | (at == 0 ? TEXT : 0),
                           MASKED | (uint8_t)at_most(size, TWO_LENGTH_BYTES)};
        if (size >= TWO_LENGTH_BYTES) {
            put_be16(head + 2, (uint16_t)size);
        }
        buf_append(b, head, size >= TWO_LENGTH_BYTES ? 8 : 6);
        buf_append(b, p->body.data + at, size);
    }
}

/* ---- drawing a script ---- */

static struct plan scripts_draw_plan(struct rng *r, enum protocol protocol)
{
    struct plan p = {.body = BUF_INIT(SIZE_MAX)};
    /* Only a TLS connection serves the gateway over HTTP/2. */
    p.is_grpc = protocol == HTTP2 && (!greedy.uses_tls || PICK(r, 0, 0, 1));
    p.target = p.is_grpc
                   ? &grpc_targets[rng_below(r, sizeof grpc_targets /
                                                    sizeof *grpc_targets)]
                   : &http_targets[rng_below(
                         r, protocol == WEBSOCKET
                                ? POST_TARGETS
                                : sizeof http_targets / sizeof *http_targets)];
    p.padding_count = PICK(r, 0, 0, 0, 1, 10, 20, PADDING_COUNT_MAX);
    p.frame_bytes = PICK(r, 1, 100, FRAME_BYTES_MAX, FRAME_BYTES_MAX);
    p.ending = protocol == HTTP2 ? rng_below(r, CANCELED_TOGETHER + 1)
                                 : PICK(r, COMPLETE, COMPLETE, LEFT_OPEN);
    nghttp2_hd_deflate_new(&p.hpack, NGHTTP2_DEFAULT_HEADER_TABLE_SIZE);
    scripts_make_body(&p, PICK(r, 0, 0, 0, 1000, 60000, PADDING_MAX));
    return p;
}

void script_draw(struct script *s, struct rng *r, enum protocol protocol,
                 size_t bytes_max)
{
    struct plan p = scripts_draw_plan(r, protocol);
    struct buf *b = &s->bytes;
    uint64_t count = PICK(r, 1, 4, 100, 2000, 25000, 50000);
    bool has_window = PICK(r, 0, 1, 1);
    *s = (struct script){.bytes = BUF_INIT(SIZE_MAX)};
    if (protocol == HTTP2) {
        scripts_add_preface(b, has_window);
        /* The script cannot wait for the node to extend its window. */
        count = at_most(count, H2_CONN_WINDOW_BYTES / (p.body.size + 1));
    } else if (protocol == WEBSOCKET) {
        scripts_add_upgrade(b, &p);
    }
    s->opening_bytes = b->size;
    uint32_t sent = 0;
    for (bool is_last = false; !is_last;) {
        is_last = ++sent == count || (b->size >= bytes_max && sent > 1);
        bool is_complete = !is_last || p.ending != LEFT_OPEN;
        if (protocol == HTTP2) {
            scripts_add_stream(b, &p, 2 * sent - 1);
        } else if (protocol == WEBSOCKET) {
            scripts_add_message(b, &p, is_complete);
        } else {
            scripts_add_request(b, &p, is_complete);
        }
    }
    for (uint32_t i = 0; p.ending == CANCELED_TOGETHER && i < sent; i++) {
        scripts_add_cancel(b, 2 * i + 1);
    }
    printf("    %u times %s, with %lu long headers and %zu bytes in frames of "
           "%lu, %s%s\n",
           sent, p.target->path, p.padding_count, p.body.size, p.frame_bytes,
           ending_names[p.ending],
           protocol == HTTP2 && !has_window ? ", without a window" : "");
    nghttp2_hd_deflate_del(p.hpack);
    buf_release(&p.body);
}

void script_draw_blocked(struct script *s, struct rng *r)
{
    enum { FILLING_COUNT = 2, BURST_BYTES_MAX = 3 << 20 };
    static const struct target filling = {KV "Range", "\n\3" SINGLE_KEY};
    static const struct target targets[] = {
        {KV "Range", KEY_PROTO},
        {"/v3electionpb.Election/Observe", KEY_PROTO}, /* waits */
        {"/etcdserverpb.Maintenance/HashKV", ""},      /* is denied */
    };
    struct buf *b = &s->bytes;
    struct plan p = {.target = &filling,
                     .is_grpc = true,
                     .frame_bytes = FRAME_BYTES_MAX,
                     .body = BUF_INIT(SIZE_MAX)};
    uint32_t sent = 0;
    *s = (struct script){.bytes = BUF_INIT(SIZE_MAX), .is_blocked = true};
    nghttp2_hd_deflate_new(&p.hpack, NGHTTP2_DEFAULT_HEADER_TABLE_SIZE);
    scripts_make_body(&p, 0);
    scripts_add_preface(b, true);
    while (sent < FILLING_COUNT) {
        scripts_add_stream(b, &p, 2 * sent++ + 1);
    }
    s->opening_bytes = b->size;
    p.target = &targets[rng_below(r, sizeof targets / sizeof *targets)];
    p.expires = PICK(r, 0, 1);
    p.padding_count = PICK(r, 0, 1, 1);
    p.ending = PICK(r, COMPLETE, COMPLETE, LEFT_OPEN);
    p.body.size = 0;
    if (p.ending == COMPLETE) {
        scripts_make_body(&p, PICK(r, 0, 0, 16000, PADDING_MAX));
    }
    for (uint64_t count = PICK(r, 100, 500, 500);
         sent < count && b->size + p.body.size < BURST_BYTES_MAX;) {
        scripts_add_stream(b, &p, 2 * sent++ + 1);
    }
    printf("    %u times %s, with %lu long headers and %zu bytes, %s%s\n",
           sent - FILLING_COUNT, p.target->path, p.padding_count, p.body.size,
           ending_names[p.ending], p.expires ? ", with a short deadline" : "");
    nghttp2_hd_deflate_del(p.hpack);
    buf_release(&p.body);
}

/* Replaces the body, which is one gRPC message, with `bytes` of its copies. The
 * last copy may be incomplete. */
static void scripts_repeat_message(struct plan *p, size_t bytes)
{
    struct buf message = BUF_INIT(SIZE_MAX), packed = BUF_INIT(SIZE_MAX);
    struct slice payload = slice_from(buf_slice(&p->body), 5);
    if (p->is_gzip) {
        grpc_gzip_pack(&payload, 1, &packed);
        payload = buf_slice(&packed);
    }
    uint8_t prefix[5] = {p->is_gzip};
    put_be32(prefix + 1, (uint32_t)payload.size);
    buf_append(&message, prefix, sizeof prefix);
    buf_append_slice(&message, payload);
    for (p->body.size = 0; p->body.size < bytes;) {
        buf_append(&p->body, message.data,
                   at_most(message.size, bytes - p->body.size));
    }
    buf_release(&message);
    buf_release(&packed);
}

void script_draw_paused(struct script *s, struct rng *r, size_t bytes_max)
{
    /* Each pair has a stream's first message and the message that it repeats.
     */
    static const struct target targets[][2] = {
        {{WATCH, "\n\5\n\3" SINGLE_KEY}, {WATCH, "\32\2\10\1"}}, /* progress */
        {{LEASE "LeaseKeepAlive", ""}, {LEASE "LeaseKeepAlive", ""}},
    };
    const struct target *pair = targets[PICK(r, 0, 0, 1)];
    struct buf *b = &s->bytes;
    struct plan p = {.target = &pair[0],
                     .is_grpc = true,
                     .is_gzip = PICK(r, 0, 0, 1),
                     .frame_bytes = FRAME_BYTES_MAX,
                     .ending = LEFT_OPEN,
                     .body = BUF_INIT(SIZE_MAX)};
    uint32_t count = (uint32_t)PICK(r, 1, 4, 15, 50);
    /* Either the socket or the window holds the responses back. */
    bool has_window = PICK(r, 0, 1);
    *s = (struct script){.bytes = BUF_INIT(SIZE_MAX),
                         .is_blocked = has_window,
                         .is_paused = true};
    nghttp2_hd_deflate_new(&p.hpack, NGHTTP2_DEFAULT_HEADER_TABLE_SIZE);
    scripts_add_preface(b, has_window);
    scripts_make_body(&p, 0);
    for (uint32_t i = 0; i < count; i++) {
        scripts_add_stream(b, &p, 2 * i + 1);
    }
    s->opening_bytes = b->size;
    uint64_t padding = PICK(r, 0, 0, 3000, 100000, REQUEST_BYTES_MAX);
    p.target = &pair[1];
    p.body.size = 0;
    scripts_make_body(&p, padding);
    scripts_repeat_message(&p, at_most(bytes_max / count, PADDING_MAX));
    for (uint32_t i = 0; i < count; i++) {
        scripts_add_body(b, &p, 2 * i + 1, 0);
    }
    printf("    %u streams of %s, each with %zu bytes of%s messages padded by "
           "%lu%s\n",
           count, p.target->path, p.body.size, p.is_gzip ? " compressed" : "",
           padding, has_window ? "" : ", without a window");
    nghttp2_hd_deflate_del(p.hpack);
    buf_release(&p.body);
}

void script_draw_json_watches(struct script *s, struct rng *r)
{
    static const struct target target = {
        "/v3/watch",
        "{\"create_request\":{\"key\":\"L2Ix\",\"prev_kv\":true}}"};
    struct plan p = {.target = &target,
                     .frame_bytes = FRAME_BYTES_MAX,
                     .body = BUF_INIT(SIZE_MAX)};
    uint64_t count = PICK(r, 4, 16, 16);
    *s = (struct script){.bytes = BUF_INIT(SIZE_MAX), .is_paused = true};
    nghttp2_hd_deflate_new(&p.hpack, NGHTTP2_DEFAULT_HEADER_TABLE_SIZE);
    for (uint64_t i = 0; i < count; i++) {
        scripts_make_body(&p, 0);
    }
    scripts_add_preface(&s->bytes, false);
    scripts_add_stream(&s->bytes, &p, 1);
    s->opening_bytes = s->bytes.size;
    printf("    %lu watches on %s over TLS, without a window\n", count,
           target.path);
    nghttp2_hd_deflate_del(p.hpack);
    buf_release(&p.body);
}
