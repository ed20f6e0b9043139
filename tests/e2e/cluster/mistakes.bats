#!/usr/bin/env bats
# Plausible mistakes of an operator must not take a healthy cluster down.
# bats file_tags=safety
load ../helper
load ../branches

setup() {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put config old
    wait_for 30 has_value 3 config old
    wait_for 30 has_history 3
}

teardown() {
    show_logs
    cluster_stop
}

survives_forced_third() {
    local i
    wait_for 30 ctl_on 1 put config new
    wait_for 30 has_value 2 config new
    node_start 3 --force-new-cluster
    wait_for 30 has_value 3 config old
    for i in 1 2; do
        wait_for 60 grep -q 'belongs to a separate cluster' "$DIR/$i.log"
        wait_for 30 has_value "$i" config new
    done
}

@test "a removed host is started with --force-new-cluster" {
    local id
    id=$(id_of 3)
    node_stop 3
    wait_for 30 ctl_on 1 member remove "$id"
    survives_forced_third
}

@test "a replaced member's data is started with --force-new-cluster at its successor's address" {
    node_stop 3
    mv "$DIR/3.data" "$DIR/retired"
    node_start 3
    ctl_on 3 member ok-to-stop --wait 120
    node_stop 3
    rm -r "$DIR/3.data"
    mv "$DIR/retired" "$DIR/3.data"
    survives_forced_third
}

@test "a removed host is forced to start with a copy of a current member's data" {
    local id
    id=$(id_of 3)
    node_stop 2
    cp -r "$DIR/2.data" "$DIR/copy"
    node_start 2
    ctl_on 2 member ok-to-stop --wait 120
    node_stop 3
    wait_for 30 ctl_on 1 member remove "$id"
    rm -r "$DIR/3.data"
    mv "$DIR/copy" "$DIR/3.data"
    survives_forced_third
}

@test "a stale --initial-advertise-peer-urls does not replace the working URL" {
    node_stop 3
    node_start 3 --initial-advertise-peer-urls "http://127.0.0.1:$(free_port)"
    wait_for 30 grep -q 'does not reach this node' "$DIR/3.log"
    has "$(ctl member list)" "$(peer_url 3)"
}

@test "ok-to-stop fails while a member is down or missing, and waits for its replacement" {
    local id
    id=$(id_of 3)
    ctl member ok-to-stop --wait 60
    node_stop 3
    wait_for 30 ctl_on 1 put a 1
    run -7 ctl_on 1 member ok-to-stop
    has "$output" "3 voters, 2 healthy"
    wait_for 30 ctl_on 1 member remove "$id"
    run -7 ctl_on 1 member ok-to-stop --wait 1
    has "$output" "2 voters, 2 healthy"
    rm -r "$DIR/3.data"
    node_start 3
    ctl_on 3 member ok-to-stop --wait 120
    node_kill 1
    wait_for 30 ctl_on 2 put a 2
    node_kill 2
    run -1 ctl_on 3 member ok-to-stop --command-timeout 1s
}
