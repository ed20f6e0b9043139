/*
 * A decompressed file of changes. Its records must be the same after they are
 * encoded and decoded again.
 */
#include "backup/changes.h"
#include "fuzz.h"

static void check_observation(struct slice bytes)
{
    struct observation o, same;
    struct buf again = BUF_INIT(1 << 20);
    if (observation_decode(bytes, &o) != 0) {
        return;
    }
    observation_encode(&o, &again);
    CHECK(observation_decode(buf_slice(&again), &same) == 0);
    CHECK(same.time_s == o.time_s && same.revision == o.revision &&
          same.compact_revision == o.compact_revision &&
          same.has_hash == o.has_hash && same.hash == o.hash &&
          same.lease_count == o.lease_count);
    for (size_t i = 0; i < o.lease_count; i++) {
        CHECK(observation_lease(&same, o.leases[i].id) == &same.leases[i]);
        CHECK(same.leases[i].ttl_s == o.leases[i].ttl_s);
    }
    observation_release(&o);
    observation_release(&same);
    buf_release(&again);
}

static void write_again(const struct changes_record *r, struct buf *out)
{
    if (r->kind == CHANGES_CHANGE) {
        changes_add(out, &r->change);
    } else if (r->kind == CHANGES_OBSERVATION) {
        check_observation(r->change.kv);
        changes_add(out, &r->change);
    } else if (r->kind == CHANGES_LEASE) {
        changes_add_lease(out, r->lease.id, r->lease.ttl_s);
    } else {
        changes_add_time(out, &r->time);
    }
}

static void run(struct slice input)
{
    struct changes_record r, same;
    struct buf again = BUF_INIT(1 << 20);
    struct slice rest = input;
    while (changes_next(&rest, &r) == 0) {
        CHECK(rest.data > input.data &&
              rest.data + rest.size == input.data + input.size);
        buf_reset(&again, again.max);
        write_again(&r, &again);
        struct slice one = buf_slice(&again);
        CHECK(changes_next(&one, &same) == 0 && one.size == 0);
        CHECK(same.kind == r.kind);
        CHECK(r.kind != CHANGES_CHANGE ||
              (same.change.revision == r.change.revision &&
               same.change.sub == r.change.sub &&
               slice_eq(same.change.kv, r.change.kv)));
        CHECK(r.kind != CHANGES_LEASE || same.lease.id == r.lease.id);
        CHECK(r.kind != CHANGES_TIME || same.time.to_s == r.time.to_s);
    }
    buf_release(&again);
}

static void seeds(void)
{
    struct buf b = BUF_INIT(1 << 10);
    changes_begin(&b);
    changes_add_time(&b, &(struct times_span){4711, 0, 1797000000});
    changes_add_time(&b, &(struct times_span){4712, 1797000003, 1797000004});
    changes_add_lease(&b, 7587862094551, 60);
    struct restore_lease leases[] = {{7587862094551, 60}, {-1, 5}};
    changes_add_observation(&b,
                            &(struct observation){1797000003, 4711, 4000, true,
                                                  0xfeedf00d, leases, 2});
    changes_add(
        &b, &(struct restore_change){4712, 0, false, slice_str("\x0a\x01k")});
    changes_begin(&b);
    changes_add(
        &b, &(struct restore_change){4713, 2, true, slice_str("\x0a\x01k")});
    fuzz_seed("two", buf_slice(&b));
    buf_release(&b);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .edges_per_byte = 2000, .heap_per_byte = 2000};
