/* The errors of the parser, and random files against the real state machine. */
#include "../test.h"
#include "authfile/authfile.h"
#include "base/err.h"
#include "base/rng.h"
#include "proto/proto.h"

static struct arena arena;

static struct authfile parse(const char *text)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    struct authfile f;
    if (authfile_parse(&arena, slice_str(text), &f, &why) != 0) {
        fail_msg("%s in:\n%s", buf_text(&why), text);
    }
    return f;
}

static const char *text_of(struct authfile f)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    authfile_write(&f, &text);
    const char *copy = arena_strdup(&arena, buf_text(&text));
    buf_release(&text);
    return copy;
}

static void errors_name_the_line(void **state)
{
    static const char *const rows[][2] = {
        {"", "line 1: the file is empty"},
        {"users:\nuser:", "line 2: expected one of: users, roles"},
        {"users:\n a:\n a:", "line 3: \"a\" appears twice"},
        {"users:\n a:\n  password: x", "line 3: expected one of"},
        {"users:\n a:\n  roles: [b]", "line 3: \"b\" is not declared"},
        {"users:\n a:\n  roles: b", "line 3: expected a list"},
        {"users:\n a: {password-hash: x}", "line 2: expected a bcrypt hash"},
        {"users:\n root: {roles: []}", "line 2: \"root\" must have the role"},
        {"users:\n\ta:", "line 2: "},
        {"users:\n\n \xe9z:", "line 3: invalid"},
        {"roles:\n a:\n - access: read\n   prefix:\n",
         "line 4: the value is missing"},
        {"roles:\n a:\n - {prefix: a}", "line 3: a permission needs access"},
        {"roles:\n a:\n - {access: read}", "line 3: a permission needs one"},
        {"roles:\n a:\n - {key: b, range-end: a}", "line 3: range-end must"},
        {"roles:\n a: &x []\n b: *x", "line 3: aliases"},
        {"users:\n---\nroles:", "line 2: the file has more than one"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct buf why = BUF_INIT(SIZE_MAX);
        assert_int_equal(authfile_parse(&arena, slice_str(rows[i][0]),
                                        &(struct authfile){0}, &why),
                         ERR_INVALID);
        if (!slice_starts(buf_slice(&why), slice_str(rows[i][1]))) {
            fail_msg("%s instead of %s", buf_text(&why), rows[i][1]);
        }
        buf_release(&why);
    }
}

static void a_file_from_windows_is_the_same(void **state)
{
    assert_string_equal(text_of(parse("\xef\xbb\xbfusers:\r\n  007:\r\n")),
                        "users:\n  \"007\":\nroles:\n");
}

static void binary_values_may_be_blocks(void **state)
{
#define ROLE "roles:\n a:\n - access: read\n   prefix: !!binary "
    assert_string_equal(text_of(parse(ROLE "|\n    /wAB\n    Yf8=\n")),
                        text_of(parse(ROLE "/wABYf8=")));
}

static void memory_grows_with_the_file(void **state)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    buf_append_str(&text, "roles:\n");
    for (int i = 0; i < 20000; i++) {
        buf_printf(&text, " r%d: [{access: read, prefix: p%d}]\n", i, i);
    }
    arena_reset(&arena);
    assert_int_equal(parse(buf_text(&text)).role_count, 20000);
    assert_true(arena.used < 20 * text.size);
    buf_release(&text);
}

static struct authfile draw_file(struct rng *rng)
{
    static const char *const ranges[] = {"key: a",
                                         "prefix: a",
                                         "from-key: a",
                                         "key: a, range-end: z",
                                         "prefix: ''",
                                         "prefix: !!binary Yf8=",
                                         "key: \"\\0\\u2028\\\"\""};
    const char *text = "roles:\n";
    uint64_t role_count = rng_below(rng, 4);
    for (int role = 0; role < (int)role_count; role++) {
        text = arena_printf(&arena, "%s r%d:\n", text, role);
        for (uint64_t left = rng_below(rng, 6); left > 0; left--) {
            const char *access = authfile_access_names[1 + rng_below(rng, 3)];
            text = arena_printf(
                &arena, "%s - {access: %s, %s}\n", text, access,
                ranges[rng_below(rng, sizeof ranges / sizeof *ranges)]);
        }
    }
    text = arena_printf(&arena, "%susers:\n root: {no-password: true}\n", text);
    for (int user = (int)rng_below(rng, 4); user > 0; user--) {
        text = arena_printf(&arena,
                            "%s u%d: {password-hash: $2b$04$%053d, roles: [",
                            text, user, (int)rng_below(rng, 2));
        for (int role = 0; role < (int)role_count; role++) {
            text = rng_below(rng, 2)
                       ? arena_printf(&arena, "%sr%d,", text, role)
                       : text;
        }
        text = arena_printf(&arena, "%s]}\n", text);
    }
    return parse(text);
}

static struct authfile state_of(const struct auth *auth)
{
    struct authfile now;
    Pbu__ListResponse list;
    authfile_list(&arena, auth, "hidden/", &list);
    assert_int_equal(authfile_from_list(&arena, &list, &now, NULL), 0);
    return now;
}

/* Returns the number of steps that it has applied. */
static uint64_t apply_file(struct auth *auth, const struct authfile *file,
                           uint64_t steps_max)
{
    struct authfile now = state_of(auth);
    struct authfile_step *s;
    uint64_t count = 0;
    assert_int_equal(authfile_plan(&arena, &now,
                                   &(struct authfile_goal){file, true, ""}, &s,
                                   NULL),
                     0);
    for (; s && count < steps_max; s = s->next, count++) {
        uint8_t bytes[256];
        struct slice request =
            slice_of(bytes, protobuf_c_message_pack(s->request, bytes));
        assert_int_equal(auth_apply(auth, s->kind, request,
                                    &(struct auth_caller){0}, 1, 0, NULL),
                         0);
    }
    return count;
}

static void any_state_becomes_any_file(void **state)
{
    struct auth *auth = auth_new(&(struct auth_tokens){0});
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        struct rng rng = {seed};
        arena_reset(&arena);
        struct authfile file = draw_file(&rng);
        apply_file(auth, &file, rng_below(&rng, 8)); /* interrupted */
        apply_file(auth, &file, UINT64_MAX);
        assert_string_equal(text_of(state_of(auth)), text_of(file));
        file = parse(text_of(state_of(auth)));
        assert_int_equal(apply_file(auth, &file, UINT64_MAX), 0);
    }
    auth_free(auth);
}

static void access_survives_a_move_to_another_role(void **state)
{
    struct authfile now =
        parse("users: {u: {roles: [a]}}\nroles: {a: [{access: read, key: k}]}");
    struct authfile file = parse("users: {u: {roles: [b]}}\nroles: {a: [], b: "
                                 "[{access: read, key: k}]}");
    static const uint32_t kinds[] = {
        ENTRY_AUTH_ROLE_ADD, ENTRY_AUTH_ROLE_GRANT_PERMISSION,
        ENTRY_AUTH_USER_GRANT_ROLE, ENTRY_AUTH_ROLE_REVOKE_PERMISSION};
    struct authfile_step *s;
    assert_int_equal(authfile_plan(&arena, &now,
                                   &(struct authfile_goal){&file, false, ""},
                                   &s, NULL),
                     0);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++, s = s->next) {
        assert_int_equal(s->kind, kinds[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_name_the_line),
        cmocka_unit_test(a_file_from_windows_is_the_same),
        cmocka_unit_test(binary_values_may_be_blocks),
        cmocka_unit_test(memory_grows_with_the_file),
        cmocka_unit_test(any_state_becomes_any_file),
        cmocka_unit_test(access_survives_a_move_to_another_role),
    };
    arena_init(&arena);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_release(&arena);
    return failed;
}
