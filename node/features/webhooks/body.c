/*
 * Encodes the bodies of POSTs, which docs/guides/webhooks.md documents:
 *
 *   {"hook":"app","events":[{"type":"put","key":"app/color","revision":17,
 *    "value":"blue"},{"type":"delete","key":"app/old","revision":18}]}
 *
 * A body ends between two revisions if possible, so that a transaction is in
 * one POST.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/text.h"
#include "internal.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum { END_BYTES_MAX = sizeof "],\"more\":true}" - 1 };

struct hook_event {
    bool is_delete;
    struct slice key;
    struct slice value;
    int64_t revision;
};

static void hook_begin_body(struct hook *h)
{
    buf_reset(&h->body, HOOKS_BODY_BYTES);
    buf_printf(&h->body, "{\"hook\":\"%s\",\"events\":[", h->name);
    h->event_count = 0;
}

static void hook_end_body(struct hook *h, bool has_more)
{
    buf_append_str(&h->body, has_more ? "],\"more\":true}" : "]}");
}

/* False: the body is full without this event. */
static bool hook_put_event(struct hook *h, const struct hook_event *e)
{
    struct buf *out = &h->body;
    size_t before = out->size;
    bool is_first = h->event_count == 0;
    if (!is_first &&
        (h->omits_value || before + e->value.size > h->body_bytes_max)) {
        return false;
    }
    buf_printf(out, "%s{\"type\":\"%s\",", is_first ? "" : ",",
               e->is_delete ? "delete" : "put");
    text_json_field(out, "key", e->key);
    buf_printf(out, ",\"revision\":%" PRId64, e->revision);
    if (!e->is_delete && h->omits_value) {
        buf_printf(out, ",\"value_omitted\":%zu", e->value.size);
    } else if (!e->is_delete) {
        buf_append_byte(out, ',');
        text_json_field(out, "value", e->value);
    }
    buf_append_byte(out, '}');
    if (!is_first && out->size + END_BYTES_MAX > h->body_bytes_max) {
        out->size = before;
        return false;
    }
    h->first_revision = is_first ? e->revision : h->first_revision;
    h->event_count++;
    return true;
}

/* ---- changes ---- */

static struct hook_event hook_read_event(struct slice message)
{
    struct hook_event e = {0};
    struct slice kv = {NULL, 0};
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        if (f.number == EVENT_TYPE) {
            e.is_delete = f.value == PB__EVENT__EVENT_TYPE__DELETE;
        } else if (f.number == EVENT_KV) {
            kv = f.bytes;
        }
    }
    while (proto_next(&kv, &f) == 1) {
        if (f.number == KEY_VALUE_KEY) {
            e.key = f.bytes;
        } else if (f.number == KEY_VALUE_VALUE) {
            e.value = f.bytes;
        } else if (f.number == KEY_VALUE_MOD_REVISION) {
            e.revision = (int64_t)f.value;
        }
    }
    return e;
}

/* Reads the change at a place and moves the place behind it. False: there is
 * none. */
static bool hook_next_event(const struct hook *h, struct hook_place *place,
                            struct hook_event *ret)
{
    for (; place->part < h->part_count; place->part++, place->at = 0) {
        struct slice all = bytes_slice(h->parts[place->part]);
        struct slice rest = slice_from(all, place->at);
        struct proto_field f;
        if (proto_next(&rest, &f) == 1) {
            *ret = hook_read_event(f.bytes);
            place->at = all.size - rest.size;
            place->index =
                ret->revision == place->revision ? place->index + 1 : 1;
            place->revision = ret->revision;
            return true;
        }
    }
    return false;
}

bool hook_has_change(const struct hook *h)
{
    struct hook_place place = h->place;
    struct hook_event e;
    return hook_next_event(h, &place, &e);
}

bool hook_encode_changes(struct hook *h)
{
    /* `end`: behind the last change in the body; `whole`: the last place in it
     * between two revisions, where the body had `whole_size` bytes and
     * `whole_count` events. */
    struct hook_place next = h->place, end = h->place, whole = h->place;
    size_t whole_size = 0;
    uint32_t whole_count = 0;
    struct hook_event e;
    hook_begin_body(h);
    end.is_whole = true;
    while (hook_next_event(h, &next, &e)) {
        bool is_new = e.revision != end.revision;
        if (is_new && h->event_count) {
            whole = end;
            whole_size = h->body.size;
            whole_count = h->event_count;
        }
        if (!hook_is_own_key(e.key) && !hook_put_event(h, &e)) {
            end.is_whole = is_new;
            break;
        }
        end = next;
        end.is_whole = true;
    }
    if (!end.is_whole && whole_size) {
        end = whole;
        h->body.size = whole_size;
        h->event_count = whole_count;
    }
    hook_end_body(h, !end.is_whole);
    h->next_place = end;
    return h->event_count > 0;
}

/* ---- after a gap ---- */

void hook_encode_gap(struct hook *h)
{
    hook_begin_body(h);
    buf_printf(&h->body,
               "],\"gap\":{\"after\":%" PRId64 ",\"until\":%" PRId64
               "},\"more\":true}",
               h->delivered, h->gap_until);
}

struct hook_state_page {
    struct hook *hook;
    bool has_more;
};

static bool hook_put_state(void *ctx, const struct mvcc_kv *kv)
{
    struct hook_state_page *page = ctx;
    struct hook *h = page->hook;
    const struct hook_event e = {
        .key = kv->key, .value = kv->value, .revision = kv->mod_revision};
    if (hook_is_own_key(kv->key)) {
        return true;
    }
    if (!hook_put_event(h, &e)) {
        page->has_more = true;
        return false;
    }
    h->next_cursor.size = 0;
    buf_append_slice(&h->next_cursor, kv->key);
    buf_append_byte(&h->next_cursor, 0);
    return true;
}

int hook_encode_state(struct hook *h)
{
    struct hook_state_page page = {.hook = h};
    struct buf end = BUF_INIT(SIZE_MAX);
    hook_prefix_end(buf_slice(&h->row.prefix), &end);
    const struct mvcc_range range = {
        .key = buf_slice(&h->cursor),
        .end = buf_slice(&end),
        .revision = h->gap_until,
    };
    hook_begin_body(h);
    h->next_cursor.size = 0;
    int err = mvcc_range(h->all->store, &range, hook_put_state, &page, NULL);
    if (!page.has_more) {
        h->next_cursor.size = 0;
    }
    hook_end_body(h, page.has_more);
    buf_release(&end);
    return err;
}
