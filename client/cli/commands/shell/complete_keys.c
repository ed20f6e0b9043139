/*
 * cofrectl completion keys LINE [WORD]: prints the keys that can complete a
 * command line, for the functions in completion.c. Like names of files, keys
 * are completed up to the next slash.
 *
 * LINE ends at the cursor. WORD is the part of its last word that the shell
 * replaces: bash also separates words at ":" and "=". Without WORD the whole
 * keys are printed, and nothing in them is escaped.
 */
#include <ctype.h>
#include <stdlib.h>

#include "cli/core/names.h"
#include "complete_keys.h"

enum { NAMES_MAX = 200 };

/* Commands, and the number of their arguments that are keys. */
static const struct {
    const char *path;
    int keys;
} key_commands[] = {{"get", 2},  {"put", 1},     {"del", 2},    {"watch", 2},
                    {"edit", 1}, {"history", 1}, {"export", 1}, {"du", 1},
                    {"undo", 1}, {"copy", 1},    {"diff", 2},   {"hook add", 1},
                    {"ls", 1},   {"tree", 1},    {"mv", 2},     {"ttl", 1},
                    {"incr", 1}};

void cli_complete_keys_paths(struct buf *out)
{
    for (size_t i = 0; i < sizeof key_commands / sizeof *key_commands; i++) {
        buf_printf(out, "%s' %s'", i ? "|" : "", key_commands[i].path);
    }
}

static bool complete_keys_is_wanted(const struct cli_command *c, int argc)
{
    for (size_t i = 0; i < sizeof key_commands / sizeof *key_commands; i++) {
        const char *name = strrchr(key_commands[i].path, ' ');
        name = name ? name + 1 : key_commands[i].path;
        bool is_below = c->parent && c->parent->parent;
        if (strcmp(c->name, name) == 0 &&
            is_below == (name != key_commands[i].path)) {
            return argc < key_commands[i].keys;
        }
    }
    return false;
}

/* Prints a name without the bytes that the shell keeps. */
static void complete_keys_print(struct slice name, size_t cut, bool is_escaped)
{
    for (size_t i = cut; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (is_escaped && c < 0x80 && !isalnum(c) && !strchr("/._-+:=@%,", c)) {
            putchar('\\');
        }
        putchar(c);
    }
    putchar('\n');
}

static bool complete_keys_is_printable(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < ' ' || name.data[i] == 0x7f) {
            return false;
        }
    }
    return true;
}

struct completion {
    size_t cut, count;
    bool is_escaped;
};

static bool complete_keys_visit(void *ctx, struct slice name)
{
    struct completion *c = ctx;
    if (complete_keys_is_printable(name)) {
        complete_keys_print(name, c->cut, c->is_escaped);
    }
    return ++c->count < NAMES_MAX;
}

void cli_complete_keys(struct cli *x, int argc, char **argv)
{
    struct cli line = {
        .program = x->program, .root = x->root, .global = x->global};
    int count;
    if (argc < 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "completion keys requires a command line");
    }
    pflag_init(&line.flags);
    char **words = cli_split(&x->flags.arena, argv[0], &count);
    size_t size = strlen(argv[0]);
    bool is_new = size == 0 || argv[0][size - 1] == ' ';
    const char *word = is_new || count < 2 ? "" : words[--count];
    size_t kept = argc > 1 ? strlen(argv[1]) : 0;
    size_t cut = argc > 1 && strlen(word) > kept ? strlen(word) - kept : 0;
    count = count ? count - 1 : 0; /* without the program */
    line.command = cli_tree_find(line.root, line.global, &count, words + 1);
    pflag_add(&line.flags, cli_flags_of(x->program, line.command));
    pflag_add(&line.flags, line.global);
    if (cli_flags_parse(&line, &count, words + 1) == NULL &&
        complete_keys_is_wanted(line.command, count)) {
        pflag_set(&line.flags, pflag_find(&line.flags, "command-timeout"),
                  "1s");
        cli_begin(&line, CLI_TEXT_ONLY);
        const char *user = pflag_text(&line.flags, "user");
        /* A completion must not ask for a password. */
        if (!*user || strchr(user, ':') ||
            *pflag_text(&line.flags, "password")) {
            cli_connect(&line, true);
            struct completion c = {.cut = cut, .is_escaped = argc > 1};
            struct cli_names names = cli_names_below(&line, word);
            names.has_folders = true;
            names.visit = complete_keys_visit;
            names.ctx = &c;
            cli_names_read(&line, &names);
        }
    }
    cofre_close(line.client);
    pflag_release(&line.flags);
}
