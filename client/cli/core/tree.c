/* Finds commands by name or by an unambiguous prefix. */
#include <strings.h>

#include "cli/cli.h"

enum { TABLES_MAX = 128 };

/* Collects the flag tables of a command and of all its subcommands. */
static size_t add_tables(const struct cli_command *c,
                         const struct pflag **tables, size_t count)
{
    if ((c->flags || c->own_flags) && count < TABLES_MAX) {
        tables[count++] = c->own_flags ? c->own_flags : c->flags;
    }
    for (size_t i = 0; c->children && c->children[i]; i++) {
        count = add_tables(c->children[i], tables, count);
    }
    return count;
}

int cli_tree_word(const struct cli_command *c, const struct pflag *global,
                  int argc, char **argv)
{
    const struct pflag *tables[TABLES_MAX + 1] = {global};
    add_tables(c, tables, 1);
    return pflag_word(tables, argc, argv);
}

static const struct cli_command *tree_child(const struct cli_command *c,
                                            const char *word)
{
    const struct cli_command *match = NULL;
    size_t matches = 0;
    size_t size = strlen(word);
    if (!c->children) {
        return NULL;
    }
    for (size_t i = 0; c->children[i]; i++) {
        if (strcmp(c->children[i]->name, word) == 0) {
            return c->children[i];
        }
        if (size > 0 && strncmp(c->children[i]->name, word, size) == 0) {
            match = c->children[i];
            matches++;
        }
    }
    return matches == 1 ? match : NULL;
}

const struct cli_command *cli_tree_find(const struct cli_command *root,
                                        const struct pflag *global, int *argc,
                                        char **argv)
{
    const struct cli_command *c = root;
    for (;;) {
        int at = cli_tree_word(c, global, *argc, argv);
        const struct cli_command *next =
            at >= 0 ? tree_child(c, argv[at]) : NULL;
        if (!next) {
            return c;
        }
        memmove(argv + at, argv + at + 1,
                (size_t)(*argc - at - 1) * sizeof *argv);
        (*argc)--;
        c = next;
    }
}

enum { WORD_SIZE_MAX = 64, DISTANCE_MAX = 2 };

static int lower(char c)
{
    return c >= 'A' && c <= 'Z' ? c + 'a' - 'A' : c;
}

static size_t min3(size_t a, size_t b, size_t c)
{
    size_t m = a < b ? a : b;
    return m < c ? m : c;
}

/* Levenshtein distance, ignoring case. */
static size_t tree_edit_distance(const char *a, const char *b)
{
    size_t row[WORD_SIZE_MAX + 1];
    size_t size = strlen(b);
    if (size > WORD_SIZE_MAX || strlen(a) > WORD_SIZE_MAX) {
        return WORD_SIZE_MAX;
    }
    for (size_t j = 0; j <= size; j++) {
        row[j] = j;
    }
    for (size_t i = 0; a[i]; i++) {
        size_t diagonal = row[0];
        row[0] = i + 1;
        for (size_t j = 0; j < size; j++) {
            size_t above = row[j + 1];
            row[j + 1] = min3(above + 1, row[j] + 1,
                              diagonal + (lower(a[i]) != lower(b[j])));
            diagonal = above;
        }
    }
    return row[size];
}

void cli_tree_suggest(const struct cli_command *root, const char *word,
                      struct buf *out)
{
    bool any = false;
    for (size_t i = 0; root->children[i]; i++) {
        const char *name = root->children[i]->name;
        /* Any short word is similar to a name of two letters; etcdctl, for
         * which this list is, has no such command. */
        if (strlen(name) <= DISTANCE_MAX ||
            (tree_edit_distance(word, name) > DISTANCE_MAX &&
             strncasecmp(name, word, strlen(word)) != 0)) {
            continue;
        }
        if (!any) {
            buf_append_str(out, "\nDid you mean this?\n");
            any = true;
        }
        buf_printf(out, "\t%s\n", name);
    }
    if (any) {
        buf_append_byte(out, '\n');
    }
}

/* What people type who know other tools. */
static const char *const words_of_others[][2] = {
    {"cat", "get"},
    {"delete", "del"},
    {"health", "endpoint health"},
    {"keys", "ls"},
    {"leader", "endpoint status --cluster -w table"},
    {"list", "ls"},
    {"remove", "del"},
    {"rename", "mv"},
    {"rm", "del"},
    {"set", "put"},
    {"status", "endpoint status"},
    {"wait", "get --wait"},
};

struct closest {
    const char *word;
    const char *name; /* the most similar one; NULL: none is similar */
    size_t distance;
};

static void tree_compare_name(struct closest *c, const char *name)
{
    size_t distance = tree_edit_distance(c->word, name);
    /* The first letter is mistyped least often. */
    bool wins_tie = c->name && *name == *c->word && *c->name != *c->word;
    if (distance < c->distance + wins_tie && distance < strlen(name)) {
        c->distance = distance;
        c->name = name;
    }
}

const char *cli_tree_similar_command(const struct cli_command *root,
                                     const char *word)
{
    struct closest c = {.word = word, .distance = DISTANCE_MAX + 1};
    for (size_t i = 0; root->parent == NULL &&
                       i < sizeof words_of_others / sizeof *words_of_others;
         i++) {
        if (strcasecmp(words_of_others[i][0], word) == 0) {
            return words_of_others[i][1];
        }
    }
    if (root == &cli_backup && strcasecmp(word, "verify") == 0) {
        return "prove";
    }
    for (size_t i = 0; root->children[i]; i++) {
        tree_compare_name(&c, root->children[i]->name);
    }
    return c.name;
}

const char *cli_tree_similar_flag(const struct pflag_set *f, const char *word)
{
    struct closest c = {.word = word, .distance = DISTANCE_MAX + 1};
    for (size_t i = 0; i < f->count; i++) {
        tree_compare_name(&c, f->values[i].flag->name);
    }
    return c.name;
}
