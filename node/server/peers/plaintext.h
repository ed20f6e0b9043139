/*
 * The way back from TLS between members. The member list keeps its https://
 * URLs until a leader changes them, so a member that was restarted without TLS
 * settings has to connect to them in plaintext. It does so only with
 * --peer-allow-plaintext, because the settings may be missing by mistake. A
 * member that has TLS ignores the flag. Loop thread.
 */
#ifndef SERVER_PLAINTEXT_H
#define SERVER_PLAINTEXT_H

#include <stdbool.h>

struct node;

/* Whether this member connects to https:// peer URLs without TLS. */
bool node_dials_plaintext(const struct node *n);

/* Whether this member advertises http://, and is listed with https://. */
bool node_lacks_peer_tls(const struct node *n);

#endif
