#include "observe.h"

#include <stdlib.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "limit/limit.h"
#include "neighbours.h"
#include "proto/report.pb-c.h"
#include "server/history/history.h"
#include "server/member/node.h"
#include "server/peers/fetch.h"
#include "server/repair/repair.h"

enum {
    REQUEST_TIMEOUT_MS = 2000,
    /* An older result is no evidence, unless its successor was requested in
       this time and is still under way. */
    RECENT_MS = 3000,
    /* After a longer pause of its process, a member may still believe in a
       leader for so many election timeouts, which Raft counts in ticks. */
    PAUSE_MS = 3000,
    DOUBTED_TIMEOUTS = 3,
};

int node_expected_hosts(const struct config *c, struct members *ret,
                        const char **ret_why)
{
    int err = members_parse(c->initial_cluster, c->initial_cluster_token, ret,
                            ret_why);
    for (uint32_t i = 0; err == 0 && i < ret->count; i++) {
        ret->list[i].is_standby = c->standby_of.count > 0;
    }
    for (uint32_t i = 0; err == 0 && i < c->standby_of.count; i++) {
        char *url = c->standby_of.urls[i];
        const struct member host = {
            .id = member_id_of(&url, 1, c->initial_cluster_token),
            .name = url,
            .peer_urls = &url,
            .peer_url_count = 1};
        const struct member *listed = formation_find_host(ret, &host);
        if (listed) {
            members_find(ret, listed->id)->is_standby = false;
        } else if (ret->count < MEMBERS_MAX) {
            members_put(ret, &host);
        } else {
            members_release(ret);
            *ret_why = "has too many members";
            err = ERR_INVALID;
        }
    }
    return err;
}

/* ---- the report of this host ---- */

bool node_was_written(const struct node *n)
{
    return n->store.mvcc == NULL || n->repair.lacks_store ||
           mvcc_applied_index(n->store.mvcc) < n->host.last_write_index ||
           mvcc_revision(n->store.mvcc) > 1 ||
           auth_revision(apply_auth(n->store.apply)) > 1 ||
           limits_revision(apply_limits(n->store.apply)) > 0;
}

static bool observe_was_paused(const struct node *n)
{
    uint64_t tick_ms = n->observer->tick_ms;
    return tick_ms && loop_now_ms(n->loop) - tick_ms > PAUSE_MS;
}

void node_observe_tick(struct node *n)
{
    uint64_t now = loop_now_ms(n->loop);
    if (observe_was_paused(n)) {
        n->observer->leader_doubted_ms =
            now + DOUBTED_TIMEOUTS * n->config->election_timeout_ms;
        node_observe_forget(n, false);
    }
    n->observer->tick_ms = now;
}

/* Whether this member's branch has a majority now, as far as it can know. Other
 * members give up their data on this report. */
static bool observe_has_leader(struct node *n)
{
    return replica_hears_leader(n->replica) && !observe_was_paused(n) &&
           loop_now_ms(n->loop) >= n->observer->leader_doubted_ms;
}

struct formation_report node_own_report(struct node *n)
{
    const struct times *t = node_times(n);
    struct times_span last = {0};
    if (t && times_revision(t)) {
        times_of(t, times_revision(t), &last);
    }
    struct formation_report r = {
        .state = FORMATION_MEMBER,
        .process = n->host.process,
        .volume = n->state.volume,
        .bootstrap_members = n->state.bootstrap_members,
        .member_id = n->id,
        .lineage = *node_lineage(n),
        .members = *node_known_members(n),
        .has_leader = observe_has_leader(n),
        .was_written = node_was_written(n),
        .changed_s = last.to_s,
        .has_other_site = n->config->standby_of.count > 0,
        .token = n->config->initial_cluster_token,
        .has_log_end = true,
        .last_term = replica_status(n->replica)->last_term,
        .last_index = replica_status(n->replica)->last_index,
        .lacks_store = n->repair.lacks_store,
        .is_unready = node_repair_state(n) || !n->has_joined,
        .survivor = n->observer->claim ? n->id : n->state.survivor,
    };
    r.members.cluster_id = n->cluster_id;
    return r;
}

/* ---- claims: one line with the operator's request, and the report ---- */

static void observe_encode_claim(struct node *n, struct buf *out)
{
    const struct formation_report own = node_own_report(n);
    member_request_encode(n->observer->claim, out);
    formation_report_encode(&own, out);
}

int node_read_claim(struct slice body, struct member_request *ret_request,
                    struct formation_report *ret_report)
{
    const uint8_t *end = body.size ? memchr(body.data, '\n', body.size) : NULL;
    size_t size = end ? (size_t)(end - body.data) : 0;
    int err =
        size ? member_request_decode(slice_of(body.data, size), ret_request)
             : ERR_INVALID;
    return err ? err
               : formation_report_decode(slice_from(body, size), ret_report);
}

/* ---- requests ---- */

static struct member_host *observe_host_of(const struct observed *s)
{
    return &s->observer->hosts[s - s->observer->slots];
}

static void observe_end(struct observed *s, enum member_contact contact)
{
    struct node_observer *o = s->observer;
    struct member_host *h = observe_host_of(s);
    h->contact = contact;
    h->has_result = true;
    h->failure_count = contact == MEMBER_SILENT ? h->failure_count + 1 : 0;
    s->uses_expected_url ^= contact == MEMBER_SILENT;
    s->result_ms = loop_now_ms(o->node->loop);
    o->on_result(o->node, (uint32_t)(s - o->slots));
}

static void observe_send(struct observed *s, const char *path,
                         struct slice body, peer_fetch_done *done)
{
    struct node *n = s->observer->node;
    const struct member *m =
        members_find(node_known_members(n), observe_host_of(s)->listed_id);
    char *const *urls = NULL;
    struct url url;
    /* A member that was found elsewhere is asked at the host that has it. */
    bool is_found = m && node_member_urls(n, m, &urls) && urls != m->peer_urls;
    const struct member *to =
        s->expected && (m == NULL || s->uses_expected_url) ? s->expected : m;
    if (to == m && !is_found ? node_member_url(n, m, &url)
                             : url_parse(to->peer_urls[0], &url) == 0) {
        s->exchange = node_fetch(n, &url, "GET", path, NULL, body,
                                 REQUEST_TIMEOUT_MS, done, s);
    }
}

static void observe_on_log_end(void *ctx, int err, int status,
                               const char *cluster_id, struct slice body)
{
    struct observed *s = ctx;
    struct member_host *h = observe_host_of(s);
    Pbf__Report *r =
        status == 200 ? pbf__report__unpack(NULL, body.size, body.data) : NULL;
    s->exchange = NULL;
    if (r) {
        h->has_log_end = r->id == h->report.member_id && r->last_index;
        h->report.last_term = r->last_term;
        h->report.last_index = r->last_index;
        h->report.lacks_store = r->repair != NULL;
        h->report.is_unready = r->unready[0] != '\0';
        pbf__report__free_unpacked(r, NULL);
    }
    observe_end(s, MEMBER_REPORTED);
}

/* A member that was silent before another history appeared may be back, and
 * know that this history is a mistake. */
static void observe_forget_silence(struct node_observer *o)
{
    for (struct member_host *h = o->hosts; h < o->hosts + o->count; h++) {
        if (h->contact == MEMBER_SILENT) {
            h->contact = MEMBER_UNKNOWN;
        }
    }
}

static void observe_on_report(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct observed *s = ctx;
    struct member_host *h = observe_host_of(s);
    uint64_t history_before = h->report.lineage.history.id;
    s->exchange = NULL;
    formation_report_release(&h->report);
    bool has_report = err == 0 && status == 200 &&
                      formation_report_decode(body, &h->report) == 0;
    h->has_log_end = h->report.has_log_end;
    uint64_t history_id = h->report.lineage.history.id;
    if (history_id && history_id != history_before &&
        history_id != s->observer->node->state.history.id) {
        observe_forget_silence(s->observer);
    }
    if (h->report.state == FORMATION_MEMBER && !h->has_log_end &&
        s->observer->needs_log_ends) {
        h->contact = MEMBER_UNKNOWN;
        observe_send(s, NODE_REPORT_PATH, slice_str(""), observe_on_log_end);
    } else {
        observe_end(s, has_report ? MEMBER_REPORTED
                       : err == 0 ? MEMBER_OPAQUE
                                  : MEMBER_SILENT);
    }
}

static void observe_expire(struct node *n, uint32_t index)
{
    const struct observed *s = &n->observer->slots[index];
    if (s->exchange == NULL &&
        loop_now_ms(n->loop) - s->result_ms > RECENT_MS) {
        n->observer->hosts[index].contact = MEMBER_UNKNOWN;
    }
}

void node_observe_ask(struct node *n, uint32_t index)
{
    struct observed *s = &n->observer->slots[index];
    struct buf claim = BUF_INIT(SIZE_MAX);
    if (s->exchange) {
        return;
    }
    observe_expire(n, index);
    if (n->observer->claim) {
        observe_encode_claim(n, &claim);
    }
    observe_send(s, PEER_HOST_PATH, buf_slice(&claim), observe_on_report);
    buf_release(&claim);
}

void node_observe_ask_all(struct node *n, uint64_t age_ms)
{
    const struct node_observer *o = n->observer;
    for (uint32_t i = 0; i < o->count; i++) {
        if (o->hosts[i].contact == MEMBER_UNKNOWN ||
            loop_now_ms(n->loop) - o->slots[i].result_ms >= age_ms) {
            node_observe_ask(n, i);
        }
    }
}

void node_observe_forget(struct node *n, bool keeps_failures)
{
    for (uint32_t i = 0; i < n->observer->count; i++) {
        struct member_host *h = &n->observer->hosts[i];
        struct observed *s = &n->observer->slots[i];
        peer_fetch_cancel(s->exchange);
        s->exchange = NULL;
        if (!keeps_failures || h->contact != MEMBER_SILENT) {
            h->contact = MEMBER_UNKNOWN;
            h->failure_count = 0;
        }
    }
}

/* ---- the hosts ---- */

static void observe_add(struct node_observer *o, const struct member *expected,
                        const struct member *m)
{
    char *name = mem_strdup(m->name[0] ? m->name : m->peer_urls[0]);
    o->slots[o->count] =
        (struct observed){.observer = o, .expected = expected, .name = name};
    o->hosts[o->count++] = (struct member_host){
        .name = name,
        .listed_id = expected ? 0 : m->id,
        .is_expected = expected != NULL,
        .is_own_site = expected && expected->is_standby,
    };
}

static void observe_drop_from(struct node_observer *o, uint32_t first)
{
    for (; o->count > first; o->count--) {
        peer_fetch_cancel(o->slots[o->count - 1].exchange);
        free(o->slots[o->count - 1].name);
        formation_report_release(&o->hosts[o->count - 1].report);
    }
}

/* The position of the expected host at which the member is listed, unless
 * another member is listed there; otherwise o->expected_count. */
static uint32_t observe_find_expected(const struct node_observer *o,
                                      const struct member *m)
{
    const struct member *host = formation_find_host(&o->expected, m);
    uint32_t i = 0;
    while (i < o->expected_count &&
           (o->slots[i].expected != host || o->hosts[i].listed_id)) {
        i++;
    }
    return i;
}

void node_observe_update(struct node *n)
{
    struct node_observer *o = n->observer;
    const struct members *ms = node_known_members(n);
    uint32_t next = o->expected_count;
    for (uint32_t i = 0; i < o->expected_count; i++) {
        o->hosts[i].listed_id = 0;
    }
    for (const struct member *m = ms->list; m < ms->list + ms->count; m++) {
        if (m->id == n->id || m->peer_url_count == 0) {
            continue;
        }
        uint32_t at = observe_find_expected(o, m);
        if (at < o->expected_count) {
            o->hosts[at].listed_id = m->id;
            continue;
        }
        if (next == o->count || o->hosts[next].listed_id != m->id) {
            observe_drop_from(o, next);
            observe_add(o, NULL, m);
        }
        next++;
    }
    observe_drop_from(o, next);
    for (uint32_t i = 0; i < o->count; i++) {
        struct member_host *h = &o->hosts[i];
        h->is_connected =
            h->listed_id && peer_is_active(n->peers, h->listed_id);
        observe_expire(n, i);
    }
}

void node_observe_start(struct node *n,
                        void (*on_result)(struct node *n, uint32_t index))
{
    const struct config *c = n->config;
    struct node_observer *o = n->observer = mem_zalloc(sizeof *o);
    const char *why;
    /* Not cleared, so that the unused reports take no memory. */
    o->hosts = mem_alloc(2 * MEMBERS_MAX * sizeof *o->hosts);
    o->node = n;
    o->on_result = on_result;
    if (strcmp(c->initial_cluster_state, "auto") == 0 &&
        c->initial_cluster[0] &&
        node_expected_hosts(c, &o->expected, &why) != 0) {
        log_warn("cannot parse --initial-cluster; not checking for hosts that "
                 "were bootstrapped separately",
                 LOG_STR("error", why),
                 LOG_STR("initial-cluster", c->initial_cluster));
    }
    for (uint32_t i = 0; i < o->expected.count; i++) {
        const struct member *host = &o->expected.list[i];
        if (strcmp(host->name, c->name) != 0) {
            observe_add(o, host, host);
        }
    }
    o->expected_count = o->count;
    node_observe_update(n);
}

void node_observe_stop(struct node *n)
{
    if (n->observer) {
        observe_drop_from(n->observer, 0);
        members_release(&n->observer->expected);
        free(n->observer->hosts);
        free(n->observer);
        n->observer = NULL;
    }
}
