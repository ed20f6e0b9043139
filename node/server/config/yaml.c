/*
 * Converts plain scalars of YAML 1.1 to the text that flags accept. They have
 * the same meaning as in etcd's parser: `y`, `On` and `off` are booleans, 010
 * is eight, 8.589934592e+09 is an integer.
 */
#include <math.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "internal.h"

static bool config_yaml_is_one_of(const char *text, const char *const *words)
{
    for (; *words; words++) {
        if (strcmp(text, *words) == 0) {
            return true;
        }
    }
    return false;
}

bool config_yaml_is_null(const char *text)
{
    static const char *const words[] = {"", "~", "null", "Null", "NULL", NULL};
    return config_yaml_is_one_of(text, words);
}

static char *config_yaml_bool(const char *text)
{
    static const char *const yes[] = {"y",  "Y",  "yes",  "Yes",  "YES", "true",
                                      "on", "On", "True", "TRUE", "ON",  NULL};
    static const char *const no[] = {"n",     "N",     "no",  "No",
                                     "NO",    "false", "off", "Off",
                                     "False", "FALSE", "OFF", NULL};
    return mem_strdup(config_yaml_is_one_of(text, yes)  ? "true"
                      : config_yaml_is_one_of(text, no) ? "false"
                                                        : text);
}

/* Excludes "inf" and hexadecimal floats, which strtod() would accept. */
static bool config_yaml_is_decimal(const char *text)
{
    return text[0] != '\0' && strspn(text, "+-.0123456789eE_") == strlen(text);
}

/* Converts integers only. Other numbers stay as they are, and flag_set()
 * rejects them. */
static char *config_yaml_number(const char *text)
{
    const char *digits = text + (*text == '+');
    int64_t i;
    uint64_t u;
    if (text_parse_i64(digits, 0, &i) == 0 ||
        text_parse_u64(digits, 0, &u) == 0 || !config_yaml_is_decimal(text)) {
        return mem_strdup(digits);
    }
    char *plain = mem_strdup(digits), *to = plain, *end;
    for (const char *from = digits; *from; from++) {
        if (*from != '_') {
            *to++ = *from;
        }
    }
    *to = '\0';
    double value = strtod(plain, &end);
    bool is_whole =
        *plain && *end == '\0' && value == trunc(value) && fabs(value) < 0x1p63;
    free(plain);
    return is_whole ? mem_printf("%.0f", value) : mem_strdup(text);
}

char *config_yaml_value(const char *text, enum flag_type type)
{
    switch (type) {
    case FLAG_BOOL:
        return config_yaml_bool(text);
    case FLAG_UINT:
    case FLAG_UINT32:
    case FLAG_INT:
    case FLAG_SIZE:
    case FLAG_DURATION:
        return config_yaml_number(text);
    case FLAG_STRING:
    case FLAG_STATE:
    case FLAG_GATES:
    case FLAG_URLS:
        break;
    }
    return mem_strdup(text);
}
