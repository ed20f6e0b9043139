/* Makes names of clients and keys safe to print: they are arbitrary bytes. See
 * top_text() in top.h. */
#include "base/text.h"
#include "top.h"

struct span {
    int32_t first, last;
};

/* Characters that are one column wide in all terminals. */
static const struct span narrow[] = {
    {0x20, 0x7e},     {0xa1, 0xac},     {0xae, 0x2ff},    {0x370, 0x377},
    {0x37a, 0x37f},   {0x384, 0x482},   {0x48a, 0x52f},   {0x531, 0x556},
    {0x561, 0x587},   {0x10a0, 0x10ff}, {0x1e00, 0x1fbc}, {0x2010, 0x2027},
    {0x2030, 0x205e}, {0x20a0, 0x20bf}, {0x2190, 0x21ff}, {0x2500, 0x257f},
};
/* Characters that are two columns wide in all terminals. */
static const struct span wide[] = {
    {0x3041, 0x3096}, {0x30a1, 0x30ff}, {0x3400, 0x4dbf},
    {0x4e00, 0x9fff}, {0xac00, 0xd7a3}, {0xff01, 0xff60},
};

static bool top_text_is_in(const struct span *spans, size_t count, int32_t c)
{
    for (size_t i = 0; i < count; i++) {
        if (c >= spans[i].first && c <= spans[i].last) {
            return true;
        }
    }
    return false;
}

/* Appends the first character, escaped if necessary, and returns its width. */
static size_t top_text_put_one(struct buf *out, struct slice s,
                               size_t *ret_size)
{
    int32_t c = text_utf8_decode(s, ret_size);
    size_t before = out->size;
    if (top_text_is_in(narrow, sizeof narrow / sizeof *narrow, c)) {
        buf_append(out, s.data, *ret_size);
        return 1;
    }
    if (top_text_is_in(wide, sizeof wide / sizeof *wide, c)) {
        buf_append(out, s.data, *ret_size);
        return 2;
    }
    if (c < 0x80) { /* a control character, or invalid UTF-8 (-1) */
        *ret_size = 1;
        buf_printf(out, "\\x%02x", s.data[0]);
    } else {
        buf_printf(out, c > 0xffff ? "\\U%08x" : "\\u%04x", (unsigned)c);
    }
    return out->size - before;
}

static size_t top_text_width_of(struct slice s)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    size_t width = 0, size;
    for (; s.size; s = slice_from(s, size)) {
        width += top_text_put_one(&text, s, &size);
    }
    buf_release(&text);
    return width;
}

/* Appends as many characters as fit into *width, and returns the rest. */
static struct slice put_some(struct buf *out, struct slice s, size_t *width)
{
    while (s.size) {
        size_t size, before = out->size;
        size_t columns = top_text_put_one(out, s, &size);
        if (columns > *width) {
            out->size = before;
            break;
        }
        *width -= columns;
        s = slice_from(s, size);
    }
    return s;
}

void top_text(struct buf *out, struct slice name, size_t width)
{
    if (width == 0 || top_text_width_of(name) <= width) {
        put_some(out, name, &width);
        return;
    }
    size_t front = (width - 1) / 2, end = width - 1 - front;
    struct slice rest = put_some(out, name, &front);
    while (top_text_width_of(rest) > end) {
        size_t size;
        if (text_utf8_decode(rest, &size) < 0) {
            size = 1;
        }
        rest = slice_from(rest, size);
    }
    buf_append_str(out, "…");
    put_some(out, rest, &end);
}
