#!/usr/bin/env bats
# Clusters with members of both cofre and etcd.
load ../helper
load ../members
load ../witness
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup() {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
}

teardown() {
    local watcher
    writer_stop
    show_logs
    for watcher in "${DIR:-/nonexistent}"/*.watcher; do
        [ ! -f "$watcher" ] || signal_children TERM "$(<"$watcher")"
    done
    cluster_stop
}

hash_of() { # member revision: the hash alone
    ctl_on "$1" endpoint hashkv --rev="$2" -w json | jq .[0].HashKV.hash
}

hashes_agree() { # at the newest revision, and at one further back
    local i at back first
    at=$(ctl get x -w json | jq .header.revision)
    back=$((at - 20))
    for i in $(members); do
        wait_for 15 hash_of "$i" "$at"
        first=${first:-$(hash_of "$i" "$at") $(hash_of "$i" "$back")}
        is "$first" "$(hash_of "$i" "$at") $(hash_of "$i" "$back")"
    done
    [[ $first =~ ^[0-9]+\ [0-9]+$ ]]
}

fill() { # prefix
    local part list
    seq 400 | awk -v prefix="$1" '{ printf "put %s%d %0200d\n", prefix, $1, $1 }' |
        split -l 100 - "$DIR/part."
    for part in "$DIR"/part.*; do
        { echo && cat "$part" && printf '\n\n'; } | ctl txn >/dev/null
    done
    list=$(endpoints)
    seq 110 | xargs -n 1 "$COFRECTL" --endpoints="$list" put "${1}one" >/dev/null
    ctl del "${1}1" --prefix >/dev/null
}

versions_agree() {
    local i
    for i in $(members); do
        is '"3.7.0"' "$(curl -s "$(node_url "$i")/version" | jq .etcdcluster)"
    done
}

leads() { # member: it is handed the leadership, and serves
    local lead id
    id=$(id_of "$1")
    lead=$(leader)
    [ "$lead" = "$1" ] || ctl_on "$lead" move-leader "$id"
    wait_for 10 is_leader "$1"
    for i in $(members); do
        ctl_on "$i" put "/led/$1" "by $1 through $i"
        is "by $1 through $i" "$(ctl_on "$i" get "/led/$1" --print-value-only)"
    done
}

leases_work() { # granted, kept and looked at through every member
    local i id
    for i in $(members); do
        id=$(ctl_on "$i" lease grant 300 | awk '{ print $2 }')
        ctl_on "$i" put --lease="$id" "/leased/$i" here
        for j in $(members); do
            has "$(ctl_on "$j" lease timetolive "$id" --keys)" "/leased/$i"
            has "$(ctl_on "$j" lease keep-alive --once "$id")" "TTL(300)"
        done
        ctl_on "$i" lease revoke "$id"
        is "" "$(ctl_on "$i" get "/leased/$i")"
        for j in $(members); do
            has "$(ctl_on "$j" lease timetolive "$id")" "already expired"
        done
    done
}

mixed_cluster_grows() { # FLAG...: of every member
    PROGRAM=$ETCD start_cluster 1 "$@"
    fill /a/
    member_add 2 --learner
    learns_and_votes 2
    has "$(cat "$DIR/2.log")" "applied snapshot"
    fill /b/
    versions_agree
    hashes_agree
    all_connected
    member_add 3
    echo "$ETCD" >"$DIR/3.as"
    member_join 3
    leads 2
    leases_work
    leads 1
    leases_work
    ctl compaction "$(($(ctl get x -w json | jq .header.revision) - 50))"
    ctl put /after/compaction 1
    hashes_agree
    # Each member restarts with its data.
    for i in $(members); do
        node_kill "$i"
        run_member "$i"
        wait_for 20 node_healthy "$i"
    done
    hashes_agree
}

# bats test_tags=safety
@test "a cofre joins an etcd as learner, catches up, votes and leads" {
    mixed_cluster_grows
}

# bats test_tags=access
@test "over TLS, too, each with a certificate that the others check" {
    (
        cd "$BATS_TEST_TMPDIR" || exit
        new_ca ca
        new_cert member ca serverAuth,clientAuth IP:127.0.0.1
    )
    export PEER_SCHEME=https
    mixed_cluster_grows --peer-cert-file "$BATS_TEST_TMPDIR/member.pem" \
        --peer-key-file "$BATS_TEST_TMPDIR/member.key" \
        --peer-trusted-ca-file "$BATS_TEST_TMPDIR/ca.pem" \
        --peer-client-cert-auth --peer-cert-allowed-cn member
}

# The fourth member is the cofre. The etcds keep few entries, so they send it a
# snapshot.
three_etcds_and_a_cofre() {
    PROGRAM=$ETCD start_cluster 3 --snapshot-count 10 \
        --snapshot-catchup-entries 10
    fill /a/
    all_connected
    member_add 4 --learner
    learns_and_votes 4
}

# After a restart an etcd has its member list in any order until the next
# change, also in its snapshots.
# bats test_tags=safety
@test "a cofre receives a snapshot from restarted etcds" {
    three_etcds_and_a_cofre
    for i in 1 2 3; do
        node_kill "$i"
        run_member "$i"
        wait_for 20 node_healthy "$i"
    done
    leads 1
    node_kill 4
    fill /b/
    : >"$DIR/4.log"
    run_member 4
    wait_for 20 node_healthy 4
    wait_for 20 ctl_on 4 get /b/one
    has "$(cat "$DIR/4.log")" "applied snapshot"
    hashes_agree
}

is_mended() { # member
    grep -q '"the store has been repaired' "$DIR/$1.log"
}

# Etcds do not support the request for a snapshot.
# bats test_tags=safety
@test "a cofre among etcds replaces its damaged store" {
    three_etcds_and_a_cofre
    ctl_on 4 endpoint hashkv # flushes the store
    wait_for 15 test -s "$DIR/4.data/member/members" # the file has the other members
    node_kill 4
    truncate -s 20000 "$DIR/4.data/member/store.mdb"
    run_member 4
    wait_for 60 is_mended 4
    wait_for 20 node_healthy 4
    has "$(cat "$DIR/4.log")" "requesting a leadership transfer"
    hashes_agree
    leads 4
}

# bats test_tags=safety
@test "a name that only etcd could store is not proposed" {
    local name
    printf -v name '%0512d' 0
    start_cluster 1
    member_add 2 --learner
    echo "$ETCD" >"$DIR/2.as"
    learns_and_votes 2
    run ! ctl_on 1 role add "$name"
    run ! ctl_on 1 user add "$name:password"
    is "" "$(ctl_on 2 role list && ctl_on 2 user list)"
    has "$output" "cannot be longer than 511 bytes"
    ctl_on 1 role add "${name:1}"
}

@test "an etcd member joins a pair with a witness by a snapshot" {
    start_cluster 2 --snapshot-catchup-entries 10 --witness "$BATS_TEST_TMPDIR/share"
    wait_for 60 has_witness 1
    fill /a/
    member_add 3 --learner
    echo "$ETCD" >"$DIR/3.as"
    printf '%s\n' --snapshot-catchup-entries=10 --snapshot-count=10 >"$DIR/flags"
    learns_and_votes 3
    has "$(cat "$DIR/3.log")" "applied snapshot"
    hashes_agree
    # The etcd member's store still has the row of the removed witness.
    leads 3
    fill /b/
    all_connected
    member_add 4 --learner
    learns_and_votes 4
    has "$(cat "$DIR/4.log")" "applied snapshot"
    hashes_agree
    run ! grep 'switched to witness' "$DIR/4.log"
}

# bats test_tags=safety
@test "an etcd joins a cofre as learner, catches up, votes and leads" {
    start_cluster 1 --snapshot-catchup-entries 10
    fill /a/
    member_add 2 --learner
    echo "$ETCD" >"$DIR/2.as"
    learns_and_votes 2
    has "$(cat "$DIR/2.log")" "applied snapshot"
    fill /b/
    versions_agree
    hashes_agree
    all_connected
    member_add 3
    member_join 3
    leads 2
    leases_work
    leads 3
    leases_work
    ctl compaction "$(($(ctl get x -w json | jq .header.revision) - 50))"
    ctl put /after/compaction 1
    hashes_agree
    for i in $(members); do
        node_kill "$i"
        run_member "$i"
        wait_for 20 node_healthy "$i"
    done
    hashes_agree
}

# Watches all keys of the writer on member I, from the first revision on.
watch_start() { # member name
    "$COFRECTL" --endpoints="127.0.0.1:$(<"$DIR/$1.client")" watch /w/ \
        --prefix --rev=1 >"$DIR/$2.watch" 2>/dev/null 3>&- </dev/null &
    echo $! >"$DIR/$2.watcher"
}

watch_stop() { # name
    end_children TERM "$(<"$DIR/$1.watcher")"
}

watched_all() { # name: three lines an event
    [ "$(wc -l <"$DIR/$1.watch")" -ge $((3 * $(wc -l <"$DIR/acked"))) ]
}

# The events of each watch must be a prefix of all events: none lost, duplicated
# or reordered.
watches_agree() { # member name...
    local member=$1 name
    shift
    watch_start "$member" whole
    wait_for 10 watched_all whole
    watch_stop whole
    for name in "$@"; do
        [ "$(wc -l <"$DIR/$name.watch")" -gt 30 ]
        cmp -n "$(stat -c %s "$DIR/$name.watch")" \
            "$DIR/$name.watch" "$DIR/whole.watch"
    done
}

# Replaces one member after the other by one of the other program.
move_to() { # program numbers...
    local program=$1 i old
    shift
    for i in "$@"; do
        old=$(members | head -n 1)
        member_add "$i" --learner
        echo "$program" >"$DIR/$i.as"
        learns_and_votes "$i"
        writes_go_on
        # One member is killed in each phase.
        node_kill "$i"
        run_member "$i"
        wait_for 20 node_healthy "$i"
        watch_start "$i" "$i"
        all_connected
        member_drop "$old"
        writes_go_on
        all_connected
    done
}

# bats test_tags=safety
@test "3 etcd -> 3 cofre -> 3 etcd under writes, a watch and a lease" {
    local lease i
    PROGRAM=$ETCD start_cluster 3
    fill /a/
    lease=$(ctl lease grant 600 | awk '{ print $2 }')
    ctl put --lease="$lease" /leased here
    writer_start
    writes_go_on
    move_to "$COFRE" 4 5 6
    hashes_agree
    has "$(ctl lease timetolive "$lease" --keys)" "/leased"
    move_to "$ETCD" 7 8 9
    writer_stop
    nothing_lost
    for i in 7 8 9; do wait_for 10 watched_all "$i"; done
    for i in $(seq 4 9); do watch_stop "$i"; done
    watches_agree 9 4 5 6 7 8 9
    hashes_agree
    has "$(ctl lease timetolive "$lease" --keys)" "/leased"
    is here "$(ctl get /leased --print-value-only)"
}

# A member of etcd 3.4 ends when it applies the first entry of a cofre.
@test "a cofre refuses to join members of etcd 3.4, which go on" {
    local i old
    old=$("$ROOT/tests/lib/peers.sh" etcd34)
    [ -n "$old" ] || skip "no etcd 3.4"
    PROGRAM=$old start_cluster 3
    member_add 4
    run_member 4 --initial-cluster-state existing
    wait_for 20 node_dead 4
    has "$(cat "$DIR/4.log")" "this cluster has members running etcd older than 3.5"
    for i in 1 2 3; do
        ctl_on "$i" put "/after/$i" here
        is here "$(ctl_on "$i" get "/after/$i" --print-value-only)"
    done
}

@test "cofre and etcd accept each other's tokens" {
    local issuer
    PROGRAM=$ETCD start_cluster 1 --bcrypt-cost 4
    member_add 2 --learner
    learns_and_votes 2
    ctl_on 1 user add root:pw
    ctl_on 1 auth enable
    is_accepted() { # ISSUER
        local token i
        wait_for 20 curl -sf "$(node_url "$1")/health"
        token=$(curl -sf "$(node_url "$1")/v3/auth/authenticate" -d '{"name":"root","password":"pw"}' | jq -r .token)
        for i in 1 2; do
            # etcd may reject a token until it has applied the login.
            wait_for 5 curl -sf -H "Authorization: $token" "$(node_url "$i")/v3/kv/range" -d '{"key":"eA=="}' || return 1
        done
    }
    for issuer in 1 2; do is_accepted "$issuer"; done
    # The first login after a restart comes before the periodic survey of the members.
    node_stop 2
    run_member 2
    is_accepted 2
}
