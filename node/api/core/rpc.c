/* The table of RPCs, and the state of the member that they all depend on. */
#include "internal.h"

void api_add_rpcs(struct api *a, const struct api_rpc *rpcs, void *state)
{
    for (; rpcs->name; rpcs++) {
        uint32_t i = a->method_count++;
        assert(i < API_RPCS_MAX);
        a->methods[i] = rpcs->method;
        a->methods[i].user = a;
        a->rpcs[i] = rpcs;
        a->rpc_states[i] = state;
    }
}

const struct api_rpc *api_rpc_at(const struct api *a, uint32_t index)
{
    return index < a->method_count ? a->rpcs[index] : NULL;
}

uint32_t api_rpc_index(const struct grpc_call *call)
{
    return (uint32_t)(grpc_call_method(call) - api_of(call)->methods);
}

void *api_rpc_state(const struct grpc_call *call)
{
    return api_of(call)->rpc_states[api_rpc_index(call)];
}

const struct grpc_method *api_methods(struct api *a, uint32_t *ret_count)
{
    *ret_count = a->method_count;
    return a->methods;
}

void api_set_joined(struct api *a)
{
    a->has_joined = true;
}

void api_set_caught_up(struct api *a)
{
    a->has_caught_up = true;
}

bool api_is_leader(const struct api *a)
{
    return replica_status(a->config.replica)->role == RAFT_LEADER;
}

bool api_is_standby(const struct api *a)
{
    const struct member *self =
        replica_is_learner(a->config.replica)
            ? members_find(a->config.members, a->config.member_id)
            : NULL;
    return self && self->is_standby;
}

bool api_is_cut_off(const struct api *a)
{
    const struct api_callbacks *callbacks = &a->config.callbacks;
    return callbacks->is_cut_off && callbacks->is_cut_off(callbacks->ctx);
}
