#!/bin/bash
# Tests the chart on a real Kubernetes cluster, under writes. Each file of tests/k8s uses a
# separate namespace, which it deletes at its end.
#   tests/k8s.sh [BATS-FILE...]
#   KUBECONFIG   the cluster; if it does not answer, the tests are skipped
#   IMAGE        an image that its machines have, since none is pulled; if unset, one is built here
#   K8S_LOAD     command that loads the built image into the cluster: $K8S_LOAD NAME
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-$here/build}
[[ $BUILD == /* ]] || BUILD=$here/$BUILD
export BUILD

skip() {
    echo "test-k8s: SKIPPED: $*"
    echo "test-k8s: 0 passed, 0 failed"
    exit 0
}
[[ -n ${KUBECONFIG:-} ]] || skip "KUBECONFIG names no cluster"
command -v kubectl >/dev/null || skip "no kubectl here"
timeout 20 kubectl get --raw /readyz >/dev/null 2>&1 ||
    skip "the cluster of $KUBECONFIG does not answer"
"$here/deploy/deps.sh" test
HELM=${HELM:-$(command -v helm || "$here/tests/lib/peers.sh" helm)}
[[ -n $HELM ]] || skip "no helm here"
export HELM
: "${ETCD:=$("$here/tests/lib/peers.sh" etcd)}"
export ETCD

work=$(mktemp -d)
finish() {
    rm -rf "$work"
    [[ -z ${built:-} ]] || docker rmi -f "$IMAGE" >/dev/null 2>&1 || true
}
trap finish EXIT
trap 'exit 130' INT TERM
if [[ -z ${IMAGE:-} ]]; then
    [[ -n ${K8S_LOAD:-} ]] ||
        skip "neither IMAGE nor K8S_LOAD says how the image gets there"
    IMAGE=cofre:k8s-$$
    built=yes
    "$here/deploy/image.sh" "$IMAGE"
    # shellcheck disable=SC2086 # a command with its words
    $K8S_LOAD "$IMAGE"
fi
export IMAGE

[[ $# -gt 0 ]] || set -- "$here"/tests/k8s/*.bats
bats --timing --tap "$@" </dev/null 2>&1 | tee "$work/log" || true
passed=$(grep -c '^ok ' "$work/log" || true)
skipped=$(grep -c '^ok .*# skip' "$work/log" || true)
planned=$(sed -n 's/^1\.\.//p' "$work/log")
failed=$((${planned:-1} - passed))
echo "test-k8s: $((passed - skipped)) passed, $failed failed, $skipped skipped"
[[ $failed == 0 && $passed -gt 0 ]]
