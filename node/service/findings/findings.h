/*
 * Computes from the reports of the members (proto/findings.proto) which
 * failures the cluster survives, and the findings that an operator should
 * resolve. The log, the RPC, /readyz?verbose, the metric and the console all
 * show this result.
 *
 * Pure: server/survey.c collects the reports.
 */
#ifndef FINDINGS_FINDINGS_H
#define FINDINGS_FINDINGS_H

#include <stdbool.h>

#include "base/arena.h"
#include "base/buf.h"
#include "proto/findings.pb-c.h"

/* In the order of the list: by severity, and causes before their effects. */
enum finding_kind {
    FINDING_SEPARATE_CLUSTER,
    FINDING_WAITS_FOR_NEWER,
    FINDING_TLS_MISSING,
    FINDING_PLAINTEXT_REFUSED,
    FINDING_NO_MAJORITY,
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
    FINDING_WRITES_SET_ASIDE,
    FINDING_QUOTA,
    FINDING_PREFIX_QUOTA,
    FINDING_DISK,
    FINDING_CERTIFICATE,
    FINDING_BACKUP_OLD,
    FINDING_MEMBER_SLOW,
    FINDING_NOT_COMPACTED,
    FINDING_SETTINGS_DIFFER,
    FINDING_WITNESS_PENDING,
    FINDING_VOTERS_DIFFER,
    FINDING_CLIENT_DELAYED,
    FINDING_VERSIONS_DIFFER,
    FINDING_OPEN_ACCESS,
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

enum {
    FINDINGS_MEMBERS_MAX = 64,
    FINDINGS_BACKUPS_MAX = 4,
    /* After this time a witness that is still pending counts as unavailable. */
    FINDINGS_WITNESS_WAIT_S = 30,
    /* A voter that is further behind does not count. This is above the sync of
     * a slow disk. */
    FINDINGS_STALL_S = 3,
};

/* What the member that computes the list knows of a member, or of itself. */
struct findings_member {
    uint64_t id;
    const char *name, *peer_url;
    bool is_learner;
    bool is_reachable; /* connected, and it has answered the last request */
    /* For a member that sends no reports: "etcd" or "cofre 0.1". NULL: it sends
     * them, or it has not been asked yet. */
    const char *program;
    const Pbf__Report *report; /* NULL: none, or the member is not reachable */
    const char *slow_cause;    /* NULL: it is not slow */
};

struct findings_view {
    const struct findings_member *members; /* at most FINDINGS_MEMBERS_MAX */
    uint32_t member_count;
    const Pbf__Report *own;
    int64_t now_s;
    uint64_t witness_wait_s; /* the witness has been pending this long; 0: not
                                pending */
};

/* The result, without its header, is allocated in `arena`. Its texts are valid
 * UTF-8 without control characters, whatever the reports contain. */
Pbf__ListResponse *findings_compute(const struct findings_view *view,
                                    struct arena *arena);
/* FINDING_KINDS: a later version has made the finding. */
enum finding_kind finding_kind_of(const Pbf__Finding *f);
/* Whether the witness is waited for, also beyond FINDINGS_WITNESS_WAIT_S. */
bool findings_await_witness(const struct findings_view *view);

/* Decodes the report of another member; free it with
 * pbf__report__free_unpacked(). NULL: it is malformed, or exceeds a limit. */
Pbf__Report *findings_report_decode(struct slice bytes);

/* ---- records.c: what a member records over time for its report ---- */

enum { FINDINGS_TREND_SAMPLES = 12 };

/* The growth of a size in the last hour. Zeroed: no samples. */
struct findings_trend {
    struct findings_sample {
        uint64_t at_ms, bytes;
    } samples[FINDINGS_TREND_SAMPLES]; /* the oldest one is first */
    uint32_t count;
};

/* Takes a sample if one is due. */
void findings_trend_add(struct findings_trend *t, uint64_t now_ms,
                        uint64_t bytes);
/* Bytes per hour; 0: the samples cover less than five minutes. */
int64_t findings_trend_rate(const struct findings_trend *t, uint64_t now_ms,
                            uint64_t bytes);

/* The last backups of the cluster, the newest first. Each member adds those of
 * the others' reports, so the record outlasts the loss of a member. */
struct findings_backups {
    Pbf__Backup list[FINDINGS_BACKUPS_MAX];
    uint32_t count;
};

/* False: the record is unchanged, because the backup is known, older than all
 * recorded ones, or later than `now_s`. */
bool findings_backups_add(struct findings_backups *b, int64_t time_s,
                          int64_t revision, int64_t now_s);

#endif
