/*
 * cofrectl import: writes the pairs of a file that differ from those in the
 * cluster. It leaves alone what export leaves out, and keys that others change
 * in the meantime.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/core/names.h"
#include "cli/core/scan.h"
#include "cli/formats/pairs.h"
#include "undo.h"

enum { BATCH_KEYS = 100 };

static const struct pflag import_flags[] = {
    {"delete-others", PFLAG_STRING, "",
     "also delete keys with this prefix that are not in the file, unless they "
     "are attached to a lease"},
    {"dry-run", PFLAG_BOOL, "false",
     "print the old and new values without writing anything"},
    {"format", PFLAG_STRING, "",
     PAIRS_FORMAT_NAMES "; detected from the file name and content by default"},
    {"to", PFLAG_STRING, "", "prefix to add to each key"},
    {NULL}};

static const char import_signs[UNDO_KINDS] = {
    [UNDO_CREATE] = '+', [UNDO_UPDATE] = '~', [UNDO_DELETE] = '-'};

struct import_run {
    struct undo changes;
    struct pairs file;
    const char *others; /* --delete-others; "": not given */
    bool is_dry;
    uint64_t leased; /* keys of the file that are not written */
};

/* ---- the file ---- */

static void import_read_file(struct import_run *m, const char *path)
{
    struct buf text = BUF_INIT(PAIRS_FILE_BYTES_MAX);
    const char *format_name = pflag_text(&m->changes.x->flags, "format");
    enum pairs_format format = PAIRS_ANY;
    if (*format_name && pairs_find_format(format_name, &format) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--format must be " PAIRS_FORMAT_NAMES);
    }
    bool is_input = strcmp(path, "-") == 0;
    const char *name = is_input ? "standard input" : path;
    int fd = is_input ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;
    int number = fd < 0 || fstat(fd, &st) < 0 ? errno
                 : st.st_size > PAIRS_FILE_BYTES_MAX
                     ? EFBIG
                     : file_read_rest(fd, &text);
    if (number == EFBIG) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s is larger than 1 GiB", name);
    }
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot read %s: %s", name, strerror(number));
    }
    if (!is_input) {
        close(fd);
    }
    if (pairs_read(&text, path, format, &m->file) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s, %s", name, m->file.why);
    }
    fputs(buf_text(&m->file.notes), stderr);
    buf_release(&text);
}

/* Applies --to, and rejects a file that --delete-others cannot be meant for. */
static void import_place(struct import_run *m, const char *to)
{
    size_t above = strlen(to);
    bool is_below = *m->others == 0;
    for (size_t i = 0; i < m->file.count; i++) {
        struct slice *key = &m->file.list[i].key;
        if (above) {
            uint8_t *all = arena_alloc(&m->file.arena, above + key->size);
            memcpy(all, to, above);
            memcpy(all + above, key->data, key->size);
            *key = slice_of(all, above + key->size);
        }
        is_below |= slice_starts(*key, slice_str(m->others));
    }
    if (!is_below) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "the file has no keys under %s, so --delete-others would "
                 "delete every key with that prefix; %s",
                 cli_quoted(&m->file.arena, slice_str(m->others)),
                 m->file.count
                     ? "use --to to add a prefix to the file's keys"
                     : "use \"del --prefix\" if that is what you want");
    }
}

/* ---- the differences ---- */

/* `old` NULL: the key does not exist. A dry run prints the change immediately,
 * because old values are not kept. */
static void import_note(struct import_run *m, enum undo_kind kind,
                        struct pair p, const struct cofre_kv *old)
{
    struct undo *u = &m->changes;
    const struct undo_key k = {.key = p.key,
                               .value = p.value,
                               .mod_revision = old ? old->mod_revision : 0,
                               .kind = kind};
    undo_append_key(u, &k);
    if (!m->is_dry) {
        return;
    }
    struct buf line = BUF_INIT(SIZE_MAX);
    buf_printf(&line, "%c ", import_signs[kind]);
    cli_put_escaped(&line, p.key);
    buf_append_str(&line, ": ");
    if (old) {
        text_quote(&line, slice_of(old->value.data, old->value.size));
    }
    if (kind != UNDO_DELETE) {
        buf_append_str(&line, old ? " -> " : "");
        text_quote(&line, p.value);
    }
    buf_append_byte(&line, '\n');
    cli_print_buf(&line);
}

/* Compares some pairs with the cluster. The reply has the keys that exist, in
 * the same order. */
static void import_compare(struct import_run *m, const struct pair *pairs,
                           size_t count)
{
    struct cli *x = m->changes.x;
    struct cofre_txn *t = cofre_txn_new();
    struct cofre_reply *reply;
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        cofre_txn_get(
            t, true, (struct cofre_bytes){pairs[i].key.data, pairs[i].key.size},
            (struct cofre_bytes){0});
    }
    cli_check_call(x, cofre_txn_commit(x->client, t, NULL, &reply));
    for (size_t i = 0; i < count; i++) {
        struct cofre_kv kv = {0};
        if (at < cofre_reply_kv_count(reply)) {
            kv = cofre_reply_kv(reply, at);
        }
        if (!slice_eq(slice_of(kv.key.data, kv.key.size), pairs[i].key)) {
            import_note(m, UNDO_CREATE, pairs[i], NULL);
            continue;
        }
        at++;
        if (slice_eq(slice_of(kv.value.data, kv.value.size), pairs[i].value)) {
            continue;
        }
        if (kv.lease) {
            fprintf(stderr, "Skipping %s because it is attached to a lease.\n",
                    cli_quoted(&m->changes.arena, pairs[i].key));
            m->leased++;
        } else {
            import_note(m, UNDO_UPDATE, pairs[i], &kv);
        }
    }
    cofre_reply_free(reply);
    cofre_txn_free(t);
}

static int import_order(const void *key, const void *pair)
{
    return slice_cmp(*(const struct slice *)key,
                     ((const struct pair *)pair)->key);
}

static void import_visit_other(void *ctx, const struct cofre_kv *kv)
{
    struct import_run *m = ctx;
    struct slice key = slice_of(kv->key.data, kv->key.size);
    if (!kv->lease && !cli_is_hook_below(key, m->others) &&
        !bsearch(&key, m->file.list, m->file.count, sizeof *m->file.list,
                 import_order)) {
        import_note(m, UNDO_DELETE,
                    (struct pair){.key = arena_slice(&m->changes.arena, key)},
                    kv);
    }
}

/* ---- output ---- */

static void import_print(const struct import_run *m)
{
    const struct undo *u = &m->changes;
    uint64_t kinds[UNDO_KINDS] = {0};
    for (size_t i = 0; i < u->count; i++) {
        const struct undo_key *k = &u->keys[i];
        kinds[k->kind] += m->is_dry || k->state == UNDO_WRITTEN;
        if (k->state == UNDO_WRITTEN) {
            printf("%c ", import_signs[k->kind]);
            cli_names_print(u->x, k->key);
        }
    }
    printf("%" PRIu64 " new, %" PRIu64 " changed, %" PRIu64 " deleted%s\n",
           kinds[UNDO_CREATE], kinds[UNDO_UPDATE], kinds[UNDO_DELETE],
           m->is_dry ? "; nothing is written, because this is a dry run" : "");
}

/* `revision`: one before the first write. */
static void import_print_undo(const struct import_run *m, int64_t revision)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    bool covers_all = true;
    for (size_t i = 0; i < m->changes.count; i++) {
        const struct undo_key *k = &m->changes.keys[i];
        covers_all &= k->state != UNDO_WRITTEN ||
                      slice_starts(k->key, slice_str(m->others));
    }
    buf_append_str(
        &out, covers_all ? "To undo this import, run: "
                         : "To undo only the changes under the prefix, run: ");
    cli_append_invocation(m->changes.x, &out);
    buf_printf(&out, " undo --at %" PRId64 " --prefix %s", revision,
               *m->others == '-' ? "-- " : "");
    cli_append_word(&out, m->others);
    buf_append_byte(&out, '\n');
    cli_print_buf(&out);
}

static void import_report_others(const struct undo *u)
{
    uint64_t skipped = 0;
    for (size_t i = 0; i < u->count; i++) {
        if (u->keys[i].state == UNDO_SKIPPED) {
            fputs("! ", stdout);
            cli_names_print(u->x, u->keys[i].key);
            skipped++;
        }
    }
    if (u->error) {
        cli_exit(CLI_EXIT_ERROR, "%s; only the keys listed above were written",
                 u->error);
    }
    if (skipped) {
        cli_exit(CLI_EXIT_ERROR,
                 "%" PRIu64 " key(s) skipped (marked with !) because other "
                 "clients modified them during the import",
                 skipped);
    }
}

static void run_import(struct cli *x, int argc, char **argv)
{
    struct import_run m = {.changes = {.x = x},
                           .others = pflag_text(&x->flags, "delete-others"),
                           .is_dry = pflag_bool(&x->flags, "dry-run")};
    struct undo *u = &m.changes;
    struct cli_scan scan = {
        .x = x, .prefix = m.others, .visit = import_visit_other, .ctx = &m};
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "import requires one file, or - for standard input");
    }
    if (pflag_given(&x->flags, "delete-others") && !*m.others) {
        fputs("--delete-others has an empty prefix, so nothing will be "
              "deleted.\n",
              stderr);
    }
    cli_begin(x, CLI_SIMPLE);
    arena_init(&u->arena);
    import_read_file(&m, argv[0]);
    import_place(&m, pflag_text(&x->flags, "to"));
    scan.client = cli_connect(x, true);
    for (size_t i = 0; i < m.file.count; i += BATCH_KEYS) {
        size_t left = m.file.count - i;
        import_compare(&m, m.file.list + i,
                       left < BATCH_KEYS ? left : BATCH_KEYS);
    }
    size_t put_count = u->count;
    if (*m.others) {
        cli_scan(&scan);
    }
    if (!m.is_dry && u->count) {
        undo_write(u);
    }
    import_print(&m);
    if (!m.is_dry && u->count > put_count) {
        import_print_undo(&m, scan.revision);
    }
    import_report_others(u);
    if (m.leased) {
        cli_exit(CLI_EXIT_ERROR,
                 "%" PRIu64 " key(s) skipped because keys attached to a lease "
                 "belong to the lease holder",
                 m.leased);
    }
    pairs_release(&m.file);
    spool_release(&u->key_list);
    arena_release(&u->arena);
}

const struct cli_command cli_import = {
    .name = "import",
    .arguments = "[options] <file>",
    .summary = "Imports keys and values from a configuration file",
    .details =
        "Writes the keys in the file that are missing or have a different "
        "value. Supported\nformats are YAML and JSON (nested names are joined "
        "with /), .env, .properties, and\nthe output of \"consul kv export\" "
        "and \"etcdctl get -w json\", up to 1 GiB. Keys\nattached to a lease "
        "are not modified.\n\n  import app.yaml --dry-run\n  import app.yaml "
        "--delete-others app/\n  import .env --to app/",
    .group = "Key-value commands",
    .flags = import_flags,
    .parent = &cli_root,
    .run = run_import,
};
