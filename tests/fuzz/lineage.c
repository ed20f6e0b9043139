/*
 * A lineage, as members send it and as stores hold it. It must be the same
 * after it is encoded and decoded again, and can be compared with any other.
 */
#include "lineage/lineage.h"

#include "fuzz.h"

static const struct lineage sample = {
    {5, 4, 19},
    30,
    25,
    3,
    {{0, 1, 1, 1}, {0xd, 3, 20, 15}, {0xe, 4, 25, 19, 4}}};

static void run(struct slice input)
{
    struct lineage l, again;
    if (lineage_decode(input, &l) != 0) {
        CHECK(l.count == 0);
        return;
    }
    struct bytes *first = lineage_encode(&l);
    CHECK(lineage_decode(bytes_slice(first), &again) == 0);
    struct bytes *second = lineage_encode(&again);
    CHECK(slice_eq(bytes_slice(first), bytes_slice(second)));
    const struct lineage_comparison there = lineage_compare(&l, &sample),
                                    back = lineage_compare(&sample, &l);
    CHECK((there.relation == LINEAGE_UNKNOWN) ==
          (back.relation == LINEAGE_UNKNOWN));
    CHECK(lineage_locate(&l, 20, lineage_mark(&l, 20)) != LINEAGE_DIVERGED);
    bytes_unref(first);
    bytes_unref(second);
}

static void seeds(void)
{
    struct bytes *encoded = lineage_encode(&sample);
    fuzz_seed("recovered", bytes_slice(encoded));
    bytes_unref(encoded);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .edges_per_byte = 200, .heap_per_byte = 20};
