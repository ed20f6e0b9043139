#!/usr/bin/env bats
# Membership changes: members are added, removed, and replaced after a loss of their data.
# Rejected changes have no effect.
load ../helper
load ../members

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

# bats test_tags=safety
@test "1 -> 3 -> 5 -> 3 -> 1 under writes: nothing acknowledged is lost" {
    local i
    start_cluster 1
    writer_start
    for i in 2 3 4 5; do
        member_add "$i"
        member_join "$i"
        writes_go_on
        all_connected
    done
    is 5 "$(ctl member list | grep -c started)"
    for i in 1 2 3 4; do
        member_drop "$i"
        writes_go_on
    done
    writer_stop
    nothing_lost
    is 1 "$(ctl member list | grep -c started)"
    # It reads the member list from its own disk.
    node_kill 5
    node_start 5
    wait_for 15 node_healthy 5
    nothing_lost
}

# bats test_tags=first,safety
@test "a member whose data was deleted is replaced" {
    start_cluster 3
    writer_start
    writes_go_on
    node_kill 2
    rm -rf "$DIR/2.data"
    # A member without its data must not return with its old id, because it may have
    # voted.
    node_start 2
    wait_for 10 node_dead 2
    has "$(cat "$DIR/2.log")" "already been bootstrapped"
    node_start 2 --initial-cluster-state existing
    wait_for 15 node_dead 2
    has "$(tail -n 3 "$DIR/2.log")" "has already been bootstrapped"
    ctl member remove "$(id_of 2)"
    sed -i "/^2\$/d" "$DIR/set"
    rm -rf "$DIR/2.data"
    all_connected
    member_add 2
    member_join 2
    writes_go_on
    writer_stop
    nothing_lost
    members_agree
}

@test "a learner serves a subset of calls and can be promoted on any member" {
    local id follower
    start_cluster 3
    for n in $(seq 1 300); do echo "put /k$n $n"; done | split -l 100 - "$DIR/p."
    for part in "$DIR"/p.*; do
        { echo && cat "$part" && printf '\n\n'; } | ctl txn >/dev/null
    done
    member_add 4 --learner
    id=$(id_of 4)
    follower=$(($(leader) % 3 + 1))
    # The learner is not started, so it is not in sync.
    run -1 ctl_on "$follower" member promote "$id"
    has "$output" "can only promote a learner member which is in sync with leader"
    run -1 ctl member add m5 --peer-urls=http://127.0.0.1:1 --learner
    has "$output" "too many learner members in cluster"
    node_start 4 --initial-cluster-state existing
    wait_for 20 same_contents 4 1
    run ctl_on 4 put x y
    has "$output" "rpc not supported for learner"
    is true "$(ctl_on 4 endpoint status -w json | jq '.[0].Status.isLearner')"
    wait_for 10 ctl_on "$follower" member promote "$id"
    echo 4 >>"$DIR/set"
    wait_for 15 node_healthy 4
    is 4 "$(ctl member list | grep -c 'started.*false')"
    run -1 ctl_on "$follower" member promote "$id"
    has "$output" "can only promote a learner member"
    run -1 ctl_on "$follower" member promote 1234
    has "$output" "member not found"
    # The new member votes and can lead.
    ctl_on "$(leader)" move-leader "$id"
    wait_for 5 is_leader 4
}

# bats test_tags=safety
@test "rejected changes leave the member list unchanged" {
    local before id1 id2
    start_cluster 3
    before=$(ctl member list)
    run -1 ctl member add x --peer-urls="$(peer_url 1)"
    has "$output" "Peer URLs already exists"
    run -1 ctl member remove 4711
    has "$output" "member not found"
    run -1 ctl member update 4711 --peer-urls=http://127.0.0.1:1
    has "$output" "member not found"
    id1=$(id_of 1)
    id2=$(id_of 2)
    run -1 ctl member update "$id1" --peer-urls="$(peer_url 2)"
    has "$output" "Peer URLs already exists"
    run -1 ctl member promote "$id1"
    has "$output" "can only promote a learner member"
    is "$before" "$(ctl member list)"
    # While one of three members is down, no member can be added, and neither of the two
    # running ones removed.
    node_kill 3
    wait_for 10 ctl --command-timeout=2s put a b
    run -1 ctl member add x --peer-urls=http://127.0.0.1:1
    has "$output" "unhealthy cluster"
    run -1 ctl member remove "$id2"
    has "$output" "unhealthy cluster"
    is "$before" "$(ctl member list)"
    # The member that is down can be removed, which leaves a cluster of two.
    ctl member remove "$(id_of 3)"
    # With a further member, too few would be started.
    ctl put c d
    member_add 4
    run -1 ctl member add x --peer-urls=http://127.0.0.1:1
    has "$output" "re-configuration failed due to not enough started members"
    # The member list is the same after a restart of all members.
    before=$(ctl member list)
    for i in 1 2; do node_kill "$i"; done
    for i in 1 2; do node_start "$i"; done
    echo "1
2" >"$DIR/set"
    wait_for 20 node_healthy 1
    is "$before" "$(ctl member list)"
}

# bats test_tags=safety
@test "a member restored from a snapshot sends a snapshot to the next one" {
    start_cluster 1 --snapshot-catchup-entries=10
    for n in $(seq 1 60); do ctl put "/k$n" "$n" >/dev/null; done
    member_add 2
    member_join 2
    has "$(cat "$DIR/2.log")" "applied snapshot"
    all_connected
    ctl_on "$(leader)" move-leader "$(id_of 2)"
    wait_for 5 is_leader 2
    member_add 3
    member_join 3
    has "$(cat "$DIR/3.log")" "applied snapshot"
    members_agree
    # Also at a restarted member, whose log does not have the first entries.
    node_kill 2
    node_kill 3
    node_kill 1
    for n in 1 2 3; do run_member "$n"; done
    for n in 1 2 3; do wait_for 15 node_healthy "$n"; done
    all_connected
    member_add 4
    member_join 4
    members_agree
}

# bats test_tags=safety
@test "the leader itself is removed; a removed member does not come back" {
    local lead
    start_cluster 3
    writer_start
    writes_go_on
    lead=$(leader)
    member_drop "$lead"
    writes_go_on
    writer_stop
    nothing_lost
    is 2 "$(ctl member list | grep -c started)"
    # After its next start the removed member learns of its removal, and ends without an
    # error.
    : >"$DIR/$lead.log"
    node_start "$lead"
    wait_for 10 node_dead "$lead"
    has "$(cat "$DIR/$lead.log")" \
        "the member has been permanently removed from the cluster"
    run -1 ctl member remove 4711
}

# bats test_tags=safety
@test "concurrent member changes are serialized" {
    local n m port=1000
    start_cluster 3 --max-learners=20
    # Raft accepts one change at a time. Changes that arrive too early wait.
    for n in 1 2 3 4; do
        for m in 1 2 3; do
            ctl_on "$m" member add "l$n$m" --learner \
                --peer-urls="http://127.0.0.1:$((n * 10 + m))" \
                >"$DIR/add.$n$m" 2>&1 3>&- &
            echo $! >>"$DIR/adders"
        done
    done
    while read -r n; do wait "$n"; done <"$DIR/adders"
    is 15 "$(ctl member list | grep -c .)"
    is 12 "$(ctl member list | grep -c unstarted)"
    : >"$DIR/updaters"
    for n in $(ctl member list | awk -F', ' '/unstarted/ {print $1}'); do
        m=$((m % 3 + 1)) port=$((port + 1))
        ctl_on "$m" member update "$n" --peer-urls="http://127.0.0.2:$port" \
            >"$DIR/update.$n" 2>&1 3>&- &
        echo $! >>"$DIR/updaters"
    done
    while read -r n; do wait "$n"; done <"$DIR/updaters"
    is 12 "$(ctl member list | grep -c 127.0.0.2)"
    for m in 1 2 3; do
        is 15 "$(ctl_on "$m" member list --consistency=s | grep -c .)"
    done
}

# Both clients print the same texts, at the leader and at a follower. Only the ids differ.
said_by() { # client member
    local id
    PORT=$(free_port)
    words "$1" "$2" member add new --learner \
        --peer-urls="http://127.0.0.1:$PORT"
    id=$(ctl member list | grep ":$PORT," | cut -d, -f1)
    words "$1" "$2" member add other --learner --peer-urls=http://127.0.0.1:1
    words "$1" "$2" member promote "$id"
    words "$1" "$2" member update "$id" \
        --peer-urls="http://127.0.0.1:$PORT,http://127.0.0.2:$PORT"
    words "$1" "$2" member update "$id" --peer-urls="$(peer_url 1)"
    words "$1" "$2" member remove "$id"
    words "$1" "$2" member remove "$id"
    words "$1" "$2" member remove xyz
    words "$1" "$2" member update "$id"
    words "$1" "$2" member add
    # Under its own name, cofrectl finds the leader through a follower.
    ln -sf "$1" "$DIR/etcdctl"
    words "$DIR/etcdctl" "$2" move-leader 4711
    words "$1" "$2" -w json member remove 4711
}

words() { # client member args...
    local client=$1 member=$2 status=0
    shift 2
    echo "\$ ${*//$PORT/PORT}" | sed -E 's/ *[0-9a-f]{14,16}/ ID/g'
    "$client" --endpoints="127.0.0.1:$(<"$DIR/$member.client")" "$@" \
        >"$DIR/words" 2>&1 3>&- || status=$?
    grep -v '^{"level"' "$DIR/words" |
        sed -E "s/ *[0-9a-f]{14,16}/ ID/g; s/$PORT/PORT/g
            s/(ETCD_INITIAL_CLUSTER=).*(new=[^,\"]*).*/\1\2/" || true
    echo "= $status"
}

@test "etcdctl and cofrectl print the same for member commands" {
    local member
    [ -n "$ETCDCTL37" ] || skip "no etcdctl 3.7"
    start_cluster 3
    for member in 1 2; do
        said_by "$COFRECTL" "$member" >"$DIR/ours"
        said_by "$ETCDCTL37" "$member" >"$DIR/theirs"
        diff "$DIR/theirs" "$DIR/ours"
        [ "$(wc -l <"$DIR/ours")" -gt 30 ]
    done
}

@test "peer URLs of a member change while it runs" {
    local id new
    start_cluster 3
    node_stop 3
    wait_for 10 ctl --command-timeout=2s put a b
    id=$(id_of 3)
    new=$(free_port)
    ctl member update "$id" --peer-urls="http://127.0.0.1:$new"
    echo "$new" >"$DIR/3.peer"
    node_start 3
    wait_for 15 node_healthy 3
    members_agree
    has "$(ctl member list)" "http://127.0.0.1:$new"
}

@test "a failed join reports the reason" {
    start_cluster 1
    free_port >"$DIR/2.client"
    free_port >"$DIR/2.peer"
    # There is no such member.
    echo "m1=$(peer_url 1),m2=$(peer_url 2)" >"$DIR/initial"
    node_start 2 --initial-cluster-state existing
    wait_for 15 node_dead 2
    has "$(cat "$DIR/2.log")" "member count is unequal"
    [ ! -e "$DIR/2.data/member/wal" ] || is "" "$(ls "$DIR/2.data/member/wal")"
    # The member was added with other URLs.
    ctl member add x --peer-urls=http://127.0.0.1:1
    node_start 2 --initial-cluster-state existing
    wait_for 15 node_dead 2
    has "$(cat "$DIR/2.log")" "PeerURLs: no match found for existing member"
    # None of the listed members answers.
    echo "m1=http://127.0.0.1:1,m2=$(peer_url 2)" >"$DIR/initial"
    node_start 2 --initial-cluster-state existing
    wait_for 15 node_dead 2
    has "$(cat "$DIR/2.log")" \
        "could not retrieve cluster information from the given URLs"
    has "$(cat "$DIR/2.log")" "cannot fetch cluster info from peer urls"
}

# bats test_tags=safety
@test "--force-new-cluster continues with one of three members and all its data" {
    start_cluster 3
    writer_start
    writes_go_on
    writer_stop
    rm "$DIR/stop"
    node_kill 2
    node_kill 3
    node_kill 1
    node_start 1 --force-new-cluster
    echo 1 >"$DIR/set"
    wait_for 15 node_healthy 1
    nothing_lost_here
    is 1 "$(ctl member list | grep -c started)"
    # Caches of clients may be ahead of this member, so clients must read everything again.
    revision=$(revision_of 1)
    [ "$revision" -gt 1000000000 ]
    run ctl watch /w/ --prefix --rev 2
    has "$output" compacted
    node_kill 1
    node_start 1
    wait_for 15 node_healthy 1
    is "$revision" "$(revision_of 1)"
    member_add 4
    member_join 4
    ctl put /after 1
    wait_for 15 same_revision 1 4
    # An etcd that joins could not raise the revision when it applies the old entries.
    has "$(cat "$DIR/4.log")" "received and saved database snapshot"
    members_agree
}

revision_of() { # member
    ctl_on "$1" get x --consistency=s -w json | jq .header.revision
}

same_revision() { # member member
    is "$(revision_of "$1")" "$(revision_of "$2")"
}

# After all members were killed, this one may lack committed entries, but at least two
# members had each of them, and this one has the newest log of the remaining two.
nothing_lost_here() {
    ctl get /w/ --prefix --print-value-only | sort -n >"$DIR/found"
    [ "$(wc -l <"$DIR/found")" -ge $(($(wc -l <"$DIR/acked") - 2)) ]
}

@test "--strict-reconfig-check=false and --max-learners" {
    start_cluster 1 --strict-reconfig-check=false --max-learners=2
    ctl member add a --peer-urls=http://127.0.0.1:1 --learner
    ctl member add b --peer-urls=http://127.0.0.1:2 --learner
    run -1 ctl member add c --peer-urls=http://127.0.0.1:3 --learner
    has "$output" "too many learner members in cluster"
    run -1 ctl member remove "$(id_of 1)"
    has "$output" "not enough started members"
    # --strict-reconfig-check=false allows an addition after which the quorum is lost.
    ctl member add d --peer-urls=http://127.0.0.1:4
    is 4 "$(ctl_on 1 member list --consistency=s | grep -c .)"
}

@test "members with different --max-learners have the same member list" {
    cluster_init 2 --strict-reconfig-check=false
    node_start 1 --max-learners=2
    node_start 2
    wait_for 30 ctl_on 1 put a 1
    ctl_on 1 member add a --peer-urls=http://127.0.0.1:1 --learner
    run -1 ctl_on 2 member add b --peer-urls=http://127.0.0.1:2 --learner
    has "$output" "too many learner members in cluster"
    ctl_on 1 member add c --peer-urls=http://127.0.0.1:3 --learner
    is "$(ctl_on 1 member list)" "$(ctl_on 2 member list)"
}

cluster_version_is() { # member version
    curl -sf "$(node_url "$1")/version" |
        grep -q "\"etcdcluster\":\"$2\""
}

@test "the cluster version is the lowest version of all members" {
    cluster_init 3
    node_start 1
    node_start 2
    wait_for 15 node_healthy 1
    # The third member has not started, so its version is unknown.
    wait_for 10 cluster_version_is 1 3.0.0
    node_start 3
    wait_for 15 cluster_version_is 1 3.7.0
    wait_for 15 cluster_version_is 3 3.7.0
    has "$(cat "$DIR"/*.log)" "updated cluster version"
}

# A member publishes its name by a proposal, which may be part of the snapshot that it
# receives.
@test "repeated joins during snapshots: the member's name does not block them" {

    start_cluster 3 --snapshot-count 100 --snapshot-catchup-entries 100 \
        --strict-reconfig-check=false
    for n in $(seq 1 300); do echo "put /k$n $n"; done | split -l 100 - "$DIR/p."
    for part in "$DIR"/p.*; do
        { echo && cat "$part" && printf '\n\n'; } | ctl txn >/dev/null
    done
    writer_start
    for _ in $(seq 1 10); do
        ctl_on 1 member remove "$(id_of 3)"
        wait_for 10 node_dead 3
        rm -rf "$DIR/3.data"
        wait_for 10 member_add 3
        node_start 3 --initial-cluster-state existing
        wait_for 20 node_healthy 3
        # More entries between two steps than the log keeps.
        for part in "$DIR"/p.*; do
            { echo && cat "$part" && printf '\n\n'; } | ctl_on 1 txn >/dev/null
        done
    done
    is "" "$(grep "failed to publish local member" "$DIR/3.log")"
    writer_stop
    nothing_lost
    members_agree
}

has_no_leader() { # member
    ctl_on "$1" endpoint status -w json | jq -e '.[0].Status.leader == null'
}

# Without a leader it receives no entries.
# bats test_tags=safety
@test "a member that has not caught up does not serve reads from its empty store" {
    start_cluster 3
    ctl put a b
    member_add 4
    node_kill 2
    node_kill 3
    node_start 4 --initial-cluster-state existing
    wait_for 10 curl -sf "$(node_url 4)/livez"
    wait_for 20 has_no_leader 4
    run ! ctl_on 4 --command-timeout=1s get a --consistency=s
    run ! ctl_on 4 --command-timeout=1s snapshot save "$DIR/snapshot"
    has "$output" "has not caught up"
    node_start 2
    node_start 3
    wait_for 20 ctl_on 4 --command-timeout=1s get a --consistency=s
    is b "$(ctl_on 4 get a --consistency=s --print-value-only)"
}

# The majority would otherwise be computed from the old configuration, with the removed
# member.
# bats test_tags=safety
@test "a removed member runs until its removal is durable on a majority" {
    local lead other
    start_cluster 3
    lead=$(leader)
    other=$((lead % 3 + 1))
    node_kill "$other"
    wait_for 10 ctl --command-timeout=2s put a b
    # The removal needs the vote of the third member, which is stopped immediately
    # afterwards.
    ctl_on "$lead" --command-timeout=2s member remove "$(id_of "$other")" || true
    node_start "$other"
    wait_for 20 node_dead "$other"
    has "$(cat "$DIR/$other.log")" \
        "the member has been permanently removed from the cluster"
    wait_for 10 ctl put a c
}
