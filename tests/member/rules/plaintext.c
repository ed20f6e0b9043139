/*
 * Enabling and disabling TLS between members. The operator restarts the hosts
 * with the planned flags in any order, and each runs node_move_tick() on an
 * imitation of the network. All know a changed URL immediately.
 */
#define HOST_FIELDS                                                  \
    uint8_t flags;                                                   \
    uint8_t has_https; /* in the member list */                      \
    uint8_t is_open;   /* its https:// listener accepts plaintext */ \
    uint8_t is_unstarted;
#define WORLD_FIELDS                                               \
    uint8_t plan;         /* the flags that each host is to get */ \
    uint8_t is_disturbed; /* by more than hosts that are down */
#include "rules.h"

#include "base/address.h"
#include "base/err.h"
#include "findings/findings.h"
#include "server/member/node.h"
#include "server/membership/publish.h"
#include "server/neighbours/neighbours.h"
#include "server/peers/fetch.h"
#include "server/peers/plaintext.h"

enum flags {
    PLAIN,         /* http:// and no certificate */
    PLAIN_ALLOWED, /* the same with --peer-allow-plaintext */
    TLS,
    TLS_ALLOWED, /* with --peer-allow-plaintext */
    TLS_STALE,   /* it still advertises http:// */
    BOTH_STALE,  /* it also still listens on http:// */
    FLAGS_COUNT,
};

static char *urls[2][HOSTS_MAX] = {
    {"http://a:1", "http://b:1", "http://c:1", "http://d:1", "http://e:1"},
    {"https://a:1", "https://b:1", "https://c:1", "https://d:1", "https://e:1"},
};

static bool tls_has_certificate(const struct host *h)
{
    return h->flags >= TLS;
}

static bool tls_is_only_listener(const struct host *h)
{
    return h->flags >= TLS && h->flags != BOTH_STALE;
}

static bool tls_may_be_dropped(const struct host *h)
{
    return h->flags == PLAIN_ALLOWED || h->flags == TLS_ALLOWED;
}

/* ---- the nodes ---- */

static struct node nodes[HOSTS_MAX][FLAGS_COUNT];
static bool dials_plaintext[FLAGS_COUNT];

static void tls_make_node(uint32_t host, enum flags flags)
{
    struct config *c = mem_zalloc(sizeof *c);
    c->listen_peer_urls =
        (struct url_list){.urls = {urls[flags >= TLS][host], urls[false][host]},
                          .count = flags == BOTH_STALE ? 2 : 1};
    c->initial_advertise_peer_urls = (struct url_list){
        .urls = {urls[flags == TLS || flags == TLS_ALLOWED][host]}, .count = 1};
    c->peer_allow_plaintext = flags == PLAIN_ALLOWED || flags == TLS_ALLOWED;
    nodes[host][flags].config = c;
    nodes[host][flags].id = host + 1;
    dials_plaintext[flags] = node_dials_plaintext(&nodes[host][flags]);
}

/* ---- the network ---- */

static bool tls_connects(const struct world *w, uint32_t from, uint32_t to,
                         bool has_https)
{
    const struct host *a = &w->hosts[from], *b = &w->hosts[to];
    return rules_is_linked(w, from, to) &&
           (has_https && !dials_plaintext[a->flags]
                ? tls_has_certificate(a) && tls_has_certificate(b)
                : !tls_is_only_listener(b) || b->is_open);
}

static bool tls_dials(const struct world *w, uint32_t from, uint32_t to)
{
    return tls_connects(w, from, to, w->hosts[to].has_https);
}

/* Raft's messages pass both ways if one side can connect. */
static bool tls_is_connected(const struct world *w, uint32_t a, uint32_t b)
{
    return a == b ? !w->hosts[a].is_down
                  : tls_dials(w, a, b) || tls_dials(w, b, a);
}

static bool tls_has_leader(const struct world *w, uint32_t host)
{
    EACH_HOST(leader, w) {
        struct world seen = *w;
        EACH_HOST(i, w) {
            seen.hosts[i].is_down = !tls_is_connected(w, leader, i);
        }
        if (!seen.hosts[host].is_down && rules_can_commit(&seen, leader)) {
            return true;
        }
    }
    return false;
}

static struct world *now;
static uint32_t ticking;
static bool is_publishing;
/* Responses arrive after the tick; each member is asked at most twice. */
static struct response {
    peer_fetch_done *done;
    void *ctx;
    int err;
} responses[2 * HOSTS_MAX];
static uint32_t response_count;

REPLACES(node_fetch);
struct peer_exchange *__wrap_node_fetch(struct node *n, const struct url *url,
                                        const char *method, const char *path,
                                        const char *type, struct slice body,
                                        uint64_t timeout_ms,
                                        peer_fetch_done *done, void *ctx)
{
    uint32_t to = (uint32_t)(url->address.host[0] - 'a');
    responses[response_count++] = (struct response){
        done, ctx, tls_connects(now, ticking, to, url->tls) ? 0 : ERR_REFUSED};
    return NULL;
}

REPLACES(node_connected_ms);
uint64_t __wrap_node_connected_ms(const struct node *n, uint64_t id)
{
    return tls_is_connected(now, ticking, (uint32_t)id - 1);
}

REPLACES(replica_has_leader);
bool __wrap_replica_has_leader(struct replica *r)
{
    return is_publishing;
}

REPLACES(listener_allow_plain);
void __wrap_listener_allow_plain(struct listener *li, bool allowed)
{
    now->hosts[ticking].is_open = allowed;
}

REPLACES(api_set_urls);
void __wrap_api_set_urls(struct api *a, uint64_t member, char *const *list,
                         uint32_t count, void (*done)(void *ctx, int err),
                         void *ctx)
{
    struct host *h = &now->hosts[member - 1];
    bool has_https = strncmp(list[0], "https:", 6) == 0;
    rules_check(has_https || !h->has_https || tls_may_be_dropped(h),
                "a stale flag changes a URL from https:// to http://");
    h->has_https = has_https;
    done(ctx, 0);
}

REPLACES(node_publish_again);
void __wrap_node_publish_again(struct node *n)
{
}

REPLACES(loop_now_ms);
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return 1;
}

/* ---- steps ---- */

/* A host's `noted` is its plaintext_rollback.tls_ids. */
static void tls_survey(struct world *w, uint32_t host,
                       struct plaintext_rollback *r)
{
    static const Pbf__Report reports[] = {{.allows_plaintext = false},
                                          {.allows_plaintext = true}};
    struct survey_member members[HOSTS_MAX];
    r->tls_count = 0;
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        members[i] = (struct survey_member){
            .id = i + 1,
            .peer_url = urls[h->has_https][i],
            .report = i == host || tls_dials(w, host, i)
                          ? &reports[tls_may_be_dropped(h)]
                          : NULL};
        if (w->hosts[host].noted & BIT(i)) {
            r->tls_ids[r->tls_count++] = i + 1;
        }
    }
    plaintext_watch_rollback(r, &(struct survey_view){members, w->host_count});
    w->hosts[host].noted = 0;
    for (uint32_t i = 0; i < r->tls_count; i++) {
        w->hosts[host].noted |= (uint8_t)BIT(r->tls_ids[i] - 1);
    }
}

/* Without `publishes`, the tick only opens or closes the port. */
static void tls_tick(struct world *w, uint32_t host, bool publishes)
{
    struct node *n = &nodes[host][w->hosts[host].flags];
    struct member list[HOSTS_MAX];
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        list[i] = (struct member){.id = i + 1,
                                  .name = h->is_unstarted ? "" : "m",
                                  .peer_urls = &urls[h->has_https][i],
                                  .peer_url_count = 1,
                                  .is_learner = h->is_learner};
    }
    n->members = (struct members){.list = list, .count = w->host_count};
    now = w;
    ticking = host;
    is_publishing = publishes;
    response_count = 0;
    tls_survey(w, host, &n->host.rollback);
    node_move_tick(n);
    for (uint32_t i = 0; i < response_count; i++) {
        const struct response *r = &responses[i];
        r->done(r->ctx, r->err, r->err ? 0 : 200, NULL, slice_str(""));
    }
}

static void tls_restart(struct world *w, uint32_t host, uint32_t flags)
{
    struct host *h = &w->hosts[host];
    h->flags = (uint8_t)flags;
    h->is_down = h->is_unstarted = h->is_open = h->noted = 0;
}

/* ---- checks ---- */

static void tls_check_port(const struct world *w, uint32_t host)
{
    const struct host *self = &w->hosts[host];
    bool is_wanted = !self->has_https;
    bool is_rollback = false;
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        is_rollback |= !h->has_https && !h->is_down && tls_may_be_dropped(h);
        is_wanted |= !h->has_https && tls_may_be_dropped(self);
    }
    rules_check(!self->is_open || is_wanted || is_rollback,
                "a peer port accepts plaintext although no flag allows it");
}

/* In the documented procedures, all running members stay connected. The first
 * one without TLS needs `member update`. */
static void tls_check_links(const struct world *w)
{
    bool has_http = false;
    EACH_HOST(i, w) {
        has_http |= !w->hosts[i].has_https && !w->hosts[i].is_down;
    }
    EACH_HOST(a, w) {
        EACH_HOST(b, w) {
            if (a != b && rules_is_linked(w, a, b)) {
                rules_check(w->plan == TLS
                                ? tls_dials(w, a, b)
                                : !has_http || tls_is_connected(w, a, b),
                            "the documented procedure breaks a link");
            }
        }
    }
}

/* A host that has a leader gets the URL that its flags ask for. For https://,
 * all running hosts need a certificate, and half of the voters must respond. */
static void tls_check_progress(const struct world *w, uint32_t host)
{
    const struct host *self = &w->hosts[host];
    uint32_t responding = 0;
    bool may_switch = tls_is_only_listener(self);
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        may_switch &= h->is_down || tls_has_certificate(h);
        responding += !h->is_learner && rules_is_linked(w, host, i);
    }
    rules_check(self->has_https || !may_switch ||
                    responding * 2 < rules_count_voters(w),
                "a peer port stays open although all running members have "
                "certificates");
    rules_check(!self->has_https || self->flags != PLAIN_ALLOWED,
                "TLS cannot be disabled");
}

/* ---- the search ---- */

/* Clears what the next tick restores, and what a restart replaces. */
static void tls_forget(struct world *w)
{
    uint8_t with_http = 0;
    EACH_HOST(i, w) {
        with_http |= w->hosts[i].has_https ? 0 : (uint8_t)BIT(i);
    }
    EACH_HOST(i, w) {
        struct host *h = &w->hosts[i];
        h->flags = h->is_down ? PLAIN : h->flags;
        h->noted &= h->is_down ? 0 : with_http;
        h->is_open = false;
    }
}

static void tls_begin(struct world *w, enum flags from, enum flags to)
{
    w->plan = to;
    EACH_HOST(i, w) {
        w->hosts[i].is_leader = false;
        w->hosts[i].flags = from;
        w->hosts[i].has_https = from == TLS;
    }
}

void model_begin(const struct world *w)
{
    rules_normalize = tls_forget;
    if (rules_count_voters(w) + 1 < w->host_count) {
        return;
    }
    EACH_HOST(i, w) {
        for (enum flags f = 0; f < FLAGS_COUNT && !nodes[i][f].config; f++) {
            tls_make_node(i, f);
        }
    }
    STEP("TLS is to be enabled", 0, 0, tls_begin(&next, PLAIN, TLS));
    if (w->hosts[w->host_count - 1].is_learner) {
        STEP("TLS is to be enabled, and host %u has never started",
             w->host_count - 1u, 0, tls_begin(&next, PLAIN, TLS),
             next.fault_count++, next.hosts[w->host_count - 1].is_down = true,
             next.hosts[w->host_count - 1].is_unstarted = true);
    }
    STEP("TLS is to be disabled", 0, 0, tls_begin(&next, TLS, PLAIN_ALLOWED));
}

static void tls_expand_mistakes(const struct world *w, uint32_t i)
{
    for (uint32_t f = 0; f < FLAGS_COUNT && w->fault_count < FAULTS_MAX; f++) {
        STEP("host %u restarts with the wrong flags %u", i, f,
             next.fault_count++, next.is_disturbed = true,
             tls_restart(&next, i, f));
    }
    if (w->command_count < COMMANDS_MAX && !w->hosts[i].is_unstarted) {
        const struct host *h = &w->hosts[i];
        STEP("member update %u changes the scheme", i, 0, next.command_count++,
             next.is_disturbed |= h->flags != PLAIN_ALLOWED || !h->has_https,
             next.hosts[i].has_https = !h->has_https);
    }
}

void model_expand(const struct world *from)
{
    struct world settled = *from, *w = &settled;
    EACH_HOST(i, w) {
        w->is_disturbed |= w->hosts[i].cut != 0;
        if (!w->hosts[i].is_down && tls_is_only_listener(&w->hosts[i])) {
            tls_tick(w, i, false);
        }
    }
    if (!w->is_disturbed) {
        tls_check_links(w);
    }
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        if (!h->is_down) {
            tls_check_port(w, i);
        }
        if (tls_has_leader(w, i)) {
            STEP("host %u checks its URL", i, 0, tls_tick(&next, i, true),
                 tls_check_progress(&next, i));
        }
        if (h->is_down || h->flags != w->plan) {
            STEP("host %u restarts as planned", i, 0,
                 tls_restart(&next, i, w->plan));
        }
        tls_expand_mistakes(w, i);
    }
    rules_add_faults(w, FAULT_DOWN | FAULT_CUT);
}
