/*
 * cofrectl diff: compares the keys under a prefix with those of an earlier
 * time, of another prefix, or of another cluster. The first side is kept in
 * memory; both are sorted, so the second one is compared while it is read.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/mem.h"
#include "cli/core/at.h"
#include "cli/core/destination.h"
#include "cli/core/scan.h"
#include "cli/formats/pairs.h"

static const struct pflag diff_flags[] = {
    {"at", PFLAG_STRING, "",
     "read the first prefix at an earlier point: " AT_HELP},
    {"dest", PFLAG_STRING, "",
     "read the second prefix from the cluster with these endpoints"},
    DESTINATION_FLAGS,
    {NULL}};

struct diff_run {
    struct arena arena;
    size_t cut; /* size of the prefix that is being read */
    struct pair *first;
    size_t count, capacity;
    size_t next; /* index in `first` of the next pair to compare */
    uint64_t added, changed, deleted;
};

/* Prints a pair as export does, with a sign in front of each line. */
static void diff_print(char sign, struct pair p)
{
    struct buf yaml = BUF_INIT(SIZE_MAX);
    struct pairs_writer *w = pairs_writer_new(&yaml, PAIRS_YAML, false);
    pairs_write(w, p.key, p.value);
    pairs_writer_end(w);
    for (size_t i = 0; i < yaml.size; i++) {
        if (i == 0 || yaml.data[i - 1] == '\n') {
            printf("%c ", sign);
        }
        putchar(yaml.data[i]);
    }
    buf_release(&yaml);
}

static struct pair diff_pair(const struct diff_run *d,
                             const struct cofre_kv *kv)
{
    return (struct pair){
        slice_from(slice_of(kv->key.data, kv->key.size), d->cut),
        slice_of(kv->value.data, kv->value.size)};
}

static void diff_keep(void *ctx, const struct cofre_kv *kv)
{
    struct diff_run *d = ctx;
    struct pair p = diff_pair(d, kv);
    ARRAY_RESERVE(d->first, d->capacity, d->count + 1, 64);
    d->first[d->count++] = (struct pair){arena_slice(&d->arena, p.key),
                                         arena_slice(&d->arena, p.value)};
}

/* Prints the pairs of the first side before `key`; NULL: all that are left. */
static void diff_print_deleted(struct diff_run *d, const struct slice *key)
{
    while (d->next < d->count &&
           (key == NULL || slice_cmp(d->first[d->next].key, *key) < 0)) {
        diff_print('-', d->first[d->next++]);
        d->deleted++;
    }
}

static void diff_compare(void *ctx, const struct cofre_kv *kv)
{
    struct diff_run *d = ctx;
    struct pair p = diff_pair(d, kv);
    diff_print_deleted(d, &p.key);
    if (d->next == d->count || !slice_eq(d->first[d->next].key, p.key)) {
        diff_print('+', p);
        d->added++;
        return;
    }
    struct pair before = d->first[d->next++];
    if (!slice_eq(before.value, p.value)) {
        diff_print('-', before);
        diff_print('+', p);
        d->changed++;
    }
}

static void run_diff(struct cli *x, int argc, char **argv)
{
    struct diff_run d = {0};
    const char *at = pflag_text(&x->flags, "at");
    const char *dest = pflag_text(&x->flags, "dest");
    at_check(at);
    if (argc < 1 || argc > 2 || (argc == 1 && !*at && !*dest)) {
        cli_exit(
            CLI_EXIT_BAD_ARGS,
            "diff requires two prefixes, or one prefix with --at or --dest");
    }
    cli_begin(x, CLI_SIMPLE);
    struct cli_scan first = {.x = x,
                             .client = cli_connect(x, true),
                             .prefix = argv[0],
                             .visit = diff_keep,
                             .ctx = &d};
    struct cli_scan second = {.x = x,
                              .client = x->client,
                              .prefix = argv[argc - 1],
                              .visit = diff_compare,
                              .ctx = &d};
    if (*dest) {
        second.client =
            destination_open(x, (struct cofre_config){.endpoints = dest});
        destination_check(x, second.client);
    }
    first.revision = at_revision_of_flag(x, at);
    arena_init(&d.arena);
    d.cut = strlen(first.prefix);
    cli_scan(&first);
    /* Two prefixes of the present are read at the same revision. */
    second.revision = *at || *dest ? 0 : first.revision;
    d.cut = strlen(second.prefix);
    cli_scan(&second);
    diff_print_deleted(&d, NULL);
    printf("%" PRIu64 " new, %" PRIu64 " changed, %" PRIu64 " deleted\n",
           d.added, d.changed, d.deleted);
    if (*dest) {
        cofre_close(second.client);
    }
    free(d.first);
    arena_release(&d.arena);
}

const struct cli_command cli_diff = {
    .name = "diff",
    .arguments = "[options] <prefix> [second prefix]",
    .summary = "Compares keys between two prefixes, points in time or clusters",
    .details = "Prints the keys that differ, without their prefix: \"-\" marks "
               "the first side,\nand \"+\" the second.\n\n"
               "  diff app/ --at yesterday\n"
               "  diff app/ staging/\n"
               "  diff app/ --dest other:2379",
    .group = "Key-value commands",
    .flags = diff_flags,
    .parent = &cli_root,
    .run = run_diff,
};
