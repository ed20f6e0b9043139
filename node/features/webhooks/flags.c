#include "config/config.h"

const struct flag webhooks_flags[] = {
    {"webhook-targets", "public",
     "addresses that webhooks may post to: public, any (including loopback, "
     "link-local and private addresses), or none",
     .type = FLAG_STRING, .group = FLAGS_LIMITS, .is_shared = true,
     .off = "none"},
    {0},
};
