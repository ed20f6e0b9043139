/*
 * Tables of box-drawing characters, with centred headings and right-aligned
 * cells. A table that is too wide for the terminal becomes a block of lines for
 * each row, so that IDs and URLs can still be copied.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "cli/cli.h"

static size_t width_max; /* columns of a table; 0: no limit */

void cli_table_fit(size_t width)
{
    width_max = width;
}

/* Counts code points, which equals the width in columns for the characters that
 * occur in tables. */
static size_t table_width_of(const char *text)
{
    size_t n = 0;
    for (size_t i = 0; text[i]; i++) {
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

static void table_row(struct buf *out, const size_t *widths, size_t columns,
                      const char *const *cells, bool centred)
{
    for (size_t i = 0; i < columns; i++) {
        size_t free_width = widths[i] - table_width_of(cells[i]);
        size_t left = centred ? free_width / 2 : free_width;
        buf_append_str(out, "│ ");
        table_repeat(out, " ", left);
        buf_append_str(out, cells[i]);
        table_repeat(out, " ", free_width - left + 1);
    }
    buf_append_str(out, "│\n");
}

/* Empty cells are left out. */
static void table_blocks(struct buf *out, const char *const *cells,
                         size_t columns, size_t rows)
{
    size_t width = 0;
    for (size_t i = 0; i < columns; i++) {
        size_t heading = table_width_of(cells[i]);
        width = heading > width ? heading : width;
    }
    for (size_t i = columns; i < columns * rows; i++) {
        const char *heading = cells[i % columns];
        buf_append_str(out, i > columns && i % columns == 0 ? "\n" : "");
        if (*cells[i]) {
            buf_printf(out, "%s%*s%s\n", heading,
                       (int)(width - table_width_of(heading) + 2), "",
                       cells[i]);
        }
    }
}

void cli_table(struct buf *out, const char *const *cells, size_t columns,
               size_t rows)
{
    size_t *widths = mem_zalloc(columns * sizeof *widths);
    size_t total = 3 * columns + 1;
    for (size_t i = 0; i < columns * rows; i++) {
        size_t width = table_width_of(cells[i]);
        if (width > widths[i % columns]) {
            total += width - widths[i % columns];
            widths[i % columns] = width;
        }
    }
    if (width_max && total > width_max && rows > 1) {
        table_blocks(out, cells, columns, rows);
    } else {
        table_rule(out, widths, columns, "┌", "┬", "┐");
        table_row(out, widths, columns, cells, true);
        table_rule(out, widths, columns, "├", "┼", "┤");
        for (size_t i = 1; i < rows; i++) {
            table_row(out, widths, columns, cells + i * columns, false);
        }
        table_rule(out, widths, columns, "└", "┴", "┘");
    }
    free(widths);
}
