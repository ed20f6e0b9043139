/*
 * The file of the state. Ids are in hexadecimal, as in the log:
 *   {"format":1,"phase":"normal","history":"ID PARENT REVISION","volume":"ID",
 *    "bootstrap_members":["ID",..],"member":"ID","cluster":"ID","promoted":false,
 *    "restored":REVISION,"compared":false,"differs":false,"revokes":"ID",
 *    "superseded":"TERM","behind":false,"survivor":"ID","recovers":false,
 *    "followed":"ID"}
 * Absent fields are 0, and unknown ones are ignored; a change that older
 * versions must not ignore increments "format".
 */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/err.h"
#include "base/text.h"
#include "lifecycle/lifecycle.h"

enum { LIFECYCLE_FORMAT = 1 };

const char *lifecycle_phase_name(enum lifecycle_phase phase)
{
    static const char *const names[LIFECYCLE_PHASES] = {
        [LIFECYCLE_NORMAL] = "normal",
        [LIFECYCLE_OUTDATED] = "outdated",
        [LIFECYCLE_REQUESTED] = "requested",
        [LIFECYCLE_ADDED] = "added",
        [LIFECYCLE_LEARNER] = "learner",
        [LIFECYCLE_FORCING] = "forcing",
        [LIFECYCLE_YIELDING] = "yielding",
        [LIFECYCLE_ABANDONED] = "abandoned",
        [LIFECYCLE_REMOVED] = "removed",
        [LIFECYCLE_CONTRADICTED] = "contradicted",
        [LIFECYCLE_SALVAGED] = "salvaged",
    };
    return names[phase];
}

static const char *lifecycle_bool_text(bool value)
{
    return value ? "true" : "false";
}

void lifecycle_encode(const struct lifecycle *s, struct buf *out)
{
    char history[HISTORY_TEXT_SIZE];
    history_encode(&s->history, history);
    buf_printf(out,
               "{\"format\":%d,\"phase\":\"%s\",\"history\":\"%s\","
               "\"volume\":\"%" PRIx64 "\",\"founders\":[",
               LIFECYCLE_FORMAT, lifecycle_phase_name(s->phase), history,
               s->volume);
    formation_volumes_encode(&s->bootstrap_members, out);
    buf_printf(out,
               "],\"member\":\"%" PRIx64 "\",\"cluster\":\"%" PRIx64
               "\",\"promoted\":%s,\"restored\":%" PRId64
               ",\"compared\":%s,\"differs\":%s,\"revokes\":\"%" PRIx64
               "\",\"rejected\":\"%" PRIx64 "\",\"superseded\":\"%" PRIx64
               "\",\"behind\":%s,\"survivor\":\"%" PRIx64
               "\",\"recovers\":%s,\"followed\":\"%" PRIx64 "\"}\n",
               s->member_id, s->cluster_id, lifecycle_bool_text(s->is_promoted),
               s->restored_revision,
               lifecycle_bool_text(s->is_restore_compared),
               lifecycle_bool_text(s->store_differs), s->revoked_witness,
               s->rejected_history_id, s->superseded_term,
               lifecycle_bool_text(s->is_left_behind), s->survivor,
               lifecycle_bool_text(s->recovers), s->followed_from);
}

static bool lifecycle_read_id(const json_t *field, uint64_t *ret)
{
    const char *text = json_string_value(field);
    return field == NULL || (text && text_parse_u64(text, 16, ret) == 0);
}

static bool lifecycle_read_fields(const json_t *root, struct lifecycle *s)
{
    const char *phase = json_string_value(json_object_get(root, "phase"));
    const char *history = json_string_value(json_object_get(root, "history"));
    const json_t *bootstrap_members = json_object_get(root, "founders");
    while (phase && s->phase < LIFECYCLE_PHASES &&
           strcmp(phase, lifecycle_phase_name(s->phase)) != 0) {
        s->phase++;
    }
    bool is_valid =
        phase && s->phase < LIFECYCLE_PHASES &&
        (history == NULL || history_decode(history, &s->history) == 0) &&
        lifecycle_read_id(json_object_get(root, "volume"), &s->volume) &&
        lifecycle_read_id(json_object_get(root, "member"), &s->member_id) &&
        lifecycle_read_id(json_object_get(root, "cluster"), &s->cluster_id) &&
        lifecycle_read_id(json_object_get(root, "revokes"),
                          &s->revoked_witness) &&
        lifecycle_read_id(json_object_get(root, "superseded"),
                          &s->superseded_term) &&
        lifecycle_read_id(json_object_get(root, "rejected"),
                          &s->rejected_history_id) &&
        lifecycle_read_id(json_object_get(root, "survivor"), &s->survivor) &&
        lifecycle_read_id(json_object_get(root, "followed"),
                          &s->followed_from) &&
        json_array_size(bootstrap_members) <= MEMBERS_MAX;
    for (size_t i = 0; is_valid && i < json_array_size(bootstrap_members);
         i++) {
        is_valid = lifecycle_read_id(
            json_array_get(bootstrap_members, i),
            &s->bootstrap_members.list[s->bootstrap_members.count++]);
    }
    s->is_promoted = json_is_true(json_object_get(root, "promoted"));
    s->is_left_behind = json_is_true(json_object_get(root, "behind"));
    s->recovers = json_is_true(json_object_get(root, "recovers"));
    s->restored_revision =
        json_integer_value(json_object_get(root, "restored"));
    s->is_restore_compared = json_is_true(json_object_get(root, "compared"));
    s->store_differs = json_is_true(json_object_get(root, "differs"));
    return is_valid;
}

int lifecycle_decode(struct slice json, struct lifecycle *ret)
{
    struct lifecycle s = {0};
    json_t *root = json_loadb((const char *)json.data, json.size, 0, NULL);
    json_int_t format = json_integer_value(json_object_get(root, "format"));
    int err = format > LIFECYCLE_FORMAT ? ERR_UNSUPPORTED
              : format == LIFECYCLE_FORMAT && lifecycle_read_fields(root, &s)
                  ? 0
                  : ERR_CORRUPT;
    json_decref(root);
    if (err == 0) {
        *ret = s;
    }
    return err;
}
