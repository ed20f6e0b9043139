/* Reads and writes the keys of hooks. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/text.h"
#include "internal.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum { PROGRESS_BYTES_MAX = 4096, TXN_BYTES_MAX = 16 << 10 };

void hook_row_read(struct slice json, struct hook_row *ret)
{
    *ret = (struct hook_row){.prefix = BUF_INIT(SIZE_MAX)};
    json_t *o =
        json_loadb((const char *)json.data, json.size, JSON_ALLOW_NUL, NULL);
    json_t *prefix = json_object_get(o, "prefix");
    const char *base64 = json_string_value(json_object_get(o, "prefix_base64"));
    const char *url = json_string_value(json_object_get(o, "url"));
    if (json_is_string(prefix)) {
        buf_append(&ret->prefix, json_string_value(prefix),
                   json_string_length(prefix));
    } else if (!base64 ||
               text_parse_base64(slice_str(base64), &ret->prefix) != 0) {
        ret->fault = "the hook's value has no prefix";
    }
    if (!url) {
        ret->fault = "the hook's value has no URL";
    }
    ret->url = mem_strdup(url ? url : "");
    ret->is_signed = json_is_true(json_object_get(o, "signed"));
    ret->has_headers = json_is_true(json_object_get(o, "headers"));
    if (!json_is_object(o)) {
        ret->fault = "the hook's value is not a JSON object";
    }
    json_decref(o);
}

void hook_row_release(struct hook_row *row)
{
    buf_release(&row->prefix);
    free(row->url);
}

void hook_progress_read(const struct mvcc_kv *kv, struct hook_progress *ret)
{
    json_t *o =
        json_loadb((const char *)kv->value.data, kv->value.size, 0, NULL);
    const char *error = json_string_value(json_object_get(o, "error"));
    *ret = (struct hook_progress){
        .revision = json_integer_value(json_object_get(o, "revision")),
        .mod_revision = kv->mod_revision,
        .error = error ? mem_strdup(error) : NULL,
        .since_s = json_integer_value(json_object_get(o, "since")),
    };
    json_decref(o);
}

void hook_progress_release(struct hook_progress *progress)
{
    free(progress->error);
    *progress = (struct hook_progress){0};
}

void hook_save(struct hook *h, int64_t revision)
{
    struct buf value = BUF_INIT(PROGRESS_BYTES_MAX);
    buf_printf(&value, "{\"revision\":%" PRId64, revision);
    if (h->error) {
        buf_append_str(&value, ",\"error\":");
        text_json_string(&value, slice_str(h->error));
        buf_printf(&value, ",\"since\":%" PRId64, h->since_s);
    }
    buf_append_byte(&value, '}');
    char *hook_key = mem_printf(HOOKS_PREFIX "%s", h->name);
    char *key = mem_printf("%s" HOOKS_PROGRESS, hook_key);
    /* The first comparison prevents that a removed hook gets progress again,
     * the second that an entry that was delayed replaces newer progress. */
    Pb__Compare exists = PB__COMPARE__INIT, is_known = PB__COMPARE__INIT;
    exists.key = proto_binary(slice_str(hook_key));
    exists.target = PB__COMPARE__COMPARE_TARGET__CREATE;
    exists.target_union_case = PB__COMPARE__TARGET_UNION_CREATE_REVISION;
    exists.create_revision = h->id;
    is_known.key = proto_binary(slice_str(key));
    is_known.target = PB__COMPARE__COMPARE_TARGET__MOD;
    is_known.target_union_case = PB__COMPARE__TARGET_UNION_MOD_REVISION;
    is_known.mod_revision = h->saved.mod_revision;
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = proto_binary(slice_str(key));
    put.value = proto_binary(buf_slice(&value));
    Pb__RequestOp op = PB__REQUEST_OP__INIT;
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.compare = (Pb__Compare *[]){&exists, &is_known};
    txn.n_compare = 2;
    txn.success = (Pb__RequestOp *[]){&op};
    txn.n_success = 1;
    struct buf message = BUF_INIT(TXN_BYTES_MAX);
    buf_reserve(&message, pb__txn_request__get_packed_size(&txn));
    message.size = pb__txn_request__pack(&txn, message.data);
    h->all->callbacks.save(h->all->callbacks.ctx, buf_slice(&message));
    buf_release(&message);
    buf_release(&value);
    free(key);
    free(hook_key);
}
