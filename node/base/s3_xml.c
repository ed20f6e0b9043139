#include "base/s3_xml.h"

#include <stdio.h>
#include <stdlib.h>

bool s3_next_element(struct slice *in, const char *name, struct slice *ret)
{
    char open[32], close[32];
    size_t open_size = (size_t)snprintf(open, sizeof open, "<%s>", name);
    size_t close_size = (size_t)snprintf(close, sizeof close, "</%s>", name);
    const uint8_t *begin =
        in->size ? memmem(in->data, in->size, open, open_size) : NULL;
    if (!begin) {
        return false;
    }
    begin += open_size;
    size_t size = (size_t)(in->data + in->size - begin);
    const uint8_t *end = memmem(begin, size, close, close_size);
    if (!end) {
        return false;
    }
    *ret = slice_of(begin, (size_t)(end - begin));
    *in = slice_from(slice_of(begin, size), ret->size + close_size);
    return true;
}

char *s3_plain_text(struct slice text)
{
    static const struct {
        const char *escape;
        char is;
    } all[] = {{"&amp;", '&'},  {"&lt;", '<'},    {"&gt;", '>'},
               {"&quot;", '"'}, {"&apos;", '\''}, {"&#34;", '"'},
               {"&#39;", '\''}, {"&#38;", '&'}};
    char *out = strndup(text.size ? (const char *)text.data : "", text.size);
    char *to = out;
    for (const char *from = out; *from;) {
        char c = *from;
        size_t size = 1;
        for (size_t i = 0; c == '&' && i < sizeof all / sizeof *all; i++) {
            if (strncmp(from, all[i].escape, strlen(all[i].escape)) == 0) {
                c = all[i].is;
                size = strlen(all[i].escape);
            }
        }
        *to++ = c;
        from += size;
    }
    *to = 0;
    return out;
}

time_t s3_time(struct slice text)
{
    struct tm tm = {0};
    char *copy = strndup(text.size ? (const char *)text.data : "", text.size);
    time_t time = strptime(copy, "%Y-%m-%dT%H:%M:%S", &tm) ? timegm(&tm) : 0;
    free(copy);
    return time;
}

struct slice s3_element(struct slice in, const char *name)
{
    struct slice content = {0};
    s3_next_element(&in, name, &content);
    return content;
}

void s3_append_error(struct buf *out, int status, struct slice body)
{
    char *code = s3_plain_text(s3_element(body, "Code"));
    char *message = s3_plain_text(s3_element(body, "Message"));
    buf_printf(out, "the server answers %d %.100s%s%.1000s", status, code,
               *message ? ": " : "", message);
    free(code);
    free(message);
}
