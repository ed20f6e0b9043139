/* The accounts against a model: a plain array of keys, which is summed up. */
#include "../test.h"
#include "base/mem.h"
#include "base/rng.h"
#include "quota/quota.h"

/* All names of 1 to 4 letters "a" and "b", in order. Each is a key, and can be
 * a prefix. */
enum { NAMES = 30, NAME_SIZE_MAX = 4, REPLACED_MAX = 4000, LIMIT_BYTES = 4000 };

static struct {
    struct rng rng;
    struct quota_book book;
    char names[NAMES][NAME_SIZE_MAX + 1];
    int64_t sizes[NAMES];
    int64_t since[NAMES]; /* the revision at which it got a quota; 0: none */
    int64_t revision, compacted;
    struct {
        int name;
        int64_t revision, bytes;
    } replaced[REPLACED_MAX];
    int replaced_count;
} m;

static int add_names(int count, const char *start)
{
    size_t size = strlen(start);
    for (char c = 'a'; size < NAME_SIZE_MAX && c <= 'b'; c++) {
        memcpy(m.names[count], start, size);
        m.names[count][size] = c;
        m.sizes[count] = QUOTA_NO_VALUE;
        count = add_names(count + 1, m.names[count]);
    }
    return count;
}

static struct slice name(int i)
{
    return slice_str(m.names[i]);
}

static void change_key(int i, int64_t size)
{
    const struct quota_change c = {name(i), m.sizes[i], size, ++m.revision,
                                   m.compacted};
    struct quota_account *a = quota_find(&m.book, name(i));
    if (a) {
        quota_change(&m.book, a, &c);
    }
    if (m.sizes[i] != QUOTA_NO_VALUE) {
        int64_t around = (int64_t)name(i).size + QUOTA_REVISION_BYTES;
        m.replaced[m.replaced_count].name = i;
        m.replaced[m.replaced_count].revision = m.revision;
        m.replaced[m.replaced_count++].bytes =
            m.sizes[i] + around +
            (size == QUOTA_NO_VALUE ? around + quota_key_space(name(i).size)
                                    : 0);
    }
    m.sizes[i] = size;
}

static void count_one_key(struct quota_account *a)
{
    for (int i = 0; i < NAMES; i++) {
        if (m.sizes[i] != QUOTA_NO_VALUE && slice_starts(name(i), a->prefix) &&
            slice_cmp(name(i), buf_slice(&a->uncounted)) >= 0) {
            quota_count_key(a, name(i), (size_t)m.sizes[i]);
            return;
        }
    }
    quota_count_end(&m.book, a);
}

static struct quota_account *add_account(int i)
{
    struct quota_account *a = quota_add(&m.book, name(i));
    a->limit.bytes = LIMIT_BYTES;
    return a;
}

static void take_step(void)
{
    int i = (int)rng_below(&m.rng, NAMES);
    uint64_t dice = rng_below(&m.rng, 100);
    struct quota_account *a = quota_get(&m.book, name(i));
    assert_int_equal(a != NULL, m.since[i] != 0);
    if (dice < 4 && a == NULL) {
        add_account(i);
        m.since[i] = m.revision;
    } else if (dice < 4) {
        quota_remove(&m.book, a);
        m.since[i] = 0;
    } else if (dice < 5) {
        m.compacted += (int64_t)rng_below(
            &m.rng, (uint64_t)(m.revision - m.compacted + 1));
    } else if (dice < 10 && a && a->is_counted) {
        uint8_t row[QUOTA_ROW_SIZE_MAX];
        size_t size = quota_encode(a, row);
        quota_remove(&m.book, a);
        quota_decode(add_account(i), slice_of(row, size));
        assert_true(quota_get(&m.book, name(i))->is_counted);
    } else if (dice < 30 && !list_empty(&m.book.counting)) {
        count_one_key(container_of(m.book.counting.next, struct quota_account,
                                   in_counting));
    } else if (dice < 50 && m.sizes[i] != QUOTA_NO_VALUE) {
        change_key(i, QUOTA_NO_VALUE);
    } else {
        change_key(i, (int64_t)rng_below(&m.rng, 200));
    }
}

/* Returns whether the use was compared. */
static bool compare_account(int p)
{
    const struct quota_account *a = quota_get(&m.book, name(p));
    struct quota_size used = {0};
    int64_t history = 0, ever = 0;
    for (int i = 0; i < NAMES; i++) {
        if (m.sizes[i] != QUOTA_NO_VALUE && slice_starts(name(i), name(p))) {
            used.bytes += (int64_t)name(i).size + m.sizes[i];
            used.keys++;
        }
    }
    for (int k = 0; k < m.replaced_count; k++) {
        if (m.replaced[k].revision > m.since[p] &&
            slice_starts(name(m.replaced[k].name), name(p))) {
            ever += m.replaced[k].bytes;
            history +=
                m.replaced[k].revision > m.compacted ? m.replaced[k].bytes : 0;
        }
    }
    assert_in_range(quota_history_bytes(a, m.compacted), history, ever);
    assert_int_equal(quota_history_bytes(a, m.revision), 0);
    if (a->is_counted) {
        assert_int_equal(a->used.bytes, used.bytes);
        assert_int_equal(a->used.keys, used.keys);
    }
    return a->is_counted;
}

static void nested_accounts_equal_the_model(void **state)
{
    uint64_t first = test_env_number("SEED", 1), compared = 0;
    for (uint64_t seed = first; seed < first + 30; seed++) {
        memset(&m, 0, sizeof m);
        m.rng.state = seed;
        m.revision = 1;
        assert_int_equal(add_names(0, ""), NAMES);
        quota_book_init(&m.book);
        for (int step = 0; step < 2000; step++) {
            take_step();
            int p = (int)rng_below(&m.rng, NAMES);
            compared += m.since[p] && compare_account(p);
        }
        quota_book_release(&m.book);
    }
    assert_true(compared > 10000);
}

static void each_of_ten_thousand_accounts_is_found(void **state)
{
    enum { COUNT = 10000, STRIDE = 7919 };
    struct quota_book b;
    char text[32];
    quota_book_init(&b);
    for (int i = 0; i < COUNT; i++) {
        snprintf(text, sizeof text, "/t%d/", i * STRIDE % COUNT);
        quota_add(&b, slice_str(text))->limit.keys = 1 + i * STRIDE % COUNT;
    }
    struct quota_account *all = quota_add(&b, slice_str("/t"));
    for (int i = 0; i < COUNT; i++) {
        snprintf(text, sizeof text, "/t%d/pods/a", i);
        const struct quota_change c = {slice_str(text), QUOTA_NO_VALUE, 1, 2};
        struct quota_account *a = quota_find(&b, c.key);
        assert_int_equal(a->limit.keys, 1 + i);
        quota_count_end(&b, a);
        quota_change(&b, a, &c);
        snprintf(text, sizeof text, "/t%d", i);
        assert_ptr_equal(quota_find(&b, slice_str(text)), all);
    }
    assert_null(quota_find(&b, slice_str("/u")));
    assert_null(quota_find(&b, slice_str("/")));
    struct quota_account **list = mem_dup(b.accounts, b.count * sizeof all);
    assert_int_equal(quota_select_fullest(list, b.count, 10), 10);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(list[i]->limit.keys, 1 + i);
    }
    free(list);
    quota_book_release(&b);
}

/* The names differ only after eight bytes, or in trailing zeros. */
static void the_longest_prefix_of_a_binary_key_is_found(void **state)
{
    enum { SIZE_MAX_BYTES = 14 };
    struct rng r = {test_env_number("SEED", 1)};
    struct quota_book b;
    uint8_t bytes[SIZE_MAX_BYTES];
    quota_book_init(&b);
    for (int i = 0; i < 50000; i++) {
        struct slice key = slice_of(bytes, 1 + rng_below(&r, sizeof bytes));
        for (size_t k = 0; k < key.size; k++) {
            bytes[k] = rng_below(&r, 6) ? 0 : (uint8_t)(255 - rng_below(&r, 2));
        }
        const struct quota_account *longest = NULL;
        for (size_t k = 0; k < b.count; k++) {
            longest = slice_starts(key, b.accounts[k]->prefix) ? b.accounts[k]
                                                               : longest;
            assert_true(k == 0 || slice_cmp(b.accounts[k - 1]->prefix,
                                            b.accounts[k]->prefix) < 0);
        }
        assert_ptr_equal(quota_find(&b, key), longest);
        if (i % 500 == 0) {
            quota_book_release(&b);
        } else if (i % 10 == 1) {
            quota_add(&b, key);
        }
    }
    quota_book_release(&b);
}

static void growth_is_that_of_the_last_hour(void **state)
{
    struct quota_book b;
    quota_book_init(&b);
    struct quota_account *a = quota_add(&b, slice_str("k"));
    quota_count_key(a, slice_str("k"), 999);
    quota_count_end(&b, a);
    for (uint64_t minute = 0; minute < 180; minute++) {
        const struct quota_change c = {slice_str("k"), 0, 1, 2};
        quota_tick(&b, minute * 60000);
        quota_change(&b, a, &c);
        assert_in_range(quota_growth_bytes(&b, a),
                        minute < 55 ? minute + 1 : 55,
                        minute < 60 ? minute + 1 : 60);
    }
    quota_book_release(&b);
}

static void a_malformed_row_is_counted_again(void **state)
{
    uint8_t row[QUOTA_ROW_SIZE_MAX + 16];
    struct quota_book b;
    quota_book_init(&b);
    struct quota_account *a = quota_add(&b, slice_str("k"));
    for (size_t size = 0; size <= sizeof row; size++) {
        memset(row, size % 8 || size > QUOTA_ROW_SIZE_MAX ? 0 : 0xff, size);
        quota_decode(a, slice_of(row, size));
        assert_false(a->is_counted);
    }
    quota_book_release(&b);
}

static void long_keys_have_an_overhead_that_old_rows_lack(void **state)
{
    static const uint8_t key[1000] = "k";
    uint8_t row[QUOTA_ROW_SIZE_MAX];
    struct quota_book b;
    quota_book_init(&b);
    struct quota_account *a = quota_add(&b, slice_str("k"));
    a->limit.bytes = LIMIT_BYTES;
    quota_count_key(a, slice_of(key, 600), 1);
    quota_count_end(&b, a);
    quota_change(
        &b, a,
        &(struct quota_change){slice_of(key, 1000), QUOTA_NO_VALUE, 1, 1, 0});
    assert_int_equal(a->key_space, 4 * 1600);
    quota_change(
        &b, a,
        &(struct quota_change){slice_of(key, 600), 1, QUOTA_NO_VALUE, 2, 0});
    int64_t history = quota_history_bytes(a, 0);
    assert_true(history > 4 * 600);
    size_t size = quota_encode(a, row);

    struct quota_account *again = quota_add(&b, slice_str("l"));
    quota_decode(again, slice_of(row, size - 8));
    assert_false(again->is_counted);
    assert_int_equal(again->used.keys, 0);
    assert_int_equal(quota_history_bytes(again, 0), history);
    row[size - 8] ^= 0x80;
    quota_decode(again, slice_of(row, size));
    assert_false(again->is_counted);
    row[size - 8] ^= 0x80;
    quota_decode(again, slice_of(row, size));
    assert_true(again->is_counted);
    assert_int_equal(again->key_space, 4 * 1000);
    quota_book_release(&b);
}

static void compactions_that_lag_free_the_history(void **state)
{
    enum { VALUE_BYTES = 1000, LAG = 500 };
    struct quota_book b;
    quota_book_init(&b);
    struct quota_account *a = quota_add(&b, slice_str("k"));
    a->limit.bytes = 10 * VALUE_BYTES;
    for (int64_t revision = 1; revision < 100 * LAG; revision++) {
        int64_t compacted = revision < LAG ? 0 : (revision / LAG - 1) * LAG;
        int64_t kept =
            (revision - compacted) * (1 + VALUE_BYTES + QUOTA_REVISION_BYTES);
        quota_change(&b, a,
                     &(struct quota_change){slice_str("k"), VALUE_BYTES,
                                            VALUE_BYTES, revision, compacted});
        assert_in_range(quota_history_bytes(a, compacted), kept, 2 * kept);
    }
    quota_book_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nested_accounts_equal_the_model),
        cmocka_unit_test(each_of_ten_thousand_accounts_is_found),
        cmocka_unit_test(the_longest_prefix_of_a_binary_key_is_found),
        cmocka_unit_test(growth_is_that_of_the_last_hour),
        cmocka_unit_test(a_malformed_row_is_counted_again),
        cmocka_unit_test(long_keys_have_an_overhead_that_old_rows_lack),
        cmocka_unit_test(compactions_that_lag_free_the_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
