/* Reads and changes the release's objects in Kubernetes. */
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "base/text.h"
#include "reconciler.h"

/* The key of the ConfigMap that has set_state.recorded. cofre-pod reads it too.
 */
#define RECORD_KEY "possible-members"

static struct kube_response objects_send(struct reconciler *r,
                                         const char *method, const char *kind,
                                         const char *name, json_t *body)
{
    return kube_send(r->x, &r->round, method,
                     arena_printf(&r->round, "%s/%s", kind, name), body);
}

/* An object that is to be deleted may already be gone, or replaced. */
static const char *objects_change(struct reconciler *r, const char *method,
                                  const char *kind, const char *name,
                                  json_t *body)
{
    struct kube_response response = objects_send(r, method, kind, name, body);
    json_decref(response.object);
    bool is_gone =
        response.status == KUBE_NOT_FOUND || response.status == KUBE_CONFLICT;
    return is_gone && strcmp(method, "DELETE") == 0 ? NULL : response.error;
}

static size_t objects_number(const json_t *object, const char *path)
{
    return (size_t)json_integer_value(kube_find(object, path));
}

/* The element of a list whose `key` is `value`; NULL: none. */
static const json_t *objects_element(const json_t *list, const char *key,
                                     const char *value)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (strcmp(kube_text(json_array_get(list, i), key), value) == 0) {
            return json_array_get(list, i);
        }
    }
    return NULL;
}

static const char *objects_annotation(const struct reconciler *r,
                                      const char *name)
{
    return kube_text(kube_find(r->set, "metadata.annotations"), name);
}

/* ---- observing ---- */

static const char *objects_read_set(struct reconciler *r)
{
    struct set_state *s = &r->state;
    struct kube_response response =
        objects_send(r, "GET", "statefulsets", r->name, NULL);
    r->set = response.object;
    if (response.error) {
        r->is_missing = response.status == KUBE_NOT_FOUND;
        return response.error;
    }
    s->replicas = s->wanted = objects_number(r->set, "spec.replicas");
    if (s->replicas > SET_PODS_MAX) {
        return arena_printf(
            &r->round, "more than %d replicas are not supported", SET_PODS_MAX);
    }
    if (objects_number(r->set, "status.observedGeneration") !=
        objects_number(r->set, "metadata.generation")) {
        return "Kubernetes has not processed the StatefulSet's last change";
    }
    const char *scale_down = objects_annotation(r, RECONCILER_SCALE_DOWN);
    for (size_t to = 1; to < s->replicas; to++) {
        if (strcmp(scale_down,
                   arena_printf(&r->round, "%zu:%zu", s->replicas, to)) == 0) {
            s->wanted = to;
        }
    }
    /* Someone has scaled the set since, which overrides the annotation. */
    if (*scale_down && s->wanted == s->replicas) {
        const char *error = reconciler_scale(r, s->replicas, s->replicas);
        return error ? error : "a scale-down has been overridden";
    }
    r->is_superseded = strcmp(objects_annotation(r, RECONCILER_RELEASE),
                              pflag_text(&r->x->flags, "release")) != 0;
    r->is_replacing = *objects_annotation(r, RECONCILER_REPLACING);
    bool is_held =
        objects_number(r->set, "spec.updateStrategy.rollingUpdate.partition") ==
        RECONCILER_HOLD_PARTITION;
    s->may_restart = (is_held || r->is_replacing) && !r->is_superseded;
    s->has_claims =
        json_array_size(kube_find(r->set, "spec.volumeClaimTemplates")) > 0;
    return NULL;
}

static const char *objects_read_record(struct reconciler *r)
{
    struct set_state *s = &r->state;
    struct kube_response response =
        objects_send(r, "GET", "configmaps", r->name, NULL);
    s->recorded = min_u64(
        strtoull(kube_text(response.object, "data." RECORD_KEY), NULL, 10),
        SET_PODS_MAX);
    json_decref(response.object);
    return response.error || s->recorded >= s->replicas
               ? response.error
               : reconciler_record(r, s->replicas);
}

static const json_t *objects_node_container(const json_t *pod)
{
    return objects_element(kube_find(pod, "spec.containers"), "name", "cofre");
}

/* The preStop hook is "cofre-stop STATEFULSET SECONDS [EXTRA-SECONDS]", and the
 * pod's period includes the latter. */
static int64_t objects_grace_s(const json_t *pod)
{
    const json_t *hook = kube_find(objects_node_container(pod),
                                   "lifecycle.preStop.exec.command");
    const char *extra = json_string_value(json_array_get(hook, 3));
    int64_t extra_s = extra ? strtoll(extra, NULL, 10) : 0;
    int64_t whole_s = json_integer_value(
        kube_find(pod, "spec.terminationGracePeriodSeconds"));
    /* An admission webhook may have lowered the period. */
    return extra_s < whole_s ? whole_s - extra_s : whole_s;
}

/* An upgrade may turn TLS on or off, so each pod has its own scheme. */
static bool objects_has_client_tls(const json_t *pod)
{
    static const char flag[] = "--listen-client-urls=";
    const json_t *args = kube_find(objects_node_container(pod), "args");
    bool has_tls = false;
    for (size_t i = 0; i < json_array_size(args); i++) {
        const char *word = json_string_value(json_array_get(args, i));
        if (word && strncmp(word, flag, strlen(flag)) == 0) {
            has_tls = strstr(word, "https:") != NULL;
        }
    }
    return has_tls;
}

static int64_t objects_age_s(const json_t *object)
{
    struct tm created = {0};
    strptime(kube_text(object, "metadata.creationTimestamp"),
             "%Y-%m-%dT%H:%M:%SZ", &created);
    return clock_unix_s() - timegm(&created);
}

static const char *objects_read_pod(struct reconciler *r, size_t ordinal)
{
    struct reconciler_pod *p = &r->pods[ordinal];
    struct kube_response response =
        objects_send(r, "GET", "pods", p->name, NULL);
    json_t *pod = response.object;
    if (response.error) {
        return response.status == KUBE_NOT_FOUND ? NULL : response.error;
    }
    const json_t *ready =
        objects_element(kube_find(pod, "status.conditions"), "type", "Ready");
    const json_t *node = objects_element(
        kube_find(pod, "status.containerStatuses"), "name", "cofre");
    r->state.pods[ordinal] = (struct set_pod){
        .exists = true,
        .is_terminating = *kube_text(pod, "metadata.deletionTimestamp"),
        .runs = kube_find(node, "state.running") != NULL,
        .has_crashed = objects_number(node, "restartCount") > 0,
        .is_ready = strcmp(kube_text(ready, "status"), "True") == 0,
        .is_new = objects_age_s(pod) < SET_JOIN_S,
        .is_outdated =
            strcmp(kube_text(pod, "metadata.labels.controller-revision-hash"),
                   kube_text(r->set, "status.updateRevision")) != 0,
    };
    p->uid = arena_strdup(&r->round, kube_text(pod, "metadata.uid"));
    p->is_scheduled = *kube_text(pod, "spec.nodeName");
    p->grace_s = objects_grace_s(pod);
    p->url = arena_printf(&r->round, "%s://%s.%s:2379",
                          objects_has_client_tls(pod) ? "https" : "http",
                          p->name, pflag_text(&r->x->flags, "domain"));
    json_decref(pod);
    return NULL;
}

const char *reconciler_observe(struct reconciler *r)
{
    const char *error = objects_read_set(r);
    error = error ? error : objects_read_record(r);
    for (size_t i = 0; i < SET_PODS_MAX && !error; i++) {
        r->pods[i] = (struct reconciler_pod){
            .name = arena_printf(&r->round, "%s-%zu", r->name, i)};
        error = i < r->state.recorded ? objects_read_pod(r, i) : NULL;
    }
    return error;
}

const char *reconciler_read_password(struct reconciler *r)
{
    struct pflag_set *flags = &r->x->flags;
    const char *name = pflag_text(flags, "password-secret");
    if (*name == '\0') {
        return NULL;
    }
    struct buf password = BUF_INIT(SIZE_MAX);
    struct kube_response response =
        objects_send(r, "GET", "secrets", name, NULL);
    const char *encoded = json_string_value(json_object_get(
        kube_find(response.object, "data"), pflag_text(flags, "password-key")));
    if (encoded && text_parse_base64(slice_str(encoded), &password) == 0 &&
        password.size) {
        pflag_find(flags, "password")->text =
            arena_strdup(&r->round, buf_text(&password));
    } else if (!response.error) {
        response.error =
            arena_printf(&r->round, "the Secret %s has no password in %s", name,
                         pflag_text(flags, "password-key"));
    }
    buf_release(&password);
    json_decref(response.object);
    return response.error;
}

/* ---- changing ---- */

static json_t *objects_operation(const char *op, const char *path,
                                 json_t *value)
{
    return json_pack("{s:s, s:s, s:o?}", "op", op, "path", path, "value",
                     value);
}

/* A patch that fails if the set has changed since it was read. It ignores the
 * resourceVersion, which also changes with the status. */
static json_t *objects_preconditions(const struct reconciler *r)
{
    json_t *generation = kube_find(r->set, "metadata.generation");
    json_t *annotations = kube_find(r->set, "metadata.annotations");
    return json_pack("[o, o]",
                     objects_operation("test", "/metadata/generation",
                                       json_incref(generation)),
                     objects_operation("test", "/metadata/annotations",
                                       json_incref(annotations)));
}

/* Sets a field and an annotation, and takes the reference to `value`. */
static const char *objects_patch_set(struct reconciler *r, const char *path,
                                     json_t *value, const char *annotation,
                                     const char *text)
{
    json_t *before = kube_find(r->set, "metadata.annotations");
    json_t *after = before ? json_copy(before) : json_object();
    json_t *patch = objects_preconditions(r);
    json_object_set_new(after, annotation, json_string(text));
    json_array_append_new(
        patch, objects_operation("add", "/metadata/annotations", after));
    json_array_append_new(patch, objects_operation("add", path, value));
    const char *error =
        objects_change(r, "PATCH", "statefulsets", r->name, patch);
    /* A server-side apply, as in Helm 4, fails on a field that another manager
     * has changed, so the fields are given back to their owners. */
    json_t *owners = kube_find(r->set, "metadata.managedFields");
    if (error || !objects_element(owners, "operation", "Apply")) {
        return error;
    }
    return objects_change(
        r, "PATCH", "statefulsets", r->name,
        json_pack("{s:{s:O}}", "metadata", "managedFields", owners));
}

const char *reconciler_supersede(struct reconciler *r)
{
    return objects_patch_set(r, "/spec/replicas",
                             json_integer((json_int_t)r->state.replicas),
                             RECONCILER_RELEASE, "");
}

const char *reconciler_scale(struct reconciler *r, size_t replicas,
                             size_t wanted)
{
    return objects_patch_set(
        r, "/spec/replicas", json_integer((json_int_t)replicas),
        RECONCILER_SCALE_DOWN,
        wanted < replicas ? arena_printf(&r->round, "%zu:%zu", replicas, wanted)
                          : "");
}

static json_t *objects_partition(size_t partition)
{
    return json_pack("{s:s, s:{s:i}}", "type", "RollingUpdate", "rollingUpdate",
                     "partition", (int)partition);
}

/* Takes the reference to `strategy`. `pod`: for RECONCILER_REPLACING. */
static const char *objects_set_strategy(struct reconciler *r, json_t *strategy,
                                        const char *pod)
{
    return objects_patch_set(r, "/spec/updateStrategy", strategy,
                             RECONCILER_REPLACING, pod);
}

const char *reconciler_hold_pods(struct reconciler *r)
{
    return objects_set_strategy(r, objects_partition(RECONCILER_HOLD_PARTITION),
                                "");
}

const char *reconciler_delete_pod(struct reconciler *r, size_t ordinal)
{
    const struct reconciler_pod *p = &r->pods[ordinal];
    return objects_change(r, "DELETE", "pods", p->name,
                          json_pack("{s:{s:s}, s:I}", "preconditions", "uid",
                                    p->uid, "gracePeriodSeconds",
                                    (json_int_t)p->grace_s));
}

/* A partition would also release the outdated pods above this one. OnDelete is
 * used only then, because `kubectl rollout status` fails on it. */
const char *reconciler_replace_pod(struct reconciler *r, size_t ordinal)
{
    const struct reconciler_pod *p = &r->pods[ordinal];
    bool is_highest = true;
    for (size_t i = ordinal + 1; i < r->state.replicas; i++) {
        const struct set_pod *above = &r->state.pods[i];
        is_highest &= !above->is_outdated || above->is_terminating;
    }
    /* The partition makes Kubernetes delete the pod. But one that no kubelet
     * has to stop would return with its old template before the partition is
     * set. */
    bool is_deleted_first = is_highest && p->is_scheduled;
    const char *error = NULL;
    if (is_deleted_first) {
        error = objects_change(r, "PATCH", "statefulsets", r->name,
                               objects_preconditions(r));
        error = error ? error : reconciler_delete_pod(r, ordinal);
    }
    if (error) {
        return error;
    }
    error = objects_set_strategy(r,
                                 is_highest
                                     ? objects_partition(ordinal)
                                     : json_pack("{s:s}", "type", "OnDelete"),
                                 p->name);
    return error || is_deleted_first ? error
                                     : reconciler_delete_pod(r, ordinal);
}

const char *reconciler_record(struct reconciler *r, size_t count)
{
    r->state.recorded = count;
    return objects_change(r, "PATCH", "configmaps", r->name,
                          json_pack("{s:{s:s}}", "data", RECORD_KEY,
                                    arena_printf(&r->round, "%zu", count)));
}

const char *reconciler_delete_claim(struct reconciler *r, size_t ordinal)
{
    return objects_change(
        r, "DELETE", "persistentvolumeclaims",
        arena_printf(&r->round, "data-%s", r->pods[ordinal].name), NULL);
}
