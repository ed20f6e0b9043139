/* The texts of all findings, and the list that is made of them. */
#include <inttypes.h>

#include "base/text.h"
#include "internal.h"

enum { TEXT_BYTES_MAX = 1024 };

const char *const finding_severities[] = {
    [FINDING_CRITICAL] = "critical",
    [FINDING_WARNING] = "warning",
    [FINDING_INFO] = "info",
};

/* cofrectl 0.1 prints the errors of a status that begin with "the witness ". */
const struct finding_row finding_rows[FINDING_KINDS] = {
    [FINDING_SEPARATE_CLUSTER] =
        {"separate_cluster", FINDING_CRITICAL, "{1}",
         "its clients and the clients of {name} read and write different data",
         "choose the cluster to keep; on each host of the other cluster, run: "
         "cofre-recover --join",
         true},
    [FINDING_WAITS_FOR_NEWER] =
        {"waits_for_newer", FINDING_CRITICAL,
         "the witness requires {name} to wait for {1}",
         "the cluster cannot accept writes",
         "start that member; if it is permanently lost, along with its newer "
         "writes, go to the host of {name} and run: cofre-recover",
         true},
    [FINDING_TLS_MISSING] =
        {"tls_missing", FINDING_CRITICAL,
         "the cluster uses peer TLS, but {name} was started without it",
         "{name} has no leader",
         "restore its TLS settings; or, to disable peer TLS, start every "
         "member with ETCD_PEER_ALLOW_PLAINTEXT=true"},
    [FINDING_PLAINTEXT_REFUSED] =
        {"plaintext_refused", FINDING_CRITICAL,
         "peer TLS is disabled on {name}, but not on the other members",
         "{name} has no leader",
         "restart the other members without TLS as well; or, while they have a "
         "leader, go to one of them and run: cofrectl member update {id} "
         "--peer-urls={1}"},
    [FINDING_NO_MAJORITY] =
        {"no_majority", FINDING_CRITICAL,
         "quorum is lost: no response from {1}",
         "the cluster has no leader and cannot accept writes",
         "start {2}, or repair the network; if the loss is permanent, go to a "
         "surviving host and run: cofre-recover"},
    [FINDING_STANDBY_CUT_OFF] =
        {"standby_cut_off", FINDING_CRITICAL,
         "the standby {name} has no response from {1}",
         "its data is not being updated, and it serves only serializable reads",
         "repair the network or the main site; if that site is permanently "
         "lost, stop or isolate its hosts, and then run: cofre-recover"},
    [FINDING_NO_LEADER] =
        {"no_leader", FINDING_CRITICAL,
         "a majority of the voters is reachable, but no leader has been "
         "elected",
         "the cluster cannot accept writes",
         "an election takes a few seconds; if the problem persists, start a "
         "member with --log-level debug:raft to log the reason for each vote"},
    [FINDING_CORRUPT] =
        {"corrupt", FINDING_CRITICAL,
         "the CORRUPT alarm is active: the members' data is inconsistent",
         "the cluster rejects reads and writes",
         "replace the member shown by `cofrectl alarm list`, then run: "
         "cofrectl alarm disarm"},
    [FINDING_NO_SPACE] =
        {"no_space", FINDING_CRITICAL,
         "the NOSPACE alarm is active: a store has reached its quota",
         "the cluster accepts only reads and deletes",
         "delete keys that you do not need, or raise --quota-backend-bytes; "
         "then run `cofrectl reclaim`, which is equivalent to: cofrectl "
         "endpoint status -w fields | grep Revision; cofrectl compaction "
         "--physical REVISION; cofrectl defrag --cluster; cofrectl alarm "
         "disarm"},
    [FINDING_MEMBER_UNLISTED] =
        {"member_unlisted", FINDING_WARNING,
         "{name} has not responded for {1} and is not in any host list",
         "it is still a member, and counts as failed",
         "run: cofrectl member remove {id}"},
    [FINDING_MEMBER_DOWN] = {"member_down", FINDING_WARNING,
                             "{name} has not responded for {1}", "{2}",
                             "start it; if it is permanently lost, run: "
                             "cofrectl member remove {id}"},
    [FINDING_MEMBER_UNREADY] = {"member_unready", FINDING_WARNING,
                                "{name} is not ready: {1}",
                                "it cannot serve clients or become the leader",
                                "this usually resolves itself; if it persists, "
                                "check the logs of {name}"},
    [FINDING_MEMBER_STALLED] =
        {"member_stalled", FINDING_WARNING,
         "{name} is responding, but is not keeping up with the Raft log",
         "it counts as a failed voter",
         "if it is catching up, wait; otherwise, check the disk on {name} and "
         "its network connection to the leader"},
    [FINDING_LINK_DOWN] = {"link_down", FINDING_WARNING,
                           "{name} has no connection to {1}", "{2}",
                           "check the network, and the peer URLs and "
                           "certificates of both members"},
    [FINDING_WITNESS_NOT_SET] =
        {"witness_not_set", FINDING_WARNING,
         "the witness is not configured on {name}",
         "the witness cannot stand in for a failed member",
         "restart {name} with the same COFRE_WITNESS or --witness setting as "
         "the other members",
         true},
    [FINDING_WITNESS_UNAVAILABLE] =
        {"witness_unavailable", FINDING_WARNING,
         "the witness is not available to {name}: {1}",
         "the witness cannot stand in for a failed member",
         "make sure that all hosts can reach and write to the same witness "
         "storage",
         true},
    [FINDING_WITNESS_IN_USE] =
        {"witness_in_use", FINDING_WARNING,
         "the witness is standing in for {1}",
         "writes will stop if another member fails",
         "bring the member back; this finding clears once it has caught up",
         true},
    [FINDING_NO_WITNESS] = {"no_witness", FINDING_WARNING,
                            "the cluster has two voters and no witness",
                            "writes will stop if either voter fails",
                            "add a third host, or restart both members with "
                            "COFRE_WITNESS or --witness"},
    [FINDING_STANDBY_BEHIND] =
        {"standby_behind", FINDING_WARNING, "the standby {name} is {1} behind",
         "if the main site is lost, writes from that time may be lost",
         "if it is catching up, wait; otherwise, check the disk on {name} and "
         "the network between the sites"},
    [FINDING_WRITES_SET_ASIDE] =
        {"writes_set_aside", FINDING_WARNING,
         "the previous data of {name} contains {1}, which the cluster does not "
         "have",
         "clients may have been told that these writes succeeded",
         "copy the keys that you need from {2}, as described in "
         "docs/guides/diverged-clusters.md, then delete that directory"},
    [FINDING_QUOTA] =
        {"quota", FINDING_WARNING, "the store on {name} is at {1}",
         "the cluster will reject writes when the quota is reached",
         "raise --quota-backend-bytes; or delete keys and discard all history "
         "with `cofrectl reclaim`, which is equivalent to: cofrectl compaction "
         "--physical {2}; cofrectl defrag --cluster"},
    [FINDING_PREFIX_QUOTA] =
        {"prefix_quota", FINDING_WARNING, "{1} 80% of the quota or more",
         "once a prefix reaches its quota, writes that add to it are rejected",
         "delete keys or raise the quota; to list the prefixes, run: cofrectl "
         "quota list"},
    [FINDING_DISK] =
        {"disk", FINDING_WARNING, "the disk on {name} has {1}",
         "the member exits if a write fails, a repair needs room for an "
         "uncompressed snapshot, and defragmentation for a copy of the file",
         "free up space on that disk, or expand it"},
    [FINDING_CERTIFICATE] =
        {"certificate", FINDING_WARNING, "the {2} certificate on {name} {1}",
         "new connections fail once it has expired",
         "replace the file (no restart is needed); if it was created by "
         "`cofrectl cert`, run: cofrectl cert renew"},
    [FINDING_BACKUP_FAILED] =
        {"backup_failed", FINDING_WARNING, "a backup job has failed on {1}",
         "if all volumes are lost, writes made since the last backup may be "
         "lost; {2}",
         "correct the job's settings or its destination; the next stored "
         "backup clears this warning"},
    [FINDING_BACKUP_OLD] =
        {"backup_old", FINDING_WARNING,
         "the last full backup was taken {1} ago",
         "if all volumes are lost, writes made since then may be lost",
         "check the logs of the backup job; to take a one-off backup, run: "
         "cofrectl snapshot save backup.db"},
    [FINDING_MEMBER_SLOW] = {"member_slow", FINDING_WARNING, "{1}",
                             "writes will be slow if another member fails",
                             "check the disk, CPU and network on {name}"},
    [FINDING_REQUESTS_REJECTED] =
        {"requests_rejected", FINDING_WARNING,
         "{name} has recently rejected {1} requests, watches or connections",
         "some clients get errors or have to reconnect",
         "look up the cause in its log; then add memory, raise the limit, or "
         "reduce the client's load"},
    [FINDING_NOT_COMPACTED] =
        {"not_compacted", FINDING_WARNING,
         "the store holds {1} revisions and is not being compacted",
         "the store grows with every write until it reaches its quota",
         "set --auto-compaction-retention (ETCD_AUTO_COMPACTION_RETENTION), "
         "for example to 24h; to discard all history now, run: cofrectl "
         "compaction {2}"},
    [FINDING_SETTINGS_DIFFER] =
        {"settings_differ", FINDING_WARNING, "--{1} differs: {2}",
         "the cluster's behavior depends on which member is the leader and "
         "which one a client connects to",
         "set --{1} to the same value on all members"},
    [FINDING_WITNESS_PENDING] =
        {"witness_pending", FINDING_INFO, "the witness is being set up",
         "the witness cannot stand in for a failed member yet",
         "wait a few seconds"},
    [FINDING_VOTERS_DIFFER] =
        {"voters_differ", FINDING_INFO,
         "the voter count is {1} on the leader, {name}, but {2} on this member",
         "the summary reports no fault tolerance until they agree",
         "wait a few seconds, or query the leader"},
    [FINDING_CLIENT_DELAYED] =
        {"client_delayed", FINDING_INFO,
         "{name} is overloaded and is throttling {1}",
         "requests beyond a client's share are delayed or rejected",
         "to see the clients and their requests, run: cofrectl top --cluster"},
    [FINDING_VERSIONS_DIFFER] =
        {"versions_differ", FINDING_INFO,
         "the members run different versions: {1}",
         "features that require support from all members are unavailable",
         "upgrade the other members, one at a time"},
    [FINDING_OPEN_ACCESS] =
        {"open_access", FINDING_INFO,
         "{name} serves {1} without authentication or client certificates",
         "anyone who can reach that address can read and modify all keys",
         "unless it is protected by a firewall or a private network, add the "
         "root user and run: cofrectl auth enable"},
    [FINDING_OPEN_PEER_PORT] =
        {"open_peer_port", FINDING_INFO,
         "the peer port of {name} ({1}) is not restricted to the certificates "
         "of members",
         "whoever passes as a peer bypasses authentication, and can read and "
         "modify all keys",
         "unless a firewall protects that port, use peer TLS with "
         "--peer-trusted-ca-file, and list the members' names in "
         "--peer-cert-allowed-hostname or --peer-cert-allowed-cn"},
};

enum finding_kind finding_kind_of(const Pbf__Finding *f)
{
    int kind = 0;
    while (kind < FINDING_KINDS && strcmp(finding_rows[kind].name, f->name)) {
        kind++;
    }
    return kind;
}

char *findings_clean(struct findings *f, const char *text)
{
    struct slice rest = slice_of(text, strnlen(text, TEXT_BYTES_MAX));
    char *clean = arena_zalloc(f->arena, rest.size + 1), *to = clean;
    while (rest.size) {
        size_t size = 1;
        int32_t code = text_utf8_decode(rest, &size);
        if (code < ' ' || (code >= 0x7f && code < 0xa0)) {
            *to++ = '?';
        } else {
            to = mempcpy(to, rest.data, size);
        }
        rest = slice_from(rest, size);
    }
    return clean;
}

char *findings_span(struct findings *f, uint64_t s)
{
    return s < 120          ? arena_printf(f->arena, "%" PRIu64 " s", s)
           : s < 2 * HOUR_S ? arena_printf(f->arena, "%" PRIu64 " min", s / 60)
           : s < 2 * DAY_S
               ? arena_printf(f->arena, "%" PRIu64 " h", s / HOUR_S)
               : arena_printf(f->arena, "%" PRIu64 " days", s / DAY_S);
}

/* `values` are those of {name}, {id}, {1} and {2}. */
static char *findings_fill_in(struct findings *f, const char *text,
                              const char *const values[4])
{
    static const char initials[] = "ni12";
    struct buf out = BUF_INIT(SIZE_MAX);
    for (const char *open; (open = strchr(text, '{'));
         text = strchr(open, '}') + 1) {
        buf_append(&out, text, (size_t)(open - text));
        buf_append_str(&out, values[strchr(initials, open[1]) - initials]);
    }
    buf_append_str(&out, text);
    char *filled = findings_clean(f, buf_text(&out));
    buf_release(&out);
    return filled;
}

Pbf__Finding *findings_add(struct findings *f, enum finding_kind kind,
                           const struct survey_member *about, const char *first,
                           const char *second)
{
    const struct finding_row *row = &finding_rows[kind];
    Pbf__ListResponse *r = f->result;
    Pbf__Finding *it = arena_alloc(f->arena, sizeof *it);
    pbf__finding__init(it);
    it->member_id = about ? about->id : 0;
    const char *const values[] = {
        about ? about->name : NULL,
        arena_printf(f->arena, "%" PRIx64, it->member_id), first, second};
    it->name = arena_strdup(f->arena, row->name);
    it->severity = arena_strdup(f->arena, finding_severities[row->severity]);
    it->cause = findings_fill_in(f, row->cause, values);
    it->consequence = findings_fill_in(f, row->consequence, values);
    it->remedy = findings_fill_in(f, row->remedy, values);

    if (r->n_findings == f->capacity) {
        f->capacity = 2 * f->capacity + 8;
        Pbf__Finding **list = arena_alloc(f->arena, f->capacity * sizeof *list);
        for (size_t i = 0; i < r->n_findings; i++) {
            list[i] = r->findings[i];
        }
        r->findings = list;
    }
    size_t at = r->n_findings++;
    for (; at > 0 && finding_kind_of(r->findings[at - 1]) > kind; at--) {
        r->findings[at] = r->findings[at - 1];
    }
    r->findings[at] = it;
    return it;
}

Pbf__ListResponse *findings_compute(const struct survey_view *view,
                                    uint64_t witness_wait_s,
                                    struct arena *arena)
{
    struct findings f = {view, witness_wait_s, arena,
                         arena_alloc(arena, sizeof *f.result)};
    pbf__list_response__init(f.result);
    f.result->version = findings_clean(&f, view->own->version);
    f.result->commit = findings_clean(&f, view->own->commit);
    findings_check_availability(&f);
    findings_check_resources(&f);
    return f.result;
}
