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

#include "complete_keys.h"

enum { NAMES_MAX = 200, REQUESTS_MAX = 100, PAGE_KEYS = 50 };

/* Commands, and the number of their arguments that are keys. */
static const struct {
    const char *path;
    int keys;
} key_commands[] = {{"get", 2},    {"put", 1},  {"del", 2},
                    {"watch", 2},  {"edit", 1}, {"history", 1},
                    {"export", 1}, {"du", 1},   {"undo", 1},
                    {"copy", 1},   {"diff", 2}, {"hook add", 1}};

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

static void complete_keys_list(struct cli *x, const char *word, size_t cut,
                               bool is_escaped)
{
    size_t above = strlen(word), names = 0;
    struct buf next = BUF_INIT(SIZE_MAX), end = BUF_INIT(SIZE_MAX);
    bool has_more = true;
    buf_reserve(&end, above + 1);
    end.size = cofre_prefix_end(COFRE_STR(word), end.data);
    buf_append(&next, word, above ? above : 1); /* the first key is "\0" */
    for (int i = 0; i < REQUESTS_MAX && names < NAMES_MAX && has_more; i++) {
        struct cofre_reply *page;
        const struct cofre_get_options options = {
            .range_end = {end.data, end.size},
            .limit = PAGE_KEYS,
            .keys_only = true};
        if (cofre_get(x->client, (struct cofre_bytes){next.data, next.size},
                      &options, &page) != COFRE_OK) {
            break;
        }
        size_t count = cofre_reply_kv_count(page);
        has_more = count == PAGE_KEYS;
        for (size_t k = 0; k < count && names < NAMES_MAX; k++) {
            struct cofre_kv kv = cofre_reply_kv(page, k);
            struct slice key = slice_of(kv.key.data, kv.key.size);
            if (slice_cmp(key, buf_slice(&next)) < 0) {
                continue; /* below the name that was printed last */
            }
            const uint8_t *slash =
                memchr(key.data + above, '/', key.size - above);
            key.size = slash ? (size_t)(slash + 1 - key.data) : key.size;
            next.size = 0;
            buf_append_slice(&next, key);
            if (slash) {
                next.data[next.size - 1]++; /* behind all keys below it */
                has_more = true;
            } else {
                buf_append_byte(&next, 0);
            }
            if (complete_keys_is_printable(key)) {
                complete_keys_print(key, cut, is_escaped);
                names++;
            }
        }
        has_more = has_more && count > 0;
        cofre_reply_free(page);
    }
    buf_release(&next);
    buf_release(&end);
}

void cli_complete_keys(struct cli *x, int argc, char **argv)
{
    struct cli line = {
        .program = x->program, .root = x->root, .global = x->global};
    int count;
    if (argc < 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "completion keys takes a command line");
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
    pflag_add(&line.flags, line.command->flags);
    pflag_add(&line.flags, line.global);
    if (pflag_parse(&line.flags, &count, words + 1) == NULL &&
        complete_keys_is_wanted(line.command, count)) {
        pflag_set(&line.flags, pflag_find(&line.flags, "command-timeout"),
                  "1s");
        cli_begin(&line, CLI_TEXT_ONLY);
        const char *user = pflag_text(&line.flags, "user");
        /* A completion must not ask for a password. */
        if (!*user || strchr(user, ':') ||
            *pflag_text(&line.flags, "password")) {
            cli_connect(&line, true);
            complete_keys_list(&line, word, cut, argc > 1);
        }
    }
    cofre_close(line.client);
    pflag_release(&line.flags);
}
