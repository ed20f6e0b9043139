/* Lists of hosts and of names. */
#include <arpa/inet.h>
#include <ctype.h>

#include "base/address.h"
#include "init.h"

enum { HOST_SIZE_MAX = 240 };

size_t init_find_host(const struct init_hosts *h, const char *host)
{
    size_t i = 0;
    while (i < h->count && !address_host_equal(h->list[i], host)) {
        i++;
    }
    return i;
}

bool init_has_host(const struct init_hosts *h, const char *host)
{
    return init_find_host(h, host) < h->count;
}

/* A host also names a directory, and appears in files that a shell reads. */
bool init_is_host(const char *host)
{
    struct in6_addr address;
    size_t size = strlen(host);
    if (strchr(host, ':') || strspn(host, "0123456789.") == size) {
        return inet_pton(strchr(host, ':') ? AF_INET6 : AF_INET, host,
                         &address) == 1 &&
               !address_host_is_any(host);
    }
    for (size_t i = 0; i < size; i++) {
        if (!isalnum((unsigned char)host[i]) &&
            (i == 0 || !strchr(".-_", host[i]))) {
            return false;
        }
    }
    return size <= HOST_SIZE_MAX && strcasecmp(host, INIT_OPERATOR) != 0;
}

void init_add_hosts(struct arena *a, struct init_hosts *h, const char *text)
{
    char *rest = arena_strdup(a, text);
    for (const char *host; (host = strsep(&rest, ", \n[]"));) {
        if (!*host || init_has_host(h, host)) {
            continue;
        }
        if (!init_is_host(host)) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "%s is not a valid host; use an IP address or a host "
                     "name, without a port",
                     cli_quoted(a, slice_str(host)));
        }
        if (h->count == MEMBERS_MAX) {
            cli_exit(CLI_EXIT_BAD_ARGS, "too many hosts (the maximum is %d)",
                     MEMBERS_MAX);
        }
        h->list[h->count++] = host;
    }
}

const char *init_join_hosts(struct arena *a, const struct init_hosts *h,
                            const char *separator, bool as_urls)
{
    const char *all = "";
    for (size_t i = 0; i < h->count; i++) {
        const char *one = h->list[i];
        if (as_urls) {
            one = arena_printf(
                a, strchr(one, ':') ? "https://[%s]:2379" : "https://%s:2379",
                one);
        }
        all = arena_printf(a, "%s%s%s", all, i ? separator : "", one);
    }
    return all;
}

bool init_has_name(const struct init_names *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->list[i], name) == 0) {
            return true;
        }
    }
    return false;
}

struct init_names init_split_lines(struct arena *a, const char *text)
{
    struct init_names names = {
        arena_alloc(a, (strlen(text) / 2 + 1) * sizeof(char *))};
    char *rest = arena_strdup(a, text);
    for (const char *line; (line = strsep(&rest, "\n"));) {
        if (*line) {
            names.list[names.count++] = line;
        }
    }
    return names;
}
