#!/usr/bin/env bats
# Slow disks, stalls and priorities. tests/unit/replica/test_slow.c checks the
# durations in simulated time.
load ../helper
load ../users
export ADAPTIVE=1

setup() {
    cluster_init 3
}

teardown() {
    show_logs
    cluster_stop
}

start_on_slow_disks() {
    use_slow_disks
    cluster_start
}

leads() { # NUMBER
    [ "$(leader)" = "$1" ]
}

metrics_have() { # NUMBER PATTERN
    curl -s "$(node_url "$1")/metrics" | grep "$2"
}

logs_have() { # PATTERN
    grep -h "$1" "$DIR"/?.log
}

# bats test_tags=first
@test "leadership leaves a slow disk, and all tools name the member" {
    local old new
    start_on_slow_disks
    old=$(leader)
    echo 1500 >"$DIR/$old.delay"
    has_moved() { ctl put key value && new=$(leader) && [ "$new" != "$old" ]; }
    wait_for 20 has_moved
    names_cause() {
        ctl put key value
        "$@" 2>&1 | grep -E "m$old: fsync takes [0-9.]+ m?s, m[1-3]: [0-9.]+ m?s"
    }
    wait_for 10 names_cause ctl endpoint health --cluster
    wait_for 10 names_cause ctl top --once
    wait_for 10 names_cause ctl top --once -w json
    wait_for 10 names_cause cat "$DIR/$new.log"
    wait_for 10 metrics_have "$new" "^cofre_member_slow_seconds{cause=\"disk\",.*name=\"m$old\"} .*[1-9]"
    # A slow member is healthy.
    ctl endpoint health --cluster
    rm "$DIR/$old.delay"
    has_recovered() { ctl put key value && grep "no longer slow.*\"m$old\"" "$DIR/$new.log"; }
    wait_for 20 has_recovered
}

tolerates() { # NUMBER FAILURES
    is "$2" "$(curl -s "$(node_url "$1")/v3/findings/list" -d '{}' | jq '.tolerated_failures // 0')"
}

# bats test_tags=safety
@test "a member whose disk hangs serves its clients, counts as failed, and loses nothing in a crash" {
    local i slow
    start_on_slow_disks
    slow=$(($(leader) % 3 + 1))
    echo 600000 >"$DIR/$slow.delay"
    for i in {1..20}; do wait_for 10 ctl_on "$slow" put "key$i" "$i"; done
    is 20 "$(ctl_on "$slow" get key20 --print-value-only)"
    for i in $(members); do wait_for 20 tolerates "$i" 0; done
    # A hash needs a flush, which must wait for the log.
    run ! ctl_on "$slow" --command-timeout=1s endpoint hashkv
    node_kill "$slow"
    rm "$DIR/$slow.delay"
    node_start "$slow"
    wait_for 15 node_healthy "$slow"
    for i in $(members); do wait_for 10 same_contents "$slow" "$i"; done
    is 20 "$(ctl_on "$slow" get key --prefix --keys-only | grep -c key)"
    for i in $(members); do wait_for 20 tolerates "$i" 1; done
}

# A disk that is merely slow does not override the operator's choice.
pin_leader() { # NUMBER
    ctl_on "$1" move-leader "$(ctl member list | awk -F', ' -v name="m$1" '$3 == name { print $1 }')"
}

# Writes 1 MB at a time through a follower, until leadership has left the slow leader.
check_writers_wait() { # DELAY_MS MEMORY_MIB
    local old follower count=0
    use_slow_disks
    sed -i "1a ulimit -d $(($2 * 2048))" "$DIR/cofre"
    cluster_start
    old=$(leader)
    follower=$((old % 3 + 1))
    pin_leader "$old"
    echo "$1" >"$DIR/$old.delay"
    head -c 1000000 /dev/urandom >"$DIR/value"
    has_moved() { [ "$(leader)" != "$old" ]; }
    until has_moved; do
        ((++count < 20))
        curl -s -o /dev/null -T "$DIR/value" "$(node_url "$follower")/kv/large[1-5]" >/dev/null
    done
    rm "$DIR/$old.delay"
    wait_for 60 same_contents "$old" "$follower"
}

@test "writers on a follower wait for the leader's store, and leadership leaves it" {
    check_writers_wait 2000 256
    # On a busy machine, an election may come before the transfer.
    logs_have "the disk cannot keep up" || run ! logs_have "to a better-suited member"
}

@test "writers on a follower wait for the leader's log" {
    check_writers_wait 600000 1024
}

# Fails if leadership has moved, because the new leader may have served the renewals.
renews_with_hung_log() {
    local old follower lease id url
    rm -f "$DIR"/?.delay
    old=$(leader) || return
    follower=$((old % 3 + 1))
    read -r id url < <(ctl member list | awk -F', ' -v name="m$follower" '$3 == name { print $1, $4 }')
    pin_leader "$old" &&
        lease=$(ctl_on "$old" lease grant 600 | awk '{ print $2 }') &&
        echo 600000 >"$DIR/$old.delay" &&
        ctl_on "$follower" member update "$id" --peer-urls "$url" &&
        has "$(ctl_on "$old" lease keep-alive --once "$lease")" "TTL(600)" &&
        has "$(ctl_on "$follower" lease keep-alive --once "$lease")" "TTL(600)" &&
        leads "$old"
}

# The leader applies nothing after a membership change until it has synced it.
@test "leases are renewed while the leader waits for its log" {
    start_on_slow_disks
    wait_for 30 renews_with_hung_log
    rm "$DIR"/?.delay
}

is_missing() { # NUMBER KEY [FLAG...]
    local keys
    keys=$(ctl_on "$1" get "${@:2}" --keys-only) && [ -z "$keys" ]
}

# bats test_tags=access
@test "a user's revocation takes effect through a member that waits for its log" {
    local slow fast lease token id url
    start_on_slow_disks
    fast=$(leader)
    slow=$((fast % 3 + 1))
    read -r id url < <(ctl member list | awk -F', ' -v name="m$fast" '$3 == name { print $1, $4 }')
    add_people
    lease=$(as_ann lease grant 600 | awk '{ print $2 }')
    as_ann put app/lock 1 --lease "$lease"
    token=$(curl -s "$(node_url "$slow")/v3/auth/authenticate" -d '{"name":"ann","password":"ann-canary"}' | jq -er .token)
    echo 600000 >"$DIR/$slow.delay"
    ctl_on "$fast" --user root:r00t-canary member update "$id" --peer-urls "$url"
    is_revoked() {
        curl -s -m 1 -H "Authorization: $token" "$(node_url "$slow")/v3/lease/revoke" -d "{\"ID\":\"$((16#$lease))\"}" || true
        is_missing "$fast" app/lock --user ann:ann-canary
    }
    wait_for 15 is_revoked
    rm "$DIR/$slow.delay"
}

@test "?renew through a follower that waits for its log sees the leader's keys" {
    local slow fast token id url key
    start_on_slow_disks
    fast=$(leader)
    slow=$((fast % 3 + 1))
    read -r id url < <(ctl member list | awk -F', ' -v name="m$fast" '$3 == name { print $1, $4 }')
    for key in app/held app/deleted app/detached secret; do
        curl -sf -X PUT -d 1 "$(node_url "$slow")/kv/$key?ttl=600"
    done
    add_people
    token=$(curl -s "$(node_url "$slow")/v3/auth/authenticate" -d '{"name":"ann","password":"ann-canary"}' | jq -er .token)
    echo 600000 >"$DIR/$slow.delay"
    ctl_on "$fast" --user root:r00t-canary member update "$id" --peer-urls "$url"
    request() { # NUMBER METHOD PATH [CURL-FLAG...]
        curl -s -o /dev/null -w '%{http_code}' -H "Authorization: $token" -X "$2" "$(node_url "$1")/kv/$3" "${@:4}"
    }
    is 204 "$(request "$fast" DELETE app/deleted)"
    is 204 "$(request "$fast" PUT app/detached -d 2)"
    is 204 "$(request "$fast" PUT 'app/new?ttl=600' -d 2)"
    is 204 "$(request "$slow" POST 'app/held?renew')"
    is 204 "$(request "$slow" POST 'app/new?renew')"
    is 404 "$(request "$slow" POST 'app/deleted?renew')"
    is 409 "$(request "$slow" POST 'app/detached?renew')"
    # Only the member's own read can deny a request, so this one waits.
    is 000 "$(request "$slow" POST 'secret?renew' -m 1)"
    rm "$DIR/$slow.delay"
}

commit_index() { # NUMBER
    ctl_on "$1" endpoint status -w json | jq -e '.[0].Status.raftIndex'
}

# Opening a FIFO blocks, so only the write of the state file hangs.
@test "a member responds while it saves the history ID, but applies nothing" {
    local index
    node_start 1
    wait_for 30 curl -sf -m 2 "$(peer_url 1)/version"
    mkfifo "$DIR/1.data/member/state.new"
    node_start 2
    node_start 3
    wait_for 30 grep -q "recorded the cluster's history ID" "$DIR/2.log"
    wait_for 30 ctl_on 2 put a 1
    index=$(commit_index 2)
    has_committed() { [ "$(commit_index 1)" -ge "$index" ]; }
    wait_for 30 has_committed
    is_missing 1 a --consistency=s
    node_kill 1
    rm "$DIR/1.data/member/state.new"
    node_start 1
    await_history_id
    wait_for 30 same_contents 1 2
}

# It sends no measurements, so only the leader knows that it falls behind.
@test "an etcd member whose disk hangs counts as failed" {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    local program=$COFRE
    node_start 1
    node_start 2
    wait_for 15 node_healthy 1
    COFRE=$ETCD
    use_slow_disks
    node_start 3
    COFRE=$program
    wait_for 20 node_healthy 3
    echo 600000 >"$DIR/3.delay"
    is_behind() {
        ctl_on 1 put a 1 && has "$(ctl_on 2 endpoint health --cluster 2>&1)" "member_stalled: m3"
    }
    wait_for 40 is_behind
    wait_for 20 tolerates 1 0
}

@test "the highest priority leads, succeeds a leader that stops, and yields to move-leader" {
    local id
    node_start 1 --leader-priority 0
    node_start 2 --leader-priority 5
    ETCD_LEADER_PRIORITY=9 node_start 3
    wait_for 30 leads 3
    wait_for 10 metrics_have 3 '^cofre_member_round_trip_median_seconds.*name="m2"'
    node_stop 3
    wait_for 30 leads 2
    id=$(ctl_on 2 member list | awk -F', ' '$3 == "m1" { print $1 }')
    wait_for 10 ctl_on 2 move-leader "$id"
    wait_for 10 leads 1
}

@test "all members name one that has stalled" {
    local stalled
    cluster_start
    stalled=$(($(leader) % 3 + 1))
    node_signal "$stalled" STOP
    sleep 1
    node_signal "$stalled" CONT
    for i in $(members); do
        wait_for 10 grep "m$stalled: the event loop stalled for" "$DIR/$i.log"
    done
    ctl put key value
}

@test "invalid priorities and mixed timeouts get one line each, and the defaults" {
    node_start 1 --leader-priority 0 --election-timeout 1000
    node_start 2 --leader-priority 0
    node_start 3 --leader-priority 0
    wait_for 20 logs_have 'all voters have --leader-priority=0'
    wait_for 20 logs_have 'a member has --heartbeat-interval.*"name":"m1"'
    ctl put key value
    for i in $(members); do
        metrics_have "$i" '^cofre_election_timeout_seconds 1$'
        [ "$(grep -c 'all voters have\|a member has --heartbeat-interval' "$DIR/$i.log")" -le 2 ]
    done
    node_stop 3
    node_start 3 --leader-priority 1001
    wait_for 10 grep 'leader-priority is out of range' "$DIR/3.log"
    wait_for 15 node_healthy 3
}
