/* Shared by the files of hooks/. */
#ifndef HOOKS_INTERNAL_H
#define HOOKS_INTERNAL_H

#include "base/buf.h"
#include "base/list.h"
#include "mvcc/mvcc.h"
#include "watch/watch.h"
#include "webhooks/webhooks.h"

/* The values of a hook's two keys. */
struct hook_row {
    struct buf prefix;
    char *url;
    bool is_signed;
    bool has_headers;
    const char *fault; /* why the value is invalid; NULL: it is valid */
};
struct hook_progress {
    int64_t revision;     /* everything up to here was delivered */
    int64_t mod_revision; /* 0: the key does not exist */
    char *error;          /* NULL: the last POST succeeded */
    int64_t since_s;
};

/*
 *   HOOK_CHANGES --> HOOK_GAP --> HOOK_STATE --> HOOK_CHANGES
 *
 * A hook leaves HOOK_CHANGES when the next changes were compacted before they
 * were delivered.
 */
enum hook_phase {
    HOOK_CHANGES, /* posts changes, as the watch hub sends them */
    HOOK_GAP,     /* posts which changes are missing */
    HOOK_STATE,   /* posts the keys as they are at `gap_until` */
};

/* A place in the changes that a hook holds. */
struct hook_place {
    size_t part; /* index in hook.parts */
    size_t at;   /* bytes in this part that lie before the place */
    /* Of the last change before the place, and the number of changes of that
     * revision before it. */
    int64_t revision;
    uint32_t index;
    bool is_whole; /* no change of this revision follows */
};

struct hook {
    struct hooks *all;
    struct list link;
    char *name;
    int64_t id;           /* create revision of its key */
    int64_t mod_revision; /* likewise */
    bool is_seen;         /* during hooks_reload() */
    bool is_surplus;      /* HOOKS_MAX hooks are older */
    struct hook_row row;
    struct hook_progress saved; /* as the store has it */
    int64_t resumable;          /* hook_skip_progress() of saved.revision */

    enum hook_phase phase;
    int64_t delivered;           /* everything up to here was delivered */
    struct watch_stream *stream; /* NULL: not in HOOK_CHANGES */
    bool is_compacted;           /* the watch hub has ended the watch */
    struct bytes **parts;        /* encoded events, not delivered yet */
    size_t part_count;
    struct hook_place place; /* in `parts`: what was delivered */
    int64_t gap_until;
    struct buf cursor;  /* HOOK_STATE: the next key */
    uint64_t key_count; /* HOOK_STATE: keys delivered so far */

    bool is_posting;
    struct buf body;
    size_t body_bytes_max;   /* see HOOKS_BODY_BYTES */
    uint32_t posts_at_limit; /* successes since it was last changed */
    uint32_t event_count;    /* `body` has this many events */
    int64_t first_revision;  /* the first event in `body` has this revision */
    /* The target has rejected the next event alone as too large. */
    bool omits_value;
    struct hook_place next_place; /* after a success */
    struct buf next_cursor;       /* likewise; empty: that was the last page */

    char *error; /* NULL: the last POST succeeded */
    int64_t since_s;
    uint32_t failures_in_row;
    uint64_t retry_ms; /* no POST before this time */
    /* Time of the last write of progress, or of the start. */
    uint64_t saved_ms;
    uint64_t posts, failures;
};

struct hooks {
    struct hooks_callbacks callbacks;
    struct watch_hub *watch;
    struct mvcc *store; /* NULL: this member does not lead */
    uint64_t now_ms;
    int64_t unix_s;
    struct list list;
    struct watch_stream *own; /* watches HOOKS_PREFIX; NULL without hooks */
    int64_t read_revision;    /* when the keys there were read */
    bool is_stale;            /* a key under HOOKS_PREFIX has changed */
};

/* ---- row.c ---- */
void hook_row_read(struct slice json, struct hook_row *ret);
void hook_row_release(struct hook_row *row);
void hook_progress_read(const struct mvcc_kv *kv, struct hook_progress *ret);
void hook_progress_release(struct hook_progress *progress);
/* Proposes to store the progress of a hook, unless the hook was removed. */
void hook_save(struct hook *h, int64_t revision);

/* ---- body.c: encodes the body of the next POST ---- */
/* Whether the hook holds a change behind `place`. */
bool hook_has_change(const struct hook *h);
/* False: there is nothing to post. */
bool hook_encode_changes(struct hook *h);
void hook_encode_gap(struct hook *h);
/* Errors as of mvcc_range(). */
int hook_encode_state(struct hook *h);

/* ---- sign.c ---- */
/* Sends the body. */
void hook_post(struct hook *h);

/* ---- hook.c ---- */
/* Appends the range_end of all keys with this prefix. */
void hook_prefix_end(struct slice prefix, struct buf *ret);
struct hook *hook_new(struct hooks *all, const char *name);
void hook_free(struct hook *h);
/* Watches the changes after `delivered`. */
void hook_watch(struct hook *h);
void hook_run(struct hook *h);
/* The revision up to which everything was delivered. A hook that waits for
 * changes has those of the whole store. */
int64_t hook_position(const struct hook *h);
/* Moves past the revisions after this one that have only written progress. The
 * keys of the progress show them even after a compaction. */
int64_t hook_skip_progress(const struct hooks *all, int64_t revision);
/* Takes ownership of `error`. */
void hook_fail(struct hook *h, uint64_t retry_after_ms, char *error);

static inline bool hook_is_own_key(struct slice key)
{
    return slice_starts(key, slice_str(HOOKS_PREFIX));
}

#endif
