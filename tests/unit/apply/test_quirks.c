/* Entries that releases of etcd apply differently: each is tried with the last
 * release that has the quirk, and with the first one that does not. */
#include "txns.h"

enum { FOREIGN_LEASE = 7, READ = 0, WRITE = 1, READWRITE = 2 };

static char root[] = "root", app[] = "app";

static void act_as(struct fixture *f, char *user)
{
    f->user = user;
    f->auth_revision = auth_revision(apply_auth(f->apply));
}

static int grant(struct fixture *f, int type, const char *key, const char *end)
{
    Pb__Permission p = PB__PERMISSION__INIT;
    Pb__AuthRoleGrantPermissionRequest q =
        PB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Pb__InternalRaftRequest r = PB__INTERNAL_RAFT_REQUEST__INIT;
    p.permtype = (Pb__Permission__Type)type;
    p.key = fx_data(key);
    p.range_end = fx_data(end);
    q.name = app;
    q.perm = &p;
    r.auth_role_grant_permission = &q;
    return fx_run(f, &r);
}

static void add_user_with_role(struct fixture *f, char *name)
{
    Pb__AuthUserAddRequest user = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthRoleAddRequest role = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    Pb__AuthUserGrantRoleRequest both = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    const Pb__InternalRaftRequest none = PB__INTERNAL_RAFT_REQUEST__INIT;
    Pb__InternalRaftRequest r[] = {none, none, none};
    user.name = role.name = both.user = both.role = name;
    r[0].auth_user_add = &user;
    r[1].auth_role_add = &role;
    r[2].auth_user_grant_role = &both;
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(fx_run(f, &r[i]), 0);
    }
}

/* The user app may read and write a to b, and only write w. */
static void begin(struct fixture *f)
{
    Pb__AuthEnableRequest enable = PB__AUTH_ENABLE_REQUEST__INIT;
    Pb__InternalRaftRequest r = PB__INTERNAL_RAFT_REQUEST__INIT;
    fx_open(f);
    add_user_with_role(f, root);
    add_user_with_role(f, app);
    assert_int_equal(grant(f, READWRITE, "a", "b"), 0);
    assert_int_equal(grant(f, WRITE, "w", ""), 0);
    assert_int_equal(fx_grant(f, FOREIGN_LEASE, 100), 0);
    assert_int_equal(fx_put(f, "x", "1", FOREIGN_LEASE), 0);
    r.auth_enable = &enable;
    assert_int_equal(fx_run(f, &r), 0);
    act_as(f, app);
}

/* As on a member whose clients have not sent the Txn. */
static int run_txn(struct fixture *f, Pb__RequestOp **ops)
{
    Pb__InternalRaftRequest r = PB__INTERNAL_RAFT_REQUEST__INIT;
    Pb__RequestHeader header = PB__REQUEST_HEADER__INIT;
    header.username = f->user;
    header.auth_revision = f->auth_revision;
    r.header = &header;
    r.txn = TXN(IF(), ops, DO());
    size_t size = pb__internal_raft_request__get_packed_size(&r);
    uint8_t *data = arena_alloc(&tx_arena, size);
    int64_t before = fx_revision(f);
    pb__internal_raft_request__pack(&r, data);
    assert_int_equal(fx_bytes(f, slice_of(data, size), NULL), 0);
    return fx_revision(f) > before ? 0 : ERR_REFUSED;
}

static Pb__RequestOp *inside(Pb__RequestOp *op)
{
    return nested(TXN(IF(), DO(op), DO()));
}

static void raise_nospace(struct fixture *f)
{
    assert_int_equal(fx_alarm(f, PB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE, 1,
                              PB__ALARM_TYPE__NOSPACE),
                     0);
}

static int nested_foreign_put(struct fixture *f)
{
    return run_txn(f, DO(inside(put("x", "2"))));
}

static int put_with_foreign_lease(struct fixture *f)
{
    Pb__RequestOp *op = put("a", "1");
    op->request_put->lease = FOREIGN_LEASE;
    return run_txn(f, DO(op));
}

static int put_with_unreadable_prev_kv(struct fixture *f)
{
    Pb__RequestOp *op = put("w", "1");
    op->request_put->prev_kv = true;
    return run_txn(f, DO(op));
}

static int nested_put_without_space(struct fixture *f)
{
    raise_nospace(f);
    return run_txn(f, DO(inside(put("a", "1"))));
}

static int foreign_delete_during_alarm(struct fixture *f)
{
    raise_nospace(f);
    return fx_delete(f, "x", "");
}

static int own_grant_during_alarm(struct fixture *f)
{
    raise_nospace(f);
    return grant(f, READ, "x", "");
}

static int put_and_foreign_get(struct fixture *f)
{
    return run_txn(f, DO(put("a", "1"), get("x", "", 0)));
}

static int put_and_future_get(struct fixture *f)
{
    return run_txn(f, DO(put("a", "1"), get("a", "", 100)));
}

static int foreign_put(struct fixture *f)
{
    return run_txn(f, DO(put("x", "2")));
}

static int grant_of_empty_range(struct fixture *f)
{
    act_as(f, root);
    return grant(f, READ, "z", "y");
}

static int revoke_with_old_token(struct fixture *f)
{
    act_as(f, root);
    f->auth_revision--;
    return fx_revoke(f, FOREIGN_LEASE);
}

static const struct {
    int (*run)(struct fixture *f);
    /* "CLUSTER/RELEASE", or only the release in a cluster of its own series. */
    const char *accepted_by[4], *rejected_by[4];
} rows[] = {
    {nested_foreign_put,
     {"3.5.27", "3.6.8"},
     {"3.5.28", "3.6.9", "3.5.0/3.7.4"}},
    {nested_foreign_put, {NULL}, {"3.7.0/3.5.21", "3.0.0/", "/3.5.21"}},
    {nested_foreign_put, {NULL}, {"3.4.0/", "3.5.0/", "3.6.0/"}},
    {put_with_foreign_lease, {"3.5.29", "3.6.10"}, {"3.5.30", "3.6.11"}},
    {put_with_unreadable_prev_kv, {"3.5.29", "3.6.10"}, {"3.5.30", "3.6.11"}},
    {nested_put_without_space, {"3.5.32", "3.6.13"}, {"3.5.33", "3.6.14"}},
    {foreign_delete_during_alarm, {"3.5.35"}, {"3.5.36", "3.6.0", "3.5.0/"}},
    {own_grant_during_alarm, {"3.5.35"}, {"3.5.36", "3.6.0"}},
    {put_and_foreign_get, {NULL}, {"3.5.9", "3.6.18", "3.5.0/"}},
    {put_and_future_get, {NULL}, {"3.5.9", "3.6.18", "3.5.0/"}},
    {foreign_put, {NULL}, {"3.5.9", "3.6.0"}},
    {grant_of_empty_range, {"3.5.7"}, {"3.5.8", "3.6.0"}},
    {revoke_with_old_token, {"3.5.10", "3.6.0", "3.7.4"}, {"3.5.9"}},
};

static bool accepts(size_t row, const char *versions)
{
    struct fixture f;
    char cluster[16];
    const char *slash = strchr(versions, '/');
    snprintf(cluster, sizeof cluster, "%.*s", (int)strcspn(versions, "/"),
             versions);
    arena_init(&tx_arena);
    begin(&f);
    apply_follow_etcd(f.apply, version_series(version_parse(cluster)),
                      version_parse(slash ? slash + 1 : versions));
    int err = rows[row].run(&f);
    fx_stop(&f);
    arena_release(&tx_arena);
    return err == 0;
}

static void each_release_decides_as_etcd_does(void **state)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        for (const char *const *v = rows[i].accepted_by; *v; v++) {
            if (!accepts(i, *v)) {
                fail_msg("row %zu is rejected with %s", i, *v);
            }
        }
        for (const char *const *v = rows[i].rejected_by; *v; v++) {
            if (accepts(i, *v)) {
                fail_msg("row %zu is accepted with %s", i, *v);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_release_decides_as_etcd_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
