/*
 * Writes, deletes and increments keys. A change that depends on the key reads
 * it, decides, and is committed only if the key is still as it was read;
 * otherwise it decides again. Each repetition means that another change has
 * succeeded, so their number needs no limit.
 */
#include "base/text.h"
#include "key.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

/* ---- transactions ---- */

static void key_take_deleted(struct gateway_call *c, struct slice message)
{
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        if (f.number == DELETE_RANGE_RESPONSE_HEADER) {
            c->key->store_revision = key_read_header(f.bytes);
        } else if (f.number == DELETE_RANGE_RESPONSE_DELETED) {
            c->key->deleted = (int64_t)f.value;
        }
    }
}

void key_take_txn(struct gateway_call *c, struct slice message)
{
    struct proto_field f, op;
    int64_t revision = 0;
    c->key->succeeded = false;
    while (proto_next(&message, &f) == 1) {
        bool is_op = f.number == TXN_RESPONSE_RESPONSES &&
                     proto_next(&f.bytes, &op) == 1;
        if (f.number == TXN_RESPONSE_SUCCEEDED) {
            c->key->succeeded = f.value != 0;
        } else if (f.number == TXN_RESPONSE_HEADER) {
            revision = key_read_header(f.bytes);
        } else if (is_op && op.number == RESPONSE_OP_RESPONSE_DELETE_RANGE) {
            key_take_deleted(c, op.bytes);
        } else if (is_op && op.number == RESPONSE_OP_RESPONSE_RANGE) {
            key_take_value(c, op.bytes);
        }
    }
    c->key->store_revision = revision;
}

/* Begins a transaction that reads the key again if it is not as it was read.
 * The caller appends the change, and calls proto_end() with both marks. */
static struct buf *key_begin_txn(struct gateway_call *c, uint32_t op,
                                 size_t ret_marks[2])
{
    const struct key_request *r = &c->key->request;
    struct buf *m = key_message(c);
    size_t outer, inner;
    proto_begin(m, TXN_REQUEST_COMPARE, &outer);
    proto_add_u64(m, COMPARE_TARGET, PB__COMPARE__COMPARE_TARGET__MOD);
    proto_add_bytes(m, COMPARE_KEY, r->name);
    if (key_needs_existence_only(&r->conditions)) {
        proto_add_u64(m, COMPARE_RESULT, PB__COMPARE__COMPARE_RESULT__GREATER);
    } else {
        proto_add_u64(m, COMPARE_MOD_REVISION, (uint64_t)c->key->revision);
    }
    proto_end(m, outer);
    proto_begin(m, TXN_REQUEST_FAILURE, &outer);
    proto_begin(m, REQUEST_OP_REQUEST_RANGE, &inner);
    proto_add_bytes(m, RANGE_REQUEST_KEY, r->name);
    proto_add_u64(m, RANGE_REQUEST_KEYS_ONLY, r->action != KEY_INCREMENT);
    proto_end(m, inner);
    proto_end(m, outer);
    proto_begin(m, TXN_REQUEST_SUCCESS, &ret_marks[1]);
    proto_begin(m, op, &ret_marks[0]);
    return m;
}

static void key_send_txn(struct gateway_call *c, const size_t marks[2],
                         const struct key_step *step)
{
    proto_end(&c->gateway->wire, marks[0]);
    proto_end(&c->gateway->wire, marks[1]);
    key_call(c, step);
}

/* True: a condition does not hold for the key as it was read; the call has
 * ended. */
static bool key_refuse_change(struct gateway_call *c)
{
    const struct gateway_key *k = c->key;
    return key_answer_verdict(c, key_evaluate(&k->request.conditions, false,
                                              k->revision,
                                              key_time_of(c, k->revision)));
}

static void key_changed(struct gateway_call *c)
{
    key_add_revision(c, c->key->store_revision);
    key_answer(c, 204, NULL, slice_str(""));
}

/* ---- writing ---- */

static void key_take_put(struct gateway_call *c, struct slice message)
{
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        if (f.number == PUT_RESPONSE_HEADER) {
            c->key->store_revision = key_read_header(f.bytes);
        }
    }
}

static void key_add_put(struct buf *m, struct gateway_call *c,
                        struct slice value)
{
    proto_add_bytes(m, PUT_REQUEST_KEY, c->key->request.name);
    proto_add_bytes(m, PUT_REQUEST_VALUE, value);
    proto_add_u64(m, PUT_REQUEST_LEASE, (uint64_t)c->key->lease);
}

static void key_write_if(struct gateway_call *c);

static void key_written_if(struct gateway_call *c)
{
    (c->key->succeeded ? key_changed : key_write_if)(c);
}

static void key_write_if(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, Txn), key_take_txn,
                                         key_written_if};
    size_t marks[2];
    if (c->early) { /* the body was evicted */
        key_fail(c, c->early, c->early_text);
    } else if (!key_refuse_change(c)) {
        key_add_put(key_begin_txn(c, REQUEST_OP_REQUEST_PUT, marks), c,
                    buf_slice(&c->body));
        key_send_txn(c, marks, &step);
    }
}

void key_write(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, Put), key_take_put,
                                         key_changed};
    if (c->early) { /* The body was evicted during an earlier call. */
        key_fail(c, c->early, c->early_text);
    } else if (key_has_conditions(&c->key->request.conditions)) {
        key_look_up(c, false, key_write_if);
    } else {
        key_add_put(key_message(c), c, buf_slice(&c->body));
        /* A new login repeats the Put, which then needs the body again. */
        if (!key_may_login_again(c->key)) {
            gateway_drop_body(c);
        }
        key_call(c, &step);
    }
}

/* ---- deleting ---- */

static void key_deleted(struct gateway_call *c)
{
    if (c->key->deleted == 0 && !c->key->request.is_folder) {
        key_refuse(c, 404, KEY_MISSING);
    } else {
        key_changed(c);
    }
}

static void key_delete_if(struct gateway_call *c);

static void key_deleted_if(struct gateway_call *c)
{
    (c->key->succeeded ? key_deleted : key_delete_if)(c);
}

static void key_delete_if(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, Txn), key_take_txn,
                                         key_deleted_if};
    size_t marks[2];
    if (!key_refuse_change(c)) {
        proto_add_bytes(
            key_begin_txn(c, REQUEST_OP_REQUEST_DELETE_RANGE, marks),
            DELETE_RANGE_REQUEST_KEY, c->key->request.name);
        key_send_txn(c, marks, &step);
    }
}

void key_delete(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, DeleteRange),
                                         key_take_deleted, key_deleted};
    const struct key_request *r = &c->key->request;
    if (key_has_conditions(&r->conditions)) {
        key_look_up(c, false, key_delete_if);
        return;
    }
    struct buf *m = key_message(c);
    proto_add_bytes(m, DELETE_RANGE_REQUEST_KEY,
                    r->is_folder ? key_folder_begin(c) : r->name);
    if (r->is_folder) {
        proto_add_bytes(m, DELETE_RANGE_REQUEST_RANGE_END, key_folder_end(c));
    }
    key_call(c, &step);
}

/* ---- incrementing ---- */

/* A missing key counts as 0. White space around the number is ignored, since
 * files end with a line end. */
static bool key_parse_number(struct buf *value, bool exists, int64_t *ret)
{
    const char *text = buf_text(value);
    *ret = 0;
    if (!exists) {
        return true;
    }
    if (strlen(text) != value->size) {
        return false;
    }
    size_t from = strspn(text, " \t\r\n"), size = value->size;
    while (size > from && strchr(" \t\r\n", text[size - 1])) {
        size--;
    }
    char digits[24] = "";
    if (size - from >= sizeof digits) {
        return false;
    }
    memcpy(digits, text + from, size - from);
    return text_parse_i64(digits, 10, ret) == 0;
}

static void key_add_number(struct gateway_call *c);

static void key_incremented(struct gateway_call *c)
{
    if (!c->key->succeeded) {
        key_add_number(c);
        return;
    }
    key_add_revision(c, c->key->store_revision);
    buf_append_byte(&c->answer, '\n');
    key_answer(c, 200, KEY_TEXT, buf_slice(&c->answer));
}

static void key_add_number(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, Txn), key_take_txn,
                                         key_incremented};
    struct gateway_key *k = c->key;
    int64_t number;
    if (!key_parse_number(&c->answer, k->revision > 0, &number)) {
        key_refuse(c, 409, "the value is not an integer");
        return;
    }
    if (__builtin_add_overflow(number, k->request.increment, &number)) {
        key_refuse(c, 409, "the result is out of range");
        return;
    }
    size_t marks[2];
    struct buf *m = key_begin_txn(c, REQUEST_OP_REQUEST_PUT, marks);
    c->answer.size = 0;
    buf_printf(&c->answer, "%lld", (long long)number);
    key_add_put(m, c, buf_slice(&c->answer));
    proto_add_u64(m, PUT_REQUEST_IGNORE_LEASE, k->revision > 0);
    key_send_txn(c, marks, &step);
}

static void key_read_number(struct gateway_call *c)
{
    key_look_up(c, true, key_add_number);
}

/* The increments of a key through this member take turns, since all but one of
 * simultaneous transactions would fail. Each user has a queue, because no
 * permission has been checked yet. */
void key_increment(struct gateway_call *c)
{
    struct slice key = c->key->request.name;
    uint64_t user = gateway_hash_caller(c);
    uint8_t *name = arena_alloc(&c->metadata.arena, sizeof user + key.size);
    memcpy(name, &user, sizeof user);
    proto_copy(name + sizeof user, key);
    key_queue_enter(c, KEY_QUEUE_INCREMENT,
                    slice_of(name, sizeof user + key.size), key_read_number);
}
