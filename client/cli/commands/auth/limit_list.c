/* cofrectl quota list and limit list. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/text.h"
#include "cli/commands/top/top.h"
#include "limit.h"

enum { LIMIT_COLUMNS = 7, NAME_COLUMNS = 2000 };

double cli_quota_percent(const Pblim__Quota *q)
{
    double bytes = q->max_bytes ? (double)q->bytes / (double)q->max_bytes : 0;
    double keys = q->max_keys ? (double)q->keys / (double)q->max_keys : 0;
    return 100 * (bytes > keys ? bytes : keys);
}

/* ---- JSON: a limit of 0 is none ---- */

void cli_quota_json(struct buf *out, const Pblim__Quota *q)
{
    text_json_field(out, "prefix", proto_slice(q->prefix));
    buf_printf(out,
               ",\"bytes\":%" PRId64 ",\"max_bytes\":%" PRId64
               ",\"keys\":%" PRId64 ",\"max_keys\":%" PRId64
               ",\"history_bytes\":%" PRId64 ",\"growth_bytes\":%" PRId64
               ",\"is_of_role\":%s,\"is_counting\":%s",
               q->bytes, q->max_bytes, q->keys, q->max_keys, q->history_bytes,
               q->growth_bytes, q->is_of_role ? "true" : "false",
               q->is_counting ? "true" : "false");
}

void cli_limit_json(struct buf *out, const Pblim__User *u)
{
    text_json_field(out, "name", proto_slice(u->name));
    buf_printf(out,
               ",\"share_percent\":%" PRId64 ",\"share_weight\":%" PRId64
               ",\"watches\":%" PRId64 ",\"max_watches\":%" PRId64
               ",\"connections\":%" PRId64 ",\"max_connections\":%" PRId64
               ",\"leases\":%" PRId64 ",\"max_leases\":%" PRId64
               ",\"waiting\":%" PRId64 ",\"delayed\":%" PRId64,
               u->share_percent, u->share_weight ? u->share_weight : 1,
               u->watches, u->max_watches, u->connections, u->max_connections,
               u->leases, u->max_leases, u->waiting, u->delayed);
}

/* ---- text ---- */

static const char *limit_keep_text(struct arena *a, struct buf *text)
{
    const char *kept = arena_strdup(a, buf_text(text));
    buf_release(text);
    return kept;
}

static const char *limit_name_cell(struct arena *a, ProtobufCBinaryData name)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    top_text(&text, name.len ? proto_slice(name) : slice_str("(no address)"),
             NAME_COLUMNS);
    return limit_keep_text(a, &text);
}

static const char *limit_size_cell(struct arena *a, int64_t bytes)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    text_bytes(&text, (uint64_t)llabs(bytes));
    return limit_keep_text(a, &text);
}

/* "12 of 5000", or "12" without a limit. */
static const char *limit_count_cell(struct arena *a, int64_t used, int64_t most)
{
    return most ? arena_printf(a, "%" PRId64 " of %" PRId64, used, most)
                : arena_printf(a, "%" PRId64, used);
}

/* Prints rows of LIMIT_COLUMNS cells. Names can be long, so they come last. */
static void limit_print_cells(struct cli *x, const char **cells, size_t rows)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    int widths[LIMIT_COLUMNS] = {0};
    for (size_t i = 0; i < rows * LIMIT_COLUMNS; i++) {
        int width = (int)strlen(cells[i]), *most = &widths[i % LIMIT_COLUMNS];
        *most = width > *most ? width : *most;
    }
    if (x->format == CLI_TABLE) {
        cli_table(&out, cells, LIMIT_COLUMNS, rows);
    }
    for (size_t i = 0; x->format != CLI_TABLE && i < rows * LIMIT_COLUMNS;
         i++) {
        bool is_last = i % LIMIT_COLUMNS == LIMIT_COLUMNS - 1;
        buf_printf(&out, "%*s%s", is_last ? 0 : widths[i % LIMIT_COLUMNS],
                   cells[i], is_last ? "\n" : "  ");
    }
    cli_print_buf(&out);
}

static void quota_fill_cells(struct arena *a, const Pblim__Quota *q,
                             const char **cells)
{
    cells[0] = q->is_counting ? "counting"
                              : arena_printf(a, "%" PRId64 "%%",
                                             (int64_t)cli_quota_percent(q));
    cells[1] = q->max_bytes
                   ? arena_printf(a, "%s of %s", limit_size_cell(a, q->bytes),
                                  limit_size_cell(a, q->max_bytes))
                   : limit_size_cell(a, q->bytes);
    cells[2] = limit_count_cell(a, q->keys, q->max_keys);
    cells[3] = arena_printf(a, "%c%s", q->growth_bytes < 0 ? '-' : '+',
                            limit_size_cell(a, q->growth_bytes));
    cells[4] = q->max_bytes ? limit_size_cell(a, q->history_bytes) : "-";
    cells[5] = q->is_of_role ? "role" : "prefix";
    cells[6] = limit_name_cell(a, q->prefix);
}

static void quota_print_text(struct cli *x, const Pblim__ListResponse *r,
                             Pblim__Quota *const *quotas, size_t count)
{
    static const char *const heading[LIMIT_COLUMNS] = {
        "USED", "BYTES", "KEYS", "LAST HOUR", "HISTORY", "SET FOR", "PREFIX"};
    struct arena *a = &x->flags.arena;
    const char **cells = arena_alloc(a, (count + 1) * sizeof heading);
    memcpy(cells, heading, sizeof heading);
    for (size_t i = 0; i < count; i++) {
        quota_fill_cells(a, quotas[i], cells + (i + 1) * LIMIT_COLUMNS);
    }
    limit_print_cells(x, cells, count + 1);
    const Pblim__Quota *q = r->each_role;
    if (q) {
        printf("Each prefix of a role: %s, %s\n",
               q->max_bytes ? limit_size_cell(a, q->max_bytes) : "any size",
               q->max_keys ? arena_printf(a, "%" PRId64 " keys", q->max_keys)
                           : "any number of keys");
    }
}

void cli_run_quota_list(struct cli *x, int argc, char **argv)
{
    Pblim__ListRequest request = PBLIM__LIST_REQUEST__INIT;
    if (argc > 1) {
        cli_refuse_usage(
            x, "quota list accepts one prefix, or none for all prefixes");
    }
    cli_begin(x, CLI_SIMPLE | CLI_JSON | CLI_TABLE);
    struct cofre_reply *reply = cli_limits_call(x, &request.base);
    const Pblim__ListResponse *r = CLI_MESSAGE(Pblim__ListResponse, reply);
    Pblim__Quota **quotas =
        arena_alloc(&x->flags.arena, (r->n_quotas + 1) * sizeof *quotas);
    size_t count = 0;
    for (size_t i = 0; i < r->n_quotas; i++) {
        quotas[count] = r->quotas[i];
        count += slice_starts(proto_slice(r->quotas[i]->prefix),
                              slice_str(argc ? argv[0] : ""));
    }
    if (x->format != CLI_JSON) {
        quota_print_text(x, r, quotas, count);
    } else {
        struct buf out = BUF_INIT(SIZE_MAX);
        buf_append_str(&out, "{\"quotas\":[");
        for (size_t i = 0; i < count; i++) {
            buf_append_str(&out, i ? ",{" : "{");
            cli_quota_json(&out, quotas[i]);
            buf_append_byte(&out, '}');
        }
        buf_append_byte(&out, ']');
        if (r->each_role) {
            buf_printf(&out,
                       ",\"each_role\":{\"max_bytes\":%" PRId64
                       ",\"max_keys\":%" PRId64 "}",
                       r->each_role->max_bytes, r->each_role->max_keys);
        }
        buf_append_str(&out, "}\n");
        cli_print_buf(&out);
    }
    cofre_reply_free(reply);
}

static void limit_print_text(struct cli *x, const Pblim__ListResponse *r)
{
    static const char *const heading[LIMIT_COLUMNS] = {
        "SHARE",   "WATCHES", "CONNECTIONS", "LEASES",
        "WAITING", "DELAYED", "USER"};
    struct arena *a = &x->flags.arena;
    const char **all = arena_alloc(a, (r->n_users + 1) * sizeof heading);
    memcpy(all, heading, sizeof heading);
    for (size_t i = 0; i < r->n_users; i++) {
        const Pblim__User *u = r->users[i];
        const char **cells = all + (i + 1) * LIMIT_COLUMNS;
        cells[0] = u->share_percent
                       ? arena_printf(a, "%" PRId64 "%%", u->share_percent)
                       : arena_printf(a, "%" PRId64 "x",
                                      u->share_weight ? u->share_weight : 1);
        cells[1] = limit_count_cell(a, u->watches, u->max_watches);
        cells[2] = limit_count_cell(a, u->connections, u->max_connections);
        cells[3] = limit_count_cell(a, u->leases, u->max_leases);
        cells[4] = limit_count_cell(a, u->waiting, 0);
        cells[5] = limit_count_cell(a, u->delayed, 0);
        cells[6] = limit_name_cell(a, u->name);
    }
    limit_print_cells(x, all, r->n_users + 1);
}

void cli_run_limit_list(struct cli *x, int argc, char **argv)
{
    Pblim__ListRequest request = PBLIM__LIST_REQUEST__INIT;
    cli_begin(x, CLI_SIMPLE | CLI_JSON | CLI_TABLE);
    struct cofre_reply *reply = cli_limits_call(x, &request.base);
    const Pblim__ListResponse *r = CLI_MESSAGE(Pblim__ListResponse, reply);
    if (x->format != CLI_JSON) {
        limit_print_text(x, r);
    } else {
        struct buf out = BUF_INIT(SIZE_MAX);
        buf_append_str(&out, "{\"users\":[");
        for (size_t i = 0; i < r->n_users; i++) {
            buf_append_str(&out, i ? ",{" : "{");
            cli_limit_json(&out, r->users[i]);
            buf_append_byte(&out, '}');
        }
        buf_append_str(&out, "]}\n");
        cli_print_buf(&out);
    }
    cofre_reply_free(reply);
}
