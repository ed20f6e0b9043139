/*
 * Tables of box-drawing characters, with centred headings and right-aligned
 * cells. On a terminal, cells that are too wide for it continue on further
 * lines.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "cli.h"

enum { COLUMN_MIN = 8 }; /* columns are not made narrower than this */

static size_t width_max; /* columns of a table; 0: no limit */

void cli_table_fit(size_t width)
{
    width_max = width;
}

/* Counts code points, which equals the width in columns for the characters that
 * occur in tables. */
static size_t table_width_of(const char *text, size_t size)
{
    size_t n = 0;
    for (size_t i = 0; i < size; i++) {
        n += ((unsigned char)text[i] & 0xc0) != 0x80;
    }
    return n;
}

static void table_repeat(struct buf *out, const char *text, size_t count)
{
    while (count-- > 0) {
        buf_append_str(out, text);
    }
}

static void table_rule(struct buf *out, const size_t *widths, size_t columns,
                       const char *left, const char *middle, const char *right)
{
    buf_append_str(out, left);
    for (size_t i = 0; i < columns; i++) {
        table_repeat(out, "─", widths[i] + 2);
        buf_append_str(out, i + 1 < columns ? middle : right);
    }
    buf_append_byte(out, '\n');
}

/* The size in bytes of the part of a cell that fits into a line. It ends behind
 * a separator if there is one in its second half. */
static size_t table_cut(const char *text, size_t width)
{
    size_t size = 0, good = 0, seen = 0;
    while (text[size]) {
        size_t next = size + 1;
        while (((unsigned char)text[next] & 0xc0) == 0x80) {
            next++;
        }
        if (seen == width) {
            return good ? good : size;
        }
        seen++;
        if (strchr(" ,/:-", text[size]) && seen > width / 2) {
            good = next;
        }
        size = next;
    }
    return size;
}

static void table_row(struct buf *out, const size_t *widths, size_t columns,
                      const char *const *cells, bool centred)
{
    const char **rest = mem_dup(cells, columns * sizeof *rest);
    bool has_more = true;
    while (has_more) {
        has_more = false;
        for (size_t i = 0; i < columns; i++) {
            size_t size = table_cut(rest[i], widths[i]);
            size_t free_width = widths[i] - table_width_of(rest[i], size);
            bool is_whole = rest[i] == cells[i] && rest[i][size] == '\0';
            /* The parts of a long cell begin below each other. */
            size_t left = !is_whole ? 0 : centred ? free_width / 2 : free_width;
            buf_append_str(out, "│ ");
            table_repeat(out, " ", left);
            buf_append(out, rest[i], size);
            table_repeat(out, " ", free_width - left + 1);
            rest[i] += size;
            has_more |= *rest[i] != '\0';
        }
        buf_append_str(out, "│\n");
    }
    free(rest);
}

/* Makes the widest columns narrower until the table fits. */
static void table_shrink(size_t *widths, size_t columns)
{
    size_t total = 3 * columns + 1;
    for (size_t i = 0; i < columns; i++) {
        total += widths[i];
    }
    while (width_max && total > width_max) {
        size_t widest = 0;
        for (size_t i = 1; i < columns; i++) {
            widest = widths[i] > widths[widest] ? i : widest;
        }
        if (widths[widest] <= COLUMN_MIN) {
            return;
        }
        widths[widest]--;
        total--;
    }
}

void cli_table(struct buf *out, const char *const *cells, size_t columns,
               size_t rows)
{
    size_t *widths = mem_zalloc(columns * sizeof *widths);
    for (size_t i = 0; i < columns * rows; i++) {
        size_t width = table_width_of(cells[i], strlen(cells[i]));
        if (width > widths[i % columns]) {
            widths[i % columns] = width;
        }
    }
    table_shrink(widths, columns);
    table_rule(out, widths, columns, "┌", "┬", "┐");
    table_row(out, widths, columns, cells, true);
    table_rule(out, widths, columns, "├", "┼", "┤");
    for (size_t i = 1; i < rows; i++) {
        table_row(out, widths, columns, cells + i * columns, false);
    }
    table_rule(out, widths, columns, "└", "┴", "┘");
    free(widths);
}
