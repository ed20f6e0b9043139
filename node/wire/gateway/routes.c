/* The gateway's paths, each with its RPC and message types. */
#include "internal.h"
#include "proto/election.pb-c.h"
#include "proto/findings.pb-c.h"
#include "proto/keys.pb-c.h"
#include "proto/limits.pb-c.h"
#include "proto/load.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"
#include "proto/times.pb-c.h"

/* The columns of proto/rpcs.h. */
#define NO_PATH .path = ""
#define PATH(path_, prefix, name)                                             \
    .path = "/v3/" path_, .request = &prefix##__##name##_request__descriptor, \
    .response = &prefix##__##name##_response__descriptor
#define ROUTE(service, method, kind_, needs, does, gateway, ...) \
    {gateway, .rpc = RPC_PATH(service, method), .kind = GRPC_##kind_},

static const struct gateway_route routes[] = {RPCS(ROUTE)
                                                  RPCS_OF_MEMBERS(ROUTE)};

/* Alternative paths. */
static const char *const aliases[][2] = {
    {"/v3/kv/lease/revoke", "/v3/lease/revoke"},
    {"/v3/kv/lease/timetolive", "/v3/lease/timetolive"},
    {"/v3/kv/lease/leases", "/v3/lease/leases"},
};

const struct gateway_route *gateway_route_find(const char *path)
{
    for (size_t i = 0; i < sizeof aliases / sizeof *aliases; i++) {
        path = strcmp(path, aliases[i][0]) == 0 ? aliases[i][1] : path;
    }
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++) {
        if (strcmp(routes[i].path, path) == 0) {
            return &routes[i];
        }
    }
    return NULL;
}
