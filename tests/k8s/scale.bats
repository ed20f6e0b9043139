#!/usr/bin/env bats
# Changes of the number of replicas, under writes.
load helper

setup_file() {
    namespace_begin
    install cofre --set replicas=1
    writer_start cofre
}

teardown_file() {
    namespace_end
}

teardown() {
    show_pods
}

@test "helm upgrade: 1 -> 3 -> 5 -> 3 -> 1" {
    local count uid
    uid=$(uid_of cofre-0)
    for count in 3 5; do
        upgrade cofre --set "replicas=$count"
        wait_for 120 has_voters cofre-0 "$count"
        nothing_lost cofre-0
    done
    for count in 3 1; do
        chart upgrade cofre --set "replicas=$count"
        wait_for 180 is_gone "cofre-$count"
        wait_for 10 has_voters cofre-0 "$count"
        nothing_lost cofre-0
    done
    # The remaining pods are not restarted.
    is "$uid" "$(uid_of cofre-0)"
    is 5 "$(kube get pvc -o name | wc -l)"
}

@test "kubectl scale: 1 -> 3 -> 1; the volumes of those that left join anew" {
    kube scale statefulset cofre --replicas=3
    ready cofre
    wait_for 120 has_voters cofre-0 3
    # Makes cofre-2 the leader, which must hand over before it is removed.
    on cofre-0 etcdctl --endpoints="$(on cofre-0 etcdctl member list |
        cut -d' ' -f5 | tr -d '\n' | sed 's/,$//')" move-leader \
        "$(on cofre-0 etcdctl member list | grep cofre-2 | cut -d, -f1)"
    kube scale statefulset cofre --replicas=1
    wait_for 180 is_gone cofre-1
    wait_for 60 is_gone cofre-2
    has_voters cofre-0 1
    nothing_lost cofre-0
}

@test "replicas 0 stops all, and removes nobody" {
    kube scale statefulset cofre --replicas=3
    ready cofre
    wait_for 120 has_voters cofre-0 3
    kube scale statefulset cofre --replicas=0
    wait_for 120 is_gone cofre-0
    wait_for 120 is_gone cofre-1
    wait_for 120 is_gone cofre-2
    kube scale statefulset cofre --replicas=3
    ready cofre
    has_voters cofre-0 3
    nothing_lost cofre-0
}

@test "a change of mind while new pods join" {
    kube scale statefulset cofre --replicas=1
    wait_for 180 is_gone cofre-1
    kube scale statefulset cofre --replicas=3
    wait_for 60 on cofre-1 true
    kube scale statefulset cofre --replicas=1
    wait_for 180 is_gone cofre-1
    wait_for 180 is_gone cofre-2
    has_voters cofre-0 1
    nothing_lost cofre-0
}

@test "a pod that does not run is removed by the next one that goes" {
    kube scale statefulset cofre --replicas=5
    ready cofre
    wait_for 120 has_voters cofre-0 5
    break_pods cofre-4
    kube scale statefulset cofre --replicas=3
    wait_for 180 is_gone cofre-3
    has_voters cofre-0 3
    nothing_lost cofre-0
}

@test "fewer replicas wait while a pod that stays is down" {
    local uid
    uid=$(uid_of cofre-2)
    break_pods cofre-0
    chart upgrade cofre --set replicas=1,updateStrategy.type=OnDelete
    wait_for 120 reconciler_says "wait for cofre-0"
    is "3 $uid" "$(replicas_of cofre) $(uid_of cofre-2)"
    writes_go_on
    # The reconciler replaces the broken pod, and then completes the change.
    upgrade cofre --set replicas=1
    has_voters cofre-0 1
    nothing_lost cofre-0
}

@test "the first manifest without Helm keeps the quorum if it scales down while a pod that stays is down" {
    upgrade cofre --set replicas=3,terminationGracePeriodSeconds=20
    wait_for 120 has_voters cofre-0 3
    take_down cofre-0
    chart template cofre --kube-version 1.30.0 --no-hooks --set replicas=1,terminationGracePeriodSeconds=20 |
        kube apply -f -
    # Longer than terminationGracePeriodSeconds.
    sleep 30
    is 1 "$(replicas_of cofre)"
    nothing_lost cofre-1
    bring_back cofre-0
    wait_for 180 is_gone cofre-1
    wait_for 60 is_gone cofre-2
    has_voters cofre-0 1
    nothing_lost cofre-0
}
