#include "config/config.h"

const struct flag takeover_flags[] = {
    {"take-over", "allow",
     "start on the data directory of an etcd: allow, or refuse",
     .type = FLAG_STRING, .group = FLAGS_MEMBER, .off = "refuse"},
    {0},
};
