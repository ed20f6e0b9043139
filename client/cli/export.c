/* cofrectl export: prints the keys below a prefix as YAML or JSON, all of one
 * revision. */
#include <inttypes.h>
#include <stdlib.h>

#include "at.h"
#include "base/text.h"
#include "pairs.h"
#include "scan.h"

enum { OUTPUT_BYTES = 64 << 10 }; /* written at once */

static const struct pflag export_flags[] = {
    {"at", PFLAG_STRING, "", "the state of " AT_HELP},
    {"leased", PFLAG_BOOL, "false", "also keys that expire with a lease"},
    {"relative", PFLAG_BOOL, "false", "print the keys without the prefix"},
    {NULL}};

struct export_run {
    struct cli *x;
    size_t cut;      /* bytes to remove from each key */
    uint64_t leased; /* keys that were left out */
    struct buf out;
    struct pairs_writer *writer; /* NULL: the format is JSON */
    uint64_t json_pairs;
};

/* import reads JSON as YAML, which refuses or changes some characters that JSON
 * does not need to escape. */
static void export_json_string(struct buf *out, struct slice text)
{
    struct buf json = BUF_INIT(SIZE_MAX);
    size_t size;
    text_json_string(&json, text);
    for (struct slice s = buf_slice(&json); s.size; s = slice_from(s, size)) {
        int32_t c = text_utf8_decode(s, &size);
        if (pairs_is_unprintable(c)) {
            buf_printf(out, "\\u%04x", (unsigned)c);
        } else {
            buf_append(out, s.data, size);
        }
    }
    buf_release(&json);
}

static void export_write(struct export_run *e, struct slice key,
                         struct slice value)
{
    if (e->writer) {
        pairs_write(e->writer, key, value);
        return;
    }
    if (!text_is_utf8(key) || !text_is_utf8(value)) {
        struct buf name = BUF_INIT(SIZE_MAX);
        text_quote(&name, key);
        cli_exit(CLI_EXIT_ERROR,
                 "%s or its value is not UTF-8, which JSON requires; YAML, the "
                 "default format, takes all bytes",
                 buf_text(&name));
    }
    buf_append_str(&e->out, e->json_pairs++ ? ",\n  " : "{\n  ");
    export_json_string(&e->out, key);
    buf_append_str(&e->out, ": ");
    export_json_string(&e->out, value);
}

static void export_add(void *ctx, const struct cofre_kv *kv)
{
    struct export_run *e = ctx;
    struct slice key = slice_of(kv->key.data, kv->key.size);
    if (kv->lease && !pflag_bool(&e->x->flags, "leased")) {
        e->leased++;
    } else if (key.size > e->cut) {
        export_write(e, slice_from(key, e->cut),
                     slice_of(kv->value.data, kv->value.size));
    }
    if (e->out.size >= OUTPUT_BYTES) {
        fwrite(e->out.data, 1, e->out.size, stdout);
        e->out.size = 0;
    }
}

static void run_export(struct cli *x, int argc, char **argv)
{
    struct export_run e = {.x = x, .out = BUF_INIT(SIZE_MAX)};
    struct cli_scan scan = {.x = x, .visit = export_add, .ctx = &e};
    const char *at = pflag_text(&x->flags, "at");
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "export takes one prefix, and \"\" for all keys");
    }
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    scan.client = cli_connect(x, true);
    scan.revision = at_revision_of_flag(x, at);
    e.cut = pflag_bool(&x->flags, "relative") ? strlen(argv[0]) : 0;
    e.writer = x->format == CLI_JSON ? NULL : pairs_writer_new(&e.out);
    scan.prefix = argv[0];
    cli_scan(&scan);
    if (e.writer) {
        pairs_writer_end(e.writer);
    } else {
        buf_append_str(&e.out, e.json_pairs ? "\n}\n" : "{}\n");
    }
    cli_print_buf(&e.out);
    if (e.leased) {
        fprintf(stderr,
                "%" PRIu64 " %s out, because %s with a lease; --leased prints "
                "%s.\n",
                e.leased, e.leased == 1 ? "key is left" : "keys are left",
                e.leased == 1 ? "it expires" : "they expire",
                e.leased == 1 ? "it" : "them");
    }
}

const struct cli_command cli_export = {
    .name = "export",
    .arguments = "[options] <prefix>",
    .summary = "Prints keys and values as YAML, for review, git and import",
    .details = "Prints the keys with this prefix as YAML, sorted, all of one "
               "revision.\n\n"
               "  export app/ > app.yaml\n"
               "  export app/ -w json > app.json\n"
               "  export app/ | cofrectl --endpoints other:2379 import -",
    .group = "Key-value commands",
    .flags = export_flags,
    .parent = &cli_root,
    .run = run_export,
};
