/* Private to survey/. */
#ifndef SERVER_SURVEY_STATE_H
#define SERVER_SURVEY_STATE_H

#include "findings/findings.h"
#include "notes/notes.h"
#include "records.h"
#include "server/listeners/certificates.h"
#include "server/member/node.h"
#include "survey.h"

/* The program of another member, by the first request that it has responded to.
 */
enum survey_program {
    SURVEY_UNKNOWN,
    SURVEY_REPORTS, /* cofre 0.2 or later */
    SURVEY_COFRE_0_1,
    SURVEY_ETCD,
    SURVEY_WITHOUT_USERS, /* the first release of cofre 0.1 */
};

enum survey_agreement { SURVEY_UNCOMPARED, SURVEY_AGREES, SURVEY_DIFFERS };

struct survey_peer {
    struct node *node;
    uint64_t id;
    uint64_t heard_ms;     /* the member was last reachable, or first listed, at
                              this time */
    uint64_t connected_ms; /* beginning of the connection; 0: there is none */
    enum survey_program program; /* kept while the member is down */
    bool is_identified;          /* `program` is that of this connection */
    bool knows_limits, knows_standbys; /* valid as long as `program` is */
    bool has_failed;                   /* the last request got no response */
    Pbf__Report *report;               /* NULL: none on this connection */
    struct peer_exchange *exchange;    /* NULL: no request is under way */
    enum survey_program probe;         /* the program that would serve it */
    /* From its last report, and kept while the member is down, because it will
     * have to apply the same entries; 0: unknown. */
    uint64_t entry_memory_bytes;
    enum survey_agreement agreement; /* of the revisions in `report` */
    /* From a standby's last report with a lag: its revision, and the time at
     * which it was up to date, on the loop's clock. Revision 0: there was none.
     */
    int64_t standby_revision, standby_current_ms;
    uint64_t asked_ms;
    /* node_survey.refresh at the beginning of the last request, and of the last
     * one that has ended. */
    uint64_t asked_refresh, answered_refresh;
};

/* Private to report.c. */
struct survey_records {
    /* The last index of the log at each of the last ticks, the oldest first; 0:
     * that tick was before `term`. */
    uint64_t last_indexes[SURVEY_STALL_S + 1], term;
    struct survey_trend store, disk;
    uint64_t disk_bytes, disk_free_bytes; /* 0 and 0: not measured */
    struct survey_disk_job *disk_job;     /* NULL: no measurement under way */
    struct node_certificate certificate;
    uint64_t next_files_ms;
    int64_t compact_revision;
    uint64_t compacted_ms; /* compact_revision was first seen at this time */
};

/* Private to backups.c, except for the file. */
struct survey_backup_record {
    struct survey_backups last;
    struct survey_jobs jobs;
    bool is_unsaved; /* the file is outdated */
    struct notes file;
    /* Hashes of the addresses of jobs that have begun a backup; 0: unused. */
    uint64_t job_clients[SURVEY_JOBS_MAX];
    uint64_t begun_count;
    struct survey_locks locks;
};

/* A finding, or the summary, at the last survey. */
struct findings_shown {
    enum finding_kind kind; /* FINDING_KINDS: the summary */
    uint64_t key;           /* tells findings of one kind apart */
    uint64_t since_ms;
    char *logged; /* the cause in the log; NULL: it is not logged yet */
};

struct findings_state {
    /* The witness is pending since then; 0: it is not. */
    uint64_t witness_wait_ms;
    uint64_t next_probe_ms; /* the earliest time for replica_probe() */
    struct findings_shown *shown;
    size_t shown_count;
};

/* Private to standby.c. */
struct survey_lag {
    struct node *node;
    struct replica_read probe;
    bool is_reading;
    uint64_t probe_index; /* the read index that it waits for; 0: none yet */
    /* The time and this member's revision when the probe began. */
    int64_t probe_ms, probe_revision;
    bool is_known;
    /* The beginning of the last probe that has ended, on the loop's clock. It
     * is negative if that was before the machine started. */
    int64_t current_ms;
    int64_t revisions; /* that the last probe had to wait for */
    int64_t saved_s;
    struct notes file;
};

struct node_survey {
    uint64_t
        probe_refresh; /* the last one that asks for a check of the witness */
    uint64_t revisions_refresh; /* that revisions.c waits for; 0: none */
    struct findings_state findings;
    struct timer *timer;
    struct survey_peer *peers[MEMBERS_MAX];
    uint32_t peer_count;
    uint64_t refresh;        /* number of calls of node_survey_refresh() */
    uint64_t situation;      /* hash, see survey_notice_changes() */
    uint64_t hurry_until_ms; /* each tick before this time requests reports */
    struct survey_records records;
    struct survey_backup_record backups;
    struct survey_lag lag;
};

/* survey.c */
bool survey_is_reachable(const struct survey_peer *p);

/* backups.c */
extern const struct notes_kind backups_file_kind;
/* The report is valid until the record changes. */
void backups_put(struct survey_backup_record *b, Pbf__Report *r,
                 struct arena *arena);
/* Adds what another member's report has. */
void backups_merge(struct survey_backup_record *b, const Pbf__Report *from);

/* report.c */
void report_start(struct node *n);
void report_tick(struct node *n, uint64_t now_ms);
void report_stop(struct node *n);
/* The report is allocated in `arena`. */
Pbf__Report *report_own(struct node *n, struct arena *arena);

/* standby.c */
void standby_start(struct node *n);
void standby_stop(struct node *n);
/* Notes the lag in a new report. */
void standby_note_report(struct survey_peer *p, const Pbf__Report *r);
/* The lag of this member, or of another one, in `arena`; NULL: it is not a
 * standby. */
Pbf__Lag *standby_own_lag(struct node *n, struct arena *arena);
Pbf__Lag *standby_peer_lag(const struct survey_peer *p, struct arena *arena);

/* revisions.c */
void revisions_report(struct node *n, Pbf__Report *r);
enum survey_agreement revisions_compare(struct node *n, const Pbf__Report *r);
void revisions_tick(struct node *n);

#endif
