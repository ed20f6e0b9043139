/* Compacts automatically: the leader proposes what compactor.c decides. */
#include "internal.h"
#include "proto/proto.h"

static void api_autocompact_compacted(struct replica_proposal *p, int err)
{
    struct api *a = container_of(p, struct api_maintenance, compaction)->api;
    int apply_err = a->maintenance->compaction_out.err;
    apply_out_release(&a->maintenance->compaction_out);
    a->maintenance->compaction_busy = false;
    api_compactor_done(&a->maintenance->compactor, api_now_ms(a),
                       err == 0 &&
                           (apply_err == 0 || apply_err == ERR_COMPACTED));
}

void api_auto_compact(struct api *a)
{
    int64_t revision =
        api_compactor_due(&a->maintenance->compactor, api_now_ms(a),
                          api_is_leader(a), mvcc_revision(*a->mvcc));
    if (revision == 0) {
        return;
    }
    uint8_t message[1 + VARINT_SIZE_MAX];
    uint8_t *end =
        proto_u64(message, COMPACTION_REQUEST_REVISION, (uint64_t)revision);
    apply_out_init(&a->maintenance->compaction_out);
    a->maintenance->compaction.out = &a->maintenance->compaction_out;
    a->maintenance->compaction_busy = true;
    if (api_propose_own(a, &a->maintenance->compaction, ENTRY_COMPACTION,
                        slice_of(message, (size_t)(end - message)),
                        api_autocompact_compacted)) {
        a->maintenance->compaction_busy = false;
        api_compactor_done(&a->maintenance->compactor, api_now_ms(a), false);
    }
}

void api_auto_compact_stop(struct api *a)
{
    if (a->maintenance->compaction_busy) {
        replica_propose_cancel(a->config.replica, &a->maintenance->compaction);
        apply_out_release(&a->maintenance->compaction_out);
        a->maintenance->compaction_busy = false;
    }
    api_compactor_release(&a->maintenance->compactor);
}
