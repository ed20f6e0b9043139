#include "base/amount.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"

enum { FRACTION_DIGITS_MAX = 6 };
#define AMOUNT_MAX (INT64_C(1) << 56)

struct amount {
    int64_t whole;
    int64_t millionths;
    char unit[8]; /* the unit in lower case */
};

/* A comma has to be followed by three digits: "1,5" is 1.5 in many countries.
 */
static bool amount_is_separator(const char *at)
{
    size_t digits = strspn(at + 1, "0123456789");
    return (*at == '_' && digits) || (*at == ',' && digits == 3);
}

static int amount_parse(const char *text, struct amount *ret)
{
    struct amount a = {0};
    text += strspn(text, " \t");
    if (!isdigit((unsigned char)*text)) {
        return ERR_INVALID;
    }
    for (;
         isdigit((unsigned char)*text) || (*text && amount_is_separator(text));
         text++) {
        if (isdigit((unsigned char)*text)) {
            a.whole = a.whole * 10 + (*text - '0');
        }
        if (a.whole > AMOUNT_MAX) {
            return ERR_TOO_LARGE;
        }
    }
    if (*text == '.') {
        size_t digits = strspn(++text, "0123456789");
        if (digits == 0 || digits > FRACTION_DIGITS_MAX) {
            return ERR_INVALID;
        }
        for (size_t i = 0; i < FRACTION_DIGITS_MAX; i++) {
            a.millionths = a.millionths * 10 + (i < digits ? *text++ - '0' : 0);
        }
    }
    text += strspn(text, " \t");
    size_t size = strcspn(text, " \t\r\n");
    if (size >= sizeof a.unit || text[size + strspn(text + size, " \t\r\n")]) {
        return ERR_INVALID;
    }
    for (size_t i = 0; i < size; i++) {
        a.unit[i] = (char)tolower((unsigned char)text[i]);
    }
    *ret = a;
    return 0;
}

static bool amount_is_none(const char *text)
{
    return strcasecmp(text, "none") == 0 || strcasecmp(text, "unlimited") == 0;
}

static int amount_parse_scaled(const char *text, bool is_size, int64_t *ret)
{
    static const char prefixes[] = "kmgt";
    struct amount a;
    if (amount_is_none(text)) {
        *ret = AMOUNT_NO_LIMIT;
        return 0;
    }
    int err = amount_parse(text, &a);
    if (err) {
        return err;
    }
    const char *rest = a.unit;
    const char *prefix = *rest ? strchr(prefixes, *rest) : NULL;
    rest += prefix != NULL;
    bool is_binary = is_size && prefix && *rest == 'i';
    rest += is_binary;
    rest += is_size && *rest == 'b';
    int64_t factor = 1;
    for (const char *p = prefixes; prefix && p <= prefix; p++) {
        factor *= is_binary ? 1024 : 1000;
    }
    /* "100.000" is 100,000 in many countries, so it must not become 100. */
    if (*rest || (factor == 1 && strchr(text, '.'))) {
        return ERR_INVALID;
    }
    if (a.whole > AMOUNT_MAX / factor) {
        return ERR_TOO_LARGE;
    }
    int64_t value = a.whole * factor + a.millionths * factor / 1000000;
    if (value == 0 || value > AMOUNT_MAX) {
        return value ? ERR_TOO_LARGE : ERR_INVALID;
    }
    *ret = value;
    return 0;
}

int amount_parse_size(const char *text, int64_t *ret_bytes)
{
    return amount_parse_scaled(text, true, ret_bytes);
}

int amount_parse_count(const char *text, int64_t *ret_count)
{
    return amount_parse_scaled(text, false, ret_count);
}

int amount_parse_share(const char *text, int64_t *ret_percent,
                       int64_t *ret_weight)
{
    struct amount a = {.whole = 1, .unit = "x"};
    if (!amount_is_none(text) && amount_parse(text, &a) != 0) {
        return ERR_INVALID;
    }
    bool is_percent = strcmp(a.unit, "%") == 0;
    if (a.millionths || a.whole < 1 || a.whole > (is_percent ? 100 : 1000) ||
        !(is_percent || strcmp(a.unit, "x") == 0)) {
        return ERR_INVALID;
    }
    *ret_percent = is_percent ? a.whole : 0;
    *ret_weight = is_percent ? 0 : a.whole;
    return 0;
}
