/* The actions of a host without data, with --initial-cluster-state=auto. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "internal.h"
#include "server/member/state.h"
#include "server/process/restart.h"
#include "server/start/form.h"

enum {
    PAUSE_MS = 500,
    /* The wait can last for days, so the pause becomes longer. */
    PAUSE_LONG_MS = 2000,
    ROUNDS_SHORT = 100,
    WHY_MAX = 64 << 10,
};

struct execute_form {
    struct form hosts;
    /* Requests to the member whose volume this host has lost; NULL: none. */
    struct replace_attempt *replacing;
    char *replacing_list; /* JSON of the members that get them */
    bool has_asked;       /* the request to be added was logged */
    char *logged;         /* the last reason for waiting */
};

static int form_choose_volume(struct execute_form *f)
{
    struct node *n = f->hosts.node;
    /* Other parts of the state may be of data that an operator has deleted. The
     * bootstrap members of another list of hosts would give two clusters one
     * history. */
    if (n->state.phase != LIFECYCLE_REQUESTED) {
        const struct lifecycle old = n->state;
        n->state = (struct lifecycle){
            .volume = old.volume, .cluster_id = f->hosts.expected.cluster_id};
        if (old.cluster_id == 0 ||
            old.cluster_id == f->hosts.expected.cluster_id) {
            n->state.bootstrap_members = old.bootstrap_members;
        }
    }
    n->state.volume = n->state.volume ? n->state.volume : node_random();
    f->hosts.state.bootstrap_members = n->state.bootstrap_members;
    f->hosts.state.volume = n->state.volume;
    return node_state_save(n);
}

int execute_ask_hosts(struct node *n, struct execute_start *s)
{
    struct execute_form *f = s->form;
    if (f) {
        boot_pause(n, f->hosts.state.rounds < ROUNDS_SHORT ? PAUSE_MS
                                                           : PAUSE_LONG_MS);
    } else {
        f = s->form = mem_zalloc(sizeof *f);
        f->hosts.node = n;
        int err = form_begin(&f->hosts);
        err = err ? err : form_choose_volume(f);
        err = err ? err : form_listen(&f->hosts);
        if (err) {
            return err;
        }
    }
    form_collect(&f->hosts);
    s->facts.formation = &f->hosts.state;
    s->facts.reports = f->hosts.reports;
    s->facts.now_ms = loop_clock_ms(n->loop);
    return 0;
}

void execute_end_form(struct node *n, struct execute_start *s)
{
    struct execute_form *f = s->form;
    if (f) {
        if (n->peers) {
            form_unlisten(n);
        }
        form_end(&f->hosts);
        replacement_end(f->replacing);
        free(f->replacing_list);
        free(f->logged);
        free(f);
    }
    s->form = NULL;
}

/* Logs why this host waits, once for each reason. Takes over `why`. */
static void form_log(struct execute_form *f, char *why)
{
    if (text_replace(&f->logged, why)) {
        log_warn(why);
    }
}

static int form_add(struct execute_form *f,
                    const struct formation_report *cluster, bool is_standby)
{
    struct node *n = f->hosts.node;
    struct buf why = BUF_INIT(WHY_MAX);
    struct members all;
    uint64_t id;
    if (!f->has_asked) {
        f->has_asked = true;
        log_info(is_standby
                     ? "asking the cluster to add this host as a standby"
                     : "asking the cluster to add this host as a learner",
                 LOG_ID("cluster-id", cluster->members.cluster_id));
    }
    int err =
        form_add_member(n, &cluster->members, is_standby, &id, &all, &why);
    if (err == 0) {
        n->state.history = cluster->lineage.history;
        n->state.is_promoted = true;
        err = boot_make_directories(n);
        err = err ? err : replacement_note_added(n, &all, id);
        members_release(&all);
    } else {
        form_log(f, mem_printf("the cluster did not add this host: %s",
                               buf_text(&why)));
        err = 0;
    }
    buf_release(&why);
    return err;
}

static int form_replace(struct execute_form *f,
                        const struct formation_decision *d)
{
    struct node *n = f->hosts.node;
    const struct members *ms = &d->cluster->members;
    struct buf list = BUF_INIT(WHY_MAX * MEMBERS_MAX);
    members_to_json(ms, &list);
    /* The requests go to the URLs in the list, which may change in the
     * meantime. */
    if (text_replace(&f->replacing_list, buf_detach_text(&list)) ||
        f->replacing == NULL) {
        int err = boot_make_directories(n);
        err = err ? err : replacement_write_members(n, ms);
        if (err) {
            return err;
        }
        n->id = d->old->id;
        n->cluster_id = ms->cluster_id;
        n->state.history = d->cluster->lineage.history;
        log_warn("data directory is empty; asking the cluster to replace this "
                 "member",
                 LOG_ID("lost-member-id", n->id),
                 LOG_ID("cluster-id", n->cluster_id));
        replacement_end(f->replacing);
        f->replacing = replacement_begin(
            n,
            "data directory is empty; this member is waiting to be replaced");
    }
    struct buf why = BUF_INIT(WHY_MAX);
    enum replace_result result =
        f->replacing ? replacement_round(f->replacing) : NOT_SUPPORTED;
    if (result == NOT_SUPPORTED &&
        form_remove_member(n, ms, d->old->id, &why) != 0) {
        form_log(f, mem_printf("the cluster did not remove the lost member: %s",
                               buf_text(&why)));
    }
    buf_release(&why);
    /* After a removal the next round adds this host. */
    return result == NOT_STORED ? ERR_IO : 0;
}

int boot_check_no_restore(void)
{
    const char *backup = getenv(NODE_RESTORE);
    const char *setting = backup && backup[0]
                              ? NODE_RESTORE
                              : getenv("COFRE_UNSUPPORTED_RESTORE");
    if (setting == NULL) {
        return 0;
    }
    log_error("this node has no data, and cannot restore the backup that a "
              "setting asks for",
              LOG_STR("setting", setting),
              LOG_STR("what-to-do",
                      "remove the setting, or run cofre-start with "
                      "COFRE_RESTORE=FILE and without a configuration file"));
    return ERR_INVALID;
}

static int form_bootstrap(struct node *n, struct execute_start *s,
                          const struct formation_decision *d)
{
    /* The report of a bootstrap member that has started; NULL: none has. */
    const struct formation_report *cluster = d->cluster;
    if (cluster == NULL && boot_check_no_restore() != 0) {
        return ERR_INVALID;
    }
    for (uint32_t i = 0; d->first_members && i < d->first_members->count; i++) {
        members_put(&s->first_members, &d->first_members->list[i]);
        s->first_members.cluster_id = d->first_members->cluster_id;
    }
    log_info(cluster ? "starting as one of the initial members"
                     : "bootstrapping a new cluster",
             LOG_STR("initial-cluster", n->config->initial_cluster));
    n->state.history = cluster
                           ? cluster->lineage.history
                           : (struct history){history_id_of_bootstrap_members(
                                 &n->state.bootstrap_members)};
    n->state.is_promoted = false;
    s->facts.is_bootstrap_member = true;
    int err = boot_make_directories(n);
    return err ? err : node_state_enter(n, LIFECYCLE_NORMAL);
}

/* The program that reads or restores the backup then starts the node again. */
static int form_restore(struct execute_form *f)
{
    struct node *n = f->hosts.node;
    const char *program = getenv(NODE_RESTORE_PROGRAM);
    form_unlisten(n);
    if (program && access(program, X_OK) == 0) {
        log_flush(LOG_FLUSH_MS);
        restart_as(program);
    }
    log_error("cannot restore the backup",
              LOG_STR("error", "start this node with cofre-start"),
              LOG_STR("backup", getenv(NODE_RESTORE)));
    return ERR_INVALID;
}

/* Turns a decision to join into a wait if the store exceeds the quota. */
static void form_check_quota(struct execute_form *f,
                             struct formation_decision *d)
{
    if (d->action != FORMATION_ADD && d->action != FORMATION_ADD_STANDBY &&
        d->action != FORMATION_REPLACE) {
        return;
    }
    const struct member *host =
        d->cluster == &f->hosts.caller
            ? &f->hosts.caller_host
            : &f->hosts.expected.list[d->cluster - f->hosts.reports];
    if (!boot_fits_quota(f->hosts.node, host->peer_urls[0], &d->why)) {
        d->action = FORMATION_WAIT;
    }
}

static int form_act(struct node *n, struct execute_start *s,
                    const struct formation_decision *d)
{
    switch (d->action) {
    case FORMATION_WAIT:
        break;
    case FORMATION_BOOTSTRAP:
        return form_bootstrap(n, s, d);
    case FORMATION_READ_BACKUPS:
    case FORMATION_RESTORE:
        return form_restore(s->form);
    case FORMATION_ADD:
    case FORMATION_ADD_STANDBY:
        return form_add(s->form, d->cluster,
                        d->action == FORMATION_ADD_STANDBY);
    case FORMATION_REPLACE:
        return form_replace(s->form, d);
    }
    return 0;
}

int execute_form(struct node *n, struct execute_start *s,
                 struct formation_decision *d)
{
    const struct formation_volumes *chosen =
        &s->facts.formation->bootstrap_members;
    int err = 0;
    s->facts.reports = NULL;
    if (memcmp(chosen, &n->state.bootstrap_members, sizeof *chosen) != 0) {
        n->state.bootstrap_members = *chosen;
        err = node_state_save(n);
    }
    form_check_quota(s->form, d);
    if (d->why.size) {
        form_log(s->form, mem_strdup(buf_text(&d->why)));
    }
    err = err ? err : form_act(n, s, d);
    buf_release(&d->why);
    return err;
}

/* With its data this host is a member. If it loses log and store, it must not
 * be one of the bootstrap members again. */
int boot_leave_bootstrap_members(struct node *n)
{
    struct lifecycle *s = &n->state;
    bool needs_volume = s->volume == 0;
    for (uint32_t i = 0; i < s->bootstrap_members.count; i++) {
        needs_volume |= s->bootstrap_members.list[i] == s->volume;
    }
    if (!needs_volume) {
        return 0;
    }
    s->volume = node_random();
    return node_state_save(n);
}
