/*
 * The state file of a data directory, which a disk or an editor may have
 * changed. It must be the same after it is encoded and decoded again.
 */
#include "lifecycle/lifecycle.h"

#include "fuzz.h"

enum { TEXT_MAX = 1 << 20 };

static void run(struct slice input)
{
    struct buf first = BUF_INIT(TEXT_MAX), second = BUF_INIT(TEXT_MAX);
    struct lifecycle s, again;
    if (lifecycle_decode(input, &s) == 0) {
        CHECK(s.phase < LIFECYCLE_PHASES &&
              s.bootstrap_members.count <= MEMBERS_MAX);
        lifecycle_encode(&s, &first);
        CHECK(lifecycle_decode(buf_slice(&first), &again) == 0);
        lifecycle_encode(&again, &second);
        CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
    }
    buf_release(&first);
    buf_release(&second);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 2000, .heap_per_byte = 3000};
