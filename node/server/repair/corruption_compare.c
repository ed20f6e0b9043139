/* Finds the members whose data is wrong, from the hashes of all members. Pure.
 */
#include "corruption.h"

static bool corruption_compare_differs(const struct mvcc_hash *own,
                                       const struct mvcc_hash *now,
                                       const struct peer_hash_answer *p)
{
    if (p->err) {
        return false;
    }
    /* The leader has computed `now` after the others' responses, so no correct
     * member is ahead of it. */
    return p->revision > now->hash_revision ||
           p->hash.compact_revision > now->compact_revision ||
           (p->hash.compact_revision == own->compact_revision &&
            p->hash.hash != own->hash);
}

uint32_t corruption_compare(uint64_t self, const struct mvcc_hash *own,
                            const struct mvcc_hash *now,
                            const struct peer_hashes *others, uint64_t *ret_ids)
{
    uint32_t count = 0;
    if (own->hash_revision == now->hash_revision &&
        own->compact_revision == now->compact_revision &&
        own->hash != now->hash) {
        ret_ids[count++] = self;
    }
    for (uint32_t i = 0; i < others->count; i++) {
        if (corruption_compare_differs(own, now, &others->list[i])) {
            ret_ids[count++] = others->list[i].id;
        }
    }
    return count;
}

static bool corruption_compare_is_comparable(const struct mvcc_hash *own,
                                             const struct peer_hash_answer *p)
{
    return p->err == 0 && p->hash.compact_revision == own->compact_revision;
}

/* Number of members whose comparable hash equals `hash`. */
static uint32_t corruption_compare_count(const struct mvcc_hash *own,
                                         const struct peer_hashes *others,
                                         uint32_t hash)
{
    uint32_t count = own->hash == hash;
    for (uint32_t i = 0; i < others->count; i++) {
        const struct peer_hash_answer *p = &others->list[i];
        count +=
            corruption_compare_is_comparable(own, p) && p->hash.hash == hash;
    }
    return count;
}

/* A standby that is down or behind must not prevent a majority. */
static uint32_t corruption_compare_quorum(const struct mvcc_hash *own,
                                          const struct peer_hashes *others)
{
    uint32_t count = 1;
    for (uint32_t i = 0; i < others->count; i++) {
        const struct peer_hash_answer *p = &others->list[i];
        count += !p->is_standby || corruption_compare_is_comparable(own, p);
    }
    return count / 2 + 1;
}

uint32_t corruption_compare_compaction(uint64_t self,
                                       const struct mvcc_hash *own,
                                       const struct peer_hashes *others,
                                       uint64_t *ret_ids, bool *ret_all)
{
    uint32_t quorum = corruption_compare_quorum(own, others), compared = 0,
             count = 0;
    bool has_right = corruption_compare_count(own, others, own->hash) >= quorum;
    bool differ = false;
    uint32_t right = own->hash;
    for (uint32_t i = 0; i < others->count; i++) {
        const struct peer_hash_answer *p = &others->list[i];
        if (corruption_compare_is_comparable(own, p)) {
            compared++;
            differ = differ || p->hash.hash != own->hash;
            if (corruption_compare_count(own, others, p->hash.hash) >= quorum) {
                has_right = true;
                right = p->hash.hash;
            }
        }
    }
    *ret_all = compared == others->count;
    if (differ && !has_right) {
        ret_ids[count++] = 0;
        return count;
    }
    if (differ && own->hash != right) {
        ret_ids[count++] = self;
    }
    for (uint32_t i = 0; differ && i < others->count; i++) {
        const struct peer_hash_answer *p = &others->list[i];
        if (corruption_compare_is_comparable(own, p) && p->hash.hash != right) {
            ret_ids[count++] = p->id;
        }
    }
    return count;
}
