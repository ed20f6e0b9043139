/*
 * Reads members from a v2 store, which is authoritative for the membership in
 * etcd up to 3.5. A Raft snapshot contains that store as JSON, a tree of
 *
 *   /0/members/<id>/raftAttributes     {"peerURLs":[..],"isLearner":true?}
 *   /0/members/<id>/attributes         {"name":"..","clientURLs":[..]}
 *   /0/removed_members/<id>
 *   /1/...                             keys of the v2 API
 */
#include <stdlib.h>

#include "base/err.h"
#include "internal.h"

static json_t *member_v2_child(const json_t *node, const char *name)
{
    return json_object_get(json_object_get(node, "Children"), name);
}

/* Parses the value of a node, which is a string that contains JSON. */
static json_t *member_v2_parse_value(const json_t *node)
{
    const char *text = json_string_value(json_object_get(node, "Value"));
    return text ? json_loads(text, 0, NULL) : NULL;
}

static int member_v2_read(struct members *ms, const char *id,
                          const json_t *node)
{
    struct member m = {.id = strtoull(id, NULL, 16)};
    json_t *all =
        member_v2_parse_value(member_v2_child(node, "raftAttributes"));
    json_t *attributes =
        member_v2_parse_value(member_v2_child(node, "attributes"));
    int err = json_is_object(all) ? 0 : ERR_INVALID;
    if (err == 0) {
        json_object_update(all, attributes);
        err = member_read_json(all, &m);
    }
    if (err == 0) {
        members_put(ms, &m);
    }
    member_release(&m);
    json_decref(all);
    json_decref(attributes);
    return err;
}

int members_from_v2(struct slice json, struct members *ret_members,
                    bool *ret_has_keys)
{
    struct members ms = {0};
    json_t *store = json_loadb((const char *)json.data, json.size, 0, NULL);
    const json_t *root = json_object_get(store, "Root");
    const json_t *cluster = member_v2_child(root, "0");
    json_t *list =
        json_object_get(member_v2_child(cluster, "members"), "Children");
    json_t *removed = json_object_get(
        member_v2_child(cluster, "removed_members"), "Children");
    int err = json_object_size(list) && json_object_size(list) <= MEMBERS_MAX
                  ? 0
                  : ERR_INVALID;
    const char *id;
    json_t *node;
    json_object_foreach(list, id, node)
    {
        err = err ? err : member_v2_read(&ms, id, node);
    }
    json_object_foreach(removed, id, node)
    {
        members_remove(&ms, strtoull(id, NULL, 16));
    }
    *ret_has_keys = json_object_size(json_object_get(member_v2_child(root, "1"),
                                                     "Children")) > 0;
    json_decref(store);
    if (err) {
        members_release(&ms);
        return err;
    }
    *ret_members = ms;
    return 0;
}
