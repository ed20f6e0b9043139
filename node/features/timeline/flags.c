#include "config/config.h"

const struct flag timeline_flags[] = {
    {"note-callers", "true",
     "record the user and address of each client that makes a change",
     .type = FLAG_BOOL, .group = FLAGS_MEMBER, .off = "false",
     .deletes = "callers"},
    {0},
};
