/* How a host without data meets the others, with
 * --initial-cluster-state=auto. See formation/formation.h for the decisions. */
#ifndef SERVER_FORM_H
#define SERVER_FORM_H

#include "formation/formation.h"
#include "server/member/node.h"

/* With COFRE_RESTORE, a new cluster begins with a backup: the node executes
 * COFRE_RESTORE_PROGRAM with its own arguments, which restores it, and then
 * starts the node again. */
#define NODE_RESTORE "COFRE_RESTORE"
#define NODE_RESTORE_PROGRAM "COFRE_RESTORE_PROGRAM"

struct form {
    struct node *node;
    struct members expected; /* see struct formation */
    struct formation state;
    /* One for each expected host. */
    struct formation_report reports[MEMBERS_MAX];
    struct formation_report caller; /* see struct formation */
    struct member caller_host;      /* name and URLs of `caller` */
    /* The cluster that has removed this host, if no other host is expected. */
    struct members former;
};

/* form.c. The functions log their errors. */
/* Reads the settings into *f, which has only its `node`. */
int form_begin(struct form *f);
void form_end(struct form *f);
int form_listen(struct form *f);
void form_unlisten(struct node *n);
/* Runs the loop until each host has responded or failed. */
void form_collect(struct form *f);

/* form_change.c: changes the member list through the client URLs of the
 * members, as an operator does. This is for members that do not support
 * replacement_round(), and for new hosts. ETCDCTL_USER, ETCDCTL_CACERT and
 * their kin have the credentials. */
/* Adds this host as a learner. *ret_all: the members with the new one. Errors:
 * `why` has the reason. */
int form_add_member(struct node *n, const struct members *to, bool is_standby,
                    uint64_t *ret_id, struct members *ret_all, struct buf *why);
int form_remove_member(struct node *n, const struct members *to, uint64_t id,
                       struct buf *why);

#endif
