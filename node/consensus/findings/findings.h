/*
 * Computes from the reports of the members (proto/report.proto) which
 * failures the cluster survives, and the findings that an operator should
 * resolve. The log, the RPC, /readyz?verbose, the metric and the console all
 * show this result.
 *
 * Pure: the member collects the reports.
 */
#ifndef FINDINGS_FINDINGS_H
#define FINDINGS_FINDINGS_H

#include <stdbool.h>

#include "base/arena.h"
#include "base/buf.h"
#include "proto/findings.pb-c.h"
#include "proto/report.pb-c.h"
#include "replica/replica.h"

/* A voter that is further behind is reported as stalled. This is above the sync
 * of a slow disk. */
enum { SURVEY_STALL_S = 3 };

/* What this member knows of another one, or of itself. */
struct survey_member {
    uint64_t id;
    const char *name, *peer_url;
    bool is_learner;
    Pbf__Lag *lag;     /* NULL: it is not a standby */
    bool is_reachable; /* connected, and it has responded to the last request */
    /* For a member that sends no reports: "etcd" or "cofre 0.1". NULL: it sends
     * them, or it has not been asked yet. */
    const char *program;
    const Pbf__Report *report; /* NULL: none, or the member is not reachable */
    const char *slow_cause;    /* NULL: it is not slow */
};

struct survey_view {
    const struct survey_member *members; /* at most MEMBERS_MAX */
    uint32_t member_count;
    const Pbf__Report *own;
    int64_t now_s;
};

/* In the order of the list: by severity, and causes before their effects. */
enum finding_kind {
    FINDING_SEPARATE_CLUSTER,
    FINDING_WAITS_FOR_NEWER,
    FINDING_TLS_MISSING,
    FINDING_PLAINTEXT_REFUSED,
    FINDING_NO_MAJORITY,
    FINDING_STANDBY_CUT_OFF,
    FINDING_NO_LEADER,
    FINDING_CORRUPT,
    FINDING_NO_SPACE,
    FINDING_MEMBER_UNLISTED,
    FINDING_MEMBER_DOWN,
    FINDING_MEMBER_UNREADY,
    FINDING_MEMBER_STALLED,
    FINDING_LINK_DOWN,
    FINDING_WITNESS_NOT_SET,
    FINDING_WITNESS_UNAVAILABLE,
    FINDING_WITNESS_IN_USE,
    FINDING_NO_WITNESS,
    FINDING_STANDBY_BEHIND,
    FINDING_WRITES_SET_ASIDE,
    FINDING_QUOTA,
    FINDING_PREFIX_QUOTA,
    FINDING_DISK,
    FINDING_CERTIFICATE,
    FINDING_BACKUP_FAILED,
    FINDING_BACKUP_OLD,
    FINDING_MEMBER_SLOW,
    FINDING_REQUESTS_REJECTED,
    FINDING_NOT_COMPACTED,
    FINDING_SETTINGS_DIFFER,
    FINDING_WITNESS_PENDING,
    FINDING_VOTERS_DIFFER,
    FINDING_CLIENT_DELAYED,
    FINDING_VERSIONS_DIFFER,
    FINDING_OPEN_ACCESS,
    FINDING_OPEN_PEER_PORT,
    FINDING_KINDS,
};

enum finding_severity { FINDING_CRITICAL, FINDING_WARNING, FINDING_INFO };

/* In the texts, {name} and {id} stand for the member, {1} and {2} for details.
 */
struct finding_row {
    const char *name;
    enum finding_severity severity;
    const char *cause, *consequence, *remedy;
    /* The member that it is about lists it in StatusResponse.errors. Operators
     * of Kubernetes take a member with any error for unhealthy. */
    bool is_status_error;
};

extern const struct finding_row finding_rows[FINDING_KINDS];
extern const char *const finding_severities[];

/* After this time a witness that is still pending counts as unavailable. */
enum { FINDINGS_WITNESS_WAIT_S = 30 };

/* The result, without its header, is allocated in `arena`. Its texts are valid
 * UTF-8 without control characters, whatever the reports contain.
 * `witness_wait_s`: the witness has been pending this long. */
Pbf__ListResponse *findings_compute(const struct survey_view *view,
                                    uint64_t witness_wait_s,
                                    struct arena *arena);
/* The verdict of `member ok-to-stop`, in `arena`. `list` is the result for
 * `view`, whose reports must be newer than the request. While the verdict is
 * pending, the caller sees to it that the log reaches its probe_index. */
Pbf__StopVerdict *findings_judge_stop(const struct survey_view *view,
                                      const Pbf__ListResponse *list,
                                      const Pbf__StopCheck *check,
                                      struct arena *arena);
/* FINDING_KINDS: a later version has made the finding. */
enum finding_kind finding_kind_of(const Pbf__Finding *f);
/* Whether the witness is waited for, also beyond FINDINGS_WITNESS_WAIT_S. */
bool findings_await_witness(const struct survey_view *view);

#endif
