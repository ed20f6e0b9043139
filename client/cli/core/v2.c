/* Names the successors of commands and flags of etcdctl for the v2 API. */
#include "cli/cli.h"

static const char *const successors[][2] = {
    {"set", "put"},
    {"update", "put"},
    {"mk", "put, or txn to create a key only once"},
    {"mkdir", "put; there are no directories, only prefixes"},
    {"setdir", "put; there are no directories, only prefixes"},
    {"updatedir", "lease keep-alive"},
    {"ls", "get --prefix --keys-only"},
    {"rm", "del"},
    {"rmdir", "del --prefix"},
    {"exec-watch", "watch KEY -- COMMAND"},
    {"cluster-health", "endpoint health --cluster"},
    {"backup", "snapshot save"},
    {"--ca-file", "--cacert"},
    {"--cert-file", "--cert"},
    {"--key-file", "--key"},
    {"--peers", "--endpoints"},
    {"--endpoint", "--endpoints"},
    {"--username", "--user"},
    {"--recursive", "--prefix"},
    {"--total-timeout", "--command-timeout"},
};

const char *cli_v2_hint(struct cli *x, const char *word)
{
    for (size_t i = 0; i < sizeof successors / sizeof *successors; i++) {
        if (strcmp(word, successors[i][0]) == 0) {
            return arena_printf(&x->flags.arena,
                                "\"%s\" belongs to etcd's v2 API, which cofre "
                                "does not serve; use %s",
                                word, successors[i][1]);
        }
    }
    return NULL;
}
