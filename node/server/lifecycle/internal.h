/* Private to lifecycle/. Functions that return a number log their error. */
#ifndef SERVER_LIFECYCLE_INTERNAL_H
#define SERVER_LIFECYCLE_INTERNAL_H

#include "executor.h"

/* ---- execute.c ---- */
/* From now on, a start that waits serves cofre-recover --join. */
void execute_listen(struct node *n);

/* ---- execute_start.c ---- */
struct execute_start {
    struct member_start facts;
    struct boot_log log;
    struct execute_form *form; /* NULL, unless it has no data */
    /* Empty, unless the cluster has begun with a list other than
     * --initial-cluster. */
    struct members first_members;
    bool had_log; /* the log was not created by MEMBER_CREATE_LOG */
};
_Noreturn void execute_start_again(void);

/* ---- execute_form.c ---- */
int execute_ask_hosts(struct node *n, struct execute_start *s);
int execute_form(struct node *n, struct execute_start *s,
                 struct formation_decision *d);
void execute_end_form(struct node *n, struct execute_start *s);
/* Before a bootstrap: an empty cluster must not pass for a restored one. The
 * kit's scripts name in COFRE_UNSUPPORTED_RESTORE a variable with which another
 * image would restore. */
int boot_check_no_restore(void);
/* For a host that has data: gives it a volume that is not a bootstrap member.
 */
int boot_leave_bootstrap_members(struct node *n);

/* ---- execute_replace.c ---- */
/* Writes paths.member_list, the members that get requests. Logs the error. */
int replacement_write_members(const struct node *n, const struct members *ms);
/* The cluster, whose members are now `ms`, has added this host as member `id`:
 * enters LIFECYCLE_ADDED. Logs the error. */
int replacement_note_added(struct node *n, const struct members *ms,
                           uint64_t id);
enum replace_result {
    REPLACED,      /* the phase is LIFECYCLE_ADDED */
    REMOVED,       /* the cluster has removed the member before */
    NOT_SUPPORTED, /* all members run etcd or old versions */
    NOT_STORED,    /* the state file cannot be written; logged */
    RETRY,
};
/* Requests to replace member n->id, whose log is damaged or lost. NULL: no
 * other member is known. `waiting` is a static text for the log. */
struct replace_attempt;
struct replace_attempt *replacement_begin(struct node *n, const char *waiting);
/* Sends one request to each member, until one has made the replacement. */
enum replace_result replacement_round(struct replace_attempt *a);
void replacement_end(struct replace_attempt *a); /* NULL is fine */

/* The log is damaged: sends requests until another member has replaced this
 * one, and logs why it waits. ERR_NOT_FOUND: no member could do so. */
int execute_replace(struct node *n, const char *damage);

/* Moves the old log and store aside, and creates the log of the added member.
 * Logs the error. */
int execute_begin_log(struct node *n);

/* ---- execute_force.c ---- */
/* Appends entries that remove the other members and make this one a voter, as
 * the beginning of a new history. */
int execute_begin_history(struct node *n, struct boot_log *log);

/* ---- execute_store.c ---- */
int execute_check_store(struct node *n, bool had_log,
                        const struct boot_log *log, struct member_start *f);
/* At a start: MEMBER_REBUILD_STORE, MEMBER_REQUEST_STORE or
 * MEMBER_PUT_STORE_BACK. */
void execute_without_store(struct node *n, enum member_action action,
                           struct boot_log *log);
int execute_open_store(struct node *n, bool had_log, struct boot_log *log);
/* Sets `store` and `can_rebuild` of a view that has `has_flushed`. */
void execute_view_store(const struct node *n, struct member_view *v);
void execute_set_store_aside(struct node *n);
void execute_restart_with_damaged(struct node *n);
void execute_finish_repair(struct node *n);

/* ---- execute_fault.c ---- */
void execute_catch_faults(const struct node *n);

#endif
