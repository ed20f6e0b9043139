/*
 * nghttp2's allocator for the connections of a server's thread.
 *
 * nghttp2 allocates 16 KiB with each session to encode one frame at a time,
 * which would be half of the memory of an idle connection. h2_conn_send()
 * copies each frame before it returns, so all connections share one buffer.
 *
 * It also allocates some ten small blocks for each request. A batch of requests
 * has more of them than glibc caches for a thread, so they are kept here.
 */
#include <malloc.h>
#include <stdlib.h>

#include "h2/internal.h"

enum {
    FRAME_PAYLOAD_BYTES = 16384,
    /* The blocks of class n have n * CLASS_BYTES + CLASS_ZERO_BYTES, as those
     * of glibc do. */
    CLASS_BYTES = 16,
    CLASS_ZERO_BYTES = 8,
    KEPT_BLOCKS_MAX = 1024,
};

struct h2_block {
    struct h2_block *next;
};

void h2_memory_trim(struct h2_memory *m)
{
    for (size_t n = 0; n < H2_MEMORY_CLASSES; n++) {
        while (m->kept[n]) {
            struct h2_block *b = m->kept[n];
            m->kept[n] = b->next;
            free(b);
        }
    }
    m->kept_count = 0;
}

static void *h2_memory_malloc(size_t size, void *ctx)
{
    struct h2_memory *m = ctx;
    size_t n = (size + CLASS_BYTES - CLASS_ZERO_BYTES - 1) / CLASS_BYTES;
    if (n >= H2_MEMORY_CLASSES) {
        return malloc(size);
    }
    struct h2_block *b = m->kept[n];
    if (b == NULL) {
        return malloc(n * CLASS_BYTES + CLASS_ZERO_BYTES);
    }
    m->kept[n] = b->next;
    m->kept_count--;
    return b;
}

static void *h2_memory_calloc(size_t count, size_t size, void *ctx)
{
    return calloc(count, size);
}

static void h2_memory_free(void *old, void *ctx)
{
    struct h2_memory *m = ctx;
    if (old == NULL || old == m->frame) {
        return;
    }
    /* For a block below class 0 the difference wraps around. */
    size_t n = (malloc_usable_size(old) - CLASS_ZERO_BYTES) / CLASS_BYTES;
    if (n >= H2_MEMORY_CLASSES || m->kept_count == KEPT_BLOCKS_MAX) {
        free(old);
        return;
    }
    struct h2_block *b = old;
    b->next = m->kept[n];
    m->kept[n] = b;
    m->kept_count++;
}

/* The frame buffer is the only block of this size in a session that is being
 * created. It never grows: nghttp2 chains further ones for large headers. */
static void *h2_memory_realloc(void *old, size_t size, void *ctx)
{
    struct h2_memory *m = ctx;
    if (m->offers_frame && old == NULL && size > FRAME_PAYLOAD_BYTES &&
        size <= sizeof m->frame) {
        m->offers_frame = false;
        return m->frame;
    }
    return old == m->frame ? NULL : realloc(old, size);
}

int h2_memory_new_server(struct h2_conn *c, struct h2_memory *m,
                         const nghttp2_session_callbacks *callbacks,
                         const nghttp2_option *options)
{
    if (m == NULL) {
        return nghttp2_session_server_new2(&c->ng, callbacks, c, options);
    }
    nghttp2_mem allocator = {m, h2_memory_malloc, h2_memory_free,
                             h2_memory_calloc, h2_memory_realloc};
    m->offers_frame = true;
    int err =
        nghttp2_session_server_new3(&c->ng, callbacks, c, options, &allocator);
    m->offers_frame = false;
    return err;
}
