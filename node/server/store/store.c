/* Opens the store, loads members and leases from it, replaces and flushes it.
 */
#include <assert.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/bug.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/machine.h"
#include "boot_log.h"
#include "server/history/history.h"
#include "server/member/node.h"
#include "server/member/state.h"
#include "server/membership/membership.h"
#include "server/membership/publish.h"
#include "server/metrics/metrics.h"
#include "store.h"

enum {
    PASS_WORK_MAX = 64 << 20, /* mvcc_work() for the entries of one pass */
    FLUSH_WAIT_MS = 2000,
};

static int store_read_member(void *ctx, struct slice key, struct slice value)
{
    struct node *n = ctx;
    struct member m;
    if (member_from_json(value, &m, NULL) != 0) {
        return kvdb_note_damage(value.data,
                                "cannot parse a member record in the store");
    }
    members_put(&n->members, &m);
    member_release(&m);
    return 0;
}

static int store_read_removed(void *ctx, struct slice key, struct slice value)
{
    struct node *n = ctx;
    char text[32];
    if (key.size >= sizeof text) {
        return ERR_CORRUPT;
    }
    memcpy(text, key.data, key.size);
    text[key.size] = '\0';
    members_remove(&n->members, strtoull(text, NULL, 16));
    return 0;
}

static int store_read_members(struct node *n)
{
    members_release(&n->members);
    n->members.cluster_id = n->cluster_id;
    int err = kvdb_each(n->store.db, KVDB_MEMBERS, store_read_member, n);
    if (err == 0) {
        err =
            kvdb_each(n->store.db, KVDB_MEMBERS_REMOVED, store_read_removed, n);
    }
    n->members.witness = node_witness_row_read(n->store.db);
    struct slice row;
    if (err == 0 && kvdb_get(n->store.db, KVDB_CLUSTER,
                             slice_str("clusterVersion"), &row) == 0) {
        char *text = mem_printf("%.*s", (int)row.size, (const char *)row.data);
        free(n->cluster_version);
        n->cluster_version = text;
    }
    if (err == 0 && n->members.count &&
        kvdb_get(n->store.db, KVDB_META, slice_str("confState"), &row) != 0) {
        node_stage_conf_state(n); /* an older version has written the store */
    }
    return err;
}

static void store_follow_version(struct node *n)
{
    apply_follow_etcd(n->store.apply, version_parse(n->cluster_version),
                      n->followed_version);
}

/* etcd 3.5 has no storage version, and cannot be upgraded if it finds one. */
static void store_on_version(void *ctx, const char *version)
{
    struct node *n = ctx;
    kvdb_stage_put(n->store.db, KVDB_CLUSTER, slice_str("clusterVersion"),
                   slice_str(version));
    if (version_is_less(version_parse(version), (struct version){3, 6, 0})) {
        kvdb_stage_del(n->store.db, KVDB_META, slice_str("storageVersion"));
    } else {
        kvdb_stage_put(n->store.db, KVDB_META, slice_str("storageVersion"),
                       slice_str(version));
    }
    node_set_cluster_version(n, version);
    store_follow_version(n);
}

static void store_on_attributes(void *ctx, uint64_t id,
                                const Pbm__Attributes *to)
{
    struct node *n = ctx;
    if (members_find(&n->members, id)) {
        members_set_attributes(&n->members, id, to->name, to->client_urls,
                               (uint32_t)to->n_client_urls);
        node_stage_member_row(n, members_find(&n->members, id));
    }
}

static void store_set_downgrade(struct node *n, bool enabled,
                                const char *target)
{
    free(n->downgrade_target);
    n->downgrade_target = enabled ? mem_strdup(target) : NULL;
}

/* {"target-version":"3.6.0","enabled":true} */
static int store_read_downgrade(struct node *n)
{
    struct slice row;
    int err = kvdb_get(n->store.db, KVDB_CLUSTER, slice_str("downgrade"), &row);
    if (err) {
        store_set_downgrade(n, false, "");
        return err == ERR_NOT_FOUND ? 0 : err;
    }
    json_t *json = json_loadb((const char *)row.data, row.size, 0, NULL);
    const char *target =
        json_string_value(json_object_get(json, "target-version"));
    bool enabled = json_is_true(json_object_get(json, "enabled"));
    store_set_downgrade(n, enabled, target ? target : "");
    err = json ? 0 : ERR_CORRUPT;
    json_decref(json);
    return err;
}

static void store_on_downgrade(void *ctx, bool enabled, const char *version)
{
    struct node *n = ctx;
    char *json = mem_printf("{\"target-version\":\"%s\",\"enabled\":%s}",
                            version, enabled ? "true" : "false");
    kvdb_stage_put(n->store.db, KVDB_CLUSTER, slice_str("downgrade"),
                   slice_str(json));
    free(json);
    store_set_downgrade(n, enabled, version);
}

static uint64_t store_clock_ms(void *ctx)
{
    const struct node *n = ctx;
    return loop_clock_ms(n->loop);
}

bool node_downgrade(void *ctx, const char **ret_target)
{
    const struct node *n = ctx;
    *ret_target = n->downgrade_target ? n->downgrade_target : "";
    return n->downgrade_target != NULL;
}

static int store_connect_apply(struct node *n)
{
    if (n->store.apply) {
        return apply_load(n->store.apply);
    }
    struct apply_config ac = {
        .mvcc = &n->store.mvcc,
        .db = &n->store.db,
        .lessor = n->store.lessor,
        .tokens = n->store.tokens,
        .quota_bytes = config_quota_bytes(n->config),
        .hooks = {.cluster_version_set = store_on_version,
                  .member_attributes_set = store_on_attributes,
                  .downgrade_set = store_on_downgrade,
                  .clock_ms = store_clock_ms,
                  .may_reject = node_may_reject_entry,
                  .ctx = n},
    };
    n->store.tokens = (struct auth_tokens){0};
    return apply_new(&ac, &n->store.apply);
}

/* Entries are applied while this member's log still writes them. Their effects
 * must not reach the store first: a start replays the log from the store's
 * index. The same holds for the history ID that an entry adds to the state. */
static void store_wait_for_log(void *ctx)
{
    const struct node *n = ctx;
    if (n->wal && !HAS_BUG(FLUSH_BEFORE_LOG)) {
        wal_wait(n->wal);
    }
    node_state_wait(n);
}

/* The store has the ids of its member and cluster, which the log has, too:
 * directories that were mixed up are rejected. */
static int store_check_identity(struct node *n)
{
    static const char key[] = "identity";
    uint8_t own[16];
    struct slice stored;
    put_be64(own, n->id);
    put_be64(own + 8, n->cluster_id);
    int err = kvdb_get(n->store.db, KVDB_STATE, slice_str(key), &stored);
    if (err == 0 && !slice_eq(stored, slice_of(own, sizeof own))) {
        return boot_refuse("the store and the write-ahead log belong to "
                           "different members or clusters",
                           n->paths.store,
                           "put back the matching data and WAL directories");
    }
    if (err != 0) {
        kvdb_stage_put(n->store.db, KVDB_STATE, slice_str(key),
                       slice_of(own, sizeof own));
    }
    return 0;
}

/* The log follows the store into the new format. */
static void store_align_log_format(const struct node *n)
{
    if (n->wal && kvdb_is_packed(n->store.db)) {
        wal_leave_old_format(n->wal);
    }
}

int node_store_open(struct node *n)
{
    struct kvdb_config kc = boot_kvdb_config(n);
    kc.before_flush = store_wait_for_log;
    n->store.seen = (struct kvdb_stats){0};
    int err = kvdb_open(&kc, &n->store.db);
    if (err) {
        log_error("cannot open the store", LOG_STR("path", n->paths.store),
                  LOG_STR("error", kvdb_error_text()));
        return err;
    }
    err = store_check_identity(n);
    if (err) {
        return err;
    }
    store_align_log_format(n);
    if (!kvdb_is_packed(n->store.db)) {
        log_info("the store still uses the uncompressed format of an earlier "
                 "version; the next manual defragmentation will convert it, "
                 "after which that version cannot open it");
    }
    struct mvcc_config mc = {.db = n->store.db, .now_ms = node_time_slice_ms};
    /* Unflushed writes take several times this size, which must fit next to the
     * leases. */
    enum { SMALL_MEMORY_BYTES = 96 << 20, SMALL_FLUSH_BYTES = 1 << 20 };
    mc.flush_bytes =
        machine_memory_bytes() < SMALL_MEMORY_BYTES ? SMALL_FLUSH_BYTES : 0;
    err = mvcc_open(&mc, &n->store.mvcc);
    if (err == 0) {
        err = store_read_members(n);
    }
    if (err == 0) {
        err = store_read_downgrade(n);
    }
    if (err == 0) {
        node_lineage_load(n);
        node_history_stage(n);
    }
    if (err == 0 && n->store.lessor == NULL) {
        int64_t ticks = (int64_t)(n->config->election_timeout_ms /
                                  n->config->heartbeat_interval_ms);
        int64_t ms =
            (3 * ticks / 2) * (int64_t)n->config->heartbeat_interval_ms;
        struct lessor_config lc = {
            .db = n->store.db,
            .ttl_min_s = (ms + 999) / 1000,
            .retry_ms = config_request_timeout_ms(n->config),
        };
        n->store.lessor = lease_new(&lc);
    }
    if (err == 0) {
        err = lease_load(n->store.lessor, n->store.db);
    }
    if (err == 0) {
        err = HAS_BUG(LEASE_KEYS_LOST)
                  ? 0
                  : mvcc_each_leased(n->store.mvcc, lease_attach_row,
                                     n->store.lessor);
    }
    if (err == 0) {
        err = store_connect_apply(n);
    }
    if (err == 0) {
        store_follow_version(n);
    } else {
        log_error(
            "the store cannot be read; restore this member from a "
            "snapshot, or save the readable keys with `cofrectl store repair`",
            LOG_STR("path", n->paths.store), LOG_ERR(err));
    }
    return err;
}

void node_store_close(struct node *n)
{
    kvdb_defragment_stop(n->store.db);
    mvcc_close(n->store.mvcc);
    n->store.mvcc = NULL;
    kvdb_close(n->store.db);
    n->store.db = NULL;
}

int node_store_rename(const struct node *n, const char *from, const char *to)
{
    int err = kvdb_replace(from, to);
    if (err) {
        log_error("cannot rename a store file",
                  LOG_STR("error", kvdb_error_text()));
    } else if (file_sync_directory(n->paths.member) != 0) {
        log_error("cannot sync the store's directory",
                  LOG_STR("path", n->paths.member),
                  LOG_STR("error", strerror(errno)));
        err = ERR_IO;
    }
    return err;
}

int node_store_replace(struct node *n, const char *path)
{
    node_store_close(n);
    int err = node_store_rename(n, path, n->paths.store);
    err = err ? err : node_store_open(n);
    if (err == 0) {
        watch_resync(n->store.watch);
        api_store_replaced(n->api);
    }
    return err;
}

/* ---- flush ---- */

void node_store_check(const struct node *n)
{
    mvcc_check(n->store.mvcc);
    assert(n->store.wal_released <= mvcc_durable_index(n->store.mvcc));
    assert(mvcc_applied_index(n->store.mvcc) <=
           replica_status(n->replica)->commit);
}

/* The ID of the epoch ties the log to this store: see boot_log_is_foreign(). */
static void store_record_flush(struct node *n, uint64_t index, uint64_t term)
{
    uint8_t mark[1 + sizeof(uint64_t)] = {BOOT_MARK_FLUSH};
    uint64_t id = lineage_epoch_id(&n->store.lineage, term);
    put_be64(mark + 1, id);
    wal_snapshot(n->wal, index, term, slice_of(mark, id ? sizeof mark : 1));
}

/* At this size of the delta, heavy writes wait for a flush. */
static bool store_delta_is_full(const struct node *n)
{
    return n->budget.unit &&
           mvcc_delta_bytes(n->store.mvcc) >= (uint64_t)n->budget.unit;
}

static void store_flushed(void *ctx, int err)
{
    struct node *n = ctx;
    n->store.flushing = false;
    n->store.flush_wait = (struct store_flush_wait){0};
    if (err || n->stopping) {
        return; /* the store closes; a failed commit makes the process exit */
    }
    uint64_t index = HAS_BUG(LOG_RELEASED_EARLY)
                         ? mvcc_applied_index(n->store.mvcc)
                         : mvcc_durable_index(n->store.mvcc);
    uint64_t keep =
        n->repair.log_is_damaged ? 0 : n->config->snapshot_catchup_entries;
    store_align_log_format(n);
    store_record_flush(n, index, mvcc_durable_term(n->store.mvcc));
    wal_submit(n->wal, false);
    if (index > n->store.wal_released + keep) {
        n->store.wal_released = index - keep;
        wal_release(n->wal, n->store.wal_released);
    }
    node_store_check(n);
    struct kvdb_stats stats;
    kvdb_get_stats(n->store.db, &stats);
    log_debug("flushed the store", LOG_UINT("index", index),
              LOG_UINT("store-bytes", stats.filled_bytes),
              LOG_UINT("bytes-since-then", mvcc_delta_bytes(n->store.mvcc)),
              LOG_UINT("log-released-to", n->store.wal_released));
    apply_set_store_bytes(n->store.apply,
                          stats.filled_bytes +
                              mvcc_delta_plain_bytes(n->store.mvcc));
    if (store_delta_is_full(n)) {
        node_store_flush(n);
    }
}

void node_store_flush(struct node *n)
{
    if (n->store.flushing) {
        return;
    }
    n->store.flush_rule = (struct flush_rule){0};
    if (mvcc_durable_index(n->store.mvcc) !=
        mvcc_applied_index(n->store.mvcc)) {
        n->store.flushing = true;
        mvcc_flush_records(n->store.mvcc, store_flushed, n);
    }
}

void node_store_flush_all(struct node *n)
{
    struct mvcc *m = n->store.mvcc;
    n->store.flush_rule = (struct flush_rule){0};
    if (mvcc_durable_index(m) != mvcc_applied_index(m)) {
        n->store.flushing = true;
        mvcc_flush(m, store_flushed, n);
    } else if (mvcc_index_lags(m)) {
        mvcc_flush(m, NULL, NULL);
    }
}

void node_flush_add_entry(struct node *n, const struct raft_entry *e)
{
    flush_rule_add_entry(&n->store.flush_rule, bytes_slice(e->data).size,
                         store_clock_ms, n);
}

/* The number of entries triggers a flush only if --snapshot-count is set, since
 * larger flushes cost less. */
void node_flush_end_batch(struct node *n)
{
    uint64_t count = n->config->snapshot_count;
    if (flush_rule_end_batch(&n->store.flush_rule, store_clock_ms(n)) ||
        mvcc_wants_flush(n->store.mvcc, n->store.flush_rule.old_bytes) ||
        store_delta_is_full(n) ||
        (count != CONFIG_SNAPSHOT_COUNT &&
         mvcc_applied_index(n->store.mvcc) -
                 mvcc_durable_index(n->store.mvcc) >=
             count)) {
        node_store_flush(n);
    }
}

static void store_on_next_pass(void *ctx)
{
}

/* The delta may be as large as the unread responses. So that a slow flush does
 * not stop the member for long, a wait ends after FLUSH_WAIT_MS and allows
 * another quarter, until the delta has doubled. A leader that has applied
 * the entries of earlier terms never waits, because it expires leases and must
 * be able to renew them. Writers wait instead; see api_set_peer_flush_lag().
 */
static bool store_waits_for_flush(struct node *n)
{
    struct store *s = &n->store;
    struct store_flush_wait *w = &s->flush_wait;
    uint64_t most = (uint64_t)n->budget.unit, bytes = mvcc_delta_bytes(s->mvcc);
    if (most == 0 || bytes < most + w->extra_bytes ||
        lease_is_primary(s->lessor)) {
        return false;
    }
    node_store_flush(n);
    uint64_t now_ms = loop_now_ms(n->loop);
    if (w->until_ms == 0) {
        w->until_ms = now_ms + FLUSH_WAIT_MS;
    } else if (now_ms >= w->until_ms && bytes < 2 * most) {
        uint64_t extra = bytes - most + most / 4;
        *w = (struct store_flush_wait){.extra_bytes =
                                           extra < most ? extra : most};
        return false;
    }
    return s->flushing;
}

/* The member that admits a write bounds its own pending ones, but a follower
 * may get the writes of many members and of a long period together. */
bool node_store_has_room(struct node *n, bool begins_pass)
{
    struct store *s = &n->store;
    if (s->mvcc == NULL) {
        return true;
    }
    uint64_t work = mvcc_work(s->mvcc);
    s->pass_began_work = begins_pass ? work : s->pass_began_work;
    if (work - s->pass_began_work >= PASS_WORK_MAX) {
        loop_call(n->loop, store_on_next_pass, NULL);
        return false;
    }
    return !store_waits_for_flush(n);
}

/* A repair ends only when the store has the entries. And a start reads the
 * members from the store, so it should have a change of them soon. */
void node_flush_tick(struct node *n)
{
    if (n->store.mvcc == NULL) {
        return; /* a snapshot is being installed */
    }
    bool is_urgent = n->repair.log_is_damaged || n->repair.has_damaged_file ||
                     n->conf_index > mvcc_durable_index(n->store.mvcc);
    /* A running flush has the older part of the changes. */
    uint64_t bytes = n->store.flushing ? 0 : mvcc_delta_bytes(n->store.mvcc);
    bool is_due = flush_rule_tick(&n->store.flush_rule, bytes, is_urgent);
    if (flush_rule_is_idle(&n->store.flush_rule) && !n->store.flushing) {
        node_store_flush_all(n);
    } else if (is_due) {
        node_store_flush(n);
    }
}

void boot_sync_log(struct wal *w)
{
    wal_submit(w, true);
    wal_wait(w);
}
