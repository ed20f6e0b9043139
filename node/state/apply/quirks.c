/*
 * The ways in which releases of etcd 3.5 and 3.6 treat a request differently
 * from 3.7. While the cluster version is inherited, this member behaves like
 * the release that it follows, because members that disagree about one entry
 * diverge permanently.
 */
#include "internal.h"

/* All releases of 3.5 and 3.6 have these. They concern only what is proposed,
 * and an older etcd may be a member even if a newer one is followed. */
enum { LASTING_QUIRKS = QUIRK_TXN_RANGES_DROPPED | QUIRK_OLD_DECODER };

/* The first patch release of each series that behaves like 3.7. */
static const struct {
    enum apply_quirk quirk;
    uint16_t fixed_in_3_5, fixed_in_3_6;
} quirks[] = {
    {QUIRK_ANY_PERMISSION_RANGE, 8, 0},
    {QUIRK_REVOKE_CHECKS_ROOT, 10, 0},
    {QUIRK_OPEN_STATUS, 28, 0},
    {QUIRK_OPEN_CALLS, 28, 9},
    {QUIRK_NESTED_UNCHECKED, 28, 9},
    {QUIRK_TXN_LEASE_UNCHECKED, 30, 11},
    {QUIRK_TXN_PREV_KV_UNCHECKED, 30, 11},
    {QUIRK_NESTED_WITHOUT_COST, 33, 14},
    {QUIRK_ALARM_ENDS_CHECKS, 36, 0},
};

uint32_t apply_quirks_of(struct version etcd)
{
    uint32_t found = 0;
    for (size_t i = 0; i < sizeof quirks / sizeof *quirks; i++) {
        struct version fixed =
            etcd.minor < 6 ? (struct version){3, 5, quirks[i].fixed_in_3_5}
                           : (struct version){3, 6, quirks[i].fixed_in_3_6};
        found |= version_is_less(etcd, fixed) ? quirks[i].quirk : 0;
    }
    return found;
}

/* etcd's files do not record its release. Without it, entries are applied as by
 * the newest one: those left in etcd's log that an older one would accept are
 * mostly denials, which etcd does not flush. The clients of older releases are
 * still served, because that affects no entry. */
static uint32_t quirks_of_unknown(struct version series)
{
    struct version newest = {series.major, series.minor < 5 ? 5 : series.minor,
                             UINT32_MAX};
    return apply_quirks_of(newest) |
           (apply_quirks_of(series) & (QUIRK_OPEN_CALLS | QUIRK_OPEN_STATUS));
}

void apply_follow_etcd(struct apply *a, struct version cluster,
                       struct version etcd)
{
    uint32_t own = version_is_known(etcd) ? apply_quirks_of(etcd)
                                          : quirks_of_unknown(cluster);
    a->quirks = version_is_inherited(cluster) ? own | LASTING_QUIRKS : 0;
    auth_accept_any_range(a->auth, a->quirks & QUIRK_ANY_PERMISSION_RANGE);
}

uint32_t apply_quirks(const struct apply *a)
{
    return a->quirks;
}

/* etcd resumes its checks when it restarts, so its own members differ after a
 * restart during an alarm. This one behaves like those that kept running. */
struct auth_caller apply_caller_of(const struct apply *a, uint32_t kind,
                                   struct auth_caller proposer)
{
    bool is_unchecked = a->quirks & QUIRK_ALARM_ENDS_CHECKS &&
                        (a->nospace_count || a->corrupt_count) &&
                        (kind <= ENTRY_LEASE_REVOKE || auth_needs_admin(kind));
    return is_unchecked ? (struct auth_caller){slice_str(AUTH_ROOT),
                                               auth_revision(a->auth)}
                        : proposer;
}
