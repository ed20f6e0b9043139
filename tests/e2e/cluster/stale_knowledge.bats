#!/usr/bin/env bats
# A member must not act on what it knew a while ago.
# bats file_tags=safety
load ../helper
load ../branches

teardown() {
    show_logs
    cluster_stop
}

@test "a member that has missed a removal does not believe the removed host" {
    local id
    cluster_init 5 --initial-cluster-state auto
    cluster_start
    await_history_id
    id=$(id_of 3)
    node_stop 2
    node_stop 3
    wait_for 60 ctl_on 1 member remove "$id"
    wait_for 30 ctl_on 1 put config new
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put config other
    node_start 2
    wait_for 30 has_value 2 config new
    run ! grep "permanently removed" "$DIR/2.log"
}

@test "ok-to-stop notices a witness that has just disappeared" {
    mkdir -p "$BATS_TEST_TMPDIR/share/witness"
    cluster_init 2 --witness "$BATS_TEST_TMPDIR/share/witness"
    cluster_start
    ctl member ok-to-stop --wait 120
    mv "$BATS_TEST_TMPDIR"/{share,gone}
    run ! ctl member ok-to-stop
}

@test "a recovery at a new address stops the old majority, even after an earlier removal" {
    local i url id
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    await_history_id
    url=http://127.0.0.1:$(free_port)
    wait_for 30 ctl member add spare --learner --peer-urls "$url"
    id=$(ctl member list | grep -F "$url" | cut -d, -f1)
    wait_for 30 ctl member remove "$id"
    for i in 1 2 3; do node_stop "$i"; done
    for i in 2 3; do node_start "$i" --initial-cluster "m1=$url,m2=$(peer_url 2),m3=$(peer_url 3)"; done
    wait_for 30 ctl_on 2 put side old
    node_start 1 --force-new-cluster --initial-cluster "m1=$url" --listen-peer-urls "$url" \
        --initial-advertise-peer-urls "$url"
    for i in 2 3; do wait_for 60 node_dead "$i"; done
}
