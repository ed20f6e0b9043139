/*
 * cofrectl du: the prefixes that need most space. Keys arrive in order, so only
 * the prefixes of the current key are open, and memory does not grow with the
 * number of keys.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/core/progress.h"
#include "cli/core/scan.h"

enum { DEPTH_MAX = 32, ROWS_MAX = 10000 };

static const struct pflag du_flags[] = {
    {"limit", PFLAG_INT, "20", "maximum number of prefixes to show"}, {NULL}};

struct du_prefix {
    char *name; /* set in rows only */
    size_t size;
    uint64_t bytes, keys;
    uint64_t below; /* keys of the prefix under this one that has the most */
};

struct du {
    struct cli *x;
    size_t limit;
    struct buf key; /* the last one */
    /* The prefixes of the last key, shortest first; the first is the argument.
     */
    struct du_prefix open[DEPTH_MAX];
    size_t depth;
    struct du_prefix *rows; /* sorted by size, largest first */
    size_t count;
    uint64_t seen;
};

static void du_add_row(struct du *d, const struct du_prefix *p)
{
    size_t at = d->count;
    while (at > 0 && d->rows[at - 1].bytes < p->bytes) {
        at--;
    }
    if (at == d->limit) {
        return;
    }
    if (d->count == d->limit) {
        free(d->rows[--d->count].name);
    }
    memmove(&d->rows[at + 1], &d->rows[at], (d->count - at) * sizeof *d->rows);
    d->rows[at] = *p;
    d->rows[at].name = mem_dup(d->key.data, p->size);
    d->count++;
}

/* Closes the last prefix. One that has all its keys under one other prefix gets
 * no row of its own. */
static void du_close(struct du *d)
{
    struct du_prefix *p = &d->open[--d->depth];
    struct du_prefix *above = &d->open[d->depth - 1];
    above->bytes += p->bytes;
    above->keys += p->keys;
    above->below = p->keys > above->below ? p->keys : above->below;
    if (p->below < p->keys) {
        du_add_row(d, p);
    }
}

static void du_visit(void *ctx, const struct cofre_kv *kv)
{
    struct du *d = ctx;
    const uint8_t *key = kv->key.data;
    while (d->depth > 1) {
        size_t size = d->open[d->depth - 1].size;
        if (size <= kv->key.size && memcmp(key, d->key.data, size) == 0) {
            break;
        }
        du_close(d);
    }
    for (size_t i = d->open[d->depth - 1].size;
         i < kv->key.size && d->depth < DEPTH_MAX; i++) {
        if (key[i] == '/' || key[i] == ':') {
            d->open[d->depth++] = (struct du_prefix){.size = i + 1};
        }
    }
    d->open[d->depth - 1].bytes += kv->key.size + kv->value.size;
    d->open[d->depth - 1].keys++;
    d->key.size = 0;
    buf_append(&d->key, key, kv->key.size);
    cli_progress_add(1);
}

static void du_print_row(struct du *d, const struct du_prefix *p)
{
    struct buf out = BUF_INIT(SIZE_MAX), size = BUF_INIT(64);
    struct slice name = slice_of(p->name, p->size);
    if (d->x->format == CLI_JSON) {
        buf_append_str(&out, p == d->rows ? "{" : ",{");
        text_json_field(&out, "prefix", name);
        buf_printf(&out, ",\"bytes\":%" PRIu64 ",\"keys\":%" PRIu64 "}",
                   p->bytes, p->keys);
    } else {
        text_bytes(&size, p->bytes);
        buf_printf(&out, "%8s %10" PRIu64 "  ", buf_text(&size), p->keys);
        if (d->x->is_escaped) {
            cli_put_escaped(&out, name);
        } else {
            buf_append_slice(&out, name);
        }
        buf_append_byte(&out, '\n');
    }
    cli_print_buf(&out);
    buf_release(&size);
}

static void run_du(struct cli *x, int argc, char **argv)
{
    struct du d = {.x = x, .key = BUF_INIT(SIZE_MAX), .depth = 1};
    int64_t limit = pflag_int(&x->flags, "limit");
    const char *prefix = argc ? argv[0] : "";
    if (argc > 1) {
        cli_refuse_usage(x, "du accepts one prefix, or none for all keys");
    }
    if (limit < 1 || limit > ROWS_MAX) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--limit must be between 1 and %d",
                 ROWS_MAX);
    }
    d.limit = (size_t)limit;
    d.rows = mem_alloc((d.limit + 1) * sizeof *d.rows);
    d.open[0].size = strlen(prefix);
    buf_append_str(&d.key, prefix);
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    cli_connect(x, true);
    cli_progress_begin(
        x, "reading",
        cli_progress_is_shown(x) ? cli_count_keys(x->client, prefix) : 0);
    struct cli_scan scan = {
        .x = x, .prefix = prefix, .visit = du_visit, .ctx = &d};
    scan.client = x->client;
    cli_scan(&scan);
    cli_progress_end();
    while (d.depth > 1) {
        du_close(&d);
    }
    printf("%s", x->format == CLI_JSON ? "[" : "");
    for (size_t i = 0; i < d.count; i++) {
        du_print_row(&d, &d.rows[i]);
        free(d.rows[i].name);
    }
    if (x->format == CLI_JSON) {
        puts("]");
    } else {
        d.open[0].name = "total";
        d.open[0].size = 5;
        du_print_row(&d, &d.open[0]);
    }
    free(d.rows);
    buf_release(&d.key);
}

const struct cli_command cli_du = {
    .name = "du",
    .arguments = "[options] [prefix]",
    .summary = "Shows the prefixes that use the most space",
    .details = "Shows the prefixes whose keys and values use the most space, "
               "with their size and\nkey count. A prefix ends with / or : and "
               "includes all prefixes under it. Old\nrevisions are not "
               "counted.\n\n  du\n  du /registry/ --limit 5",
    .group = "Key-value commands",
    .flags = du_flags,
    .parent = &cli_root,
    .run = run_du,
};
