#include "config/config.h"

const struct flag load_flags[] = {
    {"note-load", "true",
     "track the load by client, prefix and key, for cofrectl top",
     .type = FLAG_BOOL, .group = FLAGS_MEMBER, .off = "false"},
    {0},
};
