/* Handles a member's answers on a link: created, events, progress, canceled. */
#include <stdlib.h>

#include "base/array.h"
#include "hub_state.h"
#include "proto/proto.h"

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

static int proxy_hub_answer_read_header(struct slice message,
                                        struct hub_header *ret)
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

static int read_mod_revision(struct slice kv, int64_t *ret)
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&kv, &f)) > 0) {
        if (f.number == KEY_VALUE_MOD_REVISION && f.wire == PROTO_VARINT) {
            *ret = (int64_t)f.value;
        }
    }
    return more;
}

static int proxy_hub_answer_read_event(struct answer *a, struct slice message)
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
            err = read_mod_revision(f.bytes, &event.revision);
        }
        if (err) {
            return err;
        }
    }
    if (more == 0) {
        ARRAY_RESERVE(e->list, a->capacity, e->count + 1, 4);
        e->list[e->count++] = event;
    }
    return more;
}

static void proxy_hub_answer_read_number(struct answer *a,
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

static int proxy_hub_answer_read_answer(struct slice message, struct answer *a)
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        int err = 0;
        if (f.wire == PROTO_VARINT) {
            proxy_hub_answer_read_number(a, &f);
        } else if (f.wire == PROTO_BYTES && f.number == WATCH_RESPONSE_HEADER) {
            err = proxy_hub_answer_read_header(f.bytes, &a->header);
        } else if (f.wire == PROTO_BYTES &&
                   f.number == WATCH_RESPONSE_CANCEL_REASON) {
            a->reason = f.bytes;
        } else if (f.wire == PROTO_BYTES && f.number == WATCH_RESPONSE_EVENTS) {
            err = proxy_hub_answer_read_event(a, f.bytes);
        }
        if (err) {
            return err;
        }
    }
    return more;
}

/* ---- ends ---- */

/* A create that was refused, or a watch that a member has ended. */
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

static void proxy_hub_answer_move_all(struct hub_broadcast *from,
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
            proxy_hub_answer_move_all(b, other);
            return false;
        }
        proxy_hub_answer_move_all(other, b);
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
 * revision, so that the client's progress request can be answered. */
static bool proxy_hub_answer_is_at(const struct hub_stream *s, int64_t revision)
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
        if (s->wants_progress &&
            proxy_hub_answer_is_at(s, a->header.revision)) {
            struct hub_response say = {.header = &a->header, .watch_id = -1};
            s->wants_progress = false;
            hub_send(s, &say, NULL);
        }
    }
}

/* ---- interface ---- */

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
    static const char *const reasons[] = {PROTO_BAD_TOKEN_TEXT,
                                          PROTO_OLD_RIGHTS_TEXT};
    bool is_login = slice_eq_str(a->reason, reasons[0]) ||
                    slice_eq_str(a->reason, reasons[1]);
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

static void proxy_hub_answer_take_answer(struct hub_link *l, struct answer *a)
{
    struct hub_broadcast *b = find_broadcast(l, a->id);
    if (a->created && a->canceled && !list_empty(&l->pending)) {
        /* A refused create has no watch id, but creates are answered in
         * order. */
        b = container_of(l->pending.next, struct hub_broadcast, in_pending);
    }
    if (b == NULL) {
        if (a->id == -1 && !a->created && !a->canceled) {
            hub_send_all_progress(l, a);
        }
        return; /* or the watch was canceled meanwhile */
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

int hub_answer(struct hub_link *l, struct slice message)
{
    struct answer a = {.events = {.hub = l->hub}};
    int err = proxy_hub_answer_read_answer(message, &a);
    if (err == 0) {
        int64_t known = l->header.revision;
        l->header = a.header;
        if (known > a.header.revision) {
            l->header.revision = known;
        }
        proxy_hub_answer_take_answer(l, &a);
    }
    hub_events_release(&a.events);
    return err;
}
