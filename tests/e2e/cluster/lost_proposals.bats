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

call() { # SECONDS METHOD REQUEST
    curl -sf -m "$1" -d "$3" "$(node_url "$lead")/v3/$2"
}

lock() { # SECONDS LEASE
    call "$1" lock/lock '{"name":"bG9jaw==","lease":'"$2}"
}

has_queue() { # LEASES
    is "$1" "$(ctl_on "$lead" get lock/ --prefix --keys-only | sed 's,lock/,,' | xargs)"
}

# Sends a signal to the followers.
signal_others() {
    local i
    for i in $(members); do [ "$i" = "$lead" ] || node_signal "$i" "$1"; done
}

# Lease 1 holds the lock, and a call to the leader waits with lease 2. Sets `lead`.
start_queue() {
    local id
    cluster_init 3 --election-timeout 5000 --heartbeat-interval 100
    for id in 1 2 3; do node_start $id; done
    for id in 1 2 3; do wait_for 60 node_healthy $id; done
    lead=$(leader)
    for id in 1 2 3; do call 30 lease/grant '{"TTL":600,"ID":'"$id}"; done
    lock 30 1
    background waiter curl -s -m 120 -d '{"name":"bG9jaw==","lease":2}' "$(node_url "$lead")/v3/lock/lock"
    wait_for 30 has_queue "1 2"
}

@test "Lock calls that end before their entries are committed leave the queue, but keep a held lock" {
    local lead id
    start_queue
    signal_others STOP
    for id in 1 2 3; do run -28 lock 0.3 $id; done
    node_kill waiter
    signal_others CONT
    wait_for 30 has_queue 1
}

# bats test_tags=safety
@test "the late cleanup of a canceled Lock call does not take the lock from another call" {
    local lead slow
    start_queue
    slow=$((lead % 3 + 1))
    ctl_on "$slow" get lock/2
    node_signal "$lead" STOP
    lead=$slow run -28 lock 0.5 2
    pause 0.2 # The member is to notice the cancellation.
    node_signal "$slow" STOP
    node_signal "$lead" CONT
    is_rewritten() { is 2 "$(ctl_on "$lead" get lock/2 -w json | jq '.kvs[0].version')"; }
    wait_for 5 is_rewritten || true # A busy member may not have forwarded the call.
    ctl_on "$lead" del lock/1
    wait_for 30 grep -q '"key"' "$DIR/waiter.log"
    node_signal "$slow" CONT
    wait_for 30 ctl_on "$slow" put first 1
    wait_for 30 ctl_on "$slow" put second 1
    has_queue 2
}
