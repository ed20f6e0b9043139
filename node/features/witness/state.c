/*
 * The format of the stored state. Ids are in hexadecimal, as in the log:
 *   {"format":1,"witness":"ID","term":N,"vote":"ID",
 *    "record":{"term":N,"members":["ID",..],"index":N,"time":SECONDS},
 *    "commit":{"term":N,"index":N},"revoked":"ID","nonce":"ID","history":"ID"}
 * All fields after "term" are absent if they are not set.
 * Unknown fields are ignored; a change that older versions must not ignore
 * increments "format".
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "internal.h"

enum { WITNESS_FORMAT = 1 };

static void witness_put_id(struct buf *out, const char *name, uint64_t id)
{
    if (id) {
        buf_printf(out, ",\"%s\":\"%" PRIx64 "\"", name, id);
    }
}

void witness_state_encode(const struct raft_witness_state *s, struct buf *out)
{
    buf_printf(out,
               "{\"format\":%d,\"witness\":\"%" PRIx64 "\",\"term\":%" PRIu64,
               WITNESS_FORMAT, s->id, s->term);
    witness_put_id(out, "vote", s->vote);
    if (s->set_term) {
        buf_printf(out, ",\"record\":{\"term\":%" PRIu64 ",\"members\":[",
                   s->set_term);
        for (uint32_t i = 0; i < s->set_count; i++) {
            buf_printf(out, "%s\"%" PRIx64 "\"", i ? "," : "", s->set[i]);
        }
        buf_printf(out, "],\"index\":%" PRIu64, s->set_index);
        if (s->set_time_s > 0) {
            buf_printf(out, ",\"time\":%" PRId64, s->set_time_s);
        }
        buf_append_byte(out, '}');
    }
    if (s->commit_index) {
        buf_printf(out,
                   ",\"commit\":{\"term\":%" PRIu64 ",\"index\":%" PRIu64 "}",
                   s->commit_term, s->commit_index);
    }
    witness_put_id(out, "revoked", s->revoked);
    witness_put_id(out, "nonce", s->nonce);
    witness_put_id(out, "history", s->history_id);
    buf_append_str(out, "}\n");
}

static bool witness_read_id(const json_t *from, uint64_t *ret_id)
{
    const char *text = json_string_value(from);
    return text && text_parse_u64(text, 16, ret_id) == 0 && *ret_id != 0;
}

static bool witness_read_optional_id(const json_t *root, const char *name,
                                     uint64_t *ret_id)
{
    const json_t *field = json_object_get(root, name);
    return field == NULL || witness_read_id(field, ret_id);
}

static bool witness_read_term(const json_t *from, uint64_t *ret_term)
{
    json_int_t term = json_integer_value(from);
    *ret_term = (uint64_t)term;
    return json_is_integer(from) && term >= 0;
}

static bool witness_read_record(const json_t *record,
                                struct raft_witness_state *s)
{
    const json_t *members = json_object_get(record, "members");
    size_t count = json_array_size(members);
    if (!witness_read_term(json_object_get(record, "term"), &s->set_term) ||
        s->set_term == 0 || s->set_term > s->term || count == 0 ||
        count > RAFT_MEMBERS_MAX) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (!witness_read_id(json_array_get(members, i), &s->set[i])) {
            return false;
        }
    }
    s->set_count = (uint32_t)count;
    witness_read_term(json_object_get(record, "index"), &s->set_index);
    s->set_time_s = json_integer_value(json_object_get(record, "time"));
    return true;
}

int witness_state_decode(struct slice bytes, struct raft_witness_state *ret)
{
    struct raft_witness_state s = {0};
    json_t *root = json_loadb((const char *)bytes.data, bytes.size, 0, NULL);
    const json_t *commit = json_object_get(root, "commit");
    const json_t *record = json_object_get(root, "record");
    bool is_valid =
        json_integer_value(json_object_get(root, "format")) == WITNESS_FORMAT &&
        witness_read_id(json_object_get(root, "witness"), &s.id) &&
        witness_read_term(json_object_get(root, "term"), &s.term) &&
        witness_read_optional_id(root, "vote", &s.vote) &&
        witness_read_optional_id(root, "revoked", &s.revoked) &&
        witness_read_optional_id(root, "nonce", &s.nonce) &&
        witness_read_optional_id(root, "history", &s.history_id) &&
        (commit == NULL ||
         (witness_read_term(json_object_get(commit, "term"), &s.commit_term) &&
          witness_read_term(json_object_get(commit, "index"),
                            &s.commit_index))) &&
        (record == NULL || witness_read_record(record, &s));
    json_decref(root);
    if (!is_valid) {
        return ERR_CORRUPT;
    }
    *ret = s;
    return 0;
}
