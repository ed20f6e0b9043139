/* Shared declarations of the backup commands. */
#ifndef CLIENT_CLI_BACKUP_H
#define CLIENT_CLI_BACKUP_H

#include "backup/recovery.h"
#include "backup/scratch.h"
#include "cli/core/at.h"
#include "restore/restore.h"

#define BACKUP_IDENTITY_FLAG                                          \
    {                                                                 \
        "identity", PFLAG_LINES, "",                                  \
            "private key file for encrypted backups (- for standard " \
            "input); may be repeated"                                 \
    }

/* ---- backup_keys.c ---- */
extern const struct cli_command cli_backup_keygen;
/* The keys of --encrypt-to and of --identity; NULL: the flag is not given. They
 * exit the process if it is invalid. */
const struct age_keys *backup_recipients(struct cli *x);
const struct age_keys *backup_identities(struct cli *x);
/* Whether a file has the private key of backups, or one in PEM format. */
bool backup_has_private_key(const char *path, bool includes_pem);
/* Exits the process if a file that is about to be replaced has a private key,
 * or belongs to a directory of backups. */
void backup_protect_file(struct cli *x, const char *path);
/* Writes a private key to a new file, and returns the public key. */
const char *backup_generate_key(struct cli *x, const char *path);

/* ---- backup_open.c: these exit the process on failure ---- */
_Noreturn void backup_refuse(const struct buf *why);

/* An argument that says where backups are. */
struct backup_place {
    struct repository *repository; /* limited to the history that is named */
    struct repository_backup
        backup; /* the one that is named; else its name is "" */
};
/* `where` is a directory or s3://bucket/prefix. The name of a backup or of a
 * history may follow. */
void backup_place_open(struct cli *x, const char *where,
                       struct backup_place *ret);
/* The directory or URL in `where`, without such a name. */
const char *backup_directory_of(struct cli *x, const char *where);
/* Parses --at; an age becomes a time. */
struct at backup_read_at(const char *text);
/* True if `where` is a regular file. */
bool backup_is_file(const char *where);

/* A state that has been read. */
struct backup_state {
    struct recovery_point point;
    const char *text; /* for messages: its origin */
    const char *when; /* for messages: its revision and time */
    const char
        *where; /* names its history if there are several; else as given */
};
/* Writes a plain backup to the empty file `into`. `at` is the value of --at;
 * "": the last state. If the changes have no observation for
 * options.ret_hashed, it gets that of the full backup, if there is one. */
void backup_copy(struct cli *x, const char *where, const char *at,
                 struct recovery_options options, FILE *into,
                 struct backup_state *ret);
/* Returns a path at which this process can read the plain content of `file`:
 * the file itself, or a temporary one in `folder`. `file` may be a pipe, or "-"
 * for standard input. Exits if it is an archive. */
const char *backup_decode(struct cli *x, const char *file,
                          const char *directory);
/* Creates a temporary file without a name, which lasts until it is closed or
 * the process exits. */
void backup_open_unnamed(struct scratch_unnamed *u, const char *directory);

/* ---- backup_range.c ---- */
struct backup_range {
    const char *where, *at;  /* as in backup_copy(); `where` may be a file */
    struct slice first, end; /* as in a RangeRequest */
    bool (*visit)(void *ctx, const struct restore_key *key);
    void *ctx;
};
/* Visits the keys in order, and returns the revision of the state. If there are
 * several histories, `where` then names the one that was read. */
int64_t backup_read_range(struct cli *x, struct backup_range *r);

/* ---- backup_fetch.c ---- */
extern const struct cli_command cli_backup_fetch, cli_backup_prove,
    cli_host_restorable;

/* ---- backup_prove.c ---- */
struct backup_facts {
    int64_t revision, compact_revision;
    int64_t key_count;
    uint32_t hash;   /* HashKV at that revision */
    bool is_counted; /* false: only the hash was compared, because the node has
                        users and the flags name none who may read all keys */
    /* Why it was not compared with the cluster; NULL: it was. */
    const char *uncompared_reason;
};

/* Tests a backup: restores the snapshot at the absolute `path` into a temporary
 * directory, starts a node on it that only this user can reach, and compares
 * the node's content with the snapshot's, and that with `observed`. Stops the
 * node and removes the directory. ERR_CORRUPT: the content differs, or the node
 * cannot start. Any other error: the test could not be made. After an error
 * `why` has one line of text. */
int backup_prove(struct cli *x, const char *path,
                 const struct observation *observed, struct backup_facts *ret,
                 struct buf *why);

/* ---- backup_save.c ---- */
extern const struct cli_command cli_backup_save;

#endif
