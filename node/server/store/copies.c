/*
 * Keeps the member list and the epochs in files of their own, because a member
 * whose store is damaged has to find the others, and to know the branch of its
 * log. A thread of the pool writes a file when its content has changed. A
 * failure to write it is logged only.
 */
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "server/history/history.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "store.h"

/* The epochs need far less than the members. */
enum { COPY_BYTES_MAX = MEMBERS_JSON_MAX };

struct node_copy {
    struct buf text; /* contents of the file */
    const char *path;
    bool is_busy;
    int failure; /* errno */
};

static void copies_write(void *ctx)
{
    struct node_copy *o = ctx;
    o->failure = file_put(o->path, buf_slice(&o->text));
}

static void copies_written(void *ctx)
{
    struct node_copy *o = ctx;
    o->is_busy = false;
    if (o->failure) {
        log_warn("cannot write a file that is needed to repair the store",
                 LOG_STR("path", o->path),
                 LOG_STR("error", strerror(o->failure)));
    }
}

static void copies_put(struct node *n, struct node_copy **copy,
                       const char *path, struct slice content)
{
    if (*copy == NULL) {
        const struct node_copy empty = {BUF_INIT(COPY_BYTES_MAX), path};
        *copy = mem_dup(&empty, sizeof empty);
    }
    struct node_copy *o = *copy;
    if (!o->is_busy && !slice_eq(content, buf_slice(&o->text))) {
        buf_reset(&o->text, o->text.max);
        buf_append_slice(&o->text, content);
        o->is_busy = true;
        loop_offload(n->loop, copies_write, copies_written, o);
    }
}

void node_copies_save(struct node *n)
{
    /* A removed member keeps its last list. If it loses its store, it can then
     * still learn of its removal. */
    if (members_find(node_known_members(n), n->id)) {
        struct buf json = BUF_INIT(COPY_BYTES_MAX);
        node_members_json(n, &json);
        copies_put(n, &n->repair.members_copy, n->paths.member_list,
                   buf_slice(&json));
        buf_release(&json);
    }
    struct lineage l = *node_lineage(n);
    if (l.count) {
        /* Without the position, the file changes only with an election. */
        l.index = l.epochs[l.count - 1].index;
        l.revision = l.epochs[l.count - 1].revision;
        struct bytes *encoded = lineage_encode(&l);
        copies_put(n, &n->repair.epochs_copy, n->paths.epochs,
                   bytes_slice(encoded));
        bytes_unref(encoded);
    }
}

void node_copies_read_epochs(const struct node *n, struct lineage *ret)
{
    struct buf encoded = BUF_INIT(COPY_BYTES_MAX);
    file_read(n->paths.epochs, &encoded);
    lineage_decode(buf_slice(&encoded), ret);
    buf_release(&encoded);
}

/* Empties a list that does not contain this member, and returns true. */
static bool copies_drop_foreign(struct node *n, struct members *ms)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    const struct member *self = members_find_urls(ms, own->urls, own->count);
    if (n->id == 0 && self) {
        /* A damaged log may lack this member's id. */
        n->id = self->id;
    }
    if (members_find(ms, n->id)) {
        return false;
    }
    members_release(ms);
    *ms = (struct members){0};
    return true;
}

/* Without the file, uses --initial-cluster: the first members may still run. */
void node_copies_read_members(struct node *n, struct members *ret)
{
    const struct config *c = n->config;
    const char *why;
    struct buf text = BUF_INIT(COPY_BYTES_MAX);
    file_read(n->paths.member_list, &text);
    if (members_from_json(buf_slice(&text), ret) != 0) {
        *ret = (struct members){0};
    }
    buf_release(&text);
    if (copies_drop_foreign(n, ret)) {
        if (members_parse(c->initial_cluster, c->initial_cluster_token, ret,
                          &why) != 0) {
            *ret = (struct members){0};
        }
        copies_drop_foreign(n, ret);
    }
    ret->cluster_id = n->cluster_id;
}
