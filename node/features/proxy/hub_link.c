/* The members' side of the hub: links, and the watches requested on them. */
#include <stdlib.h>

#include "hub_state.h"

static const char path[] = RPC_PATH(Watch, Watch);

/* ---- requests upstream ---- */

static void send_request(struct hub_link *l, uint32_t number,
                         struct slice request)
{
    struct buf b = BUF_INIT(UINT32_MAX);
    proto_add_message(&b, number, request);
    l->hub->config.ops.send(l->uplink, buf_slice(&b));
    buf_release(&b);
}

/* Always requests progress notifications and previous values, because any
 * watcher of the broadcast may need them. Each watcher gets only what its
 * client has requested. */
static void proxy_hub_link_send_create(struct hub_broadcast *b)
{
    struct hub_link *l = b->link;
    struct buf request = BUF_INIT(UINT32_MAX);
    b->id = ++l->last_id;
    proto_add_bytes(&request, WATCH_CREATE_REQUEST_KEY, b->group->key);
    proto_add_bytes(&request, WATCH_CREATE_REQUEST_RANGE_END, b->group->end);
    proto_add_u64(&request, WATCH_CREATE_REQUEST_START_REVISION,
                  (uint64_t)b->next);
    proto_add_u64(&request, WATCH_CREATE_REQUEST_PROGRESS_NOTIFY, true);
    proto_add_u64(&request, WATCH_CREATE_REQUEST_PREV_KV, true);
    proto_add_u64(&request, WATCH_CREATE_REQUEST_WATCH_ID, (uint64_t)b->id);
    table_add(&l->by_id, &b->table, table_hash_u64((uint64_t)b->id, 0));
    list_append(&l->pending, &b->in_pending);
    send_request(l, WATCH_REQUEST_CREATE_REQUEST, buf_slice(&request));
    buf_release(&request);
}

void hub_request_progress(struct hub_link *l)
{
    if (l->is_up) {
        send_request(l, WATCH_REQUEST_PROGRESS_REQUEST, slice_of(NULL, 0));
    }
}

/* ---- groups and broadcasts ---- */

static struct hub_group *group_of(struct hub_link *l, struct slice key,
                                  struct slice end)
{
    uint64_t hash = table_hash(key) ^ 31 * table_hash(end);
    struct table_link *t = table_find(&l->by_range, hash);
    for (; t; t = table_next(t)) {
        struct hub_group *g = container_of(t, struct hub_group, table);
        if (slice_eq(g->key, key) && slice_eq(g->end, end)) {
            return g;
        }
    }
    struct hub_group *g = mem_zalloc(sizeof *g + key.size + end.size);
    uint8_t *at = (uint8_t *)(g + 1);
    memcpy(at, key.data, key.size);
    if (end.size) {
        memcpy(at + key.size, end.data, end.size);
    }
    g->key = slice_of(at, key.size);
    g->end = slice_of(at + key.size, end.size);
    list_init(&g->broadcasts);
    list_append(&l->groups, &g->link);
    table_add(&l->by_range, &g->table, hash);
    return g;
}

struct hub_broadcast *hub_broadcast_new(struct hub_link *l, struct hub_group *g,
                                        int64_t start)
{
    struct hub_broadcast *b = mem_zalloc(sizeof *b);
    b->link = l;
    b->group = g;
    b->next = start;
    list_init(&b->in_pending);
    list_init(&b->watchers);
    list_append(&g->broadcasts, &b->in_group);
    list_append(&l->broadcasts, &b->in_link);
    if (l->is_up) {
        proxy_hub_link_send_create(b);
    }
    return b;
}

void hub_broadcast_drop(struct hub_broadcast *b)
{
    struct hub_link *l = b->link;
    struct hub_group *g = b->group;
    if (b->id) {
        table_remove(&l->by_id, &b->table);
    }
    list_remove(&b->in_pending);
    list_remove(&b->in_group);
    list_remove(&b->in_link);
    if (list_empty(&g->broadcasts)) {
        table_remove(&l->by_range, &g->table);
        list_remove(&g->link);
        free(g);
    }
    free(b);
}

void hub_broadcast_cancel(struct hub_broadcast *b)
{
    /* A pending broadcast is freed when it is answered, since the answers come
     * in the order of the creates. */
    if (b->id && !b->is_created) {
        return;
    }
    if (b->id) {
        struct buf request = BUF_INIT(64);
        proto_add_u64(&request, WATCH_CANCEL_REQUEST_WATCH_ID, (uint64_t)b->id);
        send_request(b->link, WATCH_REQUEST_CANCEL_REQUEST,
                     buf_slice(&request));
        buf_release(&request);
    }
    hub_broadcast_drop(b);
}

/* Whether a new or returning watcher may join this broadcast instead of getting
 * its own. If the member has not answered yet, the broadcast must
 * begin where the watcher does; the member's check of the token then counts for
 * both. Later the broadcast must have caught up and not be ahead of the
 * watcher, and a watcher with a token cannot join, since no member would check
 * its token. */
static bool may_join(const struct hub_watcher *w, const struct hub_broadcast *b)
{
    if (!b->is_created) {
        return b->next == w->next;
    }
    return b->link->token.size == 0 && b->is_live && w->next > 0 &&
           b->next <= w->next;
}

void hub_subscribe(struct hub_watcher *w)
{
    struct hub_link *l = w->stream->link;
    struct hub_group *g = group_of(l, w->key, w->end);
    struct hub_broadcast *found = NULL;
    /* Clients are answered in order, so no watcher joins while another one of
     * its stream waits for "created". Each of these has its own broadcast, and
     * a burst of them must not be searched. */
    bool must_wait = w->stream->created_pending > !w->is_created_sent;
    list_each(it, safe, &g->broadcasts)
    {
        struct hub_broadcast *b =
            container_of(it, struct hub_broadcast, in_group);
        if (must_wait || found) {
            break;
        }
        found = may_join(w, b) ? b : NULL;
    }
    if (found == NULL) {
        found = hub_broadcast_new(l, g, w->next);
    }
    w->broadcast = found;
    found->count++;
    list_append(&found->watchers, &w->in_broadcast);
    if (found->is_created && !w->is_created_sent) {
        hub_send_created(w, &l->header);
    }
}

void hub_unsubscribe(struct hub_watcher *w)
{
    struct hub_broadcast *b = w->broadcast;
    if (b) {
        list_remove(&w->in_broadcast);
        w->broadcast = NULL;
        if (--b->count == 0) {
            hub_broadcast_cancel(b);
        }
    }
}

/* ---- the uplink's events ---- */

static void proxy_hub_link_on_up(void *ctx)
{
    struct hub_link *l = ctx;
    l->is_up = true;
    list_each(it, safe, &l->broadcasts)
    {
        proxy_hub_link_send_create(
            container_of(it, struct hub_broadcast, in_link));
    }
}

static void proxy_hub_link_on_message(void *ctx, struct slice message)
{
    hub_answer(ctx, message); /* malformed messages are ignored */
}

static void forget_session(struct hub_link *l)
{
    l->is_up = false;
    list_each(it, safe, &l->broadcasts)
    {
        struct hub_broadcast *b =
            container_of(it, struct hub_broadcast, in_link);
        if (b->id) {
            table_remove(&l->by_id, &b->table);
        }
        b->id = 0;
        b->is_created = b->is_live = b->is_ahead = false;
        list_remove(&b->in_pending);
        /* It was kept only until its create was answered. */
        if (b->count == 0) {
            hub_broadcast_drop(b);
        }
    }
}

static void link_free(struct hub_link *l)
{
    forget_session(l);
    list_remove(&l->link);
    table_release(&l->by_id);
    table_release(&l->by_range);
    free((void *)(uintptr_t)l->token.data);
    free(l);
}

/* Ends the streams of all its clients, and frees it. */
static void end_link(struct hub_link *l, enum grpc_code code, const char *text)
{
    struct hub *h = l->hub;
    forget_session(l);
    while (!list_empty(&l->streams)) {
        struct hub_stream *s =
            container_of(l->streams.next, struct hub_stream, in_link);
        list_remove(&s->in_link);
        list_each(it, safe, &s->watchers)
        {
            hub_unsubscribe(container_of(it, struct hub_watcher, in_stream));
        }
        s->link = NULL;
        h->config.end(s->ctx, code, text);
    }
    link_free(l);
}

void hub_link_lose(struct hub_link *l)
{
    l->hub->config.ops.close(l->uplink);
    end_link(l, GRPC_UNAVAILABLE, "the member wants a new login");
}

static bool proxy_hub_link_on_down(void *ctx, enum grpc_code code,
                                   const char *text)
{
    struct hub_link *l = ctx;
    if (uplink_may_resume(code, text, l->has_leader)) {
        forget_session(l);
        return true;
    }
    end_link(l, code, text);
    return false;
}

struct hub_link *hub_link_get(struct hub *h, const struct credentials *c)
{
    static const struct uplink_handler handler = {proxy_hub_link_on_up,
                                                  proxy_hub_link_on_message,
                                                  proxy_hub_link_on_down};
    list_each(it, safe, &h->links)
    {
        struct hub_link *l = container_of(it, struct hub_link, link);
        if (slice_eq(l->token, c->token) && l->has_leader == c->has_leader) {
            return l;
        }
    }
    struct hub_link *l = mem_zalloc(sizeof *l);
    l->hub = h;
    l->token =
        slice_of(c->token.size ? mem_dup(c->token.data, c->token.size) : NULL,
                 c->token.size);
    l->has_leader = c->has_leader;
    list_init(&l->streams);
    list_init(&l->groups);
    list_init(&l->broadcasts);
    list_init(&l->pending);
    list_append(&h->links, &l->link);
    l->uplink =
        h->config.ops.open(h->config.ops.ctx, path, c->metadata, &handler, l);
    return l;
}

void hub_link_release(struct hub_link *l)
{
    if (list_empty(&l->streams)) {
        l->hub->config.ops.close(l->uplink);
        link_free(l);
    }
}
