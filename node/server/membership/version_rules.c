/*
 * Decides the cluster version and the followed release.
 *
 * A new cluster gets the lowest series of its members, or 3.0 until all have
 * responded. After that, only the operator raises the version (finalize.c). The
 * exception is 3.4, which becomes 3.5 because it cannot apply our entries.
 */
#include "versions.h"

static bool version_rules_are_complete(struct version_reports reports)
{
    for (uint32_t i = 0; i < reports.count; i++) {
        if (!version_is_known(reports.list[i].server)) {
            return false;
        }
    }
    return true;
}

struct version versions_lowest(struct version_reports reports)
{
    struct version lowest = version_parse(ETCD_VERSION);
    for (uint32_t i = 0; i < reports.count; i++) {
        struct version v = reports.list[i].server;
        lowest = version_is_known(v) && version_is_less(v, lowest) ? v : lowest;
    }
    return version_series(lowest);
}

struct version versions_decide(struct version_reports reports,
                               struct version cluster, struct version origin)
{
    const struct version none = {0}, first = {3, 5, 0};
    if (!version_is_less(cluster, first)) {
        return none;
    }
    bool is_inherited =
        version_is_inherited(cluster) || version_is_inherited(origin);
    struct version to = !is_inherited ? version_parse(ETCD_STORAGE_VERSION)
                        : version_is_less(origin, first)
                            ? first
                            : version_series(origin);
    struct version lowest = versions_lowest(reports);
    to = version_is_less(lowest, to) ? lowest : to;
    if (!version_rules_are_complete(reports)) {
        to = version_is_known(cluster) ? none
             : is_inherited            ? to
                                       : (struct version){3, 0, 0};
    }
    return version_is_less(cluster, to) ? to : none;
}

/* Whether the member's own release decides how it applies entries of an
 * inherited cluster version. That holds for etcd, and for cofre up to 0.5. */
static bool version_rules_is_model(const struct version_report *r)
{
    return !r->can_follow && version_is_known(r->server) &&
           (version_is_inherited(r->server) ||
            version_is_inherited(r->cluster));
}

/* A member follows the newest release among its peers, which is the strictest.
 * Without such peers, the cofre nodes keep following the last one, and converge
 * on the newest that any of them knows. A member that does not respond may be
 * stricter, so the release falls only when all have responded. */
struct version versions_choose_followed(struct version_reports reports,
                                        struct version followed)
{
    struct version seen = {0}, heard = followed;
    for (uint32_t i = 0; i < reports.count; i++) {
        const struct version_report *r = &reports.list[i];
        if (version_rules_is_model(r) && version_is_less(seen, r->server)) {
            seen = r->server;
        }
        heard = version_is_less(heard, r->followed) ? r->followed : heard;
    }
    if (version_is_less(followed, seen)) {
        return seen;
    }
    if (version_is_known(followed) && !version_rules_are_complete(reports)) {
        return followed;
    }
    return version_is_known(seen) ? seen : heard;
}
