/*
 * nghttp2's allocator for a connection that shares its frame buffer. nghttp2
 * allocates 16 KiB with each session to encode one frame at a time, which is
 * half of the memory of an idle connection. h2_conn_send() copies each frame
 * before it returns, so the connections of a thread need only one such buffer.
 */
#include <stdlib.h>

#include "h2/internal.h"

enum { FRAME_PAYLOAD_BYTES = 16384 };

static void *h2_memory_malloc(size_t size, void *ctx)
{
    return malloc(size);
}

static void *h2_memory_calloc(size_t count, size_t size, void *ctx)
{
    return calloc(count, size);
}

static void h2_memory_free(void *old, void *ctx)
{
    const struct h2_conn *c = ctx;
    if (old != c->frame_buffer) {
        free(old);
    }
}

/* The frame buffer is the only block of this size in a session that is being
 * created. It never grows: nghttp2 chains further ones for large headers. */
static void *h2_memory_realloc(void *old, size_t size, void *ctx)
{
    struct h2_conn *c = ctx;
    if (c->wants_frame_buffer && old == NULL && size > FRAME_PAYLOAD_BYTES &&
        size <= sizeof *c->frame_buffer) {
        c->wants_frame_buffer = false;
        return c->frame_buffer;
    }
    return old == c->frame_buffer ? NULL : realloc(old, size);
}

int h2_memory_new_server(struct h2_conn *c, struct h2_frame_buffer *shared,
                         const nghttp2_session_callbacks *callbacks,
                         const nghttp2_option *options)
{
    nghttp2_mem allocator = {c, h2_memory_malloc, h2_memory_free,
                             h2_memory_calloc, h2_memory_realloc};
    c->frame_buffer = shared;
    c->wants_frame_buffer = true;
    int err = nghttp2_session_server_new3(&c->ng, callbacks, c, options,
                                          shared ? &allocator : NULL);
    c->wants_frame_buffer = false;
    return err;
}
