#include "kube.h"

#include <stdlib.h>

#include "backup/http.h"

enum {
    RESPONSE_SIZE_MAX = 4 << 20,
    FILE_SIZE_MAX = 64 << 10,
    TIMEOUT_MS = 5000,
};

static const char *kube_credential_path(struct cli *x, struct arena *arena,
                                        const char *name)
{
    return arena_printf(arena, "%s/%s", pflag_text(&x->flags, "credentials"),
                        name);
}

/* The token is read for each request, because the kubelet replaces it. */
static const char *kube_read_credential(struct cli *x, struct arena *arena,
                                        const char *name)
{
    const char *path = kube_credential_path(x, arena, name);
    char line[FILE_SIZE_MAX];
    FILE *f = fopen(path, "re");
    if (!f || !fgets(line, sizeof line, f)) {
        cli_exit(CLI_EXIT_IO,
                 "cannot read %s: the pod needs its service account token",
                 path);
    }
    fclose(f);
    return arena_printf(arena, "%.*s", (int)strcspn(line, "\r\n"), line);
}

static const char *kube_variable(const char *name)
{
    const char *value = getenv(name);
    if (!value || !*value) {
        cli_exit(CLI_EXIT_ERROR,
                 "%s is not set: this command works only in a Kubernetes pod",
                 name);
    }
    return value;
}

static const char *kube_url(struct cli *x, struct arena *arena,
                            const char *path)
{
    const char *host = kube_variable("KUBERNETES_SERVICE_HOST");
    const char *port = kube_variable("KUBERNETES_SERVICE_PORT");
    bool is_ipv6 = strchr(host, ':') != NULL;
    bool is_apps = strncmp(path, "statefulsets/", strlen("statefulsets/")) == 0;
    return arena_printf(arena, "https://%s%s%s:%s/%s/v1/namespaces/%s/%s",
                        is_ipv6 ? "[" : "", host, is_ipv6 ? "]" : "", port,
                        is_apps ? "apis/apps" : "api",
                        kube_read_credential(x, arena, "namespace"), path);
}

struct kube_response kube_send(struct cli *x, struct arena *arena,
                               const char *method, const char *path,
                               json_t *body)
{
    struct buf text = BUF_INIT(RESPONSE_SIZE_MAX);
    char *content = body ? json_dumps(body, JSON_COMPACT) : NULL;
    const char *const headers[] = {
        arena_printf(arena, "Authorization: Bearer %s",
                     kube_read_credential(x, arena, "token")),
        "Accept: application/json",
        strcmp(method, "PATCH") != 0 ? "Content-Type: application/json"
        : json_is_array(body) ? "Content-Type: application/json-patch+json"
                              : "Content-Type: application/merge-patch+json",
        NULL};
    const struct http_request request = {
        .method = method,
        .url = kube_url(x, arena, path),
        .headers = headers,
        .body = slice_str(content ? content : ""),
        .ca_file = kube_credential_path(x, arena, "ca.crt"),
        .timeout_ms = TIMEOUT_MS,
    };
    struct kube_response r = {.status = http_send(&request, &text)};
    json_t *object = json_loadb((const char *)text.data, text.size, 0, NULL);
    if (r.status < 0) {
        r.error = arena_printf(arena, "%.*s", (int)text.size,
                               (const char *)text.data);
    } else if (r.status / 100 != 2) {
        const char *message = kube_text(object, "message");
        r.error =
            arena_printf(arena, "%s returned HTTP status %d%s%s", request.url,
                         r.status, *message ? ": " : "", message);
    } else if (!json_is_object(object)) {
        r.error =
            arena_printf(arena, "%s did not return an object", request.url);
    } else {
        r.object = json_incref(object);
    }
    json_decref(object);
    json_decref(body);
    free(content);
    buf_release(&text);
    return r;
}

json_t *kube_find(const json_t *object, const char *path)
{
    size_t size = strcspn(path, ".");
    json_t *value = json_object_getn(object, path, size);
    return path[size] ? kube_find(value, path + size + 1) : value;
}

const char *kube_text(const json_t *object, const char *path)
{
    const char *text = json_string_value(kube_find(object, path));
    return text ? text : "";
}
