/* cofre.Users/List. */
#include "authfile/authfile.h"
#include "internal.h"
#include "proto/proto.h"

static void api_users_respond(struct api_call *c)
{
    const struct auth *auth = apply_auth(c->api->config.apply);
    struct auth_caller caller;
    /* The permissions may have changed while the call waited. */
    int err = api_get_caller(c->api, c->call, &caller);
    err = err ? err : auth_check_admin(auth, &caller);
    if (err) {
        api_fail(c->call, err);
        return;
    }
    struct arena arena;
    Pbu__ListResponse r;
    arena_init(&arena);
    authfile_list(&arena, auth, API_RESERVED_PREFIX, &r);
    r.caller = proto_binary(arena_slice(&arena, caller.user));
    if (api_call_reserve_response(c, pbu__list_response__get_packed_size(&r),
                                  api_users_respond)) {
        r.header = api_new_header(c->call);
        api_reply(c->call, &r.base);
    }
    arena_release(&arena);
}

void api_users_list(struct grpc_call *call, struct slice message)
{
    if (grpc_unpack(call, &pbu__list_request__descriptor, message)) {
        api_read(api_call_new_sized(call, sizeof(struct api_call)),
                 api_users_respond);
    }
}
