# Functions of the tests on a real Kubernetes: they create a namespace for each file, releases of
# the chart in it, and a pod that writes continuously and prints each acknowledged number.
bats_require_minimum_version 1.5.0
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
export ROOT
WAIT_PAUSE_S=1
# shellcheck source=tests/lib/conditions.bash
. "$ROOT/tests/lib/conditions.bash"

# For setup_file: creates a namespace that enforces the restricted Pod Security Standard.
namespace_begin() { # [NAME]
    [ -n "${IMAGE:-}" ] || {
        echo "run this by tests/k8s.sh" >&2
        return 1
    }
    NS=cofre-test-${1:-$(basename "$BATS_TEST_FILENAME" .bats)}-$$
    export NS
    kubectl create ns "$NS" >/dev/null
    kubectl label ns "$NS" pod-security.kubernetes.io/enforce=restricted \
        >/dev/null
}

# For teardown_file. Deletes the StatefulSets first, which would start new pods, and
# does not wait for the pods to stop.
namespace_end() {
    kube delete statefulsets,deployments --all --cascade=orphan >/dev/null 2>&1 || true
    kube delete pods --all --grace-period=0 --force >/dev/null 2>&1 || true
    kubectl delete ns "$NS" --timeout=120s >/dev/null 2>&1 || true
}

# For teardown: prints the pods, events and logs if the test failed.
show_pods() {
    [ -z "${BATS_TEST_COMPLETED:-}" ] || return 0
    local pod
    kube get pods,pvc -o wide
    kube get events --sort-by=.lastTimestamp | tail -n 15 | cut -c1-300
    for pod in $(kube get pods -o name); do
        echo "---- $pod"
        kube logs --tail="${LOG_LINES:-15}" "$pod" | cut -c1-300
    done
}

kube() {
    kubectl -n "$NS" "$@"
}

# ---- releases; one whose name contains "cofre" gives it to its StatefulSet

chart() { # install|upgrade RELEASE FLAG...
    local verb=$1 release=$2
    shift 2
    "$HELM" -n "$NS" "$verb" "$release" "${CHART:-$ROOT/helm/cofre}" \
        --timeout=300s \
        --set "persistence.size=64Mi,image.repository=${IMAGE%:*}" \
        --set "image.tag=${IMAGE##*:},image.pullPolicy=Never" "$@"
}

install() { # RELEASE FLAG...
    chart install "$@"
    ready "$1"
}

upgrade() { # RELEASE FLAG...
    chart upgrade "$@"
    ready "$1"
}

# The reconciler comes first, because "rollout status" fails while it replaces a pod out of order.
ready() { # RELEASE
    [ -z "$(kube get deployment "$1-reconciler" --ignore-not-found -o name)" ] ||
        kube rollout status --timeout=900s "deployment/$1-reconciler" || return
    kube rollout status --timeout=300s "statefulset/$1"
}

on() { # POD WORD...
    kube exec "$1" -c cofre -- "${@:2}"
}

# Whether the member list has COUNT members, all started and none a learner.
has_voters() { # POD COUNT
    local all
    all=$(on "$1" etcdctl --command-timeout=2s member list)
    is "$2" "$(wc -l <<<"$all")" || return 1
    is "$2" "$(grep -c "started.*, false" <<<"$all")"
}

uid_of() { # POD
    kube get pod "$1" -o 'jsonpath={.metadata.uid}'
}

is_another() { # POD UID
    local uid
    uid=$(uid_of "$1") && [ "$uid" != "$2" ]
}

# Deletes the pod and its volume, and waits for the new pod.
lose_volume() { # POD
    local uid
    uid=$(uid_of "$1")
    kube delete pvc "data-$1" --wait=false
    kube delete pod "$1" --wait=false
    wait_for 120 is_another "$1" "$uid"
}

# Gives the pods a command that does not exist, so that they stay down.
break_pods() { # POD...
    kube patch statefulset cofre --type=json -p '[
        {"op": "replace", "path": "/spec/updateStrategy", "value": {"type": "OnDelete"}},
        {"op": "replace", "path": "/spec/template/spec/containers/0/command", "value": ["/none"]}]'
    kube delete pod "$@"
}

# Keeps a pod from being scheduled again, as if its machine were down. The release is not changed.
take_down() { # POD
    pod_of blocker sleep 1800 | jq --arg pod "$1" --arg node "$(kube get pod "$1" -o 'jsonpath={.spec.nodeName}')" '
        .spec += {nodeName: $node, affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [
            {topologyKey: "kubernetes.io/os",
             labelSelector: {matchLabels: {"statefulset.kubernetes.io/pod-name": $pod}}}]}}}' | kube create -f -
    kube delete pod "$1" --timeout=180s
    wait_for 120 is_unschedulable "$1"
}

is_unschedulable() { # POD
    is Unschedulable "$(kube get pod "$1" -o 'jsonpath={.status.conditions[0].reason}')"
}

# The scheduler may take minutes to reconsider a pod, so it is replaced.
bring_back() { # POD
    kube delete pod blocker --timeout=120s
    ! is_unschedulable "$1" >/dev/null 2>&1 || kube delete pod "$1" --ignore-not-found --wait=false
}

evict() { # POD
    printf '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"%s"}}' \
        "$1" | kube create --raw "/api/v1/namespaces/$NS/pods/$1/eviction" -f -
}

replicas_of() { # RELEASE
    kube get statefulset "$1" -o 'jsonpath={.spec.replicas}'
}

has_claims() { # COUNT
    is "$1" "$(kube get pvc -o name | grep -c /data-)"
}

reconciler_log() {
    kube logs --tail=-1 -l cofre-reconciler=cofre
}

reconciler_says() { # TEXT
    has "$(reconciler_log)" "$1"
}

is_gone() { # POD
    ! kube get pod "$1" >/dev/null 2>&1
}

# pod_of NAME COMMAND...: prints a pod of the image with a restricted security context.
pod_of() {
    jq -n --arg name "$1" --arg image "$IMAGE" '{
        apiVersion: "v1", kind: "Pod", metadata: {name: $name},
        spec: {restartPolicy: "Never", automountServiceAccountToken: false,
            terminationGracePeriodSeconds: 1,
            securityContext: {runAsNonRoot: true, runAsUser: 10001,
                seccompProfile: {type: "RuntimeDefault"}},
            containers: [{name: "client", image: $image, imagePullPolicy: "Never",
                command: $ARGS.positional,
                securityContext: {allowPrivilegeEscalation: false,
                    capabilities: {drop: ["ALL"]}}}]}}' --args -- "${@:2}"
}

run_pod() { # NAME COMMAND...
    pod_of "$@" | kube create -f - >/dev/null
}

# image_with NAME FOLDER: builds the image with the programs in FOLDER.
image_with() {
    # Docker would pull a base that it does not have.
    docker image inspect "$IMAGE" >/dev/null || return 1
    printf 'FROM %s\nCOPY . /usr/local/bin/\n' "$IMAGE" |
        docker build -q -t "$1" -f - "$2"
    # shellcheck disable=SC2086 # a command with its words
    $K8S_LOAD "$1"
}

# ---- continuous writes

# A write without an answer is not repeated, because it may have been applied.
writer_create() { # HOST FLAG...
    # shellcheck disable=SC2016 # for the pod's shell
    run_pod writer sh -c 'n=0
        while :; do
            n=$((n + 1))
            ! etcdctl --endpoints="$0:2379" --command-timeout=3s "$@" \
                put "/w/$n" "$n" >/dev/null 2>&1 || echo "$n"
            sleep 0.1
        done' "$@"
}

writer_start() { # RELEASE
    writer_create "$1"
    wait_for 120 writes_beyond 3
}

writes_beyond() { # COUNT
    [ "$(kube logs writer | wc -l)" -gt "$1" ]
}

writes_go_on() {
    wait_for 60 writes_beyond $(($(kube logs writer | wc -l) + 5))
}

# has_writes POD FILE: the node has every number of the sorted file.
has_writes() {
    local found=$BATS_TEST_TMPDIR/found
    on "$1" etcdctl get /w/ --prefix --print-value-only | sort >"$found"
    is "" "$(comm -13 "$found" "$2" | head -n 5)"
}

# nothing_lost POD: checks that the node has all acknowledged writes.
nothing_lost() {
    local acknowledged=$BATS_TEST_TMPDIR/acknowledged
    writes_go_on
    kube logs writer | sort >"$acknowledged"
    has_writes "$1" "$acknowledged"
    echo "# $(wc -l <"$acknowledged") writes were acknowledged" >&3
}
