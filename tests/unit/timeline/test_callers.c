#include "timeline/callers.h"

#include <stdio.h>

#include "../test.h"

#include "base/err.h"

static void note(struct callers *c, int64_t revision, const char *user,
                 const char *address)
{
    callers_note(c, revision,
                 (struct caller){slice_str(user), slice_str(address)});
}

/* `user` NULL: no caller is recorded. */
static void check(const struct callers *c, int64_t revision, const char *user,
                  const char *address)
{
    struct caller who;
    int err = callers_of(c, revision, &who);
    assert_int_equal(err, user ? 0 : ERR_NOT_FOUND);
    if (user) {
        assert_true(slice_eq_str(who.user, user));
        assert_true(slice_eq_str(who.address, address));
    }
}

static void fill(struct callers *c)
{
    note(c, 5, "ann", "10.0.0.1");
    note(c, 6, "ann", "10.0.0.1");
    note(c, 7, "bob", "10.0.0.1");
    note(c, 20, "ann", "10.0.0.1");
    note(c, 21, "ann", "fe80::1");
    note(c, 22, "", "10.0.0.1");
}

static void check_filled(const struct callers *c)
{
    check(c, 4, NULL, NULL);
    check(c, 5, "ann", "10.0.0.1");
    check(c, 6, "ann", "10.0.0.1");
    check(c, 7, "bob", "10.0.0.1");
    check(c, 8, NULL, NULL);
    check(c, 19, NULL, NULL);
    check(c, 20, "ann", "10.0.0.1");
    check(c, 21, "ann", "fe80::1");
    check(c, 22, "", "10.0.0.1");
    check(c, 0, NULL, NULL);
    check(c, -1, NULL, NULL);
}

static void who_did_what(void **state)
{
    struct callers *c = callers_new();
    check(c, 1, NULL, NULL);
    assert_int_equal(callers_revision(c), 0);
    fill(c);
    check_filled(c);
    check(c, 23, NULL, NULL);
    assert_int_equal(callers_revision(c), 22);
    callers_free(c);
}

/* The store has lost revisions that the list has. Other callers may have made
 * their successors. */
static void lost_revisions(void **state)
{
    struct callers *c = callers_new();
    fill(c);
    assert_false(callers_cut(c, 22));
    assert_true(callers_cut(c, 21));
    check(c, 20, NULL, NULL);
    fill(c);
    note(c, 6, "eve", "10.0.0.9");
    check(c, 5, NULL, NULL);
    check(c, 6, "eve", "10.0.0.9");
    check(c, 20, NULL, NULL);
    callers_free(c);
}

static void long_names(void **state)
{
    static char name[CALLERS_TEXT_MAX + 20];
    struct callers *c = callers_new();
    struct caller who;
    memset(name, 'x', CALLERS_TEXT_MAX - 1);
    strcat(name, "\xc3\xbc and more");
    note(c, 2, name, name);
    assert_int_equal(callers_of(c, 2, &who), 0);
    assert_int_equal(who.user.size, CALLERS_TEXT_MAX - 1);
    assert_int_equal(who.address.size, CALLERS_TEXT_MAX - 1);
    callers_free(c);
}

/* Callers whose names or addresses differ in one byte only are different. */
static void similar_names(void **state)
{
    struct callers *c = callers_new();
    struct caller who;
    int64_t revision = 1;
    for (size_t size = 1; size <= 20; size++) {
        for (size_t at = 0; at <= size; at++) {
            char name[24] = "aaaaaaaaaaaaaaaaaaaa";
            name[size] = '\0';
            name[at] = at < size ? 'b' : '\0';
            note(c, revision, name, "");
            note(c, revision + 1, "", name);
            assert_int_equal(callers_of(c, revision, &who), 0);
            assert_true(slice_eq_str(who.user, name));
            assert_int_equal(callers_of(c, revision + 1, &who), 0);
            assert_true(slice_eq_str(who.address, name));
            revision += 2;
        }
    }
    callers_free(c);
}

/* Consecutive changes of a caller are one record. A change costs a byte if
 * callers alternate. */
static void size(void **state)
{
    static const char *const names[] = {"ann", "bob", "eve"};
    struct callers *c = callers_new();
    struct buf file = BUF_INIT(CALLERS_BYTES_MAX);
    for (int64_t i = 1; i <= 100000; i++) {
        note(c, i, "ann", "10.0.0.1");
    }
    assert_true(callers_encode(c, &file));
    assert_true(file.size < 50);
    for (int64_t i = 100001; i <= 200000; i++) {
        note(c, i, names[i % 3], "10.0.0.1");
    }
    assert_false(callers_encode(c, &file));
    assert_true(file.size < 100100);
    for (int64_t i = 1; i <= 200000; i += 97) {
        check(c, i, i > 100000 ? names[i % 3] : "ann", "10.0.0.1");
    }
    buf_release(&file);
    callers_free(c);
}

static void check_all(const struct callers *c, int64_t last, int64_t callers,
                      int64_t known)
{
    char name[32];
    struct caller who;
    assert_int_equal(callers_of(c, last - known, &who), 0);
    for (int64_t i = 2; i <= last; i += 2 * 499) {
        snprintf(name, sizeof name, "user%lld", (long long)(i / 2 % callers));
        if (callers_of(c, i, &who) == 0) {
            assert_true(slice_eq_str(who.user, name));
        } else {
            assert_true(i < last - known);
        }
        check(c, i - 1, NULL, NULL);
    }
}

/* At each limit the oldest records are dropped, in memory and in the file. */
static void full(void **state)
{
    static const int64_t callers[] = {7, 3 * CALLERS_DISTINCT_MAX};
    static const int64_t known[] = {1500000, 2 * CALLERS_DISTINCT_MAX};
    for (int k = 0; k < 2; k++) {
        struct callers *c = callers_new(), *read = callers_new();
        struct buf file = BUF_INIT(CALLERS_BYTES_MAX);
        char name[32];
        int64_t last = k ? 10 * CALLERS_DISTINCT_MAX : 6000000;
        for (int64_t i = 2; i <= last; i += 2) {
            snprintf(name, sizeof name, "user%lld",
                     (long long)(i / 2 % callers[k]));
            note(c, i, name, "10.0.0.1");
            if (i % 10000 == 0) {
                buf_reset(&file, 0);
                callers_encode(c, &file);
            }
        }
        check(c, 2, NULL, NULL);
        check_all(c, last, callers[k], known[k]);
        buf_reset(&file, 0);
        callers_encode_again(c);
        assert_true(callers_encode(c, &file));
        assert_int_equal(callers_decode(read, buf_slice(&file)), 0);
        check_all(read, last, callers[k], known[k]);
        buf_release(&file);
        callers_free(c);
        callers_free(read);
    }
}

/* A file to which records were appended has the same content as a complete one.
 */
static void kept_in_a_file(void **state)
{
    struct callers *c = callers_new(), *read = callers_new();
    struct buf file = BUF_INIT(CALLERS_BYTES_MAX);
    assert_true(callers_encode(c, &file));
    assert_int_equal(callers_decode(read, buf_slice(&file)), 0);
    note(c, 4, "old", "10.0.0.1");
    file.size = 0; /* the first record starts a new file */
    assert_true(callers_encode(c, &file));
    fill(c);
    assert_false(callers_encode(c, &file));
    size_t before = file.size;
    assert_false(callers_encode(c, &file));
    assert_int_equal(file.size, before);
    note(c, 23, "", "10.0.0.1");
    assert_false(callers_encode(c, &file));
    callers_free(c);
    c = read;
    assert_int_equal(callers_decode(c, buf_slice(&file)), 0);
    assert_int_equal(callers_revision(c), 23);
    /* After a restart records are appended. */
    note(c, 24, "ann", "fe80::1");
    note(c, 30, "new", "10.0.0.1");
    assert_false(callers_encode(c, &file));
    read = callers_new();
    assert_int_equal(callers_decode(read, buf_slice(&file)), 0);
    check(read, 4, "old", "10.0.0.1");
    check(read, 5, "ann", "10.0.0.1");
    check(read, 7, "bob", "10.0.0.1");
    check(read, 23, "", "10.0.0.1");
    check(read, 24, "ann", "fe80::1");
    check(read, 25, NULL, NULL);
    check(read, 30, "new", "10.0.0.1");
    buf_release(&file);
    callers_free(c);
    callers_free(read);
}

/* A damaged file may miss records, but gives no wrong ones. */
static void check_damaged(struct slice bytes, int err)
{
    static const char *const users[] = {"ann", "ann", "bob"};
    struct callers *c = callers_new();
    struct caller who;
    assert_int_equal(callers_decode(c, bytes), err);
    for (int64_t i = 5; i < 8; i++) {
        if (callers_of(c, i, &who) == 0) {
            assert_true(slice_eq_str(who.user, users[i - 5]));
        }
    }
    note(c, 100, "eve", "10.0.0.9");
    struct buf again = BUF_INIT(CALLERS_BYTES_MAX);
    assert_true(!err || callers_encode(c, &again));
    buf_release(&again);
    callers_free(c);
}

static void damaged_files(void **state)
{
    struct callers *c = callers_new();
    struct buf file = BUF_INIT(CALLERS_BYTES_MAX);
    fill(c);
    callers_encode(c, &file);
    size_t summed = file.size;
    note(c, 40, "bob", "10.0.0.3");
    callers_encode(c, &file);
    for (size_t at = 0; at < file.size; at++) {
        bool is_end = at == 10 || at == summed;
        check_damaged(slice_of(file.data, at), is_end ? 0 : ERR_CORRUPT);
        for (int bit = 1; bit < 256; bit *= 2) {
            file.data[at] ^= (uint8_t)bit;
            check_damaged(buf_slice(&file), ERR_CORRUPT);
            file.data[at] ^= (uint8_t)bit;
        }
    }
    buf_append_str(&file, "more");
    check_damaged(buf_slice(&file), ERR_CORRUPT);
    buf_release(&file);
    callers_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_did_what),   cmocka_unit_test(lost_revisions),
        cmocka_unit_test(long_names),     cmocka_unit_test(similar_names),
        cmocka_unit_test(size),           cmocka_unit_test(full),
        cmocka_unit_test(kept_in_a_file), cmocka_unit_test(damaged_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
