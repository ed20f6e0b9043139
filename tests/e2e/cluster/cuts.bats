#!/usr/bin/env bats
# Network failures in one direction only. Each member runs in a network namespace on a common
# bridge, and nftables drops its outgoing packets.
load ../helper
load ../hosts

NET=10.97.45

setup() {
    DIR=$(mktemp -d "$BATS_TEST_TMPDIR/cuts.XXXXXX")
    export DIR
    TAG=cuts-${DIR##*.}
    need_namespaces
    local i
    hub_start
    for i in 1 2 3; do host_start "$i"; done
    for i in 1 2 3; do member_start "$i"; done
    for i in 1 2 3; do wait_for 15 healthy "$i"; done
}

teardown() {
    signal_children TERM "${WRITER:-}"
    show_logs
    cluster_stop
    hosts_stop
}

# Does not use in_ns, because the recorded process id must be that of the node.
member_start() {
    ip netns exec "$TAG-$1" "$COFRE" --name "m$1" --data-dir "$DIR/$1.data" \
        --listen-client-urls "http://$NET.$1:2379" \
        --advertise-client-urls "http://$NET.$1:2379" \
        --listen-peer-urls "http://$NET.$1:2380" \
        --initial-advertise-peer-urls "http://$NET.$1:2380" \
        --initial-cluster "m1=http://$NET.1:2380,m2=http://$NET.2:2380,m3=http://$NET.3:2380" \
        --initial-cluster-token "$TAG" >>"$DIR/$1.log" 2>&1 3>&- </dev/null &
    echo $! >"$DIR/$1.pid"
}

leader_by() { # member: whom it takes for the leader
    local i
    for i in 1 2 3; do
        if [ "$(ask "$i" --command-timeout=2s endpoint status -w json |
            jq -r '.[0].Status.header.member_id')" = "$(ask "$1" \
            --command-timeout=2s endpoint status -w json |
            jq -r '.[0].Status.leader')" ]; then
            echo "$i"
            return
        fi
    done
    return 1
}

other_leads() { # member old-leader
    local now
    now=$(leader_by "$1") && [ "$now" != "$2" ]
}

# writer_start MEMBER...: writes numbered keys through these members until it is stopped, and
# records the acknowledged ones.
writer_start() {
    local list
    list=$(printf ",$NET.%s:2379" "$@")
    : >"$DIR/acked"
    (
        n=0
        while [ ! -e "$DIR/stop" ]; do
            n=$((n + 1))
            ! ip netns exec "$TAG-hub" "$COFRECTL" --command-timeout=3s \
                --endpoints="${list#,}" \
                put "/w/$n" "$n" >/dev/null 2>&1 || echo "$n" >>"$DIR/acked"
        done
    ) 3>&- &
    WRITER=$!
}

acked_more() { # than
    [ "$(wc -l <"$DIR/acked")" -gt "$1" ]
}

writes_go_on() {
    wait_for 20 acked_more "$(($(wc -l <"$DIR/acked") + 20))"
}

# Checks that each member has every acknowledged write, and that all members have the same
# hash.
nothing_lost() {
    local i
    : >"$DIR/stop"
    wait "$WRITER" || true
    WRITER=
    for i in 1 2 3; do
        wait_for 20 holds_acked "$i"
    done
    wait_for 20 hashes_agree 1 2 3
}

holds_acked() {
    ask "$1" get /w/ --prefix --print-value-only | grep . | sort >"$DIR/$1.has"
    [ -z "$(sort "$DIR/acked" | comm -23 - "$DIR/$1.has")" ]
}

@test "a leader that is heard but hears nobody is replaced" {
    local lead other
    lead=$(leader_by 1)
    other=$((lead % 3 + 1))
    # A client of the disconnected member would wait as long as this member.
    writer_start "$other" $((other % 3 + 1))
    writes_go_on
    # The member receives nothing, but can send.
    cut_way "$other" "$lead"
    cut_way $((other % 3 + 1)) "$lead"
    wait_for 20 other_leads "$other" "$lead"
    writes_go_on
    heal 1 2 3
    wait_for 20 healthy "$lead"
    writes_go_on
    nothing_lost
}

@test "a leader that hears but is not heard is replaced" {
    local lead other
    lead=$(leader_by 1)
    other=$((lead % 3 + 1))
    # A client of the disconnected member would wait as long as this member.
    writer_start "$other" $((other % 3 + 1))
    writes_go_on
    cut_way "$lead" "$other"
    cut_way "$lead" $((other % 3 + 1))
    wait_for 20 other_leads "$other" "$lead"
    writes_go_on
    # Without a majority the member answers no linearizable reads.
    run ask "$lead" --command-timeout=1s get /w/1
    [ "$status" != 0 ]
    heal 1 2 3
    wait_for 20 healthy "$lead"
    writes_go_on
    nothing_lost
}

@test "a follower that is not heard disturbs nobody" {
    local lead member term
    lead=$(leader_by 1)
    member=$((lead % 3 + 1))
    writer_start "$lead" $((member % 3 + 1))
    writes_go_on
    term=$(ask "$lead" endpoint status -w json | jq '.[0].Status.raftTerm')
    cut_way "$member" "$lead"
    cut_way "$member" $((member % 3 + 1))
    writes_go_on
    writes_go_on
    heal 1 2 3
    wait_for 20 healthy "$member"
    is "$term" "$(ask "$lead" endpoint status -w json |
        jq '.[0].Status.raftTerm')"
    nothing_lost
}

@test "two followers that cannot reach each other, and a leader for both" {
    local lead a b
    lead=$(leader_by 1)
    a=$((lead % 3 + 1))
    b=$((a % 3 + 1))
    writer_start 1 2 3
    cut_way "$a" "$b"
    cut_way "$b" "$a"
    writes_go_on
    # The leader ends. A candidate needs the vote of the other member, and both can
    # communicate only after the network was restored.
    node_kill "$lead"
    run ask "$a" --command-timeout=2s put /alone 1
    [ "$status" != 0 ]
    heal 1 2 3
    wait_for 20 healthy "$a"
    writes_go_on
    member_start "$lead"
    wait_for 20 healthy "$lead"
    nothing_lost
}

# Renews the leases in $DIR/leases through a member, and records the successful ones in
# $DIR/kept.
renew_all() { # member
    local id
    while read -r id; do
        ! ask "$1" --command-timeout=1s lease keep-alive --once "$id" \
            2>/dev/null | grep -q 'keepalived with TTL(10)' ||
            echo "$id" >>"$DIR/kept"
    done <"$DIR/leases"
}

# A lease that expires at the old leader while this one loses its leadership must not be
# revoked by the next leader, which has renewed it.
# bats test_tags=safety
@test "a lease that is kept at the next leader is not ended by the last" {
    local lead other id timer
    lead=$(leader_by 1)
    other=$((lead % 3 + 1))
    for _ in $(seq 20); do
        ask "$lead" lease grant 10 | cut -d' ' -f2 >>"$DIR/leases"
    done
    # They expire one after the other, from one second after the disconnection on, however long
    # the renewals take.
    sleep 9 &
    timer=$!
    while read -r id; do
        ask "$lead" lease keep-alive --once "$id" >/dev/null
        sleep 0.06
    done <"$DIR/leases"
    wait "$timer"
    for i in 1 2 3; do
        [ "$i" = "$lead" ] || { cut_way "$i" "$lead" && cut_way "$lead" "$i"; }
    done
    wait_for 20 other_leads "$other" "$lead"
    for _ in 1 2 3 4 5; do renew_all "$other"; done
    heal 1 2 3
    wait_for 20 healthy "$lead"
    for _ in 1 2 3; do renew_all "$other"; done
    ask "$other" lease list | tail -n +2 | sort >"$DIR/there"
    [ "$(sort -u "$DIR/kept" | wc -l)" -ge 10 ]
    [ -z "$(sort -u "$DIR/kept" | comm -23 - "$DIR/there")" ]
}
