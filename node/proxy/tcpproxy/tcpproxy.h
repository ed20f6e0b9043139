/*
 * `cofre gateway start`: a TCP forwarder in front of a cluster. It connects
 * each client to one endpoint, in turn, and copies bytes both ways without
 * reading them. An endpoint that cannot be dialled is left out until it can. It
 * is a program of its own with one loop thread.
 */
#ifndef TCPPROXY_TCPPROXY_H
#define TCPPROXY_TCPPROXY_H

#include <stdbool.h>

/* argv[0] is "gateway". Runs until it is told to stop, and returns the exit
 * status. It calls `step_down`, which drops privileges, once the flags are
 * read. */
int tcpproxy_main(int argc, char **argv,
                  void (*step_down)(const char *data_dir, const char *wal_dir,
                                    bool may_need_root));

#endif
