/* cofrectl ls and tree: show keys like files, with "/" between folders. */
#include <stdlib.h>

#include "base/array.h"
#include "base/mem.h"
#include "cli/core/names.h"
#include "cli/core/scan.h"

enum { TREE_DEPTH_MAX = 64 }; /* deeper names are printed whole */

struct listing {
    struct cli *x;
    struct slice *keys; /* `tree` collects its keys in the flags' arena */
    size_t count, capacity;
};

/* Connects and returns the prefix to list: "app" means "app/" if that has keys.
 */
static const char *ls_begin(struct cli *x, int argc, char **argv)
{
    if (argc > 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s accepts one prefix, or none for all keys",
                 x->command->name);
    }
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    const char *prefix = argc ? argv[0] : "";
    const char *folder = arena_printf(&x->flags.arena, "%s/", prefix);
    bool lacks_slash = *prefix && prefix[strlen(prefix) - 1] != '/';
    return lacks_slash && cli_count_keys(x->client, folder) ? folder : prefix;
}

static void ls_read(struct listing *l, struct cli_names *n, const char *prefix)
{
    n->ctx = l;
    cli_check_call(l->x, cli_names_read(l->x, n));
    if (l->count == 0 && *prefix) {
        cli_exit(CLI_EXIT_UNMET, "no keys with the prefix %s",
                 cli_quoted(&l->x->flags.arena, slice_str(prefix)));
    }
}

static bool ls_print(void *ctx, struct slice name)
{
    struct listing *l = ctx;
    cli_names_print(l->x, name);
    l->count++;
    return true;
}

static void run_ls(struct cli *x, int argc, char **argv)
{
    struct listing l = {.x = x};
    const char *prefix = ls_begin(x, argc, argv);
    struct cli_names n = cli_names_below(x, prefix);
    n.has_folders = true;
    n.visit = ls_print;
    ls_read(&l, &n, prefix);
}

static bool ls_keep(void *ctx, struct slice key)
{
    struct listing *l = ctx;
    ARRAY_RESERVE(l->keys, l->capacity, l->count + 1, 64);
    l->keys[l->count++] = arena_slice(&l->x->flags.arena, key);
    return true;
}

/* Prints keys whose first `skip` bytes are their folder. */
static void ls_print_tree(struct cli *x, const struct slice *keys, size_t count,
                          size_t skip, struct buf *indent, unsigned depth)
{
    for (size_t i = 0, end; i < count; i = end) {
        struct slice name = keys[i];
        const uint8_t *slash =
            depth < TREE_DEPTH_MAX
                ? memchr(name.data + skip, '/', name.size - skip)
                : NULL;
        name.size = slash ? (size_t)(slash + 1 - name.data) : name.size;
        for (end = i + 1;
             slash && end < count && slice_starts(keys[end], name);) {
            end++;
        }
        printf("%s%s", buf_text(indent), end < count ? "├── " : "└── ");
        /* "." is a key that has the name of its folder. */
        cli_names_print(x, name.size > skip ? slice_from(name, skip)
                                            : slice_str("."));
        if (slash) {
            size_t size = indent->size;
            buf_append_str(indent, end < count ? "│   " : "    ");
            ls_print_tree(x, keys + i, end - i, name.size, indent, depth + 1);
            indent->size = size;
        }
    }
}

static void run_tree(struct cli *x, int argc, char **argv)
{
    struct listing l = {.x = x};
    struct buf indent = BUF_INIT(SIZE_MAX);
    const char *prefix = ls_begin(x, argc, argv), *slash = strrchr(prefix, '/');
    struct slice folder =
        slice_of(prefix, slash ? (size_t)(slash + 1 - prefix) : 0);
    struct cli_names n = cli_names_below(x, prefix);
    n.visit = ls_keep;
    ls_read(&l, &n, prefix);
    if (folder.size) {
        cli_names_print(x, folder);
    }
    ls_print_tree(x, l.keys, l.count, folder.size, &indent, 0);
    printf("%zu %s\n", l.count, l.count == 1 ? "key" : "keys");
    buf_release(&indent);
    free(l.keys);
}

const struct cli_command cli_ls = {
    .name = "ls",
    .arguments = "[prefix]",
    .summary = "Lists the keys and directories directly under a prefix",
    .group = "Key-value commands",
    .parent = &cli_root,
    .run = run_ls,
};
const struct cli_command cli_tree = {
    .name = "tree",
    .arguments = "[prefix]",
    .summary = "Shows all keys under a prefix as a tree",
    .group = "Key-value commands",
    .parent = &cli_root,
    .run = run_tree,
};
