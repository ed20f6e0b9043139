#!/usr/bin/env bats
# A rolling upgrade from the last release without the identity of a history, under writes.
# bats file_tags=safety
load ../helper
load ../members
load ../witness

RELEASED=945a028

setup() {
    folder=$("$ROOT/tests/lib/released.sh" "$RELEASED" 3>&-)
    [ -n "$folder" ] || skip "no binaries of $RELEASED"
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

upgrade_all() {
    local i
    writer_start
    for i in $(members); do
        writes_go_on
        node_stop "$i"
        rm "$DIR/$i.as"
        run_member "$i"
        wait_for 30 node_healthy "$i"
        writes_go_on
    done
    for i in $(members); do wait_for 30 has_history "$i"; done
    for i in $(members); do is "$(history_of 1)" "$(history_of "$i")"; done
}

@test "three members get one id when the last one is upgraded" {
    PROGRAM=$folder/cofre start_cluster 3 --initial-cluster-state auto
    [ -e "$DIR/1.data/formation" ]
    upgrade_all
    [ ! -e "$DIR/1.data/formation" ]
    writer_stop
    nothing_lost
    members_agree
}

@test "a pair keeps its witness, and survives a failure afterwards" {
    local share=$BATS_TEST_TMPDIR/share first
    PROGRAM=$folder/cofre start_cluster 2 --witness "$share"
    wait_for 60 current_witness
    first=$(current_witness)
    upgrade_all
    wait_for 90 grep -qs "$(history_of 1 | cut -d' ' -f1)" -r "$share"
    is "$first" "$(current_witness)"
    wait_for 30 is_not_using_witness
    node_kill "$(leader)"
    writes_go_on
    writer_stop
    for first in 1 2; do node_alive "$first" || run_member "$first"; done
    nothing_lost
    members_agree
}

has_ended_or_serves() {
    node_dead 1 || node_healthy 1
}

# Kills the member after some flushes, and starts the release. Fails if that serves: on a busy
# machine the member may have been idle for long enough to write the index.
release_ends_after_a_crash() {
    local i
    cluster_start --snapshot-count 5 || return
    for i in {1..20}; do ctl put "key/$i" "$i" >/dev/null || return; done
    node_kill 1 || return
    COFRE=$folder/cofre node_start 1
    wait_for 15 has_ended_or_serves || return
    node_dead 1 || { node_stop 1 && false; }
}

@test "the release refuses a store whose index lags, and opens it after an orderly stop" {
    cluster_init 1
    echo 1 >"$DIR/set"
    # No older version opens a data directory that this one has created.
    COFRE=$folder/cofre cluster_start
    node_stop 1
    wait_for 30 release_ends_after_a_crash
    grep -q "the store was written by a newer version" "$DIR/1.log"
    cluster_start --snapshot-count 5
    ctl put last "before the stop"
    node_stop 1
    COFRE=$folder/cofre cluster_start
    is 20 "$(ctl get key/ --prefix --print-value-only | grep -c .)"
    is "before the stop" "$(ctl get last --print-value-only)"
}
