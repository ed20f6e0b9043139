/* The table of RPCs that the proxy serves, with the function for each. */
#include "internal.h"
#include "proto/proto.h"

/* The columns of proto/rpcs.h: the function that handles the request, whether
 * the call waits until a member can be reached, and whether it is
 * idempotent. */
#define VIA(name) \
    .on_message = proxy_##name##_message, .on_end = proxy_forward_end
#define READ(name) VIA(name), .waits_for_member = true, .is_idempotent = true
#define WAIT(name) VIA(name), .waits_for_member = true
#define REPEAT(name) VIA(name), .is_idempotent = true
#define ONCE(name) VIA(name)
#define STREAM(name) \
    .on_message = proxy_##name##_message, .on_end = proxy_##name##_end
#define BIDI(name) STREAM(name), .on_half_close = proxy_##name##_half_close
#define ROUTE(service, method, kind_, needs, does, gateway, node, proxy) \
    {.path = RPC_PATH(service, method), .kind = GRPC_##kind_, proxy},

/* The members may have this service, even if this build does not. */

const struct proxy_route proxy_routes[] = {
    RPCS(ROUTE)
    /* A backup job needs these two to tell clusters apart. */
    ROUTE(Times, List, UNARY, , , , , REPEAT(forward))
        ROUTE(Limits, List, UNARY, , , , , REPEAT(forward))};

const uint32_t proxy_route_count = sizeof proxy_routes / sizeof *proxy_routes;
