/*
 * Keeps the member list in a file of its own, because a member whose store is
 * damaged has to find the others. A thread of the pool writes the file when the
 * list has changed. A failure to write it is logged only.
 */
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "repair.h"
#include "server/internal.h"
#include "server/membership/membership.h"

enum { LIST_BYTES_MAX = 4 << 20 };

struct node_members_file {
    struct buf text; /* contents of the file */
    const char *path;
    bool is_busy;
    int failure; /* errno */
};

static void members_file_write(void *ctx)
{
    struct node_members_file *o = ctx;
    o->failure = file_put(o->path, buf_slice(&o->text));
}

static void members_file_written(void *ctx)
{
    struct node_members_file *o = ctx;
    o->is_busy = false;
    if (o->failure) {
        log_warn("cannot write the member list", LOG_STR("path", o->path),
                 LOG_STR("error", strerror(o->failure)));
    }
}

void node_members_file_save(struct node *n)
{
    if (n->repair.members_file == NULL) {
        n->repair.members_file = mem_zalloc(sizeof *n->repair.members_file);
        n->repair.members_file->path = n->paths.member_list;
        buf_init(&n->repair.members_file->text, LIST_BYTES_MAX);
    }
    struct node_members_file *o = n->repair.members_file;
    struct buf now = BUF_INIT(LIST_BYTES_MAX);
    if (node_known_members(n)->count == 0 || o->is_busy) {
        return;
    }
    node_members_json(n, &now);
    if (slice_eq(buf_slice(&now), buf_slice(&o->text))) {
        buf_release(&now);
        return;
    }
    buf_release(&o->text);
    o->text = now;
    o->is_busy = true;
    loop_offload(n->loop, members_file_write, members_file_written, o);
}

/* Empties a list that does not contain this member, and returns true. */
static bool members_file_drop_foreign(struct node *n, struct members *ms)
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
void node_members_file_read(struct node *n, struct members *ret)
{
    const struct config *c = n->config;
    const char *why;
    struct buf text = BUF_INIT(LIST_BYTES_MAX);
    file_read(n->paths.member_list, &text);
    if (members_from_json(buf_slice(&text), ret) != 0) {
        *ret = (struct members){0};
    }
    buf_release(&text);
    if (members_file_drop_foreign(n, ret)) {
        if (members_parse(c->initial_cluster, c->initial_cluster_token, ret,
                          &why) != 0) {
            *ret = (struct members){0};
        }
        members_file_drop_foreign(n, ret);
    }
    ret->cluster_id = n->cluster_id;
}
