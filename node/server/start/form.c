/*
 * --initial-cluster-state=auto: a host without data collects the reports of the
 * expected hosts, and responds to them on its peer URLs.
 */
#include "form.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "boot.h"
#include "server/aside/aside.h"
#include "server/listeners/certificates.h"
#include "server/listeners/listen.h"
#include "server/neighbours/neighbours.h"
#include "server/peers/fetch.h"

enum {
    REQUEST_MS = 2000,
    WHY_MAX = 64 << 10,
};

/* ---- the expected hosts ---- */

/* Sets --initial-cluster to the expected hosts, with this one at the URLs that
 * it advertises. */
static void form_list_hosts(struct config *c)
{
    struct buf list = BUF_INIT(SIZE_MAX);
    char *copy = mem_strdup(c->initial_cluster), *rest = copy;
    size_t name_size = strlen(c->name);
    for (char *entry; (entry = strsep(&rest, ",")) != NULL;) {
        entry += strspn(entry, " \t\r\n");
        bool is_own =
            strncmp(entry, c->name, name_size) == 0 && entry[name_size] == '=';
        if (entry[0] && !is_own) {
            buf_printf(&list, "%s%s", list.size ? "," : "", entry);
        }
    }
    char *own = config_own_entry(c);
    buf_printf(&list, "%s%s", list.size ? "," : "", own);
    free(own);
    free(copy);
    free(c->initial_cluster);
    c->initial_cluster = buf_detach_text(&list);
}

/* The program of NODE_RESTORE_PROGRAM sets this variable to "REVISION TIME"
 * when it has read the backups. If it is set, the program restores them. */
static struct formation_backup form_read_backup(void)
{
    const char *text = getenv("COFRE_RESTORE_STATE");
    struct formation_backup b = {.state = FORMATION_BACKUP_UNREAD};
    if (text && text[0]) {
        char *time_text;
        b.state = FORMATION_BACKUP_READ;
        b.revision = strtoll(text, &time_text, 10);
        b.time_s = strtoll(time_text, NULL, 10);
    }
    return b;
}

static bool form_expects_name(const struct form *f, const char *name)
{
    for (uint32_t i = 0; i < f->expected.count; i++) {
        if (strcmp(f->expected.list[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static void form_read_former(struct form *f)
{
    struct formation *s = &f->state;
    node_aside_read_members(f->node, &f->former);
    s->has_seen_standby = members_count_standbys(&f->former) > 0;
    if (f->expected.count == 1) {
        return;
    }
    uint32_t expected_count = 0, other_count = 0;
    for (uint32_t i = 0; i < f->former.count; i++) {
        const struct member *m = &f->former.list[i];
        bool is_expected = form_expects_name(f, m->name) ||
                           formation_find_host(&f->expected, m);
        expected_count += is_expected;
        other_count += !is_expected && m->name[0];
    }
    /* A list with new hosts reuses this one for another cluster. */
    s->has_moved_away = other_count && (s->has_seen_standby ||
                                        expected_count >= f->expected.count);
    members_release(&f->former);
}

int form_begin(struct form *f)
{
    struct node *n = f->node;
    struct config *c = n->config;
    const char *why = NULL;
    bool is_made;
    int err = boot_discover(n);
    if (err) {
        return err;
    }
    form_list_hosts(c);
    if (node_expected_hosts(c, &f->expected, &why) != 0) {
        log_error("bootstrap failed", LOG_STR("error", why),
                  LOG_STR("initial-cluster", c->initial_cluster));
        return ERR_INVALID;
    }
    if (file_make_directory(c->data_dir, &is_made) != 0) {
        return boot_make_directories(n); /* logs the missing permission */
    }
    struct formation *s = &f->state;
    struct buf expects = BUF_INIT(WHY_MAX);
    s->expected = &f->expected;
    for (uint32_t i = 0; i < f->expected.count; i++) {
        if (strcmp(f->expected.list[i].name, c->name) == 0) {
            s->self = &f->expected.list[i];
        }
    }
    form_read_former(f);
    const char *restore = getenv(NODE_RESTORE);
    s->restores = restore && restore[0];
    s->backup = form_read_backup();
    if (strcmp(c->initial_cluster_token, FORMATION_DEFAULT_TOKEN) != 0) {
        s->token = c->initial_cluster_token;
    }
    /* cofre-start sets this variable, unless an even number is intended. */
    const char *count = getenv("COFRE_LISTED_COUNT");
    s->listed_count = count ? (uint32_t)strtoul(count, NULL, 10) : 0;
    formation_expect(&f->expected, c->initial_cluster_token, s->restores,
                     &expects);
    /* The other hosts then do not bootstrap either. */
    buf_append_str(&expects, s->has_moved_away
                                 ? "; its cluster has continued on other hosts"
                                 : "");
    s->expects = buf_detach_text(&expects);
    s->began_ms = loop_clock_ms(n->loop);
    return 0;
}

static void form_release_reports(struct form *f)
{
    for (uint32_t i = 0; i < f->expected.count; i++) {
        formation_report_release(&f->reports[i]);
    }
    formation_report_release(&f->caller);
}

void form_end(struct form *f)
{
    form_release_reports(f);
    members_release(&f->expected);
    members_release(&f->former);
    member_release(&f->caller_host);
    free(f->state.expects);
}

/* ---- requests of other hosts ---- */

static void form_on_request(void *ctx, const char *method, const char *path,
                            struct slice body, struct peer_request *rq)
{
    struct form *f = ctx;
    if (strcmp(path, PEER_HOST_PATH) != 0) {
        /* A follower may still take this host for its leader, and would read
         * 404 as "lease not found". */
        bool is_lease = slice_starts(slice_str(path), slice_str("/leases"));
        peer_answer_text(rq, is_lease ? 503 : 404,
                         "this host has no data yet\n");
        return;
    }
    struct buf json = BUF_INIT(WHY_MAX);
    const struct formation_report r = {
        .state = FORMATION_WAITING,
        .process = f->node->host.process,
        .volume = f->state.volume,
        .expects = f->state.expects,
        .bootstrap_members = f->state.bootstrap_members,
        .backup = f->state.backup,
    };
    formation_report_encode(&r, &json);
    peer_answer(rq, 200, "application/json", buf_slice(&json));
    buf_release(&json);
}

static void form_on_called(void *ctx, const char *urls)
{
    struct form *f = ctx;
    struct url url;
    char *first = mem_printf("%.*s", (int)strcspn(urls, ","), urls);
    f->state.called_ms = loop_clock_ms(f->node->loop);
    if (url_parse(first, &url) == 0) {
        char *list[] = {url.text};
        member_release(&f->caller_host);
        f->caller_host = member_copy(&(struct member){
            .name = first, .peer_urls = list, .peer_url_count = 1});
    }
    free(first);
}

static struct tls *form_dial_tls(void *ctx, const struct url *url)
{
    const struct form *f = ctx;
    return node_dial_tls(f->node, url);
}

int form_listen(struct form *f)
{
    struct node *n = f->node;
    const struct peer_config pc = {
        .loop = n->loop,
        .own_urls = n->config->initial_advertise_peer_urls.text,
        .snapshot_dir = n->paths.snap,
        .election_timeout_ms = n->config->election_timeout_ms,
        .read_timeout_ms = REQUEST_MS,
        .write_timeout_ms = REQUEST_MS,
        .callbacks = {.called = form_on_called,
                      .request = form_on_request,
                      .tls = form_dial_tls,
                      .ctx = f},
    };
    n->peers = peers_new(&pc);
    return node_listen_for_peers(n);
}

void form_unlisten(struct node *n)
{
    node_unlisten(n);
    peers_free(n->peers);
    n->peers = NULL;
}

/* ---- reports of other hosts ---- */

struct form_request {
    struct form *form;
    struct formation_report *report;
    const struct member *host;
    uint32_t *left; /* requests without a response */
    bool is_second; /* GET /members, since it does not know PEER_HOST_PATH */
};

static void form_send(const struct form_request *q);

static const char *form_explain(int err)
{
    switch (err) {
    case ERR_NOT_FOUND:
        return "host name not found";
    case ERR_UNAVAILABLE:
        return "no DNS server responded";
    case ERR_TLS:
        return "TLS handshake failed; check that both hosts have certificates "
               "from the same CA";
    case ERR_UNSUPPORTED:
        return "its URL uses https://, but this host has no certificates";
    case ERR_PROTOCOL:
        return "another program is listening at that address";
    default:
        return NULL;
    }
}

static void form_read_members(struct formation_report *r, int status,
                              const char *cluster_id, struct slice body)
{
    if (status == 200 && members_from_json(body, &r->members) == 0 &&
        r->members.count) {
        r->state = FORMATION_MEMBER;
        r->members.cluster_id = strtoull(cluster_id, NULL, 16);
        r->has_leader = r->was_written = true;
    } else {
        const char *why = peer_explain_response(status, body);
        r->why = why ? why : form_explain(ERR_PROTOCOL);
    }
}

static void form_answered(void *ctx, int err, int status,
                          const char *cluster_id, struct slice body)
{
    struct form_request *q = ctx;
    struct formation_report *r = q->report;
    if (err) {
        r->why = form_explain(err);
    } else if (q->is_second) {
        form_read_members(r, status, cluster_id, body);
    } else if (status != 200 || formation_report_decode(body, r) != 0) {
        q->is_second = true;
        form_send(q);
        free(q);
        return;
    } else if (r->process == q->form->node->host.process) {
        formation_report_release(r);
        r->why = "its name or address points to this host";
    }
    if (--*q->left == 0) {
        loop_stop(q->form->node->loop);
    }
    free(q);
}

static void form_send(const struct form_request *q)
{
    struct form_request *copy = mem_alloc(sizeof *copy);
    *copy = *q;
    /* members_parse() has checked the URL. */
    node_get(q->form->node, q->host->peer_urls[0],
             q->is_second ? "/members" : PEER_HOST_PATH, REQUEST_MS,
             form_answered, copy);
}

/* A cluster does not connect to a host that it has removed. The host asks its
 * former members in turn, and keeps asking one that reports a leader. */
static void form_choose_former(struct form *f)
{
    for (uint32_t i = 0; i < f->former.count && !f->caller.has_leader; i++) {
        const struct member *m =
            &f->former.list[(f->state.rounds + i) % f->former.count];
        if (m->peer_url_count &&
            !member_has_url(f->state.self, m->peer_urls[0])) {
            member_release(&f->caller_host);
            f->caller_host = member_copy(m);
            f->state.has_former_members = true;
            return;
        }
    }
}

void form_collect(struct form *f)
{
    uint32_t left = 0;
    form_choose_former(f);
    form_release_reports(f);
    for (uint32_t i = 0; i < f->expected.count; i++) {
        const struct member *host = &f->expected.list[i];
        if (host != f->state.self) {
            left++;
            form_send(&(struct form_request){.form = f,
                                             .report = &f->reports[i],
                                             .host = host,
                                             .left = &left});
        }
    }
    f->state.caller = f->caller_host.peer_url_count ? &f->caller : NULL;
    if (f->state.caller) {
        left++;
        form_send(&(struct form_request){.form = f,
                                         .report = &f->caller,
                                         .host = &f->caller_host,
                                         .left = &left});
    }
    if (left) {
        boot_run_loop(f->node);
    }
}
