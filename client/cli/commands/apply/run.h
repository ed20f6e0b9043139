/*
 * One run of a `cluster` command. README.md describes how the parts fit
 * together. All functions exit the process on failure.
 */
#ifndef CLIENT_CLI_APPLY_RUN_H
#define CLIENT_CLI_APPLY_RUN_H

#include "plan.h"
#include "remote.h"
#include "spec.h"

#define RUN_FILE_FLAG                                  \
    {                                                  \
        "file", PFLAG_STRING, "cluster.yaml",          \
            "the file that describes the cluster", 'f' \
    }
#define RUN_CA_FLAGS                                         \
    {"ca", PFLAG_STRING, "",                                 \
     "use this CA or intermediate instead of creating one"}, \
    {                                                        \
        "ca-key", PFLAG_STRING, "",                          \
            "the key of --ca (default: ca.key next to it)"   \
    }

#define RUN_WAIT_FLAG                                         \
    {                                                         \
        "wait", PFLAG_DURATION, "10m",                        \
            "give up if a step cannot be taken for this long" \
    }

/* Files in operator/. */
#define RUN_EXISTED "existed"     /* a host has had data */
#define RUN_RESTORING "restoring" /* a restore has not ended; see restore.c */

/* What a run knows about view.hosts[i], besides what the planner needs. */
struct run_host {
    const char *name;
    struct remote remote;
    /* What this run has done. */
    bool has_job_started, has_program_sent;
    unsigned launches, updates;
    /* From the last observation. */
    const char *report; /* lines of NAME=VALUE */
    const char *member_id;
    bool lacks_program;
};

/* What one member says about the whole cluster. */
struct run_health {
    const char *summary;  /* NULL: no member has responded */
    const char *findings; /* those that need action, as lines */
    const char *problem;  /* the first that makes it unhealthy; NULL: none */
    const char *backup_error; /* NULL: none */
    int64_t backup_age_s;     /* -1: no backup is known */
    int64_t job_worked_ms, job_failed_ms;
    const char *user_changes; /* as lines */
};

struct run_restore {
    enum {
        RESTORE_NONE,
        RESTORE_CLEARING,
        RESTORE_STARTING,
        RESTORE_DONE
    } phase;
    const char *from, *at, *identity;
};

static inline bool run_is_restoring(const struct run_restore *restore)
{
    return restore->phase == RESTORE_CLEARING ||
           restore->phase == RESTORE_STARTING;
}

struct run {
    struct cli *x;
    struct arena *arena;
    const char *file;
    struct spec spec;
    const char *directory; /* the operator's; dir.root is a copy in a dry run */
    struct init dir;
    char *copy;             /* NULL: this is no dry run */
    bool forbids_bootstrap; /* in the hosts' directories */
    struct run_restore restore;
    /* An earlier users file has declared them, and this one does not. */
    struct init_names dropped_users;
    struct run_host hosts[MEMBERS_MAX];
    struct plan_view view;
    struct run_health health;
    struct run_host *serving; /* one that does; NULL: none */
    struct arena round;       /* holds the last observation */
};

enum run_mode { RUN_READS, RUN_CHANGES };

/* ---- render.c: the operator's machine ---- */
/* Reads the file, locks or copies the directory, and lists the hosts. */
struct run *run_begin(struct cli *x, enum run_mode mode);
void run_end(struct run *r);
/* Resolves a path in the file. */
const char *run_path(struct run *r, const char *path);
/* Writes the hosts' directories. `rotation_step` may be "". */
void run_render(struct run *r, const char *rotation_step);
void run_forget_dropped_users(struct run *r);

/* ---- observe.c ---- */
void run_open(struct run *r, struct run_host *h);
/* Opens all sessions, and locks the hosts unless this is a dry run. */
void run_connect(struct run *r);
void run_observe(struct run *r);
/* Updates only r->health. False: the cluster is no longer healthy. */
bool run_observe_health(struct run *r);
/* Observes one host, and returns whether its node is running. */
bool run_observe_node(struct run *r, struct run_host *h);
/* A value of the host's last report; "": it has none. */
const char *run_value(struct run *r, const struct run_host *h,
                      const char *name);
/* Escapes the control characters of a text from a host. */
const char *run_printable(struct run *r, const char *text);
/* The output of the host's last request, escaped. */
const char *run_output(struct run *r, struct run_host *h);

/* ---- steps.c ---- */
/* Those that are not settings, terminated by NULL. */
extern const char *const run_installed_files[];
const char *run_describe(struct run *r, const struct plan_step *s);
/* Exits if a host needs a package that this machine lacks. */
void run_check_packages(struct run *r);
/* Sends a host all of its files. */
bool run_stage(struct run *r, struct run_host *h);
/* Makes cofrectl available on a host, without disturbing its node. */
bool run_provide_program(struct run *r, struct run_host *h);
/* Returns NULL, or why the step cannot be taken yet. */
const char *run_take(struct run *r, const struct plan_step *s);
/* Runs cofre-recover on the first voter that accepts it, and prints its
 * output. Returns NULL, or the hosts' refusals. */
const char *run_recover(struct run *r, bool is_confirmed);

/* ---- converge.c ---- */
/* Makes the plan for the last observation, and exits if it is a refusal. */
void run_plan(struct run *r, struct plan *ret);
void run_print_plan(struct run *r, const struct plan *p);
/* Takes steps until none remains, and verifies the cluster and its backups. */
void run_converge(struct run *r);
/* The hosts that cannot be reached, with the reasons; "": none. */
const char *run_unreachable(struct run *r);

/* ---- restore.c ---- */
void run_load_restore(struct run *r);
/* Ends the restore's settings once the voters serve. True: it has done so. */
bool run_advance_restore(struct run *r);
void run_end_restore(struct run *r);

/* ---- the commands ---- */
extern const struct cli_command cli_cluster_init, cli_cluster_restore,
    cli_cluster_status, cli_cluster_logs;

#endif
