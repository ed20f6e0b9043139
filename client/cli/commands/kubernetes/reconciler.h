/* What the files of `cofrectl reconcile` share. helm/cofre/README.md explains
 * the design. */
#ifndef CLIENT_CLI_RECONCILER_H
#define CLIENT_CLI_RECONCILER_H

#include "kube.h"
#include "set.h"

/* The chart renders these annotations of the StatefulSet, so that every
 * upgrade resets them. */

/* A checksum of the pods' template and their wanted number. */
#define RECONCILER_RELEASE "cofre/release"
/* "FROM:TO": TO pods are wanted, as long as the set has FROM replicas. */
#define RECONCILER_SCALE_DOWN "cofre/scale-down"
/* Not empty: the update strategy is relaxed, to replace this pod. */
#define RECONCILER_REPLACING "cofre/replacing"

/* With this partition, Kubernetes restarts no pod, and recreates a deleted one
 * from the last template that was rolled out completely. */
enum { RECONCILER_HOLD_PARTITION = 1000 };

struct reconciler_pod {
    const char *name, *uid;
    const char *url;    /* for clients */
    uint64_t member_id; /* 0: none */
    bool is_scheduled;
    int64_t grace_s; /* without the wait after a scale-down */
};

struct reconciler {
    struct cli *x;
    const char *name; /* of the StatefulSet and its ConfigMap */
    uint64_t
        unanswered_ms; /* since when ready pods do not respond; 0: they do */

    /* The rest is valid for one round. */
    struct arena round;
    json_t *set;
    bool is_missing;    /* the set does not exist */
    bool is_superseded; /* the set belongs to another revision of the release */
    bool is_replacing;
    struct set_state state;
    struct reconciler_pod pods[SET_PODS_MAX];
    uint64_t leader_id;     /* with SET_ANSWERED, like x->client */
    const char *leader_url; /* NULL: unknown */
    const char *unanswered; /* why a ready pod has not responded */
};

/* The following functions return NULL, or what keeps them from succeeding. */

/* ---- objects.c: the objects in Kubernetes ---- */
/* Reads the StatefulSet, the recorded number of pods, and the pods. */
const char *reconciler_observe(struct reconciler *r);
/* Sets the password flag from the Secret of --password-secret. */
const char *reconciler_read_password(struct reconciler *r);
/* Deletes a pod that the quorum does not need, with its `grace_s`. The kubelet
 * keeps the period of the first deletion, so call this before a change of the
 * set makes Kubernetes delete the pod. */
const char *reconciler_delete_pod(struct reconciler *r, size_t ordinal);
/* These four fail if the set has changed since it was read. The first clears
 * RECONCILER_RELEASE, which pauses all reconcilers until Helm sets it again. */
const char *reconciler_supersede(struct reconciler *r);
const char *reconciler_scale(struct reconciler *r, size_t replicas,
                             size_t wanted);
const char *reconciler_replace_pod(struct reconciler *r, size_t ordinal);
const char *reconciler_hold_pods(struct reconciler *r);
const char *reconciler_record(struct reconciler *r, size_t count);
const char *reconciler_delete_claim(struct reconciler *r, size_t ordinal);

/* ---- nodes.c: the cluster ---- */
/* Completes `state`. With SET_ANSWERED, x->client is a node that serves. */
const char *reconciler_ask_cluster(struct reconciler *r);
const char *reconciler_check_stop(struct reconciler *r);
const char *reconciler_remove_member(struct reconciler *r, size_t ordinal);

/* ---- ready.c ---- */
/* Starts a thread that answers the kubelet. */
const char *reconciler_serve_probe(uint16_t port);
void reconciler_set_ready(bool is_ready);

#endif
