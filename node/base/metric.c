#include "metric.h"

#include "text.h"

static void metric_put(struct buf *out, const char *kind, const char *name,
                       const char *help, double value)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n%s %.17g\n", name, help, name,
               kind, name, value);
}

void metric_label(struct buf *out, struct slice name)
{
    while (name.size) {
        size_t size = 1;
        int32_t c = text_utf8_decode(name, &size);
        if (c < 0x20 || c == 0x7f) {
            size = 1;
            buf_printf(out, "\\\\x%02x", name.data[0]);
        } else {
            if (c == '"' || c == '\\') {
                buf_append_byte(out, '\\');
            }
            buf_append(out, name.data, size);
        }
        name = slice_from(name, size);
    }
}

void metric_gauge(struct buf *out, const char *name, const char *help,
                  double value)
{
    metric_put(out, "gauge", name, help, value);
}

void metric_counter(struct buf *out, const char *name, const char *help,
                    double value)
{
    metric_put(out, "counter", name, help, value);
}

void metric_head(struct buf *out, const char *kind, const char *name,
                 const char *help)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind);
}
