/* Members and their status. */
#include <limits.h>
#include <stdio.h>

#include "base/mem.h"
#include "client.h"

struct cofre_task *cofre_member_list_async(struct cofre *c,
                                           cofre_on_done *on_done, void *ctx)
{
    Pb__MemberListRequest request = PB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = true;
    return cofre_call_async(c, RPC_PATH(Cluster, MemberList), &request.base,
                            &pb__member_list_response__descriptor, on_done,
                            ctx);
}

int cofre_member_list(struct cofre *c, struct cofre_reply **ret_reply)
{
    struct client_wait w = {.client = c};
    return client_wait(&w, cofre_member_list_async(c, client_on_waited, &w),
                       ret_reply);
}

struct cofre_task *cofre_member_add_async(struct cofre *c,
                                          const char *const *peer_urls,
                                          size_t peer_url_count,
                                          bool as_learner,
                                          cofre_on_done *on_done, void *ctx)
{
    struct arena arena;
    Pb__MemberAddRequest request = PB__MEMBER_ADD_REQUEST__INIT;
    arena_init(&arena);
    request.n_peerurls = peer_url_count;
    request.peerurls =
        arena_alloc(&arena, (peer_url_count + 1) * sizeof(char *));
    for (size_t i = 0; i < peer_url_count; i++) {
        request.peerurls[i] = arena_strdup(&arena, peer_urls[i]);
    }
    request.islearner = as_learner;
    struct cofre_task *t =
        cofre_call_async(c, RPC_PATH(Cluster, MemberAdd), &request.base,
                         &pb__member_add_response__descriptor, on_done, ctx);
    arena_release(&arena);
    return t;
}

int cofre_member_add(struct cofre *c, const char *const *peer_urls,
                     size_t peer_url_count, bool as_learner, uint64_t *ret_id)
{
    struct client_wait w = {.client = c};
    struct cofre_reply *reply = NULL;
    int code =
        client_wait(&w,
                    cofre_member_add_async(c, peer_urls, peer_url_count,
                                           as_learner, client_on_waited, &w),
                    &reply);
    if (code == COFRE_OK && ret_id) {
        *ret_id = cofre_reply_member_id(reply);
    }
    cofre_reply_free(reply);
    return code;
}

struct cofre_task *cofre_member_remove_async(struct cofre *c, uint64_t id,
                                             cofre_on_done *on_done, void *ctx)
{
    Pb__MemberRemoveRequest request = PB__MEMBER_REMOVE_REQUEST__INIT;
    request.id = id;
    return cofre_call_async(c, RPC_PATH(Cluster, MemberRemove), &request.base,
                            &pb__member_remove_response__descriptor, on_done,
                            ctx);
}

int cofre_member_remove(struct cofre *c, uint64_t id)
{
    struct client_wait w = {.client = c};
    return client_wait(
        &w, cofre_member_remove_async(c, id, client_on_waited, &w), NULL);
}

struct cofre_task *cofre_member_promote_async(struct cofre *c, uint64_t id,
                                              cofre_on_done *on_done, void *ctx)
{
    Pb__MemberPromoteRequest request = PB__MEMBER_PROMOTE_REQUEST__INIT;
    request.id = id;
    return cofre_call_async(c, RPC_PATH(Cluster, MemberPromote), &request.base,
                            &pb__member_promote_response__descriptor, on_done,
                            ctx);
}

int cofre_member_promote(struct cofre *c, uint64_t id)
{
    struct client_wait w = {.client = c};
    return client_wait(
        &w, cofre_member_promote_async(c, id, client_on_waited, &w), NULL);
}

struct cofre_task *cofre_status_async(struct cofre *c, cofre_on_done *on_done,
                                      void *ctx)
{
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    return cofre_call_async(c, RPC_PATH(Maintenance, Status), &request.base,
                            &pb__status_response__descriptor, on_done, ctx);
}

int cofre_status(struct cofre *c, struct cofre_status *ret_status)
{
    struct client_wait w = {.client = c};
    struct cofre_reply *reply = NULL;
    int code =
        client_wait(&w, cofre_status_async(c, client_on_waited, &w), &reply);
    if (code == COFRE_OK && ret_status) {
        cofre_reply_status(reply, ret_status);
    }
    cofre_reply_free(reply);
    return code;
}

bool cofre_progress_is_exact(const char *version)
{
    unsigned major = 0, minor = 0, patch = 0;
    if (sscanf(version, "%u.%u.%u", &major, &minor, &patch) < 2) {
        return true; /* another implementation */
    }
    unsigned first_patch = minor < 4 ? UINT_MAX : minor == 4 ? 25 : 8;
    return major > 3 || minor > 5 || patch >= first_patch;
}
