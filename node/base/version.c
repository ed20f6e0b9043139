/* Parses and compares versions of etcd. */
#include "version.h"

#include <inttypes.h>
#include <stdio.h>

struct version version_parse(const char *text)
{
    uint32_t numbers[3] = {0};
    for (int i = 0; text && i < 3; i++) {
        const char *start = text;
        while (*text >= '0' && *text <= '9' && numbers[i] < 1000000) {
            numbers[i] = numbers[i] * 10 + (uint32_t)(*text++ - '0');
        }
        if (text == start || (i < 2 && *text++ != '.')) {
            text = NULL;
        }
    }
    return text && (*text == '\0' || *text == '-' || *text == '+')
               ? (struct version){numbers[0], numbers[1], numbers[2]}
               : (struct version){0};
}

struct version_text version_format(struct version v)
{
    struct version_text t = {""};
    if (version_is_known(v)) {
        snprintf(t.text, sizeof t.text, "%" PRIu32 ".%" PRIu32 ".%" PRIu32,
                 v.major, v.minor, v.patch);
    }
    return t;
}

bool version_is_known(struct version v)
{
    return v.major || v.minor || v.patch;
}

bool version_is_less(struct version a, struct version b)
{
    return a.major != b.major   ? a.major < b.major
           : a.minor != b.minor ? a.minor < b.minor
                                : a.patch < b.patch;
}

struct version version_series(struct version v)
{
    return (struct version){v.major, v.minor, 0};
}

/* A new cluster has the version 3.0 until all its members have responded. */
bool version_is_inherited(struct version cluster)
{
    return !version_is_less(cluster, (struct version){3, 4, 0}) &&
           version_is_less(cluster, version_parse(ETCD_STORAGE_VERSION));
}
