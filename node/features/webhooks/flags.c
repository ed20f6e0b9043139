#include "config/config.h"

const struct flag webhooks_flags[] = {
    {"webhook-targets", "public",
     "addresses to which the node may post changes of keys: public, any (also "
     "loopback, link-local and private ones), or none",
     .type = FLAG_STRING, .group = FLAGS_LIMITS, .is_shared = true,
     .off = "none"},
    {0},
};
