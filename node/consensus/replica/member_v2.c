/*
 * Reads and writes members as a v2 store. That store is authoritative for the
 * membership in etcd up to 3.5, and etcd 3.6 checks that it matches the
 * backend. A Raft snapshot contains it as JSON, a tree of
 *
 *   /0/members/<id>/raftAttributes     {"peerURLs":[..],"isLearner":true?}
 *   /0/members/<id>/attributes         {"name":"..","clientURLs":[..]}
 *   /0/removed_members/<id>
 *   /0/version                         the cluster version
 *   /1/...                             keys of the v2 API
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "internal.h"

/* ---- reading ---- */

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
    json_t *store =
        json_loadb((const char *)json.data, json.size, JSON_ALLOW_NUL, NULL);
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

/* ---- writing ---- */

/* Adds a node to a directory, and returns it. Fields that are left out, such as
 * the indexes and the expiry time, are zero in etcd. */
static json_t *member_v2_add_node(json_t *directory, const char *name)
{
    const char *parent = json_string_value(json_object_get(directory, "Path"));
    json_t *node =
        json_pack("{s:s++}", "Path", parent[1] ? parent : "", "/", name);
    json_object_set_new(json_object_get(directory, "Children"), name, node);
    return node;
}

static json_t *member_v2_add_directory(json_t *directory, const char *name)
{
    json_t *node = member_v2_add_node(directory, name);
    json_object_set_new(node, "Children", json_object());
    return node;
}

static void member_v2_add_value(json_t *directory, const char *name,
                                struct slice value)
{
    json_object_set_new(
        member_v2_add_node(directory, name), "Value",
        json_stringn_nocheck((const char *)value.data, value.size));
}

static void member_v2_write(json_t *list, const struct member *m)
{
    char id[17];
    snprintf(id, sizeof id, "%" PRIx64, m->id);
    json_t *node = member_v2_add_directory(list, id);
    struct buf json = BUF_INIT(MEMBERS_JSON_MAX);
    buf_append_str(&json, "{\"peerURLs\":");
    member_json_put_urls(&json, m->peer_urls, m->peer_url_count);
    buf_append_str(&json, m->is_learner ? ",\"isLearner\":true}" : "}");
    member_v2_add_value(node, "raftAttributes", buf_slice(&json));
    if (m->client_url_count || (m->name && m->name[0])) {
        json.size = 0;
        buf_append_str(&json, "{\"name\":");
        text_json_string(&json, slice_str(m->name ? m->name : ""));
        buf_append_str(&json, ",\"clientURLs\":");
        member_json_put_urls(&json, m->client_urls, m->client_url_count);
        buf_append_byte(&json, '}');
        member_v2_add_value(node, "attributes", buf_slice(&json));
    }
    buf_release(&json);
}

struct bytes *members_to_v2(const struct members *ms, const char *version)
{
    json_t *root = json_pack("{s:s,s:{}}", "Path", "/", "Children");
    json_t *store = json_pack("{s:o,s:i}", "Root", root, "CurrentVersion", 2);
    json_t *cluster = member_v2_add_directory(root, "0");
    member_v2_add_directory(root, "1");
    json_t *list = member_v2_add_directory(cluster, "members");
    for (uint32_t i = 0; i < ms->count; i++) {
        member_v2_write(list, &ms->list[i]);
    }
    json_t *removed = member_v2_add_directory(cluster, "removed_members");
    for (uint32_t i = 0; i < ms->removed_count; i++) {
        char id[17];
        snprintf(id, sizeof id, "%" PRIx64, ms->removed[i]);
        member_v2_add_node(removed, id);
    }
    member_v2_add_value(cluster, "version", slice_str(version));
    struct bytes *json = bytes_new(json_dumpb(store, NULL, 0, JSON_COMPACT));
    json_dumpb(store, (char *)json->data, json->size, JSON_COMPACT);
    json_decref(store);
    return json;
}
