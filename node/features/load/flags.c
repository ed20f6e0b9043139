#include "config/config.h"

const struct flag load_flags[] = {
    {"note-load", "true",
     "count which clients, prefixes and keys load the member: cofrectl top",
     .type = FLAG_BOOL, .group = FLAGS_MEMBER, .off = "false"},
    {0},
};
