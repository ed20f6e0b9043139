/* cofrectl top: shows the members' load, updated every second. */
#include "top.h"

#include <stdlib.h>
#include <unistd.h>

enum { SECOND_MS = 1000, WIDTH_PIPED = 200, ROWS_MAX = 1000 };

static const struct pflag top_flags[] = {
    {"once", PFLAG_BOOL, "false", "print the tables once"},
    {"cluster", PFLAG_BOOL, "false", "query all members of the cluster"},
    {"sort", PFLAG_STRING, "work", "sort by work, requests, events, in or out"},
    {"rows", PFLAG_INT, "10",
     "number of rows per table when the tables are printed once"},
    {NULL}};

static enum top_order read_order(struct cli *x)
{
    const char *name = pflag_text(&x->flags, "sort");
    for (int i = 0; i < TOP_ORDERS; i++) {
        if (strcmp(top_order_names[i], name) == 0) {
            return (enum top_order)i;
        }
    }
    cli_exit(CLI_EXIT_BAD_ARGS,
             "--sort must be work, requests, events, in or out, not \"%s\"",
             name);
}

static bool top_take_key(int key, struct top_style *style)
{
    static const char letters[TOP_ORDERS] = {'w', 'r', 'e', 'i', 'o'};
    for (int i = 0; i < TOP_ORDERS; i++) {
        if (letters[i] == key) {
            style->order = (enum top_order)i;
        }
    }
    style->is_second ^= key == '\t';
    return key > 0;
}

static void run_screen(struct top *t, struct top_style *style)
{
    int key = 0;
    /* before the screen is switched, so that errors remain visible */
    top_query(t);
    top_screen_open();
    while (key >= 0) {
        struct buf out = BUF_INIT(SIZE_MAX);
        top_screen_size(&style->width, &style->height);
        top_show(t, style, &out);
        top_screen_draw(buf_slice(&out));
        buf_release(&out);
        key = top_screen_key(SECOND_MS);
        if (key >= 0 && !top_take_key(key, style)) {
            top_query(t);
        }
    }
}

static void run_top(struct cli *x, int argc, char **argv)
{
    struct top t;
    struct buf out = BUF_INIT(SIZE_MAX);
    const char *no_colour = getenv("NO_COLOR");
    if (argc > 0) {
        cli_refuse_usage(x, "top takes no arguments");
    }
    int64_t rows = pflag_int(&x->flags, "rows");
    if (rows < 1 || rows > ROWS_MAX) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--rows must be between 1 and %d",
                 ROWS_MAX);
    }
    struct top_style style = {
        .rows = (size_t)rows,
        .order = read_order(x),
        .width = WIDTH_PIPED,
    };
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    top_open(&t, x);
    if (isatty(STDOUT_FILENO)) {
        size_t height;
        top_screen_size(&style.width, &height);
    }
    bool is_json = x->format == CLI_JSON;
    if (!is_json && !pflag_bool(&x->flags, "once") && top_screen_is_there()) {
        style.has_colour = no_colour == NULL || *no_colour == '\0';
        run_screen(&t, &style);
    } else {
        top_query(&t);
        if (is_json) {
            top_json(&t, &out);
        } else {
            top_show(&t, &style, &out);
        }
        cli_print_buf(&out);
    }
    top_close(&t);
}

const struct cli_command cli_top = {
    .name = "top",
    .summary = "Shows which clients, prefixes and keys cause the most load",
    .details =
        "Shows which clients, prefixes and keys cause the most load, updated "
        "every second.\nRates are per second, averaged over the last 5 to 10 "
        "seconds. WORK is thread time:\n100% is one CPU.\n\nPress w, r, e, i "
        "or o to sort by work, requests, events, bytes in or bytes out,\nTab "
        "to switch between tables on a small terminal, and q to quit.\n\nWith "
        "--once or -w json, or if the output is a pipe, the tables are printed "
        "once.\nIf authentication is enabled, only root can use this command.",
    .group = "Cluster maintenance commands",
    .flags = top_flags,
    .parent = &cli_root,
    .run = run_top,
};
