/*
 * The report of a host on its peer URL, which any program may answer there. It
 * must be the same after it is encoded and decoded again.
 */
#include "formation/formation.h"
#include "fuzz.h"

enum { TEXT_MAX = 1 << 20 };

static void run(struct slice input)
{
    struct buf first = BUF_INIT(TEXT_MAX), second = BUF_INIT(TEXT_MAX);
    struct formation_report r, again;
    if (formation_report_decode(input, &r) == 0) {
        CHECK(r.members.count <= MEMBERS_MAX &&
              r.bootstrap_members.count <= MEMBERS_MAX);
        CHECK((r.state == FORMATION_WAITING) == (r.expects != NULL));
        formation_report_encode(&r, &first);
        CHECK(formation_report_decode(buf_slice(&first), &again) == 0);
        formation_report_encode(&again, &second);
        CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
        formation_report_release(&again);
        formation_report_release(&r);
    }
    buf_release(&first);
    buf_release(&second);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 2000, .heap_per_byte = 3000};
