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
         "its clients read and write other data than those of {name}",
         "decide which data stay; on each host whose data are to give way, "
         "run: cofre-recover --join",
         true},
    [FINDING_WAITS_FOR_NEWER] =
        {"waits_for_newer", FINDING_CRITICAL,
         "the witness makes {name} wait for {1}",
         "the cluster accepts no writes",
         "start that member; if it is lost for good, and its newer writes "
         "with it, on the host of {name} run: cofre-recover",
         true},
    [FINDING_TLS_MISSING] =
        {"tls_missing", FINDING_CRITICAL,
         "the cluster uses TLS between members, and {name} was started without "
         "it",
         "{name} has no leader",
         "restore its TLS settings; or, to turn TLS off, start each member "
         "with ETCD_PEER_ALLOW_PLAINTEXT=true"},
    [FINDING_PLAINTEXT_REFUSED] =
        {"plaintext_refused", FINDING_CRITICAL,
         "{name} has turned TLS between members off, and the others have not",
         "{name} has no leader",
         "start the other members without TLS, too; or, while they have a "
         "leader, on one of them run: cofrectl member update {id} "
         "--peer-urls={1}"},
    [FINDING_NO_MAJORITY] =
        {"no_majority", FINDING_CRITICAL,
         "a majority of the voters does not answer: {1}",
         "the cluster has no leader, and accepts no writes",
         "start {2}, or repair the network; if they are lost for good, on a "
         "remaining host run: cofre-recover"},
    [FINDING_NO_LEADER] =
        {"no_leader", FINDING_CRITICAL,
         "a majority of the voters answers, but has elected no leader",
         "the cluster accepts no writes",
         "an election takes seconds; if this lasts, start a member with "
         "--log-level debug:raft, which logs the reason of each vote"},
    [FINDING_CORRUPT] =
        {"corrupt", FINDING_CRITICAL,
         "the alarm CORRUPT is active: the stores of the members differ",
         "the cluster refuses reads and writes",
         "replace the member that `cofrectl alarm list` names, then run: "
         "cofrectl alarm disarm"},
    [FINDING_NO_SPACE] =
        {"no_space", FINDING_CRITICAL,
         "the alarm NOSPACE is active: a store has reached its quota",
         "the cluster accepts only reads and deletions",
         "delete keys that you do not need, or raise --quota-backend-bytes; "
         "then run `cofrectl reclaim`, or its steps: cofrectl endpoint status "
         "-w fields | grep Revision; "
         "cofrectl compaction --physical REVISION; cofrectl defrag --cluster; "
         "cofrectl alarm disarm"},
    [FINDING_MEMBER_UNLISTED] =
        {"member_unlisted", FINDING_WARNING,
         "{name} has not answered for {1}, and is in no list of hosts",
         "it is still a member, and counts as a failed one",
         "run: cofrectl member remove {id}"},
    [FINDING_MEMBER_DOWN] =
        {"member_down", FINDING_WARNING, "{name} has not answered for {1}",
         "{2}",
         "start it; if it is lost for good, run: cofrectl member remove {id}"},
    [FINDING_MEMBER_UNREADY] = {"member_unready", FINDING_WARNING,
                                "{name} is not ready: {1}",
                                "it may not serve clients, or lead",
                                "this usually ends without a command; if it "
                                "lasts, read the log of {name}"},
    [FINDING_MEMBER_STALLED] =
        {"member_stalled", FINDING_WARNING,
         "{name} responds, but does not keep up with the log",
         "it counts as a failed voter",
         "wait if it is catching up; otherwise check the disk of {name}, and "
         "its network connection to the leader"},
    [FINDING_LINK_DOWN] =
        {"link_down", FINDING_WARNING, "{name} has no connection to {1}",
         "the two do not count for the same majority",
         "check the network, the peer URLs and the certificates of both"},
    [FINDING_WITNESS_NOT_SET] =
        {"witness_not_set", FINDING_WARNING, "the witness is not set on {name}",
         "the witness replaces no member",
         "restart {name} with the COFRE_WITNESS or --witness of the other "
         "members",
         true},
    [FINDING_WITNESS_UNAVAILABLE] =
        {"witness_unavailable", FINDING_WARNING,
         "the witness is not available to {name}: {1}",
         "the witness replaces no member",
         "make the same storage reachable and writable on all hosts", true},
    [FINDING_WITNESS_IN_USE] =
        {"witness_in_use", FINDING_WARNING, "the witness replaces {1}",
         "writes stop if another member fails",
         "bring the member back; this ends when it has caught up", true},
    [FINDING_NO_WITNESS] =
        {"no_witness", FINDING_WARNING, "the two voters have no witness",
         "writes stop if either fails",
         "add a third host, or restart both with COFRE_WITNESS or --witness"},
    [FINDING_WRITES_SET_ASIDE] =
        {"writes_set_aside", FINDING_WARNING,
         "the former data of {name} holds {1}, which the cluster lacks",
         "clients may have been told that these writes succeeded",
         "copy the keys that you need from {2}, as docs/failures.md describes, "
         "then delete that directory"},
    [FINDING_QUOTA] = {"quota", FINDING_WARNING, "the store of {name} has {1}",
                       "at the quota the cluster refuses writes",
                       "raise --quota-backend-bytes; or delete keys, and to "
                       "free all history run `cofrectl reclaim`, or its steps: "
                       "cofrectl compaction --physical "
                       "{2}; cofrectl defrag --cluster"},
    [FINDING_PREFIX_QUOTA] =
        {"prefix_quota", FINDING_WARNING, "{1} 80 % of the quota or more",
         "at its quota the writes that enlarge a prefix are refused",
         "delete keys, or raise the quota; to see the prefixes, run: cofrectl "
         "quota list"},
    [FINDING_DISK] =
        {"disk", FINDING_WARNING, "the disk of {name} has {1}",
         "the member ends when a write fails, and needs as much free space as "
         "its store has for a repair or a defragmentation",
         "free space on that disk, or enlarge it"},
    [FINDING_CERTIFICATE] =
        {"certificate", FINDING_WARNING, "the certificate of {2} on {name} {1}",
         "new connections fail from then on",
         "replace the file, which needs no restart; for one of `cofrectl "
         "cert` run: cofrectl cert renew"},
    [FINDING_BACKUP_OLD] =
        {"backup_old", FINDING_WARNING, "the last full backup was made {1} ago",
         "the loss of all volumes can lose the writes since then",
         "read the log of the backup job; for a single backup run: cofrectl "
         "snapshot save backup.db"},
    [FINDING_MEMBER_SLOW] =
        {"member_slow", FINDING_WARNING, "{1}",
         "writes are slow if another member fails",
         "check the disk, the processors and the network of {name}"},
    [FINDING_NOT_COMPACTED] =
        {"not_compacted", FINDING_WARNING,
         "the store keeps {1} revisions, and nothing compacts them",
         "the store grows with each write until it reaches its quota",
         "set --auto-compaction-retention (ETCD_AUTO_COMPACTION_RETENTION), "
         "such as 24h; to delete all history once, run: cofrectl compaction "
         "{2}"},
    [FINDING_SETTINGS_DIFFER] =
        {"settings_differ", FINDING_WARNING, "--{1} differs: {2}",
         "the cluster behaves differently for each member that leads or that "
         "a client uses",
         "give --{1} the same value on all members"},
    [FINDING_WITNESS_PENDING] = {"witness_pending", FINDING_INFO,
                                 "the witness is being set up",
                                 "the witness replaces no member yet",
                                 "wait a few seconds"},
    [FINDING_VOTERS_DIFFER] =
        {"voters_differ", FINDING_INFO,
         "the number of voters is {1} on the leader {name}, and {2} on this "
         "member",
         "the summary promises no fault tolerance until they agree",
         "wait a few seconds, or ask the leader"},
    [FINDING_CLIENT_DELAYED] =
        {"client_delayed", FINDING_INFO, "{name} is saturated, and delays {1}",
         "requests above a client's share wait, or are refused",
         "to see the clients and their requests, run: cofrectl top --cluster"},
    [FINDING_VERSIONS_DIFFER] = {"versions_differ", FINDING_INFO,
                                 "the versions differ: {1}",
                                 "features that need all members are refused",
                                 "upgrade the other members, one at a time"},
    [FINDING_OPEN_ACCESS] =
        {"open_access", FINDING_INFO,
         "{name} serves {1} without users or client certificates",
         "whoever reaches that address can read and change all keys",
         "unless a firewall or a private network protects it, add the user "
         "root and run: cofrectl auth enable"},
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
