/* Flow control for large requests, on a node with 128 MiB of which 48 are free.
 */
#include "harness.h"

#include "base/admission/memory.h"
#include "grpc/internal.h"

enum { SIZE = 500000, COUNT = 200 };

static const uint8_t zeros[SIZE];

static int64_t measure(int64_t wanted)
{
    return 48 << 20;
}

static struct memory_budget budget = {.unit = 16 << 20, .measure = measure};

static _Atomic uint64_t frozen_ms; /* 0: the clock runs */

uint64_t __real_loop_now_ms(const struct loop *l);
uint64_t __wrap_loop_now_ms(const struct loop *l);
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    uint64_t ms = frozen_ms;
    return ms ? ms : __real_loop_now_ms(l);
}

/* Only `sent` bytes of the message follow. */
static void upload(struct fixture *f, struct exchange *x, size_t sent)
{
    uint8_t prefix[GRPC_PREFIX_BYTES] = {0};
    put_be32(prefix + 1, SIZE);
    begin(f, x, "/t.T/Fail");
    body(x, prefix, sizeof prefix);
    body(x, zeros, sent);
}

static void a_burst_waits_in_its_client(void **state)
{
    static struct exchange all[COUNT];
    struct fixture *f = *state;
    /* On a busy machine, the uploads would count as stalled. */
    frozen_ms = loop_now_ms(f->loop);
    for (int i = 0; i < COUNT; i++) {
        upload(f, &all[i], SIZE - 1);
    }
    /* No message is complete, so only flow control bounds what has arrived. */
    WAIT_FOR(f, budget.bytes[MEMORY_INPUT] > COUNT * (60 << 10));
    for (int i = 0; i < COUNT; i++) {
        body(&all[i], zeros, 1);
        done(&all[i]);
    }
    run(f);
    assert_int_equal(f->messages, COUNT);
    WAIT_FOR(f, budget.uploads == 0);
    frozen_ms = 0;
}

static void stalled_uploads_lose_their_reservations(void **state)
{
    static struct exchange stalled[20], x;
    struct fixture *f = *state;
    for (int i = 0; i < 20; i++) {
        upload(f, &stalled[i], 1);
    }
    WAIT_FOR(f, budget.uploads >= budget.unit / 2);
    upload(f, &x, SIZE);
    done(&x);
    WAIT_FOR(f, x.closed);
    assert_int_equal(f->messages, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_burst_waits_in_its_client),
        TEST(stalled_uploads_lose_their_reservations),
    };
    server_budget = &budget;
    return RUN_GROUP(tests);
}
