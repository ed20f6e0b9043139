/*
 * cofrectl init. The directory operator/ holds the state of a cluster, and each
 * run derives the hosts' directories from it. Files are replaced atomically, so
 * an interrupted run can be repeated. All functions exit the process on
 * failure.
 */
#ifndef CLIENT_CLI_INIT_H
#define CLIENT_CLI_INIT_H

#include "cert.h"

#define INIT_OPERATOR "operator"
/* Only the certificates of members contain this host name. */
#define INIT_MEMBER_NAME "cofre-member"

struct init {
    struct cli *x;
    struct arena *arena;
    const char *root;    /* an absolute path */
    struct pki_pair *ca; /* the one that signs */
};

/* ---- init_files.c ---- */
/* `owner` is a host, or INIT_OPERATOR. */
const char *init_path(const struct init *c, const char *owner,
                      const char *name);
bool init_has(const struct init *c, const char *owner, const char *name);
void init_make_directory(const char *path);
/* Moves a file or directory, if it exists, into the operator's directory. */
void init_retire(const struct init *c, const char *path);
/* The text is in the arena. */
struct slice init_read(const struct init *c, const char *owner,
                       const char *name);
/* The operator's file, with Unix line ends, and without a byte order mark or
 * final line breaks; "": it does not exist. */
char *init_read_text(const struct init *c, const char *name);
void init_write(const struct init *c, const char *owner, const char *name,
                struct slice bytes);
void init_printf(const struct init *c, const char *owner, const char *name,
                 const char *format, ...) __attribute__((format(printf, 4, 5)));

/* ---- init_settings.c ---- */
/* operator/settings.env, in a form that systemd and Compose read alike. Prints
 * warnings about likely mistakes. */
const char *init_read_settings(const struct init *c);

/* ---- init_certificates.c ---- */
/* Creates the CA or takes a step of its rotation, and sets c->ca. */
void init_open_ca(struct init *c, const char *rotation_step);
/* Adds the current state to trust.log. A host rejects a directory whose log
 * lacks the state that the host has installed. */
void init_log_trust(const struct init *c);
/* Creates or renews the certificate of a host, or root's for INIT_OPERATOR. */
void init_issue(const struct init *c, const char *owner);
/* Revokes every certificate that a host or the operator has ever had. */
void init_revoke(const struct init *c, const char *owner);

#endif
