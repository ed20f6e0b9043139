/*
 * The format of the changes that were made since a backup. They are stored in
 * change files. A chain consists of a full backup and the change files after
 * it, without a gap. The name of a change file has the time of the chain's full
 * backup, which identifies the chain; the time before which all changes are
 * stored; the first and the last revision; and a label (label.h):
 *
 *   changes-20261219T000000Z-20261219T010203Z-4712-4800LABEL.gz
 *
 * An encrypted one ends in .gz.age. Change files may overlap. An empty one
 * (4801-4800) records that there was no change up to its time.
 *
 * The content is compressed by gzip, which adds a checksum. Concatenated change
 * files are a valid change file. Each begins with "cofre changes 1\n", followed
 * by records of a letter and numbers as in varint.h:
 *
 *   c  revision, sub, is_delete, size; the KeyValue    a change
 *   l  id, ttl_s                                       a lease
 *   t  revision, from_s, to_s                          a span of times.h
 *
 * A change of revision 0 has an observation (observation.h) in the place of its
 * KeyValue. Readers up to cofre 0.3 skip it, but would reject another letter.
 */
#ifndef CLIENT_BACKUP_CHANGES_H
#define CLIENT_BACKUP_CHANGES_H

#include <time.h>

#include "base/buf.h"
#include "label.h"
#include "observation.h"
#include "proto/kv.pb-c.h"
#include "restore/restore.h"
#include "times/times.h"

enum {
    CHANGES_NAME_SIZE = 160,
    CHANGES_UNKNOWN_TTL_S = 60,  /* for a lease whose TTL was never read */
    CHANGES_PLAIN_MAX = 1 << 30, /* bytes of an uncompressed change file */
};

struct change_file {
    char name[CHANGES_NAME_SIZE];
    time_t chain; /* Unix time of the chain's full backup, which identifies the
                     chain */
    time_t until; /* all changes before this second are stored */
    int64_t first, last; /* revisions; first == last + 1: no change */
    struct label label;
    bool is_encrypted;
    uint64_t size;   /* bytes */
    bool is_expired; /* no longer needed; set by retention_choose() */
};

/* Sets p->name from the other fields. */
void changes_make_name(struct change_file *p);
/* False: `name` is not that of a change file. */
bool changes_parse_name(const char *name, struct change_file *ret);

/* ---- writing: into a buffer that begins with changes_begin() ---- */
void changes_begin(struct buf *plain);
void changes_add(struct buf *plain, const struct restore_change *c);
/* `sub` is the number of the event within its revision, from 0. */
void changes_add_event(struct buf *plain, const Pb__Event *event, uint32_t sub);
void changes_add_lease(struct buf *plain, int64_t id, int64_t ttl_s);
void changes_add_time(struct buf *plain, const struct times_span *s);
void changes_add_observation(struct buf *plain, const struct observation *o);

/* ---- reading ---- */
enum changes_kind {
    CHANGES_CHANGE,
    CHANGES_LEASE,
    CHANGES_TIME,
    CHANGES_OBSERVATION
};
struct changes_record {
    enum changes_kind kind;
    struct restore_change change; /* its KeyValue or observation is borrowed */
    struct restore_lease lease;
    struct times_span time;
};

/* Decodes the next record and advances `rest` past it. ERR_NOT_FOUND: no record
 * is left. ERR_CORRUPT. */
int changes_next(struct slice *rest, struct changes_record *ret);

#endif
