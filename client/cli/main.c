/* main() has its own file, because tests link the others with their own main().
 */
#include <unistd.h>

#include "base/log.h"
#include "base/program.h"
#include "cli.h"

/* Selects the commands by the program's name: etcdctl and etcdutl are emulated.
 */
static void main_choose_program(struct cli *x, const char *name)
{
    static const char *const names[] = {"etcdctl", "etcdutl"};
    x->program = "cofrectl";
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (name && strcmp(name, names[i]) == 0) {
            x->program = names[i];
        }
    }
    bool offline = strcmp(x->program, "etcdutl") == 0;
    if (offline) {
        x->root = &cli_utl_root;
        x->global = cli_utl_flags;
        log_setup(LOG_LEVEL_INFO, LOG_CONSOLE, STDERR_FILENO);
    } else if (cli_emulates_etcd(x)) {
        x->root = &cli_etcdctl_root;
        x->global = CLI_ETCDCTL_FLAGS;
    } else {
        x->root = &cli_root;
        x->global = cli_global_flags;
        log_setup(LOG_LEVEL_WARN, LOG_PLAIN, STDERR_FILENO);
    }
}

int main(int argc, char **argv)
{
    const char *slash = strrchr(argv[0] ? argv[0] : "", '/');
    struct cli x = {.format = CLI_SIMPLE};
    program_setup();
    main_choose_program(&x, slash ? slash + 1 : argv[0]);
    pflag_init(&x.flags);
    if (argc > 0) {
        cli_root_run(&x, argc - 1, argv + 1);
    }
    cofre_close(x.client);
    pflag_release(&x.flags);
    cli_quit(0);
}
