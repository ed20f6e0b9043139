/* Put, DeleteRange, Compact. Range is in read.c. */
#include "internal.h"
#include "proto/proto.h"

/* ---- Put ---- */
void api_kv_put(struct grpc_call *call, struct slice message)
{
    struct proto_put put;
    if (proto_decode_put(message, &put)) {
        api_fail_unmarshal(call);
        return;
    }
    int err = api_check_quota(api_of(call), apply_cost_put(put.key, put.value));
    err = err ? err : api_check_put(&put);
    if (err) {
        api_fail(call, err);
        return;
    }
    const struct apply_write w = {.put = &put, .message = message};
    api_write(api_call_new(call), &w, api_respond_applied);
}

/* ---- DeleteRange ---- */
void api_kv_delete_range(struct grpc_call *call, struct slice message)
{
    struct proto_delete del;
    if (proto_decode_delete(message, &del)) {
        api_fail_unmarshal(call);
        return;
    }
    int err = api_check_delete(&del);
    if (err) {
        api_fail(call, err);
        return;
    }
    const struct apply_write w = {.del = &del, .message = message};
    api_write(api_call_new(call), &w, api_respond_applied);
}

/* ---- Compact ---- */
struct compact_call {
    struct api_call base;
    bool physical; /* respond after the old records are deleted */
    bool applied;
    bool is_deleted;
};

/* The old records are deleted. The call may have ended, but its memory is
 * valid: compaction_applied() has taken a reference. */
static void physically_compacted(struct apply_out *out, int err)
{
    struct compact_call *k = container_of(out, struct compact_call, base.out);
    struct api_call *c = &k->base;
    if (!k->applied) {
        k->is_deleted = true;
        return;
    }
    if (grpc_call_alive(c->call)) {
        if (err) {
            api_fail(c->call, err);
        } else {
            api_respond_applied(c);
        }
    }
    grpc_call_unref(c->call);
}

static void compaction_applied(struct api_call *c)
{
    struct compact_call *k = container_of(c, struct compact_call, base);
    if (!k->physical || k->is_deleted) {
        api_respond_applied(c);
        return;
    }
    k->applied = true;
    grpc_call_ref(c->call);
}

void api_kv_compact(struct grpc_call *call, struct slice message)
{
    int64_t physical;
    if (proto_decode_number(message, COMPACTION_REQUEST_PHYSICAL, &physical) !=
        0) {
        api_fail_unmarshal(call);
        return;
    }
    struct compact_call *k = api_call_new_sized(call, sizeof *k);
    k->physical = physical;
    if (physical) {
        k->base.out.compacted = physically_compacted;
    }
    api_propose(&k->base, ENTRY_COMPACTION, message, compaction_applied);
}
