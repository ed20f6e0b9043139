/*
 * When permissions change, each stream that returns keys checks its user again.
 * A user who may no longer read these keys gets an error and no further event;
 * etcd would continue to send events.
 */
#include "auth/auth.h"
#include "internal.h"

void api_stream_set_user(struct api_stream *s)
{
    struct auth_caller caller;
    if (s->user.size == 0 && api_get_caller(s->api, s->call, &caller) == 0) {
        s->user = arena_slice(grpc_call_arena(s->call), caller.user);
    }
}

/* Checks by user name: the token may have expired, and need not be renewed for
 * an open stream. */
int api_stream_authorize(struct api_stream *s, struct slice key,
                         struct slice end)
{
    const struct auth *auth = apply_auth(s->api->config.apply);
    struct auth_caller caller = {s->user,
                                 s->user.size ? auth_revision(auth) : 0};
    return auth_check_keys(auth, &caller, AUTH_READ, key, end);
}

void api_follow_rights(struct api *a)
{
    uint64_t rights = api_auth_revision(a);
    if (a->calls->auth_revision == rights) {
        return;
    }
    a->calls->auth_revision = rights;
    list_each(it, next, &a->calls->streams)
    {
        struct api_stream *s = container_of(it, struct api_stream, link);
        if (s->recheck_user && s->state) {
            /* The stream may have begun while auth was off. */
            api_stream_set_user(s);
            s->recheck_user(s);
        }
    }
}
