/*
 * The state file of a data directory, which a disk or an editor may have
 * changed, and an operator's request. Each must be the same after it is encoded
 * and decoded again.
 */
#include "lifecycle/lifecycle.h"

#include "fuzz.h"
#include "member/member.h"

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
    struct member_request rq, rq_again;
    if (member_request_decode(input, &rq) == 0) {
        first.size = 0;
        member_request_encode(&rq, &first);
        CHECK(member_request_decode(buf_slice(&first), &rq_again) == 0);
        CHECK(rq.kind == rq_again.kind && rq.id == rq_again.id &&
              rq.is_confirmed == rq_again.is_confirmed &&
              rq.replicas == rq_again.replicas &&
              strcmp(rq.lost, rq_again.lost) == 0 &&
              strcmp(rq.set, rq_again.set) == 0);
    }
    buf_release(&first);
    buf_release(&second);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 2000, .heap_per_byte = 3000};
