/*
 * Decides what a node does about its membership and its data, from the start of
 * its process, and whether it grants an operator's request. README.md lists all
 * decisions.
 *
 * Pure: server/lifecycle/ builds the view and executes the decision. It then
 * decides again.
 */
#ifndef MEMBER_MEMBER_H
#define MEMBER_MEMBER_H

#include "lifecycle/lifecycle.h"

/* The result of the last request to a host. */
enum member_contact {
    MEMBER_UNKNOWN,  /* there is no recent result */
    MEMBER_SILENT,   /* the request has failed */
    MEMBER_OPAQUE,   /* it runs a program without reports, such as etcd */
    MEMBER_REPORTED, /* `report` is recent */
};

/* Another host, by its peer URL: an expected one, or that of a member. */
struct member_host {
    const char *name;
    uint64_t listed_id; /* the member that is listed there; 0: none */
    bool is_expected;   /* it is in --initial-cluster or --standby-of */
    bool is_own_site;   /* it is only in --initial-cluster */
    bool is_connected;  /* Raft has a connection to the listed member */
    enum member_contact contact;
    bool has_result;        /* a request has ended, however long ago */
    uint32_t failure_count; /* consecutive ones, since the operator's request */
    /* The last report; its state is FORMATION_SILENT after a failure. */
    struct formation_report report;
    /* The report has the end of its log. Unlike report.has_log_end, this also
     * holds for an older version, which was asked for it separately. */
    bool has_log_end;
};

enum member_request_kind {
    MEMBER_NO_REQUEST,
    MEMBER_RECOVER,
    MEMBER_LEAVE,
    MEMBER_JOIN,
};
enum { MEMBER_TEXT_SIZE = 17 * MEMBERS_MAX + 1 }; /* fits all IDs */

/* A command of the operator on this host. */
struct member_request {
    enum member_request_kind kind;
    uint64_t id;       /* the response repeats it */
    bool is_confirmed; /* without this, RECOVER and JOIN only get the verdict */
    /* RECOVER: the members that have begun a recovery, and that the operator
     * declares lost, as names or IDs separated by commas. */
    char lost[MEMBER_TEXT_SIZE];
    /* RECOVER: the IDs of the members that have just responded to the command
     * on their client ports, in the same form. */
    char serving[MEMBER_TEXT_SIZE];
    /* LEAVE: the StatefulSet that is being reduced to `replicas` pods; "":
     * none. */
    char set[MEMBER_TEXT_SIZE];
    int64_t replicas;
};

/* A request is a file in the data directory, so it needs no login, for which
 * there may be no leader. The command sends SIGURG for as long as it waits, and
 * the node works on the request only then, so Ctrl-C withdraws it. The response
 * is another file: "ID 0\n" if granted or "ID 1\n" if not, and then a text. */
#define MEMBER_REQUEST_FILE "request"
#define MEMBER_RESPONSE_FILE "response"
/* After this refusal, cofre-leave turns to the other members. */
#define MEMBER_LEADERLESS_TEXT "this node cannot reach a leader"
void member_request_encode(const struct member_request *r, struct buf *out);
int member_request_decode(struct slice json, /* ERR_INVALID */
                          struct member_request *ret);

/* What is known of this member's removal. */
enum member_removal {
    MEMBER_NOT_REMOVED,
    MEMBER_REMOVAL_REPORTED,  /* by a peer that may be on another branch */
    MEMBER_REMOVAL_CONFIRMED, /* by the log, or by a member with a leader */
    MEMBER_REMOVAL_SETTLED,   /* the others no longer need this member */
};

/* What a peer has just said in rejecting this member's connection. */
enum member_told {
    MEMBER_TOLD_NOTHING,
    MEMBER_TOLD_REMOVED,         /* by a peer of the same history */
    MEMBER_TOLD_REMOVED_BY_ETCD, /* by a peer that has no history ID */
    MEMBER_TOLD_HISTORY_ENDED,   /* by a peer of another history */
    /* The peer has a history ID and this member has none to compare. */
    MEMBER_TOLD_LEFT_BEHIND,
};

enum member_store {
    MEMBER_STORE_USUAL,    /* no repair is due */
    MEMBER_STORE_DAMAGED,  /* it still serves its other keys */
    MEMBER_STORE_REPLACED, /* a new one is on disk beside the damaged one */
};

/* How the requests of a member without a store have fared. */
struct member_store_requests {
    uint32_t denial_count; /* consecutive responses "no store either" */
    uint64_t waited_ms;
    uint64_t alone_ms; /* since a peer was last connected */
};

enum member_log {
    MEMBER_LOG_ABSENT,
    MEMBER_LOG_UNREAD,
    MEMBER_LOG_OPEN,
    MEMBER_LOG_DAMAGED,
    MEMBER_LOG_SHORT, /* it is open, and ends before the store */
    /* It is empty, and is of a first start with another list of hosts. */
    MEMBER_LOG_UNFINISHED,
};

enum member_store_file {
    MEMBER_FILE_UNCHECKED,
    MEMBER_FILE_MISSING, /* although the log has entries */
    MEMBER_FILE_READY,   /* it can be opened or created */
    MEMBER_FILE_OPEN,
};

/* The flags of a start, and what its actions have found so far. */
struct member_start {
    bool is_automatic; /* --initial-cluster-state=auto */
    bool forces; /* --force-new-cluster; cleared by MEMBER_BEGIN_HISTORY */
    bool has_store_file;
    enum member_log log;
    uint64_t log_member_id; /* of an open log */
    bool is_log_empty;
    enum member_store_file store;
    bool can_rebuild, has_peers; /* the sources of a missing store */
    /* There is no other member, or none of them supports replacements. */
    bool is_irreplaceable;
    bool was_written; /* the open store or log has keys, users or roles */

    /* Without data: the host, which each decision advances by one round, and
     * the reports of that round; NULL: the hosts have not been asked. */
    struct formation *formation;
    const struct formation_report *reports;
    uint64_t now_ms;
    bool is_bootstrap_member; /* result of MEMBER_FORM */

    /* cofre --inherit: the directory of a replica whose container is gone. */
    const struct member_directory {
        enum lifecycle_phase phase;
        bool has_store_file, has_left, is_locked;
    } * orphan;
    bool has_left; /* this node, by cofre-leave; set only with `orphan` */
};

struct member_view {
    const struct lifecycle *state;
    /* NULL: the member is running. Otherwise only `state` and `request` are
     * set. */
    const struct member_start *start;
    /* Its `survivor` is this member while it asks the others to agree. */
    const struct formation_report *own;
    const struct member_host *hosts;
    uint32_t host_count;

    bool has_joined; /* it has applied the entry that publishes its name */
    bool is_listed;  /* its own entries, not only its peers, list it */
    bool is_leader;
    uint64_t leaderless_ms; /* 0: it knows a leader, which may be silent */
    bool has_flushed;       /* its store is on disk */
    bool has_compared;      /* its former data, with the cluster's */
    /* Raft has found that the log lacks entries that it has acknowledged. */
    bool has_lost_entries;
    /* Raft has found that this leader's branch replaces the log; 0: none. */
    uint64_t superseded_by, superseded_term;
    enum member_store store;
    bool can_rebuild; /* a damaged store, from the log */
    /* NULL, unless it has no store and is about to request one again. */
    const struct member_store_requests *store_requests;
    enum member_removal removal;
    enum member_told told;
    /* No membership change of this member is under way, or has just failed. */
    bool may_propose;
    uint32_t proposal_count; /* since the start */

    struct member_request request;
    uint64_t request_ms; /* how long it has waited */
    /* For the verdict on a standby: how old its copy is, as a sentence. */
    const char *copy_age;
    /* The report of a member that asks this one to agree to its recovery; NULL:
     * none. `claim_lost` is the `lost` of its request. */
    const struct formation_report *claim;
    const char *claim_lost;
};

enum member_action {
    MEMBER_WAIT,
    /* The steps of a start. */
    MEMBER_SET_ASIDE,  /* rename the member's directory, and begin again */
    MEMBER_INHERIT,    /* the same, and take the orphan's in its place */
    MEMBER_ASK_HOSTS,  /* set `formation` and `reports` */
    MEMBER_FORM,       /* do what the decision's `formation` says */
    MEMBER_CREATE_LOG, /* as --initial-cluster and its state say */
    MEMBER_OPEN_LOG,
    MEMBER_DROP_LOG,      /* delete the empty log, and restart */
    MEMBER_MARK_OUTDATED, /* enter that phase, and restart */
    MEMBER_REPLACE,       /* have the cluster replace this member */
    MEMBER_BEGIN_LOG,     /* of the added member, beside its old files */
    MEMBER_CHECK_STORE,
    MEMBER_REBUILD_STORE, /* from the log */
    MEMBER_REQUEST_STORE, /* run without one, until a peer has sent its own */
    MEMBER_OPEN_STORE,
    MEMBER_RESUME,        /* leave a phase whose cause no longer holds */
    MEMBER_BEGIN_HISTORY, /* continue as the only voter */
    MEMBER_SERVE,
    MEMBER_FAIL_LEFT_BEHIND,
    MEMBER_FAIL_SALVAGED,
    MEMBER_FAIL_LOG, /* it is damaged, short, outdated or unfinished */
    /* These give up the data of a running member. */
    MEMBER_STOP_REMOVED,
    MEMBER_STOP_LEFT_BEHIND,
    MEMBER_REPLACE_SELF, /* restart, and have the cluster replace it */
    MEMBER_SUPERSEDE,    /* restart with an empty log, as the same member */
    MEMBER_YIELD,        /* restart, and join the cluster of `host` */
    MEMBER_ABANDON,      /* stop; the next start has no data. Also at a start */
    /* Repairs. */
    MEMBER_SET_STORE_ASIDE, /* restart without the store */
    MEMBER_PUT_STORE_BACK,  /* continue with the damaged store */
    MEMBER_FINISH_REPAIR,   /* delete the damaged store */
    /* Recoveries. */
    MEMBER_CLAIM,  /* ask the others to agree */
    MEMBER_PLEDGE, /* store `id` as the survivor; 0 releases the pledge */
    MEMBER_FORCE,  /* restart as a new history */
    MEMBER_FOLLOW, /* keep the data, and continue in the history of `host` */
    MEMBER_REJECT_RECOVERY, /* never believe the history `id` */
    /* Membership. */
    MEMBER_CONFIRM_REMOVAL,
    MEMBER_PROMOTE,     /* request the promotion of the member `id` */
    MEMBER_FINISH_JOIN, /* delete the former log, and enter LIFECYCLE_NORMAL */
    MEMBER_TRANSFER,    /* make `id` the leader */
    MEMBER_REMOVE,      /* propose the removal of the member `id` */
    /* These end the request, with `text`. MEMBER_FORCE and MEMBER_ABANDON also
       grant it. */
    MEMBER_GRANT,
    MEMBER_REFUSE,
};

struct member_decision {
    enum member_action action;
    uint64_t id;
    /* The host whose recent report is the evidence; NULL: none is needed. */
    const struct member_host *host;
    /* A rule lacks evidence, so the hosts must be asked, whatever the action.
     */
    bool needs_reports;
    /* Why a damaged store is not repaired yet, for the log; NULL: no reason is
     * known. */
    const char *repair_obstacle;
    struct buf text; /* for the operator; the caller releases it */
    struct formation_decision formation; /* the executor releases its `why` */
};

void member_decide(const struct member_view *v, struct member_decision *ret);

/* How the cluster of a host that has reported relates to this member's. */
enum formation_relation member_relation(const struct member_view *v,
                                        const struct member_host *h);

#endif
