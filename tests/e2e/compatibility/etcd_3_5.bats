#!/usr/bin/env bats
# Clusters of etcd 3.5 in which some members run cofre.
# bats file_tags=safety
load ../helper
load ../members
load ../users

setup() {
    OLD=$("$ROOT/tests/lib/peers.sh" etcd-3.5)
    [ -n "$OLD" ] || skip "no etcd 3.5 here"
}

teardown() {
    show_logs
    cluster_stop
}

# Stops a member, and starts it with this program.
restart_as() { # PROGRAM MEMBER [FLAG...]
    node_stop "$2"
    echo "$1" >"$DIR/$2.as"
    run_member "${@:2}"
    wait_for 30 node_healthy "$2"
}

make_leader() { # MEMBER
    is_leader "$1" || { ctl_on "$(leader)" move-leader "$(id_of "$1")" && is_leader "$1"; }
}

hash_of() { # MEMBER REVISION [FLAG...]
    ctl_on "$1" endpoint hashkv --rev "$2" -w json "${@:3}" | jq -e '.[0].HashKV.hash'
}

has_same_hash() { # MEMBER OTHER [FLAG...]
    local revision expected
    revision=$(ctl_on "$2" get x -w json "${@:3}" | jq .header.revision) &&
        expected=$(hash_of "$2" "$revision" "${@:3}") &&
        is "$expected" "$(hash_of "$1" "$revision" "${@:3}")"
}

has_same_members() { # MEMBER OTHER
    is "$(ctl_on "$2" member list)" "$(ctl_on "$1" member list)"
}

@test "a migrated member returns to etcd 3.5 by a snapshot from a cofre leader" {
    local i
    PROGRAM=$OLD start_cluster 3
    restart_as "$COFRE" 1 --snapshot-catchup-entries 10
    restart_as "$COFRE" 2
    wait_for 30 make_leader 1
    for i in {1..50}; do ctl_on 1 put "key$i" "value $i" >/dev/null; done

    wait_for 30 ctl_on 2 member ok-to-stop
    all_connected
    member_drop 2
    member_add 4 --learner
    echo "$OLD" >"$DIR/4.as"
    run_member 4 --initial-cluster-state existing
    wait_for 30 ctl member promote "$(id_of 4)"
    echo 4 >>"$DIR/set"
    wait_for 30 node_healthy 4
    has "$(<"$DIR/4.log")" "applied snapshot"
    wait_for 15 has_same_hash 4 1

    # etcd reads the snapshot again at each start, and takes the members from it.
    restart_as "$OLD" 4
    wait_for 15 has_same_members 4 1
    is 3.5.0 "$(curl -s "$(node_url 4)/version" | jq -r .etcdcluster)"
    wait_for 30 make_leader 4
    wait_for 15 ctl_on 4 put later 1

    restart_as "$COFRE" 4
    wait_for 15 has_same_members 4 3
    wait_for 15 has_same_hash 4 3
    is "value 50" "$(ctl_on 4 get key50 --print-value-only)"
}

# bats test_tags=access
@test "a cofre learner serves reads and its hash to those who may see them" {
    PROGRAM=$OLD start_cluster 1 --bcrypt-cost 4
    member_add 2 --learner
    ctl put app/color blue
    ctl put secret 1
    add_people
    run_member 2 --initial-cluster-state existing
    wait_for 30 has_same_hash 2 1 --user root:r00t-canary
    is blue "$(ctl_on 2 --user ann:ann-canary get app/color --consistency s --print-value-only)"
    refused "permission denied" ctl_on 2 --user ann:ann-canary get secret --consistency s
    refused "permission denied" ctl_on 2 --user ann:ann-canary endpoint hashkv
    refused "user name is empty" ctl_on 2 endpoint hashkv
    refused "not supported for learner" ctl_on 2 --user root:r00t-canary put app/color red

    as_root user passwd ann --interactive=false <<<changed
    refused "invalid user ID or password" ctl_on 2 --user ann:ann-canary get app/color --consistency s
}
