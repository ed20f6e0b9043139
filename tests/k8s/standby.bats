#!/usr/bin/env bats
# A standby release in a second namespace, which takes over when the main site is lost.
load helper

setup_file() {
    namespace_begin
    export MAIN=$NS
    install cofre
    writer_start cofre
    namespace_begin second
    install cofre-b --set replicas=2 \
        --set "standbyOf={$(seq -s , -f "cofre-%g.cofre-peers.$MAIN.svc.cluster.local" 0 2)}"
}

teardown_file() {
    NS=$MAIN namespace_end
    namespace_end
}

teardown() {
    show_pods
    NS=$MAIN show_pods
}

has_standbys() { # COUNT
    NS=$MAIN has_lines "$1" ', standby, cofre-b-' on cofre-0 cofrectl member list
}

@test "the standbys are scaled and restarted, and neither site touches the other's members" {
    upgrade cofre-b --reset-then-reuse-values --set replicas=1
    has_standbys 1
    NS=$MAIN upgrade cofre --set replicas=1
    NS=$MAIN upgrade cofre --set replicas=3
    upgrade cofre-b --reset-then-reuse-values --set replicas=3,podLabels.step=two
    is 3 "$(kube get pods -l step=two -o name | wc -l)"
    has_standbys 3
    NS=$MAIN nothing_lost cofre-0
}

# A standby may refer to another one, which has more of the log.
take_over() {
    on cofre-b-0 cofre-recover --yes || on cofre-b-1 cofre-recover --yes || on cofre-b-2 cofre-recover --yes
}

@test "the second site takes over, and is then upgraded like a main site" {
    local acknowledged=$BATS_TEST_TMPDIR/acknowledged
    NS=$MAIN kube logs writer | sort >"$acknowledged"
    has_writes cofre-b-0 "$acknowledged"
    "$HELM" -n "$MAIN" uninstall cofre
    NS=$MAIN kube wait --for=delete pod/cofre-{0,1,2} --timeout=300s
    wait_for 120 take_over
    wait_for 180 has_voters cofre-b-0 3
    writer_create cofre-b
    upgrade cofre-b --reset-then-reuse-values --set-json 'standbyOf=[]'
    has_voters cofre-b-0 3
    has_writes cofre-b-2 "$acknowledged"
    nothing_lost cofre-b-2
}
