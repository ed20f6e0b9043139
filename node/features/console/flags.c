#include "config/config.h"

const struct flag console_flags[] = {
    {"ui", "read",
     "web console under /ui/ on the client port: read (read-only), write "
     "(allows changes), or off",
     .type = FLAG_STRING, .group = FLAGS_LISTEN, .off = "off"},
    {0},
};
