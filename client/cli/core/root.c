/* The tree of commands; parses a command line and runs its command. */
#include <stdarg.h>

#include "base/text.h"
#include "base/version.h"
#include "cli/cli.h"

#define KEY_VALUE "Key-value commands"
#define CLUSTER "Cluster maintenance commands"
#define AUTHENTICATION "Authentication commands"
#define UTILITY "Utility commands"

static const struct pflag defrag_flags[] = {
    {"cluster", PFLAG_BOOL, "false",
     "use all endpoints from the cluster's member list"},
    {"data-dir", PFLAG_STRING, "",
     "defragment this data directory of a stopped member instead of the "
     "endpoints"},
    {NULL}};
static const struct pflag txn_flags[] = {
    {"interactive", PFLAG_BOOL, "false", "prompt for input", 'i'}, {NULL}};

static const struct cli_command get = {
    .name = "get",
    .arguments = "[options] <key> [range_end]",
    .summary = "Gets a key or a range of keys",
    .group = KEY_VALUE,
    .flags = cli_get_flags,
    .own_flags = cli_get_own_flags,
    .parent = &cli_root,
    .run = cli_run_get,
};
static const struct cli_command put = {
    .name = "put",
    .arguments =
        "[options] <key> <value> (<value> can also be given from stdin)",
    .summary = "Sets the value of a key",
    .details =
        "Sets the value of a key.\n\nIf the value starts with '-', put '--' "
        "before it:\n  put -- <key> <value>\nIf the value is omitted, all of "
        "standard input is used as the value:\n  put <key> < file",
    .group = KEY_VALUE,
    .flags = cli_put_flags,
    .own_flags = cli_put_own_flags,
    .parent = &cli_root,
    .run = cli_run_put,
};
static const struct cli_command del = {
    .name = "del",
    .arguments = "[options] <key> [range_end]",
    .summary = "Deletes a key, or the keys in the range [key, range_end)",
    .group = KEY_VALUE,
    .flags = cli_del_flags,
    .own_flags = cli_del_own_flags,
    .parent = &cli_root,
    .run = cli_run_del,
};
static const struct cli_command txn = {
    .name = "txn",
    .arguments = "[options]",
    .summary = "Runs a transaction read from standard input",
    .details =
        "Runs a transaction read from standard input. The input has three "
        "blocks, each\nterminated by an empty line: comparisons, success "
        "requests and failure requests.\n\n  mod(\"key1\") > \"0\"\n\n  put "
        "key1 \"overwrote-key1\"\n\n  put key1 \"created-key1\"\n",
    .group = KEY_VALUE,
    .flags = txn_flags,
    .parent = &cli_root,
    .run = cli_run_txn,
};
static const struct cli_command watch = {
    .name = "watch",
    .arguments =
        "[options] [key or prefix] [range_end] [--] [exec-command arg1 ...]",
    .summary = "Watches a key, a range or a prefix",
    .group = KEY_VALUE,
    .flags = cli_watch_flags,
    .parent = &cli_root,
    .run = cli_run_watch,
};
static const struct cli_command defrag = {
    .name = "defrag",
    .summary = "Defragments the endpoints' stores",
    .group = CLUSTER,
    .flags = defrag_flags,
    .parent = &cli_root,
    .run = cli_run_defrag,
};
static const struct cli_command move_leader = {
    .name = "move-leader",
    .arguments = "<transferee-member-id>",
    .summary = "Transfers leadership to another member",
    .details =
        "Transfers leadership to another member. cofrectl also accepts the "
        "member's name,\nand finds the current leader through any endpoint.",
    .group = CLUSTER,
    .parent = &cli_root,
    .run = cli_run_move_leader,
};
static const struct cli_command version = {
    .name = "version",
    .summary = "Prints the version",
    .group = UTILITY,
    .parent = &cli_root,
    .run = cli_run_version,
};
static const struct cli_command options = {
    .name = "options",
    .summary = "Shows the global flags",
    .group = UTILITY,
    .parent = &cli_root,
    .run = cli_run_options,
};
static const struct cli_command help = {
    .name = "help",
    .arguments = "[command]",
    .summary = "Shows help for a command",
    .group = UTILITY,
    .parent = &cli_root,
    .run = cli_run_help,
};

/* The first OWN_COMMANDS exist only under the name cofrectl. */
enum { OWN_COMMANDS = 13 };
static const struct cli_command *const commands[] = {&cli_quota,
                                                     &cli_init,
                                                     &cli_cluster,
                                                     &cli_reclaim,
                                                     &cli_migrate,
                                                     &cli_limit,
                                                     &cli_context,
                                                     &cli_incr,
                                                     &cli_ls,
                                                     &cli_mv,
                                                     &cli_run,
                                                     &cli_tree,
                                                     &cli_ttl,
                                                     &get,
                                                     &put,
                                                     &del,
                                                     &txn,
                                                     &cli_compaction,
                                                     &cli_alarm,
                                                     &defrag,
                                                     &cli_endpoint,
                                                     &move_leader,
                                                     &watch,
                                                     &version,
                                                     &cli_lease,
                                                     &cli_member,
                                                     &cli_snapshot,
                                                     &cli_auth,
                                                     &cli_user,
                                                     &cli_role,
                                                     &cli_downgrade,
                                                     &options,
                                                     &help,
                                                     &cli_lock,
                                                     &cli_elect,
                                                     &cli_make_mirror,
                                                     &cli_check,
                                                     &cli_cert,
                                                     &cli_backup,
                                                     &cli_store,
                                                     &cli_completion,
                                                     &cli_log,
                                                     &cli_lookup,
                                                     &cli_replicas,
                                                     &cli_reconcile,
                                                     &cli_host,
                                                     &cli_undo,
                                                     &cli_edit,
                                                     &cli_export,
                                                     &cli_import,
                                                     &cli_history,
                                                     &cli_top,
                                                     &cli_hook,
                                                     &cli_du,
                                                     &cli_copy,
                                                     &cli_diff,
                                                     NULL};

#define ROOT_SUMMARY "Command-line client for cofre and etcd clusters."
const struct cli_command cli_root = {
    .name = "", .summary = ROOT_SUMMARY, .children = commands};
const struct cli_command cli_etcdctl_root = {
    .name = "", .summary = ROOT_SUMMARY, .children = commands + OWN_COMMANDS};

void cli_run_version(struct cli *x, int argc, char **argv)
{
    printf("%s version: %s\nAPI version: " ETCD_SERIES "\n", x->program,
           cli_emulates_etcd(x) ? ETCD_VERSION : COFRE_VERSION);
}

void cli_run_options(struct cli *x, int argc, char **argv)
{
    struct buf out = BUF_INIT(1 << 20);
    buf_append_str(&out, "The following options can be passed to any "
                         "command:\n\n");
    pflag_help(x->global, false, "", &out);
    cli_print_buf(&out);
}

static void print_help(struct cli *x, const struct cli_command *c)
{
    struct buf out = BUF_INIT(1 << 20);
    cli_help_full(x->program, c, &out);
    cli_print_buf(&out);
}

static void print_usage(struct cli *x, const struct cli_command *c)
{
    struct buf out = BUF_INIT(1 << 20);
    cli_help_usage(x->program, c, &out);
    fprintf(stderr, "%.*s\n", (int)out.size, (char *)out.data);
    buf_release(&out);
}

void cli_run_help(struct cli *x, int argc, char **argv)
{
    char *topic = argc > 0 ? argv[0] : NULL;
    const struct cli_command *c =
        cli_tree_find(x->root, x->global, &argc, argv);
    if (argc > 0 && (!c->parent || (c->children && !cli_emulates_etcd(x)))) {
        fprintf(stderr, "Unknown help topic [`%s`]\n",
                c->parent ? argv[0] : topic);
        print_usage(x, x->root);
        cli_quit(cli_emulates_etcd(x) ? 0 : CLI_EXIT_ERROR);
    }
    print_help(x, c);
}

/* `meant` NULL: nothing is similar. */
_Noreturn static void refuse_word(const char *error, const char *prefix,
                                  const char *meant, const char *path)
{
    if (meant) {
        cli_exit(CLI_EXIT_ERROR, "%s; did you mean \"%s%s\"?", error, prefix,
                 meant);
    }
    cli_exit(CLI_EXIT_ERROR, "%s; see \"%s --help\"", error, path);
}

_Noreturn static void unknown_command(struct cli *x, const char *word)
{
    struct buf out = BUF_INIT(1 << 20);
    const char *hint = cli_v2_hint(x, word);
    if (hint &&
        (cli_emulates_etcd(x) || !cli_tree_similar_command(x->root, word))) {
        cli_exit(CLI_EXIT_ERROR, "unknown command \"%s\" for \"%s\": %s", word,
                 x->program, hint);
    }
    if (!cli_emulates_etcd(x)) {
        refuse_word(
            arena_printf(&x->flags.arena, "unknown command \"%s\"", word), "",
            cli_tree_similar_command(x->root, word), x->program);
    }
    buf_append_str(&out, "Error: unknown command ");
    text_quote(&out, slice_str(word));
    buf_printf(&out, " for \"%s\"\n", x->program);
    cli_tree_suggest(x->root, word, &out);
    buf_printf(&out, "Run '%s --help' for usage.\n", x->program);
    fprintf(stderr, "%.*s", (int)out.size, (char *)out.data);
    buf_release(&out);
    cli_quit(CLI_EXIT_ERROR);
}

void cli_refuse_usage(struct cli *x, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fputs("Error: ", stderr);
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
    print_usage(x, x->command);
    cli_quit(CLI_EXIT_ERROR);
}

/* For an unknown subcommand of its own groups, etcdctl prints the help and
 * exits with 0. */
static bool root_is_lenient(const struct cli *x, const struct cli_command *c)
{
    static const struct cli_command *const groups[] = {
        &cli_alarm, &cli_auth,   &cli_check, &cli_downgrade, &cli_endpoint,
        &cli_lease, &cli_member, &cli_role,  &cli_snapshot,  &cli_user};
    bool is_etcds = c->parent == &cli_utl_root;
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        is_etcds |= c == groups[i];
    }
    return is_etcds && cli_emulates_etcd(x);
}

/* "cofrectl member add", in the flags' arena. */
static const char *root_path(struct cli *x, const struct cli_command *c)
{
    struct buf path = BUF_INIT(SIZE_MAX);
    cli_help_path(x->program, c, &path);
    const char *copy = arena_strdup(&x->flags.arena, buf_text(&path));
    buf_release(&path);
    return copy;
}

void cli_root_run(struct cli *x, int argc, char **argv)
{
    static const struct pflag help_flag[] = {
        {"help", PFLAG_BOOL, "false", "", 'h'}, {NULL}};
    static const struct pflag version_flag[] = {
        {"version", PFLAG_BOOL, "false", ""}, {NULL}};
    const struct cli_command *c =
        cli_tree_find(x->root, x->global, &argc, argv);
    if (!c->parent) {
        int at = cli_tree_word(c, x->global, argc, argv);
        if (at >= 0) {
            unknown_command(x, argv[at]);
        }
    }
    x->command = c;
    pflag_add(&x->flags, cli_flags_of(x->program, c));
    pflag_add(&x->flags, x->global);
    pflag_add(&x->flags, help_flag);
    if (!c->parent && !cli_emulates_etcd(x)) {
        pflag_add(&x->flags, version_flag);
    }
    const char *error = cli_flags_parse(x, &argc, argv);
    static const char unknown[] = "unknown flag: --";
    bool is_unknown = error && strncmp(error, unknown, sizeof unknown - 1) == 0;
    const char *hint =
        !is_unknown
            ? NULL
            : cli_v2_hint(x, c == &cli_backup ? "backup" : strchr(error, '-'));
    if (hint && cli_emulates_etcd(x)) {
        cli_exit(CLI_EXIT_ERROR, "%s: %s", error, hint);
    }
    if (is_unknown && !cli_emulates_etcd(x)) {
        refuse_word(
            error, "--",
            cli_tree_similar_flag(&x->flags, error + sizeof unknown - 1),
            root_path(x, c));
    }
    if (error) {
        cli_refuse_usage(x, "%s", error);
    }
    if (!c->parent && cli_has_own_flag(x, "version")) {
        cli_run_version(x, 0, NULL);
        return;
    }
    if (!c->run && argc > 0 && !pflag_bool(&x->flags, "help") &&
        !root_is_lenient(x, c)) {
        refuse_word(arena_printf(&x->flags.arena, "unknown command \"%s %s\"",
                                 c->name, argv[0]),
                    arena_printf(&x->flags.arena, "%s ", c->name),
                    cli_tree_similar_command(c, argv[0]), root_path(x, c));
    }
    if (!c->run || pflag_bool(&x->flags, "help")) {
        print_help(x, c);
        if (c->parent && !pflag_bool(&x->flags, "help") &&
            !cli_emulates_etcd(x)) {
            cli_exit(CLI_EXIT_ERROR, "%s requires a subcommand",
                     root_path(x, c));
        }
        return;
    }
    /* The word may have been meant as an endpoint. */
    if (argc > 0 && !c->arguments && !cli_emulates_etcd(x)) {
        cli_refuse_usage(x, "%s takes no arguments", root_path(x, c));
    }
    c->run(x, argc, argv);
}
