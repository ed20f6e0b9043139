/*
 * Decides when members communicate without TLS. The peer port gives full
 * access, so TLS is given up only with --peer-allow-plaintext: TLS settings may
 * be missing by mistake, and etcd ignores --initial-advertise-peer-urls after
 * the first start. The plaintext_*() functions are pure; neighbours/move.c acts
 * on them.
 */
#ifndef SERVER_PLAINTEXT_H
#define SERVER_PLAINTEXT_H

#include <stdbool.h>
#include <stdint.h>

struct config;
struct member;
struct members;
struct node;
struct plaintext_poll;
struct plaintext_rollback;
struct survey_view;

/* Whether one of the member's peer URLs is http://. */
bool plaintext_is_listed(const struct member *m);

/* Whether --listen-peer-urls has an http:// URL. */
bool plaintext_has_listener(const struct config *c);

/* Notices that an operator disables TLS one member at a time: the URL of a
 * member has changed from https:// to http://, and it is running with
 * --peer-allow-plaintext. Neither suffices alone. Older versions publish stale
 * URLs, and a member that has missed the switch to TLS may have the flag. */
void plaintext_watch_rollback(struct plaintext_rollback *r,
                              const struct survey_view *view);

/* Whether the https:// peer listeners of member `id` also accept plaintext.
 * They do while the member itself is listed with http://, because the others
 * then connect that way, and during a rollback. */
bool plaintext_is_accepted(const struct config *c, const struct members *ms,
                           uint64_t id, bool is_rollback);

/* A member with the peer URLs that `self` should be listed with: those that it
 * advertises, but with https:// where http:// would drop TLS. The caller
 * releases it. */
struct member plaintext_choose_urls(const struct config *c,
                                    const struct member *self);

/* Whether the member can change its URL to https://. Members that do not run
 * cannot keep the port open; they need a certificate when they return. */
bool plaintext_may_end(const struct plaintext_poll *poll);

/* Whether this member connects to https:// peer URLs without TLS. The member
 * list keeps such URLs until a leader changes them. */
bool node_dials_plaintext(const struct node *n);

/* Whether this member advertises http://, and is listed with https://. */
bool node_lacks_peer_tls(const struct node *n);

#endif
