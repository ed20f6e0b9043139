/* The decisions of a host without data. */
#include "formation/formation.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/bug.h"
#include "base/mem.h"
#include "base/rng.h"

enum {
    WHY_MAX = 8 << 10,
    /* A connection by a member of the cluster prevents a new cluster for this
       time: that member has data, and may be the last one that has. */
    CALLED_MS = 60000,
    /* A new cluster is formed only after this time and this number of rounds,
       so that a member with data can connect first. On a busy host that member
       connects later, and the rounds take longer, too. */
    WAIT_MS_MIN = 5000,
    ROUNDS_MIN = 8,
    /* The same if no other host is expected. Members connect again after a
       second at most. */
    ALONE_MS_MIN = 2000,
    ALONE_ROUNDS_MIN = 3,
    /* After the first round in which a majority of the bootstrap members agree,
       the others need one more to see this host's state. */
    AGREED_MIN = 2,
};

/* ---- volumes ---- */

static bool formation_has_volume(const struct formation_volumes *v,
                                 uint64_t volume)
{
    for (uint32_t i = 0; i < v->count; i++) {
        if (v->list[i] == volume) {
            return true;
        }
    }
    return false;
}

static bool formation_is_equal(const struct formation_volumes *a,
                               const struct formation_volumes *b)
{
    return a->count == b->count &&
           memcmp(a->list, b->list, a->count * sizeof *a->list) == 0;
}

uint64_t history_id_of_bootstrap_members(
    const struct formation_volumes *bootstrap_members)
{
    struct rng mixer = {0};
    for (uint32_t i = 0; i < bootstrap_members->count; i++) {
        struct rng one = {bootstrap_members->list[i]};
        mixer.state ^= rng_next(&one); /* independent of the order */
    }
    return rng_next(&mixer) | 1;
}

/* ---- the expected cluster ---- */

static int formation_order_by_name(const void *a, const void *b)
{
    const struct member *const *left = a, *const *right = b;
    return strcmp((*left)->name, (*right)->name);
}

void formation_expect(const struct members *expected, const char *token,
                      bool restores, struct buf *out)
{
    const struct member *sorted[MEMBERS_MAX];
    for (uint32_t i = 0; i < expected->count; i++) {
        sorted[i] = &expected->list[i];
    }
    qsort(sorted, expected->count, sizeof *sorted, formation_order_by_name);
    buf_printf(out, "%s%s:", token, restores ? " from a backup" : "");
    for (uint32_t i = 0; i < expected->count; i++) {
        /* Without the scheme, since members change to TLS one by one. */
        const char *url = sorted[i]->peer_urls[0];
        const char *place = strstr(url, "://");
        buf_printf(out, " %s=%s", sorted[i]->name, place ? place + 3 : url);
    }
}

const struct member *formation_find_host(const struct members *expected,
                                         const struct member *m)
{
    for (uint32_t i = 0; i < expected->count; i++) {
        const struct member *host = &expected->list[i];
        for (uint32_t k = 0; k < m->peer_url_count; k++) {
            if (address_place_equal(m->peer_urls[k], host->peer_urls[0])) {
                return host;
            }
        }
    }
    return NULL;
}

static bool formation_is_first(const struct formation *f,
                               const struct member *host)
{
    for (uint32_t i = 0; i < f->expected->count; i++) {
        if (strcmp(f->expected->list[i].name, host->name) < 0) {
            return false;
        }
    }
    return true;
}

/* ---- a new cluster ---- */

/* What the other hosts without data report. */
struct formation_round {
    struct buf missing; /* " NAME (why)" for each host that has not responded */
    struct buf differing; /* the same for hosts that expect another cluster */
    struct formation_volumes present; /* volumes of all hosts without data */
    const struct formation_volumes
        *heard; /* a list of bootstrap members that has this volume */
};

/* The first host has the newest list of bootstrap members. */
static void formation_count_waiting(const struct formation *f,
                                    const struct member *host,
                                    const struct formation_report *r,
                                    struct formation_round *round)
{
    round->present.list[round->present.count++] = r->volume;
    if ((round->heard == NULL || formation_is_first(f, host)) &&
        formation_has_volume(&r->bootstrap_members, f->volume)) {
        round->heard = &r->bootstrap_members;
    }
}

static void formation_print_host(const struct member *host,
                                 const struct formation_report *r,
                                 struct buf *out)
{
    buf_printf(out, " %s", host->name);
    if (r->why) {
        buf_printf(out, " (%s)", r->why);
    }
}

static void formation_look(const struct formation *f,
                           const struct formation_report *reports,
                           struct formation_round *ret)
{
    *ret = (struct formation_round){
        .missing = BUF_INIT(WHY_MAX),
        .differing = BUF_INIT(WHY_MAX),
    };
    for (uint32_t i = 0; i < f->expected->count; i++) {
        const struct member *host = &f->expected->list[i];
        const struct formation_report *r = &reports[i];
        if (host == f->self) {
            ret->present.list[ret->present.count++] = f->volume;
        } else if (r->state != FORMATION_WAITING) {
            formation_print_host(host, r, &ret->missing);
        } else if (strcmp(r->expects, f->expects) != 0) {
            buf_printf(&ret->differing, " %s (%s)", host->name, r->expects);
        } else {
            formation_count_waiting(f, host, r, ret);
        }
    }
}

static bool formation_was_called(const struct formation *f, uint64_t now_ms)
{
    return f->called_ms && now_ms - f->called_ms < CALLED_MS;
}

/* The first host chooses the bootstrap members: all that are present. */
static void formation_choose(struct formation *f,
                             const struct formation_round *round,
                             uint64_t now_ms, struct buf *why)
{
    bool is_alone = f->expected->count == 1;
    if (formation_is_equal(&round->present, &f->bootstrap_members) ||
        f->rounds < (is_alone ? ALONE_ROUNDS_MIN : ROUNDS_MIN) ||
        now_ms - f->began_ms < (is_alone ? ALONE_MS_MIN : WAIT_MS_MIN)) {
        return;
    }
    if (formation_was_called(f, now_ms)) {
        buf_append_str(why, "contacted by a member that has data from this "
                            "cluster; not bootstrapping a new cluster");
        return;
    }
    if (f->has_former_members) {
        buf_append_str(
            why,
            "waiting for the cluster that removed this node; "
            "list its hosts, or move member.removed-* out of the "
            "data directory to bootstrap a new cluster; then restart the node");
        return;
    }
    f->bootstrap_members = round->present;
}

/* Whether a majority of the hosts are bootstrap members by the same list, and
 * no bootstrap member that responds has yet to learn it. The list determines
 * the id of the history.
 */
static bool formation_is_agreed(const struct formation *f,
                                const struct formation_report *reports)
{
    uint32_t agreeing = 1;
    for (uint32_t i = 0; i < f->expected->count; i++) {
        const struct formation_report *r = &reports[i];
        if (&f->expected->list[i] == f->self || r->state != FORMATION_WAITING ||
            strcmp(r->expects, f->expects) != 0 ||
            !formation_has_volume(&f->bootstrap_members, r->volume)) {
            continue;
        }
        if (!formation_is_equal(&r->bootstrap_members, &f->bootstrap_members)) {
            return false;
        }
        agreeing++;
    }
    return formation_has_volume(&f->bootstrap_members, f->volume) &&
           agreeing * 2 > f->expected->count;
}

static const struct formation_backup *
formation_backup_of(const struct formation *f,
                    const struct formation_report *reports, uint32_t host)
{
    return &f->expected->list[host] == f->self ? &f->backup
                                               : &reports[host].backup;
}

/* The host with the highest revision. Of equal ones it is that with the latest
 * time, and then that whose name sorts first. */
static uint32_t formation_find_newest(const struct formation *f,
                                      const struct formation_report *reports)
{
    const struct member *hosts = f->expected->list;
    uint32_t best = 0;
    for (uint32_t i = 1; i < f->expected->count; i++) {
        const struct formation_backup *a = formation_backup_of(f, reports, i);
        const struct formation_backup *b =
            formation_backup_of(f, reports, best);
        if (a->revision != b->revision ? a->revision > b->revision
            : a->time_s != b->time_s
                ? a->time_s > b->time_s
                : strcmp(hosts[i].name, hosts[best].name) < 0) {
            best = i;
        }
    }
    return best;
}

/* Decides which bootstrap member restores. All hosts have responded in this
 * round: one that has not may be restoring. */
static enum formation_action
formation_restore(const struct formation *f,
                  const struct formation_report *reports, struct buf *why)
{
    const struct member *hosts = f->expected->list;
    const char *awaited_host = NULL;
    if (f->backup.state != FORMATION_BACKUP_READ) {
        return FORMATION_READ_BACKUPS;
    }
    for (uint32_t i = 0; i < f->expected->count; i++) {
        const struct formation_backup *b = formation_backup_of(f, reports, i);
        if (b->state == FORMATION_BACKUP_UNREPORTED) {
            if (formation_is_first(f, f->self)) {
                return FORMATION_RESTORE;
            }
            buf_append_str(why,
                           "waiting for the first host to restore the backup");
            return FORMATION_WAIT;
        }
        awaited_host =
            b->state == FORMATION_BACKUP_UNREAD ? hosts[i].name : awaited_host;
    }
    if (awaited_host) {
        buf_printf(why, "waiting for %s to read its backups", awaited_host);
        return FORMATION_WAIT;
    }
    uint32_t best = formation_find_newest(f, reports);
    const struct formation_backup *newest =
        formation_backup_of(f, reports, best);
    for (uint32_t i = 0; i < f->expected->count; i++) {
        const struct formation_backup *b = formation_backup_of(f, reports, i);
        /* Within one history a later state has no lower revision. */
        if (newest->time_s && b->revision && b->time_s > newest->time_s) {
            buf_printf(
                why,
                "the backups on %s end at revision %" PRId64
                ", but those on %s are more recent and end at revision %" PRId64
                ", so they come from different clusters. Move the unwanted "
                "backups elsewhere and restart their host",
                hosts[best].name, newest->revision, hosts[i].name, b->revision);
            return FORMATION_WAIT;
        }
    }
    if (&hosts[best] == f->self) {
        return FORMATION_RESTORE;
    }
    if (newest->revision) {
        buf_printf(why, "waiting for %s to restore revision %" PRId64,
                   hosts[best].name, newest->revision);
    } else {
        buf_append_str(why, "no host has a backup; waiting for one");
    }
    return FORMATION_WAIT;
}

static enum formation_action
formation_form(struct formation *f, const struct formation_report *reports,
               const struct formation_round *round, uint64_t now_ms,
               struct buf *why)
{
    const struct formation_volumes before = f->bootstrap_members;
    bool is_even = f->listed_count && f->listed_count % 2 == 0;
    if (round->differing.size) {
        buf_append_str(why, "these hosts have a different node list, token or "
                            "COFRE_RESTORE setting:");
        buf_append_slice(why, buf_slice(&round->differing));
        buf_printf(why, "; this host has %s", f->expects);
    } else if (round->missing.size) {
        buf_append_str(
            why,
            "this node has no data and found no running cluster; waiting for");
        buf_append_slice(why, buf_slice(&round->missing));
    } else if (formation_is_first(f, f->self) && !is_even) {
        formation_choose(f, round, now_ms, why);
    }
    if (is_even) {
        uint32_t count = f->listed_count;
        buf_printf(why,
                   "%snot bootstrapping a new cluster, because the host list "
                   "contains %" PRIu32 " hosts: use %" PRIu32 " or %" PRIu32
                   ", because %" PRIu32 " hosts tolerate no more failures than "
                   "%" PRIu32 ", or set COFRE_WITNESS to storage that all "
                   "hosts can reach",
                   why->size ? "; " : "", count, count - 1, count + 1, count,
                   count - 1);
        return FORMATION_WAIT;
    }
    if (!formation_is_first(f, f->self) && round->heard) {
        f->bootstrap_members = *round->heard;
    }
    f->agreed =
        formation_is_equal(&before, &f->bootstrap_members) ? f->agreed : 0;
    f->agreed = formation_is_agreed(f, reports) ? f->agreed + 1 : 0;
    if (f->agreed < AGREED_MIN) {
        return FORMATION_WAIT;
    }
    if (!f->restores) {
        return FORMATION_BOOTSTRAP;
    }
    return why->size ? FORMATION_WAIT : formation_restore(f, reports, why);
}

/* ---- a running cluster ---- */

/* The name of the host that has sent a report. */
static const char *formation_name_of(const struct formation *f,
                                     const struct formation_report *reports,
                                     const struct formation_report *r)
{
    return r == f->caller ? "a connecting host"
                          : f->expected->list[r - reports].name;
}

/* The cluster to join. NULL: no host has data; or there are two that were
 * written to, and `why` is set. */
static const struct formation_report *
formation_find_cluster(const struct formation *f,
                       const struct formation_report *reports, struct buf *why)
{
    const struct formation_report *best = NULL;
    for (uint32_t i = 0; i <= f->expected->count; i++) {
        const struct formation_report *r =
            i < f->expected->count ? &reports[i] : f->caller;
        if (r == NULL || r->state != FORMATION_MEMBER ||
            r->members.count == 0 ||
            r == &reports[f->self - f->expected->list]) {
            continue;
        }
        enum formation_relation relation =
            best ? formation_compare(best, r) : FORMATION_YIELDS;
        if (relation == FORMATION_CONFLICT) {
            buf_printf(why,
                       "%s and %s have data from separate clusters; not "
                       "joining either",
                       formation_name_of(f, reports, best),
                       formation_name_of(f, reports, r));
            return NULL;
        }
        if (relation == FORMATION_YIELDS ||
            (relation == FORMATION_SAME && !best->has_leader)) {
            best = r;
        }
    }
    return best;
}

static bool formation_has_url(const struct member *m, const struct member *self)
{
    for (uint32_t i = 0; i < self->peer_url_count; i++) {
        if (member_has_url(m, self->peer_urls[i])) {
            return true;
        }
    }
    return false;
}

/* Whether an expected host reports that it runs this member at its URL. */
static bool formation_is_running(const struct formation *f,
                                 const struct formation_report *reports,
                                 const struct member *m)
{
    for (uint32_t i = 0; i < f->expected->count; i++) {
        const struct member *host = &f->expected->list[i];
        if (host != f->self && reports[i].state == FORMATION_MEMBER &&
            reports[i].member_id == m->id && formation_has_url(m, host)) {
            return true;
        }
    }
    return false;
}

/* The entry of this host: by URL, else by name. Another host's member has this
 * host's name if a copy of its volume has run here. */
static const struct member *
formation_find_self(const struct formation *f,
                    const struct formation_report *reports,
                    const struct members *ms)
{
    const struct member *by_name = NULL;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        if (formation_has_url(m, f->self)) {
            return m;
        }
        if (strcmp(m->name, f->self->name) == 0 &&
            !formation_is_running(f, reports, m)) {
            by_name = m;
        }
    }
    return by_name;
}

/* Whether the settings name another host of the cluster. If not, this host
 * knows the cluster only from a call, or from its former data. */
static bool formation_lists_cluster(const struct formation *f,
                                    const struct formation_report *cluster)
{
    for (uint32_t i = 0; i < cluster->members.count; i++) {
        const struct member *host =
            formation_find_host(f->expected, &cluster->members.list[i]);
        if (host && host != f->self) {
            return true;
        }
    }
    return cluster != f->caller;
}

/* The IDs of the first members are derived from their URLs and the token, so
 * they vouch for this host's token whatever flags the members have now. */
static bool formation_has_founder(const struct formation *f,
                                  const struct members *ms, bool counts_self)
{
    for (uint32_t i = 0; i < f->expected->count; i++) {
        uint64_t id = f->expected->list[i].id;
        if ((counts_self || &f->expected->list[i] != f->self) &&
            (members_find(ms, id) || members_is_removed(ms, id))) {
            return true;
        }
    }
    return false;
}

/* The token that the members at this host's site report; each site may have
 * its own. NULL: none is known, or they differ, as they may after a migration,
 * since etcd ignores the flag of a member that joins or has data. */
static const char *formation_site_token(const struct formation *f,
                                        const struct formation_report *reports,
                                        uint64_t cluster_id)
{
    const char *token = NULL;
    for (uint32_t i = 0; i <= f->expected->count; i++) {
        bool is_caller = i == f->expected->count;
        const struct formation_report *r = is_caller ? f->caller : &reports[i];
        if (r == NULL || r->token == NULL ||
            r->members.cluster_id != cluster_id) {
            continue;
        }
        /* After a takeover, voters may still run with --standby-of. */
        const struct member *m = members_find(&r->members, r->member_id);
        if (is_caller
                ? f->self->is_standby || (m ? m->is_standby : r->has_other_site)
                : f->expected->list[i].is_standby != f->self->is_standby) {
            continue;
        }
        if (token && strcmp(token, r->token) != 0) {
            return NULL;
        }
        token = r->token;
    }
    return token;
}

/* Whether this host's settings are meant for d->cluster, in which it would
 * replace `old`, or be added if that is NULL. Otherwise sets d->why. */
static bool formation_belongs(struct formation *f,
                              const struct formation_report *reports,
                              const struct member *old,
                              struct formation_decision *d)
{
    const struct members *ms = &d->cluster->members;
    const char *own = f->token ? f->token : FORMATION_DEFAULT_TOKEN;
    const char *theirs = formation_site_token(f, reports, ms->cluster_id);
    bool is_listed = formation_lists_cluster(f, d->cluster);
    /* A host that lists the cluster need not repeat its token. */
    if (theirs && strcmp(own, theirs) != 0 && (f->token || !is_listed) &&
        !formation_has_founder(f, ms, true)) {
        buf_printf(&d->why,
                   "not joining the cluster of %s, because its token is "
                   "\"%s\" and this node's is \"%s\": to join it, set "
                   "--initial-cluster-token to its token",
                   formation_name_of(f, reports, d->cluster), theirs, own);
    } else if (!is_listed && old && old->name[0] &&
               strcmp(old->name, f->self->name) != 0) {
        buf_printf(&d->why,
                   "not joining the cluster of a connecting host, because this "
                   "node lists none of its hosts, and is named %s instead of "
                   "%s: to join it, list its hosts",
                   f->self->name, old->name);
        f->is_stranger = true;
    } else if (!is_listed && old && f->expected->count > 1 &&
               !formation_has_founder(f, ms, false)) {
        buf_append_str(
            &d->why,
            "not joining the cluster of a connecting host, because this node "
            "lists only hosts that are not in it: to join it, list its hosts");
        f->is_stranger = true;
    } else if (!is_listed && old == NULL && f->is_stranger) {
        buf_append_str(&d->why, "the old cluster no longer lists this host; "
                                "restart this node to start a new cluster");
        return false;
    } else {
        return true;
    }
    if (is_listed || old == NULL) {
        buf_append_str(&d->why, "; to start a new cluster, stop the old one or "
                                "list other hosts");
    } else {
        buf_printf(&d->why,
                   "; to start a new cluster, go to a host of the old one and "
                   "run: cofrectl member remove %" PRIx64,
                   old->id);
    }
    buf_append_str(&d->why, "; then restart this node");
    return false;
}

bool formation_fits_quota(uint64_t quota_bytes, uint64_t store_bytes,
                          uint64_t their_quota_bytes, struct buf *why)
{
    /* A cluster that is full by its own quota still has to be repaired. */
    if (quota_bytes == 0 || store_bytes < quota_bytes ||
        HAS_BUG(MEMBER_QUOTA_UNCHECKED) ||
        (their_quota_bytes && their_quota_bytes <= quota_bytes)) {
        return true;
    }
    buf_printf(why,
               "not joining the cluster, because its store exceeds this node's "
               "quota of %" PRIu64 " bytes: set --quota-backend-bytes=%" PRId64
               ", as on the other members, and restart this node",
               quota_bytes,
               their_quota_bytes ? (int64_t)their_quota_bytes : -1);
    return false;
}

/* A host that is not in the cluster yet. Voters at two sites would make writes
 * depend on the link between them, so only an operator brings that about. */
static enum formation_action formation_add(const struct formation *f,
                                           struct formation_decision *d)
{
    const struct members *ms = &d->cluster->members;
    uint32_t near_count = 0, far_count = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *host =
            formation_find_host(f->expected, &ms->list[i]);
        if (!ms->list[i].is_learner) {
            bool is_near = host && host->is_standby == f->self->is_standby;
            near_count += is_near;
            far_count += !is_near;
        }
    }
    if (f->self->is_standby) {
        return far_count ? FORMATION_ADD_STANDBY : FORMATION_ADD;
    }
    if (near_count == 0 && f->has_seen_standby) {
        buf_append_str(
            &d->why, "the cluster's voters are at another site; to join as a "
                     "standby, list them in COFRE_STANDBY_OF; to join as a "
                     "voter, add them to the host list; then restart the node");
        return FORMATION_WAIT;
    }
    /* Either of two voters could stop all writes. */
    if (f->listed_count == 2 && near_count + far_count == 1) {
        buf_append_str(
            &d->why,
            "not joining the cluster, because the host list contains 2 hosts: "
            "use 3, because 2 hosts tolerate no more failures than 1, or set "
            "COFRE_WITNESS to storage that all hosts can reach");
        return FORMATION_WAIT;
    }
    return FORMATION_ADD;
}

static enum formation_action
formation_join(struct formation *f, const struct formation_report *reports,
               struct formation_decision *d)
{
    const struct member *m =
        formation_find_self(f, reports, &d->cluster->members);
    /* A bootstrap member is listed before it has run. The others may have
     * started before it has learned that it is one. Its name has to match,
     * because it may have the former address of another bootstrap member. */
    if (m && !m->is_learner && strcmp(m->name, f->self->name) == 0 &&
        m->client_url_count == 0 &&
        (formation_has_volume(&f->bootstrap_members, f->volume) ||
         formation_has_volume(&d->cluster->bootstrap_members, f->volume))) {
        if (d->cluster->members.cluster_id == f->expected->cluster_id) {
            return FORMATION_BOOTSTRAP;
        }
        /* The list of hosts has changed. The cluster still has the first one if
         * it has applied only the entries that add its first members. */
        if (!d->cluster->has_leader &&
            d->cluster->lineage.index == d->cluster->members.count &&
            formation_has_volume(&d->cluster->bootstrap_members, f->volume)) {
            d->first_members = &d->cluster->members;
            return FORMATION_BOOTSTRAP;
        }
    }
    if (HAS_BUG(MEMBER_EVEN_LIST_REFUSED) && f->listed_count == 2) {
        return FORMATION_WAIT;
    }
    if (!HAS_BUG(MEMBER_IDENTITY_IGNORED) &&
        !formation_belongs(f, reports, m, d)) {
        return FORMATION_WAIT;
    }
    if (!d->cluster->has_leader) {
        buf_printf(
            &d->why,
            "this node has no data; waiting for quorum in the cluster of %s",
            formation_name_of(f, reports, d->cluster));
        return FORMATION_WAIT;
    }
    if (m == NULL) {
        return formation_add(f, d);
    }
    if (!formation_has_url(m, f->self)) {
        buf_printf(
            &d->why,
            "this node has no data, and the cluster already has a member named "
            "%s at %s: give this node a unique name; or, if that member is "
            "permanently lost, run: cofrectl member remove %" PRIx64,
            f->self->name, m->peer_urls[0], m->id);
        return FORMATION_WAIT;
    }
    d->old = m;
    return FORMATION_REPLACE;
}

static void formation_wait_for_main_site(const struct formation *f,
                                         const struct formation_report *reports,
                                         struct buf *why)
{
    buf_append_str(why, "a standby cannot bootstrap or restore a cluster; "
                        "waiting for the main site at");
    for (uint32_t i = 0; i < f->expected->count; i++) {
        if (!f->expected->list[i].is_standby) {
            formation_print_host(&f->expected->list[i], &reports[i], why);
        }
    }
}

void formation_decide(struct formation *f,
                      const struct formation_report *reports, uint64_t now_ms,
                      struct formation_decision *ret)
{
    *ret = (struct formation_decision){.why = BUF_INIT(WHY_MAX)};
    f->rounds++;
    ret->cluster = formation_find_cluster(f, reports, &ret->why);
    if (ret->cluster) {
        f->has_seen_standby |=
            ret->cluster->has_other_site ||
            members_count_standbys(&ret->cluster->members) > 0;
        ret->action = formation_join(f, reports, ret);
    } else if (ret->why.size) {
        return;
    } else if (f->self->is_standby) {
        formation_wait_for_main_site(f, reports, &ret->why);
    } else if (f->has_moved_away && !HAS_BUG(LIFE_OLD_SITE_BOOTSTRAPS)) {
        buf_append_str(&ret->why, "the cluster has continued on other hosts "
                                  "without this node; list them in "
                                  "COFRE_STANDBY_OF or in the host list, or "
                                  "move member.removed-* out of "
                                  "the data directory to bootstrap a new "
                                  "cluster; then restart the node");
    } else {
        struct formation_round round;
        formation_look(f, reports, &round);
        ret->action = formation_form(f, reports, &round, now_ms, &ret->why);
        buf_release(&round.missing);
        buf_release(&round.differing);
    }
}
