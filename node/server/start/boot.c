/*
 * The steps of a start that create or open the log, and create the replica. No
 * data is deleted here: inconsistent data is rejected with a message that names
 * its path and the remedy.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "base/machine.h"
#include "boot.h"
#include "server/listeners/certificates.h"
#include "server/metrics/metrics.h"
#include "server/store/store.h"

enum {
    LOCK_WAIT_MS = 5000,
    LOCK_POLL_MS = 50,
};

/* ---- a new member ---- */

static const struct member *boot_find_self(const struct node *n,
                                           const struct members *ms)
{
    for (uint32_t i = 0; i < ms->count; i++) {
        if (strcmp(ms->list[i].name, n->config->name) == 0) {
            return &ms->list[i];
        }
    }
    return NULL;
}

static int boot_check_self(const struct node *n, const struct members *ms,
                           const struct member *self)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    if (self == NULL) {
        char *text = mem_printf("couldn't find local name \"%s\" in the "
                                "initial cluster configuration",
                                n->config->name);
        log_error("bootstrap failed", LOG_STR("error", text),
                  LOG_STR("initial-cluster", n->config->initial_cluster),
                  LOG_STR("what-to-do", "include this member's --name in "
                                        "--initial-cluster"));
        free(text);
        return ERR_INVALID;
    }
    if (!address_urls_match(own->urls, own->count, self->peer_urls,
                            self->peer_url_count, address_url_resolves_alike)) {
        log_error("bootstrap failed",
                  LOG_STR("error", "this member's URLs in --initial-cluster "
                                   "differ from --initial-advertise-peer-urls"),
                  LOG_STR("name", self->name),
                  LOG_STR("initial-cluster", n->config->initial_cluster),
                  LOG_STR("initial-advertise-peer-urls", own->text),
                  LOG_STR("what-to-do", "use the same URLs in both flags"));
        return ERR_INVALID;
    }
    return 0;
}

bool boot_is_automatic(const struct node *n)
{
    return strcmp(n->config->initial_cluster_state, "auto") == 0 &&
           !n->config->force_new_cluster;
}

bool boot_is_joining(const struct node *n)
{
    return strcmp(n->config->initial_cluster_state, "existing") == 0;
}

static int boot_refuse_cluster(const char *text, const char *why)
{
    char *error =
        mem_printf("error setting up initial cluster: %s%s", text, why);
    log_error("bootstrap failed", LOG_STR("error", error));
    free(error);
    return ERR_INVALID;
}

int boot_discover(struct node *n)
{
    const struct config *c = n->config;
    if (c->discovery_v2[0]) {
        log_error("bootstrap failed",
                  LOG_STR("error", "--discovery requires the v2 API, which "
                                   "cofre does not support"),
                  LOG_STR("what-to-do",
                          "use --initial-cluster, --discovery-srv or "
                          "--discovery-endpoints instead"));
        return ERR_UNSUPPORTED;
    }
    NODE_EACH_FEATURE(f, n, find_members) {
        int err = f->is->find_members(f->state, n->config);
        if (err) {
            return err;
        }
    }
    if (c->peer_domain) {
        node_tls_for_discovered(n);
    }
    return 0;
}

/* Parses and checks --initial-cluster before anything is written, because the
 * log stores the members permanently. */
static int boot_read_initial_cluster(struct node *n,
                                     struct members *ret_members)
{
    struct config *c = n->config;
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    const char *text = NULL;
    int err = config_check_cluster(c, &why);
    if (err) {
        err = boot_refuse_cluster(buf_text(&why), "");
    } else if (members_parse(c->initial_cluster, c->initial_cluster_token,
                             ret_members, &text) != 0) {
        char *list = mem_printf("initial cluster %s ", c->initial_cluster);
        err = boot_refuse_cluster(list, text);
        free(list);
    } else if (boot_check_self(n, ret_members,
                               boot_find_self(n, ret_members)) != 0) {
        members_release(ret_members);
        err = ERR_INVALID;
    }
    buf_release(&why);
    return err;
}

static int boot_create_log_of(struct node *n, const struct members *ms,
                              struct boot_log *log)
{
    const bool has_store = access(n->paths.store, F_OK) == 0;
    if (!has_store && errno != ENOENT) {
        return boot_refuse("cannot check whether the store exists",
                           n->paths.store, strerror(errno));
    }
    if (has_store) {
        return boot_refuse(
            "the store exists, but its write-ahead log is missing",
            n->paths.wal,
            "check --wal-dir and put the log back, or start with an empty data "
            "directory");
    }
    const struct member *self = boot_find_self(n, ms);
    bool joins = boot_is_joining(n);
    int err = joins ? boot_join(n, ms, self) : boot_check_learners(n, 0);
    if (err == 0 && !joins) {
        n->id = self->id;
        n->cluster_id = ms->cluster_id;
        err = boot_check_lost(n, ms);
    }
    if (err == 0) {
        struct wal_config wc = boot_wal_config(n);
        struct wal_identity who = {n->id, n->cluster_id};
        err = wal_create(&wc, &who, &n->wal);
        if (err) {
            boot_refuse("cannot create the write-ahead log", n->paths.wal,
                        wal_error_text());
        }
    }
    if (err == 0 && !joins) {
        boot_first_entries(n->wal, ms, log);
    }
    return err;
}

int boot_create_log(struct node *n, const struct members *first_members,
                    struct boot_log *log)
{
    struct members ms;
    int err = boot_discover(n);
    err = err ? err : boot_read_initial_cluster(n, &ms);
    if (err) {
        return err;
    }
    log_info("Initialize and start etcd server",
             LOG_STR("data-dir", n->config->data_dir),
             LOG_STR("dir-type", "empty"));
    node_log_settings(n, false);
    err = boot_make_directories(n);
    if (err == 0) {
        err = boot_create_log_of(n, first_members->count ? first_members : &ms,
                                 log);
    }
    members_release(&ms);
    return err;
}

/* ---- a member with a log ---- */

int boot_refuse_first_start(const struct node *n)
{
    return boot_refuse("the first start of this member was interrupted",
                       n->paths.wal,
                       "start it with the same flags as before, or with "
                       "an empty data directory");
}

int boot_finish_first_start(struct node *n, struct boot_log *log)
{
    const struct config *c = n->config;
    struct members ms;
    const char *why = NULL;
    struct buf reason = BUF_INIT(CONFIG_WHY_MAX);
    int err = boot_discover(n);
    err = err ? err : config_check_cluster(n->config, &reason);
    buf_release(&reason);
    if (err == 0) {
        err = members_parse(c->initial_cluster, c->initial_cluster_token, &ms,
                            &why);
    }
    if (err == 0) {
        const struct member *self = members_find(&ms, n->id);
        err = self && ms.cluster_id == n->cluster_id ? 0 : ERR_MISMATCH;
        if (err == 0) {
            boot_first_entries(n->wal, &ms, log);
        }
        members_release(&ms);
    }
    return err == 0 || err == ERR_MISMATCH ? err : boot_refuse_first_start(n);
}

static int boot_wait_for_lock(struct node *n, const struct wal_config *config,
                              struct boot_log *log,
                              struct wal_identity *ret_who)
{
    struct wal_replay replay;
    boot_log_replay(log, &replay);
    int err = wal_open(config, &replay, ret_who, &n->wal);
    /* The previous process may have been killed a moment ago, and hold the lock
     * until the kernel has terminated it. */
    for (int i = 0; err == ERR_BUSY && i < LOCK_WAIT_MS; i += LOCK_POLL_MS) {
        if (i == 0) {
            log_warn(
                "the write-ahead log is in use by another process; waiting",
                LOG_STR("path", n->paths.wal));
        }
        usleep(LOCK_POLL_MS * 1000);
        err = wal_open(config, &replay, ret_who, &n->wal);
    }
    return err;
}

/* `snapshot restore` without --wal-dir makes a log inside the data directory. A
 * start with the old --wal-dir would apply the old log to the restored store.
 */
static int boot_check_restored_log(struct node *n)
{
    char *own = mem_printf("%s/wal", n->paths.member);
    char *text = mem_printf("%s and %s", own, n->paths.wal);
    int err = n->config->wal_dir[0] && n->state.restored_revision &&
                      !n->state.is_restore_compared && wal_exists(own) == 1
                  ? boot_refuse("the restored data has its own write-ahead "
                                "log, but --wal-dir contains an older one",
                                text,
                                "delete the older log and restore again with "
                                "--wal-dir, or start without --wal-dir")
                  : 0;
    free(own);
    free(text);
    return err;
}

int boot_open_log(struct node *n, struct boot_log *log)
{
    log_info("server has already been initialized",
             LOG_STR("data-dir", n->config->data_dir),
             LOG_STR("dir-type", "member"));
    node_log_settings(n, true);
    if (boot_check_restored_log(n) != 0) {
        return ERR_INVALID;
    }
    struct wal_config wc = boot_wal_config(n);
    struct wal_identity who = {0};
    int err = boot_wait_for_lock(n, &wc, log, &who);
    n->id = who.member_id;
    n->cluster_id = who.cluster_id;
    /* ERR_INVALID of wal_open() is not logged yet. */
    return err == ERR_INVALID ? boot_refuse("cannot open the write-ahead log",
                                            n->paths.wal, wal_error_text())
                              : err;
}

/* With little memory, a lagging follower receives a snapshot sooner. From
 * 512 MiB on, the reserve has room for all that the leader keeps for a
 * follower, and for the pending writes. */
static void boot_limit_log(struct raft_config *c)
{
    uint64_t eighth = machine_memory_bytes() / 8;
    uint64_t affordable = eighth > c->log_bytes_max ? eighth : c->log_bytes_max;
    if (affordable < c->log_bytes_waited_max) {
        c->log_bytes_waited_max = affordable;
    }
    /* The connection to a hung follower holds a copy of what is in flight. */
    if (eighth / 2 < c->inflight_bytes_max) {
        c->inflight_bytes_max = eighth / 2;
    }
    /* The array of entries is about three times as large as its contents, and
     * an entry's data has a header and is allocated on its own. */
    c->entry_overhead_bytes = 3 * sizeof(struct raft_entry) + 40;
    c->log_bytes_accepted_max = c->log_bytes_max + affordable;
    c->log_bytes_reserve =
        (eighth < c->log_bytes_waited_max ? eighth : c->log_bytes_waited_max) /
        2 * 3;
}

int boot_start_replica(struct node *n, struct boot_log *log,
                       boot_get_callbacks *get_callbacks)
{
    struct replica_config rc;
    struct replica_callbacks callbacks;
    boot_replica_config(n, node_random(), &rc);
    boot_limit_log(&rc.raft);
    get_callbacks(n, &callbacks);
    if (!n->repair.lacks_store) {
        node_measure_callbacks(n, &callbacks);
    }
    return boot_replica(n, log, &rc, &callbacks);
}

/* ---- etcd's data ---- */

static bool boot_has_file(const struct node *n, const char *suffix)
{
    char *path = mem_printf("%s%s", n->paths.member, suffix);
    bool exists = access(path, F_OK) == 0;
    free(path);
    return exists;
}

/* The last two cases remain if a crash interrupts a conversion. */
int boot_check_not_etcd(const struct node *n)
{
    bool is_etcd = boot_has_file(n, "/snap/db") ||
                   boot_has_file(n, "/cofre.new") ||
                   (boot_has_file(n, ".new") && !boot_has_file(n, ""));
    return is_etcd
               ? boot_refuse("this is an etcd data directory", n->paths.member,
                             "this build cannot convert it; start the default "
                             "build of cofre once to do so")
               : 0;
}
