/* Permissions of users compared with a model, and their rows after a restart.
 */
#include "../store.h"

#include "auth/internal.h"
#include "base/rng.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

static const struct auth_caller root = {{(const uint8_t *)"root", 4}, 1 << 30};

static int run(struct auth *a, uint32_t kind, const void *message)
{
    static uint64_t index;
    const ProtobufCMessage *m = message;
    size_t size = protobuf_c_message_get_packed_size(m);
    uint8_t *data = mem_alloc(size + 1);
    struct buf body = BUF_INIT(1 << 20);
    protobuf_c_message_pack(m, data);
    int err =
        auth_apply(a, kind, slice_of(data, size), &root, ++index, 0, &body);
    buf_release(&body);
    free(data);
    return err;
}

static char *text(const char *s)
{
    return (char *)(uintptr_t)s;
}

static int add_user(struct auth *a, const char *name)
{
    Pb__UserAddOptions options = PB__USER_ADD_OPTIONS__INIT;
    Pb__AuthUserAddRequest q = PB__AUTH_USER_ADD_REQUEST__INIT;
    options.no_password = true;
    q.name = text(name);
    q.options = &options;
    return run(a, ENTRY_AUTH_USER_ADD, &q);
}

static int add_role(struct auth *a, const char *name)
{
    Pb__AuthRoleAddRequest q = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    q.name = text(name);
    return run(a, ENTRY_AUTH_ROLE_ADD, &q);
}

static int give_role(struct auth *a, const char *user, const char *role)
{
    Pb__AuthUserGrantRoleRequest q = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    q.user = text(user);
    q.role = text(role);
    return run(a, ENTRY_AUTH_USER_GRANT_ROLE, &q);
}

/* ---- a model of the keys a, a0, b, b0 ... h0, where 0 is a zero byte ---- */

enum { KEYS = 16, ROLES = 3, RIGHTS = 6 };

static ProtobufCBinaryData key_of(int i)
{
    static const char letters[] = "a\0b\0c\0d\0e\0f\0g\0h\0";
    return (ProtobufCBinaryData){i % 2 + 1,
                                 (uint8_t *)(uintptr_t)&letters[i / 2 * 2]};
}

/* The keys from index `from` up to `to`. -1: only the first key; KEYS: a range
 * without an end. A range that ends at the directly following key also covers
 * one key only. */
struct right {
    int type;
    int from;
    int to;
};

static bool covers(const struct right *r, enum auth_right want, int key)
{
    int to = r->to < 0 ? r->from + 1 : r->to;
    return (r->type == 2 || r->type == (int)want) && key >= r->from && key < to;
}

static struct right draw_right(struct rng *rng)
{
    int kind = (int)rng_below(rng, 3);
    int from = (int)rng_below(rng, KEYS) & (kind ? ~0 : ~1);
    return (struct right){
        .type = (int)rng_below(rng, 3),
        .from = from,
        .to = kind == 0   ? -1
              : kind == 1 ? KEYS
                          : from + 1 + (int)rng_below(rng, KEYS - from)};
}

static ProtobufCBinaryData end_of(int to)
{
    static uint8_t zero[1];
    return to < 0       ? (ProtobufCBinaryData){0, NULL}
           : to >= KEYS ? (ProtobufCBinaryData){1, zero}
                        : key_of(to);
}

static void give_right(struct auth *a, const char *role, const struct right *r)
{
    Pb__Permission p = PB__PERMISSION__INIT;
    Pb__AuthRoleGrantPermissionRequest q =
        PB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    p.permtype = (Pb__Permission__Type)r->type;
    p.key = key_of(r->from);
    p.range_end = end_of(r->to);
    q.name = text(role);
    q.perm = &p;
    assert_int_equal(run(a, ENTRY_AUTH_ROLE_GRANT_PERMISSION, &q), 0);
}

static struct slice slice_from_data(ProtobufCBinaryData d)
{
    return slice_of(d.data, d.len);
}

static bool may_one(const struct right *rights, int count, enum auth_right want,
                    int key)
{
    bool may = false;
    for (int i = 0; i < count; i++) {
        may |= covers(&rights[i], want, key);
    }
    return may;
}

/* Whether a permission covers a range without an end. */
static bool may_last(const struct right *rights, int count,
                     enum auth_right want)
{
    bool may = false;
    for (int i = 0; i < count; i++) {
        may |= rights[i].to == KEYS && covers(&rights[i], want, KEYS - 1);
    }
    return may;
}

static void check_right(const struct auth *a, const struct right *rights,
                        int count, enum auth_right want)
{
    struct auth_caller u = {slice_str("u"), auth_revision(a)};
    for (int from = 0; from < KEYS; from++) {
        struct slice key = slice_from_data(key_of(from));
        bool may = may_one(rights, count, want, from);
        assert_int_equal(
            auth_check_keys(a, &u, want, key, (struct slice){NULL, 0}),
            may ? 0 : ERR_DENIED);
        for (int to = from + 1; to <= KEYS; to++) {
            may &= may_one(rights, count, want, to - 1) &&
                   (to < KEYS || may_last(rights, count, want));
            assert_int_equal(
                auth_check_keys(a, &u, want, key, slice_from_data(end_of(to))),
                may ? 0 : ERR_DENIED);
        }
    }
}

static void check_all(const struct auth *a, const struct right *rights,
                      int count)
{
    check_right(a, rights, count, AUTH_READ);
    check_right(a, rights, count, AUTH_WRITE);
}

static void allows_what_the_roles_say(void **state)
{
    static const char *const roles[ROLES] = {"r0", "r1", "r2"};
    const struct auth_tokens tokens = {.kind = AUTH_SIMPLE};
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct rng rng = {seed};
        struct auth *a = auth_new(&tokens);
        struct right rights[RIGHTS];
        int count = (int)rng_below(&rng, RIGHTS + 1);
        Pb__AuthEnableRequest on = PB__AUTH_ENABLE_REQUEST__INIT;
        assert_int_equal(add_user(a, "root"), 0);
        assert_int_equal(give_role(a, "root", "root"), 0);
        assert_int_equal(add_user(a, "u"), 0);
        for (int i = 0; i < ROLES; i++) {
            assert_int_equal(add_role(a, roles[i]), 0);
            assert_int_equal(give_role(a, "u", roles[i]), 0);
        }
        assert_int_equal(run(a, ENTRY_AUTH_ENABLE, &on), 0);
        for (int i = 0; i < count; i++) {
            rights[i] = draw_right(&rng);
            /* A permission replaces an earlier one for the same range. */
            for (int k = 0; k < i; k++) {
                if (rights[k].from == rights[i].from) {
                    rights[i] = rights[k];
                }
            }
            give_right(a, roles[rng_below(&rng, ROLES)], &rights[i]);
        }
        check_all(a, rights, count);
        auth_free(a);
    }
}

/* ---- after a restart ---- */

static void stays(void **state)
{
    struct test_store s;
    const struct auth_tokens tokens = {.kind = AUTH_SIMPLE};
    struct auth *a = auth_new(&tokens);
    struct right r = {0, 2, 6};
    Pb__AuthEnableRequest on = PB__AUTH_ENABLE_REQUEST__INIT;
    store_new(&s);
    assert_int_equal(auth_load(a, s.db), 0);
    mvcc_begin(s.mvcc);
    add_user(a, "root");
    give_role(a, "root", "root");
    add_user(a, "u");
    add_role(a, "r");
    give_role(a, "u", "r");
    give_right(a, "r", &r);
    assert_int_equal(run(a, ENTRY_AUTH_ENABLE, &on), 0);
    mvcc_end(s.mvcc, 1, 1);
    uint64_t revision = auth_revision(a);
    auth_free(a);
    store_flush(&s);
    a = auth_new(&tokens);
    assert_int_equal(auth_load(a, s.db), 0);
    assert_true(auth_is_on(a));
    assert_int_equal(auth_revision(a), revision);
    check_all(a, &r, 1);
    auth_free(a);
    store_close(&s);
}

/* A snapshot replaces the entries that would have revoked the tokens. */
static void reloading_revokes_tokens(void **state)
{
    static const char *const names[] = {"kept", "changed", "deleted"};
    struct test_store s;
    const struct auth_tokens tokens = {
        .kind = AUTH_SIMPLE, .bcrypt_cost = 4, .ttl_ms = 1000};
    struct auth *leader = auth_new(&tokens), *behind = auth_new(&tokens);
    Pb__UserAddOptions options = PB__USER_ADD_OPTIONS__INIT;
    Pb__AuthUserAddRequest add = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthUserChangePasswordRequest change =
        PB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    Pb__AuthUserDeleteRequest delete = PB__AUTH_USER_DELETE_REQUEST__INIT;
    store_new(&s);
    assert_int_equal(auth_load(leader, s.db), 0);
    mvcc_begin(s.mvcc);
    add.options = &options;
    add.password = change.password = text("s3cret");
    for (int i = 0; i < 3; i++) {
        add.name = text(names[i]);
        assert_int_equal(run(leader, ENTRY_AUTH_USER_ADD, &add), 0);
    }
    mvcc_end(s.mvcc, 1, 1);
    store_flush(&s);
    assert_int_equal(auth_load(behind, s.db), 0);
    struct buf issued[3];
    for (int i = 0; i < 3; i++) {
        issued[i] = (struct buf)BUF_INIT(100);
        auth_token_add(behind, slice_str(names[i]), slice_str(names[i]), 5, 0,
                       &issued[i]);
    }

    mvcc_begin(s.mvcc);
    change.name = text("changed");
    delete.name = text("deleted");
    assert_int_equal(run(leader, ENTRY_AUTH_USER_CHANGE_PASSWORD, &change), 0);
    assert_int_equal(run(leader, ENTRY_AUTH_USER_DELETE, &delete), 0);
    mvcc_end(s.mvcc, 2, 1);
    store_flush(&s);
    assert_int_equal(auth_load(behind, s.db), 0);
    for (int i = 0; i < 3; i++) {
        struct auth_caller who;
        assert_int_equal(
            auth_check_token(behind, buf_slice(&issued[i]), 0, 0, &who),
            i == 0 ? 0 : ERR_BAD_TOKEN);
        buf_release(&issued[i]);
    }
    auth_free(leader);
    auth_free(behind);
    store_close(&s);
}

/* ---- passwords ---- */

static void check_login(const struct auth *a, const char *password)
{
    struct slice hash;
    assert_int_equal(auth_get_hash(a, slice_str("bob"), &hash), 0);
    char *made = mem_printf("%.*s", (int)hash.size, (const char *)hash.data);
    assert_int_equal(auth_check_password(password, made), 0);
    assert_int_equal(auth_check_password("other", made), ERR_BAD_LOGIN);
    free(made);
}

/* etcd 3.4 writes unhashed passwords to its log. */
static void plain_passwords(void **state)
{
    const struct auth_tokens tokens = {.kind = AUTH_SIMPLE, .bcrypt_cost = 4};
    struct auth *a = auth_new(&tokens);
    Pb__UserAddOptions options = PB__USER_ADD_OPTIONS__INIT;
    Pb__AuthUserAddRequest add = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthUserChangePasswordRequest change =
        PB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    Pb__AuthEnableRequest on = PB__AUTH_ENABLE_REQUEST__INIT;
    add_user(a, "root");
    give_role(a, "root", "root");
    add.name = change.name = text("bob");
    add.options = &options;
    add.password = text("s3cret");
    assert_int_equal(run(a, ENTRY_AUTH_USER_ADD, &add), 0);
    assert_int_equal(run(a, ENTRY_AUTH_ENABLE, &on), 0);
    check_login(a, "s3cret");
    char longer[101] = "", longest[73] = "";
    memset(longer, 'x', 100);
    memset(longest, 'x', 72);
    change.password = longer;
    assert_int_equal(run(a, ENTRY_AUTH_USER_CHANGE_PASSWORD, &change), 0);
    check_login(a, longest);
    auth_free(a);
}

/* ---- names ---- */

static void names(void **state)
{
    const struct auth_tokens tokens = {.kind = AUTH_SIMPLE};
    struct auth *a = auth_new(&tokens);
    char longest[512] = "", longer[513] = "";
    memset(longest, 'x', 511);
    memset(longer, 'x', 512);
    assert_int_equal(add_user(a, ""), ERR_USER_EMPTY);
    assert_int_equal(add_role(a, ""), ERR_ROLE_EMPTY);
    assert_int_equal(add_user(a, "Jos\xc3\xa9 <b>"), 0);
    assert_int_equal(add_user(a, "Jos\xc3\xa9 <b>"), ERR_USER_EXISTS);
    assert_int_equal(add_user(a, longest), 0);
    assert_int_equal(add_user(a, longer), ERR_TOO_LARGE);
    assert_int_equal(auth_revision(a), 3);
    auth_free(a);
}

/* ---- invalid entries have no effect ---- */

static void any_bytes(void **state)
{
    const struct auth_tokens tokens = {.kind = AUTH_SIMPLE, .bcrypt_cost = 4};
    struct auth *a = auth_new(&tokens);
    struct rng rng = {7};
    add_user(a, "root");
    for (int i = 0; i < 200000; i++) {
        static const uint32_t first[] = {ENTRY_AUTH_ENABLE, ENTRY_AUTH_USER_ADD,
                                         ENTRY_AUTH_ROLE_ADD};
        uint8_t bytes[24];
        size_t size = rng_below(&rng, sizeof bytes);
        for (size_t k = 0; k < size; k++) {
            bytes[k] = (uint8_t)(rng_below(&rng, 3) ? rng_below(&rng, 35)
                                                    : rng_next(&rng));
        }
        uint8_t *exact = mem_dup(bytes, size);
        struct buf body = BUF_INIT(1 << 20);
        uint64_t before = auth_revision(a);
        int err = auth_apply(
            a, first[rng_below(&rng, 3)] + (uint32_t)rng_below(&rng, 14),
            slice_of(exact, size), &root, (uint64_t)i, 0, &body);
        if (err) {
            assert_int_equal(auth_revision(a), before);
        }
        buf_release(&body);
        free(exact);
    }
    auth_free(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(allows_what_the_roles_say),
        cmocka_unit_test(stays),
        cmocka_unit_test(reloading_revokes_tokens),
        cmocka_unit_test(plain_passwords),
        cmocka_unit_test(names),
        cmocka_unit_test(any_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
