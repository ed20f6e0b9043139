/*
 * cofrectl mv: renames a key, or all keys with a prefix. A transaction puts the
 * new keys and deletes the old ones, if these have not changed since they were
 * read. Keys that do not fit into one transaction are moved by several, so that
 * each key always has exactly one of its names.
 */
#include <inttypes.h>

#include "cli/core/names.h"
#include "cli/core/scan.h"

enum {
    TRIES_MAX = 20
}; /* A transaction is repeated if other clients change its keys. */

static const struct pflag mv_flags[] = {
    {"force", PFLAG_BOOL, "false",
     "overwrite existing keys at the destination"},
    {"prefix", PFLAG_BOOL, "false", "move all keys with the source prefix"},
    {NULL}};

struct move {
    struct cli *x;
    const char *from, *to;
    bool is_prefix, is_forced;
    struct cli_page page;
    struct buf next;  /* the first key that is not moved yet */
    struct slice end; /* the range of the old keys ends here */
    size_t txn_keys;  /* halved when the server rejects a transaction's size */
    uint64_t moved, txn_count;
};

static struct slice mv_slice(struct cofre_bytes b)
{
    return slice_of(b.data, b.size);
}

/* `extra` 1 appends a zero byte, which gives the key after the new name. */
static struct slice mv_new_name(struct move *m, struct arena *a,
                                struct slice key, size_t extra)
{
    struct slice rest = slice_from(key, strlen(m->from));
    size_t above = strlen(m->to);
    uint8_t *name = arena_zalloc(a, above + rest.size + 1);
    memcpy(name, m->to, above);
    memcpy(name + above, rest.data, rest.size);
    return slice_of(name, above + rest.size + extra);
}

/* Adds a condition on the mod revision of each key in a range. That of an
 * empty range is 0. */
static void mv_compare(Pb__TxnRequest *t, struct arena *a, struct slice first,
                       struct slice end, Pb__Compare__CompareResult result,
                       int64_t revision)
{
    Pb__Compare *c = t->compare[t->n_compare++] = arena_alloc(a, sizeof *c);
    pb__compare__init(c);
    c->key = proto_binary(first);
    c->range_end = proto_binary(end);
    c->target = PB__COMPARE__COMPARE_TARGET__MOD;
    c->target_union_case = PB__COMPARE__TARGET_UNION_MOD_REVISION;
    c->result = result;
    c->mod_revision = revision;
}

static Pb__RequestOp *mv_add_op(Pb__TxnRequest *t, struct arena *a,
                                Pb__RequestOp__RequestCase kind)
{
    Pb__RequestOp *op = t->success[t->n_success++] = arena_alloc(a, sizeof *op);
    pb__request_op__init(op);
    op->request_case = kind;
    return op;
}

/* Moves `count` keys, which are all keys from m->next to before `end`. Returns
 * a code of cofre.h; COFRE_ABORTED: a condition has failed. */
static int mv_commit(struct move *m, const struct cofre_kv *kvs, size_t count,
                     struct slice end)
{
    const struct slice none = {NULL, 0};
    Pb__TxnRequest t = PB__TXN_REQUEST__INIT;
    Pb__DeleteRangeRequest old = PB__DELETE_RANGE_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    struct arena a;
    arena_init(&a);
    t.compare = arena_alloc(&a, (count + 2) * sizeof *t.compare);
    t.success = arena_alloc(&a, (count + 1) * sizeof *t.success);
    for (size_t i = 0; i < count; i++) {
        mv_compare(&t, &a, mv_slice(kvs[i].key), none,
                   PB__COMPARE__COMPARE_RESULT__EQUAL, kvs[i].mod_revision);
        Pb__PutRequest *put = arena_alloc(&a, sizeof *put);
        pb__put_request__init(put);
        put->key = proto_binary(mv_new_name(m, &a, mv_slice(kvs[i].key), 0));
        put->value = proto_binary(mv_slice(kvs[i].value));
        put->lease = kvs[i].lease;
        mv_add_op(&t, &a, PB__REQUEST_OP__REQUEST_REQUEST_PUT)->request_put =
            put;
    }
    mv_compare(&t, &a, buf_slice(&m->next), end,
               PB__COMPARE__COMPARE_RESULT__LESS, m->page.store_revision + 1);
    if (!m->is_forced) {
        mv_compare(&t, &a, mv_new_name(m, &a, mv_slice(kvs[0].key), 0),
                   m->is_prefix
                       ? mv_new_name(m, &a, mv_slice(kvs[count - 1].key), 1)
                       : none,
                   PB__COMPARE__COMPARE_RESULT__EQUAL, 0);
    }
    old.key = proto_binary(buf_slice(&m->next));
    old.range_end = proto_binary(end);
    mv_add_op(&t, &a, PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
        ->request_delete_range = &old;
    int code = cli_try_call(m->x->client, &t.base, &reply);
    if (code == COFRE_OK && !cofre_reply_succeeded(reply)) {
        code = COFRE_ABORTED;
    }
    cofre_reply_free(reply);
    arena_release(&a);
    return code;
}

_Noreturn static void mv_fail(struct move *m, int status, const char *why)
{
    if (m->moved) {
        cli_exit(status,
                 "%s; %" PRIu64 " keys were moved; run the same command with "
                 "--force to move the rest",
                 why, m->moved);
    }
    cli_exit(status, "%s", why);
}

/* Moves the keys of the page. Returns false if they must be read again. */
static bool mv_page(struct move *m)
{
    const struct cli_page *page = &m->page;
    struct buf end = BUF_INIT(SIZE_MAX);
    int code = COFRE_OK;
    for (size_t at = 0; at < page->count && code != COFRE_ABORTED;) {
        size_t left = page->count - at,
               count = left < m->txn_keys ? left : m->txn_keys;
        end.size = 0;
        if (count == left && (!m->is_prefix || !page->has_more)) {
            buf_append_slice(&end, m->end);
        } else {
            buf_append_slice(&end, mv_slice(page->kvs[at + count - 1].key));
            buf_append_byte(&end, 0);
        }
        code = mv_commit(m, page->kvs + at, count, buf_slice(&end));
        if (code == COFRE_OK) {
            at += count;
            m->moved += count;
            m->txn_count++;
            m->next.size = 0;
            buf_append_slice(&m->next, buf_slice(&end));
        } else if (count > 1 && (code == COFRE_INVALID_ARGUMENT ||
                                 code == COFRE_RESOURCE_EXHAUSTED)) {
            m->txn_keys = (count + 1) / 2;
        } else if (code != COFRE_ABORTED) {
            mv_fail(m, CLI_EXIT_ERROR,
                    cli_error_text(m->x->client, &m->x->flags.arena));
        }
    }
    buf_release(&end);
    return code == COFRE_OK;
}

static void mv_refuse_existing(struct move *m)
{
    struct cofre_get_options options = {
        .prefix = m->is_prefix, .limit = 1, .keys_only = true};
    struct cofre_reply *reply;
    cli_check_call(m->x,
                   cofre_get(m->x->client, COFRE_STR(m->to), &options, &reply));
    if (cofre_reply_kv_count(reply)) {
        cli_exit(CLI_EXIT_UNMET,
                 "key %s already exists; use --force to overwrite it",
                 cli_quoted(&m->x->flags.arena,
                            mv_slice(cofre_reply_kv(reply, 0).key)));
    }
    cofre_reply_free(reply);
}

static void mv_read_arguments(struct move *m, int argc, char **argv)
{
    if (argc != 2 || !*argv[0] || !*argv[1]) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "mv requires the old name and the new name");
    }
    m->from = argv[0];
    m->to = argv[1];
    const char *slash = strrchr(m->from, '/');
    bool is_folder = slash && !slash[1],
         is_to_folder = m->to[strlen(m->to) - 1] == '/';
    m->is_prefix = pflag_bool(&m->x->flags, "prefix") || is_folder;
    m->is_forced = pflag_bool(&m->x->flags, "force");
    if (!pflag_bool(&m->x->flags, "prefix") && is_folder != is_to_folder) {
        m->to = arena_printf(&m->x->flags.arena, "%s%s", m->to,
                             is_folder ? "/"
                             : slash   ? slash + 1
                                       : m->from);
    }
    struct slice from = slice_str(m->from), to = slice_str(m->to);
    if (slice_eq(from, to) ||
        (m->is_prefix && (slice_starts(from, to) || slice_starts(to, from)))) {
        cli_exit(CLI_EXIT_BAD_ARGS, "the old and new names overlap; move the "
                                    "keys to a temporary name first");
    }
}

static void run_mv(struct cli *x, int argc, char **argv)
{
    struct move m = {.x = x, .next = BUF_INIT(SIZE_MAX), .txn_keys = SIZE_MAX};
    mv_read_arguments(&m, argc, argv);
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    buf_append_str(&m.next, m.from);
    if (m.is_prefix) {
        m.end = cli_names_below(x, m.from).end;
    }
    for (int tries = 1;; tries++) {
        if (!m.is_forced && m.moved == 0) {
            mv_refuse_existing(&m);
        }
        if (cli_page_read(&m.page, x->client,
                          (struct cofre_bytes){m.next.data, m.next.size},
                          (struct cofre_bytes){m.end.data, m.end.size},
                          0) != COFRE_OK) {
            mv_fail(&m, CLI_EXIT_ERROR,
                    cli_error_text(x->client, &x->flags.arena));
        }
        uint64_t before = m.moved;
        if (mv_page(&m) && (!m.is_prefix || !m.page.has_more)) {
            break;
        }
        tries = m.moved > before ? 0 : tries;
        if (tries == TRIES_MAX) {
            mv_fail(&m, CLI_EXIT_UNMET,
                    "other clients keep modifying the keys");
        }
    }
    if (m.moved == 0) {
        cli_exit(CLI_EXIT_UNMET, "%s %s",
                 m.is_prefix ? "no keys with the prefix" : "key not found:",
                 cli_quoted(&x->flags.arena, slice_str(m.from)));
    }
    printf("%" PRIu64 " %s moved", m.moved, m.moved == 1 ? "key" : "keys");
    if (m.txn_count > 1) {
        printf(", in %" PRIu64 " transactions because of their size",
               m.txn_count);
    }
    putchar('\n');
    cli_page_release(&m.page);
    buf_release(&m.next);
}

const struct cli_command cli_mv = {
    .name = "mv",
    .arguments = "[options] <key or folder/> <new name>",
    .summary = "Renames a key, or all keys with a prefix",
    .details =
        "Renames a key, or all keys under a name that ends with /. Keys keep "
        "their leases.\nWith the default server limits, up to 126 keys and 1.5 "
        "MB are moved atomically;\nlarger moves use several transactions.\n\n  "
        "mv app/colour app/color\n  mv staging/ app/",
    .group = "Key-value commands",
    .flags = mv_flags,
    .parent = &cli_root,
    .run = run_mv,
};
