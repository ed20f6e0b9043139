#include "at_parse.h"

#include <stdio.h>
#include <time.h>

#include "base/err.h"
#include "base/text.h"

enum {
    TEXT_MAX = 80,
    SECONDS_MAX = 1 << 30,
    /* daylight saving time shifts clocks by multiples of this */
    SHIFT_S = 1800,
    SHIFTS_MAX = 4,
};

static size_t count_blanks(const char *text)
{
    return strspn(text, " \t\r\n");
}

/* ---- an age: "1h30m", "10 min", "2 days ago" ---- */

/* Parses the unit at the beginning of *text and advances *text past its
 * letters. Returns its length in seconds; 0: no known unit. */
static int64_t take_unit(const char **text)
{
    static const struct {
        const char *names;
        int64_t seconds;
    } units[] = {{" s sec secs second seconds ", 1},
                 {" m min mins minute minutes ", 60},
                 {" h hr hrs hour hours ", 3600},
                 {" d day days ", 24 * 3600},
                 {" w week weeks ", 7 * 24 * 3600}};
    char word[16];
    size_t size = strspn(*text, "abcdefghijklmnopqrstuvwxyz");
    if (size == 0 || size > sizeof word - 3) {
        return 0;
    }
    snprintf(word, sizeof word, " %.*s ", (int)size, *text);
    *text += size;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (strstr(units[i].names, word)) {
            return units[i].seconds;
        }
    }
    return 0;
}

static int parse_age(const char *text, int64_t *ret_s)
{
    int64_t sum = 0;
    if (strcmp(text, "yesterday") == 0) {
        *ret_s = 24 * 3600;
        return 0;
    }
    text += text[0] == '-'; /* -2h is two hours ago, too */
    do {
        int64_t number = 0;
        const char *digits = text;
        for (; *text >= '0' && *text <= '9'; text++) {
            number = number * 10 + (*text - '0');
            if (number > SECONDS_MAX) {
                return ERR_INVALID;
            }
        }
        bool has_number = text > digits;
        text += count_blanks(text);
        int64_t unit = take_unit(&text);
        if (!has_number || unit == 0) {
            return ERR_INVALID;
        }
        sum += number * unit;
        text += count_blanks(text);
    } while (*text && strcmp(text, "ago") != 0);
    *ret_s = sum;
    return 0;
}

/* ---- a revision: "1234567", "1,234,567" ---- */

/* Size in bytes of the thousands separator at the beginning of `text`; 0: there
 * is none. */
static size_t separator_size(const char *text)
{
    static const char *const all[] = {
        ",", ".", "'", "_", " ", "\u00a0", "\u2009", "\u202f", "\u2019"};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (strncmp(text, all[i], strlen(all[i])) == 0) {
            return strlen(all[i]);
        }
    }
    return 0;
}

/* Removes thousands separators: groups of three digits, all with the same
 * separator. */
static bool join_groups(const char *text, char *ret)
{
    static const char digits[] = "0123456789";
    size_t size = strspn(text, digits), gap = separator_size(text + size);
    const char *mark = text + size;
    bool is_whole = gap == 0 || (size >= 1 && size <= 3);
    while (is_whole && size) {
        memcpy(ret, text, size);
        ret += size;
        text += size;
        if (*text == 0) {
            *ret = 0;
            return true;
        }
        is_whole = gap && strncmp(text, mark, gap) == 0;
        text += is_whole ? gap : 0;
        size = strspn(text, digits);
        is_whole = is_whole && size == 3;
    }
    return false;
}

static int parse_revision(const char *text, int64_t *ret)
{
    uint64_t number;
    char plain[TEXT_MAX];
    if (!join_groups(text, plain) || text_parse_u64(plain, 10, &number) ||
        number == 0 || number > INT64_MAX) {
        return ERR_INVALID;
    }
    *ret = (int64_t)number;
    return 0;
}

/* ---- a time: "14:05", "2026-12-24 14:05:30 CET" ---- */

/* Converts the local time `asked` in the zone abbreviation `zone` ("": any) to
 * Unix time. Fails for times that daylight saving time skips, and for times
 * that occur twice when clocks are set back. */
static int find_local(const struct tm *asked, const char *zone, int64_t *ret_s,
                      const char **ret_reason)
{
    struct tm t = *asked;
    unsigned count = 0;
    t.tm_isdst = -1;
    time_t near = mktime(&t);
    for (int i = -SHIFTS_MAX; i <= SHIFTS_MAX; i++) {
        time_t at = near + (time_t)i * SHIFT_S;
        localtime_r(&at, &t);
        bool is_same_minute = t.tm_mday == asked->tm_mday &&
                              t.tm_hour == asked->tm_hour &&
                              t.tm_min == asked->tm_min;
        if (is_same_minute && (*zone == 0 || strcmp(zone, t.tm_zone) == 0)) {
            *ret_s = at;
            count++;
        }
    }
    if (count == 0 && *zone == 0) {
        *ret_reason =
            "does not exist: it was skipped when the clocks were set forward";
    } else if (count > 1) {
        *ret_reason = "is ambiguous because the clocks were set back; add a "
                      "UTC offset, such as +01:00";
    }
    return count == 1 ? 0 : ERR_INVALID;
}

/* Converts `t` to Unix time, as local time unless `zone`, the rest of the text,
 * names another zone. */
static int to_seconds(struct tm *t, const char *zone, int64_t *ret_s,
                      const char **ret_reason)
{
    struct tm asked = *t;
    zone += count_blanks(zone);
    /* Reject dates such as June 31, which timegm() converts to July 1. */
    timegm(t);
    if (t->tm_mday != asked.tm_mday) {
        return ERR_INVALID;
    }
    *t = asked;
    if (strcmp(zone, "UTC") == 0 || strcmp(zone, "GMT") == 0) {
        zone = "Z";
    }
    const char *end = *zone ? strptime(zone, "%z", t) : NULL;
    if (end && *end == 0) {
        int64_t offset_s = t->tm_gmtoff;
        *ret_s = timegm(t) - offset_s;
    } else if (find_local(&asked, zone, ret_s, ret_reason) != 0) {
        return ERR_INVALID;
    }
    return *ret_s >= 0 ? 0 : ERR_INVALID;
}

/* Skips fractions of a second, as in times copied from logs: the state at the
 * beginning of the second is meant. */
static const char *skip_fraction(const char *rest, const char *format)
{
    size_t digits = 0;
    if (strstr(format, "%S") && (*rest == '.' || *rest == ',')) {
        digits = strspn(rest + 1, "0123456789");
    }
    return digits ? rest + 1 + digits : rest;
}

static bool is_utc(const char *text)
{
    size_t size = strlen(text);
    return text[size - 1] == 'Z' ||
           (size > 3 && (strcmp(text + size - 3, "UTC") == 0 ||
                         strcmp(text + size - 3, "GMT") == 0));
}

static int parse_time(const char *text, int64_t now_s, int64_t *ret_s,
                      const char **ret_reason)
{
    static const char *const formats[] = {
        "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M",
        "%Y-%m-%d %H:%M",    "%H:%M:%S",          "%H:%M"};
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
        time_t now = now_s;
        struct tm t;
        /* A time without a date is on the current day of its own zone. */
        if (is_utc(text)) {
            gmtime_r(&now, &t);
        } else {
            localtime_r(&now, &t);
        }
        t.tm_sec = 0;
        const char *rest = strptime(text, formats[i], &t);
        if (rest) {
            return to_seconds(&t, skip_fraction(rest, formats[i]), ret_s,
                              ret_reason);
        }
    }
    struct tm day;
    const char *end = strptime(text, "%Y-%m-%d", &day);
    if (end && *end == 0) {
        *ret_reason =
            "has no time of day; add one and use quotes: \"2026-12-24 14:05\"";
    }
    return ERR_INVALID;
}

/* ---- any of these forms ---- */

int at_parse(const char *text, int64_t now_s, struct at *ret,
             const char **ret_reason)
{
    char plain[TEXT_MAX];
    struct at at = {.kind = AT_REVISION};
    text += count_blanks(text);
    size_t size = strlen(text);
    while (size && count_blanks(text + size - 1)) {
        size--;
    }
    *ret_reason = "is not a valid point in time; use " AT_HELP;
    if (size == 0 || size >= sizeof plain) {
        return ERR_INVALID;
    }
    snprintf(plain, sizeof plain, "%.*s", (int)size, text);
    int err = parse_revision(plain, &at.number);
    if (err) {
        at.kind = AT_AGE;
        err = parse_age(plain, &at.number);
    }
    if (err) {
        at.kind = AT_TIME;
        err = parse_time(plain, now_s, &at.number, ret_reason);
    }
    if (err == 0) {
        *ret = at;
    }
    return err;
}

void at_resolve_age(struct at *at, int64_t now_s)
{
    if (at->kind == AT_AGE) {
        *at = (struct at){AT_TIME, now_s - at->number};
    }
}
