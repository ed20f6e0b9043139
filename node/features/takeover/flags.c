#include "config/config.h"

const struct flag takeover_flags[] = {
    {"take-over", "allow",
     "whether to take over an existing etcd data directory: allow or refuse",
     .type = FLAG_STRING, .group = FLAGS_MEMBER, .off = "refuse"},
    {0},
};
