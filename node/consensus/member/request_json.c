/* An operator's request as JSON. Unknown fields are ignored. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/text.h"
#include "member.h"

static const char *const commands[] = {[MEMBER_NO_REQUEST] = "",
                                       [MEMBER_RECOVER] = "recover",
                                       [MEMBER_LEAVE] = "leave",
                                       [MEMBER_JOIN] = "join"};

void member_request_encode(const struct member_request *r, struct buf *out)
{
    buf_printf(out,
               "{\"command\":\"%s\",\"id\":\"%" PRIx64
               "\",\"yes\":%s,\"replicas\":%" PRId64 ",\"lost\":",
               commands[r->kind], r->id, r->is_confirmed ? "true" : "false",
               r->replicas);
    text_json_string(out, slice_str(r->lost));
    buf_append_str(out, ",\"serving\":");
    text_json_string(out, slice_str(r->serving));
    buf_append_str(out, ",\"statefulset\":");
    text_json_string(out, slice_str(r->set));
    buf_append_str(out, "}\n");
}

/* False: the text is too long. */
static bool request_read_name(const json_t *root, const char *key,
                              char ret[MEMBER_TEXT_SIZE])
{
    const char *text = json_string_value(json_object_get(root, key));
    return snprintf(ret, MEMBER_TEXT_SIZE, "%s", text ? text : "") <
           MEMBER_TEXT_SIZE;
}

int member_request_decode(struct slice json, struct member_request *ret)
{
    json_t *root = json_loadb((const char *)json.data, json.size, 0, NULL);
    char command[MEMBER_TEXT_SIZE], id[MEMBER_TEXT_SIZE];
    struct member_request r = {
        .is_confirmed = json_is_true(json_object_get(root, "yes")),
        .replicas = json_integer_value(json_object_get(root, "replicas")),
    };
    if (request_read_name(root, "command", command) &&
        request_read_name(root, "id", id) &&
        text_parse_u64(id, 16, &r.id) == 0 &&
        request_read_name(root, "lost", r.lost) &&
        request_read_name(root, "serving", r.serving) &&
        request_read_name(root, "statefulset", r.set)) {
        for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
            r.kind = strcmp(command, commands[i]) == 0 ? i : r.kind;
        }
    }
    json_decref(root);
    if (r.kind == MEMBER_NO_REQUEST) {
        return ERR_INVALID;
    }
    *ret = r;
    return 0;
}
