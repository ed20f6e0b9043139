/* migrate check: whether the cluster is ready for the next step of a migration,
 * and what that step is. */
#include <inttypes.h>
#include <jansson.h>

#include "apply/apply.h"
#include "base/text.h"
#include "base/version.h"
#include "cli/commands/cluster/findings.h"
#include "migrate.h"

/* The releases that tests/migration has run against. */
static const struct {
    struct version first, last;
} tested[] = {
    {{3, 5, 9}, {3, 5, 37}},
    {{3, 6, 5}, {3, 6, 18}},
    {{3, 7, 4}, {3, 7, 4}},
};

struct checked_member {
    const struct cli_member *is;
    const char *endpoint; /* NULL: it was not reached */
    const char *cofre;    /* its version; NULL: it runs etcd, or is unknown */
    struct version etcd;  /* unknown: it runs cofre, or has not responded */
    struct version cluster;
    uint64_t bytes, quota_bytes; /* quota 0: none, or unknown */
    bool is_leader;
};

struct checked_cluster {
    struct checked_member *members;
    size_t count;
    uint64_t id;
    struct version version; /* the lowest that a member reports */
    struct migrate_report report;
};

static const char *check_size(struct cli *x, uint64_t bytes)
{
    struct buf text = BUF_INIT(64);
    text_bytes(&text, bytes);
    const char *copy = arena_strdup(&x->flags.arena, buf_text(&text));
    buf_release(&text);
    return copy;
}

/* ---- one member ---- */

/* Every member reports all alarms, so each is listed once. */
static void check_status_errors(const struct checked_member *m,
                                const Pb__StatusResponse *status,
                                struct buf *problems)
{
    for (size_t i = 0; i < status->n_errors; i++) {
        const char *error = status->errors[i];
        const char *alarm = strstr(error, "NOSPACE")   ? "NOSPACE"
                            : strstr(error, "CORRUPT") ? "CORRUPT"
                                                       : NULL;
        if (alarm == NULL) {
            migrate_add(problems, "%s reports: %s", m->is->name, error);
        } else if (strstr(buf_text(problems), alarm) == NULL) {
            migrate_add(problems,
                        "the alarm %s is active; remove its cause, and then "
                        "run: cofrectl alarm disarm",
                        alarm);
        }
    }
    if (status->downgradeinfo && status->downgradeinfo->enabled) {
        migrate_add(problems, "%s is being downgraded; finish or cancel that",
                    m->is->name);
    }
}

static void check_note_status(struct cli *x, struct checked_cluster *all,
                              struct checked_member *m,
                              const struct cofre_reply *status,
                              const struct cofre_reply *findings)
{
    const Pb__StatusResponse *s = CLI_MESSAGE(Pb__StatusResponse, status);
    if (findings) {
        m->cofre = arena_strdup(
            &x->flags.arena, CLI_MESSAGE(Pbf__ListResponse, findings)->version);
    } else {
        m->etcd = version_parse(s->version);
    }
    m->bytes = (uint64_t)s->dbsize;
    m->quota_bytes = s->dbsizequota > 0 ? (uint64_t)s->dbsizequota : 0;
    m->is_leader = s->leader == m->is->id;
    all->id = cofre_reply_header(status).cluster_id;
    check_status_errors(m, s, &all->report.problems);
}

/* Only cofre has the Findings service. A learner that has started does not
 * affect the quorum, and may be a standby or reject logins. */
static void check_status(struct cli *x, struct checked_cluster *all,
                         struct checked_member *m)
{
    struct migrate_link link = migrate_reach(x, m->is);
    struct cofre_reply *findings = NULL;
    Pbf__ListRequest request = PBF__LIST_REQUEST__INIT;
    request.is_cached = true;
    if (link.client) {
        int code = cli_try_call(link.client, &request.base, &findings);
        migrate_need_root(link.client, code);
        link.why = code == COFRE_OK || code == COFRE_UNIMPLEMENTED
                       ? NULL
                       : cofre_error_text(link.client);
    }
    if (link.why == NULL) {
        m->endpoint = link.endpoint;
        check_note_status(x, all, m, link.status, findings);
    } else if (m->is->name[0] == '\0') {
        migrate_add(&all->report.problems,
                    "member %" PRIx64 " has not started; start or remove it",
                    m->is->id);
    } else if (m->is->is_learner) {
        migrate_add(&all->report.warnings, "%s was not checked: %s",
                    m->is->name, link.why);
    } else {
        migrate_add(&all->report.problems, "%s is not responding: %s",
                    m->is->name, link.why);
    }
    cofre_reply_free(findings);
    migrate_leave(&link);
}

static json_t *check_parse(struct buf *page)
{
    return json_loads(buf_text(page), JSON_ALLOW_NUL, NULL);
}

/* Only etcd 3.5 and earlier can serve the v2 API. */
static void check_v2(const struct checked_member *m, struct buf *page,
                     struct migrate_report *report)
{
    json_t *root = check_parse(page);
    const json_t *top = json_object_get(root, "node");
    if (json_array_size(json_object_get(top, "nodes"))) {
        migrate_add(&report->problems,
                    "%s has keys or directories of the v2 API, which are not "
                    "migrated; move their clients to v3, and delete them",
                    m->is->name);
    } else if (top || json_object_get(root, "errorCode")) {
        migrate_add(&report->warnings,
                    "%s serves the v2 API, which cofre does not have",
                    m->is->name);
    }
    json_decref(root);
}

/* The status of etcd 3.5 has neither the cluster version nor the quota. */
static void check_pages(struct cli *x, struct checked_cluster *all,
                        struct checked_member *m)
{
    enum { VERSION, METRICS, V2, PAGES };
    static const char *const paths[PAGES] = {"/version", NULL, "/v2/keys/"};
    struct buf pages[PAGES];
    struct cli_metrics list[PAGES];
    for (size_t i = 0; i < PAGES; i++) {
        buf_init(&pages[i], CLI_METRICS_MAX);
        list[i] = (struct cli_metrics){m->endpoint, &pages[i], 0, paths[i]};
    }
    cli_read_all_metrics(x, list, m->cofre ? METRICS : PAGES,
                         cli_metrics_timeout_ms(x));
    json_t *root = check_parse(&pages[VERSION]);
    m->cluster =
        version_parse(json_string_value(json_object_get(root, "etcdcluster")));
    json_decref(root);
    double quota = cli_metric(buf_text(&pages[METRICS]),
                              "etcd_server_quota_backend_bytes");
    m->quota_bytes = quota > 0 ? (uint64_t)quota : m->quota_bytes;
    if (!version_is_known(m->cluster)) {
        migrate_add(&all->report.warnings,
                    "%s does not report its cluster version over HTTP, so its "
                    "quota and v2 keys may be unchecked too",
                    m->is->name);
    } else if (!version_is_known(all->version) ||
               version_is_less(m->cluster, all->version)) {
        all->version = m->cluster;
    }
    check_v2(m, &pages[V2], &all->report);
    for (size_t i = 0; i < PAGES; i++) {
        buf_release(&pages[i]);
    }
}

/* ---- the members together ---- */

static bool check_is_tested(struct version v)
{
    for (size_t i = 0; i < sizeof tested / sizeof *tested; i++) {
        if (!version_is_less(v, tested[i].first) &&
            !version_is_less(tested[i].last, v)) {
            return true;
        }
    }
    return false;
}

static void check_versions(struct checked_cluster *all)
{
    const struct checked_member *first = NULL;
    for (size_t i = 0; i < all->count; i++) {
        const struct checked_member *m = &all->members[i];
        if (!version_is_known(m->etcd)) {
            continue;
        }
        first = first ? first : m;
        if (version_is_less(m->etcd, first->etcd) ||
            version_is_less(first->etcd, m->etcd)) {
            migrate_add(
                &all->report.problems,
                "%s runs etcd %s and %s runs %s; releases differ in the "
                "requests that they accept, so bring all to the same one",
                first->is->name, version_format(first->etcd).text, m->is->name,
                version_format(m->etcd).text);
        }
    }
    if (first == NULL) {
        return;
    }
    struct version series = version_series(first->etcd);
    if (version_is_less(series, (struct version){3, 4, 0}) ||
        version_is_less(version_parse(ETCD_STORAGE_VERSION), series)) {
        migrate_add(&all->report.problems,
                    "cofre cannot take over from etcd %s, only from 3.4 "
                    "to " ETCD_SERIES,
                    version_format(first->etcd).text);
    } else if (series.minor > 4 && !check_is_tested(first->etcd)) {
        migrate_add(&all->report.warnings,
                    "etcd %s is outside the range of releases that cofre is "
                    "tested with",
                    version_format(first->etcd).text);
    }
}

/* A node learns etcd's release only from another member. */
static void check_single_member(struct checked_cluster *all)
{
    struct version etcd = all->members[0].etcd;
    if (all->count == 1 && version_is_inherited(etcd) &&
        !(apply_quirks_of(etcd) & QUIRK_OPEN_CALLS)) {
        migrate_add(&all->report.warnings,
                    "unlike etcd %s, a single node serves the member list and "
                    "lease calls without a login until you finalize",
                    version_format(etcd).text);
    }
}

/* The member with the smallest quota stops the writes of all. */
static void check_quotas(struct cli *x, struct checked_cluster *all)
{
    const struct checked_member *smallest = NULL, *largest = NULL;
    for (size_t i = 0; i < all->count; i++) {
        const struct checked_member *m = &all->members[i];
        if (m->quota_bytes == 0) {
            continue;
        }
        smallest =
            smallest && smallest->quota_bytes <= m->quota_bytes ? smallest : m;
        largest =
            largest && largest->quota_bytes >= m->quota_bytes ? largest : m;
        if (m->bytes >= m->quota_bytes / 100 * QUOTA_WARNING_PERCENT) {
            migrate_add(
                m->bytes >= m->quota_bytes ? &all->report.problems
                                           : &all->report.warnings,
                "%s uses %s of its quota of %s; compact and defragment, "
                "or raise --quota-backend-bytes",
                m->is->name, check_size(x, m->bytes),
                check_size(x, m->quota_bytes));
        }
    }
    if (smallest && smallest->quota_bytes != largest->quota_bytes) {
        migrate_add(&all->report.warnings,
                    "%s has a quota of %s and %s of %s; the smaller one limits "
                    "the cluster",
                    smallest->is->name, check_size(x, smallest->quota_bytes),
                    largest->is->name, check_size(x, largest->quota_bytes));
    }
}

/* A learner of etcd reports no hash. */
static void check_data(struct cli *x, struct checked_cluster *all)
{
    struct migrate_source *sources =
        arena_alloc(&x->flags.arena, (all->count + 1) * sizeof *sources);
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct checked_member *m = &all->members[i];
        if (m->endpoint && (m->cofre || !m->is->is_learner)) {
            sources[count++] = (struct migrate_source){m->is, m->endpoint};
        }
    }
    migrate_compare(x, sources, count, &all->report);
}

/* ---- the output ---- */

static void check_print_members(struct cli *x,
                                const struct checked_cluster *all)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    struct arena *a = &x->flags.arena;
    buf_printf(
        &out, "Cluster version: %s\n",
        version_is_known(all->version)
            ? arena_printf(a, "%u.%u", all->version.major, all->version.minor)
            : "unknown");
    for (size_t i = 0; i < all->count; i++) {
        const struct checked_member *m = &all->members[i];
        const char *role = m->is_leader        ? "leader"
                           : m->is->is_learner ? "learner"
                                               : "follower";
        if (m->cofre || version_is_known(m->etcd)) {
            migrate_add(&out, "%s: %s %s, %s, %s%s%s", m->is->name,
                        m->cofre ? "cofre" : "etcd",
                        m->cofre ? m->cofre : version_format(m->etcd).text,
                        role, check_size(x, m->bytes),
                        m->quota_bytes ? " of " : "",
                        m->quota_bytes ? check_size(x, m->quota_bytes) : "");
        }
    }
    cli_print_buf(&out);
}

/* `local`: an etcd member on this host; may be NULL. */
static void check_add_next_step(const struct checked_cluster *all,
                                const struct cli_member *local, struct buf *out)
{
    const struct checked_member *next = NULL;
    size_t voters = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct checked_member *m = &all->members[i];
        voters += !m->is->is_learner;
        if (version_is_known(m->etcd) &&
            (next == NULL || m->is == local ||
             (next->is_leader && next->is != local))) {
            next = m;
        }
    }
    if (all->report.problems.size) {
        migrate_add(out, "Resolve the problems, and run this check again.");
    } else if (next && next->etcd.minor == 4) {
        migrate_add(
            out,
            "Save a snapshot, stop all members, and start them all as cofre.");
    } else if (next && next->is != local) {
        migrate_add(out,
                    "Run this check as root on the host of %s, and then "
                    "restart that member as cofre.",
                    next->is->name);
    } else if (next) {
        migrate_add(out, "Restart %s as cofre.%s", next->is->name,
                    voters < 3 ? " The cluster is unavailable in the meantime."
                               : "");
    } else if (version_is_inherited(all->version)) {
        migrate_add(out,
                    "All members run cofre. When you no longer need to roll "
                    "back, run: cofrectl migrate finalize --dry-run");
    } else if (version_is_known(all->version)) {
        migrate_add(out, "None; the migration is complete.");
    } else {
        migrate_add(out,
                    "All members run cofre. To see whether the migration is "
                    "finalized, run: cofrectl migrate finalize --dry-run");
    }
}

void migrate_run_check(struct cli *x, int argc, char **argv)
{
    struct checked_cluster all = {
        .report = {BUF_INIT(SIZE_MAX), BUF_INIT(SIZE_MAX)}};
    if (argc) {
        cli_refuse_usage(x, "migrate check takes no arguments");
    }
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    const struct cli_member *members = migrate_members(x, &all.count);
    all.members =
        arena_zalloc(&x->flags.arena, (all.count + 1) * sizeof *all.members);
    for (size_t i = 0; i < all.count; i++) {
        all.members[i].is = &members[i];
        check_status(x, &all, &all.members[i]);
        if (all.members[i].endpoint) {
            check_pages(x, &all, &all.members[i]);
        }
    }
    check_versions(&all);
    check_single_member(&all);
    check_quotas(x, &all);
    check_data(x, &all);
    check_print_members(x, &all);
    const struct cli_member *local =
        migrate_check_host(all.id, members, all.count, &all.report);
    struct buf out = BUF_INIT(SIZE_MAX);
    if (all.report.problems.size) {
        buf_printf(&out, "Problems:\n%s", buf_text(&all.report.problems));
    }
    if (all.report.warnings.size) {
        buf_printf(&out, "Warnings:\n%s", buf_text(&all.report.warnings));
    }
    buf_append_str(&out, "Next step:\n");
    check_add_next_step(&all, local, &out);
    cli_print_buf(&out);
    cli_quit(all.report.problems.size ? CLI_EXIT_UNMET : 0);
}
