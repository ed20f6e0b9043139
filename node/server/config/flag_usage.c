/* Prints the help of `cofre`. */
#include <stdio.h>
#include <unistd.h>

#include "internal.h"

void flag_print_usage(int fd)
{
    dprintf(fd, "Usage:\n"
                "\n"
                "  cofre [flags]\n"
                "    Start a member.\n"
                "\n"
                "  cofre --version\n"
                "    Show the version.\n"
                "\n"
                "  cofre -h | --help\n"
                "    Show every flag.\n"
                "\n");
    for (const struct config_feature *f = config_features; f->name; f++) {
        dprintf(fd, "%s", f->usage ? f->usage : "");
    }
    dprintf(fd, "  cofre --config-file\n"
                "    Path to a YAML configuration file; other flags and ETCD_* "
                "variables are ignored then.\n");
}

static void print_flags(int fd, const char *title, enum flag_use use,
                        enum flag_group group)
{
    dprintf(fd, "\n%s:\n\n", title);
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *f = &flag_table[i];
        if (f->use == use && f->group == group) {
            dprintf(fd, "  --%s '%s'\n    %s\n", f->name, f->fallback, f->help);
        }
    }
}

void flag_print_help(int fd)
{
    static const char *const titles[FLAGS_GROUPS] = {
        [FLAGS_MEMBER] = "The member and its data",
        [FLAGS_CLUSTER] = "The cluster",
        [FLAGS_LISTEN] = "Addresses that the member listens on",
        [FLAGS_TLS] = "TLS for clients",
        [FLAGS_PEER_TLS] = "TLS between members",
        [FLAGS_AUTH] = "Users and roles",
        [FLAGS_LIMITS] = "Clients and their limits",
        [FLAGS_RAFT] = "Elections and replication",
        [FLAGS_STORE] = "The store: history, space, checks",
        [FLAGS_LOG] = "Logs and metrics",
    };
    dprintf(fd, "cofre is a small, fast store for the most critical data of a "
                "distributed system.\n"
                "It replicates by Raft and speaks etcd's v3 API.\n"
                "\n"
                "Start a node, which serves http://localhost:2379:\n"
                "\n"
                "  cofre --data-dir data\n"
                "\n");
    flag_print_usage(fd);
    dprintf(fd, "\nFlags are shown with their defaults. Each is also an "
                "environment variable:\n--data-dir is ETCD_DATA_DIR.\n");
    for (int group = 0; group < FLAGS_GROUPS; group++) {
        print_flags(fd, titles[group], FLAG_WORKS, (enum flag_group)group);
    }
    print_flags(fd, "Old names, which work and log a warning", FLAG_RENAMED, 0);
    print_flags(fd, "Flags of etcd that have no effect, and log a warning",
                FLAG_WARNS, 0);
}
