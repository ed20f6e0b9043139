/*
 * Heads of requests for keys: a line with method and target, and lines with
 * header fields. A name that was read must be the same after it is written as
 * part of a URL and read again.
 */
#include "gateway/key.h"
#include "fuzz.h"

enum { FIELDS_MAX = 8 };

/* Cuts the text before `end`, which becomes a zero. */
static char *take(char **text, char end)
{
    char *from = *text, *at = strchr(from, end);
    *text = at ? at + 1 : from + strlen(from);
    if (at) {
        *at = 0;
    }
    return from;
}

static void check_name(struct arena *arena, const struct key_request *r)
{
    struct buf target = BUF_INIT(SIZE_MAX);
    struct key_request again;
    const char *why, *const none[] = {NULL};
    buf_append_str(&target, GATEWAY_KEY_PREFIX);
    key_put_name(&target, r->name);
    CHECK(key_request_read(arena, "GET", buf_text(&target), none, &again,
                           &why) == 0);
    CHECK(slice_eq(again.name, r->name));
    buf_release(&target);
}

static void run(struct slice input)
{
    struct arena arena;
    struct key_request r;
    const char *why = NULL, *headers[2 * FIELDS_MAX + 1] = {NULL};
    arena_init(&arena);
    char *text = arena_alloc(&arena, input.size + 1);
    memcpy(text, input.data, input.size);
    text[input.size] = 0;
    const char *method = take(&text, ' '), *path = take(&text, '\n');
    for (size_t i = 0; i < FIELDS_MAX && *text; i++) {
        headers[2 * i] = take(&text, ':');
        headers[2 * i + 1] = take(&text, '\n');
    }
    const char *target = arena_printf(&arena, GATEWAY_KEY_PREFIX "%s", path);
    int status = key_request_read(&arena, method, target, headers, &r, &why);
    CHECK((status == 0) == (why == NULL));
    if (status == 0) {
        size_t from = 0, to = 10;
        check_name(&arena, &r);
        CHECK(r.after.revision >= -1);
        CHECK(key_evaluate(&r.conditions, false, 17, 1) != KEY_NOT_MODIFIED);
        CHECK(key_has_conditions(&r.conditions) ||
              key_evaluate(&r.conditions, true, 17, 1) != KEY_FAILED);
        CHECK(r.range == NULL ||
              key_find_range(r.range, 10, &from, &to) != 206 ||
              (from < to && to <= 10));
    }
    arena_release(&arena);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 400, .heap_per_byte = 100};
