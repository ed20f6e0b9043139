/*
 * Lists the names under a folder, all at one revision. RangeStream limits each
 * of its messages in bytes, and pauses with the HTTP client. Without `recurse`
 * a name ends at its first slash, and the member skips the keys behind that
 * slash. Behind a proxy, an etcd member or an older node sends those keys too,
 * so another call begins after them.
 */
#include "base/text.h"
#include "key.h"
#include "proto/proto.h"

enum {
    /* A list that is shorter is one response with a length. */
    PART_BYTES = 64 << 10,
    /* This size applies instead while memory is short. */
    SHORT_PART_BYTES = 4 << 10,
    /* Keys in a Range, for an etcd member behind a proxy that has no
       RangeStream. */
    PAGE_KEYS = 1000,
    PAGE_KEYS_WITH_VALUES = 16,
    NAME_KEEP_BYTES = 4 << 10,
};

/* The first of all keys is "\0". */
struct slice key_folder_begin(struct gateway_call *c)
{
    struct slice name = c->key->request.name;
    return name.size ? name : slice_of("", 1);
}

/* The range of a folder ends before the character after '/'; that of all keys
 * has the end "\0". */
struct slice key_folder_end(struct gateway_call *c)
{
    struct slice name = c->key->request.name;
    if (name.size == 0) {
        return slice_of("", 1);
    }
    if (c->key->end == NULL) {
        c->key->end = arena_dup(&c->metadata.arena, name.data, name.size);
        c->key->end[name.size - 1]++;
    }
    return slice_of(c->key->end, name.size);
}

/* ---- the names ---- */

static void key_list_begin_next(struct gateway_key *k, struct slice key,
                                uint8_t last)
{
    /* Once the list has passed a long name, no limit counts its buffer. */
    buf_reset(&k->next, NAME_KEEP_BYTES);
    buf_append_slice(&k->next, key);
    buf_append_byte(&k->next, last);
}

static void key_list_put_json(struct gateway_call *c,
                              const struct key_pair *pair, bool is_folder)
{
    struct buf *out = &c->answer;
    buf_append_str(out, c->key->names ? ",\n{" : "[{");
    text_json_field(out, is_folder ? "folder" : "key", pair->key);
    if (!is_folder) {
        buf_printf(out, ",\"revision\":%lld", (long long)pair->revision);
    }
    if (!is_folder && c->key->request.has_values) {
        buf_append_byte(out, ',');
        text_json_field(out, "value", pair->value);
    }
    buf_append_byte(out, '}');
}

static void key_list_put_line(struct gateway_call *c,
                              const struct key_pair *pair, bool is_folder)
{
    struct buf *out = &c->answer;
    key_put_name(out, slice_from(pair->key, c->key->request.name.size));
    if (!is_folder && c->key->request.has_values) {
        buf_append_byte(out, ' ');
        key_put_value(out, pair->value);
    }
    buf_append_byte(out, '\n');
}

static void key_list_add(struct gateway_call *c, struct key_pair pair)
{
    struct gateway_key *k = c->key;
    size_t above = k->request.name.size;
    k->is_in_folder = slice_cmp(pair.key, buf_slice(&k->next)) < 0;
    if (pair.key.size < above || k->is_in_folder) {
        return; /* the key is in the folder that was listed last */
    }
    const uint8_t *slash =
        k->request.is_recursive || pair.key.size == above
            ? NULL
            : memchr(pair.key.data + above, '/', pair.key.size - above);
    if (slash) {
        pair.key.size = (size_t)(slash - pair.key.data);
        key_list_begin_next(k, pair.key, '/' + 1);
        pair.key.size++;
    } else {
        key_list_begin_next(k, pair.key, 0);
    }
    if (pair.key.size == above && !k->request.is_json) {
        return; /* no line can name the key that is equal to the folder */
    }
    (k->request.is_json ? key_list_put_json : key_list_put_line)(c, &pair,
                                                                 slash);
    k->names++;
}

/* ---- the calls ---- */

static const char *key_list_type(const struct gateway_call *c)
{
    return c->key->request.is_json ? "application/json" : KEY_TEXT;
}

static void key_list_send_part(struct gateway_call *c)
{
    if (!c->has_head) {
        key_add_revision(c, c->key->revision);
        key_begin_stream(c, key_list_type(c));
    }
    c->handler->body(c->ctx, buf_slice(&c->answer));
    buf_reset(&c->answer, 2 * PART_BYTES);
}

static void key_list_take_keys(struct gateway_call *c, struct slice message)
{
    struct proto_field f;
    c->key->has_more = false;
    c->key->stale_tokens = 0;
    while (proto_next(&message, &f) == 1) {
        struct key_pair pair;
        if (f.number == RANGE_RESPONSE_KVS &&
            key_read_pair(f.bytes, &pair) == 0) {
            key_list_add(c, pair);
        } else if (f.number == RANGE_RESPONSE_MORE) {
            c->key->has_more = f.value != 0;
        }
        if (c->answer.size >= PART_BYTES) {
            key_list_send_part(c);
        }
    }
    /* The next message may take long, while thousands of lists wait. */
    const struct memory_budget *budget = c->gateway->config.budget;
    bool is_short = budget && memory_available(budget) < budget->unit;
    if (c->has_head ? c->answer.size > 0
                    : is_short && c->answer.size > SHORT_PART_BYTES) {
        key_list_send_part(c);
    }
    key_keep_answer(c);
}

static void key_list_finish(struct gateway_call *c)
{
    if (c->key->request.is_json) {
        buf_append_str(&c->answer, c->key->names ? "]\n" : "[]\n");
    }
    if (c->has_head) {
        key_list_send_part(c);
        gateway_call_end(c, true);
    } else {
        key_add_revision(c, c->key->revision);
        key_answer(c, 200, key_list_type(c), buf_slice(&c->answer));
    }
}

static void key_list_ask(struct gateway_call *c, const struct key_step *step,
                         uint64_t limit)
{
    const struct gateway_key *k = c->key;
    struct buf *m = key_message(c);
    proto_add_bytes(m, RANGE_REQUEST_KEY, buf_slice(&k->next));
    proto_add_bytes(m, RANGE_REQUEST_RANGE_END, key_folder_end(c));
    proto_add_u64(m, RANGE_REQUEST_LIMIT, limit);
    proto_add_u64(m, RANGE_REQUEST_REVISION, (uint64_t)k->revision);
    proto_add_u64(m, RANGE_REQUEST_KEYS_ONLY, !k->request.has_values);
    key_call(c, step);
}

/* If its revision is compacted before the response has begun, a list of the
 * current keys begins again, as a Range does. */
static void key_list_failed(struct gateway_call *c, enum grpc_code code,
                            const char *text)
{
    if (strcmp(text, PROTO_COMPACTED_TEXT) == 0 &&
        c->key->request.revision == 0 && !c->has_head) {
        c->key->names = c->key->next.size = c->answer.size = 0;
        key_look_up(c, false, key_list);
    } else {
        key_fail(c, code, text);
    }
}

static void key_list_next_page(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, Range),
                                         key_list_take_keys, key_list_next_page,
                                         key_list_failed};
    if (c->key->has_more) {
        key_list_ask(c, &step,
                     c->key->request.has_values ? PAGE_KEYS_WITH_VALUES
                                                : PAGE_KEYS);
    } else {
        key_list_finish(c);
    }
}

static void key_list_stream_failed(struct gateway_call *c, enum grpc_code code,
                                   const char *text)
{
    if (code == GRPC_UNIMPLEMENTED) {
        c->key->has_more = true;
        key_list_next_page(c);
    } else {
        key_list_failed(c, code, text);
    }
}

static void key_list_take_message(struct gateway_call *c, struct slice message)
{
    const struct key_step *step = c->key->step;
    struct proto_field f;
    bool is_last = false;
    if (proto_next(&message, &f) == 1) {
        struct slice range = f.bytes;
        key_list_take_keys(c, range);
        is_last =
            proto_next(&range, &f) == 1 && f.number == RANGE_RESPONSE_HEADER;
    }
    if (c->key->is_in_folder && !is_last) {
        key_interrupt(c);
        key_list_ask(c, step, 0);
    }
}

void key_list_continue(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, RangeStream),
                                         key_list_take_message, key_list_finish,
                                         key_list_stream_failed};
    key_list_ask(c, &step, 0);
}

void key_list(struct gateway_call *c)
{
    struct gateway_key *k = c->key;
    k->revision = k->request.revision ? k->request.revision : k->store_revision;
    enum key_verdict verdict =
        key_evaluate(&k->request.conditions, true, k->revision, 0);
    if (verdict == KEY_NOT_MODIFIED) {
        key_add_revision(c, k->revision);
    }
    if (key_answer_verdict(c, verdict)) {
        return;
    }
    if (!k->request.is_recursive) {
        gateway_metadata_set(&c->metadata, API_LISTING_KEY, "1");
    }
    c->answer.size = 0;
    buf_append_slice(&k->next, key_folder_begin(c));
    key_list_continue(c);
}
