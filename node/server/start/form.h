/* Private to form*.c: the start of a host without data, with
 * --initial-cluster-state=auto. See formation/formation.h for the decisions. */
#ifndef SERVER_FORM_H
#define SERVER_FORM_H

#include "formation/formation.h"
#include "server/repair/replace.h"

struct form {
    struct node *node;
    struct members expected;       /* see struct formation */
    struct members *first_members; /* see boot_form() */
    struct formation state;
    /* One for each expected host. */
    struct formation_report reports[MEMBERS_MAX];
    struct formation_report caller; /* see struct formation */
    struct member caller_host;      /* name and URLs of `caller` */
    /* The cluster that has removed this host, if no other host is expected. */
    struct members former;
    /* Requests to the member whose volume this host has lost; NULL: none. */
    struct replace_attempt *replacing;
    char *replacing_list; /* JSON of the members that get them */
    bool has_asked;       /* the request to be added was logged */
    char *logged;         /* the last reason for waiting */
};

/* form_change.c: changes the member list through the client URLs of the
 * members, as an operator does. This is for members that do not support
 * boot_replace_round(), and for new hosts. ETCDCTL_USER, ETCDCTL_CACERT and
 * their kin have the credentials. */
/* Adds this host as a learner. *ret_all: the members with the new one. Errors:
 * `why` has the reason. */
int form_add_member(struct node *n, const struct members *to, bool is_standby,
                    uint64_t *ret_id, struct members *ret_all, struct buf *why);
int form_remove_member(struct node *n, const struct members *to, uint64_t id,
                       struct buf *why);

#endif
