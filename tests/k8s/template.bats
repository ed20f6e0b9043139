#!/usr/bin/env bats
# Scales down with `helm template | kubectl apply`, which checks nothing, while a remaining pod is
# down and a client writes.
load helper

apply() { # REPLICAS
    local policy=persistentVolumeClaimRetentionPolicy
    chart template cofre --kube-version 1.30.0 --no-hooks --set "replicas=$1,terminationGracePeriodSeconds=30" \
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

# Without scaleDownWaitSeconds, the pods would have stopped after 30 seconds.
keeps_serving() {
    local before
    sleep 35
    before=$(kube logs writer | wc -l)
    sleep 20
    echo "# $(($(kube logs writer | wc -l) - before)) writes in 20 s" >&3
    writes_beyond $((before + 20))
    has_voters cofre-1 3
}

@test "3 -> 1: the pods serve until the remaining one is back, and then leave" {
    apply 1
    keeps_serving
    kube delete pod cofre-0
    wait_for 60 is_gone cofre-1
    wait_for 60 is_gone cofre-2
    has_voters cofre-0 1
    nothing_lost cofre-0
}

@test "kubectl scale also keeps quorum; 0 replicas end the wait, and no write is lost" {
    apply 3
    wait_for 120 has_voters cofre-0 3
    break_pods cofre-0
    kube scale statefulset cofre --replicas=1
    keeps_serving
    kube scale statefulset cofre --replicas=0
    wait_for 60 is_gone cofre-1
    wait_for 60 is_gone cofre-2
    apply 3
    wait_for 120 has_voters cofre-0 3
    nothing_lost cofre-0
}

@test "the previous count is restored during the wait" {
    local uid
    uid=$(uid_of cofre-1)
    break_pods cofre-0
    apply 1
    wait_for 30 has_lines 1 "serving until" kube logs cofre-1
    apply 3
    keeps_serving
    kube delete pod cofre-0
    wait_for 60 is_another cofre-1 "$uid"
    wait_for 120 has_voters cofre-0 3
    nothing_lost cofre-0
}

@test "a pod that misses SIGTERM while it starts does not wait for its grace period" {
    kube patch statefulset cofre --type=json -p '[{"op": "replace",
        "path": "/spec/template/spec/containers/0/command",
        "value": ["sh", "-c", "sleep 20; exec cofre-pod cofre \"$@\"", "sh"]}]'
    kube delete pod cofre-2
    wait_for 60 on cofre-2 true
    kube delete pod cofre-2 --timeout=120s
}
