/*
 * Records the client of each change made through this member (callers/) in a
 * file beside the store. With --note-callers=false nothing is recorded, and the
 * file is deleted, since addresses are personal data.
 */
#include <stdlib.h>
#include <time.h>

#include "base/log.h"
#include "callers.h"
#include "notes.h"

struct node_callers {
    struct callers *list;
    struct node_notes file;
    int64_t saved_s;
};

static int server_callers_decode(void *list, struct slice bytes)
{
    return callers_decode(list, bytes);
}

static bool server_callers_encode(void *list, int64_t now_s, struct buf *out)
{
    return callers_encode(list, out);
}

static void server_callers_encode_again(void *list)
{
    callers_encode_again(list);
}

static int64_t callers_revision_of(const void *list)
{
    return callers_revision(list);
}

static const struct node_notes_kind kind = {
    .name = "the callers of changes",
    .bytes_max = CALLERS_BYTES_MAX,
    .decode = server_callers_decode,
    .encode = server_callers_encode,
    .encode_again = server_callers_encode_again,
    .revision = callers_revision_of,
};

int node_callers_open(struct node *n)
{
    if (!n->config->note_callers) {
        node_notes_delete(n->paths.callers, &kind);
        return 0;
    }
    struct node_callers *c = mem_zalloc(sizeof *c);
    n->callers = c;
    c->list = callers_new();
    node_notes_open(&c->file, n, n->paths.callers, &kind, c->list);
    return 0;
}

struct callers *node_callers_list(struct node *n)
{
    return n->callers ? n->callers->list : NULL;
}

/* Every write adds a few bytes of overhead to the file, so write once a second.
 */
void node_callers_tick(struct node *n)
{
    struct node_callers *c = n->callers;
    int64_t now_s = time(NULL);
    if (c && !n->stopping && now_s != c->saved_s) {
        c->saved_s = now_s;
        node_notes_save(&c->file, now_s);
    }
}

void node_callers_cut(struct node *n, int64_t revision)
{
    if (n->callers && callers_cut(n->callers->list, revision)) {
        log_warn(
            "the store has lost revisions; deleting the callers of changes",
            LOG_INT("revision", revision));
    }
}

void node_callers_close(struct node *n)
{
    struct node_callers *c = n->callers;
    if (c == NULL) {
        return;
    }
    node_notes_close(&c->file);
    callers_free(c->list);
    free(c);
    n->callers = NULL;
}
