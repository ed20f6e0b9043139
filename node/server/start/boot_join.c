/*
 * Start of a member that joins a running cluster. The cluster has added it
 * before (MemberAdd), so the other members know its URLs, and it gets its id
 * from them. It then starts with an empty log, and the leader sends entries or
 * a snapshot.
 *
 *   GET /members of one peer -> match the members by URLs
 *   -> GET its report, for the size of the store
 *   -> GET /downgrade/enabled -> GET /version of all peers
 *   -> create an empty log with these ids
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "boot.h"
#include "formation/formation.h"
#include "server/peers/fetch.h"
#include "server/survey/records.h"

enum {
    OWN_MAJOR = 3,
    OWN_MINOR = 7,
    TEXT_MAX = 64 << 10,
};

static int boot_join_refuse(const char *what, const char *why)
{
    log_error("bootstrap failed", LOG_STR("error", what),
              LOG_STR("what-to-do", why));
    return ERR_INVALID;
}

/* ---- member list ---- */

/* Sorted peer URLs of all members except `self`. The caller frees the array. */
static const char **boot_join_peer_urls(const struct members *ms, uint64_t self,
                                        uint32_t *ret_count)
{
    const char **list =
        mem_alloc((MEMBERS_MAX * MEMBER_URLS_MAX + 1) * sizeof *list);
    uint32_t count = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        for (uint32_t u = 0; m->id != self && u < m->peer_url_count; u++) {
            list[count++] = m->peer_urls[u];
        }
    }
    qsort(list, count, sizeof *list, text_order);
    *ret_count = count;
    return list;
}

/* *ret_url, which has responded, is borrowed from `own`. */
static int boot_join_fetch_members(struct node *n, const struct members *own,
                                   struct members *ret, const char **ret_url)
{
    uint32_t count;
    const char **urls = boot_join_peer_urls(own, n->id, &count);
    int err = ERR_NOT_FOUND;
    for (uint32_t i = 0; err && i < count; i++) {
        struct boot_response q;
        err = boot_fetch(n, urls[i], "GET", "/members", NULL, &q);
        if (err == 0) {
            err = members_from_json(buf_slice(&q.body), ret);
        }
        if (err) {
            const char *why =
                peer_explain_response(q.status, buf_slice(&q.body));
            log_warn("failed to get cluster response",
                     LOG_STR("address", urls[i]),
                     LOG_STR("error", why ? why : net_err_text(err)));
        } else {
            ret->cluster_id = q.cluster_id;
            *ret_url = urls[i];
        }
        buf_release(&q.body);
    }
    free(urls);
    if (err) {
        return boot_join_refuse(
            "cannot fetch cluster info from peer urls: could not "
            "retrieve cluster information from the given URLs",
            "check that --initial-cluster lists the running members, and that "
            "they are reachable from this host");
    }
    return 0;
}

/* ---- matching ---- */

static const struct member *boot_join_find_by_urls(const struct members *ms,
                                                   const struct member *m)
{
    const struct member *found =
        members_find_urls(ms, m->peer_urls, m->peer_url_count);
    for (uint32_t i = 0; found == NULL && i < ms->count; i++) {
        const struct member *other = &ms->list[i];
        if (address_urls_match(m->peer_urls, m->peer_url_count,
                               other->peer_urls, other->peer_url_count,
                               address_url_resolves_alike)) {
            found = other;
        }
    }
    return found;
}

static void boot_join_print_urls(struct buf *b, const struct member *m)
{
    buf_append_byte(b, '[');
    for (uint32_t i = 0; i < m->peer_url_count; i++) {
        buf_printf(b, "%s%s", i ? " " : "", m->peer_urls[i]);
    }
    buf_append_byte(b, ']');
}

static void boot_join_print_members(struct buf *b, const struct members *ms)
{
    buf_printf(b, "{ClusterID:%" PRIx64 " Members:[", ms->cluster_id);
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        buf_printf(b,
                   "%s&{ID:%" PRIx64 " RaftAttributes:{PeerURLs:", i ? " " : "",
                   m->id);
        boot_join_print_urls(b, m);
        buf_printf(b, " IsLearner:%s} Attributes:{Name:%s}}",
                   m->is_learner ? "true" : "false", m->name);
    }
    buf_append_str(b, "] RemovedMemberIDs:[]}");
}

static int boot_join_refuse_mismatch(const struct members *theirs,
                                     const struct member *unmatched)
{
    struct buf text = BUF_INIT(TEXT_MAX);
    buf_append_str(&text, "error validating peerURLs ");
    boot_join_print_members(&text, theirs);
    if (unmatched) {
        buf_printf(&text,
                   ": PeerURLs: no match found for existing member (%" PRIx64
                   ", ",
                   unmatched->id);
        boot_join_print_urls(&text, unmatched);
        buf_append_str(&text, "), last resolver error (URLs differ)");
    } else {
        buf_append_str(&text, ": member count is unequal");
    }
    int err = boot_join_refuse(buf_text(&text),
                               "add this member to the cluster first, and set "
                               "--initial-cluster to the value that member add "
                               "prints: every member with its exact peer URLs");
    buf_release(&text);
    return err;
}

static int boot_join_match(struct node *n, const struct members *own,
                           const struct member *self,
                           const struct members *theirs)
{
    if (own->count != theirs->count) {
        return boot_join_refuse_mismatch(theirs, NULL);
    }
    for (uint32_t i = 0; i < theirs->count; i++) {
        if (!boot_join_find_by_urls(own, &theirs->list[i])) {
            return boot_join_refuse_mismatch(theirs, &theirs->list[i]);
        }
    }
    const struct member *me = boot_join_find_by_urls(theirs, self);
    if (me == NULL) {
        return boot_join_refuse_mismatch(theirs, NULL);
    }
    n->id = me->id;
    n->cluster_id = theirs->cluster_id;
    if (me->name[0]) {
        /* Its votes and acknowledgements are lost with its data, so it must not
         * go on as the same member. */
        char *what = mem_printf("member %" PRIx64 " has already been "
                                "bootstrapped",
                                me->id);
        int err =
            boot_join_refuse(what, "put the data directory back, or remove the "
                                   "member from the cluster and add it again");
        free(what);
        return err;
    }
    return 0;
}

int boot_check_learners(const struct node *n, int64_t count)
{
    return count > n->config->max_learners
               ? boot_join_refuse(
                     "membership: too many learner members in cluster",
                     "raise --max-learners, or promote or remove a learner")
               : 0;
}

/* ---- the quota ---- */

bool boot_fits_quota(struct node *n, const char *url, struct buf *why)
{
    struct boot_response q;
    Pbf__Report *r = boot_fetch(n, url, "GET", NODE_REPORT_PATH, NULL, &q) == 0
                         ? survey_report_decode(buf_slice(&q.body))
                         : NULL;
    buf_release(&q.body);
    if (r == NULL) {
        return true;
    }
    bool fits =
        r->store == NULL ||
        formation_fits_quota(config_quota_bytes(n->config),
                             r->store->used_bytes, r->store->limit_bytes, why);
    pbf__report__free_unpacked(r, NULL);
    return fits;
}

/* A voter counts from the time it is added. If the running ones are no majority
 * without it, staying out would stop their writes. */
static int boot_join_check_quota(struct node *n, const struct members *ms,
                                 const char *url)
{
    uint32_t voter_count = 0, started_count = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        voter_count += !ms->list[i].is_learner;
        started_count += !ms->list[i].is_learner && ms->list[i].name[0];
    }
    struct buf why = BUF_INIT(TEXT_MAX);
    int err = started_count < members_quorum(voter_count) ||
                      boot_fits_quota(n, url, &why)
                  ? 0
                  : boot_join_refuse("the quota is too small", buf_text(&why));
    buf_release(&why);
    return err;
}

/* ---- versions ---- */

/* The minor cluster version in a response to GET /version; -1: not decided,
 * INT32_MAX: another major version. */
static int boot_join_parse_minor(struct slice body)
{
    int major = 0, minor = -1, patch;
    json_t *root = json_loadb((const char *)body.data, body.size, 0, NULL);
    const char *text = json_string_value(json_object_get(root, "etcdcluster"));
    if (text == NULL || sscanf(text, "%d.%d.%d", &major, &minor, &patch) != 3) {
        minor = -1; /* not_decided */
    } else if (major != OWN_MAJOR) {
        minor = INT32_MAX;
    }
    json_decref(root);
    return minor;
}

static bool boot_join_is_downgrading(struct node *n, const char *const *urls,
                                     uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct boot_response q;
        int err = boot_fetch(n, urls[i], "GET", "/downgrade/enabled", NULL, &q);
        bool yes =
            err == 0 && q.body.size >= 4 && memcmp(q.body.data, "true", 4) == 0;
        buf_release(&q.body);
        if (err == 0) {
            return yes;
        }
    }
    return false;
}

static int boot_join_check_versions(struct node *n, const struct members *ms)
{
    uint32_t count, good = 0, bad = 0;
    const char **urls = boot_join_peer_urls(ms, n->id, &count);
    int least = boot_join_is_downgrading(n, urls, count) ? OWN_MINOR + 1 : 0;
    int most = least ? least : OWN_MINOR;
    for (uint32_t i = 0; i < count; i++) {
        struct boot_response q;
        if (boot_fetch(n, urls[i], "GET", "/version", NULL, &q) == 0) {
            int minor = boot_join_parse_minor(buf_slice(&q.body));
            bool fits = minor >= least && minor <= most;
            good += fits;
            bad += minor >= 0 && !fits;
            if (minor >= 0 && !fits) {
                log_warn("a member's cluster version is incompatible with this "
                         "version",
                         LOG_STR("address", urls[i]),
                         LOG_SLICE("version", buf_slice(&q.body)));
            }
        }
        buf_release(&q.body);
    }
    free(urls);
    return bad || good == 0
               ? boot_join_refuse("incompatible with current running cluster",
                                  "run a version of cofre that is compatible "
                                  "with the cluster")
               : 0;
}

int boot_join(struct node *n, const struct members *own,
              const struct member *self)
{
    struct members theirs = {0};
    /* id derived from its URLs; boot_join_match() sets the real one */
    n->id = self->id;
    const char *url = NULL;
    int err = boot_join_fetch_members(n, own, &theirs, &url);
    if (err == 0) {
        err = boot_join_match(n, own, self, &theirs);
    }
    if (err == 0) {
        err = boot_join_check_quota(n, &theirs, url);
    }
    if (err == 0) {
        err = boot_join_check_versions(n, &theirs);
    }
    if (err == 0) {
        int64_t learners = 0;
        for (uint32_t i = 0; i < theirs.count; i++) {
            learners += theirs.list[i].is_learner && !theirs.list[i].is_standby;
        }
        err = boot_check_learners(n, learners);
    }
    if (err) {
        members_release(&theirs);
        return err;
    }
    n->joined = theirs;
    log_info("joining a running cluster", LOG_ID("local-member-id", n->id),
             LOG_ID("cluster-id", n->cluster_id));
    return 0;
}
