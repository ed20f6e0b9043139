#!/usr/bin/env bats
# Clusters of etcd 3.5 in which some members run cofre.
# bats file_tags=safety
load ../helper
load ../members
load ../migration
load ../users

setup() {
    use_etcd 3.5.9
}

teardown() {
    show_logs
    cluster_stop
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
    learns_and_votes 4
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
    PROGRAM=$OLD start_cluster 1 --bcrypt-cost 4
    member_add 2 --learner
    ctl put app/color blue
    run_member 2 --initial-cluster-state existing
    wait_for 30 has_same_hash 2 1
    is blue "$(ctl_on 2 get app/color --consistency s --print-value-only)"

    add_people
    wait_for 30 ctl_on 2 --user root:r00t-canary endpoint hashkv
    is blue "$(ctl_on 2 --user ann:ann-canary get app/color --consistency s --print-value-only)"
    refused "permission denied" ctl_on 2 --user ann:ann-canary endpoint hashkv
    refused "user name is empty" ctl_on 2 endpoint hashkv

    # Without a leader, it sends the client to another member instead of holding the login.
    node_kill 1
    log_in() { curl -s -m 5 "$(node_url 2)/v3/auth/authenticate" -d '{"name":"ann","password":"ann-canary"}'; }
    wait_for 15 has_lines 1 'not supported for learner' log_in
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
        learns_and_votes "$i"
    done
    has "$(<"$DIR/3.log")" "applied snapshot"
    restart_as "$COFRE" 3
    wait_for 15 has_same_members 3 1
    has_lines 3 ', started, .*false$' ctl_on 3 member list
}
