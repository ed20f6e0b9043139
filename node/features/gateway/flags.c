#include "config/config.h"

const struct flag gateway_flags[] = {
    {"enable-grpc-gateway", "true", "serve the API as JSON under /v3/",
     .type = FLAG_BOOL, .group = FLAGS_LISTEN, .off = "false"},
    {0},
};
