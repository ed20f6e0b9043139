/*
 * Leftovers of a backup whose storing was interrupted: its checksum, which is
 * stored first, and parts of an upload, which are billed although no list of
 * files shows them. They are removed after a failure; an upload is also removed
 * after SIGHUP, SIGINT or SIGTERM. After a crash the next command that stores a
 * backup removes them.
 *
 * For an S3 repository a note in the scratch directory names the backup, and is
 * locked while the process that stores it runs. Leftovers without a note, such
 * as those of another host, are removed after a day.
 */
#ifndef CLIENT_BACKUP_LEFTOVERS_H
#define CLIENT_BACKUP_LEFTOVERS_H

#include "repository.h"

struct leftovers_note {
    struct repository *repository;
    const char *name; /* name of the backup */
    int fd;           /* -1: the note could not be created */
    char *path;
};

/* Removes the leftovers of earlier commands, and writes a note for `name`,
 * which must exist until leftovers_end(). */
void leftovers_begin(struct leftovers_note *n, struct repository *d,
                     const char *name);
/* Removes the note, and if the backup was not stored also its leftovers. */
void leftovers_end(struct leftovers_note *n, bool is_stored);

#endif
