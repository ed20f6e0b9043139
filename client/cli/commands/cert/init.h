/*
 * The directories of `init` and `cluster`. operator/ holds the state of a
 * cluster, and each run derives the hosts' directories from it. Files are
 * replaced atomically, so an interrupted run can be repeated. All functions
 * exit the process on failure.
 */
#ifndef CLIENT_CLI_INIT_H
#define CLIENT_CLI_INIT_H

#include "cert.h"
#include "replica/replica.h"

#define INIT_OPERATOR "operator"
/* Only the certificates of members contain this host name. */
#define INIT_MEMBER_NAME "cofre-member"
#define INIT_LOCAL_BACKUPS "/var/lib/cofre/backups"
/* Files in operator/. */
#define INIT_HASHED_USERS "users.hashed"
#define INIT_MANAGED "managed" /* a cluster.yaml describes the directory */

enum { INIT_RENEW_WITHIN_S = 180 * 24 * 3600 };

struct init_hosts {
    const char *list[MEMBERS_MAX];
    size_t count;
};

/* operator/hosts lists both sites, and operator/standbys the second one. */
struct init_sites {
    struct init_hosts all, main, standbys;
};

struct init_names {
    const char **list;
    size_t count;
};

/* What cluster.yaml adds. */
struct init_declared {
    const char *version;
    const char *users_path; /* NULL: operator/users.yaml */
    const char *variables;  /* they override settings.env */
    struct init_names names, clients;
};

struct init {
    struct cli *x;
    struct arena *arena;
    const char *root;        /* an absolute path */
    struct pki_pair *ca;     /* the one that signs */
    struct pki_pair *own_ca; /* becomes the next CA; NULL: one is created */
    const struct init_declared *declared; /* NULL: the command is `init` */
    bool is_dry;      /* `root` is a copy that will be deleted */
    bool is_repeated; /* the warnings have been printed */
};

/* ---- init_hosts.c ---- */
bool init_is_host(const char *host);
/* h->count: it is not in the list. */
size_t init_find_host(const struct init_hosts *h, const char *host);
bool init_has_host(const struct init_hosts *h, const char *host);
/* Adds the hosts in a text with separators, unless they are in the list. */
void init_add_hosts(struct arena *a, struct init_hosts *h, const char *text);
const char *init_join_hosts(struct arena *a, const struct init_hosts *h,
                            const char *separator, bool as_urls);
bool init_has_name(const struct init_names *names, const char *name);
/* Skips empty lines. */
struct init_names init_split_lines(struct arena *a, const char *text);

/* ---- init_directory.c ---- */
/* Whether backups can be sent there, and a settings file can hold the text. */
bool init_is_destination(const char *text);
/* Creates the cluster's ID, root's password, the backup key and the settings.
 */
void init_create_missing(const struct init *c);
/* Revokes `removed`, and writes all directories. With `init`, a `backup_to` of
 * "" keeps the destination. */
void init_write_all(struct init *c, const struct init_sites *s,
                    const struct init_hosts *removed, const char *backup_to,
                    const char *rotation_step);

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
/* SHA-256, as sha256sum prints it. */
const char *init_digest(struct arena *a, struct slice bytes);

/* ---- init_settings.c ---- */
/* operator/settings.env, in a form that systemd and Compose read alike. Prints
 * warnings about likely mistakes. */
const char *init_read_settings(const struct init *c);

/* ---- init_certificates.c ---- */
/* Creates the CA or takes a step of its rotation, and sets c->ca. */
void init_open_ca(struct init *c, const char *rotation_step);
/* Reads --ca and --ca-key; NULL: they are not given. */
struct pki_pair *init_read_own_ca(struct cli *x);
/* Exits unless c->own_ca, if there is one, can certify these hosts. */
void init_try_own_ca(const struct init *c, const struct init_hosts *hosts,
                     struct init_names names);
/* Whether this was the last step of a rotation. */
bool init_has_taken_step(const struct init *c, const char *rotation_step);
/* Adds the current state to trust.log. A host rejects a directory whose log
 * lacks the state that the host has installed. `digest` describes the rest of
 * the state, or is NULL. */
void init_log_trust(const struct init *c, const char *digest);
/* Creates or renews the certificate of a host, or root's for INIT_OPERATOR. */
void init_issue(const struct init *c, const char *owner);
/* Revokes every certificate that a host or the operator has ever had. */
void init_revoke(const struct init *c, const char *owner);
/* The names in a host's certificate that the operator has added. */
struct init_names init_extra_names(const struct init *c, const char *host);

struct init_identity {
    const char *label;      /* for messages */
    const char *cert, *key; /* relative to the root */
    const char *issued;     /* the operator's file with all its certificates */
};
/* Returns whether a certificate was due. `is_forced`: its names have changed.
 */
bool init_issue_identity(const struct init *c, const struct init_identity *who,
                         struct pki_request r, bool is_forced);
void init_revoke_identity(const struct init *c,
                          const struct init_identity *who);

/* ---- init_clients.c ---- */
/* Issues the certificates of the declared clients, and revokes those of former
 * ones. */
void init_issue_clients(const struct init *c);
/* Keeps a copy of a client's certificate if --ca is in an operator's directory.
 */
void init_note_client(struct cli *x, const char *path, bool is_renewal);
typedef void init_visitor(void *ctx, const char *label,
                          const struct pki_pair *p);
/* Visits the certificates that are in use, except those of the hosts. */
void init_each_certificate(const struct init *c, init_visitor *visit,
                           void *ctx);
void init_warn_of_expiry(const struct init *c);

#endif
