/*
 * Authentication and authorization of calls. What each method needs is a column
 * of proto/rpcs.h; in addition, changes of leases need permissions on their
 * keys, and changes of alarms need root. Permissions on keys are checked where
 * the keys are accessed: by apply for entries, by the methods for reads.
 */
#include "auth/auth.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/text.h"
#include "internal.h"
#include "proto/proto.h"

static struct slice api_without_bearer(struct slice token)
{
    const struct slice bearer = slice_str("Bearer ");
    return slice_starts(token, bearer) ? slice_from(token, bearer.size) : token;
}

struct slice api_token(const struct grpc_call *call)
{
    struct slice t = grpc_call_metadata(call, "token");
    if (t.data == NULL) {
        t = grpc_call_metadata(call, "authorization");
    }
    return api_without_bearer(t);
}

/* Whether this member may not have applied the entry that created a simple
 * token. A token from etcd has the index before that entry. */
static bool auth_token_is_ahead(const struct api *a, struct slice token)
{
    const struct raft_status *now = replica_status(a->config.replica);
    struct slice letters;
    uint64_t index = auth_token_split(token, &letters);
    return index > now->applied ||
           (index == now->applied && index < now->last_index);
}

/* The user of a token. ERR_AGAIN: the entry that created the token may not be
 * applied here yet. */
static int auth_find_token_user(struct api *a, struct slice token,
                                struct auth_caller *ret_who)
{
    struct auth *auth = apply_auth(a->config.apply);
    int err = auth_check_token(auth, token, api_now_ms(a),
                               (uint64_t)clock_unix_s(), ret_who);
    return err && !auth_signer(auth) && auth_token_is_ahead(a, token)
               ? ERR_AGAIN
               : err;
}

/* The user named by the client's certificate. etcd's gateway presents its own
 * certificate, not that of its client, so its calls have none. */
static int auth_find_certificate_user(const struct api *a,
                                      const struct grpc_call *call,
                                      struct auth_caller *ret_who)
{
    struct slice name =
        a->config.knows_by_certificate &&
                !grpc_call_metadata(call, "grpcgateway-accept").data
            ? grpc_call_common_name(call)
            : (struct slice){NULL, 0};
    if (name.data) {
        ret_who->user = name;
        ret_who->revision = auth_revision(apply_auth(a->config.apply));
    }
    return 0;
}

int api_get_caller(struct api *a, const struct grpc_call *call,
                   struct auth_caller *ret_who)
{
    *ret_who = (struct auth_caller){0};
    if (!auth_is_on(apply_auth(a->config.apply))) {
        return 0;
    }
    struct slice token = api_token(call);
    return token.data ? auth_find_token_user(a, token, ret_who)
                      : auth_find_certificate_user(a, call, ret_who);
}

bool api_is_admin_token(struct api *a, const char *token)
{
    const struct auth *auth = apply_auth(a->config.apply);
    struct auth_caller caller;
    return !auth_is_on(auth) || *token == '\0' ||
           (auth_find_token_user(a, slice_str(token), &caller) == 0 &&
            auth_check_admin(auth, &caller) == 0);
}

struct slice api_user_of_token(struct api *a, const char *token)
{
    struct auth_caller caller;
    bool is_user = auth_is_on(apply_auth(a->config.apply)) &&
                   auth_find_token_user(a, api_without_bearer(slice_str(token)),
                                        &caller) == 0;
    return is_user ? caller.user : slice_of(NULL, 0);
}

struct api_identity api_identity_as(const struct api *a,
                                    const struct grpc_call *call,
                                    struct slice user)
{
    struct api_identity caller = {.address = grpc_call_address(call)};
    struct slice name = grpc_call_common_name(call);
    if (user.size) {
        caller.user = user;
        caller.proof =
            api_token(call).data ? API_PROOF_TOKEN : API_PROOF_CERTIFICATE;
    } else if (name.size && !auth_is_on(apply_auth(a->config.apply))) {
        caller.user = name;
        caller.proof = API_PROOF_CERTIFICATE;
    }
    return caller;
}

struct api_identity api_identity_of(const struct grpc_call *call)
{
    struct auth_caller caller;
    bool is_known = api_get_caller(api_of(call), call, &caller) == 0;
    return api_identity_as(api_of(call), call,
                           is_known ? caller.user : slice_of(NULL, 0));
}

int api_authorize_keys(struct api *a, const struct grpc_call *call,
                       enum auth_right right, struct slice key,
                       struct slice end)
{
    struct auth_caller caller;
    int err = api_get_caller(a, call, &caller);
    return err ? err
               : auth_check_keys(apply_auth(a->config.apply), &caller, right,
                                 key, end);
}

int api_check_auth_revision(const struct api *a,
                            const struct auth_caller *caller)
{
    return caller->revision && caller->revision !=
                                   auth_revision(apply_auth(a->config.apply))
               ? ERR_OLD_RIGHTS
               : 0;
}

int api_authorize_read(struct api *a, const struct grpc_call *call,
                       struct slice key, struct slice end)
{
    const struct auth *auth = apply_auth(a->config.apply);
    struct auth_caller caller;
    int err = api_get_caller(a, call, &caller);
    err = err ? err : auth_check_keys(auth, &caller, AUTH_READ, key, end);
    return err ? err : api_check_auth_revision(a, &caller);
}

int api_authorize_admin(struct api *a, const struct grpc_call *call)
{
    struct auth_caller caller;
    int err = api_get_caller(a, call, &caller);
    return err ? err : auth_check_admin(apply_auth(a->config.apply), &caller);
}

int api_authorize_lease(struct api *a, const struct grpc_call *call,
                        int64_t lease, enum auth_right right)
{
    struct auth_caller caller;
    int err = api_get_caller(a, call, &caller);
    return err ? err
               : apply_check_lease(a->config.apply, &caller, lease, right);
}

struct auth_caller api_root_caller(const struct api *a)
{
    uint64_t rights = api_auth_revision(a);
    return rights ? (struct auth_caller){slice_str("root"), rights}
                  : (struct auth_caller){0};
}

uint64_t api_auth_revision(const struct api *a)
{
    const struct auth *auth = apply_auth(a->config.apply);
    return auth_is_on(auth) ? auth_revision(auth) : 0;
}

/* Methods that need permissions on keys check the token themselves, after the
 * other errors in a request, and Watch, Lock and Election report a bad token in
 * their own way. Here the call only waits until this member can know the
 * token. */
int api_wait_for_token(struct api *a, const struct grpc_call *call)
{
    struct slice token = api_token(call);
    struct auth_caller caller;
    return auth_token_is_ahead(a, token) &&
                   auth_find_token_user(a, token, &caller) == ERR_AGAIN
               ? ERR_AGAIN
               : 0;
}
