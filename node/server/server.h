/*
 * The composition root: the only module that uses both the pure modules and
 * those that do I/O. It creates all modules, connects them by callbacks, starts
 * and stops them.
 */
#ifndef SERVER_SERVER_H
#define SERVER_SERVER_H

#include "base/version.h"
#include "config/config.h"

/* Runs a member until a signal, its removal from the cluster or an error stops
 * it. Returns the exit status. */
int server_run(struct config *c);

/* features.c: adds the flags of all features to the configuration. Call it
 * once, before config_load(). */
void server_add_features(void);
/* If argv[1] is the command of a feature, runs it and returns true. */
bool server_run_command(int argc, char **argv, int *ret_status);

#endif
