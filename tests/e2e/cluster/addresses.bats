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
    list_hosts 1 2 3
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

# bats test_tags=safety
@test "a member at the address of a missing one gets the requests of the others there" {
    local i id lease
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    id=$(id_of 2)
    ctl put a 1
    kill_all
    mv "$DIR/3.peer" "$DIR/2.peer"
    free_port >"$DIR/3.peer"
    list_hosts 1 2 3
    for i in 1 2; do node_start "$i"; done
    wait_for 60 ctl_on 1 put b 1
    wait_for 60 reports 1 '3 voters, 2 healthy'
    # A follower forwards the renewal of a lease to the leader.
    wait_for 30 ctl move-leader "$id"
    lease=$(ctl_on 1 lease grant 600 | cut -d' ' -f2)
    ctl_on 1 lease keep-alive --once "$lease"
}

add_third() {
    free_port >"$DIR/3.client"
    free_port >"$DIR/3.peer"
    wait_for 30 ctl_on 1 member add m3 --learner --peer-urls "$(peer_url 3)"
}

start_third() {
    node_start 3 --initial-cluster-state existing --initial-cluster "$(<"$DIR/initial"),m3=$(peer_url 3)"
}

@test "a member that has not joined yet learns of its removal from hosts that have moved" {
    local i id
    cluster_init 2 --initial-cluster-state auto
    use_slow_disks
    cluster_start
    add_third
    id=$(ctl_on 1 member list | grep unstarted | cut -d, -f1)
    # The leader sends its log to the learner, but cannot commit the learner's name.
    wait_for 30 ctl move-leader "$(id_of 1)"
    echo 600000 >"$DIR/2.delay"
    start_third
    wait_for 30 grep -q "learners=($id)" "$DIR/3.log"
    for i in 1 2 3; do node_kill "$i"; done
    rm "$DIR/2.delay"
    for i in 1 2; do free_port >"$DIR/$i.peer"; done
    list_hosts 1 2 3
    for i in 1 2; do node_start "$i"; done
    wait_for 60 ctl_on 1 member remove "$id"
    node_start 3
    wait_for 20 node_dead 3
    is removed "$(phase_of 3)"
}

# bats test_tags=safety
@test "a host whose first start has left only an empty log joins with another list of hosts" {
    local i
    cluster_init 2 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    add_third
    node_kill 2
    # A leader would send its log to the learner.
    is_leaderless() { has "$(curl -s "$(node_url 1)/metrics")" 'etcd_server_has_leader 0'; }
    wait_for 30 is_leaderless
    start_third
    wait_for 30 grep -q 'starting local member' "$DIR/3.log"
    node_kill 3
    rm "$DIR/3.data/member/store.mdb"
    list_hosts 1 2 3
    for i in 2 3; do node_start "$i"; done
    wait_for 60 has_value 3 a 1
    grep -q 'starting over' "$DIR/3.log"
}

rejects_plaintext() { # member
    ! curl -sf -m 5 "http://127.0.0.1:$(<"$DIR/$1.peer")/version"
}

# bats test_tags=access
@test "all hosts get new addresses and TLS in one restart" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    kill_all
    for i in 1 2 3; do free_port >"$DIR/$i.peer"; done
    peer_url() { echo "https://127.0.0.1:$(<"$DIR/$1.peer")"; }
    list_hosts 1 2 3
    for i in 1 2 3; do node_start "$i" --peer-auto-tls; done
    wait_for 60 is_listed_as_started
    wait_for 30 rejects_plaintext 1
}

@test "a member returns at a new address, and the leader was added in its absence" {
    local id
    cluster_init 5 --initial-cluster-state auto
    cluster_start
    node_kill 5
    wait_for 30 ctl_on 2 put a 1
    id=$(id_of 1)
    node_kill 1
    rm -r "$DIR/1.data"
    node_start 1
    is_replaced() { [ "$(id_of 1)" != "$id" ] && ctl --command-timeout=2s move-leader "$(id_of 1)"; }
    wait_for 90 is_replaced
    free_port >"$DIR/5.peer"
    list_hosts 1 2 3 4 5
    node_start 5
    wait_for 60 has_value 5 a 1
    wait_for 60 is_listed_as_started
}

# Each member has two peer URLs, and listens only on the second.
start_on_second_url() { # member
    local port
    port=$(<"$DIR/$1.peer")
    node_start "$1" --listen-peer-urls "http://127.0.0.2:$port" \
        --initial-advertise-peer-urls "http://127.0.0.1:$port,http://127.0.0.2:$port"
}

start_all_on_second_urls() {
    local i
    cluster_init 3
    sed -Ei 's|(m[0-9])=http://127.0.0.1(:[0-9]+)|&,\1=http://127.0.0.2\2|g' "$DIR/initial"
    for i in 1 2 3; do start_on_second_url "$i"; done
    wait_for 60 ctl put a 1
    wait_for 30 has_value 3 a 1
}

@test "while only the second peer URLs work, the verdict is true" {
    start_all_on_second_urls
    wait_for 30 reports 1 '3 voters, 3 healthy: survives the failure of any one'
}

@test "while only the second peer URLs work, a member gets a store, and is replaced" {
    local i
    start_all_on_second_urls
    ctl_on 1 snapshot save "$DIR/snapshot"
    kill_all
    for i in 1 2 3; do
        rm -r "$DIR/$i.data"
        "$COFRECTL" snapshot restore "$DIR/snapshot" --name "m$i" --data-dir "$DIR/$i.data" \
            --initial-cluster "$(<"$DIR/initial")" \
            --initial-advertise-peer-urls "$(grep -o "m$i=[^,]*" "$DIR/initial" | cut -d= -f2 | paste -sd,)"
        start_on_second_url "$i"
    done
    wait_for 60 has_value 3 a 1
    node_stop 3
    rm "$DIR/3.data/member/store.mdb"
    start_on_second_url 3
    wait_for 40 grep -q 'the store has been repaired' "$DIR/3.log"
    wait_for 30 has_value 3 a 1
    node_stop 3
    printf '\xa5' | dd of="$(echo "$DIR"/3.data/member/wal/*.wal | cut -d' ' -f1)" bs=1 seek=17 conv=notrunc status=none
    start_on_second_url 3
    wait_for 60 grep -q 'this member has been replaced successfully' "$DIR/3.log"
}

# bats test_tags=safety
@test "while only the second peer URLs work, a member that has lost its data does not bootstrap again" {
    start_all_on_second_urls
    node_kill 3
    rm -r "$DIR/3.data"
    start_on_second_url 3
    wait_for 30 grep -q 'has already been bootstrapped' "$DIR/3.log"
}
