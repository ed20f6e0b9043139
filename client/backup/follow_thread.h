/* Runs follow.h in a thread, so that a long full backup does not delay the
 * changes. Prints its progress and its failures. */
#ifndef CLIENT_BACKUP_FOLLOW_THREAD_H
#define CLIENT_BACKUP_FOLLOW_THREAD_H

#include "save.h"

struct follow_thread;

/* Starts the threads of the follower, its housekeeping and its observer, which
 * own the two handles of the repository and the sources. NULL: errno has the
 * reason. */
struct follow_thread *follow_thread_start(struct repository *d,
                                          struct repository *kept,
                                          struct source *s,
                                          struct source *observed);
bool follow_thread_needs_backup(struct follow_thread *t);
/* Sleeps for `seconds`, or until a full backup is needed. */
void follow_thread_pause(struct follow_thread *t, int64_t seconds);
/* To be called after each full backup. */
void follow_thread_on_backup(struct follow_thread *t,
                             const struct save_result *r);

#endif
