/*
 * Records the time of each revision (times/) in a file beside the store. Every
 * heartbeat tick reads the store's revision.
 *
 * A tick gives the exact time of a revision only while this member has applied
 * everything that the cluster has committed. After a start, without a leader,
 * and after a pause of the whole process, this is unknown until a linearizable
 * read has succeeded. Revisions applied until then were created at any time
 * since the last confirmation.
 */
#include <stdlib.h>
#include <time.h>

#include "callers.h"
#include "notes.h"
#include "times.h"

enum {
    /* ticks further apart mean that the process or the clock has stopped */
    PAUSE_S = 2,
};

struct node_times {
    struct node *node;
    struct times list;
    /* last confirmation: all revisions up to that time were applied here; 0:
     * none */
    int64_t seen_s;
    int64_t ticked_s;
    bool is_current; /* this member has applied all committed entries */
    bool is_reading;
    int64_t asked_s; /* start of that read */
    struct replica_read read;
    struct node_notes file;
};

/* ---- the file ---- */

static int server_times_decode(void *list, struct slice bytes)
{
    return times_decode(list, bytes);
}

static bool server_times_encode(void *list, int64_t now_s, struct buf *out)
{
    return times_encode(list, now_s, out);
}

static void times_encode_again(void *list)
{
    struct times *t = list;
    t->is_patched = true;
    t->sealed = 0;
}

static int64_t times_revision_of(const void *list)
{
    return times_revision(list);
}

static const struct node_notes_kind kind = {
    .name = "the times of revisions",
    .bytes_max = TIMES_BYTES_MAX,
    .decode = server_times_decode,
    .encode = server_times_encode,
    .encode_again = times_encode_again,
    .revision = times_revision_of,
};

int node_times_open(struct node *n)
{
    struct node_times *t = mem_zalloc(sizeof *t);
    n->times = t;
    t->node = n;
    times_init(&t->list);
    node_notes_open(&t->file, n, n->paths.times, &kind, &t->list);
    if (t->list.count) {
        t->seen_s = t->list.spans[t->list.count - 1].from_s;
    }
    return 0;
}

/* ---- the clock ---- */

/* Records that new revisions were created since the last confirmation.
 * `confirmed_s`: all revisions up to that time are applied here; 0: unknown. */
static void times_note(struct node_times *t, int64_t now_s, int64_t confirmed_s)
{
    int64_t revision = mvcc_revision(t->node->store.mvcc);
    if (confirmed_s) {
        times_cut(&t->list, revision);
        times_forget(&t->list, mvcc_compact_revision(t->node->store.mvcc));
        node_callers_cut(t->node, revision);
    }
    if (revision > times_revision(&t->list)) {
        times_add(&t->list, revision, t->seen_s, now_s);
    }
    if (confirmed_s) {
        t->seen_s = confirmed_s;
    }
}

static void times_on_read(struct replica_read *rd, int err)
{
    struct node_times *t = container_of(rd, struct node_times, read);
    int64_t now_s = time(NULL);
    t->is_reading = false;
    t->is_current = err == 0 && now_s - t->asked_s <= PAUSE_S;
    if (err == 0) {
        times_note(t, now_s, t->asked_s);
    }
}

/* Whether this member is current. If that is unknown, starts a linearizable
 * read. */
static bool times_is_current(struct node_times *t, int64_t now_s)
{
    struct node *n = t->node;
    bool has_paused = now_s - t->ticked_s > PAUSE_S || now_s < t->ticked_s;
    t->ticked_s = now_s;
    if (has_paused || !replica_has_leader(n->replica)) {
        t->is_current = false;
    }
    if (!t->is_current && !t->is_reading && replica_has_leader(n->replica)) {
        t->is_reading = true;
        t->asked_s = now_s;
        t->read = (struct replica_read){.done = times_on_read};
        replica_read(n->replica, &t->read);
    }
    return t->is_current;
}

void node_times_tick(struct node *n)
{
    struct node_times *t = n->times;
    int64_t now_s = time(NULL);
    if (n->stopping || t == NULL) {
        return;
    }
    if (now_s < t->ticked_s) {
        times_doubt(&t->list, now_s);
    }
    times_note(t, now_s, times_is_current(t, now_s) ? now_s : 0);
    node_notes_save(&t->file, now_s);
}

void node_times_close(struct node *n)
{
    struct node_times *t = n->times;
    if (t == NULL) {
        return;
    }
    node_notes_close(&t->file);
    times_release(&t->list);
    free(t);
    n->times = NULL;
}

/* Ticks first, since the last change may be newer than the last tick. */
const struct times *node_times(void *node)
{
    struct node *n = node;
    if (n->times == NULL) {
        return NULL;
    }
    node_times_tick(n);
    return &n->times->list;
}
