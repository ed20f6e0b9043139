/* A file of users and roles. What is written from it must parse to the same. */
#include "authfile/authfile.h"

#include "fuzz.h"

static void run(struct slice input)
{
    struct buf first = BUF_INIT(SIZE_MAX), second = BUF_INIT(SIZE_MAX),
               why = BUF_INIT(SIZE_MAX);
    struct authfile file, again;
    struct arena arena;
    arena_init(&arena);
    if (authfile_parse(&arena, input, &file, &why) == 0) {
        authfile_write(&file, &first);
        CHECK(authfile_parse(&arena, buf_slice(&first), &again, &why) == 0);
        authfile_write(&again, &second);
        CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
    } else {
        CHECK(slice_starts(buf_slice(&why), slice_str("line ")));
    }
    arena_release(&arena);
    buf_release(&first);
    buf_release(&second);
    buf_release(&why);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 2000, .heap_per_byte = 3000};
