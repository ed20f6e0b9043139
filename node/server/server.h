/*
 * The composition root: the only module that uses both the pure modules and
 * those that do I/O. It creates all modules, connects them by callbacks, starts
 * and stops them.
 */
#ifndef SERVER_SERVER_H
#define SERVER_SERVER_H

#include "base/version.h"
#include "config/config.h"

/* Runs a member until a signal, its removal from the cluster or an error ends
 * it. Returns the exit status. */
int server_run(struct config *c);

/* user.c: started as root, changes the process to the user that COFRE_USER
 * names, and gives that user the two folders (either may be NULL).
 * With `may_need_root` it keeps root's access to files and to ports below 1024.
 * Call it before any thread starts. */
void server_step_down(const char *data_dir, const char *wal_dir,
                      bool may_need_root);

/* random.c: never returns 0. */
uint64_t node_random(void);

#endif
