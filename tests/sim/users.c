/*
 * Users and roles: encodes the entries that add, delete and grant them, models
 * their effects, and compares each member with the model. Authentication stays
 * disabled.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"
#include "proto/proto.h"
#include "sim.h"

enum change { ADD_USER, DELETE_USER, ADD_ROLE, DELETE_ROLE, GRANT, CHANGES };

void sim_users_draw(struct sim *s, struct sim_op *op)
{
    op->number = (int64_t)sim_pick(&s->clients, CHANGES);
    op->key = (uint8_t)sim_pick(&s->clients, SIM_PEOPLE);
    op->end = (uint8_t)sim_pick(&s->clients, SIM_PEOPLE);
}

struct bytes *sim_users_pack(const struct sim_op *op,
                             Pb__InternalRaftRequest *rq)
{
    char key[8], end[8];
    sim_key(op->key, key);
    sim_key(op->end, end);
    Pb__UserAddOptions options = PB__USER_ADD_OPTIONS__INIT;
    Pb__AuthUserAddRequest add = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthUserDeleteRequest delete = PB__AUTH_USER_DELETE_REQUEST__INIT;
    Pb__AuthRoleAddRequest add_role = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    Pb__AuthRoleDeleteRequest delete_role = PB__AUTH_ROLE_DELETE_REQUEST__INIT;
    Pb__AuthUserGrantRoleRequest grant = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    options.no_password = true;
    add.options = &options;
    add.name = delete.name = add_role.name = delete_role.role = key;
    grant.user = key;
    grant.role = end;
    switch ((enum change)op->number) {
    case ADD_USER:
        rq->auth_user_add = &add;
        break;
    case DELETE_USER:
        rq->auth_user_delete = &delete;
        break;
    case ADD_ROLE:
        rq->auth_role_add = &add_role;
        break;
    case DELETE_ROLE:
        rq->auth_role_delete = &delete_role;
        break;
    default:
        rq->auth_user_grant_role = &grant;
    }
    struct bytes *data =
        bytes_new(pb__internal_raft_request__get_packed_size(rq));
    pb__internal_raft_request__pack(rq, data->data);
    return data;
}

/* ---- the model: users, roles, and roles of users ---- */

static bool lives(const struct sim_fact *f, uint64_t index)
{
    return f->from <= index && (f->to == 0 || f->to > index);
}

static bool is_true(const struct sim_model *o, enum sim_truth what, uint8_t a,
                    uint8_t b, uint64_t index)
{
    for (uint32_t i = 0; i < o->fact_count; i++) {
        const struct sim_fact *f = &o->facts[i];
        if (f->what == what && f->a == a && f->b == b && lives(f, index)) {
            return true;
        }
    }
    return false;
}

static void learn(struct sim_model *o, enum sim_truth what, uint8_t a,
                  uint8_t b, uint64_t index)
{
    o->facts = mem_realloc(o->facts, (o->fact_count + 1) * sizeof *o->facts);
    o->facts[o->fact_count++] = (struct sim_fact){what, a, b, index, 0};
}

/* Deleting a user or a role also ends its assignments. */
static void forget(struct sim_model *o, enum sim_truth what, uint8_t name,
                   uint64_t index)
{
    for (uint32_t i = 0; i < o->fact_count; i++) {
        struct sim_fact *f = &o->facts[i];
        bool is_it = f->what == what && f->a == name;
        bool has_it =
            f->what == SIM_HAS && (what == SIM_USER ? f->a : f->b) == name;
        if (f->to == 0 && (is_it || has_it)) {
            f->to = index;
        }
    }
}

static int judge(const struct sim_model *o, const struct sim_op *op)
{
    bool is_user = is_true(o, SIM_USER, op->key, 0, UINT64_MAX - 1);
    bool is_role = is_true(o, SIM_ROLE, op->key, 0, UINT64_MAX - 1);
    switch ((enum change)op->number) {
    case ADD_USER:
        return is_user ? ERR_USER_EXISTS : 0;
    case DELETE_USER:
        return is_user ? 0 : ERR_USER_NOT_FOUND;
    case ADD_ROLE:
        return is_role ? ERR_ROLE_EXISTS : 0;
    case DELETE_ROLE:
        return is_role ? 0 : ERR_ROLE_NOT_FOUND;
    default:
        return !is_user ? ERR_USER_NOT_FOUND
               : is_true(o, SIM_ROLE, op->end, 0, UINT64_MAX - 1)
                   ? 0
                   : ERR_ROLE_NOT_FOUND;
    }
}

int sim_users_effect(struct sim_model *o, const struct sim_op *op,
                     uint64_t index)
{
    int err = judge(o, op);
    bool has = is_true(o, SIM_HAS, op->key, op->end, UINT64_MAX - 1);
    if (err || (op->number == GRANT && has)) {
        return err;
    }
    o->rights++;
    if (op->number == ADD_USER || op->number == ADD_ROLE) {
        learn(o, op->number == ADD_USER ? SIM_USER : SIM_ROLE, op->key, 0,
              index);
    } else if (op->number == GRANT) {
        learn(o, SIM_HAS, op->key, op->end, index);
    } else {
        forget(o, op->number == DELETE_USER ? SIM_USER : SIM_ROLE, op->key,
               index);
    }
    return 0;
}

/* ---- comparison with a member ---- */

/* The roles that the member returns for UserGet, a bit for each; -1: the user
 * does not exist. */
static int roles_of(const struct sim_member *m, uint8_t user)
{
    char name[8];
    struct buf message = BUF_INIT(64), body = BUF_INIT(1 << 16);
    const struct auth_caller nobody = {{NULL, 0}, 0};
    int roles = 0;
    proto_add_bytes(&message, 1, sim_key(user, name));
    int err = auth_apply(apply_auth(m->node.store.apply), ENTRY_AUTH_USER_GET,
                         buf_slice(&message), &nobody, 0, 0, &body);
    struct slice rest = buf_slice(&body);
    struct proto_field f;
    while (err == 0 && proto_next(&rest, &f) > 0) {
        if (f.number == 2) {
            roles |= 1 << sim_key_number(f.bytes);
        }
    }
    buf_release(&message);
    buf_release(&body);
    return err ? -1 : roles;
}

void sim_users_compare(struct sim *s, const struct sim_member *m,
                       uint64_t index)
{
    const struct sim_model *o = &s->model;
    uint64_t rights = auth_revision(apply_auth(m->node.store.apply));
    if (rights != o->at[index].rights) {
        sim_fail(s,
                 "m%" PRIu32 " at %" PRIu64 ": rights of revision %" PRIu64
                 ", must be %" PRIu64,
                 m->place, index, rights, o->at[index].rights);
    }
    for (uint8_t user = 0; user < SIM_PEOPLE; user++) {
        int must = is_true(o, SIM_USER, user, 0, index) ? 0 : -1;
        for (uint8_t role = 0; must >= 0 && role < SIM_PEOPLE; role++) {
            must |= is_true(o, SIM_HAS, user, role, index) << role;
        }
        int is = roles_of(m, user);
        if (is != must) {
            sim_fail(s,
                     "m%" PRIu32 " at %" PRIu64 ": user %d has roles %x, must "
                     "have %x",
                     m->place, index, user, (unsigned)is, (unsigned)must);
        }
    }
}
