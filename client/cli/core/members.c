#include "members.h"

#include <netdb.h>

#include "cli/commands/cluster/findings.h"
#include "cli/commands/top/top.h"

enum { NAME_COLUMNS = 200 };

static struct cli_member members_copy(struct arena *a, const Pb__Member *m)
{
    struct cli_member copy = {
        m->id, arena_strdup(a, m->name), m->islearner,
        arena_alloc(a, (m->n_clienturls + 1) * sizeof(char *)),
        m->n_clienturls};
    for (size_t i = 0; i < m->n_clienturls; i++) {
        copy.endpoints[i] = arena_strdup(a, m->clienturls[i]);
    }
    return copy;
}

static bool members_is_resolved(const struct cli_member *m)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    for (size_t i = 0; i < m->endpoint_count; i++) {
        struct endpoint e;
        struct addrinfo *list = NULL;
        if (endpoint_parse(slice_str(m->endpoints[i]), &e) != 0 ||
            e.address.path[0]) {
            return true;
        }
        if (getaddrinfo(e.address.host, NULL, &hints, &list) == 0) {
            freeaddrinfo(list);
            return true;
        }
    }
    return m->endpoint_count == 0;
}

/* The ID of the member at an endpoint; 0: none of this cluster responds. */
static uint64_t members_identify(struct cli *x, const char *endpoint,
                                 uint64_t cluster_id)
{
    struct cofre_reply *reply = NULL;
    struct cofre_header header = {0};
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    struct cofre *c = cli_open_one(x, endpoint);
    cofre_fail_when_refused(c);
    if (cli_try_call(c, &request.base, &reply) == COFRE_OK) {
        header = cofre_reply_header(reply);
    }
    cofre_reply_free(reply);
    cofre_close(c);
    return header.cluster_id == cluster_id ? header.member_id : 0;
}

/* The endpoints and reports that locate members from outside their network. */
struct members_access {
    uint64_t cluster_id;
    char **given;        /* --endpoints */
    uint64_t *given_ids; /* the member at each; 0: none */
    size_t given_count;
    const Pbf__ListResponse *findings; /* NULL: the member has sent none */
};

static const Pbf__Member *members_find_report(const struct members_access *s,
                                              uint64_t id)
{
    for (size_t i = 0; s->findings && i < s->findings->n_members; i++) {
        if (s->findings->members[i]->id == id) {
            return s->findings->members[i];
        }
    }
    return NULL;
}

/* An endpoint that uses its member's published port is on the containers' host,
 * which also has the other members' ports. A tunnel does not have them. */
static char *members_find_published(struct cli *x,
                                    const struct members_access *s, uint64_t id)
{
    const Pbf__Member *wanted = members_find_report(s, id);
    for (size_t i = 0;
         wanted && wanted->published_client_port && i < s->given_count; i++) {
        const Pbf__Member *at = members_find_report(s, s->given_ids[i]);
        struct endpoint e;
        char text[sizeof e.address];
        if (at == NULL || endpoint_parse(slice_str(s->given[i]), &e) != 0 ||
            e.address.path[0] || e.address.port != at->published_client_port) {
            continue;
        }
        e.address.port = (uint16_t)wanted->published_client_port;
        endpoint_text(&e.address, text, sizeof text);
        char *endpoint = arena_printf(&x->flags.arena, "%s%s",
                                      !e.has_scheme            ? ""
                                      : e.kind == ENDPOINT_TLS ? "https://"
                                                               : "http://",
                                      text);
        if (members_identify(x, endpoint, s->cluster_id) == id) {
            return endpoint;
        }
    }
    return NULL;
}

static void members_reach(struct cli *x, const struct members_access *s,
                          struct cli_member *m)
{
    char *found = NULL;
    for (size_t i = 0; i < s->given_count && !found; i++) {
        found = s->given_ids[i] == m->id ? s->given[i] : NULL;
    }
    found = found ? found : members_find_published(x, s, m->id);
    const Pbf__Member *report = members_find_report(s, m->id);
    if (found) {
        m->endpoints[0] = found;
        m->endpoint_count = 1;
    } else if ((report == NULL || report->is_healthy) &&
               !members_is_resolved(m)) {
        struct buf url = BUF_INIT(SIZE_MAX);
        top_text(&url, slice_str(m->endpoints[0]), NAME_COLUMNS);
        fprintf(stderr,
                "Warning: the host name in %s cannot be resolved from here. "
                "Add that member's address to --endpoints, or run this command "
                "inside the cluster's network.\n",
                buf_text(&url));
        buf_release(&url);
    }
}

static void members_reach_all(struct cli *x, uint64_t cluster_id,
                              struct cli_member *all, size_t count)
{
    struct cofre_reply *reply;
    struct members_access s = {.cluster_id = cluster_id};
    s.findings = cli_findings_call(x->client, false, &reply);
    s.given = cli_endpoints(x, &s.given_count);
    s.given_ids =
        arena_alloc(&x->flags.arena, (s.given_count + 1) * sizeof *s.given_ids);
    for (size_t i = 0; i < s.given_count; i++) {
        s.given_ids[i] = members_identify(x, s.given[i], cluster_id);
    }
    for (size_t i = 0; i < count; i++) {
        members_reach(x, &s, &all[i]);
    }
    cofre_reply_free(reply);
}

static void members_reject_proxy(bool needs_members)
{
    if (needs_members) {
        cli_exit(CLI_EXIT_ERROR,
                 "the endpoint is a gRPC proxy, which does not list the "
                 "members; pass their addresses in --endpoints");
    }
    fputs("Warning: the endpoint is a gRPC proxy, so --cluster covers the "
          "proxies and not the members.\n",
          stderr);
}

struct cli_member *cli_members(struct cli *x, bool needs_members,
                               size_t *ret_count)
{
    struct cofre_reply *reply = NULL;
    struct arena *a = &x->flags.arena;
    /* A linearizable list would need a leader, whose absence the commands with
     * --cluster are to explain. */
    Pb__MemberListRequest request = PB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = cli_emulates_etcd(x);
    if (cli_try_call(x->client, &request.base, &reply) != COFRE_OK) {
        const char *why = arena_strdup(a, cofre_error_text(x->client));
        if (request.linearizable) {
            cli_findings_print(x->client);
        }
        cli_exit(CLI_EXIT_ERROR,
                 "failed to fetch endpoints from etcd cluster member list: %s",
                 why);
    }
    const Pb__MemberListResponse *list =
        CLI_MESSAGE(Pb__MemberListResponse, reply);
    const struct cofre_header header = cofre_reply_header(reply);
    struct cli_member *all =
        arena_alloc(a, (list->n_members + 1) * sizeof *all);
    bool is_outside = false;
    for (size_t i = 0; i < list->n_members; i++) {
        all[i] = members_copy(a, list->members[i]);
        /* Only the member that responds is known to run. The name of a stopped
         * container does not resolve anywhere. */
        is_outside |= !cli_emulates_etcd(x) && all[i].id == header.member_id &&
                      !members_is_resolved(&all[i]);
    }
    *ret_count = list->n_members;
    cofre_reply_free(reply);
    if (*ret_count && all[0].id == 0 && !cli_emulates_etcd(x)) {
        members_reject_proxy(needs_members);
    } else if (is_outside) {
        members_reach_all(x, header.cluster_id, all, *ret_count);
    }
    return all;
}

/* Without a quorum the login fails, so no member can be asked for the cause. */
static void members_connect(struct cli *x)
{
    x->client = cli_open_one(x, pflag_text(&x->flags, "endpoints"));
    int code = cofre_login(x->client);
    if (code == COFRE_DEADLINE_EXCEEDED && *pflag_text(&x->flags, "user") &&
        !cli_emulates_etcd(x)) {
        fputs("Logging in requires a quorum. If quorum is lost, "
              "/readyz?verbose on the client port of a running member reports "
              "the cause and how to fix it.\n",
              stderr);
    }
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_BAD_CONNECTION, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
}

char **cli_chosen_endpoints(struct cli *x, size_t *ret_count)
{
    if (!pflag_bool(&x->flags, "cluster")) {
        return cli_endpoints(x, ret_count);
    }
    size_t member_count, count = 0;
    members_connect(x);
    const struct cli_member *members =
        cli_members(x, x->command->run == cli_run_defrag, &member_count);
    cofre_close(x->client);
    x->client = NULL;
    for (size_t i = 0; i < member_count; i++) {
        count += members[i].endpoint_count;
    }
    if (count == 0 && !cli_emulates_etcd(x)) {
        cli_exit(CLI_EXIT_ERROR, "no member has published its client URLs yet: "
                                 "the cluster has not started");
    }
    char **all = arena_zalloc(&x->flags.arena, (count + 1) * sizeof *all);
    *ret_count = 0;
    for (size_t i = 0; i < member_count; i++) {
        for (size_t k = 0; k < members[i].endpoint_count; k++) {
            all[(*ret_count)++] = members[i].endpoints[k];
        }
    }
    return all;
}
