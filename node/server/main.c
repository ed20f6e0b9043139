/* main(): runs a member, or the command that the first argument names. */
#include <signal.h>
#include <string.h>

#include "base/program.h"
#include "base/table.h"
#include "features/feature.h"
#include "net/net.h"
#include "peer/peer.h"
#include "server.h"
#include "server/lifecycle/executor.h"
#include "server/process/restart.h"

int main(int argc, char **argv)
{
    struct config c;
    int status = 1;
    loop_end_at_signals(false);
    program_setup();
    table_seed(node_random());
    /* If the log goes to a pipe, its reader may exit before the node does. */
    signal(SIGPIPE, SIG_IGN);
    /* As process 1 of a container, the node inherits the orphans of health
     * checks. Unlike SIG_IGN, this flag does not outlast exec. */
    sigaction(SIGCHLD, &(struct sigaction){.sa_flags = SA_NOCLDWAIT}, NULL);
    net_files_raise();
    /* For cofre-start: --inherit DATA-DIR OTHER-DATA-DIR [--dry-run] */
    if (argc >= 4 && strcmp(argv[1], "--inherit") == 0) {
        return node_inherit(argv[2], argv[3], argc > 4) != 0;
    }
    if (server_run_command(argc, argv, &status)) {
        return status;
    }
    restart_keep_arguments(argc, argv);
    server_add_features();
    if (config_load(argc, argv, &c, &status) == CONFIG_RUN) {
        c.force_new_cluster &= !restart_was_forced();
        process_drop_privileges(c.data_dir, c.wal_dir,
                                config_may_need_root(&c));
        peer_set_source(config_peer_source(&c));
        status = server_run(&c);
    }
    config_release(&c);
    return status;
}
