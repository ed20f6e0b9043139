#!/usr/bin/env bats
# Detection of a member whose data differ from those of the others.
# bats file_tags=safety
load ../helper

teardown() {
    show_logs
    cluster_stop
}

kill_all() {
    local i
    for i in $(members); do node_kill "$i"; done
}

place() { # of the last entry: the same in both stories
    ctl_on 1 endpoint status -w json | jq -c '.[0].Status |
        [.raftTerm, .raftIndex, .raftAppliedIndex]'
}

# story NAME VALUE: founds the cluster, puts VALUE, and keeps the resulting data
# directories and the last index of the log.
story() {
    local i
    cluster_start
    for i in $(members); do wait_for 15 has_history "$i"; done
    ctl put first 1
    ctl put first 2
    ctl put key "$2"
    # The commit of the last entry is not durable yet, so another entry is
    # written.
    ctl put last 1
    for i in $(members); do
        wait_for 10 at_place "$i" "$(place)"
    done
    place >"$DIR/$1.place"
    ctl_on 3 snapshot save "$DIR/flushed.db" # so that a start does not apply the log again
    kill_all
    mkdir -p "$DIR/$1"
    for i in $(members); do
        rm -rf "$DIR/$1/$i.data"
        mv "$DIR/$i.data" "$DIR/$1/"
    done
}

at_place() {
    [ "$(ctl_on "$1" endpoint status -w json | jq -c '.[0].Status |
        [.raftTerm, .raftIndex, .raftAppliedIndex]')" = "$2" ]
}

# Combines the data of two runs: three members with the same log, the third of
# which has another value in its store.
setup() {
    local try
    use_hardened_unit
    cluster_init 3
    # An election with two rounds gives another term; then the run is repeated.
    for try in 1 2 3 4 5 6; do
        story right one
        story wrong two
        ! cmp -s "$DIR/right.place" "$DIR/wrong.place" || break
        echo "try $try: $(cat "$DIR/right.place" "$DIR/wrong.place")"
    done
    cmp "$DIR/right.place" "$DIR/wrong.place"
    cp -r "$DIR"/right/{1,2,3}.data "$DIR/"
    cp "$DIR/wrong/3.data/member/store.mdb" "$DIR/3.data/member/"
    # With its epochs, the store would be rejected as one of another history.
    LC_ALL=C sed -i s/lineage/lineagf/g "$DIR/3.data/member/store.mdb"
}

id_of() {
    ctl_on 1 member list | grep ", m$1," | cut -d, -f1
}

alarms() {
    ctl_on 1 alarm list
}

has_alarm() {
    has "$(alarms)" "$1"
}

holds() { # member value
    is "$2" "$(ctl_on "$1" get key --print-value-only --consistency=s)"
}

@test "two that differ: CORRUPT, and no more writes" {
    local i
    # Does not wait until all members are healthy, because they are not after
    # the alarm, which may be raised before the last member has started.
    for i in 1 3; do node_start "$i" --corrupt-check-time=200ms; done
    wait_for 20 has_alarm "alarm:CORRUPT"
    run ctl put key three
    [ "$status" != 0 ]
    has "$output" "etcdserver: corrupt cluster"
    has "$(curl -s "$(node_url 1)/health")" "ALARM CORRUPT"
    # Reads still work, and the operator has to disarm the alarm.
    holds 1 one
    holds 3 two
}

waits_for_a_word() {
    cat "$DIR"/*.log | grep -q "a member that could break the tie is not responding"
}

@test "one against two gets their store, and writes go on" {
    local i
    # The third member starts a little later than the others.
    for i in 1 3; do node_start "$i" --corrupt-check-time=200ms; done
    wait_for 20 waits_for_a_word
    node_start 2 --corrupt-check-time=200ms
    wait_for 30 holds 3 one
    wait_for 15 node_healthy 3
    has "$(cat "$DIR/3.log")" "its contents differ from"
    is "" "$(alarms)"
    ctl put key three
    wait_for 15 holds 3 three
    wait_for 30 grep -q "the store has been repaired" "$DIR/3.log"
    node_kill 3
    node_start 3
    wait_for 15 node_healthy 3
}

@test "a member that restarts during the request for its repair raises no alarm" {
    background mock /usr/bin/python3 "$ROOT/tests/e2e/differing_mock.py" \
        "$(<"$DIR/3.peer")" "$DIR/restarts"
    node_start 1 --corrupt-check-time=200ms
    node_start 2 --corrupt-check-time=200ms
    checked_again() { [ "$(grep -c 'refused /members/hashkv' "$DIR/mock.log")" -ge 3 ]; }
    wait_for 30 checked_again
    is "" "$(alarms)"
    # A member that continues with its wrong store does.
    returns_unrepaired() { rm -f "$DIR/restarts" && has_alarm CORRUPT; }
    wait_for 30 returns_unrepaired
}

@test "members that hold the same raise no alarm" {
    rm -rf "$DIR/3.data"
    cp -r "$DIR/right/3.data" "$DIR/"
    cluster_start --corrupt-check-time=100ms
    checks() {
        [ "$(cat "$DIR"/*.log | grep -c '"finished peer corruption check"')" \
            -ge 5 ]
    }
    ctl put key three
    wait_for 20 checks
    is "" "$(alarms)"
}

@test "hashes of compactions: the majority is right" {
    cluster_start --feature-gates=CompactHashCheck=true \
        --compact-hash-check-time=200ms
    ctl put last 2
    ctl compaction "$(($(ctl_on 1 get key -w json | jq .header.revision) - 1))"
    wait_for 30 holds 3 one
    is "" "$(alarms)"
}

@test "a member with other contents does not start to serve" {
    node_start 1
    node_start 2
    wait_for 15 node_healthy 1
    node_start 3 --feature-gates=InitialCorruptCheck=true
    wait_for 15 node_dead 3
    has "$(cat "$DIR/3.log")" "found data inconsistency with peers"
    # A member with equal data is accepted.
    node_kill 2
    node_start 2 --feature-gates=InitialCorruptCheck=true
    wait_for 15 node_healthy 2
    has "$(cat "$DIR/2.log")" "completed initial corruption check"
}

@test "HashKV between members, by its HTTP path" {
    cluster_start
    local url
    url=$(peer_url 1)/members/hashkv
    ask() { curl -s -X GET --data "$1" "$url"; }
    is 1 "$(ask '{"revision":0}' | jq '.hash > 0 | if . then 1 else 0 end')"
    is "$(ask '{"revision":3}' | jq .hash)" \
        "$(ctl_on 1 endpoint hashkv --rev=3 -w json | jq '.[0].HashKV.hash')"
    has "$(ask '{"revision":99}')" "mvcc: required revision is a future revision"
    has "$(ask '')" "error unmarshalling request"
    has "$(ask '{"revision":"x"}')" "error unmarshalling request"
    has "$(curl -s -X GET -H 'X-Etcd-Cluster-ID: 1' --data '{}' "$url")" \
        "cluster ID mismatch"
    is 405 "$(curl -s -o /dev/null -w '%{http_code}' --data '{}' "$url")"
}
