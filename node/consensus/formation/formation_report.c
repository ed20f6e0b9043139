/* Reports as JSON. Numbers of 64 bits are hexadecimal text, and the member list
 * is text, too, since jansson rejects the ids in it, which exceed its
 * integers. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "formation/formation.h"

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
    formation_volumes_encode(&r->founders, out);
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
    if (r->knows_histories) {
        char history[HISTORY_TEXT_SIZE];
        history_encode(&r->history, history);
        buf_printf(out, ",\"history\":\"%s\"", history);
    }
    buf_printf(out,
               ",\"cluster\":\"%" PRIx64 "\",\"member\":\"%" PRIx64
               "\",\"leader\":%s,\"written\":%s,\"revision\":%" PRId64
               ",\"restored\":%" PRId64 ",\"changed\":%" PRId64 ",\"members\":",
               r->members.cluster_id, r->member_id,
               r->has_leader ? "true" : "false",
               r->was_written ? "true" : "false", r->revision,
               r->restored_revision, r->changed_s);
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

static int formation_read_founders(const json_t *root,
                                   struct formation_report *r)
{
    const json_t *founders = json_object_get(root, "founders");
    size_t count = json_array_size(founders);
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++) {
        r->founders.list[r->founders.count++] =
            formation_read_number(json_array_get(founders, i));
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

static int formation_read_member(const json_t *root, const char *members,
                                 struct formation_report *r)
{
    int err = members_from_json(slice_str(members), &r->members);
    const char *history = json_string_value(json_object_get(root, "history"));
    r->state = FORMATION_MEMBER;
    r->knows_histories = history && history_decode(history, &r->history) == 0;
    r->member_id = formation_read_number(json_object_get(root, "member"));
    r->members.cluster_id =
        formation_read_number(json_object_get(root, "cluster"));
    r->has_leader = json_is_true(json_object_get(root, "leader"));
    r->was_written = !json_is_false(json_object_get(root, "written"));
    r->revision = json_integer_value(json_object_get(root, "revision"));
    r->restored_revision =
        json_integer_value(json_object_get(root, "restored"));
    r->changed_s = json_integer_value(json_object_get(root, "changed"));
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
        err = formation_read_founders(root, ret);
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
    members_release(&r->members);
    *r = (struct formation_report){0};
}
