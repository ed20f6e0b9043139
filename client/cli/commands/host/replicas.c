/*
 * cofrectl replicas: reads the desired number of replicas of a StatefulSet from
 * the Kubernetes API server. cofre-pod and cofre-stop call it inside a pod.
 * With --within it repeats the request while the API server is busy or cannot
 * be reached.
 *
 * Kubernetes provides the server's address in two environment variables, and
 * the service account's token, CA and namespace in a directory.
 */
#include <jansson.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "backup/http.h"
#include "base/clock.h"
#include "cli/cli.h"

enum { ANSWER_SIZE_MAX = 1 << 20, FILE_SIZE_MAX = 64 << 10, TIMEOUT_MS = 5000 };

static const struct pflag replicas_flags[] = {
    {"credentials", PFLAG_STRING,
     "/var/run/secrets/kubernetes.io/serviceaccount",
     "directory containing token, ca.crt and namespace"},
    {"within", PFLAG_DURATION, "0s", "how long to retry the request"},
    {NULL}};

static const char *path_in(struct cli *x, const char *name)
{
    return arena_printf(&x->flags.arena, "%s/%s",
                        pflag_text(&x->flags, "credentials"), name);
}

/* Returns the first line of a file in the credentials' directory. */
static const char *replicas_read_line(struct cli *x, const char *name)
{
    const char *path = path_in(x, name);
    char *line = arena_alloc(&x->flags.arena, FILE_SIZE_MAX);
    FILE *f = fopen(path, "re");
    if (!f || !fgets(line, FILE_SIZE_MAX, f)) {
        cli_exit(CLI_EXIT_IO,
                 "cannot read %s: the pod needs its service account token",
                 path);
    }
    fclose(f);
    line[strcspn(line, "\r\n")] = 0;
    return line;
}

static const char *replicas_variable(const char *name)
{
    const char *value = getenv(name);
    if (!value || !*value) {
        cli_exit(CLI_EXIT_ERROR,
                 "%s is not set: this command works only in a Kubernetes pod",
                 name);
    }
    return value;
}

static const char *scale_url(struct cli *x, const char *set)
{
    const char *host = replicas_variable("KUBERNETES_SERVICE_HOST");
    const char *port = replicas_variable("KUBERNETES_SERVICE_PORT");
    bool is_ipv6 = strchr(host, ':') != NULL;
    return arena_printf(&x->flags.arena,
                        "https://%s%s%s:%s/apis/apps/v1/namespaces/%s/"
                        "statefulsets/%s/scale",
                        is_ipv6 ? "[" : "", host, is_ipv6 ? "]" : "", port,
                        replicas_read_line(x, "namespace"), set);
}

/* Returns the number of replicas, which the API server omits if it is 0; -1:
 * `answer` is not a Scale object. */
static long long parse_scale(const struct buf *answer)
{
    long long replicas = -1;
    json_t *scale =
        json_loadb((const char *)answer->data, answer->size, 0, NULL);
    const char *kind = json_string_value(json_object_get(scale, "kind"));
    json_t *spec = json_object_get(scale, "spec");
    if (kind && strcmp(kind, "Scale") == 0 && json_is_object(spec)) {
        json_t *number = json_object_get(spec, "replicas");
        replicas = !number                   ? 0
                   : json_is_integer(number) ? json_integer_value(number)
                                             : -1;
    }
    json_decref(scale);
    return replicas;
}

/* Repeats the request until the API server has decided it: 400 to 409 are its
 * responses to a wrong address or missing permissions. */
static int replicas_send(struct cli *x, const struct http_request *request,
                         struct buf *answer)
{
    time_t ends =
        clock_unix_s() + cli_whole_seconds(pflag_int(&x->flags, "within"));
    for (;;) {
        answer->size = 0;
        int status = http_send(request, answer);
        if (status == 200 || (status >= 400 && status < 410) ||
            clock_unix_s() >= ends) {
            return status;
        }
        sleep(1);
    }
}

static void run_replicas(struct cli *x, int argc, char **argv)
{
    if (argc != 1) {
        cli_refuse_usage(x, "replicas requires the name of a StatefulSet");
    }
    struct buf answer = BUF_INIT(ANSWER_SIZE_MAX);
    const char *const headers[] = {arena_printf(&x->flags.arena,
                                                "Authorization: Bearer %s",
                                                replicas_read_line(x, "token")),
                                   "Accept: application/json", NULL};
    struct http_request request = {
        .method = "GET",
        .url = scale_url(x, argv[0]),
        .headers = headers,
        .ca_file = path_in(x, "ca.crt"),
        .timeout_ms = TIMEOUT_MS,
    };
    int status = replicas_send(x, &request, &answer);
    if (status < 0) {
        cli_exit(CLI_EXIT_BAD_CONNECTION, "%.*s", (int)answer.size,
                 (const char *)answer.data);
    }
    if (status != 200) {
        cli_exit(CLI_EXIT_ERROR, "%s returned HTTP status %d", request.url,
                 status);
    }
    long long replicas = parse_scale(&answer);
    if (replicas < 0) {
        cli_exit(CLI_EXIT_ERROR, "%s did not return a Scale object",
                 request.url);
    }
    printf("%lld\n", replicas);
    buf_release(&answer);
}

/* Only for scripts in the container image: help does not list commands without
 * a group. */
const struct cli_command cli_replicas = {
    .name = "replicas",
    .arguments = "<statefulset>",
    .summary = "Prints the desired number of replicas of a StatefulSet",
    .group = "",
    .flags = replicas_flags,
    .parent = &cli_root,
    .run = run_replicas,
};
