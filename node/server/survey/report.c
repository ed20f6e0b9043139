/* The report of this member, and the measurements that it needs. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/address.h"
#include "base/bug.h"
#include "base/clock.h"
#include "records.h"
#include "server/aside/aside.h"
#include "server/history/history.h"
#include "server/listeners/certificates.h"
#include "server/membership/membership.h"
#include "server/neighbours/neighbours.h"
#include "server/peers/plaintext.h"
#include "server/repair/repair.h"
#include "state.h"
#include "survey.h"

/* Between checks of disks and certificates. */
enum { FILES_INTERVAL_MS = 10000 };

/* ---- the disk: measured on the pool, since a file system may block ---- */

struct survey_disk_job {
    struct survey_records *records; /* NULL: the survey has stopped */
    char *paths[2];
    uint64_t bytes, free_bytes;
};

static void report_measure_disk(void *ctx)
{
    struct survey_disk_job *job = ctx;
    for (int i = 0; i < 2; i++) {
        struct statvfs disk;
        if (statvfs(job->paths[i], &disk) != 0) {
            continue;
        }
        uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
        if (job->bytes == 0 || free_bytes < job->free_bytes) {
            job->bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
            job->free_bytes = free_bytes;
        }
    }
}

static void report_on_disk(void *ctx)
{
    struct survey_disk_job *job = ctx;
    if (job->records) {
        job->records->disk_bytes = job->bytes;
        job->records->disk_free_bytes = job->free_bytes;
        job->records->disk_job = NULL;
    }
    free(job->paths[0]);
    free(job->paths[1]);
    free(job);
}

/* ---- the parts of the report ---- */

static bool report_has_store(const struct node *n)
{
    return n->store.db && n->store.mvcc && !n->repair.lacks_store;
}

static Pbf__Space *report_space(struct node *n, const struct survey_trend *t,
                                uint64_t used_bytes, uint64_t limit_bytes,
                                struct arena *arena)
{
    Pbf__Space *s = arena_alloc(arena, sizeof *s);
    pbf__space__init(s);
    s->used_bytes = used_bytes;
    s->limit_bytes = limit_bytes;
    s->growth_bytes_per_hour =
        survey_trend_rate(t, loop_now_ms(n->loop), used_bytes);
    return s;
}

static void report_put_store(struct node *n, Pbf__Report *r,
                             struct arena *arena)
{
    const struct survey_records *records = &n->survey->records;
    const struct config *c = n->config;
    struct mvcc_stats stats;
    mvcc_get_stats(n->store.mvcc, &stats);
    r->store = report_space(n, &records->store, api_store_bytes_needed(n->api),
                            config_quota_bytes(c), arena);
    r->has_no_space_alarm =
        apply_alarm_active(n->store.apply, PB__ALARM_TYPE__NOSPACE);
    r->has_corrupt_alarm =
        apply_alarm_active(n->store.apply, PB__ALARM_TYPE__CORRUPT);
    r->revision = mvcc_revision(n->store.mvcc);
    revisions_report(n, r);
    r->key_count = stats.keys;
    struct kvdb_stats file;
    kvdb_get_stats(n->store.db, &file);
    r->store_copy_bytes = file.used_bytes;
    int64_t compacted = mvcc_compact_revision(n->store.mvcc);
    r->compact_revision = compacted > 0 ? compacted : 0;
    if (compacted == records->compact_revision) {
        r->uncompacted_s =
            (loop_now_ms(n->loop) - records->compacted_ms) / 1000;
    }
    r->compacts = c->compact_period_ms || c->compact_revisions;
    struct api_limit_stats limits;
    api_get_limit_stats(n->api, &limits);
    r->nearly_full_prefixes = limits.nearly_full_count;
    r->recent_refusals =
        refusal_recent_count(&n->budget.refusals, clock_rough_ms());
}

static void report_put_contacts(struct node *n, Pbf__Report *r,
                                struct arena *arena)
{
    const struct node_survey *s = n->survey;
    r->contacts = arena_alloc(arena, (s->peer_count + 1) * sizeof *r->contacts);
    for (uint32_t i = 0; i < s->peer_count; i++) {
        const struct survey_peer *p = s->peers[i];
        const struct member *m = members_find(node_known_members(n), p->id);
        Pbf__Contact *c = arena_alloc(arena, sizeof *c);
        pbf__contact__init(c);
        c->id = p->id;
        /* The connections may have changed since the last tick. */
        if (p->has_failed || !peer_is_active(n->peers, p->id)) {
            uint64_t silent_s = (loop_now_ms(n->loop) - p->heard_ms) / 1000;
            c->silent_s = silent_s ? silent_s : 1;
        }
        c->is_unlisted = m && node_neighbours_lack(n, m);
        r->contacts[r->n_contacts++] = c;
    }
}

/* A leader knows which members lack entries that it had some seconds ago. The
 * other two signs also work under a leader that does not report that. */
static bool report_is_stalled(struct node *n, uint64_t id,
                              const struct raft_progress *all, uint32_t count)
{
    const struct survey_records *records = &n->survey->records;
    const struct health_member *m =
        health_member(replica_health(n->replica), id);
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].id == id && records->term == replica_term(n->replica) &&
            all[i].match < records->last_indexes[0]) {
            return true;
        }
    }
    return (m && m->fsync_now_us >= SURVEY_STALL_S * 1000000) ||
           (id == n->id && !n->repair.lacks_store &&
            node_repair_receives_snapshot(n, NULL));
}

static void report_put_stalled(struct node *n, Pbf__Report *r,
                               struct arena *arena)
{
    const struct raft_conf_state *conf = raft_conf(replica_raft(n->replica));
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = replica_progress(n->replica, all, MEMBERS_MAX);
    r->stalled_members =
        arena_alloc(arena, (conf->voter_count + 1) * sizeof(uint64_t));
    for (uint32_t i = 0; i < conf->voter_count; i++) {
        if (report_is_stalled(n, conf->voters[i], all, count) &&
            !HAS_BUG(LIFE_STALLED_COUNTS)) {
            r->stalled_members[r->n_stalled_members++] = conf->voters[i];
        }
    }
}

static void report_put_synced(struct node *n, Pbf__Report *r,
                              struct arena *arena)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = replica_progress(n->replica, all, MEMBERS_MAX);
    if (count == 0) {
        all[count++] = (struct raft_progress){
            .id = n->id, .match = replica_status(n->replica)->durable_index};
    }
    r->synced = arena_alloc(arena, count * sizeof *r->synced);
    for (uint32_t i = 0; i < count; i++) {
        Pbf__Synced *s = arena_alloc(arena, sizeof *s);
        pbf__synced__init(s);
        s->id = all[i].id;
        s->index = all[i].match;
        r->synced[r->n_synced++] = s;
    }
}

/* The options of --auth-token name files, which may differ between hosts. */
static void report_put_settings(const struct config *c, Pbf__Report *r,
                                struct arena *arena)
{
    const char *const settings[][2] = {
        {"quota-backend-bytes",
         arena_printf(arena, "%" PRIu64, config_quota_bytes(c))},
        {"max-request-bytes",
         arena_printf(arena, "%" PRIu64, c->max_request_bytes)},
        {"max-txn-ops", arena_printf(arena, "%" PRIu64, c->max_txn_ops)},
        {"auto-compaction-retention",
         c->compact_period_ms
             ? arena_printf(arena, "%" PRIu64 "s", c->compact_period_ms / 1000)
             : arena_printf(arena, "%" PRId64, c->compact_revisions)},
        {"auth-token", strncmp(c->auth_token, "jwt", 3) ? "simple" : "jwt"},
        {"client-cert-auth", c->client_tls.client_cert_auth ? "true" : "false"},
        {"heartbeat-interval",
         arena_printf(arena, "%" PRIu64, c->heartbeat_interval_ms)},
        {"election-timeout",
         arena_printf(arena, "%" PRIu64, c->election_timeout_ms)},
    };
    size_t shared_count = 0;
    while (config_shared_flag(shared_count)) {
        shared_count++;
    }
    const size_t own_count = sizeof settings / sizeof *settings;
    r->n_settings = own_count + shared_count;
    r->settings = arena_alloc(arena, r->n_settings * sizeof *r->settings);
    for (size_t i = 0; i < r->n_settings; i++) {
        const char *flag =
            i < own_count ? settings[i][0] : config_shared_flag(i - own_count);
        const char *value =
            i < own_count ? settings[i][1] : config_text(c, flag);
        r->settings[i] = arena_alloc(arena, sizeof *r->settings[i]);
        pbf__setting__init(r->settings[i]);
        r->settings[i]->flag = arena_strdup(arena, flag);
        r->settings[i]->value = arena_strdup(arena, value);
    }
}

static bool report_is_local(const struct url *url)
{
    return url->is_unix || address_host_is_loopback(url->address.host);
}

static void report_put_open_url(const struct config *c, Pbf__Report *r)
{
    const struct url_list *const lists[] = {&c->listen_client_http_urls,
                                            &c->listen_client_urls};
    const struct config_tls *tls = &c->client_tls;
    bool needs_certificate =
        tls->cert_file[0] && (tls->client_cert_auth || tls->trusted_ca_file[0]);
    for (int i = 0; i < 2; i++) {
        for (uint32_t k = 0; k < lists[i]->count; k++) {
            struct url url;
            if (url_parse(lists[i]->urls[k], &url) == 0 &&
                !report_is_local(&url) && !(url.tls && needs_certificate)) {
                r->open_url = lists[i]->urls[k];
            }
        }
    }
}

static void report_put_open_peer_url(const struct node *n, Pbf__Report *r)
{
    const struct config *c = n->config;
    const struct config_tls *peer = &c->peer_tls;
    bool has_own_ca = peer->trusted_ca_file[0] && !n->certificates.shares_ca;
    bool is_restricted = !n->certificates.accepts_plaintext &&
                         peer->cert_file[0] &&
                         (peer->client_cert_auth || peer->trusted_ca_file[0]) &&
                         (has_own_ca || config_names_peers(c));
    for (uint32_t i = 0; i < c->listen_peer_urls.count; i++) {
        struct url url;
        if (url_parse(c->listen_peer_urls.urls[i], &url) == 0 &&
            !report_is_local(&url) && !(url.tls && is_restricted)) {
            r->open_peer_url = c->listen_peer_urls.urls[i];
        }
    }
}

Pbf__Report *report_own(struct node *n, struct arena *arena)
{
    struct survey_records *records = &n->survey->records;
    const struct raft_status *now = replica_status(n->replica);
    const char *unready = node_repair_state(n);
    const char *separate = node_neighbours_trouble(n);
    separate = separate ? separate : node_history_trouble(n);
    if (unready == NULL && !n->has_joined) {
        unready = "it has not caught up since it joined";
    }
    Pbf__Report *r = arena_alloc(arena, sizeof *r);
    pbf__report__init(r);
    r->id = n->id;
    r->version = arena_strdup(arena, COFRE_VERSION);
    r->commit = arena_strdup(arena, config_commit);
    r->published_client_port = (uint32_t)n->config->published_client_port;
    r->leader = now->leader;
    r->term = now->term;
    r->last_term = now->last_term;
    r->last_index = now->last_index;
    r->voter_count = raft_conf(replica_raft(n->replica))->voter_count;
    r->unready = arena_strdup(arena, unready ? unready : "");
    if (n->repair.lacks_store) {
        r->repair = arena_alloc(arena, sizeof *r->repair);
        pbf__repair__init(r->repair);
        r->repair->percent = node_repair_percent(n);
    }
    r->separate_host = arena_strdup(arena, separate ? separate : "");
    r->has_copy = node_neighbours_have_copy(n);
    const char *aside_path, *aside_writes = node_aside_missing(n, &aside_path);
    r->set_aside_path = arena_strdup(arena, aside_path ? aside_path : "");
    r->set_aside_writes = arena_strdup(arena, aside_writes ? aside_writes : "");
    r->key_count = -1;
    r->knows_limits = r->knows_standbys = true;
    r->lag = standby_own_lag(n, arena);
    if (node_lacks_peer_tls(n)) {
        r->plaintext_urls = n->config->initial_advertise_peer_urls.text;
    }
    r->has_applied_auth_file = access(n->paths.auth_marker, F_OK) == 0;
    r->allows_plaintext = n->config->peer_allow_plaintext;
    r->disk = report_space(n, &records->disk,
                           records->disk_bytes - records->disk_free_bytes,
                           records->disk_bytes, arena);
    report_put_contacts(n, r, arena);
    report_put_stalled(n, r, arena);
    report_put_synced(n, r, arena);
    /* A feature that reaches the witness replaces the last two. */
    r->witness_id = n->members.witness;
    r->uses_witness = now->uses_witness;
    r->lacks_witness_vote = r->witness_id != 0;
    r->witness_error = arena_strdup(
        arena,
        r->witness_id ? "this build of cofre does not support --witness" : "");
    backups_put(&n->survey->backups, r, arena);
    if (records->certificate.flag) {
        r->certificate_expiry_s = records->certificate.expiry_s;
        r->certificate_flag = arena_strdup(arena, records->certificate.flag);
    }
    report_put_settings(n->config, r, arena);
    if (report_has_store(n)) {
        report_put_store(n, r, arena);
        if (n->has_joined && !auth_is_on(apply_auth(n->store.apply))) {
            report_put_open_url(n->config, r);
        }
        if (auth_is_on(apply_auth(n->store.apply)) ||
            n->config->client_tls.trusted_ca_file[0]) {
            report_put_open_peer_url(n, r);
        }
    }
    NODE_EACH_FEATURE(f, n, report) {
        f->is->report(f->state, r, arena);
    }
    return r;
}

void node_report_answer(struct node *n, struct slice request,
                        struct peer_request *rq)
{
    if (request.size) {
        n->host.witness_probe_ms = loop_now_ms(n->loop);
    }
    struct arena arena;
    struct buf body = BUF_INIT(SIZE_MAX);
    arena_init(&arena);
    Pbf__Report *r = report_own(n, &arena);
    /* Only peers need this, and measuring it may return freed memory to the
     * system. */
    if (report_has_store(n)) {
        r->entry_memory_bytes = api_entry_memory_max(n->api);
    }
    survey_report_encode(r, &body);
    peer_answer(rq, 200, "application/protobuf", buf_slice(&body));
    buf_release(&body);
    arena_release(&arena);
}

/* ---- life cycle ---- */

void report_tick(struct node *n, uint64_t now_ms)
{
    struct survey_records *records = &n->survey->records;
    const struct raft_status *now = replica_status(n->replica);
    uint64_t *indexes = records->last_indexes;
    for (int i = 0; i < SURVEY_STALL_S; i++) {
        indexes[i] = records->term == now->term ? indexes[i + 1] : 0;
    }
    indexes[SURVEY_STALL_S] = now->last_index;
    records->term = now->term;
    if (report_has_store(n)) {
        survey_trend_add(&records->store, now_ms,
                         api_store_bytes_needed(n->api));
        if (records->compact_revision != mvcc_compact_revision(n->store.mvcc)) {
            records->compact_revision = mvcc_compact_revision(n->store.mvcc);
            records->compacted_ms = now_ms;
        }
    }
    if (records->disk_bytes) {
        survey_trend_add(&records->disk, now_ms,
                         records->disk_bytes - records->disk_free_bytes);
    }
    if (records->disk_job == NULL && now_ms >= records->next_files_ms) {
        records->next_files_ms = now_ms + FILES_INTERVAL_MS;
        records->certificate = node_first_expiry(n);
        records->disk_job = mem_alloc(sizeof *records->disk_job);
        *records->disk_job = (struct survey_disk_job){
            records, {mem_strdup(n->paths.member), mem_strdup(n->paths.wal)}};
        loop_offload(n->loop, report_measure_disk, report_on_disk,
                     records->disk_job);
    }
    notes_save(&n->survey->backups.file, clock_unix_s());
}

void report_start(struct node *n)
{
    struct survey_backup_record *b = &n->survey->backups;
    notes_open(&b->file, n->loop, n->paths.member, &backups_file_kind, b);
}

void report_stop(struct node *n)
{
    struct survey_records *records = &n->survey->records;
    if (records->disk_job) {
        records->disk_job->records = NULL;
    }
    notes_close(&n->survey->backups.file);
}
