/* The gateway's paths, each with its RPC and message types. */
#include "internal.h"
#include "proto/election.pb-c.h"
#include "proto/limits.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/users.pb-c.h"

#define ROUTE(service, rpc, kind, needs, does, json, ...) \
    {.method = {RPC_PATH(service, rpc), GRPC_##kind}, API_RPC_##json},

static const struct api_rpc core_routes[] = {RPCS(ROUTE)
                                                 RPCS_OF_MEMBERS(ROUTE)};

/* Alternative paths. */
static const char *const aliases[][2] = {
    {"/v3/kv/lease/revoke", "/v3/lease/revoke"},
    {"/v3/kv/lease/timetolive", "/v3/lease/timetolive"},
    {"/v3/kv/lease/leases", "/v3/lease/leases"},
};

static const struct api_rpc *gateway_route_at(const struct gateway *g,
                                              uint32_t i)
{
    if (g->config.api) {
        return api_rpc_at(g->config.api, i);
    }
    return i < sizeof core_routes / sizeof *core_routes ? &core_routes[i]
                                                        : NULL;
}

const struct api_rpc *gateway_route_find(const struct gateway *g,
                                         const char *path)
{
    for (size_t i = 0; i < sizeof aliases / sizeof *aliases; i++) {
        path = strcmp(path, aliases[i][0]) == 0 ? aliases[i][1] : path;
    }
    const struct api_rpc *rpc;
    for (uint32_t i = 0; (rpc = gateway_route_at(g, i)) != NULL; i++) {
        if (rpc->json_path && strcmp(rpc->json_path, path) == 0) {
            return rpc;
        }
    }
    return NULL;
}
