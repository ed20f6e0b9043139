/* The memory of one call, see arena.h. */
#include "arena.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "mem.h"

enum {
    /* Blocks double from this size on, because a stream that stays open for
     * days needs little, and is charged only for what it uses. */
    ARENA_FIRST_BLOCK = 512,
    ARENA_BLOCK = 4096 - 64,
    ARENA_ALIGN = 16,
};

struct arena_block {
    struct arena_block *older;
    size_t size;
    _Alignas(ARENA_ALIGN) char data[];
};

void arena_init(struct arena *a)
{
    *a = (struct arena){0};
}

static void arena_use_block(struct arena *a, struct arena_block *b)
{
    a->head = b;
    a->next = b ? b->data : NULL;
    a->end = b ? b->data + b->size : NULL;
}

void arena_release(struct arena *a)
{
    while (a->head) {
        struct arena_block *older = a->head->older;
        free(a->head);
        a->head = older;
    }
    arena_init(a);
}

void arena_reset(struct arena *a)
{
    struct arena_block *kept = NULL;
    for (struct arena_block *b = a->head, *older; b; b = older) {
        older = b->older;
        if (b->size <= ARENA_BLOCK && (kept == NULL || b->size > kept->size)) {
            free(kept);
            kept = b;
            kept->older = NULL;
        } else {
            free(b);
        }
    }
    arena_use_block(a, kept);
    a->used = 0;
}

void *arena_alloc(struct arena *a, size_t size)
{
    size = (size + ARENA_ALIGN - 1) & ~(size_t)(ARENA_ALIGN - 1);
    if ((size_t)(a->end - a->next) < size) {
        size_t least = a->head ? 2 * a->head->size : ARENA_FIRST_BLOCK;
        least = least < ARENA_BLOCK ? least : ARENA_BLOCK;
        size_t block = size > least ? size : least;
        struct arena_block *b = mem_alloc(sizeof *b + block);
        b->size = block;
        if (a->head && size > least) { /* The current block stays in use. */
            b->older = a->head->older;
            a->head->older = b;
            a->used += size;
            return b->data;
        }
        b->older = a->head;
        arena_use_block(a, b);
    }
    void *p = a->next;
    a->next += size;
    a->used += size;
    return p;
}

void *arena_zalloc(struct arena *a, size_t size)
{
    return memset(arena_alloc(a, size), 0, size);
}

void *arena_dup(struct arena *a, const void *data, size_t size)
{
    void *copy = arena_alloc(a, size);
    if (size) {
        memcpy(copy, data, size);
    }
    return copy;
}

char *arena_strdup(struct arena *a, const char *text)
{
    return arena_dup(a, text, strlen(text) + 1);
}

struct slice arena_slice(struct arena *a, struct slice s)
{
    return slice_of(arena_dup(a, s.data, s.size), s.size);
}

char *arena_printf(struct arena *a, const char *format, ...)
{
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    int n = vsnprintf(NULL, 0, format, args);
    va_end(args);
    if (n < 0) {
        va_end(again);
        abort();
    }
    char *text = arena_alloc(a, (size_t)n + 1);
    vsnprintf(text, (size_t)n + 1, format, again);
    va_end(again);
    return text;
}
