/* The members' side of the hub: links, the watches requested on them, and the
 * responses. */
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/array.h"
#include "hub_state.h"
#include "proto/proto.h"

static const char path[] = RPC_PATH(Watch, Watch);

static int hub_answer(struct hub_link *l, struct slice message);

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

/* Requests a watch of the range from revision `start` on; 0: the current
 * one. */
static struct hub_broadcast *
hub_broadcast_new(struct hub_link *l, struct hub_group *g, int64_t start)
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

/* Frees a broadcast without watchers that has no watch at the member, or whose
 * watch has ended there. */
static void hub_broadcast_drop(struct hub_broadcast *b)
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

/* Cancels the watch of a broadcast without watchers, and frees the broadcast
 * now or when its create is acknowledged. */
static void hub_broadcast_cancel(struct hub_broadcast *b)
{
    /* A pending broadcast is freed when its response arrives, since the
     * responses come in the order of the creates. */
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
 * its own. If the member has not responded yet, the broadcast must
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
    /* Clients get their responses in order, so no watcher joins while another
     * one of its stream waits for "created". Each of these has its own
     * broadcast, and a burst of them must not be searched. */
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
        /* It was kept only until its create was acknowledged. */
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

/* Ends the clients' streams as a lost connection does, and frees the link: the
 * clients log in again and resume their watches. */
static void hub_link_lose(struct hub_link *l)
{
    l->hub->config.ops.close(l->uplink);
    end_link(l, GRPC_UNAVAILABLE,
             "the member requires the client to authenticate again");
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

/* ---- a member's responses: created, events, progress, canceled ---- */

struct answer {
    struct hub_header header;
    int64_t id;
    bool created;
    bool canceled;
    int64_t compact_revision;
    struct slice reason;
    struct hub_events events;
    uint32_t capacity; /* capacity of events.list */
};

/* ---- reading ---- */

static int hub_answer_read_header(struct slice message, struct hub_header *ret)
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.wire != PROTO_VARINT) {
            continue;
        }
        if (f.number == RESPONSE_HEADER_CLUSTER_ID) {
            ret->cluster_id = f.value;
        } else if (f.number == RESPONSE_HEADER_MEMBER_ID) {
            ret->member_id = f.value;
        } else if (f.number == RESPONSE_HEADER_REVISION) {
            ret->revision = (int64_t)f.value;
        } else if (f.number == RESPONSE_HEADER_RAFT_TERM) {
            ret->raft_term = f.value;
        }
    }
    return more;
}

static int hub_answer_read_event(struct answer *a, struct slice message)
{
    struct hub_events *e = &a->events;
    struct hub_event event = {.message = message};
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        int err = 0;
        if (f.number == EVENT_TYPE && f.wire == PROTO_VARINT) {
            event.is_delete = f.value != 0;
        } else if (f.number == EVENT_KV && f.wire == PROTO_BYTES) {
            err = proto_decode_number(f.bytes, KEY_VALUE_MOD_REVISION,
                                      &event.revision);
        } else if (f.number == EVENT_PREV_KV && f.wire == PROTO_BYTES) {
            e->prev_bytes += f.bytes.size;
        }
        if (err) {
            return err;
        }
    }
    if (more == 0) {
        ARRAY_RESERVE(e->list, a->capacity, e->count + 1, 4);
        e->list[e->count++] = event;
        e->bytes += event.message.size;
    }
    return more;
}

static void hub_answer_read_number(struct answer *a,
                                   const struct proto_field *f)
{
    switch (f->number) {
    case WATCH_RESPONSE_WATCH_ID:
        a->id = (int64_t)f->value;
        break;
    case WATCH_RESPONSE_CREATED:
        a->created = f->value != 0;
        break;
    case WATCH_RESPONSE_CANCELED:
        a->canceled = f->value != 0;
        break;
    case WATCH_RESPONSE_COMPACT_REVISION:
        a->compact_revision = (int64_t)f->value;
        break;
    default:
        break;
    }
}

static int hub_answer_read_answer(struct slice message, struct answer *a)
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        int err = 0;
        if (f.wire == PROTO_VARINT) {
            hub_answer_read_number(a, &f);
        } else if (f.wire == PROTO_BYTES && f.number == WATCH_RESPONSE_HEADER) {
            err = hub_answer_read_header(f.bytes, &a->header);
        } else if (f.wire == PROTO_BYTES &&
                   f.number == WATCH_RESPONSE_CANCEL_REASON) {
            a->reason = f.bytes;
        } else if (f.wire == PROTO_BYTES && f.number == WATCH_RESPONSE_EVENTS) {
            err = hub_answer_read_event(a, f.bytes);
        }
        if (err) {
            return err;
        }
    }
    return more;
}

/* ---- ends ---- */

/* A create that was rejected, or a watch that a member has ended. */
static void end_broadcast(struct hub_broadcast *b, const struct answer *a)
{
    struct hub_response say = {.header = &a->header,
                               .canceled = true,
                               .compact_revision = a->compact_revision,
                               .reason = a->reason};
    while (!list_empty(&b->watchers)) {
        struct hub_watcher *w =
            container_of(b->watchers.next, struct hub_watcher, in_broadcast);
        struct hub_stream *s = w->stream;
        say.created = a->created && !w->is_created_sent;
        say.watch_id = say.created ? -1 : w->id;
        if (!say.created && !w->is_created_sent) {
            hub_send_created(w, &a->header);
        }
        w->broadcast = NULL;
        hub_watcher_free(w);
        hub_send(s, &say, NULL);
    }
    hub_broadcast_drop(b);
}

/* ---- merging ---- */

static void hub_answer_move_all(struct hub_broadcast *from,
                                struct hub_broadcast *to)
{
    list_each(it, safe, &from->watchers)
    {
        struct hub_watcher *w =
            container_of(it, struct hub_watcher, in_broadcast);
        list_remove(it);
        list_append(&to->watchers, it);
        w->broadcast = to;
        to->count++;
    }
    from->count = 0;
    hub_broadcast_cancel(from);
}

/* Which of two broadcasts of a range stays. True: the watchers of `b` move to
 * `other`; false: the other way round. The one with the lower next revision
 * stays, because it still sends every event that the other's watchers lack. If
 * both are equal, the one stays that does not hold up progress reports
 * (`is_ahead`), then the one with more watchers. */
static bool hub_moves_to_other(const struct hub_broadcast *b,
                               const struct hub_broadcast *other)
{
    if (other->next != b->next) {
        return other->next < b->next;
    }
    return other->is_ahead == b->is_ahead ? other->count >= b->count
                                          : b->is_ahead;
}

/* Merges the broadcasts of a range that have caught up. False: `b` has been
 * freed. */
static bool join_broadcasts(struct hub_broadcast *b)
{
    list_each(it, safe, &b->group->broadcasts)
    {
        struct hub_broadcast *other =
            container_of(it, struct hub_broadcast, in_group);
        /* Broadcasts are created in the order of the list. */
        if (!b->is_live || !other->is_created) {
            break;
        }
        if (other == b || !other->is_live) {
            continue;
        }
        if (hub_moves_to_other(b, other)) {
            hub_answer_move_all(b, other);
            return false;
        }
        hub_answer_move_all(other, b);
    }
    return true;
}

/* ---- created ---- */

static bool has_pending_from_now(const struct hub_group *g)
{
    list_each(it, safe, &g->broadcasts)
    {
        const struct hub_broadcast *b =
            container_of(it, struct hub_broadcast, in_group);
        if (!b->is_created && b->next == 0) {
            return true;
        }
    }
    return false;
}

static void hub_send_all_created(struct hub_broadcast *b,
                                 const struct hub_header *header)
{
    list_each(it, safe, &b->watchers)
    {
        struct hub_watcher *w =
            container_of(it, struct hub_watcher, in_broadcast);
        if (w->next == 0) {
            w->next = header->revision + 1;
        }
        if (!w->is_created_sent) {
            hub_send_created(w, header);
        }
    }
}

static void created(struct hub_broadcast *b, const struct hub_header *header)
{
    list_remove(&b->in_pending);
    b->is_created = true;
    b->is_ahead = b->next > header->revision;
    if (b->next == 0) {
        b->next = header->revision + 1;
    }
    b->is_live = b->next > header->revision;
    hub_send_all_created(b, header);
    if (!join_broadcasts(b)) {
        return;
    }
    if (b->count == 0) { /* no watcher is left */
        hub_broadcast_cancel(b);
    } else if (b->is_ahead && !has_pending_from_now(b->group)) {
        /* Requests a watch from the current revision on, into which the
         * watchers move, so that this broadcast stops holding up progress
         * reports. */
        hub_broadcast_new(b->link, b->group, 0);
    }
}

/* ---- events and progress ---- */

/* As on a member, the client is told to list its keys again. */
static void hub_end_too_large(struct hub_watcher *w,
                              const struct hub_header *header, int64_t revision)
{
    static const char reason[] = "cofre: the events of one revision exceed the "
                                 "proxy's free memory; list the keys again";
    struct hub_stream *s = w->stream;
    const struct hub_response say = {.header = header,
                                     .watch_id = w->id,
                                     .canceled = true,
                                     .compact_revision = revision + 1,
                                     .reason = slice_str(reason)};
    memory_refuse(s->hub->config.budget, REFUSAL_WATCH, slice_str(""), reason);
    w->broadcast->count--;
    w->broadcast = NULL;
    hub_watcher_free(w);
    hub_send(s, &say, NULL);
}

/* A watcher whose client is too slow for these events leaves the broadcast, and
 * gets them when it returns. */
static void hub_send_all_events(struct hub_broadcast *b, struct answer *a)
{
    int64_t first = a->events.list[0].revision;
    int64_t last = a->events.list[a->events.count - 1].revision;
    list_each(it, safe, &b->watchers)
    {
        struct hub_watcher *w =
            container_of(it, struct hub_watcher, in_broadcast);
        if (w->next <= last && !hub_events_fit(w, &a->events)) {
            hub_end_too_large(w, &a->header, last);
            continue;
        }
        bool is_sent = hub_send_events(w, &a->header, &a->events);
        int64_t next = is_sent ? last + 1 : first;
        w->next = w->next > next ? w->next : next;
        if (!is_sent) {
            list_remove(it);
            w->broadcast = NULL;
            b->count--;
        }
    }
    if (b->count == 0) {
        hub_broadcast_cancel(b);
        return;
    }
    b->link->hub->events_coalesced += b->count - 1;
    b->is_live |= last >= a->header.revision;
    b->is_ahead = false;
    b->next = b->next > last ? b->next : last + 1;
    join_broadcasts(b);
}

static void hub_send_progress(struct hub_broadcast *b, const struct answer *a)
{
    int64_t next = a->header.revision + 1;
    list_each(it, safe, &b->watchers)
    {
        struct hub_watcher *w =
            container_of(it, struct hub_watcher, in_broadcast);
        if (w->next > next) {
            continue; /* begins later */
        }
        w->next = next;
        if (w->progress && !w->stream->is_slow) {
            struct hub_response say = {.header = &a->header, .watch_id = w->id};
            hub_send(w->stream, &say, NULL);
        }
    }
    b->is_live = true;
    b->next = b->next > next ? b->next : next;
    join_broadcasts(b);
}

/* True when all watchers of the stream have seen everything up to this
 * revision, so that the client's progress request can be satisfied. */
static bool hub_answer_is_at(const struct hub_stream *s, int64_t revision)
{
    list_each(it, safe, &s->watchers)
    {
        const struct hub_watcher *w =
            container_of(it, struct hub_watcher, in_stream);
        if (!w->is_created_sent || !w->broadcast || !w->broadcast->is_created ||
            w->next > revision + 1) {
            return false;
        }
    }
    return s->count > 0 && !s->is_slow;
}

static void hub_send_all_progress(struct hub_link *l, const struct answer *a)
{
    list_each(it, safe, &l->streams)
    {
        struct hub_stream *s = container_of(it, struct hub_stream, in_link);
        if (s->wants_progress && hub_answer_is_at(s, a->header.revision)) {
            struct hub_response say = {.header = &a->header, .watch_id = -1};
            s->wants_progress = false;
            hub_send(s, &say, NULL);
        }
    }
}

/* ---- dispatching a response ---- */

static struct hub_broadcast *find_broadcast(struct hub_link *l, int64_t id)
{
    struct table_link *t =
        table_find(&l->by_id, table_hash_u64((uint64_t)id, 0));
    for (; t; t = table_next(t)) {
        struct hub_broadcast *b = container_of(t, struct hub_broadcast, table);
        if (b->id == id) {
            return b;
        }
    }
    return NULL;
}

/* After a restart a member no longer knows simple tokens, and a token issued
 * before auth changed is outdated. If the watch is new, its client gets the
 * error. If the client's watch was resumed by the proxy, only the client can
 * log in again, so its stream has to end. */
static bool hub_needs_login(const struct hub_broadcast *b,
                            const struct answer *a)
{
    bool is_login = slice_ends(a->reason, slice_str(PROTO_BAD_TOKEN_TEXT)) ||
                    slice_ends(a->reason, slice_str(PROTO_OLD_RIGHTS_TEXT));
    list_each(it, safe, &b->watchers)
    {
        const struct hub_watcher *w =
            container_of(it, struct hub_watcher, in_broadcast);
        if (is_login && w->is_created_sent) {
            return true;
        }
    }
    return false;
}

static void hub_answer_take_answer(struct hub_link *l, struct answer *a)
{
    struct hub_broadcast *b = find_broadcast(l, a->id);
    if (a->created && a->canceled && !list_empty(&l->pending)) {
        /* A rejected create has no watch id, but the responses to creates
         * arrive in order. */
        b = container_of(l->pending.next, struct hub_broadcast, in_pending);
    }
    if (b == NULL) {
        if (a->id == -1 && !a->created && !a->canceled) {
            hub_send_all_progress(l, a);
        }
        return; /* or the watch was canceled in the meantime */
    }
    if (a->canceled && hub_needs_login(b, a)) {
        hub_link_lose(l);
    } else if (a->canceled) {
        end_broadcast(b, a);
    } else if (a->created) {
        created(b, &a->header);
    } else if (a->events.count) {
        hub_send_all_events(b, a);
    } else {
        hub_send_progress(b, a);
    }
}

/* Handles a WatchResponse from a link. ERR_INVALID: malformed. */
static int hub_answer(struct hub_link *l, struct slice message)
{
    struct answer a = {.events = {.hub = l->hub}};
    int err = hub_answer_read_answer(message, &a);
    if (err == 0) {
        int64_t known = l->header.revision;
        l->header = a.header;
        if (known > a.header.revision) {
            l->header.revision = known;
        }
        hub_answer_take_answer(l, &a);
    }
    hub_events_release(&a.events);
    return err;
}
