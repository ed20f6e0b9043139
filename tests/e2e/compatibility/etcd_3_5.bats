#!/usr/bin/env bats
# Clusters of etcd 3.5 in which some members run cofre.
# bats file_tags=safety
load ../helper
load ../members
load ../users

setup() {
    OLD=$("$ROOT/tests/lib/peers.sh" etcd-3.5.9)
    [ -n "$OLD" ] || skip "no etcd 3.5.9 here"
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

promote_when_started() { # MEMBER
    run_member "$1" --initial-cluster-state existing
    wait_for 30 ctl member promote "$(id_of "$1")"
    echo "$1" >>"$DIR/set"
    wait_for 30 node_healthy "$1"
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
    promote_when_started 4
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
@test "a cofre learner can be compared with the voters, but only by root" {
    local token
    PROGRAM=$OLD start_cluster 1 --bcrypt-cost 4
    member_add 2 --learner
    ctl put app/color blue
    run_member 2 --initial-cluster-state existing
    wait_for 30 has_same_hash 2 1
    is blue "$(ctl_on 2 get app/color --consistency s --print-value-only)"

    add_people
    hash_with() { # NAME PASSWORD
        token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" -d "{\"name\":\"$1\",\"password\":\"$2\"}" | jq -r .token)
        curl -s -H "Authorization: $token" "$(node_url 2)/v3/maintenance/hashkv" -d '{}'
    }
    wait_for 30 has_lines 1 'permission denied' hash_with ann ann-canary
    wait_for 30 has_lines 1 '"hash":' hash_with root r00t-canary
    refused "user name is empty" ctl_on 2 endpoint hashkv
}

# The backend of this etcd keeps each member as it was added, so only its v2 store has the promotion.
@test "a snapshot from etcd 3.5 does not turn voters into learners" {
    local i
    PROGRAM=$OLD start_cluster 1 --snapshot-count 10
    echo "$OLD" >"$DIR/2.as"
    for i in 2 3; do
        all_connected
        for _ in {1..12}; do ctl_on 1 put key value >/dev/null; done
        member_add "$i" --learner
        promote_when_started "$i"
    done
    has "$(<"$DIR/3.log")" "applied snapshot"
    restart_as "$COFRE" 3
    wait_for 15 has_same_members 3 1
    has_lines 3 ', started, .*false$' ctl_on 3 member list
}
