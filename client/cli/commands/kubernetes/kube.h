/*
 * Requests to the Kubernetes API server from inside a pod. Kubernetes provides
 * the server's address in two environment variables, and the service account's
 * token, CA and namespace in the directory of --credentials.
 */
#ifndef CLIENT_CLI_KUBE_H
#define CLIENT_CLI_KUBE_H

#include <jansson.h>

#include "cli/cli.h"

#define KUBE_CREDENTIALS_FLAG                                  \
    {                                                          \
        "credentials", PFLAG_STRING,                           \
            "/var/run/secrets/kubernetes.io/serviceaccount",   \
            "directory containing token, ca.crt and namespace" \
    }

enum { KUBE_NOT_FOUND = 404, KUBE_CONFLICT = 409 };

struct kube_response {
    int status;        /* of HTTP; negative: there was no response */
    json_t *object;    /* the caller's reference; NULL after an error */
    const char *error; /* NULL: the request has succeeded */
};

/* `path` is relative to the pod's namespace, such as "pods/cofre-0". `body` may
 * be NULL; for PATCH, an array is a JSON patch, and an object a merge patch.
 * Takes the reference to `body`. Texts are in `arena`. Exits the process
 * outside a pod. */
struct kube_response kube_send(struct cli *x, struct arena *arena,
                               const char *method, const char *path,
                               json_t *body);

/* The value at a path such as "spec.replicas"; NULL: there is none. */
json_t *kube_find(const json_t *object, const char *path);
/* The same for a string; "": there is none. */
const char *kube_text(const json_t *object, const char *path);

#endif
