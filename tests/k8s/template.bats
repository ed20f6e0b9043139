#!/usr/bin/env bats
# Scales down with `helm template | kubectl apply`, which checks nothing, while a remaining pod is
# down and a client writes.
load helper

apply() { # REPLICAS
    local policy=persistentVolumeClaimRetentionPolicy
    chart template cofre --kube-version 1.30.0 --no-hooks --set "replicas=$1,terminationGracePeriodSeconds=60" \
        --set "$policy.enabled=true,$policy.whenScaled=Delete,updateStrategy.type=OnDelete" | kube apply -f -
}

setup_file() {
    namespace_begin
    apply 5
    wait_for 120 has_voters cofre-0 5
    writer_start cofre
}

teardown_file() {
    namespace_end
}

teardown() {
    show_pods
}

@test "5 -> 3: the pods leave, and quorum is kept" {
    break_pods cofre-0
    apply 3
    wait_for 180 is_gone cofre-3
    has_voters cofre-1 3
    nothing_lost cofre-1
}

@test "3 -> 1: the pods cannot leave, and the previous count restores quorum with all writes" {
    apply 1
    wait_for 180 is_gone cofre-1
    wait_for 180 is_gone cofre-2
    kube delete pod cofre-0
    wait_for 60 on cofre-0 true
    run ! on cofre-0 etcdctl put /alone 1
    kube get pvc data-cofre-1 data-cofre-2
    apply 3
    wait_for 120 has_voters cofre-0 3
    nothing_lost cofre-0
}
