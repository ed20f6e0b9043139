/* The node that cofre-start runs on this host, or in this container. */
#ifndef CLIENT_CLI_HOST_H
#define CLIENT_CLI_HOST_H

#include "cli/cli.h"

struct host_node {
    pid_t process;
    const char *data_dir;
    uint64_t id; /* the node's member ID */
};

/* Finds the node, but not its ID, and reduces --endpoints to the node's own. If
 * several run here, ETCD_DATA_DIR selects one. Exits the process if there is
 * none. */
void host_find_local(struct cli *x, struct host_node *ret);
/* The path of a file in the node's data directory. */
const char *host_path(struct cli *x, const struct host_node *h,
                      const char *name);
/* Writes a file that cofre-start or the node reads at its next start. It gets
 * the owner of the data directory, because a service does not run as root.
 * Exits the process on an error. */
void host_put(struct cli *x, const struct host_node *h, const char *name,
              struct slice text);

/* host_order.c */
/* The pods of a StatefulSet that is being reduced to `replicas`. */
struct host_order {
    const char *set; /* NULL: the node leaves immediately */
    int64_t replicas;
};
/* Whether the member remains after the reduction. */
bool host_stays(const Pb__Member *m, const struct host_order *o);
/* Exits the process with an error while a pod with a higher number is a member.
 * Removes this pod if it does not respond, because it cannot leave by itself.
 */
void host_wait_for_turn(struct cli *x, const struct host_node *h,
                        const Pb__MemberListResponse *all,
                        const struct host_order *o);

/* host_volume.c */
void host_run_data_dir(struct cli *x, int argc, char **argv);

/* host_recover.c */
void host_run_recover(struct cli *x, int argc, char **argv);

#endif
