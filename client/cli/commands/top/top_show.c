/* Sorts the tables of cofrectl top and fits them to the screen. */
#include <stdlib.h>

#include "cli/commands/auth/limit.h"
#include "top.h"

enum { SECTIONS = TOP_TABLES + 6, FIRST_PAGE = TOP_TABLES, HEAD_LINES = 2 };
enum { WIDE = 110 /* minimum width in columns to show the error */ };

const char *const top_order_names[TOP_ORDERS] = {
    [TOP_BY_WORK] = "work",     [TOP_BY_REQUESTS] = "requests",
    [TOP_BY_EVENTS] = "events", [TOP_BY_BYTES_IN] = "in",
    [TOP_BY_BYTES_OUT] = "out",
};

/* ---- order ---- */

static double top_show_key_of(const struct top_sums *s, enum top_order order)
{
    switch (order) {
    case TOP_BY_REQUESTS:
        return s->requests;
    case TOP_BY_EVENTS:
        return s->events;
    case TOP_BY_BYTES_IN:
        return s->bytes_in;
    case TOP_BY_BYTES_OUT:
        return s->bytes_out;
    case TOP_BY_WORK:
    case TOP_ORDERS:
        break;
    }
    return s->work;
}

static int top_show_compare(double a, double b)
{
    return (a < b) - (a > b);
}

static int by_order(const void *a, const void *b, void *order)
{
    const struct top_row *x = a, *y = b;
    enum top_order by = *(const enum top_order *)order;
    int found = top_show_compare(top_show_key_of(&x->sums, by),
                                 top_show_key_of(&y->sums, by));
    found =
        found ? found : top_show_compare(x->sums.requests, y->sums.requests);
    return found ? found
                 : top_show_compare(x->sums.bytes_out, y->sums.bytes_out);
}

static const void *top_show_item(const void *place)
{
    return *(const void *const *)place;
}

static int top_show_by_size(const void *a, const void *b)
{
    const Pbload__Answer *x = top_show_item(a), *y = top_show_item(b);
    return top_show_compare((double)x->bytes, (double)y->bytes);
}

static int by_delay(const void *a, const void *b)
{
    const Pbload__Watcher *x = top_show_item(a), *y = top_show_item(b);
    int found = top_show_compare((double)x->behind, (double)y->behind);
    found = found ? found
                  : top_show_compare((double)x->unread_bytes,
                                     (double)y->unread_bytes);
    return found ? found
                 : top_show_compare((double)x->watches, (double)y->watches);
}

static int by_leases(const void *a, const void *b)
{
    const Pbload__Owner *x = top_show_item(a), *y = top_show_item(b);
    return top_show_compare((double)x->leases, (double)y->leases);
}

static int top_show_by_age(const void *a, const void *b)
{
    const Pbload__Slow *x = top_show_item(a), *y = top_show_item(b);
    return top_show_compare((double)y->ago_ms, (double)x->ago_ms);
}

/* Removes keys whose count is below its error. If millions of keys are written
 * once each, the sampled ones are arbitrary. */
static void top_show_drop_inexact(struct top_list *keys)
{
    size_t count = 0;
    for (size_t i = 0; i < keys->count; i++) {
        const struct top_sums *s = &keys->rows[i].sums;
        if (s->requests + s->events >= s->error) {
            keys->rows[count++] = keys->rows[i];
        }
    }
    keys->count = count;
}

static void top_show_sort(struct top *t, enum top_order order)
{
    const struct {
        struct top_things *things;
        int (*compare)(const void *a, const void *b);
    } all[] = {{&t->answers, top_show_by_size},
               {&t->watchers, by_delay},
               {&t->owners, by_leases},
               {&t->slow, top_show_by_age}};
    for (int i = 0; i < TOP_TABLES; i++) {
        qsort_r(t->tables[i].rows, t->tables[i].count, sizeof(struct top_row),
                by_order, &order);
    }
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        qsort(all[i].things->items, all[i].things->count, sizeof(void *),
              all[i].compare);
    }
}

/* ---- lines ---- */

struct page {
    const struct top_style *style;
    struct buf *out;
    struct buf line;
};

/* Appends a number with a decimal unit in at most five columns. */
static void top_show_put_number(struct buf *out, double v)
{
    static const char units[] = {0, 'k', 'M', 'G', 'T', 'P'};
    size_t unit = 0;
    for (; v >= 999.5 && unit + 1 < sizeof units; unit++) {
        v /= 1000;
    }
    buf_printf(out, v >= 9.95 || v < 0.05 ? "%.0f" : "%.1f", v);
    if (units[unit]) {
        buf_append_byte(out, (uint8_t)units[unit]);
    }
}

static void put_cell(struct page *p, double v, const char *unit)
{
    char text[32];
    struct buf b = BUF_INIT(sizeof text);
    top_show_put_number(&b, v);
    snprintf(text, sizeof text, "%.*s%s", (int)b.size, (const char *)b.data,
             unit);
    buf_printf(&p->line, "%6s ", text);
    buf_release(&b);
}

/* Ends a line: appends p->line, which is ASCII, and the name in the remaining
 * columns. */
static void top_show_end_line(struct page *p, struct slice name, bool is_head)
{
    size_t used = p->line.size, width = p->style->width;
    bool is_bold = is_head && p->style->has_colour;
    if (is_bold) {
        buf_append_str(p->out, "\x1b[1m");
    }
    buf_append(p->out, p->line.data, used < width ? used : width);
    if (used + 1 < width && name.size) {
        buf_append_byte(p->out, ' ');
        top_text(p->out, name, width - used - 1);
    }
    buf_append_str(p->out, is_bold ? "\x1b[0m\n" : "\n");
    buf_reset(&p->line, SIZE_MAX);
}

static void top_show_put_sums(struct page *p, const struct top_sums *s)
{
    put_cell(p, s->work * 100, "%");
    put_cell(p, s->requests, "");
    if (p->style->width >= WIDE) {
        put_cell(p, s->error, "");
    }
    put_cell(p, s->events, "");
    put_cell(p, s->bytes_in, "");
    put_cell(p, s->bytes_out, "");
}

/* ---- tables ---- */

static struct slice top_show_name_of(enum top_table id, const struct top_row *r)
{
    if (r->name.size) {
        return r->name;
    }
    return slice_str(id == TOP_PREFIXES  ? "(other keys)"
                     : id == TOP_CLIENTS ? "(no address)"
                                         : "(empty)");
}

static void show_table(struct top *t, struct page *p, enum top_table id,
                       size_t rows)
{
    static const char *const names[TOP_TABLES] = {
        [TOP_CLIENTS] = "CLIENT",
        [TOP_PREFIXES] = "PREFIX, without the rows below it",
        [TOP_KINDS] = "KIND OF REQUEST",
        [TOP_KEYS] = "KEY",
    };
    buf_printf(&p->line, "%6s %6s %s%6s %6s %6s ", "WORK", "REQ/s",
               p->style->width >= WIDE ? "    +- " : "", "EVT/s", "IN/s",
               "OUT/s");
    top_show_end_line(p, slice_str(names[id]), true);
    for (size_t i = 0; i < rows; i++) {
        const struct top_row *r = &t->tables[id].rows[i];
        top_show_put_sums(p, &r->sums);
        top_show_end_line(p, top_show_name_of(id, r), false);
    }
}

static struct slice top_show_text_of(ProtobufCBinaryData b)
{
    return slice_of(b.data, b.len);
}

static void put_client(struct buf *to, ProtobufCBinaryData client)
{
    buf_append_slice(to, client.len ? top_show_text_of(client)
                                    : slice_str("(no address)"));
}

static void show_answers(struct top *t, struct page *p, size_t rows)
{
    buf_printf(&p->line, "%6s %6s %6s ", "BYTES", "WORK", "TIMES");
    top_show_end_line(p, slice_str("LARGEST ANSWERS"), true);
    for (size_t i = 0; i < rows; i++) {
        const Pbload__Answer *a = t->answers.items[i];
        struct buf name = BUF_INIT(SIZE_MAX);
        put_cell(p, (double)a->bytes, "");
        put_cell(p, (double)a->busy_ns / 1e6, "ms");
        put_cell(p, (double)a->count, "");
        put_client(&name, a->client);
        buf_printf(&name, " %s ", a->kind);
        buf_append_slice(&name, top_show_text_of(a->key));
        if (a->range_end.len) {
            buf_append_str(&name, " .. ");
            buf_append_slice(&name, top_show_text_of(a->range_end));
        }
        top_show_end_line(p, buf_slice(&name), false);
        buf_release(&name);
    }
}

static void show_watchers(struct top *t, struct page *p, size_t rows)
{
    buf_printf(&p->line, "%6s %6s %6s ", "BEHIND", "UNREAD", "COUNT");
    top_show_end_line(p, slice_str("WATCHES OF"), true);
    for (size_t i = 0; i < rows; i++) {
        const Pbload__Watcher *w = t->watchers.items[i];
        struct buf name = BUF_INIT(SIZE_MAX);
        put_cell(p, (double)w->behind, "");
        put_cell(p, (double)w->unread_bytes, "");
        put_cell(p, (double)w->watches, "");
        put_client(&name, w->client);
        top_show_end_line(p, buf_slice(&name), false);
        buf_release(&name);
    }
}

static void show_owners(struct top *t, struct page *p, size_t rows)
{
    struct buf name = BUF_INIT(SIZE_MAX);
    buf_printf(&p->line, "%6s ", "COUNT");
    buf_printf(&name, "LEASES OF, %llu in all", (unsigned long long)t->leases);
    top_show_end_line(p, buf_slice(&name), true);
    for (size_t i = 0; i < rows; i++) {
        const Pbload__Owner *o = t->owners.items[i];
        buf_reset(&name, SIZE_MAX);
        put_cell(p, (double)o->leases, "");
        put_client(&name, o->client);
        top_show_end_line(p, buf_slice(&name), false);
    }
    buf_release(&name);
}

static void show_slow(struct top *t, struct page *p, size_t rows)
{
    buf_printf(&p->line, "%6s %6s ", "AGO", "TOOK");
    top_show_end_line(p, slice_str("SLOW REQUESTS, and what they waited for"),
                      true);
    for (size_t i = 0; i < rows; i++) {
        const Pbload__Slow *s = t->slow.items[i];
        const struct {
            const char *name;
            uint64_t ms;
        } waits[] = {{"queue", s->queue_ms},       {"log", s->log_ms},
                     {"majority", s->majority_ms}, {"apply", s->apply_ms},
                     {"store", s->store_ms},       {"client", s->client_ms}};
        struct buf name = BUF_INIT(SIZE_MAX);
        put_cell(p, (double)s->ago_ms / 1000, "s");
        put_cell(p, (double)s->took_ms / 1000, "s");
        for (size_t k = 0; k < sizeof waits / sizeof *waits; k++) {
            if (waits[k].ms) {
                buf_printf(&name, "%s %.1fs ", waits[k].name,
                           (double)waits[k].ms / 1000);
            }
        }
        put_client(&name, s->client);
        buf_printf(&name, " %s ", s->kind);
        buf_append_slice(&name, top_show_text_of(s->key));
        top_show_end_line(p, buf_slice(&name), false);
        buf_release(&name);
    }
}

static void show_quotas(struct top *t, struct page *p, size_t rows)
{
    buf_printf(&p->line, "%6s %6s %6s %6s ", "USED", "BYTES", "KEYS", "+HOUR");
    top_show_end_line(p, slice_str("QUOTA OF"), true);
    for (size_t i = 0; i < rows; i++) {
        const Pblim__Quota *q = t->quotas.items[i];
        put_cell(p, cli_quota_percent(q), "%");
        put_cell(p, (double)q->bytes, "");
        put_cell(p, (double)q->keys, "");
        put_cell(p, q->growth_bytes > 0 ? (double)q->growth_bytes : 0, "");
        top_show_end_line(p, proto_slice(q->prefix), false);
    }
}

static void show_delayed(struct top *t, struct page *p, size_t rows)
{
    buf_printf(&p->line, "%6s %6s ", "WAIT", "TOTAL");
    top_show_end_line(p, slice_str("DELAYED ABOVE THEIR SHARE"), true);
    for (size_t i = 0; i < rows; i++) {
        const Pblim__User *u = t->delayed.items[i];
        put_cell(p, (double)u->waiting, "");
        put_cell(p, (double)u->delayed, "");
        top_show_end_line(
            p, u->name.len ? proto_slice(u->name) : slice_str("(no address)"),
            false);
    }
}

/* ---- the page ---- */

/* Distributes the screen's lines to the tables in turn, until all rows fit or
 * no line is left. A table without rows has no heading either. */
static void share_lines(size_t lines, size_t first, size_t end,
                        const size_t counts[SECTIONS],
                        size_t ret_rows[SECTIONS])
{
    bool has_given = true;
    for (size_t i = first; i < end; i++) {
        lines -= counts[i] && lines ? 1 : 0;
    }
    while (lines && has_given) {
        has_given = false;
        for (size_t i = first; i < end && lines; i++) {
            if (ret_rows[i] < counts[i]) {
                ret_rows[i]++;
                lines--;
                has_given = true;
            }
        }
    }
}

/* On a screen, slow members get at most a quarter of the lines. */
static size_t top_show_slow_member_lines(const struct top *t,
                                         const struct top_style *style)
{
    size_t count = t->slow_members.count;
    return style->height && count > style->height / 4 ? style->height / 4
                                                      : count;
}

static void show_head(struct top *t, struct page *p)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    const struct top_member *first = t->members, *silent = NULL;
    size_t answered = 0, count = 0;
    for (size_t i = 0; i < t->member_count; i++) {
        const struct top_member *m = &t->members[i];
        first = m->summary && !answered ? m : first;
        silent = silent || !m->error ? silent : m;
        answered += m->summary != NULL;
        count += !m->is_repeated;
    }
    buf_printf(&text, "%s", first->endpoint);
    if (count > 1) {
        buf_printf(&text, "%s, %zu of %zu members",
                   answered > 1 ? " and others" : "", answered, count);
    }
    buf_printf(&text, ", last %.0f s, by %s", t->seconds,
               top_order_names[p->style->order]);
    if (silent) {
        buf_printf(&text, "; %s: %s", silent->endpoint, silent->error);
    } else if (p->style->height) {
        buf_append_str(&text, "  [w r e i o: sort, tab: more, q: quit]");
    }
    top_text(p->out, buf_slice(&text), p->style->width);
    buf_append_byte(p->out, '\n');
    buf_release(&text);
    for (size_t i = 0; i < top_show_slow_member_lines(t, p->style); i++) {
        const Pbload__SlowMember *m = t->slow_members.items[i];
        buf_append_str(&p->line, "SLOW");
        top_show_end_line(p, slice_str(m->cause), true);
    }
    top_show_put_sums(p, &t->all);
    top_show_end_line(p, slice_str("all"), false);
}

void top_show(struct top *t, const struct top_style *style, struct buf *out)
{
    static void (*const show[])(struct top * t, struct page * p,
                                size_t rows) = {show_answers, show_watchers,
                                                show_owners,  show_slow,
                                                show_quotas,  show_delayed};
    struct page p = {.style = style, .out = out, .line = BUF_INIT(SIZE_MAX)};
    size_t counts[SECTIONS], rows[SECTIONS] = {0};
    top_show_drop_inexact(&t->tables[TOP_KEYS]);
    top_show_sort(t, style->order);
    for (int i = 0; i < TOP_TABLES; i++) {
        counts[i] = t->tables[i].count;
    }
    counts[TOP_TABLES] = t->answers.count;
    counts[TOP_TABLES + 1] = t->watchers.count;
    counts[TOP_TABLES + 2] = t->owners.count;
    counts[TOP_TABLES + 3] = t->slow.count;
    counts[TOP_TABLES + 4] = t->quotas.count;
    counts[TOP_TABLES + 5] = t->delayed.count;
    size_t head = HEAD_LINES + top_show_slow_member_lines(t, style);
    size_t lines = style->height > head ? style->height - head : 0;
    if (style->height == 0) {
        for (int i = 0; i < SECTIONS; i++) {
            rows[i] = counts[i] < style->rows ? counts[i] : style->rows;
        }
    } else if (lines >= 4 * SECTIONS) {
        share_lines(lines, 0, SECTIONS, counts, rows);
    } else if (style->is_second) {
        share_lines(lines, FIRST_PAGE, SECTIONS, counts, rows);
    } else {
        share_lines(lines, 0, FIRST_PAGE, counts, rows);
    }
    show_head(t, &p);
    for (int i = 0; i < TOP_TABLES; i++) {
        if (rows[i]) {
            show_table(t, &p, (enum top_table)i, rows[i]);
        }
    }
    for (int i = TOP_TABLES; i < SECTIONS; i++) {
        if (rows[i]) {
            show[i - TOP_TABLES](t, &p, rows[i]);
        }
    }
    buf_release(&p.line);
}
