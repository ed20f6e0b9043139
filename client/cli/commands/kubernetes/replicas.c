/*
 * cofrectl replicas: reads the desired number of replicas of a StatefulSet from
 * the Kubernetes API server. cofre-pod and cofre-stop call it inside a pod.
 * With --within it repeats the request while the API server is busy or cannot
 * be reached.
 */
#include <unistd.h>

#include "base/clock.h"
#include "kube.h"

static const struct pflag replicas_flags[] = {
    KUBE_CREDENTIALS_FLAG,
    {"within", PFLAG_DURATION, "0s", "how long to retry the request"},
    {NULL}};

/* Returns the number of replicas, which the API server omits if it is 0; -1:
 * this is not a Scale object. */
static long long parse_scale(const json_t *scale)
{
    const json_t *number = kube_find(scale, "spec.replicas");
    if (strcmp(kube_text(scale, "kind"), "Scale") != 0 ||
        !json_is_object(kube_find(scale, "spec"))) {
        return -1;
    }
    return !number || json_is_integer(number) ? json_integer_value(number) : -1;
}

/* Repeats the request until the API server has decided it: 400 to 409 are its
 * responses to a wrong address or missing permissions. */
static struct kube_response replicas_send(struct cli *x, const char *path)
{
    time_t ends =
        clock_unix_s() + cli_whole_seconds(pflag_int(&x->flags, "within"));
    for (;;) {
        struct kube_response r =
            kube_send(x, &x->flags.arena, "GET", path, NULL);
        if (r.status == 200 || (r.status >= 400 && r.status < 410) ||
            clock_unix_s() >= ends) {
            return r;
        }
        json_decref(r.object);
        sleep(1);
    }
}

static void run_replicas(struct cli *x, int argc, char **argv)
{
    if (argc != 1) {
        cli_refuse_usage(x, "replicas requires the name of a StatefulSet");
    }
    const char *path =
        arena_printf(&x->flags.arena, "statefulsets/%s/scale", argv[0]);
    struct kube_response r = replicas_send(x, path);
    if (r.error) {
        cli_exit(r.status < 0 ? CLI_EXIT_BAD_CONNECTION : CLI_EXIT_ERROR, "%s",
                 r.error);
    }
    long long replicas = parse_scale(r.object);
    json_decref(r.object);
    if (replicas < 0) {
        cli_exit(CLI_EXIT_ERROR, "%s did not return a Scale object", path);
    }
    printf("%lld\n", replicas);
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
