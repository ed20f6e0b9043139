/* Asks the nodes about the cluster's members, and removes members. */
#include "base/clock.h"
#include "cli/commands/cluster/findings.h"
#include "reconciler.h"

/* After this time, the kubelet's probes would have noticed a lost quorum. */
enum { UNANSWERED_MS_MAX = 45000 };

/* One node's responses. */
struct nodes_answer {
    struct cofre *client;
    struct cofre_reply *list, *status, *findings;
};

static void nodes_release(struct nodes_answer *a)
{
    cofre_reply_free(a->list);
    cofre_reply_free(a->status);
    cofre_reply_free(a->findings);
    cofre_close(a->client);
    *a = (struct nodes_answer){NULL};
}

static const Pb__Member *nodes_find_listed(const struct nodes_answer *a,
                                           uint64_t id)
{
    const Pb__MemberListResponse *list =
        CLI_MESSAGE(Pb__MemberListResponse, a->list);
    for (size_t i = 0; i < list->n_members; i++) {
        if (list->members[i]->id == id) {
            return list->members[i];
        }
    }
    return NULL;
}

static uint64_t nodes_own_id(const struct nodes_answer *a)
{
    return CLI_MESSAGE(Pb__MemberListResponse, a->list)->header->member_id;
}

/* A member has no name until it has started. */
static bool nodes_is_pod(struct reconciler *r, const Pb__Member *m,
                         size_t ordinal)
{
    const char *name = r->pods[ordinal].name;
    if (m->name[0] || m->n_peerurls == 0) {
        return strcmp(m->name, name) == 0;
    }
    return strstr(m->peerurls[0],
                  arena_printf(&r->round, "://%s.%s:", name,
                               pflag_text(&r->x->flags, "domain")));
}

static const char *nodes_ask_pod(struct reconciler *r, size_t ordinal,
                                 struct nodes_answer *a)
{
    Pb__MemberListRequest list = PB__MEMBER_LIST_REQUEST__INIT;
    Pb__StatusRequest status = PB__STATUS_REQUEST__INIT;
    Pbf__ListRequest findings = PBF__LIST_REQUEST__INIT;
    list.linearizable = true;
    a->client = cli_try_open(r->x, r->pods[ordinal].url);
    if (a->client == NULL) {
        return arena_strdup(&r->round, cofre_open_error());
    }
    if (cli_try_call(a->client, &list.base, &a->list) != COFRE_OK ||
        cli_try_call(a->client, &status.base, &a->status) != COFRE_OK ||
        cli_try_call(a->client, &findings.base, &a->findings) != COFRE_OK) {
        return cli_error_text(a->client, &r->round);
    }
    /* Otherwise every pod would seem to have left. */
    const Pb__Member *self = nodes_find_listed(a, nodes_own_id(a));
    return self && nodes_is_pod(r, self, ordinal)
               ? NULL
               : "its member does not have the name of the pod";
}

static bool nodes_is_healthy(const Pbf__ListResponse *findings, uint64_t id)
{
    for (size_t i = 0; i < findings->n_members; i++) {
        if (findings->members[i]->id == id) {
            return findings->members[i]->is_healthy;
        }
    }
    return false;
}

/* A pair whose witness has failed is like one without, or no upgrade could give
 * it another. */
static bool nodes_has_working_witness(const Pbf__ListResponse *findings)
{
    for (size_t i = 0; i < findings->n_findings; i++) {
        if (strcmp(findings->findings[i]->name, "witness_unavailable") == 0) {
            return false;
        }
    }
    return findings->has_witness;
}

static void nodes_read(struct reconciler *r, const struct nodes_answer *a)
{
    const Pb__MemberListResponse *list =
        CLI_MESSAGE(Pb__MemberListResponse, a->list);
    const Pbf__ListResponse *findings =
        CLI_MESSAGE(Pbf__ListResponse, a->findings);
    struct set_state *s = &r->state;
    s->contact = SET_ANSWERED;
    s->has_witness = nodes_has_working_witness(findings);
    r->leader_id = CLI_MESSAGE(Pb__StatusResponse, a->status)->leader;
    for (size_t i = 0; i < list->n_members; i++) {
        const Pb__Member *m = list->members[i];
        bool is_healthy = nodes_is_healthy(findings, m->id);
        size_t ordinal = 0;
        while (ordinal < SET_PODS_MAX && !nodes_is_pod(r, m, ordinal)) {
            ordinal++;
        }
        if (m->id == r->leader_id && m->n_clienturls) {
            r->leader_url = ordinal < SET_PODS_MAX && r->pods[ordinal].url
                                ? r->pods[ordinal].url
                                : arena_strdup(&r->round, m->clienturls[0]);
        }
        if (ordinal == SET_PODS_MAX) {
            s->other_voters += !m->islearner;
            s->other_voters_down += !m->islearner && !is_healthy;
            continue;
        }
        r->pods[ordinal].member_id = m->id;
        s->pods[ordinal].is_healthy = is_healthy;
        s->pods[ordinal].role = m->isstandby   ? ROLE_STANDBY
                                : m->islearner ? ROLE_LEARNER
                                               : ROLE_VOTER;
    }
}

/* Asks every running pod, because they could belong to separate clusters. */
static void nodes_ask_pods(struct reconciler *r)
{
    struct nodes_answer first = {NULL};
    for (size_t i = 0; i < r->state.recorded; i++) {
        const struct set_pod *p = &r->state.pods[i];
        struct nodes_answer a = {NULL};
        /* A node without a leader takes seconds to fail. */
        if (!p->runs || (first.client && !p->is_ready)) {
            continue;
        }
        const char *error = nodes_ask_pod(r, i, &a);
        if (error && p->is_ready) {
            r->unanswered = arena_printf(&r->round, "cannot ask %s: %s",
                                         r->pods[i].name, error);
        } else if (!error && first.client) {
            r->state.is_split |= !nodes_find_listed(&first, nodes_own_id(&a)) &&
                                 !nodes_find_listed(&a, nodes_own_id(&first));
        } else if (!error) {
            first = a;
            continue;
        }
        nodes_release(&a);
    }
    if (first.client) {
        nodes_read(r, &first);
        r->x->client = first.client;
        first.client = NULL;
    }
    nodes_release(&first);
}

const char *reconciler_ask_cluster(struct reconciler *r)
{
    struct set_state *s = &r->state;
    const char *error = reconciler_read_password(r);
    for (size_t i = 0; error && i < s->recorded; i++) {
        r->unanswered = s->pods[i].is_ready ? error : r->unanswered;
    }
    if (!error) {
        nodes_ask_pods(r);
    }
    if (s->contact == SET_ANSWERED || !r->unanswered) {
        r->unanswered_ms = 0;
        return NULL;
    }
    /* The values may not allow a login, or an upgrade may be replacing the CA.
     */
    r->unanswered_ms = r->unanswered_ms ? r->unanswered_ms : clock_rough_ms();
    if (clock_rough_ms() - r->unanswered_ms < UNANSWERED_MS_MAX ||
        r->is_superseded) {
        return r->unanswered;
    }
    s->contact = SET_READINESS_ONLY;
    return NULL;
}

const char *reconciler_check_stop(struct reconciler *r)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    const char *refusal = member_stop_check(r->x, &why)
                              ? arena_strdup(&r->round, buf_text(&why))
                              : NULL;
    buf_release(&why);
    return refusal;
}

static const char *nodes_send_to_leader(struct reconciler *r,
                                        const ProtobufCMessage *request)
{
    struct cofre *c = r->leader_url ? cli_try_open(r->x, r->leader_url) : NULL;
    const char *error = c == NULL ? "the leader's address is not known"
                        : cli_try_call(c, request, NULL) != COFRE_OK
                            ? cli_error_text(c, &r->round)
                            : NULL;
    cofre_close(c);
    return error;
}

/* The leader rejects a removal that leaves no working quorum. */
const char *reconciler_remove_member(struct reconciler *r, size_t ordinal)
{
    Pb__MoveLeaderRequest move = PB__MOVE_LEADER_REQUEST__INIT;
    Pb__MemberRemoveRequest removal = PB__MEMBER_REMOVE_REQUEST__INIT;
    removal.id = r->pods[ordinal].member_id;
    /* A transfer avoids an election. The first pod is always wanted. */
    if (removal.id == r->leader_id && r->state.pods[0].role == ROLE_VOTER) {
        move.targetid = r->pods[0].member_id;
        const char *error = nodes_send_to_leader(r, &move.base);
        if (error) {
            return error;
        }
        r->leader_url = r->pods[0].url;
    }
    return nodes_send_to_leader(r, &removal.base);
}
