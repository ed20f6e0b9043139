/* Queries the members' load statistics and merges them. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/table.h"
#include "cli/commands/auth/limit.h"
#include "top.h"

enum { ANSWER_MS = 2000, QUOTAS_MAX = 100 };

void top_open(struct top *t, struct cli *x)
{
    char **endpoints = cli_chosen_endpoints(x, &t->member_count);
    *t = (struct top){.x = x, .member_count = t->member_count};
    arena_init(&t->arena);
    t->members = mem_zalloc((t->member_count + 1) * sizeof *t->members);
    for (size_t i = 0; i < t->member_count; i++) {
        t->members[i].endpoint = endpoints[i];
        t->members[i].client = cli_open_one(x, endpoints[i]);
        cofre_set_call_timeout(t->members[i].client, ANSWER_MS);
        cofre_set_failed(t->members[i].client, NULL, NULL);
    }
}

static void top_release_replies(struct top *t)
{
    for (size_t i = 0; i < t->member_count; i++) {
        cofre_reply_free(t->members[i].reply);
        cofre_reply_free(t->members[i].limits);
        t->members[i].reply = t->members[i].limits = NULL;
        t->members[i].summary = NULL;
        t->members[i].error = NULL;
        t->members[i].is_repeated = false;
    }
    arena_reset(&t->arena);
}

void top_close(struct top *t)
{
    top_release_replies(t);
    for (size_t i = 0; i < t->member_count; i++) {
        cofre_close(t->members[i].client);
    }
    arena_release(&t->arena);
    free(t->members);
}

/* ---- merging ---- */

static void top_ask_add(struct top_sums *to, const Pbload__Row *r,
                        double seconds)
{
    to->requests += (double)r->requests / seconds;
    to->error += (double)r->requests_error / seconds;
    to->events += (double)r->events / seconds;
    to->bytes_in += (double)r->bytes_in / seconds;
    to->bytes_out += (double)r->bytes_out / seconds;
    to->work += (double)r->busy_ns / 1e9 / seconds;
}

struct entry {
    struct table_link link;
    struct top_row row;
};

struct rows {
    Pbload__Row **list;
    size_t count;
};

static struct rows rows_of(const Pbload__SummaryResponse *s, enum top_table id)
{
    switch (id) {
    case TOP_CLIENTS:
        return (struct rows){s->clients, s->n_clients};
    case TOP_PREFIXES:
        return (struct rows){s->prefixes, s->n_prefixes};
    case TOP_KINDS:
        return (struct rows){s->kinds, s->n_kinds};
    case TOP_KEYS:
    case TOP_TABLES:
        break;
    }
    return (struct rows){s->keys, s->n_keys};
}

static struct entry *top_ask_entry_of(struct table *names, struct arena *arena,
                                      const Pbload__Row *r)
{
    struct slice name = slice_of(r->name.data, r->name.len);
    uint64_t hash = table_hash(name);
    for (struct table_link *l = table_find(names, hash); l; l = table_next(l)) {
        struct entry *e = container_of(l, struct entry, link);
        /* Truncated names may belong to different clients or keys. */
        if (slice_eq(e->row.name, name) && !r->is_cut && !e->row.is_cut) {
            return e;
        }
    }
    struct entry *e = arena_zalloc(arena, sizeof *e);
    e->row.name = name;
    e->row.is_cut = r->is_cut;
    table_add(names, &e->link, hash);
    return e;
}

static void top_merge_table(struct top *t, enum top_table id)
{
    struct table names = {0};
    size_t most = 0, count = 0;
    for (size_t i = 0; i < t->member_count; i++) {
        const Pbload__SummaryResponse *s = t->members[i].summary;
        most += s ? rows_of(s, id).count : 0;
    }
    struct top_list *list = &t->tables[id];
    struct entry **entries =
        arena_alloc(&t->arena, (most + 1) * sizeof(struct entry *));
    for (size_t i = 0; i < t->member_count; i++) {
        const Pbload__SummaryResponse *s = t->members[i].summary;
        struct rows rows = s ? rows_of(s, id) : (struct rows){0};
        for (size_t k = 0; k < rows.count; k++) {
            size_t before = names.count;
            struct entry *e = top_ask_entry_of(&names, &t->arena, rows.list[k]);
            top_ask_add(&e->row.sums, rows.list[k], (double)s->span_ms / 1000);
            entries[count] = e;
            count += names.count > before;
        }
    }
    list->count = count;
    list->rows = arena_alloc(&t->arena, (count + 1) * sizeof *list->rows);
    for (size_t i = 0; i < count; i++) {
        list->rows[i] = entries[i]->row;
    }
    table_release(&names);
}

/* Concatenates a repeated field of all members' responses. */
static struct top_things top_ask_gather(struct top *t, const char *field)
{
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(
            &pbload__summary_response__descriptor, field);
    struct top_things all = {0};
    struct buf items = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < t->member_count; i++) {
        const uint8_t *s = (const uint8_t *)t->members[i].summary;
        size_t count = 0;
        const void *list = NULL;
        if (s) {
            memcpy(&count, s + f->quantifier_offset, sizeof count);
            memcpy(&list, s + f->offset, sizeof list);
        }
        if (count) {
            buf_append(&items, list, count * sizeof(void *));
        }
        all.count += count;
    }
    all.items = arena_dup(&t->arena, items.data, items.size);
    buf_release(&items);
    return all;
}

/* Each member reports all slow members. */
static struct top_things top_ask_slow_members(struct top *t)
{
    struct top_things all = top_ask_gather(t, "slow_members");
    size_t kept = 0;
    for (size_t i = 0; i < all.count; i++) {
        const Pbload__SlowMember *it = all.items[i];
        size_t k = 0;
        while (k < kept &&
               ((const Pbload__SlowMember *)all.items[k])->id != it->id) {
            k++;
        }
        if (k == kept) {
            all.items[kept++] = it;
        }
    }
    all.count = kept;
    return all;
}

/* Quotas are replicated, so those of one member are enough. */
static void top_merge_limits(struct top *t)
{
    struct buf users = BUF_INIT(SIZE_MAX);
    t->quotas = t->delayed = (struct top_things){0};
    for (size_t i = 0; i < t->member_count; i++) {
        struct cofre_reply *reply = t->members[i].limits;
        const Pblim__ListResponse *r =
            reply ? CLI_MESSAGE(Pblim__ListResponse, reply) : NULL;
        if (r && r->n_quotas) {
            t->quotas.items =
                arena_dup(&t->arena, r->quotas, r->n_quotas * sizeof(void *));
            t->quotas.count = r->n_quotas;
        }
        if (r && r->n_users) {
            buf_append(&users, r->users, r->n_users * sizeof(void *));
            t->delayed.count += r->n_users;
        }
    }
    t->delayed.items = arena_dup(&t->arena, users.data, users.size);
    buf_release(&users);
}

static void top_merge_members(struct top *t)
{
    t->all = (struct top_sums){0};
    t->seconds = 0;
    t->leases = 0;
    for (int i = 0; i < TOP_TABLES; i++) {
        top_merge_table(t, (enum top_table)i);
    }
    for (size_t i = 0; i < t->tables[TOP_KINDS].count; i++) {
        const struct top_sums *s = &t->tables[TOP_KINDS].rows[i].sums;
        t->all.requests += s->requests;
        t->all.events += s->events;
        t->all.bytes_in += s->bytes_in;
        t->all.bytes_out += s->bytes_out;
        t->all.work += s->work;
    }
    t->answers = top_ask_gather(t, "answers");
    t->watchers = top_ask_gather(t, "watchers");
    t->owners = top_ask_gather(t, "owners");
    t->slow = top_ask_gather(t, "slow");
    t->slow_members = top_ask_slow_members(t);
    top_merge_limits(t);
    for (size_t i = 0; i < t->member_count; i++) {
        const Pbload__SummaryResponse *s = t->members[i].summary;
        double seconds = s ? (double)s->span_ms / 1000 : 0;
        t->seconds = seconds > t->seconds ? seconds : t->seconds;
        /* Leases are replicated: take the highest count, not the sum. */
        t->leases = s && s->leases > t->leases ? s->leases : t->leases;
    }
}

/* ---- queries ---- */

/* True if an endpoint before the i-th one belongs to the same member, which may
 * advertise several URLs. */
static bool top_is_repeated(const struct top *t, size_t i)
{
    uint64_t id = t->members[i].summary->header->member_id;
    for (size_t k = 0; k < i; k++) {
        const Pbload__SummaryResponse *s = t->members[k].summary;
        if (s && s->header->member_id == id) {
            return true;
        }
    }
    return false;
}

void top_query(struct top *t)
{
    Pbload__SummaryRequest request = PBLOAD__SUMMARY_REQUEST__INIT;
    Pblim__ListRequest limits = PBLIM__LIST_REQUEST__INIT;
    bool has_any = false;
    limits.serializable = true;
    limits.fullest = QUOTAS_MAX;
    top_release_replies(t);
    for (size_t i = 0; i < t->member_count; i++) {
        struct top_member *m = &t->members[i];
        int code = cli_try_call(m->client, &request.base, &m->reply);
        if (code != COFRE_OK) {
            m->error = code == COFRE_UNIMPLEMENTED
                           ? "the server is etcd, an older version of cofre, "
                             "or a build without the \"load\" feature"
                           : arena_strdup(&t->arena,
                                          cli_error_text(m->client, &t->arena));
            continue;
        }
        m->summary = CLI_MESSAGE(Pbload__SummaryResponse, m->reply);
        if (m->summary->span_ms == 0) {
            m->summary = NULL;
            m->error = "the server is running with --note-load=false";
        } else if (top_is_repeated(t, i)) {
            m->summary = NULL;
            m->is_repeated = true;
        } else {
            /* An older cofre has no limits. */
            cli_try_call(m->client, &limits.base, &m->limits);
        }
        has_any |= m->summary != NULL;
    }
    if (!has_any) {
        cli_exit(CLI_EXIT_ERROR, "%s: %s",
                 t->member_count ? t->members[0].endpoint : "no endpoint",
                 t->member_count ? t->members[0].error
                                 : "there is no member to query");
    }
    top_merge_members(t);
}
