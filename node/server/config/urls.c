/* Parses flags whose values are lists of URLs. */
#include <ctype.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "internal.h"
#include "net/net.h"

void url_list_release(struct url_list *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        free(l->urls[i]);
    }
    free(l->text);
    *l = (struct url_list){0};
}

/* Converts the scheme to lower case, because member ids are hashes of the URLs'
 * text. */
static void config_urls_lower_scheme(char *url)
{
    for (char *end = strchr(url, ':'); end && url < end; url++) {
        *url = (char)tolower((unsigned char)*url);
    }
}

static bool config_urls_is_known(const char *url, size_t scheme_size)
{
    static const char *const known[] = {"http", "https", "unix", "unixs"};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (scheme_size == strlen(known[i]) &&
            memcmp(url, known[i], scheme_size) == 0) {
            return url[scheme_size] == ':';
        }
    }
    return false;
}

static int config_urls_check_socket(const char *url, struct buf *why)
{
    struct url parsed;
    if (url_parse(url, &parsed) == 0) {
        return 0;
    }
    if (url_place(url)[0] == '\0') {
        buf_printf(why, "URL does not contain a socket path: %s", url);
    } else {
        buf_printf(why, "socket path is longer than %zu bytes: %s",
                   sizeof parsed.address.path - 1, url);
    }
    return ERR_INVALID;
}

/* Error texts are those of Go's net/url and of etcd. */
static int config_urls_check_url(const char *url, struct buf *why)
{
    if (!config_urls_is_known(url, strcspn(url, ":"))) {
        if (strchr(url, ':') && !isalpha((unsigned char)url[0])) {
            buf_printf(why,
                       "parse \"%s\": first path segment in URL cannot "
                       "contain colon",
                       url);
        } else {
            buf_printf(
                why, "URL scheme must be http, https, unix, or unixs: %s", url);
        }
        return ERR_INVALID;
    }
    if (url[0] == 'u') {
        return config_urls_check_socket(url, why);
    }
    const char *host = url_place(url), *path = strchr(host, '/');
    const char *end = path ? path : host + strlen(host);
    const char *port = NULL;
    for (const char *p = host; p < end; p++) {
        port = *p == ':' ? p : *p == ']' ? NULL : port;
    }
    if (port == NULL || port + 1 == end) {
        buf_printf(why, "URL address does not have the form \"host:port\": %s",
                   url);
        return ERR_INVALID;
    }
    if (path) {
        buf_printf(why, "URL must not contain a path: %s", url);
        return ERR_INVALID;
    }
    /* config_verify() checks empty hosts, which only listeners may have. */
    struct url parsed;
    if (port > host && url_parse(url, &parsed) != 0) {
        buf_printf(why, "parse \"%s\": invalid host or port", url);
        return ERR_INVALID;
    }
    return 0;
}

static void config_urls_unique(struct url_list *l)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        if (kept && strcmp(l->urls[kept - 1], l->urls[i]) == 0) {
            free(l->urls[i]);
        } else {
            l->urls[kept++] = l->urls[i];
        }
    }
    l->count = kept;
}

int config_parse_listen_url(const char *text, struct url *ret)
{
    const char *place = url_place(text);
    if (*place != ':') {
        return url_parse(text, ret);
    }
    char *full = mem_printf("%.*s[::]%s", (int)(place - text), text, place);
    int err = url_parse(full, ret);
    free(full);
    return err;
}

char *config_trim(char *text)
{
    text += strspn(text, " \t\r\n");
    size_t n = strlen(text);
    while (n && strchr(" \t\r\n", text[n - 1])) {
        text[--n] = '\0';
    }
    return text;
}

/* Checks an item name=url and appends it to `list`. Items without a name are
 * skipped, as in etcd. */
static int config_urls_check_item(char *item, struct buf *list, struct buf *why)
{
    char *eq = strchr(item, '=');
    if (eq) {
        *eq = '\0';
    }
    const char *name = config_trim(item);
    char none[] = "", *url = eq ? config_trim(eq + 1) : none;
    config_urls_lower_scheme(url);
    if (name[0] == '\0') {
        return 0;
    }
    int err = config_urls_check_url(url, why);
    if (err) {
        buf_printf(why, " (member \"%s\")", name);
    } else {
        buf_printf(list, "%s%s=%s", list->size ? "," : "", name, url);
    }
    return err;
}

int config_check_cluster(struct config *c, struct buf *why)
{
    char *copy = mem_strdup(c->initial_cluster), *rest = copy;
    struct buf list = BUF_INIT(strlen(copy) + 1);
    int err = 0;
    for (char *item; err == 0 && (item = strsep(&rest, ",")) != NULL;) {
        err = config_urls_check_item(item, &list, why);
    }
    free(copy);
    if (err) {
        buf_release(&list);
        return err;
    }
    free(c->initial_cluster);
    c->initial_cluster = buf_detach_text(&list);
    return 0;
}

int config_parse_urls(const char *text, struct url_list *ret_list,
                      struct buf *why)
{
    struct url_list l = {.text = mem_strdup(text)};
    char *copy = mem_strdup(text), *rest = copy;
    int err = 0;
    for (char *item; err == 0 && (item = strsep(&rest, ",")) != NULL;) {
        item = config_trim(item);
        config_urls_lower_scheme(item);
        if (l.count == CONFIG_URLS_MAX) {
            buf_printf(why, "more than %d URLs", CONFIG_URLS_MAX);
            err = ERR_INVALID;
        } else if ((err = config_urls_check_url(item, why)) == 0) {
            l.urls[l.count++] = mem_strdup(item);
        }
    }
    free(copy);
    if (err) {
        url_list_release(&l);
        return err;
    }
    qsort(l.urls, l.count, sizeof l.urls[0], text_order);
    config_urls_unique(&l);
    *ret_list = l;
    return 0;
}
