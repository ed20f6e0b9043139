#!/usr/bin/env bats
# A write that a failed leader has lost is proposed again, and takes effect once.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

# Member 2 forwards a put to member 1, which reads the proposal only after another member was
# elected. Sets `outcome` to the put's exit status. Fails only if the attempt proves nothing: the
# put has failed, and a busy machine has needed most of the request timeout for the election.
put_while_leader_freezes() {
    local put began elected
    KEY=k$((++attempts)) outcome=0
    ctl move-leader "$(id_of 1)"
    is_leader 1 || return 1
    node_signal 1 STOP
    began=$(now_ms)
    ctl_on 2 put "$KEY" value --command-timeout=30s 3>&- &
    put=$!
    wait_for 30 ctl_on 3 --command-timeout=500ms put elected 1 || true
    elected=$(now_ms)
    wait "$put" || outcome=$?
    node_signal 1 CONT
    ((outcome == 0 || elected - began < 5000))
}

is_applied_once() {
    wait_for 30 put_while_leader_freezes
    is 0 "$outcome"
    wait_for 30 ctl_on 1 put later value
    is 1 "$(ctl_on 1 get "$KEY" -w json | jq '.kvs[0].version')"
}

# bats test_tags=first
@test "a put through a follower succeeds although the leader freezes" {
    cluster_init 3
    cluster_start
    is_applied_once
}

# bats test_tags=safety
@test "the same with an etcd as the leader" {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    cluster_init 3
    COFRE=$ETCD node_start 1
    node_start 2
    COFRE=$ETCD node_start 3
    is_applied_once
}
