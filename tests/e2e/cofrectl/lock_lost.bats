#!/usr/bin/env bats
# cofrectl reports a lock that is lost while its command runs, and an expired lease.
load ../helper

setup() {
    cluster_init 1
    cluster_start
    OUT=$BATS_TEST_TMPDIR
}

teardown() {
    touch "$OUT/go" # ends the commands
    show_logs
    cluster_stop
}

holds() { # lock: a command holds it until $OUT/go is there
    # shellcheck disable=SC2016 # for the command's shell
    ctl lock "$1" --ttl 3 -- sh -c \
        'echo "$ETCD_LOCK_KEY" >"$0/key"
         until [ -e "$0/go" ]; do sleep 0.1; done; exit 7' "$OUT" \
        >"$OUT/said" 2>&1 3>&- &
    HOLDER=$!
    wait_for 10 test -s "$OUT/key"
}

# lost WHY: checks the message while the command runs, and the exit status.
lost() {
    local status=0
    wait_for 15 grep -q "Warning: the lock was lost ($1)" "$OUT/said"
    kill -0 "$HOLDER"
    touch "$OUT/go"
    wait "$HOLDER" || status=$?
    is 120 "$status"
    has "$(<"$OUT/said")" \
        "Error: the lock was lost while the command was running ($1)"
}

# bats test_tags=safety
@test "the lock's key is deleted while the command runs" {
    holds /l
    ctl del "$(<"$OUT/key")"
    lost "its key was deleted"
    is "found 0 leases" "$(ctl lease list)"
}

# bats test_tags=safety
@test "the lease expires while the server is unreachable" {
    holds /l
    node_signal 1 STOP
    lost "session expired"
    node_signal 1 CONT
}

@test "the server refuses to renew the lease: its error is the reason" {
    holds /l
    ctl user add root:x
    ctl user grant-role root root
    ctl auth enable
    lost "etcdserver: user name is empty"
}

@test "a lock that was held throughout: the exit status is the command's" {
    local status=0
    holds /l
    touch "$OUT/go"
    wait "$HOLDER" || status=$?
    is 7 "$status"
    is "Error: exit status 7" "$(<"$OUT/said")"
}

@test "a history that was compacted meanwhile is no loss" {
    local status=0
    holds /l
    ctl put x 1
    ctl put x 2
    ctl compaction "$(ctl get x -w json | jq .header.revision)"
    node_stop 1
    node_start 1
    wait_for 15 node_healthy 1
    ctl put x 3
    touch "$OUT/go"
    wait "$HOLDER" || status=$?
    is 7 "$status"
}

@test "timetolive of a lease that is gone" {
    local id
    id=$(ctl lease grant 100 | cut -d' ' -f2)
    run -0 ctl lease timetolive "$id"
    ctl lease revoke "$id"
    run -1 ctl lease timetolive "$id"
    is "lease $id already expired" "$output"
    run -1 ctl lease timetolive "$id" -w json
    ln -s "$COFRECTL" "$OUT/etcdctl"
    run -0 "$OUT/etcdctl" --endpoints "$(endpoints)" lease timetolive "$id"
    is "lease $id already expired" "$output"
}
