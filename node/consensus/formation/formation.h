/*
 * Decides how a host without data begins: as one of the first members of a new
 * cluster, as a new member of a running one, or in place of a member whose data
 * it has lost; and which of two clusters that were formed separately joins the
 * other. docs/reference/discovery.md lists all decisions.
 *
 * Pure: member_decide() calls it with the reports of the other hosts, and
 * server/lifecycle/execute_form.c executes the decisions.
 *
 * A new cluster is formed only when all expected hosts report that they have no
 * data. The host whose name sorts first then chooses the bootstrap members
 * (`bootstrap_members`): the data directories that exist at this time, by their
 * random numbers. The others learn the bootstrap members from each other. Only
 * a bootstrap member starts a new cluster, so a volume that is attached later,
 * empty or with data, cannot lead to a second one. The bootstrap members also
 * determine the id of the cluster's history.
 *
 * If the cluster begins with a backup, each bootstrap member then reads its
 * backups and reports the state that it can restore. The host with the newest
 * state makes a cluster of one member from it, and the others join.
 *
 * A host joins a cluster, or replaces one of its members, only if its settings
 * are meant for that cluster. Members keep calling the address of a member that
 * has gone, and that host may have been set up for something else.
 *
 * A standby host never bootstraps. It joins as a standby, unless all voters are
 * at its own site, as they are after a recovery there.
 */
#ifndef FORMATION_FORMATION_H
#define FORMATION_FORMATION_H

#include "base/buf.h"
#include "lineage/lineage.h"
#include "replica/replica.h"

enum formation_state {
    FORMATION_SILENT,  /* the host has not responded */
    FORMATION_WAITING, /* the host has no data, and waits for the others */
    FORMATION_MEMBER,  /* the host has data of a cluster */
};

struct formation_volumes {
    uint64_t list[MEMBERS_MAX];
    uint32_t count;
};

/* The numbers as JSON strings between commas. */
void formation_volumes_encode(const struct formation_volumes *v,
                              struct buf *out);

/* The id of the history that these volumes found; not 0. */
uint64_t history_id_of_bootstrap_members(
    const struct formation_volumes *bootstrap_members);

enum formation_backup_state {
    FORMATION_BACKUP_UNREPORTED, /* cofre 0.1: it expects the host whose name
                                    sorts first to restore */
    FORMATION_BACKUP_UNREAD,     /* the host has not read its backups yet */
    FORMATION_BACKUP_READ,
};

/* The state of the store that a host can restore. */
struct formation_backup {
    enum formation_backup_state state;
    int64_t revision; /* 0: the host has no backup */
    int64_t time_s;   /* Unix time; 0: not known */
};

#define FORMATION_DEFAULT_TOKEN "etcd-cluster"

/* What a host reports of itself. */
struct formation_report {
    enum formation_state state;
    const char *why;  /* SILENT: the cause, a static text; NULL: it does not run
                         or cannot be reached */
    uint64_t process; /* random number of the process; 0: not reported */
    uint64_t volume;  /* random number of the data directory; 0: not reported */
    struct formation_volumes
        bootstrap_members;          /* the volumes that formed the cluster */
    char *expects;                  /* WAITING: see formation_expect() */
    struct formation_backup backup; /* WAITING */
    /* MEMBER: */
    uint64_t member_id;     /* 0: not reported */
    struct members members; /* `cluster_id` and `removed` are set, too */
    struct lineage lineage; /* empty where a member does not report it */
    bool has_leader;        /* true if not reported */
    bool was_written;  /* the cluster has stored keys, users or limits; true if
                          not reported */
    int64_t changed_s; /* Unix time of the last change; 0: not known */
    bool has_other_site; /* it runs with --standby-of */
    /* cofre 0.6 and earlier report none of the following. */
    char *token;      /* its --initial-cluster-token; NULL: not reported */
    bool has_log_end; /* it reports the rest, and takes part in recoveries */
    uint64_t last_term, last_index; /* the last entry of its log */
    bool lacks_store;
    bool is_unready; /* its store is missing or damaged, or it is still joining
                      */
    /* The member that it has agreed to recover from, possibly itself; 0: none.
     */
    uint64_t survivor;
};

/* The JSON of a report. */
void formation_report_encode(const struct formation_report *r, struct buf *out);
/* ERR_INVALID: it is not the JSON of a report. The caller releases *ret in any
 * case. */
int formation_report_decode(struct slice json, struct formation_report *ret);
void formation_report_release(struct formation_report *r);

/* A host without data. */
struct formation {
    /* The hosts of --initial-cluster and --standby-of, and this host. With
     * --standby-of, those at this host's site have `is_standby`. */
    const struct members *expected;
    const struct member *self; /* this host's element of `expected` */
    char *expects;
    const char *token; /* --initial-cluster-token; NULL: it has its default */
    /* The number of listed hosts, which has to be odd for a bootstrap; 0: any
     * number will do. */
    uint32_t listed_count;
    bool restores; /* the new cluster begins with a backup */
    struct formation_backup backup;
    uint64_t volume;
    struct formation_volumes bootstrap_members; /* empty: not chosen yet */
    uint64_t began_ms;
    uint32_t rounds;
    uint32_t agreed; /* consecutive rounds in which a majority of the hosts knew
                        that they are bootstrap members */
    /* Time of the last connection by a member with data, which may not be one
     * of the expected hosts; 0: none. */
    uint64_t called_ms;
    /* This host was removed from a cluster whose hosts it does not expect. */
    bool has_former_members;
    /* The same for one of several hosts. They must not start an empty cluster
     * where clients expect the old one. */
    bool has_moved_away;
    /* A report or the former members show that there are two sites. */
    bool has_seen_standby;
    /* A cluster has called this host by another name. Once that member is
     * removed, nothing else shows that this host must not join. */
    bool is_stranger;
    /* The report of the member that has connected, or of a former one; NULL:
     * none. */
    const struct formation_report *caller;
};

/* Text that is equal on two hosts if they expect the same cluster: token,
 * restoration, names and addresses. */
void formation_expect(const struct members *expected, const char *token,
                      bool restores, struct buf *out);

/* The expected host with this member's peer URL; NULL: none has it. */
const struct member *formation_find_host(const struct members *expected,
                                         const struct member *m);

enum formation_action {
    FORMATION_WAIT,
    FORMATION_BOOTSTRAP,    /* start as one of the first members */
    FORMATION_READ_BACKUPS, /* set formation.backup */
    FORMATION_RESTORE,      /* make a cluster of one member from the backup */
    FORMATION_ADD,          /* have the cluster add this host as a learner */
    FORMATION_ADD_STANDBY,
    FORMATION_REPLACE, /* as ADD, but in place of member `old` */
};

struct formation_decision {
    enum formation_action action;
    /* ADD, ADD_STANDBY, REPLACE: the report of a member of the cluster */
    const struct formation_report *cluster;
    /* FOUND: the first members, if they differ from the expected hosts */
    const struct members *first_members;
    const struct member *old; /* REPLACE: an element of cluster->members */
    struct buf why;           /* one sentence for the log; may be empty */
};

/* One round. `reports` has an element for each expected host, that of this host
 * is ignored. *ret borrows from `reports`; the caller releases ret->why. When
 * f->bootstrap_members has changed, the caller stores it before the next
 * report. */
void formation_decide(struct formation *f,
                      const struct formation_report *reports, uint64_t now_ms,
                      struct formation_decision *ret);

/* Whether a host whose quota is `quota_bytes` may join a member that reports
 * the other two figures. A quota of 0 has no limit. Otherwise sets `why`. */
bool formation_fits_quota(uint64_t quota_bytes, uint64_t store_bytes,
                          uint64_t their_quota_bytes, struct buf *why);

/* ---- formation_compare.c: two hosts with data ---- */
enum formation_relation {
    FORMATION_SAME,     /* one cluster; or not comparable */
    FORMATION_COPY,     /* two processes use copies of one data directory */
    FORMATION_YIELDS,   /* separate clusters: `own` was never written to, and
                           joins `other` */
    FORMATION_STAYS,    /* separate clusters: `other` joins `own` */
    FORMATION_CONFLICT, /* separate clusters, both written to */
};
enum formation_relation formation_compare(const struct formation_report *own,
                                          const struct formation_report *other);
/* Whether the cluster with `l` and `ms` has continued the history `history_id`
 * without its member `member_id`, which must then stop. */
bool formation_has_left_behind(const struct lineage *l,
                               const struct members *ms, uint64_t history_id,
                               uint64_t member_id);
/* Whether `theirs` has a voter that `own` has removed or replaced. A recovery
 * on such a host does not end the cluster of `own`. Standbys do not count,
 * because a recovery keeps all that its log lists. */
bool formation_has_retired(const struct members *own,
                           const struct members *theirs);

#endif
