#include "config/config.h"

const struct flag timeline_flags[] = {
    {"note-callers", "true",
     "record user and address of the clients that make changes",
     .type = FLAG_BOOL, .group = FLAGS_MEMBER, .off = "false",
     .deletes = "callers"},
    {0},
};
