/*
 * host leave: removes the node of this host from its cluster permanently. The
 * kit has it as cofre-leave. The cluster rejects this if the remaining members
 * would have no quorum. The node's data is kept.
 */
#include <string.h>
#include <unistd.h>

#include "base/container.h"
#include "host.h"

/* Sends the removal to the client ports of the other members, which check the
 * quorum. Returns the error; NULL: the node is no longer a member. */
static const char *leave_through_others(struct cli *x,
                                        const struct host_node *h)
{
    Pb__MemberListRequest list = PB__MEMBER_LIST_REQUEST__INIT;
    Pb__MemberRemoveRequest removal = PB__MEMBER_REMOVE_REQUEST__INIT;
    const char *others = "";
    cli_begin(x, CLI_TEXT_ONLY);
    host_find_endpoint(x, h);
    cli_connect(x, true);
    struct cofre_reply *reply = cli_call(x, &list.base, NULL);
    const Pb__MemberListResponse *all =
        CLI_MESSAGE(Pb__MemberListResponse, reply);
    removal.id = all->header->member_id;
    for (size_t i = 0; i < all->n_members; i++) {
        const Pb__Member *m = all->members[i];
        if (m->id != removal.id && !m->islearner && m->n_clienturls) {
            others = arena_printf(&x->flags.arena, "%s%s%s", others,
                                  others[0] ? "," : "", m->clienturls[0]);
        }
    }
    cofre_reply_free(reply);
    if (others[0] == '\0') {
        return "the cluster has no other voter";
    }
    struct cofre *client = cli_open_one(x, others);
    if (cli_try_call(client, &removal.base, NULL) == COFRE_OK ||
        cofre_error_code(client) == COFRE_NOT_FOUND) {
        return NULL;
    }
    return arena_printf(&x->flags.arena, "the cluster rejected the removal: %s",
                        cli_error_text(client, &x->flags.arena));
}

void host_run_leave(struct cli *x, int argc, char **argv)
{
    struct host_node h;
    struct buf container = BUF_INIT(SIZE_MAX);
    struct member_request rq = {.kind = MEMBER_LEAVE};
    const char *why;
    if (argc) {
        cli_refuse_usage(x, "this command takes no arguments; it applies to "
                            "the node running on this host");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    snprintf(rq.set, sizeof rq.set, "%s", pflag_text(&x->flags, "statefulset"));
    rq.replicas = pflag_int(&x->flags, "replicas");
    host_find_process(x, &h);
    container_id(&container);
    host_put(x, &h, CONTAINER_LEAVING, buf_slice(&container));
    int status = host_ask(x, &h, &rq, &why);
    /* A full disk or a blocked peer port is a reason to retire a host, and
     * keeps its node from acting. Only the node knows when it is a pod's turn.
     */
    bool is_unable = status == CLI_EXIT_ERROR
                         ? strcmp(why, MEMBER_LEADERLESS_TEXT) == 0
                         : status != 0;
    if (is_unable && rq.set[0] == '\0') {
        fprintf(stderr, "Warning: %s\nAsking the other members instead.\n",
                why);
        why = leave_through_others(x, &h);
        status = why ? CLI_EXIT_ERROR : 0;
    }
    if (status == 0) {
        host_put(x, &h, CONTAINER_LEFT, buf_slice(&container));
    }
    unlink(host_path(x, &h, CONTAINER_LEAVING));
    buf_release(&container);
    if (status) {
        cli_exit(status, "%s", why);
    }
    puts("This node has left the cluster. You can now remove its container or "
         "disable its service.");
}
