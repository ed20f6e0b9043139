/*
 * The Auth service. Requests take effect where their entries are applied.
 * Passwords are hashed and compared here, on other threads so that a login does
 * not block the loop, and never enter the log.
 */
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdlib.h>

#include "auth/auth.h"
#include "base/clock.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/text.h"
#include "internal.h"
#include "proto/proto.h"

enum {
    FIELDS = 5,
    PREFIX_SIZE = 16,
    INDEX_SIZE = 8,
    SALT_SIZE = 29, /* the start of a bcrypt hash, with its version and cost */
};

/* Decodes the fields 1 to 4; these requests have no others. False: the request
 * is malformed, and the call is ended. It must not be proposed, because a
 * malformed entry would stop every member. */
static bool api_auth_decode(struct grpc_call *call,
                            const ProtobufCMessageDescriptor *d,
                            struct slice message,
                            struct slice ret_fields[FIELDS])
{
    struct proto_field f;
    if (!grpc_unpack(call, d, message)) {
        return false;
    }
    while (proto_next(&message, &f) > 0) {
        if (f.number < FIELDS && f.wire == PROTO_BYTES) {
            ret_fields[f.number] = f.bytes;
        }
    }
    return true;
}

#define METHOD(name, field, type)                                      \
    void api_auth_##name(struct grpc_call *call, struct slice message) \
    {                                                                  \
        if (grpc_unpack(call, &pb__auth_##type##_request__descriptor,  \
                        message)) {                                    \
            api_propose(api_call_new(call), field, message,            \
                        api_respond_applied);                          \
        }                                                              \
    }
METHOD(enable, ENTRY_AUTH_ENABLE, enable)
METHOD(disable, ENTRY_AUTH_DISABLE, disable)
METHOD(status, ENTRY_AUTH_STATUS, status)
METHOD(user_get, ENTRY_AUTH_USER_GET, user_get)
METHOD(user_list, ENTRY_AUTH_USER_LIST, user_list)
METHOD(user_delete, ENTRY_AUTH_USER_DELETE, user_delete)
METHOD(grant_role, ENTRY_AUTH_USER_GRANT_ROLE, user_grant_role)
METHOD(revoke_role, ENTRY_AUTH_USER_REVOKE_ROLE, user_revoke_role)
METHOD(role_get, ENTRY_AUTH_ROLE_GET, role_get)
METHOD(role_list, ENTRY_AUTH_ROLE_LIST, role_list)
METHOD(role_delete, ENTRY_AUTH_ROLE_DELETE, role_delete)
METHOD(grant_permission, ENTRY_AUTH_ROLE_GRANT_PERMISSION,
       role_grant_permission)
METHOD(revoke_permission, ENTRY_AUTH_ROLE_REVOKE_PERMISSION,
       role_revoke_permission)

/* False: the name is too long for an LMDB key, and the call is ended. The
 * request must not be proposed, because an etcd member would apply it. */
static bool api_auth_check_name(struct grpc_call *call, struct slice name)
{
    if (name.size > KVDB_KEY_SIZE_MAX) {
        grpc_finish(
            call, GRPC_INVALID_ARGUMENT,
            "cofre: a user or role name cannot be longer than 511 bytes");
    }
    return name.size <= KVDB_KEY_SIZE_MAX;
}

void api_auth_role_add(struct grpc_call *call, struct slice message)
{
    struct slice fields[FIELDS] = {{NULL, 0}};
    if (api_auth_decode(call, &pb__auth_role_add_request__descriptor, message,
                        fields) &&
        api_auth_check_name(call, fields[AUTH_ROLE_ADD_REQUEST_NAME])) {
        api_propose(api_call_new(call), ENTRY_AUTH_ROLE_ADD, message,
                    api_respond_applied);
    }
}

/* ---- work with passwords ---- */

static bool has_zero(struct slice password)
{
    return password.size && memchr(password.data, 0, password.size);
}

/* The call's context. While a thread works on it, it holds a reference to the
 * gRPC call. */
struct password_job {
    struct api_call base;
    struct slice given; /* the password in the call's message */
    char *password;     /* zero-terminated */
    char *hash;         /* to verify; NULL: hash the password */
    uint32_t cost;
    int err;
    char made[AUTH_HASH_SIZE];
    void (*done)(struct password_job *s);
    struct slice name;    /* user name; like `options` in the call's memory */
    struct slice options; /* options of a new user */
    uint32_t field;       /* field of the entry */
};

static void api_auth_work(void *ctx)
{
    struct password_job *s = ctx;
    s->err = s->hash ? auth_check_password(s->password, s->hash)
                     : auth_hash_password(s->password, s->cost, s->made);
}

static void api_auth_worked(void *ctx)
{
    struct password_job *s = ctx;
    struct grpc_call *call = s->base.call;
    OPENSSL_cleanse(s->password, strlen(s->password));
    free(s->password);
    api_slot_release(s->base.api, api_charged_tenant(call), QUEUE_HASHER);
    if (grpc_call_alive(call)) {
        s->done(s);
    }
    grpc_call_unref(call);
}

static char *api_auth_text_of(struct slice s)
{
    return mem_printf("%.*s", (int)s.size, (const char *)s.data);
}

static void offload(const struct api *a, void (*run)(void *ctx),
                    void (*done)(void *ctx), void *ctx)
{
    if (a->config.loop) {
        loop_offload_heavy(a->config.loop, run, done, ctx);
    } else { /* only in tests */
        run(ctx);
        done(ctx);
    }
}

static bool api_auth_take_turn(struct waiter *w)
{
    struct password_job *s = container_of(w, struct password_job, base.wait);
    s->password = api_auth_text_of(s->given);
    api_slot_take(s->base.api, api_charged_tenant(s->base.call), QUEUE_HASHER);
    grpc_call_ref(s->base.call);
    offload(s->base.api, api_auth_work, api_auth_worked, s);
    return true;
}

static void api_auth_start(struct password_job *s, uint64_t owner)
{
    api_queue_add_as(s->base.api, owner, QUEUE_HASHER, &s->base.wait,
                     api_auth_take_turn);
}

/* ---- new passwords ---- */

/* Proposes the request with the hash, in base64, in place of the password. */
static void propose_password(struct password_job *s, struct slice hash)
{
    bool is_new = s->field == ENTRY_AUTH_USER_ADD;
    struct buf entry = BUF_INIT(APPLY_BODY_BYTES_MAX);
    proto_add_bytes(&entry, AUTH_USER_ADD_REQUEST_NAME, s->name);
    if (is_new && s->options.data) {
        proto_add_message(&entry, AUTH_USER_ADD_REQUEST_OPTIONS, s->options);
    }
    proto_add_bytes(&entry,
                    is_new ? AUTH_USER_ADD_REQUEST_HASHED_PASSWORD
                           : AUTH_USER_CHANGE_PASSWORD_REQUEST_HASHED_PASSWORD,
                    hash);
    api_propose(&s->base, s->field, buf_slice(&entry), api_respond_applied);
    buf_release(&entry);
}

static void propose_hash(struct password_job *s)
{
    struct buf text = BUF_INIT(1000);
    if (s->err) {
        grpc_finish(s->base.call, GRPC_UNKNOWN,
                    "bcrypt: password length exceeds 72 bytes");
        return;
    }
    text_base64(&text, slice_str(s->made));
    propose_password(s, buf_slice(&text));
    buf_release(&text);
}

static void auth_hash_then_propose(struct grpc_call *call, uint32_t field,
                                   const ProtobufCMessageDescriptor *d)
{
    struct slice fields[FIELDS] = {{NULL, 0}};
    if (!api_auth_decode(call, d, grpc_call_keep_message(call), fields)) {
        return;
    }
    struct slice name = fields[AUTH_USER_ADD_REQUEST_NAME];
    struct slice password = fields[AUTH_USER_ADD_REQUEST_PASSWORD];
    struct slice options = {NULL, 0};
    if (field == ENTRY_AUTH_USER_ADD) {
        options = fields[AUTH_USER_ADD_REQUEST_OPTIONS];
        if (!api_auth_check_name(call, name)) {
            return;
        }
    }
    if (has_zero(password)) {
        grpc_finish(call, GRPC_INVALID_ARGUMENT,
                    "a password cannot contain a NUL byte");
        return;
    }
    struct password_job *s = api_call_new_sized(call, sizeof *s);
    s->given = password;
    s->name = name;
    s->options = options;
    s->field = field;
    s->cost = s->base.api->config.bcrypt_cost;
    s->done = propose_hash;
    struct slice hash =
        fields[AUTH_USER_CHANGE_PASSWORD_REQUEST_HASHED_PASSWORD];
    /* As in etcd, only a change of password can supply the hash. An empty hash
     * matches no password. */
    if (field == ENTRY_AUTH_USER_CHANGE_PASSWORD &&
        (hash.size || password.size == 0)) {
        propose_password(s, hash);
        return;
    }
    if (auth_says_no_password(options)) {
        propose_hash(s); /* with an empty hash, which is never compared */
        return;
    }
    api_auth_start(s, grpc_call_charge(call)->owner);
}

void api_auth_user_add(struct grpc_call *call, struct slice message)
{
    auth_hash_then_propose(call, ENTRY_AUTH_USER_ADD,
                           &pb__auth_user_add_request__descriptor);
}

void api_auth_change_password(struct grpc_call *call, struct slice message)
{
    auth_hash_then_propose(call, ENTRY_AUTH_USER_CHANGE_PASSWORD,
                           &pb__auth_user_change_password_request__descriptor);
}

/* ---- logging in ---- */

struct login {
    struct password_job job;
    uint64_t auth_revision;
    bool is_local; /* the voters have not seen this login */
    struct jwt *signer;
    struct buf token;
    int sign_err;
};

static void api_auth_compare(struct api_call *c);

/* A signed token needs no entry: any member with the key can verify it. */
static void api_auth_sign(void *ctx)
{
    struct login *l = ctx;
    l->sign_err = jwt_sign(l->signer, l->job.name, l->auth_revision,
                           l->is_local, (uint64_t)clock_unix_s(), &l->token);
}

static void auth_signed(void *ctx)
{
    struct login *l = ctx;
    struct grpc_call *call = l->job.base.call;
    bool is_alive = grpc_call_alive(call);
    if (is_alive && l->sign_err) {
        grpc_finish(call, GRPC_UNKNOWN,
                    l->sign_err == ERR_UNSUPPORTED
                        ? "auth: token signing attempted with verify-only key"
                        : "auth: the token could not be signed");
    } else if (is_alive) {
        proto_add_bytes(&l->job.base.out.body, AUTHENTICATE_RESPONSE_TOKEN,
                        buf_slice(&l->token));
        api_respond_applied(&l->job.base);
    }
    buf_release(&l->token);
    jwt_unref(l->signer);
    grpc_call_unref(call);
}

/* A password that has changed in the meantime is compared again. */
static void auth_login_applied(struct api_call *c)
{
    struct login *l = container_of(c, struct login, job.base);
    struct auth *auth = apply_auth(c->api->config.apply);
    struct jwt *signer = auth_signer(auth);
    struct slice hash;
    if (auth_get_hash(auth, l->job.name, &hash) == 0 &&
        slice_eq_str(hash, l->job.hash)) {
        l->auth_revision = api_auth_revision(c->api);
        OPENSSL_cleanse((void *)(uintptr_t)l->job.given.data,
                        l->job.given.size);
        if (signer && c->out.err == 0) {
            l->signer = jwt_ref(signer);
            buf_init(&l->token, APPLY_BODY_BYTES_MAX);
            grpc_call_ref(c->call);
            offload(c->api, api_auth_sign, auth_signed, l);
        } else {
            api_respond_applied(c);
        }
        return;
    }
    apply_out_release(&c->out);
    apply_out_init(&c->out);
    api_auth_compare(c);
}

static void api_auth_encode_login(struct slice prefix, struct slice name,
                                  struct buf *ret_entry)
{
    proto_add_bytes(ret_entry, INTERNAL_AUTHENTICATE_REQUEST_NAME, name);
    proto_add_bytes(ret_entry, INTERNAL_AUTHENTICATE_REQUEST_SIMPLE_TOKEN,
                    prefix);
}

/* The entry of a login changes only the tokens in memory, so a standby can
 * apply it without the log. */
static int api_auth_apply_locally(struct api *a, uint64_t index,
                                  struct slice prefix, struct slice name,
                                  struct buf *ret_response)
{
    struct buf entry = BUF_INIT(APPLY_BODY_BYTES_MAX);
    api_auth_encode_login(prefix, name, &entry);
    int err = auth_apply(apply_auth(a->config.apply), ENTRY_AUTHENTICATE,
                         buf_slice(&entry), &(struct auth_caller){0}, index,
                         api_now_ms(a), ret_response);
    buf_release(&entry);
    return err;
}

static void api_auth_on_shared(void *ctx)
{
    struct api_call *c = ctx;
    struct grpc_call *call = c->call;
    if (grpc_call_alive(call)) {
        auth_login_applied(c);
    }
    grpc_call_unref(call);
}

/* A shared login is the token's index and letters, the salt and the user's
 * name. The salt identifies the password that was checked, and reveals nothing
 * about it. */
static void api_auth_share(struct login *l, uint64_t index, struct slice prefix)
{
    struct api_call *call = &l->job.base;
    const struct api_callbacks *c = &call->api->config.callbacks;
    struct buf login = BUF_INIT(SIZE_MAX);
    uint8_t index_bytes[INDEX_SIZE];
    put_be64(index_bytes, index);
    buf_append(&login, index_bytes, INDEX_SIZE);
    buf_append_slice(&login, prefix);
    buf_append(&login, l->job.hash, SALT_SIZE);
    buf_append_slice(&login, l->job.name);
    grpc_call_ref(call->call);
    c->share_login(c->ctx, buf_slice(&login), api_auth_on_shared, call);
    buf_release(&login);
}

bool api_accept_login(struct api *a, struct slice login)
{
    enum { SALT_AT = INDEX_SIZE + PREFIX_SIZE, NAME_AT = SALT_AT + SALT_SIZE };
    if (!api_is_standby(a) || login.size <= NAME_AT) {
        return false;
    }
    struct slice name = slice_from(login, NAME_AT), hash;
    struct buf response = BUF_INIT(APPLY_BODY_BYTES_MAX);
    bool is_accepted =
        auth_get_hash(apply_auth(a->config.apply), name, &hash) == 0 &&
        slice_starts(hash, slice_of(login.data + SALT_AT, SALT_SIZE)) &&
        api_auth_apply_locally(a, get_be64(login.data),
                               slice_of(login.data + INDEX_SIZE, PREFIX_SIZE),
                               name, &response) == 0;
    buf_release(&response);
    return is_accepted;
}

static void api_auth_log_in_locally(struct login *l, struct slice prefix)
{
    struct api_call *c = &l->job.base;
    uint64_t index = replica_status(c->api->config.replica)->applied;
    int err = api_auth_apply_locally(c->api, index, prefix, l->job.name,
                                     &c->out.body);
    c->out.revision = mvcc_revision(*c->api->mvcc);
    if (err) {
        api_fail(c->call, err);
    } else if (auth_signer(apply_auth(c->api->config.apply))) {
        auth_login_applied(c);
    } else {
        api_auth_share(l, index, prefix);
    }
}

static void propose_token(struct password_job *s)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    struct login *l = container_of(s, struct login, job);
    uint8_t prefix[PREFIX_SIZE];
    if (RAND_bytes(prefix, sizeof prefix) != 1) {
        api_fail(s->base.call, ERR_IO);
        return;
    }
    for (size_t i = 0; i < sizeof prefix; i++) {
        prefix[i] = (uint8_t)letters[prefix[i] % (sizeof letters - 1)];
    }
    l->is_local = api_is_cut_off(s->base.api);
    if (l->is_local) {
        api_auth_log_in_locally(l, slice_of(prefix, sizeof prefix));
        return;
    }
    struct buf entry = BUF_INIT(APPLY_BODY_BYTES_MAX);
    api_auth_encode_login(slice_of(prefix, sizeof prefix), l->job.name, &entry);
    api_propose(&s->base, ENTRY_AUTHENTICATE, buf_slice(&entry),
                auth_login_applied);
    buf_release(&entry);
}

/* etcd and older versions of cofre each accept only their own form of simple
 * token, so a login waits until the connected members are identified. */
static bool api_auth_choose_token_form(struct api_call *c)
{
    const struct api_callbacks *callbacks = &c->api->config.callbacks;
    struct auth *auth = apply_auth(c->api->config.apply);
    int err = callbacks->find_etcd && !auth_signer(auth)
                  ? callbacks->find_etcd(callbacks->ctx)
                  : ERR_NOT_FOUND;
    if (err == ERR_AGAIN) {
        return false;
    }
    auth_issue_etcd_tokens(auth, err == 0);
    propose_token(container_of(c, struct password_job, base));
    return true;
}

static void api_auth_compared(struct password_job *s)
{
    if (s->err) {
        api_fail(s->base.call, ERR_BAD_LOGIN);
    } else {
        api_call_poll(&s->base, api_auth_choose_token_form);
    }
}

/* Logins are charged to their address, which other tenants may share. */
static bool api_auth_has_many_logins(const struct api *a, uint64_t owner)
{
    const struct list *waits = fair_queue_of(
                          &a->scheduler->queues[QUEUE_HASHER], owner),
                      *it = waits;
    int count = 0;
    while (waits && count < ADMIT_WAITING_LOGINS && (it = it->next) != waits) {
        count++;
    }
    return count == ADMIT_WAITING_LOGINS && limits_exist(a->limits);
}

/* No password contains a zero byte; as a C string it would be compared only up
 * to there. */
static void api_auth_compare(struct api_call *c)
{
    struct login *l = container_of(c, struct login, job.base);
    struct slice hash;
    int err =
        auth_get_hash(apply_auth(c->api->config.apply), l->job.name, &hash);
    err = err == 0 && has_zero(l->job.given) ? ERR_BAD_LOGIN : err;
    if (err) {
        api_fail(c->call, err);
        return;
    }
    l->job.hash = arena_printf(grpc_call_arena(c->call), "%.*s", (int)hash.size,
                               (const char *)hash.data);
    l->job.done = api_auth_compared;
    /* Logins take turns by user, since many users may share an address. */
    uint64_t owner = table_hash(l->job.name);
    if (api_auth_has_many_logins(c->api, owner)) {
        api_fail(c->call, API_TOO_MANY_REQUESTS);
    } else {
        api_auth_start(&l->job, owner);
    }
}

void api_auth_authenticate(struct grpc_call *call, struct slice message)
{
    struct slice fields[FIELDS] = {{NULL, 0}};
    if (!api_auth_decode(call, &pb__authenticate_request__descriptor,
                         grpc_call_keep_message(call), fields)) {
        return;
    }
    struct login *l = api_call_new_sized(call, sizeof *l);
    l->job.name = fields[AUTHENTICATE_REQUEST_NAME];
    l->job.given = fields[AUTHENTICATE_REQUEST_PASSWORD];
    if (api_is_cut_off(api_of(call))) {
        api_auth_compare(&l->job.base);
    } else {
        api_read(&l->job.base, api_auth_compare);
    }
}
