/* Records each change when the first member applies it. All other members must
 * make the same changes, and no write may be applied twice. */
#include "apps.h"
#include "base/table.h"

enum { KEYS_MAX = 4096, REVISIONS_MAX = 1 << 15 };

struct ledger ledger = {.revision = 1};

static const struct change *newest[KEYS_MAX]; /* sorted by key */
static size_t key_count;
static const struct change *firsts[REVISIONS_MAX];
static struct change *last;
static uint64_t applied_index;

static size_t ledger_seek(struct slice key)
{
    size_t low = 0;
    for (size_t high = key_count; low < high;) {
        size_t middle = (low + high) / 2;
        if (slice_cmp(slice_str(newest[middle]->key), key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static uint64_t ledger_hash(ProtobufCBinaryData value)
{
    return value.len ? table_hash(proto_slice(value)) : 0;
}

static void ledger_add(const Pb__KeyValue *kv)
{
    struct change *c = mem_alloc(sizeof *c);
    *c = (struct change){
        mem_printf("%.*s", (int)kv->key.len, (const char *)kv->key.data),
        kv->mod_revision,
        kv->create_revision,
        kv->lease,
        kv->version,
        ledger_hash(kv->value),
        world.now_ms};
    size_t at = ledger_seek(slice_str(c->key));
    REQUIRE(key_count < KEYS_MAX && c->revision < REVISIONS_MAX);
    if (at < key_count && strcmp(newest[at]->key, c->key) == 0) {
        c->older = newest[at];
    } else {
        memmove(newest + at + 1, newest + at,
                (key_count++ - at) * sizeof(void *));
    }
    for (const struct change *o = c->older; o && c->value_hash; o = o->older) {
        if (o->value_hash == c->value_hash && strncmp(c->key, "kv/", 3) == 0) {
            life_fail("a put of %s is applied twice", c->key);
        }
    }
    newest[at] = c;
    firsts[c->revision] = firsts[c->revision] ? firsts[c->revision] : c;
    if (last) {
        last->next = c;
    }
    last = c;
}

void apps_note_entry(const struct node *n, uint64_t index, bool has_changes)
{
    int64_t revision = mvcc_revision(n->store.mvcc);
    struct mvcc_event event;
    const struct change *known = ledger_since(revision);
    for (uint32_t i = 0;
         has_changes && mvcc_get_event(n->store.mvcc, i, &event); i++) {
        Pb__KeyValue *kv =
            pb__key_value__unpack(NULL, event.record->size, event.record->data);
        if (revision > ledger.revision) {
            ledger_add(kv);
        } else {
            ledger_compare(known, kv, true);
            known = known->next;
        }
        pb__key_value__free_unpacked(kv, NULL);
    }
    if (index > applied_index) {
        REQUIRE(revision == ledger.revision + has_changes);
        applied_index = index;
        ledger.revision = revision;
        sessions_check(n);
    }
}

static const struct change *ledger_rewind(const struct change *c,
                                          int64_t revision)
{
    while (c && c->revision > revision) {
        c = c->older;
    }
    return c && c->version ? c : NULL;
}

const struct change *ledger_get(const char *key, int64_t revision)
{
    size_t at = ledger_seek(slice_str(key));
    return at < key_count && strcmp(newest[at]->key, key) == 0
               ? ledger_rewind(newest[at], revision)
               : NULL;
}

const struct change **ledger_list(ProtobufCBinaryData key,
                                  ProtobufCBinaryData end, int64_t revision,
                                  size_t *ret_count)
{
    const struct change **list =
        arena_alloc(&app->arena, (key_count + 1) * sizeof(void *));
    *ret_count = 0;
    for (size_t at = ledger_seek(proto_slice(key)); at < key_count; at++) {
        struct slice each = slice_str(newest[at]->key);
        if (end.len ? slice_cmp(each, proto_slice(end)) >= 0
                    : !slice_eq(each, proto_slice(key))) {
            break;
        }
        list[*ret_count] = ledger_rewind(newest[at], revision);
        *ret_count += list[*ret_count] != NULL;
    }
    return list;
}

const struct change *ledger_since(int64_t revision)
{
    return firsts[revision < 2 ? 2 : revision];
}

void ledger_compare(const struct change *c, const Pb__KeyValue *kv,
                    bool has_value)
{
    REQUIRE(!c == !kv);
    if (c) {
        REQUIRE(slice_eq_str(proto_slice(kv->key), c->key));
        REQUIRE(kv->mod_revision == c->revision && kv->version == c->version);
        REQUIRE(kv->create_revision == c->create_revision);
        REQUIRE(!has_value || kv->lease == c->lease);
        REQUIRE(ledger_hash(kv->value) == (has_value ? c->value_hash : 0));
    }
}
