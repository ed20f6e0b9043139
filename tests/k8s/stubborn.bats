#!/usr/bin/env bats
# Pods with a container that ignores SIGTERM, as a webhook might inject one. Their grace period
# includes scaleDownWaitSeconds, which must not delay the reconciler.
load helper

setup_file() {
    local sidecars
    namespace_begin
    # As process 1, sleep ignores SIGTERM.
    sidecars=$(pod_of unused sleep 7200 | jq -c .spec.containers)
    install cofre --set-json "sidecars=$sidecars" --set terminationGracePeriodSeconds=20,scaleDownWaitSeconds=3600
    writer_start cofre
}

teardown_file() {
    namespace_end
}

teardown() {
    show_pods
}

@test "an upgrade restarts the pods without the wait" {
    chart upgrade cofre --reset-then-reuse-values --set podLabels.step=next --wait --timeout=600s
    is 3 "$(kube get pods -l step=next -o name | wc -l)"
    nothing_lost cofre-0
}

@test "a scale-down removes the pods without the wait" {
    chart upgrade cofre --reset-then-reuse-values --set replicas=1
    wait_for 300 is_gone cofre-2
    wait_for 300 is_gone cofre-1
    has_voters cofre-0 1
    nothing_lost cofre-0
}
