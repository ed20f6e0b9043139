#include "features/feature.h"
#include "proxy.h"
#include "proxy/tcpproxy/tcpproxy.h"

static const struct feature_command commands[] = {
    {"gateway", tcpproxy_main},
    {"grpc-proxy", proxy_main},
    {0},
};

const struct feature proxy_feature = {
    .commands = commands,
    .usage = "  cofre gateway start\n"
             "    Forward TCP connections to a cluster.\n"
             "\n"
             "  cofre grpc-proxy start\n"
             "    Run the gRPC proxy in front of a cluster.\n"
             "\n",
};
