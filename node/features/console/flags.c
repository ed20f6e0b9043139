#include "config/config.h"

const struct flag console_flags[] = {
    {"ui", "read",
     "console in the browser, below /ui/ of the client port: read, write (it "
     "may change things), or off",
     .type = FLAG_STRING, .group = FLAGS_LISTEN, .off = "off"},
    {0},
};
