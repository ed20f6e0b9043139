/*
 * Quotas of nested prefixes are set and removed in a quarter of the runs. Each
 * member must have exactly the accounts that the log defines, and their use
 * must be the sum of the model's keys.
 */
#include <inttypes.h>

#include "base/err.h"
#include "limit/limit.h"
#include "sim.h"

static const char *const prefixes[SIM_PREFIXES] = {"k", "k0", "k05", "k1",
                                                   "k2"};

bool sim_quotas_draw(struct sim *s, struct sim_op *op)
{
    if (sim_setting("quotas") % 4 != 3 || !sim_chance(&s->clients, 40)) {
        return false;
    }
    op->key = (uint8_t)sim_pick(&s->clients, SIM_PREFIXES);
    op->number = 1000 * (int64_t)sim_pick(&s->clients, 4);
    return true;
}

struct bytes *sim_quotas_pack(const struct sim_op *op,
                              Pb__InternalRaftRequest *rq)
{
    Pblim__SetRequest r = PBLIM__SET_REQUEST__INIT;
    r.prefix = proto_binary(slice_str(prefixes[op->key]));
    r.max_bytes = op->number;
    r.remove = op->number == 0;
    rq->limits_set = &r;
    struct bytes *data =
        bytes_new(pb__internal_raft_request__get_packed_size(rq));
    pb__internal_raft_request__pack(rq, data->data);
    rq->limits_set = NULL;
    return data;
}

int sim_quotas_effect(struct sim_model *o, const struct sim_op *op)
{
    int64_t before = o->quotas.bytes[op->key];
    o->quotas.bytes[op->key] = op->number;
    return before || op->number ? 0 : ERR_NOT_FOUND;
}

static struct quota_size sim_quotas_sum(const struct sim_model *o,
                                        struct slice prefix, int64_t revision)
{
    struct quota_size sum = {0};
    for (uint8_t k = 0; k < SIM_KEYS; k++) {
        char text[8];
        const struct sim_event *e = sim_model_get(o, k, revision);
        if (e && e->create_revision && slice_starts(sim_key(k, text), prefix)) {
            struct bytes *value = sim_value(e->value);
            sum.bytes += (int64_t)(strlen(text) + value->size);
            sum.keys++;
            bytes_unref(value);
        }
    }
    return sum;
}

/* As in api/, the first count is made between entries, and not always before
 * the next crash or snapshot. */
void sim_quotas_compare(struct sim *s, struct sim_member *m, uint64_t index)
{
    const struct sim_at *at = &s->model.at[index];
    struct limits *l = apply_limits(m->node.store.apply);
    bool more;
    if (index % 8 == m->place % 8 && limits_count_slice(l, &more) != 0) {
        sim_fail(s, "m%" PRIu32 " cannot count its prefixes", m->place);
    }
    for (int i = 0; i < SIM_PREFIXES; i++) {
        struct slice prefix = slice_str(prefixes[i]);
        const struct quota_account *a = quota_get(limits_book(l), prefix);
        if ((a ? a->limit.bytes : 0) != at->quotas.bytes[i]) {
            sim_fail(s, "m%" PRIu32 " has another quota of %s at %" PRIu64,
                     m->place, prefixes[i], index);
        }
        if (a == NULL || !a->is_counted) {
            continue;
        }
        struct quota_size sum = sim_quotas_sum(&s->model, prefix, at->revision);
        if (a->used.bytes != sum.bytes || a->used.keys != sum.keys) {
            sim_fail(s,
                     "m%" PRIu32 " at %" PRIu64 ": %s uses %" PRIi64
                     " bytes, %" PRIi64 " keys; must be %" PRIi64 ", %" PRIi64,
                     m->place, index, prefixes[i], a->used.bytes, a->used.keys,
                     sum.bytes, sum.keys);
        }
    }
}
