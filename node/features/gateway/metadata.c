/* Converts HTTP headers to the metadata and the deadline of the gRPC call. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/array.h"
#include "base/mem.h"
#include "internal.h"

/* Standard headers that describe the request and not the connection. Cookies
 * mean nothing to the API, and can be large. */
static const char *const standard[] = {
    "accept",
    "accept-charset",
    "accept-language",
    "accept-ranges",
    "authorization",
    "cache-control",
    "content-type",
    "date",
    "expect",
    "from",
    "host",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-schedule-tag-match",
    "if-unmodified-since",
    "max-forwards",
    "origin",
    "pragma",
    "referer",
    "user-agent",
    "via",
    "warning",
};

/* Names that have a meaning in gRPC or HTTP/2. */
static const char *const reserved[] = {
    "connection",       "content-type", "host",           "keep-alive",
    "proxy-connection", "te",           "trailer",        "transfer-encoding",
    "upgrade",          "user-agent",   "content-length",
};

static bool gateway_metadata_is_among(const char *name,
                                      const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcasecmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether a name may be a metadata key. */
static bool gateway_metadata_is_key(const char *name)
{
    for (const char *p = name; *p; p++) {
        if (!isalnum((unsigned char)*p) && !strchr("-_.", *p)) {
            return false;
        }
    }
    return *name && strncasecmp(name, "grpc-", 5) != 0 &&
           !gateway_metadata_is_among(name, reserved,
                                      sizeof reserved / sizeof *reserved);
}

static bool gateway_metadata_is_value(const char *value)
{
    for (const char *p = value; *p; p++) {
        if ((unsigned char)*p < 0x20 || (unsigned char)*p > 0x7e) {
            return false;
        }
    }
    return true;
}

static void gateway_metadata_append(struct gateway_metadata *m,
                                    const char *name, const char *value)
{
    ARRAY_RESERVE(m->list, m->capacity, m->count + 3, 32);
    m->list[m->count++] = name;
    m->list[m->count++] = value;
    m->list[m->count] = NULL;
}

static void gateway_metadata_add(struct gateway_metadata *m, const char *prefix,
                                 const char *name, const char *value)
{
    if (!gateway_metadata_is_value(value)) {
        return;
    }
    char *key = arena_printf(&m->arena, "%s%s", prefix, name);
    for (char *p = key; *p; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    gateway_metadata_append(m, key, arena_strdup(&m->arena, value));
}

/* Parses grpc-timeout: up to eight digits and a unit. */
static void gateway_metadata_read_timeout(struct gateway_metadata *m,
                                          const char *text)
{
    static const struct {
        char letter;
        uint64_t ns;
    } units[] = {{'H', 3600000000000}, {'M', 60000000000}, {'S', 1000000000},
                 {'m', 1000000},       {'u', 1000},        {'n', 1}};
    size_t n = strspn(text, "0123456789");
    m->has_timeout = true;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (n == 0 || n > 8 || text[n] != units[i].letter || text[n + 1]) {
            continue;
        }
        uint64_t v = 0;
        for (size_t d = 0; d < n; d++) {
            v = v * 10 + (uint64_t)(text[d] - '0');
        }
        if (__builtin_mul_overflow(v, units[i].ns, &m->timeout_ns)) {
            m->timeout_ns = INT64_MAX;
        }
        return;
    }
    m->bad_timeout = arena_strdup(&m->arena, text);
}

void gateway_metadata_read(struct gateway_metadata *m, const char *remote,
                           const char *const *headers)
{
    static const char custom[] = "grpc-metadata-";
    arena_init(&m->arena);
    /* This comes first, because only the first value of a name counts. */
    gateway_metadata_append(m, GRPC_CLIENT_KEY,
                            arena_strdup(&m->arena, remote));
    for (size_t i = 0; headers[i]; i += 2) {
        const char *name = headers[i], *value = headers[i + 1];
        if (strcasecmp(name, "grpc-timeout") == 0) {
            gateway_metadata_read_timeout(m, value);
        } else if (strncasecmp(name, custom, sizeof custom - 1) == 0) {
            if (gateway_metadata_is_key(name + sizeof custom - 1)) {
                gateway_metadata_add(m, "", name + sizeof custom - 1, value);
            }
        } else if (gateway_metadata_is_among(
                       name, standard, sizeof standard / sizeof *standard)) {
            gateway_metadata_add(m, "grpcgateway-", name, value);
            if (strcasecmp(name, "authorization") == 0) {
                gateway_metadata_add(m, "", name, value);
            }
        }
    }
}

void gateway_metadata_set(struct gateway_metadata *m, const char *name,
                          const char *value)
{
    for (size_t i = 0; i < m->count; i += 2) {
        if (strcmp(m->list[i], name) == 0) {
            m->list[i + 1] = value;
            return;
        }
    }
    gateway_metadata_append(m, name, value);
}

void gateway_metadata_release(struct gateway_metadata *m)
{
    arena_release(&m->arena);
    free(m->list);
}
