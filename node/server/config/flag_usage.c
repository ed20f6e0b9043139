/* Prints the help of `cofre`. */
#include <stdio.h>
#include <unistd.h>

#include "internal.h"

void flag_print_usage(int fd)
{
    dprintf(
        fd,
        "Usage:\n\n  cofre [flags]\n    Start a member.\n\n  cofre --version\n "
        "   Show the version.\n\n  cofre -h | --help\n    Show all flags.\n\n");
    for (const struct config_feature *f = config_features; f->name; f++) {
        dprintf(fd, "%s", f->usage ? f->usage : "");
    }
    dprintf(fd, "  cofre --config-file\n    Path to a YAML configuration file. "
                "If set, other flags and ETCD_* variables are ignored.\n");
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
        [FLAGS_MEMBER] = "Member",
        [FLAGS_CLUSTER] = "Clustering",
        [FLAGS_LISTEN] = "Listen addresses",
        [FLAGS_TLS] = "Client TLS",
        [FLAGS_PEER_TLS] = "Peer TLS",
        [FLAGS_AUTH] = "Authentication",
        [FLAGS_LIMITS] = "Client limits",
        [FLAGS_RAFT] = "Elections and replication",
        [FLAGS_STORE] = "Storage, compaction and corruption checks",
        [FLAGS_LOG] = "Logging and metrics",
    };
    dprintf(fd,
            "cofre is a distributed key-value store for configuration, service "
            "discovery,\nlocks and leader election. It implements the etcd v3 "
            "API and replicates data\nwith Raft.\n\nTo start a node that "
            "listens on http://localhost:2379:\n\n  cofre --data-dir data\n\n");
    flag_print_usage(fd);
    dprintf(fd, "\nFlags are shown with their defaults. Each flag can also be "
                "set with an\nenvironment variable: for example, ETCD_DATA_DIR "
                "for --data-dir.\n");
    for (int group = 0; group < FLAGS_GROUPS; group++) {
        print_flags(fd, titles[group], FLAG_WORKS, (enum flag_group)group);
    }
    print_flags(fd, "Deprecated flag names (still accepted, with a warning)",
                FLAG_RENAMED, 0);
    print_flags(fd, "Unsupported etcd flags (ignored, with a warning)",
                FLAG_WARNS, 0);
}
