/* Registers the hooks of call.h, and keeps what they need to know about a call
 * until it ends. */
#include <assert.h>

#include "internal.h"

struct api_attachment {
    struct api_attachment *next;
    const void *owner;
    max_align_t data[];
};

static void api_hooks_on_message(struct grpc_call *call, struct slice message)
{
    API_CALL_HOOKS(api_of(call), serve, call, message);
}

void api_serve(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    bool is_work = api_meter_begin(a, call);
    api_rpc_of(a, call)->method.on_message(call, message);
    api_meter_end(a, is_work);
}

void api_add_hooks(struct api *a, const struct api_hooks *hooks, void *state)
{
    assert(hooks->serve == NULL || !API_HAS_HOOK(a, serve));
    void (*functions[API_HOOK_KINDS])(void);
    memcpy(functions, hooks, sizeof functions);
    for (size_t kind = 0; kind < API_HOOK_KINDS; kind++) {
        struct api_hooked *end = a->hooked[kind];
        while (end->hooks) {
            end++;
        }
        if (functions[kind]) {
            assert(end < &a->hooked[kind][API_HOOKED_MAX]);
            *end = (struct api_hooked){hooks, state};
        }
    }
    for (uint32_t i = 0; i < a->method_count; i++) {
        if (hooks->serve) {
            a->methods[i].on_message = api_hooks_on_message;
        }
        if (hooks->keeps && hooks->keeps(state, a->rpcs[i]->name)) {
            a->keeps_rpc[i] = a->keeps_any_rpc = true;
        }
    }
    a->keeps_expiries |= hooks->keeps && hooks->keeps(state, API_LEASE_EXPIRED);
}

void api_remove_hooks(struct api *a)
{
    memset(a->hooked, 0, sizeof a->hooked);
    for (uint32_t i = 0; i < a->method_count; i++) {
        a->methods[i].on_message = a->rpcs[i]->method.on_message;
    }
}

void *api_attach(struct grpc_call *call, const void *owner, size_t bytes)
{
    void **first = grpc_call_attachments(call);
    struct api_attachment *it =
        arena_zalloc(grpc_call_arena(call), sizeof *it + bytes);
    it->next = *first;
    it->owner = owner;
    *first = it;
    return it->data;
}

void *api_attached(struct grpc_call *call, const void *owner)
{
    struct api_attachment *it = *grpc_call_attachments(call);
    while (it && it->owner != owner) {
        it = it->next;
    }
    return it ? it->data : NULL;
}

/* ---- requests ---- */

static bool api_hooks_keep(const struct api *a, const struct grpc_call *call)
{
    return a->keeps_rpc[grpc_call_method(call) - a->methods];
}

void api_keep_request(const struct api *a, struct grpc_call *call)
{
    if (api_hooks_keep(a, call)) {
        (void)!grpc_call_keep_message(call).data;
    }
}

void api_entry_keep(const struct api *a, const struct grpc_call *call,
                    struct api_entry *entry, uint32_t field,
                    size_t message_size, struct bytes *data,
                    struct apply_out *out)
{
    api_entry_release(entry);
    if (api_hooks_keep(a, call) && api_rpc_of(a, call)->does == RPC_WRITES) {
        api_entry_set(entry, field, message_size, data);
        out->lost_keys.max =
            field == ENTRY_LEASE_REVOKE ? API_LOST_KEYS_BYTES : 0;
    }
}

void api_entry_set(struct api_entry *entry, uint32_t field, size_t message_size,
                   struct bytes *data)
{
    size_t head = proto_head_size(field, message_size);
    api_entry_release(entry);
    *entry = (struct api_entry){bytes_ref(data), field,
                                slice_of(data->data + head, message_size)};
}

void api_entry_release(struct api_entry *entry)
{
    bytes_unref(entry->data);
    entry->data = NULL;
}

/* ---- events ---- */

void api_report_change(struct api *a, const struct api_change *change)
{
    API_CALL_HOOKS(a, applied, change);
}

void api_report_cost(const struct grpc_call *call, const struct api_cost *cost)
{
    API_CALL_HOOKS(api_of(call), cost, call, cost);
}

void api_ended(struct api *a, struct grpc_call *call, enum grpc_code code)
{
    if (a->metered && a->metered == grpc_call_meter(call)) {
        api_meter_end(a, true);
    }
    API_CALL_HOOKS(a, ended, call, code, a->failure);
}
