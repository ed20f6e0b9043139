/* Reference-counted bytes, shared by the log, the store and the connections. */
#include "bytes.h"

#include <assert.h>
#include <stdlib.h>

#include "buf.h"
#include "mem.h"

struct bytes *bytes_new(size_t size)
{
    assert(size <= UINT32_MAX);
    return bytes_init(mem_alloc(sizeof(struct bytes) + size), (uint32_t)size);
}

struct bytes *bytes_copy(struct slice s)
{
    struct bytes *b = bytes_new(s.size);
    if (s.size) {
        memcpy(b->data, s.data, s.size);
    }
    return b;
}

void bytes_unref(struct bytes *b)
{
    if (b &&
        atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) == 1) {
        free(b);
    }
}

struct bytes *bytes_take_buf(struct buf *b)
{
    size_t size;
    uint8_t *data = buf_detach(b, &size);
    data = mem_realloc(data, sizeof(struct bytes) + size);
    memmove(data + sizeof(struct bytes), data, size);
    return bytes_init(data, (uint32_t)size);
}
