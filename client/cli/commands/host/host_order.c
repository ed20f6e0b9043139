/*
 * host leave --statefulset NAME --replicas N: pods leave their cluster in the
 * order in which Kubernetes would remove them, the highest number first. So the
 * cluster has a quorum at every moment, and the remaining pods are those that
 * Kubernetes keeps.
 */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "host.h"

/* The number in a member's name NAME-NUMBER; -1: it is not of this set. */
static int64_t host_order_number(const Pb__Member *m, const char *set)
{
    size_t size = strlen(set);
    uint64_t number;
    return strncmp(m->name, set, size) == 0 && m->name[size] == '-' &&
                   text_parse_u64(m->name + size + 1, 10, &number) == 0 &&
                   number <= INT32_MAX
               ? (int64_t)number
               : -1;
}

static bool host_order_answers(struct cli *x, const Pb__Member *m)
{
    struct cofre *client = cli_open_one(x, m->clienturls[0]);
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    return cli_try_call(client, &request.base, NULL) == COFRE_OK;
}

bool host_stays(const Pb__Member *m, const struct host_order *o)
{
    return o->set == NULL || (host_order_number(m, o->set) >= 0 &&
                              host_order_number(m, o->set) < o->replicas);
}

void host_wait_for_turn(struct cli *x, const struct host_node *h,
                        const Pb__MemberListResponse *all,
                        const struct host_order *o)
{
    const Pb__Member *last = NULL;
    for (size_t i = 0; o->set && i < all->n_members; i++) {
        const Pb__Member *m = all->members[i];
        if (last == NULL ||
            host_order_number(m, o->set) > host_order_number(last, o->set)) {
            last = m;
        }
    }
    if (last == NULL || last->id == h->id) {
        return;
    }
    if (last->n_clienturls == 0 || host_order_answers(x, last)) {
        cli_exit(CLI_EXIT_ERROR, "%s has not left yet", last->name);
    }
    Pb__MemberRemoveRequest request = PB__MEMBER_REMOVE_REQUEST__INIT;
    request.id = last->id;
    const char *result =
        cli_try_call(x->client, &request.base, NULL) == COFRE_OK
            ? "it was removed"
            : cli_error_text(x->client, &x->flags.arena);
    cli_exit(CLI_EXIT_ERROR, "%s also has to leave, but is not responding: %s",
             last->name, result);
}
