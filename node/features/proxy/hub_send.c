/* Encodes and sends the hub's messages to clients. */
#include <stdlib.h>

#include "base/admission/memory.h"
#include "hub_state.h"

enum { HEADER_BYTES_MAX = 48 };

void hub_send(struct hub_stream *s, const struct hub_response *say,
              struct bytes *events)
{
    uint8_t numbers[HEADER_BYTES_MAX];
    const struct hub_header *h = say->header;
    struct buf head = BUF_INIT(UINT32_MAX);
    uint8_t *to = proto_u64(numbers, RESPONSE_HEADER_CLUSTER_ID, h->cluster_id);
    to = proto_u64(to, RESPONSE_HEADER_MEMBER_ID, h->member_id);
    to = proto_u64(to, RESPONSE_HEADER_REVISION, (uint64_t)h->revision);
    to = proto_u64(to, RESPONSE_HEADER_RAFT_TERM, h->raft_term);
    proto_add_message(&head, WATCH_RESPONSE_HEADER,
                      slice_of(numbers, (size_t)(to - numbers)));
    proto_add_u64(&head, WATCH_RESPONSE_WATCH_ID, (uint64_t)say->watch_id);
    proto_add_u64(&head, WATCH_RESPONSE_CREATED, say->created);
    proto_add_u64(&head, WATCH_RESPONSE_CANCELED, say->canceled);
    proto_add_u64(&head, WATCH_RESPONSE_COMPACT_REVISION,
                  (uint64_t)say->compact_revision);
    proto_add_bytes(&head, WATCH_RESPONSE_CANCEL_REASON, say->reason);
    proto_add_u64(&head, WATCH_RESPONSE_FRAGMENT, say->fragment);
    if (!s->hub->config.emit(s->ctx, buf_slice(&head), events)) {
        s->is_slow = true;
    }
    buf_release(&head);
}

void hub_send_created(struct hub_watcher *w, const struct hub_header *header)
{
    hub_watcher_name(w);
    struct hub_response say = {
        .header = header, .watch_id = w->id, .created = true};
    w->is_created_sent = true;
    w->stream->created_pending--;
    hub_send(w->stream, &say, NULL);
}

/* ---- events ---- */

void hub_events_release(struct hub_events *e)
{
    for (int i = 0; i < HUB_FORMS; i++) {
        bytes_unref(e->forms[i]);
    }
    free(e->list);
}

/* Appends an event, with or without the previous value. */
static void put_event(const struct name_space *ns, const struct hub_event *e,
                      bool prev_kv, struct buf *out)
{
    struct slice rest = e->message;
    struct proto_field f;
    size_t mark = 0;
    proto_begin(out, WATCH_RESPONSE_EVENTS, &mark);
    for (;;) {
        const uint8_t *start = rest.data;
        if (proto_next(&rest, &f) <= 0) {
            break;
        }
        bool is_kv = f.wire == PROTO_BYTES &&
                     (f.number == EVENT_KV || f.number == EVENT_PREV_KV);
        if (is_kv && f.number == EVENT_PREV_KV && !prev_kv) {
            continue;
        }
        if (!is_kv || !name_space_is_set(ns)) {
            buf_append(out, start, (size_t)(rest.data - start));
            continue;
        }
        size_t inner = 0;
        proto_begin(out, f.number, &inner);
        name_space_rewrite(ns, NAME_SPACE_KEY_VALUE, f.bytes, out);
        proto_end(out, inner);
    }
    proto_end(out, mark);
}

static bool hub_send_is_wanted(const struct hub_watcher *w,
                               const struct hub_event *e)
{
    return e->revision >= w->next && !(e->is_delete ? w->no_delete : w->no_put);
}

/* NULL: no event for this watcher. */
static struct bytes *hub_send_encode(const struct hub_watcher *w,
                                     const struct hub_events *e)
{
    struct buf out = BUF_INIT(UINT32_MAX);
    for (uint32_t i = 0; i < e->count; i++) {
        if (hub_send_is_wanted(w, &e->list[i])) {
            put_event(e->hub->config.name_space, &e->list[i], w->prev_kv, &out);
        }
    }
    struct bytes *b = out.size ? bytes_take_buf(&out) : NULL;
    buf_release(&out);
    return b;
}

static int hub_form_number(const struct hub_watcher *w)
{
    return w->prev_kv | w->no_put << 1 | w->no_delete << 2;
}

bool hub_events_fit(const struct hub_watcher *w, const struct hub_events *e)
{
    size_t copies = !e->is_made[hub_form_number(w)] + w->fragment;
    return memory_fits(e->hub->config.budget,
                       copies * (e->bytes - (w->prev_kv ? 0 : e->prev_bytes)));
}

/* Returns a reference, or NULL. */
static struct bytes *form_of(const struct hub_watcher *w, struct hub_events *e)
{
    if (w->next > e->list[0].revision) {
        /* Has seen some of the events: encode the rest only for it. */
        return hub_send_encode(w, e);
    }
    int form = hub_form_number(w);
    if (!e->is_made[form]) {
        e->is_made[form] = true;
        e->forms[form] = hub_send_encode(w, e);
    }
    return bytes_ref(e->forms[form]);
}

/* Splits the events into messages of limited size, with at least one event
 * each. */
static void hub_send_fragments(struct hub_watcher *w, struct hub_response *say,
                               const struct bytes *all)
{
    size_t max = w->stream->hub->config.fragment_bytes;
    struct slice rest = bytes_slice(all);
    while (rest.size) {
        struct slice start = rest, next = rest;
        struct proto_field f;
        while (next.size && proto_next(&next, &f) > 0 &&
               (rest.size == start.size || start.size - next.size < max)) {
            rest = next;
        }
        struct bytes *part =
            bytes_copy(slice_of(start.data, start.size - rest.size));
        say->fragment = rest.size > 0;
        hub_send(w->stream, say, part);
        bytes_unref(part);
    }
}

bool hub_send_events(struct hub_watcher *w, const struct hub_header *header,
                     struct hub_events *e)
{
    struct bytes *events = form_of(w, e);
    struct hub_response say = {.header = header, .watch_id = w->id};
    if (events == NULL) {
        return true;
    }
    if (w->stream->is_slow) {
        bytes_unref(events);
        return false;
    }
    if (w->fragment && events->size >= w->stream->hub->config.fragment_bytes) {
        hub_send_fragments(w, &say, events);
    } else {
        hub_send(w->stream, &say, events);
    }
    bytes_unref(events);
    return true;
}
