/* Sends responses: messages, status, and the header blocks around them. */
#include <assert.h>
#include <stdlib.h>

#include "base/endian.h"
#include "grpc/local.h"
#include "grpc/relay.h"

static const nghttp2_nv status_200 = GRPC_NV(":status", "200");
static const nghttp2_nv plain_type =
    GRPC_NV("content-type", "application/grpc");
static const nghttp2_nv encoding_gzip = GRPC_NV("grpc-encoding", "gzip");

static const nghttp2_nv code_headers[] = {
    GRPC_NV("grpc-status", "0"),  GRPC_NV("grpc-status", "1"),
    GRPC_NV("grpc-status", "2"),  GRPC_NV("grpc-status", "3"),
    GRPC_NV("grpc-status", "4"),  GRPC_NV("grpc-status", "5"),
    GRPC_NV("grpc-status", "6"),  GRPC_NV("grpc-status", "7"),
    GRPC_NV("grpc-status", "8"),  GRPC_NV("grpc-status", "9"),
    GRPC_NV("grpc-status", "10"), GRPC_NV("grpc-status", "11"),
    GRPC_NV("grpc-status", "12"), GRPC_NV("grpc-status", "13"),
    GRPC_NV("grpc-status", "14"), GRPC_NV("grpc-status", "15"),
    GRPC_NV("grpc-status", "16"),
};

static nghttp2_nv grpc_reply_type_of(const struct grpc_call *c)
{
    return c->is_plain_type || !c->content_type.name ? plain_type
                                                     : c->content_type;
}

static void grpc_reply_send_head(struct grpc_call *c)
{
    nghttp2_nv nv[3] = {status_200, grpc_reply_type_of(c), encoding_gzip};
    h2_stream_respond(&c->stream, nv, c->is_gzip ? 3 : 2, false);
}

/* Writes grpc-status and, with a text, grpc-message. Returns their number. */
static size_t grpc_reply_put_status(struct grpc_call *c, enum grpc_code code,
                                    const char *text, nghttp2_nv *nv)
{
    assert((unsigned)code <= GRPC_UNAUTHENTICATED);
    nv[0] = code_headers[code];
    if (!text || !text[0]) {
        return 1;
    }
    struct slice value = grpc_status_encode(&c->arena, text);
    nv[1] = (nghttp2_nv)GRPC_NV("grpc-message", "");
    nv[1].value = (uint8_t *)(uintptr_t)value.data;
    nv[1].valuelen = value.size;
    return 2;
}

/* Allocates a chunk for a message. A unary call's response is in the call's
 * arena; messages of a stream are freed when they are sent. */
static struct h2_chunk *grpc_reply_new_chunk(struct grpc_call *c, size_t size)
{
    return h2_chunk_new(grpc_call_is_unary(c) ? &c->arena : NULL,
                        GRPC_PREFIX_BYTES + size);
}

static void grpc_reply_put_prefix(struct h2_chunk *chunk, bool is_compressed,
                                  size_t size)
{
    assert(size <= UINT32_MAX - GRPC_PREFIX_BYTES);
    chunk->data[0] = is_compressed;
    put_be32(chunk->data + 1, (uint32_t)size);
}

/* Queues a chunk in the stream, or in the batch for the I/O thread that has the
 * stream. */
static void grpc_reply_put_chunk(struct grpc_call *c, struct h2_chunk *chunk)
{
    if (c->front) {
        grpc_back_write(c, chunk);
        return;
    }
    if (c->local) {
        grpc_local_write(c->local, chunk);
        return;
    }
    if (!c->stream.is_responded) {
        grpc_reply_send_head(c);
    }
    h2_stream_write(&c->stream, chunk);
}

void grpc_reply_count(struct grpc_call *c, size_t count, size_t bytes)
{
    struct grpc_server_stats *stats = &c->server->stats;
    c->message_bytes += bytes;
    stats->bytes_sent += bytes;
    stats->messages_sent += count;
    c->server->method_stats[c->method - c->server->config.methods].sent +=
        count;
}

static void grpc_reply_write_chunk(struct grpc_call *c, struct h2_chunk *chunk,
                                   size_t message_size)
{
    grpc_reply_count(c, 1, message_size);
    c->handed_over_bytes += c->was_handed_over ? message_size : 0;
    c->handed_over_count += c->was_handed_over;
    grpc_reply_put_chunk(c, chunk);
}

/* Whether to compress a message of this size, which then counts. Compression
 * occupies the thread, and gRPC makes it optional for each message. */
static bool grpc_reply_takes_gzip(struct grpc_call *c, size_t size)
{
    enum { PASS_BYTES_MAX = 4 << 20 };
    struct grpc_server *s = c->server;
    if (!c->is_gzip) {
        return false;
    }
    grpc_gzip_renew(s);
    bool fits = s->gzip_bytes + size <= PASS_BYTES_MAX;
    s->gzip_bytes += fits ? size : 0;
    return fits;
}

static void grpc_reply_write_gzipped(struct grpc_call *c,
                                     const struct slice *parts, size_t count)
{
    struct buf packed = BUF_INIT(UINT32_MAX - GRPC_PREFIX_BYTES);
    if (grpc_gzip_pack(parts, count, &packed) != 0) {
        grpc_finish(c, GRPC_RESOURCE_EXHAUSTED,
                    "grpc: message too large to compress");
    } else {
        struct h2_chunk *chunk = grpc_reply_new_chunk(c, packed.size);
        grpc_reply_put_prefix(chunk, true, packed.size);
        memcpy(chunk->data + GRPC_PREFIX_BYTES, packed.data, packed.size);
        grpc_reply_write_chunk(c, chunk, packed.size);
    }
    buf_release(&packed);
}

void grpc_send(struct grpc_call *c, const ProtobufCMessage *message)
{
    if (!grpc_call_alive(c)) {
        return;
    }
    size_t size = protobuf_c_message_get_packed_size(message);
    struct h2_chunk *chunk = grpc_reply_new_chunk(c, size);
    protobuf_c_message_pack(message, chunk->data + GRPC_PREFIX_BYTES);
    if (grpc_reply_takes_gzip(c, size)) {
        struct slice part = slice_of(chunk->data + GRPC_PREFIX_BYTES, size);
        grpc_reply_write_gzipped(c, &part, 1);
        h2_chunk_free(chunk);
        return;
    }
    grpc_reply_put_prefix(chunk, false, size);
    grpc_reply_write_chunk(c, chunk, size);
}

static void grpc_reply_send_gzipped(struct grpc_call *c, struct slice head,
                                    struct bytes *const *parts, size_t count)
{
    struct slice *slices = mem_alloc((count + 1) * sizeof *slices);
    slices[0] = head;
    for (size_t i = 0; i < count; i++) {
        slices[i + 1] = bytes_slice(parts[i]);
    }
    grpc_reply_write_gzipped(c, slices, count + 1);
    free(slices);
}

void grpc_send_bytes(struct grpc_call *c, struct slice head, struct bytes *tail)
{
    grpc_send_parts(c, head, &tail, tail ? 1 : 0);
}

void grpc_send_parts(struct grpc_call *c, struct slice head,
                     struct bytes *const *parts, size_t count)
{
    if (!grpc_call_alive(c)) {
        return;
    }
    size_t size = head.size;
    for (size_t i = 0; i < count; i++) {
        size += parts[i]->size;
    }
    if (grpc_reply_takes_gzip(c, size)) {
        grpc_reply_send_gzipped(c, head, parts, count);
        return;
    }
    struct h2_chunk *chunk = grpc_reply_new_chunk(c, head.size);
    grpc_reply_put_prefix(chunk, false, size);
    if (head.size) {
        memcpy(chunk->data + GRPC_PREFIX_BYTES, head.data, head.size);
    }
    if (count) {
        h2_chunk_set_tail(chunk, parts[0], c->server->config.budget);
    }
    grpc_reply_write_chunk(c, chunk, size);
    for (size_t i = 1; i < count; i++) {
        struct h2_chunk *more =
            h2_chunk_new(grpc_call_is_unary(c) ? &c->arena : NULL, 0);
        h2_chunk_set_tail(more, parts[i], c->server->config.budget);
        grpc_reply_put_chunk(c, more);
    }
}

/* Appends the slices of the first message, without its prefix, to `parts`.
 * Returns the first chunk of the next message. */
static struct h2_chunk *grpc_reply_parts_of(struct h2_chunk *first,
                                            struct buf *parts)
{
    size_t rest = get_be32(first->data + 1);
    size_t skip = GRPC_PREFIX_BYTES;
    struct h2_chunk *c = first;
    do {
        const struct slice own = slice_from(slice_of(c->data, c->size), skip);
        const struct slice tail = bytes_slice(c->tail);
        buf_append(parts, &own, sizeof own);
        buf_append(parts, &tail, sizeof tail);
        rest -= own.size + tail.size;
        skip = 0;
        c = c->next;
    } while (rest);
    return c;
}

static void grpc_reply_put_chunks(struct grpc_call *c, struct h2_chunk *first,
                                  const struct h2_chunk *end)
{
    while (first != end) {
        struct h2_chunk *next = first->next;
        first->next = NULL;
        grpc_reply_put_chunk(c, first);
        first = next;
    }
}

/* Compresses messages that the server's thread has encoded without compression.
 * That thread counts uncompressed bytes in grpc_call_queued(), so the bytes
 * saved by gzip count as sent. */
static void grpc_reply_gzip_chunks(struct grpc_call *c, struct h2_chunk *first)
{
    while (first) {
        struct buf parts = BUF_INIT(SIZE_MAX);
        struct h2_chunk *end = grpc_reply_parts_of(first, &parts);
        const struct slice *all = (void *)parts.data;
        size_t count = parts.size / sizeof *all, size = GRPC_PREFIX_BYTES;
        for (size_t i = 0; i < count; i++) {
            size += all[i].size;
        }
        if (grpc_reply_takes_gzip(c, size)) {
            size_t before = c->stream.queued;
            grpc_reply_write_gzipped(c, all, count);
            h2_stream_count_taken(&c->stream,
                                  size - (c->stream.queued - before));
            h2_chunks_free(first, end);
        } else {
            grpc_reply_put_chunks(c, first, end);
        }
        buf_release(&parts);
        first = end;
    }
}

void grpc_reply_chunks(struct grpc_call *c, struct h2_chunk *first)
{
    if (c->is_gzip) {
        grpc_reply_gzip_chunks(c, first);
    } else {
        grpc_reply_put_chunks(c, first, NULL);
    }
}

void grpc_finish(struct grpc_call *c, enum grpc_code code, const char *text)
{
    if (!grpc_call_alive(c)) {
        return;
    }
    grpc_call_settle(c, code);
    if (c->front) {
        grpc_back_finish(c, code, text);
        return;
    }
    if (c->local) {
        grpc_local_finish(c->local, text);
        return;
    }
    if (c->stream.is_responded) {
        if (code == GRPC_OK) {
            h2_stream_end(&c->stream, code_headers, 1);
            return;
        }
        nghttp2_nv *nv = arena_alloc(&c->arena, 2 * sizeof *nv);
        size_t n = grpc_reply_put_status(c, code, text, nv);
        h2_stream_end(&c->stream, nv, n);
        return;
    }
    assert(code != GRPC_OK || !grpc_call_is_unary(c));
    nghttp2_nv nv[4] = {status_200, grpc_reply_type_of(c)};
    size_t n = grpc_reply_put_status(c, code, text, nv + 2);
    h2_stream_respond(&c->stream, nv, 2 + n, true);
}

void grpc_reply(struct grpc_call *c, const ProtobufCMessage *message)
{
    grpc_send(c, message);
    grpc_finish(c, GRPC_OK, NULL);
}

void grpc_reply_refuse(struct grpc_call *c, const char *http_status,
                       enum grpc_code code, const char *text)
{
    grpc_call_settle(c, code);
    nghttp2_nv nv[4] = {status_200, grpc_reply_type_of(c)};
    nv[0].value = (uint8_t *)(uintptr_t)http_status;
    size_t n = grpc_reply_put_status(c, code, text, nv + 2);
    h2_stream_respond(&c->stream, nv, 2 + n, true);
}
