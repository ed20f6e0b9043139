/* The node that cofre-start runs on this host, or in this container. */
#ifndef CLIENT_CLI_HOST_H
#define CLIENT_CLI_HOST_H

#include "cli/cli.h"
#include "member/member.h"

struct host_node {
    pid_t process;
    const char *data_dir;
};

/* Finds the node. If several run here, ETCD_DATA_DIR selects one. Exits the
 * process if there is none. */
void host_find_process(struct cli *x, struct host_node *ret);
/* Reduces --endpoints to the node's own, or exits the process. */
void host_find_endpoint(struct cli *x, const struct host_node *h);
/* The path of a file in the node's data directory. */
const char *host_path(struct cli *x, const struct host_node *h,
                      const char *name);
/* Writes a file that cofre-start or the node reads at its next start. It gets
 * the owner of the data directory, because a service does not run as root.
 * Exits the process on an error. */
void host_put(struct cli *x, const struct host_node *h, const char *name,
              struct slice text);

/* Sends a request to the node, and returns an exit status: 0 if it is granted,
 * CLI_EXIT_ERROR if it is refused, and another one without a response. Always
 * sets *ret_text, to the response or the error. */
int host_ask(struct cli *x, const struct host_node *h,
             struct member_request *rq, const char **ret_text);

/* host_leave.c */
void host_run_leave(struct cli *x, int argc, char **argv);

/* host_volume.c */
void host_run_data_dir(struct cli *x, int argc, char **argv);

/* host_recover.c */
void host_run_recover(struct cli *x, int argc, char **argv);

#endif
