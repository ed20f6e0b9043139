#include "observation.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/varint.h"

enum { TIME, REVISION, COMPACT_REVISION, HASH, LEASE_COUNT, FIELD_COUNT };

void observation_release(struct observation *o)
{
    free(o->leases);
    *o = (struct observation){0};
}

static void observation_add_number(struct buf *out, uint64_t number)
{
    uint8_t bytes[VARINT_SIZE_MAX];
    buf_append(out, bytes, (size_t)(varint_put(bytes, number) - bytes));
}

void observation_encode(const struct observation *o, struct buf *out)
{
    uint64_t id = 0;
    observation_add_number(out, (uint64_t)o->time_s);
    observation_add_number(out, (uint64_t)o->revision);
    observation_add_number(out, (uint64_t)o->compact_revision);
    observation_add_number(out, o->has_hash ? (uint64_t)o->hash + 1 : 0);
    observation_add_number(out, o->lease_count);
    for (size_t i = 0; i < o->lease_count; i++) {
        observation_add_number(out, (uint64_t)o->leases[i].id - id);
        observation_add_number(out, (uint64_t)o->leases[i].ttl_s);
        id = (uint64_t)o->leases[i].id;
    }
}

int observation_decode(struct slice bytes, struct observation *ret)
{
    uint64_t n[FIELD_COUNT], id = 0, step, ttl_s;
    for (int i = 0; i < FIELD_COUNT; i++) {
        if (!varint_take(&bytes, &n[i]) || n[i] > INT64_MAX) {
            return ERR_CORRUPT;
        }
    }
    if (n[HASH] > (uint64_t)UINT32_MAX + 1 || n[LEASE_COUNT] > bytes.size / 2) {
        return ERR_CORRUPT;
    }
    struct observation o = {
        .time_s = (int64_t)n[TIME],
        .revision = (int64_t)n[REVISION],
        .compact_revision = (int64_t)n[COMPACT_REVISION],
        .has_hash = n[HASH] > 0,
        .hash = n[HASH] ? (uint32_t)(n[HASH] - 1) : 0,
        .leases = mem_alloc((n[LEASE_COUNT] + 1) * sizeof *o.leases),
        .lease_count = n[LEASE_COUNT],
    };
    for (size_t i = 0; i < o.lease_count; i++) {
        if (!varint_take(&bytes, &step) || !varint_take(&bytes, &ttl_s) ||
            step == 0 || step > UINT64_MAX - id || ttl_s > INT64_MAX) {
            free(o.leases);
            return ERR_CORRUPT;
        }
        id += step;
        o.leases[i] = (struct restore_lease){(int64_t)id, (int64_t)ttl_s};
    }
    *ret = o;
    return 0;
}

int observation_lease_order(const void *a, const void *b)
{
    uint64_t x = (uint64_t)((const struct restore_lease *)a)->id;
    uint64_t y = (uint64_t)((const struct restore_lease *)b)->id;
    return x < y ? -1 : x > y;
}

struct restore_lease *observation_lease(const struct observation *o, int64_t id)
{
    return o->lease_count ? bsearch(&(struct restore_lease){.id = id},
                                    o->leases, o->lease_count,
                                    sizeof *o->leases, observation_lease_order)
                          : NULL;
}
