/* Reports as JSON. Numbers of 64 bits are hexadecimal text, and the member list
 * is text, too, since jansson rejects the ids in it, which exceed its
 * integers. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "formation/formation.h"

/* Only the latest removals are reported. */
enum { REMOVED_MAX = 256 };

void formation_volumes_encode(const struct formation_volumes *v,
                              struct buf *out)
{
    for (uint32_t i = 0; i < v->count; i++) {
        buf_printf(out, "%s\"%" PRIx64 "\"", i ? "," : "", v->list[i]);
    }
}

void formation_report_encode(const struct formation_report *r, struct buf *out)
{
    buf_printf(out,
               "{\"process\":\"%" PRIx64 "\",\"volume\":\"%" PRIx64
               "\",\"founders\":[",
               r->process, r->volume);
    formation_volumes_encode(&r->bootstrap_members, out);
    buf_append_byte(out, ']');
    if (r->state == FORMATION_WAITING) {
        buf_append_str(out, ",\"expects\":");
        text_json_string(out, slice_str(r->expects));
        if (r->backup.state == FORMATION_BACKUP_UNREAD) {
            buf_append_str(out, ",\"backup\":null");
        } else if (r->backup.state == FORMATION_BACKUP_READ) {
            buf_printf(out,
                       ",\"backup\":{\"revision\":%" PRId64 ",\"time\":%" PRId64
                       "}",
                       r->backup.revision, r->backup.time_s);
        }
        buf_append_str(out, "}\n");
        return;
    }
    if (r->token) {
        buf_append_str(out, ",\"token\":");
        text_json_string(out, slice_str(r->token));
    }
    if (r->has_log_end) {
        buf_printf(out,
                   ",\"last_term\":\"%" PRIx64 "\",\"last_index\":\"%" PRIx64
                   "\",\"survivor\":\"%" PRIx64 "\",\"store\":%s,\"ready\":%s",
                   r->last_term, r->last_index, r->survivor,
                   r->lacks_store ? "false" : "true",
                   r->is_unready ? "false" : "true");
    }
    char history[HISTORY_TEXT_SIZE];
    struct bytes *lineage = lineage_encode(&r->lineage);
    history_encode(&r->lineage.history, history);
    buf_printf(out, ",\"history\":\"%s\",\"lineage\":\"", history);
    text_base64(out, bytes_slice(lineage));
    bytes_unref(lineage);
    buf_append_str(out, "\",\"removed\":[");
    uint32_t count = r->members.removed_count;
    for (uint32_t i = 0; i < count && i < REMOVED_MAX; i++) {
        buf_printf(out, "%s\"%" PRIx64 "\"", i ? "," : "",
                   r->members.removed[count - 1 - i]);
    }
    buf_printf(out,
               "],\"cluster\":\"%" PRIx64 "\",\"member\":\"%" PRIx64
               "\",\"leader\":%s,\"written\":%s,\"revision\":%" PRId64
               ",\"changed\":%" PRId64 ",%s\"members\":",
               r->members.cluster_id, r->member_id,
               r->has_leader ? "true" : "false",
               r->was_written ? "true" : "false", r->lineage.revision,
               r->changed_s, r->has_other_site ? "\"other_site\":true," : "");
    struct buf list = BUF_INIT(SIZE_MAX);
    members_to_json(&r->members, &list);
    text_json_string(out, buf_slice(&list));
    buf_release(&list);
    buf_append_str(out, "}\n");
}

static uint64_t formation_read_number(const json_t *text)
{
    uint64_t number = 0;
    const char *digits = json_string_value(text);
    return digits && text_parse_u64(digits, 16, &number) == 0 ? number : 0;
}

static int formation_read_bootstrap_members(const json_t *root,
                                            struct formation_report *r)
{
    const json_t *bootstrap_members = json_object_get(root, "founders");
    size_t count = json_array_size(bootstrap_members);
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++) {
        r->bootstrap_members.list[r->bootstrap_members.count++] =
            formation_read_number(json_array_get(bootstrap_members, i));
    }
    return count > MEMBERS_MAX ? ERR_INVALID : 0;
}

static int formation_read_waiting(const json_t *root,
                                  struct formation_report *r)
{
    const char *expects = json_string_value(json_object_get(root, "expects"));
    if (expects == NULL) {
        return ERR_INVALID;
    }
    r->state = FORMATION_WAITING;
    r->expects = mem_strdup(expects);
    const json_t *backup = json_object_get(root, "backup");
    r->backup = (struct formation_backup){
        .state = backup == NULL           ? FORMATION_BACKUP_UNREPORTED
                 : json_is_object(backup) ? FORMATION_BACKUP_READ
                                          : FORMATION_BACKUP_UNREAD,
        .revision = json_integer_value(json_object_get(backup, "revision")),
        .time_s = json_integer_value(json_object_get(backup, "time")),
    };
    return 0;
}

/* cofre 0.2 and 0.3 report only the history and the revision. */
static void formation_read_lineage(const json_t *root, struct lineage *l)
{
    const char *text = json_string_value(json_object_get(root, "lineage"));
    const char *history = json_string_value(json_object_get(root, "history"));
    json_int_t revision = json_integer_value(json_object_get(root, "revision"));
    struct buf bytes = BUF_INIT(SIZE_MAX);
    if (text && text_parse_base64(slice_str(text), &bytes) == 0) {
        lineage_decode(buf_slice(&bytes), l);
    }
    buf_release(&bytes);
    history_decode(history ? history : "", &l->history);
    l->revision = revision > 0 ? revision : 0;
}

static int formation_read_member(const json_t *root, const char *members,
                                 struct formation_report *r)
{
    int err = members_from_json(slice_str(members), &r->members);
    const json_t *removed = json_object_get(root, "removed");
    r->state = FORMATION_MEMBER;
    formation_read_lineage(root, &r->lineage);
    for (size_t i = 0;
         err == 0 && i < json_array_size(removed) && i < REMOVED_MAX; i++) {
        members_remove(&r->members,
                       formation_read_number(json_array_get(removed, i)));
    }
    r->member_id = formation_read_number(json_object_get(root, "member"));
    r->members.cluster_id =
        formation_read_number(json_object_get(root, "cluster"));
    r->has_leader = json_is_true(json_object_get(root, "leader"));
    r->was_written = !json_is_false(json_object_get(root, "written"));
    r->has_other_site = json_is_true(json_object_get(root, "other_site"));
    r->changed_s = json_integer_value(json_object_get(root, "changed"));
    const char *token = json_string_value(json_object_get(root, "token"));
    r->token = token ? mem_strdup(token) : NULL;
    r->has_log_end = json_object_get(root, "last_index") != NULL;
    r->last_term = formation_read_number(json_object_get(root, "last_term"));
    r->last_index = formation_read_number(json_object_get(root, "last_index"));
    r->survivor = formation_read_number(json_object_get(root, "survivor"));
    r->lacks_store = json_is_false(json_object_get(root, "store"));
    r->is_unready = json_is_false(json_object_get(root, "ready"));
    return err;
}

int formation_report_decode(struct slice json, struct formation_report *ret)
{
    *ret = (struct formation_report){0};
    json_t *root = json_loadb((const char *)json.data, json.size, 0, NULL);
    int err = ERR_INVALID;
    if (json_is_object(root)) {
        ret->process = formation_read_number(json_object_get(root, "process"));
        ret->volume = formation_read_number(json_object_get(root, "volume"));
        const char *members =
            json_string_value(json_object_get(root, "members"));
        err = formation_read_bootstrap_members(root, ret);
        err = err       ? err
              : members ? formation_read_member(root, members, ret)
                        : formation_read_waiting(root, ret);
    }
    json_decref(root);
    if (err) {
        formation_report_release(ret);
    }
    return err;
}

void formation_report_release(struct formation_report *r)
{
    free(r->expects);
    free(r->token);
    members_release(&r->members);
    *r = (struct formation_report){0};
}
