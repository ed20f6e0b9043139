#!/usr/bin/env bats
# The chart with its default values: three nodes, whose data survive the loss of their pods.
load helper

setup_file() {
    namespace_begin
    install cofre
    writer_start cofre
}

teardown_file() {
    namespace_end
}

teardown() {
    show_pods
}

@test "three nodes; a put on one is read on another" {
    has_voters cofre-0 3
    is OK "$(on cofre-0 etcdctl put /k8s value)"
    is value "$(on cofre-1 etcdctl get /k8s --print-value-only)"
    nothing_lost cofre-0
}

@test "helm test puts and gets" {
    "$HELM" -n "$NS" test cofre --timeout=120s
}

@test "the notes' commands work as typed" {
    local notes
    notes=$("$HELM" -n "$NS" get notes cofre)
    grep '^  kubectl .* exec ' <<<"$notes" >"$BATS_TEST_TMPDIR/commands"
    is 3 "$(wc -l <"$BATS_TEST_TMPDIR/commands")"
    has "$(sh -e "$BATS_TEST_TMPDIR/commands")" "greeting
hello"
}

@test "a deleted pod comes back with its data, and stays a member" {
    local uid id
    uid=$(uid_of cofre-1)
    id=$(on cofre-0 etcdctl member list | grep cofre-1 | cut -d, -f1)
    kube delete pod cofre-1 --wait=false
    wait_for 60 is_another cofre-1 "$uid"
    ready cofre
    is "$id" "$(on cofre-0 etcdctl member list | grep cofre-1 | cut -d, -f1)"
    nothing_lost cofre-1
}

@test "all pods killed at once: the cluster comes back by itself" {
    local uid
    uid=$(uid_of cofre-2)
    kube delete pods -l app.kubernetes.io/name=cofre --grace-period=0 --force
    wait_for 60 is_another cofre-2 "$uid"
    ready cofre
    nothing_lost cofre-2
}

@test "a lost volume comes back from the others" {
    lose_volume cofre-1
    ready cofre
    wait_for 90 has_voters cofre-0 3
    nothing_lost cofre-1
}

@test "a drain takes one node at a time" {
    local uid pod
    for pod in cofre-2 cofre-0; do
        uid=$(uid_of "$pod")
        wait_for 60 evict "$pod"
        run evict cofre-1
        [ "$status" != 0 ]
        has "$output" "disruption budget"
        wait_for 60 is_another "$pod" "$uid"
        ready cofre
    done
    has_voters cofre-0 3
    nothing_lost cofre-0
}

has_restarted() { # POD
    [ "$(kube get pod "$1" \
        -o 'jsonpath={.status.containerStatuses[0].restartCount}')" -gt 0 ]
}

@test "a drain takes a single node, also one that does not get ready" {
    local uid
    chart install cofre-lone --set 'replicas=1,extraArgs={--none}'
    wait_for 60 has_restarted cofre-lone-0
    uid=$(uid_of cofre-lone-0)
    evict cofre-lone-0
    wait_for 60 is_another cofre-lone-0 "$uid"
    "$HELM" -n "$NS" uninstall cofre-lone --wait
    kube delete pvc data-cofre-lone-0
}

@test "an upgrade restarts one node after the other" {
    local uid
    uid=$(uid_of cofre-0)
    upgrade cofre --set podAnnotations.turn=two
    is_another cofre-0 "$uid"
    has_voters cofre-0 3
    nothing_lost cofre-0
}

@test "most volumes are lost for good: the last one recovers the cluster" {
    local one two
    kube delete pod writer
    on cofre-0 etcdctl put /kept yes
    one=$(uid_of cofre-1)
    two=$(uid_of cofre-2)
    # At the same time, because the third node could otherwise add one of them again.
    kube delete pvc data-cofre-1 data-cofre-2 --wait=false
    kube delete pod cofre-1 cofre-2 --grace-period=0 --force
    wait_for 120 is_another cofre-1 "$one"
    wait_for 120 is_another cofre-2 "$two"
    wait_for 120 on cofre-0 cofre-recover
    on cofre-0 cofre-recover --yes
    wait_for 180 has_voters cofre-0 3
    ready cofre
    is yes "$(on cofre-2 etcdctl get /kept --print-value-only)"
}

@test "uninstalled and installed again: the data are there" {
    "$HELM" -n "$NS" uninstall cofre --wait
    is 3 "$(kube get pvc -o name | wc -l)"
    install cofre
    is yes "$(on cofre-0 etcdctl get /kept --print-value-only)"
    has_voters cofre-0 3
}
