/* Parses --auto-compaction-mode and -retention. A plain number means hours or
 * revisions, depending on the mode. Anything else is a duration, also in the
 * mode `revision`, where its nanoseconds are the number of revisions, as in
 * etcd. */
#include <ctype.h>

#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "internal.h"

#define HOUR_NS INT64_C(3600000000000)

enum { MS_NS = 1000000 };

static int config_compaction_bad(const char *text, const char *what,
                                 struct buf *why)
{
    buf_printf(why, "error parsing CompactionRetention: time: %s \"%s\"", what,
               text);
    return ERR_INVALID;
}

/* Whether the text is a number without a unit, such as "5" or "-1.5". */
static bool is_unitless(const char *text)
{
    text += *text == '-' || *text == '+';
    bool digits = false;
    for (; *text; text++) {
        if (!isdigit((unsigned char)*text) && *text != '.') {
            return false;
        }
        digits = digits || *text != '.';
    }
    return digits;
}

static int config_compaction_parse(const char *text, bool periodic,
                                   int64_t *ret_ns, struct buf *why)
{
    int64_t number;
    if (text_parse_i64(text, 10, &number) == 0 && number >= 0) {
        if (!periodic) {
            *ret_ns = number;
            return 0;
        }
        return __builtin_mul_overflow(number, HOUR_NS, ret_ns)
                   ? config_compaction_bad(text, "invalid duration", why)
                   : 0;
    }
    if (is_unitless(text)) {
        return config_compaction_bad(text, "missing unit in duration", why);
    }
    if (text_parse_duration(text, &number) || number < 0) {
        return config_compaction_bad(text, "invalid duration", why);
    }
    *ret_ns = number;
    return 0;
}

int config_compaction(struct config *c, struct buf *why)
{
    const char *mode = c->auto_compaction_mode;
    const char *retention = c->auto_compaction_retention;
    bool periodic = strcmp(mode, "periodic") == 0;
    /* Templates pass empty values, with which etcd 3.4 and 3.5 do not compact.
     */
    if (mode[0] == '\0' && retention[0] && strcmp(retention, "0") != 0) {
        log_warn("--auto-compaction-retention has no effect, because "
                 "--auto-compaction-mode is empty");
    }
    if (mode[0] == '\0' || retention[0] == '\0') {
        c->compact_period_ms = 0;
        c->compact_revisions = 0;
        return 0;
    }
    if (!periodic && strcmp(mode, "revision") != 0) {
        buf_printf(why, "unknown auto-compaction-mode \"%s\"", mode);
        return ERR_INVALID;
    }
    int64_t value;
    int err = config_compaction_parse(retention, periodic, &value, why);
    if (err) {
        return err;
    }
    c->compact_period_ms = periodic ? ((uint64_t)value + MS_NS - 1) / MS_NS : 0;
    c->compact_revisions = periodic ? 0 : value;
    return 0;
}
