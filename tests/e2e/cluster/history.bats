#!/usr/bin/env bats
# Data directories that are missing, older or of another founding never make one cluster with
# different data. `make life` tries such faults at random.
# bats file_tags=safety
load ../helper

teardown() {
    show_logs
    cluster_stop
}

fill() { # MEMBER PREFIX COUNT
    local i
    for i in $(seq "$3"); do echo "put $2/$i $i"; done | sed '1s/^/\n/; $s/$/\n\n/' |
        ctl_on "$1" txn >/dev/null
}

count_on() { # member
    ctl_on "$1" get '' --prefix --keys-only --command-timeout=2s | grep -c .
}

kill_all() {
    local i
    for i in $(members); do node_kill "$i"; done
}

exit_status() { # member
    local status=0
    wait "$(<"$DIR/$1.pid")" || status=$?
    STATUS=$status
}

@test "a volume of an earlier founding on the same hosts stays a separate cluster" {
    local i old
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    fill 1 old 40
    ctl put owner old
    wait_for 10 is_owner 3 old
    old=$(history_of 3)
    node_stop 3 # only an orderly stop stores the last commit index
    node_kill 1
    node_kill 2
    for i in 1 2 3; do mv "$DIR/$i.data" "$DIR/$i.old"; done
    cluster_start
    fill 1 new 5
    ctl put owner new
    node_kill 3
    rm -r "$DIR/3.data"
    mv "$DIR/3.old" "$DIR/3.data"
    node_start 3
    wait_for 30 grep -q 'both clusters have data' "$DIR/3.log"
    wait_for 30 grep -q 'data from a different cluster history' "$DIR/1.log" "$DIR/2.log"
    wait_for 30 is_owner 1 new
    is 6 "$(count_on 2)"
    run ! ctl_on 3 get owner --command-timeout=2s
    is old "$(ctl_on 3 get owner --consistency=s --print-value-only)"
    is "$old" "$(history_of 3)"
    has "$(ctl_on 3 endpoint status -w json)" "belongs to a separate cluster"
}

is_owner() { # member value
    is "$2" "$(ctl_on "$1" get owner --print-value-only)"
}

@test "members with fixed flags agree on an id; a recovery and a restore name their parent" {
    local i first second
    cluster_init 3
    cluster_start
    for i in 1 2 3; do wait_for 30 has_history "$i"; done
    first=$(history_of 1)
    is "$first" "$(history_of 3)"
    fill 1 a 3
    ctl_on 1 snapshot save "$DIR/backup.db"
    kill_all
    node_start 1 --force-new-cluster
    wait_for 30 node_healthy 1
    second=$(history_of 1)
    is "${first%% *} 2" "${second#* }"
    [ "${first%% *}" != "${second%% *}" ]
    # A member that the recovery has left behind learns that it is removed.
    node_start 2
    wait_for 60 is_in_phase 2 removed
    "$COFRECTL" snapshot restore "$DIR/backup.db" --data-dir "$DIR/4.data" \
        --bump-revision 1000 --mark-compacted
    is "0 ${first%% *} 2" "$(history_of 4)"
}

@test "a single node whose log ends before its store refuses to start, until it is forced" {
    local revision
    cluster_init 1
    cluster_start
    cp -a "$DIR/1.data/member/wal" "$DIR/wal"
    fill 1 flushed 40
    ctl endpoint hashkv # flushes
    fill 1 logged 40
    revision=$(ctl get x -w json | jq .header.revision)
    node_kill 1
    rm -r "$DIR/1.data/member/wal"
    mv "$DIR/wal" "$DIR/1.data/member/wal"
    node_start 1
    wait_for 15 node_dead 1
    exit_status 1
    is 1 "$STATUS"
    grep -q 'the write-ahead log is behind the store.*--force-new-cluster' "$DIR/1.log"
    node_start 1 --force-new-cluster
    wait_for 15 node_healthy 1
    is 40 "$(count_on 1)"
    [ "$(ctl get x -w json | jq .header.revision)" -gt "$revision" ]
    node_kill 1
    node_start 1
    wait_for 15 node_healthy 1
}

@test "a member whose log ends before its store is replaced" {
    cluster_init 3
    cluster_start
    cp -a "$DIR/2.data/member/wal" "$DIR/wal"
    fill 2 a 40
    node_stop 2
    rm -r "$DIR/2.data/member/wal"
    mv "$DIR/wal" "$DIR/2.data/member/wal"
    node_start 2
    wait_for 60 grep -q 'this member has been replaced successfully' "$DIR/2.log"
    is 40 "$(count_on 2)"
}

@test "SIGTERM ends a node at every moment of its start" {
    local ms
    cluster_init 1
    for ms in $(seq 0 40); do
        rm -rf "$DIR/1.data"
        node_start 1
        # The signal must not reach the shell that is about to execute the node.
        until [ "$(readlink "/proc/$(<"$DIR/1.pid")/exe")" = "$(realpath "$COFRE")" ]; do :; done
        sleep "$(printf '0.%03d' "$ms")"
        node_signal 1 TERM
        WAIT_PAUSE_S=0.01 wait_for 10 node_dead 1
    done
}

@test "the marker files of cofre 0.1 move into the state; a damaged state is refused" {
    cluster_init 1 --initial-cluster-state auto
    cluster_start
    ctl put kept 1
    node_stop 1
    local data=$DIR/1.data
    rm "$data/member/state"
    echo '{"process":"0","volume":"abc","founders":["1"],"expects":""}' >"$data/formation"
    echo '7 checked' >"$data/member/restored"
    touch "$data/yields" "$data/member/store.differs"
    cluster_start
    is '["normal","abc",["1"],7,true,true]' "$(jq -c \
        '[.phase, .volume, .founders, .restored, .compared, .differs]' "$data/member/state")"
    is "" "$(find "$data" -name formation -o -name yields -o -name restored -o -name '*.differs')"
    is 1 "$(count_on 1)"
    node_stop 1
    cp "$data/member/state" "$DIR/state"
    truncate -s 20 "$data/member/state"
    node_start 1
    wait_for 15 grep -q 'the state file of the data directory is damaged' "$DIR/1.log"
    wait_for 15 node_dead 1
    cp "$DIR/state" "$data/member/state"
    touch "$data/member/removed"
    cluster_start
    [ -f "$(echo "$data"/member.removed-*/store.mdb)" ]
}

@test "a member that waits for a store adopts the id" {
    cluster_init 3
    cluster_start
    wait_for 30 has_history 3
    node_stop 3
    rm "$DIR/3.data/member/state" "$DIR/3.data/member/store.mdb"
    node_start 3
    wait_for 30 node_healthy 3
    is "$(history_of 1)" "$(history_of 3)"
}

@test "a member that has missed the first write does not leave for the volume of an earlier cluster" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put old 1
    for i in 1 2 3; do node_stop "$i"; done
    mv "$DIR/2.data" "$DIR/earlier"
    rm -r "$DIR"/[13].data
    cluster_start
    node_stop 3
    wait_for 30 ctl_on 1 put new 1
    node_stop 2
    rm -r "$DIR/2.data"
    mv "$DIR/earlier" "$DIR/2.data"
    node_start 2
    wait_for 30 grep -q 'different \(cluster \)\?history' "$DIR/2.log"
    node_start 3
    wait_for 30 ctl_on 3 put later 1 --command-timeout=2s
    run ! grep 'its own cluster has no data' "$DIR/3.log"
}
