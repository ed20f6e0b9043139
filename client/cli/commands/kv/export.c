/* cofrectl export: prints the keys under a prefix as YAML or JSON, all of one
 * revision. */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/core/at.h"
#include "cli/core/scan.h"
#include "cli/formats/pairs.h"
#include "hookdef/hookdef.h"

enum { OUTPUT_BYTES = 64 << 10 }; /* bytes per write */

static const struct pflag export_flags[] = {
    {"at", PFLAG_STRING, "", "export the state at an earlier point: " AT_HELP},
    {"leased", PFLAG_BOOL, "false",
     "include keys that are attached to a lease"},
    {"nested", PFLAG_BOOL, "false",
     "nest the output, with one level for each / in the keys"},
    {"relative", PFLAG_BOOL, "false", "print the keys without the prefix"},
    {NULL}};

struct export_run {
    struct cli *x;
    const char *prefix;
    size_t cut;             /* bytes to remove from each key */
    uint64_t leased, hooks; /* keys that were left out */
    struct buf out;
    struct pairs_writer *writer;
};

static bool export_is_partial; /* some of the output is written, not all */

/* The beginning of YAML is valid YAML, from which `import --delete-others`
 * would conclude that the other keys are gone. */
static void export_invalidate_partial(void)
{
    if (export_is_partial) {
        puts("\n@ the export failed here");
    }
}

static void export_add(void *ctx, const struct cofre_kv *kv)
{
    struct export_run *e = ctx;
    struct arena *a = &e->x->flags.arena;
    struct slice key = slice_of(kv->key.data, kv->key.size);
    if (cli_is_hook_below(key, e->prefix)) {
        e->hooks++;
    } else if (kv->lease && !pflag_bool(&e->x->flags, "leased")) {
        e->leased++;
    } else if (key.size == e->cut) {
        fprintf(stderr,
                "Skipping %s because its name is empty without the prefix.\n",
                cli_quoted(a, key));
    } else if (pairs_write(e->writer, slice_from(key, e->cut),
                           slice_of(kv->value.data, kv->value.size)) != 0) {
        cli_exit(CLI_EXIT_ERROR,
                 "%s or its value is not valid UTF-8, which JSON requires; use "
                 "YAML, the default format, which supports arbitrary bytes",
                 cli_quoted(a, key));
    }
    if (e->out.size >= OUTPUT_BYTES) {
        export_is_partial = true;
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
                 "export requires one prefix, or \"\" for all keys");
    }
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    scan.client = cli_connect(x, true);
    scan.revision = at_revision_of_flag(x, at);
    scan.prefix = e.prefix = argv[0];
    e.cut = pflag_bool(&x->flags, "relative") ? strlen(argv[0]) : 0;
    e.writer = pairs_writer_new(&e.out,
                                x->format == CLI_JSON ? PAIRS_JSON : PAIRS_YAML,
                                pflag_bool(&x->flags, "nested"));
    atexit(export_invalidate_partial);
    cli_scan(&scan);
    pairs_writer_end(e.writer);
    cli_print_buf(&e.out);
    export_is_partial = false;
    if (e.leased) {
        fprintf(stderr,
                "%" PRIu64 " %s skipped because %s with a lease; use --leased "
                "to include %s.\n",
                e.leased, e.leased == 1 ? "key was" : "keys were",
                e.leased == 1 ? "it expires" : "they expire",
                e.leased == 1 ? "it" : "them");
    }
    if (e.hooks) {
        fputs("Webhook keys were skipped; use \"export " HOOKS_PREFIX
              "\" to print them.\n",
              stderr);
    }
}

const struct cli_command cli_export = {
    .name = "export",
    .arguments = "[options] <prefix>",
    .summary = "Exports keys and values as YAML, for review, git or import",
    .details = "Prints the keys with this prefix as sorted YAML, all from the "
               "same revision.\nKeys attached to a lease and webhook keys are "
               "skipped.\n\n  export app/ > app.yaml\n  export app/ --relative "
               "--nested > config.yaml\n  export app/ -w json > app.json\n  "
               "export app/ | cofrectl --endpoints other:2379 import -",
    .group = "Key-value commands",
    .flags = export_flags,
    .parent = &cli_root,
    .run = run_export,
};
