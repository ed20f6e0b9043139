/* get --from: responds to a Range request with the keys of a backup. */
#include "cli/commands/backup/backup.h"

struct get_backup {
    struct arena *arena;
    const Pb__RangeRequest *request;
    Pb__RangeResponse *response;
    size_t capacity;
};

static bool get_backup_add(void *ctx, const struct restore_key *k)
{
    struct get_backup *g = ctx;
    Pb__RangeResponse *r = g->response;
    r->count++;
    if (g->request->count_only) {
        return true;
    }
    if (g->request->limit > 0 && r->count > g->request->limit) {
        r->more = true;
        return true;
    }
    if (r->n_kvs == g->capacity) {
        g->capacity = 2 * g->capacity + 16;
        Pb__KeyValue **grown =
            arena_alloc(g->arena, g->capacity * sizeof *grown);
        for (size_t i = 0; i < r->n_kvs; i++) {
            grown[i] = r->kvs[i];
        }
        r->kvs = grown;
    }
    Pb__KeyValue *kv = r->kvs[r->n_kvs++] = arena_alloc(g->arena, sizeof *kv);
    pb__key_value__init(kv);
    kv->key = proto_binary(arena_slice(g->arena, k->key));
    if (!g->request->keys_only) {
        kv->value = proto_binary(arena_slice(g->arena, k->value));
    }
    kv->create_revision = k->create_revision;
    kv->mod_revision = k->mod_revision;
    kv->version = k->version;
    kv->lease = k->lease;
    return true;
}

Pb__RangeResponse *cli_get_from_backup(struct cli *x,
                                       const Pb__RangeRequest *request)
{
    struct arena *a = &x->flags.arena;
    struct get_backup g = {a, request, arena_alloc(a, sizeof *g.response)};
    struct backup_range range = {.where = pflag_text(&x->flags, "from"),
                                 .at = pflag_text(&x->flags, "at"),
                                 .first = proto_slice(request->key),
                                 .end = proto_slice(request->range_end),
                                 .visit = get_backup_add,
                                 .ctx = &g};
    if (range.where[0] == '\0') {
        cli_exit(CLI_EXIT_BAD_ARGS, "--from must not be empty");
    }
    pb__range_response__init(g.response);
    g.response->header = arena_alloc(a, sizeof *g.response->header);
    pb__response_header__init(g.response->header);
    g.response->header->revision = backup_read_range(x, &range);
    return g.response;
}
