#!/usr/bin/env bats
# Members that a forced recovery has left behind: they stop, and report the writes that it lacks.
# bats file_tags=safety
load ../helper
load ../branches

teardown() {
    show_logs
    cluster_stop
}

# Member 3 is stopped, and lacks the write `paid`.
write_without_third() { # [FLAG...]
    cluster_init 3 --initial-cluster-state auto "$@"
    cluster_start
    ctl put common 1
    wait_for 30 has_value 3 common 1
    node_stop 3
    wait_for 30 ctl_on 1 put paid 1
}

@test "members that two recoveries have left behind stop before they acknowledge a write" {
    local i
    write_without_third
    node_stop 1
    node_stop 2
    for i in 1 2; do
        node_start 3 --force-new-cluster
        wait_for 30 ctl_on 3 put "recovery$i" 1
        [ "$i" = 2 ] || node_stop 3
    done
    for i in 1 2; do : >"$DIR/$i.log" && node_start "$i"; done
    for i in 1 2; do wait_for 20 node_dead "$i"; done
    run ! grep -q 'elected leader' "$DIR/1.log" "$DIR/2.log"
    node_start 1
    wait_for 60 has_value 1 recovery2 1
    wait_for 30 grep -q 'contains writes that the cluster does not have.*"revisions 3 to' "$DIR/1.log"
}

@test "a member that a recovery has left behind reports a write that only its log has" {
    write_without_third
    node_kill 1
    node_kill 2
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    node_start 1
    wait_for 20 node_dead 1
    node_start 1
    wait_for 60 grep -q 'contains writes that the cluster does not have' "$DIR/1.log"
}

@test "members that a recovery has left behind stop, although the recovered host has moved" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put common 1
    wait_for 30 has_value 3 common 1
    kill_all
    free_port >"$DIR/3.peer"
    list_hosts 1 2 3
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    for i in 1 2; do node_start "$i"; done
    wait_for 30 eval 'node_dead 1 || node_dead 2'
    grep -q 'permanently removed' "$DIR/1.log" "$DIR/2.log"
}

@test "members that were left behind do not serve again while the recovered one is down" {
    local i
    cluster_init 3
    cluster_start
    ctl put common 1
    kill_all
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    for i in 1 2; do node_start "$i" && wait_for 20 node_dead "$i"; done
    node_stop 3
    for i in 1 2; do node_start "$i"; done
    for i in 1 2; do
        wait_for 20 node_dead "$i"
        grep -q 'which has continued without it' "$DIR/$i.log"
    done
    # The operator may still choose this data.
    node_start 1 --force-new-cluster
    wait_for 30 ctl_on 1 put chosen 1
    node_stop 1
    node_start 1
    wait_for 30 has_value 1 chosen 1
}

@test "a member that was added while the recovered one was down stops, too" {
    write_without_third --strict-reconfig-check=false
    free_port >"$DIR/4.client"
    free_port >"$DIR/4.peer"
    wait_for 30 ctl_on 1 member add m4 --learner --peer-urls "$(peer_url 4)"
    node_start 4 --initial-cluster-state existing --initial-cluster "$(<"$DIR/initial"),m4=$(peer_url 4)"
    wait_for 30 eval 'ctl_on 1 member list | grep ", m4,"'
    for i in 1 2 4; do node_kill "$i"; done
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    node_start 4
    wait_for 30 node_dead 4
    is removed "$(phase_of 4)"
}

@test "a recovered member that is reverted to before its recovery joins again" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put common 1
    copy_volume 3
    kill_all
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    for i in 1 2; do rm -r "$DIR/$i.data" && node_start "$i"; done
    wait_for 90 reports 3 '3 voters, 3 healthy'
    node_kill 3
    revert_volume 3
    node_start 3
    wait_for 20 node_dead 3
    node_start 3
    wait_for 60 has_value 3 recovery 1
}

@test "a member that is recovered at a new address corrects the list" {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    kill_all
    free_port >"$DIR/3.peer"
    list_hosts 1 2 3
    node_start 3 --force-new-cluster
    is_listed() { has "$(ctl_on 3 member list)" "$(peer_url 3)"; }
    wait_for 30 is_listed
}

@test "a recovered member reports those that it has left behind and that cannot find it" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put common 1
    kill_all
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    node_stop 3
    for i in 1 2; do node_start "$i"; done
    free_port >"$DIR/3.peer"
    list_hosts 1 2 3
    node_start 3
    wait_for 60 reports 3 separate_cluster
}

@test "a replaced member that is reverted to the time when it was alone is reported" {
    local i
    cluster_init 3 --initial-cluster-state auto
    list_hosts 1
    node_start 1
    wait_for 30 ctl_on 1 put common 1
    copy_volume 1
    list_hosts 1 2 3
    for i in 2 3; do node_start "$i"; done
    wait_for 90 reports 1 '3 voters, 3 healthy'
    node_kill 1
    rm -r "$DIR/1.data"
    node_start 1
    wait_for 90 has_value 1 common 1
    node_kill 1
    revert_volume 1
    list_hosts 1
    node_start 1
    wait_for 60 reports 2 separate_cluster
}
