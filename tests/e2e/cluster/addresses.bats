#!/usr/bin/env bats
# Members that run at other addresses than the member list has.
load ../helper
load ../branches

teardown() {
    show_logs
    cluster_stop
}

is_listed_as_started() {
    is "$(for i in $(members); do echo "m$i, $(peer_url "$i")"; done)" \
        "$(ctl member list | cut -d' ' -f3,4 | sed 's/,$//' | sort)"
}

restart_with_new_list() {
    local i
    for i in $(members); do echo "m$i=$(peer_url "$i")"; done | paste -sd, >"$DIR/initial"
    cluster_start
    wait_for 60 is_listed_as_started
    has_value 2 a 1
}

@test "all hosts get new addresses at once, and then exchange them" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    kill_all
    for i in $(members); do free_port >"$DIR/$i.peer"; done
    restart_with_new_list
    kill_all
    mv "$DIR/1.peer" "$DIR/0.port"
    mv "$DIR/2.peer" "$DIR/1.peer"
    mv "$DIR/3.peer" "$DIR/2.peer"
    mv "$DIR/0.port" "$DIR/3.peer"
    restart_with_new_list
}

@test "a member at the address of a missing one is asked for its report there" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    kill_all
    mv "$DIR/3.peer" "$DIR/2.peer"
    free_port >"$DIR/3.peer"
    for i in $(members); do echo "m$i=$(peer_url "$i")"; done | paste -sd, >"$DIR/initial"
    for i in 1 2; do node_start "$i"; done
    wait_for 60 ctl_on 1 put b 1
    wait_for 60 reports 1 '3 voters, 2 healthy'
}
