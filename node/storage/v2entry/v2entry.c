#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "proto/internal.pb-c.h"
#include "proto/membership.pb-c.h"
#include "proto/proto.h"
#include "v2entry.h"

/* Field numbers of a request of the v2 API (etcdserverpb.Request). */
enum { METHOD = 2, PATH = 3, VALUE = 4 };
enum { ID_DIGITS = 16 };

static int append_entry(const Pb__InternalRaftRequest *entry, struct buf *to)
{
    size_t size = pb__internal_raft_request__get_packed_size(entry);
    uint8_t *data = mem_alloc(size);
    pb__internal_raft_request__pack(entry, data);
    int err = buf_append(to, data, size);
    free(data);
    return err;
}

static int convert_version(struct slice version, struct buf *to)
{
    Pbm__ClusterVersionSetRequest set = PBM__CLUSTER_VERSION_SET_REQUEST__INIT;
    Pb__InternalRaftRequest entry = PB__INTERNAL_RAFT_REQUEST__INIT;
    set.ver = mem_printf("%.*s", (int)version.size, (const char *)version.data);
    entry.cluster_version_set = &set;
    int err = append_entry(&entry, to);
    free(set.ver);
    return err;
}

static int convert_attributes(uint64_t id, const json_t *json, struct buf *to)
{
    Pbm__Attributes attributes = PBM__ATTRIBUTES__INIT;
    Pbm__ClusterMemberAttrSetRequest set =
        PBM__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Pb__InternalRaftRequest entry = PB__INTERNAL_RAFT_REQUEST__INIT;
    const char *name = json_string_value(json_object_get(json, "name"));
    const json_t *urls = json_object_get(json, "clientURLs");
    size_t count = json_array_size(urls);
    char **list = mem_alloc((count + 1) * sizeof *list);
    for (size_t i = 0; i < count; i++) {
        const char *url = json_string_value(json_array_get(urls, i));
        list[i] = (char *)(uintptr_t)(url ? url : "");
    }
    attributes.name = (char *)(uintptr_t)(name ? name : "");
    attributes.client_urls = list;
    attributes.n_client_urls = count;
    set.member_id = id;
    set.member_attributes = &attributes;
    entry.cluster_member_attr_set = &set;
    int err = append_entry(&entry, to);
    free(list);
    return err;
}

/* Parses a path such as "/0/members/8e9e05c52164694d/attributes"; 0: another
 * path. */
static uint64_t member_id_of_path(struct slice path)
{
    static const char front[] = "/0/members/", end[] = "/attributes";
    char id[ID_DIGITS + 1] = {0};
    size_t around = sizeof front + sizeof end - 2;
    if (!slice_starts(path, slice_str(front)) || path.size <= around ||
        path.size - around > ID_DIGITS ||
        !slice_eq_str(slice_from(path, path.size + 1 - sizeof end), end)) {
        return 0;
    }
    memcpy(id, path.data + sizeof front - 1, path.size - around);
    return strtoull(id, NULL, 16);
}

/* Only a request of the v2 API has the name of a method, such as "PUT", in
 * field 2. In other entries that field is absent or a message, whose first byte
 * is lower than any letter. */
static bool is_method(const struct proto_field *f)
{
    return f->number == METHOD && f->wire == PROTO_BYTES && f->bytes.size &&
           f->bytes.data[0] >= 'A' && f->bytes.data[0] <= 'Z';
}

/* False: the entry is no request of the v2 API. */
static bool v2entry_decode(struct slice entry, struct slice fields[VALUE + 1])
{
    struct proto_field f;
    bool is_v2_request = false;
    int more;
    while ((more = proto_next(&entry, &f)) > 0) {
        is_v2_request |= is_method(&f);
        if (f.wire == PROTO_BYTES && f.number <= VALUE) {
            fields[f.number] = f.bytes;
        }
    }
    return more == 0 && is_v2_request;
}

bool v2entry_writes_key(struct slice entry)
{
    struct slice fields[VALUE + 1] = {0};
    return v2entry_decode(entry, fields) &&
           (slice_eq_str(fields[METHOD], "PUT") ||
            slice_eq_str(fields[METHOD], "POST")) &&
           slice_starts(fields[PATH], slice_str("/1"));
}

int v2entry_convert(struct slice entry, struct buf *to)
{
    struct slice fields[VALUE + 1] = {0};
    if (!v2entry_decode(entry, fields)) {
        return ERR_NOT_FOUND;
    }
    if (!slice_eq_str(fields[METHOD], "PUT")) {
        return 0;
    }
    if (slice_eq_str(fields[PATH], "/0/version")) {
        return convert_version(fields[VALUE], to);
    }
    uint64_t id = member_id_of_path(fields[PATH]);
    json_t *json = id ? json_loadb((const char *)fields[VALUE].data,
                                   fields[VALUE].size, 0, NULL)
                      : NULL;
    int err = json ? convert_attributes(id, json, to) : 0;
    json_decref(json);
    return err;
}
