/* main(): runs a member, or the proxy that the first argument names. */
#include <signal.h>
#include <string.h>

#include "base/program.h"
#include "base/table.h"
#include "net/net.h"
#include "proxy/proxy.h"
#include "server.h"
#include "server/start/restart.h"
#include "tcpproxy/tcpproxy.h"

int main(int argc, char **argv)
{
    struct config c;
    int status = 1;
    loop_end_at_signals(false);
    program_setup();
    table_seed(node_random());
    /* If the log goes to a pipe, its reader may end before the node does. */
    signal(SIGPIPE, SIG_IGN);
    /* As process 1 of a container, the node inherits the orphans of health
     * checks. Unlike SIG_IGN, this flag does not outlast exec. */
    sigaction(SIGCHLD, &(struct sigaction){.sa_flags = SA_NOCLDWAIT}, NULL);
    net_files_raise();
    if (argc > 1 && strcmp(argv[1], "grpc-proxy") == 0) {
        return proxy_main(argc - 1, argv + 1, server_step_down);
    }
    if (argc > 1 && strcmp(argv[1], "gateway") == 0) {
        return tcpproxy_main(argc - 1, argv + 1, server_step_down);
    }
    if (config_load(argc, argv, &c, &status) == CONFIG_RUN) {
        c.force_new_cluster &= !restart_was_forced();
        server_step_down(c.data_dir, c.wal_dir, config_may_need_root(&c));
        status = server_run(&c);
    }
    config_release(&c);
    return status;
}
