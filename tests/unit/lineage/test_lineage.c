/* The comparison of lineages: single cases, and random trees of branches
 * against a model that has every entry. */
#include "../test.h"
#include "base/rng.h"
#include "lineage/lineage.h"

static void histories(void **state)
{
    static const struct {
        struct history a, b;
        bool differ;
    } rows[] = {
        {{1, 0, 0}, {1, 0, 0}, false},
        {{1, 0, 0}, {0, 0, 0}, false},
        {{1, 0, 0}, {2, 0, 0}, true},
        {{2, 1, 9}, {1, 0, 0}, true},
        {{2, 1, 9}, {3, 1, 9}, true},
        /* Restored members that have no id yet. */
        {{0, 1, 9}, {1, 0, 0}, true},
        {{0, 1, 9}, {2, 1, 9}, false},
        {{0, 1, 9}, {0, 0, 0}, false},
        {{0, 1, 9}, {2, 1, 8}, true},
        {{0, 0, 9}, {1, 0, 0}, true},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(history_differs(&rows[i].a, &rows[i].b),
                         rows[i].differ);
        assert_int_equal(history_differs(&rows[i].b, &rows[i].a),
                         rows[i].differ);
    }
}

static void expect(const struct lineage *a, const struct lineage *b,
                   enum lineage_relation relation, int64_t revision)
{
    const struct lineage_comparison c = lineage_compare(a, b);
    assert_int_equal(c.relation, relation);
    assert_int_equal(c.revision, revision);
}

static void across_histories(void **state)
{
    const struct lineage old = {{1}, 30, 20, 2, {{0, 1, 1, 1}, {0xa, 2, 4, 1}}};
    const struct lineage restored = {
        {2, 1, 9}, 30, 20, 2, {{0xb, 1, 1, 0}, {0, 2, 5, 9}}};
    const struct lineage new = {{3}, 30, 20, 2, {{0, 1, 1, 1}, {0xc, 2, 4, 1}}};
    const struct lineage recovered_twice = {
        {5, 4, 19},
        30,
        25,
        3,
        {{0xa, 2, 4, 1}, {0xd, 3, 20, 15, 1}, {0xe, 4, 25, 19, 4}}};
    expect(&old, &restored, LINEAGE_DIVERGED, 9);
    expect(&old, &new, LINEAGE_UNRELATED, 0);
    expect(&old, &recovered_twice, LINEAGE_DIVERGED, 15);
    const struct lineage recovered = {
        {4, 1, 3},
        30,
        25,
        3,
        {{0, 1, 1, 1}, {0xa, 2, 4, 1}, {0xd, 3, 20, 15, 1}}};
    expect(&old, &recovered, LINEAGE_DIVERGED, 15);
    /* A leader without epochs was elected in the term that the recovery took.
     */
    const struct lineage mixed = {
        {1}, 30, 20, 2, {{0xa, 2, 4, 1}, {0, 3, 20, 15}}};
    expect(&mixed, &recovered, LINEAGE_DIVERGED, 15);
    /* The parting revision does not hold for another branch of the parent. */
    const struct lineage branch = {
        {1}, 30, 20, 2, {{0, 1, 1, 1}, {0xf, 2, 4, 1}}};
    expect(&branch, &recovered, LINEAGE_DIVERGED, 1);
    assert_true(lineage_is_recovered_from(&recovered_twice, 1));
    assert_false(lineage_is_recovered_from(&recovered_twice, 3));
    assert_false(lineage_is_recovered_from(&old, 0));
}

static void recoveries_outlast_elections(void **state)
{
    struct lineage l = {0};
    for (uint64_t term = 1; term <= 10 * (LINEAGE_EPOCHS_MAX - 1); term++) {
        lineage_begin(&l, &(struct epoch){term, term, term, 1,
                                          term % 10 == 1 ? term : 0});
    }
    for (uint64_t term = 1; term <= 10 * (LINEAGE_EPOCHS_MAX - 1); term++) {
        assert_int_equal(lineage_is_recovered_from(&l, term), term % 10 == 1);
    }
    for (uint64_t term = 1001; term <= 1002; term++) {
        lineage_begin(&l, &(struct epoch){term, term, term, 1, term});
    }
    assert_false(lineage_is_recovered_from(&l, 1));
    assert_true(lineage_is_recovered_from(&l, 11));
}

/* Raft makes such a list from the entries of a leader without epochs. */
static void terms_stand_in_for_all_ids(void **state)
{
    const struct lineage own = {{0}, 3, 0, 2, {{0, 1, 1}, {0xa, 2, 3}}};
    const struct lineage inferred = {{0}, 9, 0, 2, {{0, 1, 2}, {0, 2, 3}}};
    assert_int_equal(lineage_compare(&own, &inferred).relation,
                     LINEAGE_ANCESTOR);
}

static void log_continued_by_an_etcd(void **state)
{
    struct lineage l = {.count = 2, .epochs = {{0xa, 2, 4, 1}, {0xb, 3, 9, 5}}};
    lineage_end_at(&l, 12, 3, 7);
    assert_int_equal(l.count, 2);
    const struct lineage before = l;
    lineage_end_at(&l, 40, 5, 30);
    assert_int_equal(l.count, 1);
    l.history.id = 7;
    assert_int_equal(lineage_mark(&l, 20), history_mark(7));
    assert_int_equal(lineage_locate(&l, 20, history_mark(0xb)),
                     LINEAGE_UNKNOWN);
    expect(&before, &l, LINEAGE_UNKNOWN, 0);
}

static void entry_of_an_epoch(void **state)
{
    struct epoch e = {0};
    struct bytes *data = epoch_entry_encode(UINT64_MAX - 1, 7);
    assert_true(epoch_entry_decode(bytes_slice(data), &e));
    assert_true(e.id == UINT64_MAX - 1 && e.recovered_from == 7);
    assert_false(epoch_entry_decode(slice_of(data->data, data->size - 1), &e));
    data->data[3]++;
    assert_false(epoch_entry_decode(bytes_slice(data), &e));
    bytes_unref(data);
}

/* ---- random branches ---- */

enum { BRANCHES = 6, STEPS = 600 };

struct branch {
    struct lineage lineage;
    uint64_t writers[STEPS + 2]; /* by index: the epoch of the entry */
    int64_t revisions[STEPS + 2];
    bool leads;
};

static void branch_append(struct branch *b, struct rng *rng)
{
    struct lineage *l = &b->lineage;
    if (!b->leads || rng_below(rng, 3) == 0) {
        uint64_t term = l->count ? l->epochs[l->count - 1].term : 0;
        lineage_begin(l, &(struct epoch){rng_next(rng) | 1,
                                         term + 1 + rng_below(rng, 2),
                                         l->index + 1, l->revision});
        b->leads = true;
    } else {
        l->revision += (int64_t)rng_below(rng, 2);
    }
    b->writers[++l->index] = l->epochs[l->count - 1].id;
    b->revisions[l->index] = l->revision;
}

static void branch_compare(const struct branch *a, const struct branch *b,
                           uint32_t *seen)
{
    const struct lineage *x = &a->lineage, *y = &b->lineage;
    uint64_t common = 0;
    while (common < x->index && common < y->index &&
           a->writers[common + 1] == b->writers[common + 1]) {
        common++;
    }
    const enum lineage_relation right =
        common < x->index
            ? common < y->index ? LINEAGE_DIVERGED : LINEAGE_DESCENDANT
        : common < y->index ? LINEAGE_ANCESTOR
                            : LINEAGE_SAME;
    const struct lineage_comparison c = lineage_compare(x, y);
    *seen |= 1u << c.relation;
    if (x->epochs[0].index <= common && y->epochs[0].index <= common) {
        assert_int_equal(c.relation, right);
        assert_int_equal(c.index, common);
        assert_int_equal(c.revision, a->revisions[common]);
    } else if (c.relation !=
               LINEAGE_UNKNOWN) { /* the common epochs are forgotten */
        assert_int_equal(right, LINEAGE_DIVERGED);
        assert_int_equal(c.relation, right);
        assert_true(c.index >= common && c.revision <= a->revisions[common]);
    }
    if (x->revision > x->epochs[0].revision &&
        x->revision > y->epochs[0].revision && x->revision <= y->revision) {
        assert_int_equal(
            lineage_locate(y, x->revision, lineage_mark(x, x->revision)),
            x->revision <= a->revisions[common] ? LINEAGE_ANCESTOR
                                                : LINEAGE_DIVERGED);
    }
}

static void random_branches(void **state)
{
    static struct branch all[BRANCHES];
    uint32_t seen = 0;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct rng rng = {seed};
        all[0] = (struct branch){.lineage = {{seed}, 0, 1}, .revisions = {1}};
        branch_append(&all[0], &rng);
        for (uint32_t i = 1; i < BRANCHES; i++) {
            all[i] = all[0];
            all[i].leads = false;
        }
        for (uint32_t step = 0; step < STEPS; step++) {
            /* The first branch outgrows the list of epochs. */
            struct branch *a =
                &all[rng_below(&rng, 2) ? 0 : rng_below(&rng, BRANCHES)];
            struct branch *b = &all[1 + rng_below(&rng, BRANCHES - 1)];
            if (a != b && rng_below(&rng, 10 * seed) == 0) {
                *b = *a;
                b->leads = false;
            }
            branch_append(a, &rng);
            branch_compare(a, b, &seen);
            branch_compare(b, a, &seen);
            struct lineage again;
            struct bytes *encoded = lineage_encode(&a->lineage);
            assert_int_equal(lineage_decode(bytes_slice(encoded), &again), 0);
            assert_int_equal(lineage_compare(&again, &a->lineage).relation,
                             LINEAGE_SAME);
            bytes_unref(encoded);
        }
    }
    assert_int_equal(seen | 1u << LINEAGE_UNRELATED,
                     (2u << LINEAGE_UNKNOWN) - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(histories),
        cmocka_unit_test(across_histories),
        cmocka_unit_test(recoveries_outlast_elections),
        cmocka_unit_test(terms_stand_in_for_all_ids),
        cmocka_unit_test(log_continued_by_an_etcd),
        cmocka_unit_test(entry_of_an_epoch),
        cmocka_unit_test(random_branches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
