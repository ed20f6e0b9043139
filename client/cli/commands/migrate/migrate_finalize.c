/* migrate finalize: raises the cluster version, or shows what that would do. */
#include "base/text.h"
#include "base/version.h"
#include "migrate.h"
#include "proto/migration.pb-c.h"

struct finalize_preview {
    struct buf obstacles, calls, gaps;
    uint64_t shortest_uptime_s;
    struct version cluster; /* unknown: no cofre node has responded */
};

static const char *finalize_duration(struct arena *a, uint64_t seconds)
{
    struct buf text = BUF_INIT(64);
    text_duration(&text, (int64_t)seconds * CLI_NS_PER_S);
    const char *copy = arena_strdup(a, buf_text(&text));
    buf_release(&text);
    return copy;
}

static const char *finalize_caller(struct arena *a, const Pbmig__Call *c)
{
    const char *address = c->address.len
                              ? arena_printf(a, "%.*s", (int)c->address.len,
                                             (const char *)c->address.data)
                              : "a Unix socket";
    return c->user.len ? arena_printf(a, "user %.*s at %s", (int)c->user.len,
                                      (const char *)c->user.data, address)
                       : address;
}

static void finalize_note(struct arena *a, const char *member,
                          const Pbmig__FinalizeResponse *r,
                          struct finalize_preview *p)
{
    /* Every member finds the same obstacles. */
    for (size_t i = 0; i < r->n_obstacles && !version_is_known(p->cluster);
         i++) {
        migrate_add(&p->obstacles, "%s", r->obstacles[i]);
    }
    p->cluster = version_parse(r->cluster_version);
    for (size_t i = 0; i < r->n_calls; i++) {
        const Pbmig__Call *c = r->calls[i];
        migrate_add(&p->calls, "%s from %s (%s), on %s, %s ago", c->rpc,
                    finalize_caller(a, c), c->reason, member,
                    finalize_duration(a, c->age_s));
    }
    if (r->has_more_calls) {
        migrate_add(&p->gaps, "%s has seen more callers than it can list",
                    member);
    }
    if (r->uptime_s < p->shortest_uptime_s) {
        p->shortest_uptime_s = r->uptime_s;
    }
}

/* Each member knows only the calls that it has served itself. */
static void finalize_ask_all(struct cli *x, struct finalize_preview *p)
{
    size_t count;
    const struct cli_member *members = migrate_members(x, &count);
    Pbmig__FinalizeRequest request = PBMIG__FINALIZE_REQUEST__INIT;
    request.dry_run = true;
    for (size_t i = 0; i < count; i++) {
        const char *name =
            members[i].name[0] ? members[i].name : "a new member";
        struct migrate_link link = migrate_reach(x, &members[i]);
        struct cofre_reply *reply = NULL;
        if (link.client) {
            int code = cli_try_call(link.client, &request.base, &reply);
            migrate_need_root(link.client, code);
            link.why = code == COFRE_UNIMPLEMENTED
                           ? "it runs etcd, or cofre 0.5 or earlier"
                           : cofre_error_text(link.client);
        }
        if (reply) {
            finalize_note(&x->flags.arena, name,
                          CLI_MESSAGE(Pbmig__FinalizeResponse, reply), p);
        } else {
            migrate_add(&p->gaps, "the calls to %s are unknown: %s", name,
                        link.why);
        }
        cofre_reply_free(reply);
        migrate_leave(&link);
    }
}

static void finalize_print(const char *heading, struct buf *lines)
{
    if (lines->size) {
        printf("%s\n%s", heading, buf_text(lines));
    }
}

static _Noreturn void finalize_end_dry_run(struct cli *x,
                                           struct finalize_preview *p)
{
    if (!version_is_known(p->cluster)) {
        cli_exit(CLI_EXIT_ERROR, "no member can report on the migration:\n%s",
                 buf_text(&p->gaps));
    }
    printf("Finalizing raises the cluster version from %u.%u to " ETCD_SERIES
           ", and ends the direct rollback to etcd %u.%u.\n",
           p->cluster.major, p->cluster.minor, p->cluster.major,
           p->cluster.minor);
    finalize_print("It is not possible yet:", &p->obstacles);
    finalize_print("These calls would be rejected afterward:", &p->calls);
    finalize_print("The list of calls is incomplete:", &p->gaps);
    printf("%s since each node started, at least %s ago.\n",
           p->calls.size ? "The list covers the time"
                         : "No call that would be rejected has been seen",
           finalize_duration(&x->flags.arena, p->shortest_uptime_s));
    cli_quit(p->obstacles.size || p->calls.size || p->gaps.size ? CLI_EXIT_UNMET
                                                                : 0);
}

void migrate_run_finalize(struct cli *x, int argc, char **argv)
{
    struct finalize_preview p = {BUF_INIT(SIZE_MAX), BUF_INIT(SIZE_MAX),
                                 BUF_INIT(SIZE_MAX), UINT64_MAX};
    if (argc) {
        cli_refuse_usage(x, "migrate finalize takes no arguments");
    }
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    finalize_ask_all(x, &p);
    if (!version_is_less(p.cluster, version_parse(ETCD_STORAGE_VERSION))) {
        printf("The cluster version is already " ETCD_SERIES ".\n");
        cli_quit(0);
    }
    if (pflag_bool(&x->flags, "dry-run")) {
        finalize_end_dry_run(x, &p);
    }
    if (p.obstacles.size) {
        cli_exit(CLI_EXIT_UNMET, "the migration cannot be finalized yet:\n%.*s",
                 (int)p.obstacles.size - 1, buf_text(&p.obstacles));
    }
    Pbmig__FinalizeRequest request = PBMIG__FINALIZE_REQUEST__INIT;
    int code = cli_try_call(x->client, &request.base, NULL);
    if (code == COFRE_UNIMPLEMENTED) {
        cli_exit(CLI_EXIT_ERROR,
                 "this server cannot finalize a migration; set "
                 "--endpoints to a member that runs cofre 0.6 or later");
    }
    cli_check_call(x, code);
    printf("The cluster version is now " ETCD_SERIES
           ". A rollback to an older etcd has to go through etcd " ETCD_SERIES
           ".\n");
    finalize_print("These calls are now rejected:", &p.calls);
    finalize_print("The list of calls is incomplete:", &p.gaps);
    cli_quit(0);
}
