#include "revision_times.h"

#include "base/clock.h"
#include "proto/lineage.pb-c.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

static void take_times(const Pbt__TimesResponse *m, struct revision_times *ret)
{
    ret->now_s = m->now_s;
    ret->compact_revision = m->compact_revision;
    lineage_decode(slice_of(m->lineage.data, m->lineage.len), &ret->lineage);
    ret->lineage.history = (struct history){m->history_id, m->parent_history_id,
                                            m->parting_revision};
    ret->lineage.revision = ret->revision;
    for (size_t i = 0; i < m->n_spans && i < TIMES_SPANS_MAX; i++) {
        const Pbt__Span *s = m->spans[i];
        times_append(&ret->times,
                     (struct times_span){s->revision, s->from_s, s->to_s});
    }
}

/* For servers without cofre's Times service: every response has the current
 * revision in its header. */
static int revision_times_ask_revision(struct cofre *c, int64_t *ret)
{
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    int code = cofre_call(c, RPC_PATH(Maintenance, Status), &request.base,
                          &pb__status_response__descriptor, &reply);
    *ret = code == COFRE_OK ? cofre_reply_header(reply).revision : 0;
    cofre_reply_free(reply);
    return code;
}

int revision_times_query(struct cofre *c, int64_t after,
                         struct revision_times *ret)
{
    Pbt__TimesRequest request = PBT__TIMES_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    request.after_revision = after;
    *ret = (struct revision_times){.now_s = clock_unix_s()};
    times_init(&ret->times);
    int code = cofre_call(c, RPC_PATH(Times, List), &request.base,
                          &pbt__times_response__descriptor, &reply);
    if (code == COFRE_UNIMPLEMENTED) {
        return revision_times_ask_revision(c, &ret->revision);
    }
    if (code == COFRE_OK) {
        ret->revision = cofre_reply_header(reply).revision;
        take_times((const void *)cofre_reply_message(reply), ret);
        cofre_reply_free(reply);
    }
    return code;
}
