/* cluster.yaml, which docs/reference/cluster-file.md describes. Pure. */
#ifndef CLIENT_CLI_APPLY_SPEC_H
#define CLIENT_CLI_APPLY_SPEC_H

#include "cli/commands/cert/init.h"

enum { SPEC_BYTES_MAX = 1 << 20, SPEC_NAMES_MAX = 1000 };

struct spec {
    bool is_compose;
    const char *version;
    const char *image;    /* with its tag */
    const char *ssh_user; /* "": ssh decides */
    /* Relative paths begin at the file's directory; "": not set. */
    const char *directory, *packages, *users;
    struct init_hosts voters, standbys;
    struct init_names names, clients;
    const char *backup_to; /* "": each host's own disk */
    const char *variables; /* the settings, as lines of cofre.env */
};

/* All memory is in the arena. ERR_INVALID: `why` has the line and the reason.
 */
int spec_parse(struct arena *a, struct slice text, struct spec *ret,
               struct buf *why);

#endif
