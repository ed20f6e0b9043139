#!/usr/bin/env bats
# cofre-leave on a host whose node cannot carry out the request. Each host is a network namespace.
# bats file_tags=safety
load ../helper
load ../hosts
load ../kit

NET=10.97.71

setup_file() {
    kit_begin 3
}

teardown_file() {
    kit_end
}

setup() {
    local i
    for i in 1 2 3; do
        host_end "$i"
        heal "$i"
        rm -rf "${DIR:?}/$i" "$DIR/$i.log"
    done
    for i in 1 2 3; do start "$i" COFRE_HOSTS="$(all 3)" ETCD_DATA_DIR="$DIR/$i/data"; done
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    on 1 member ok-to-stop --wait 120
}

leave() { # NUMBER
    ETCD_DATA_DIR=$DIR/$1/data ETCDCTL_ENDPOINTS=$NET.$1:2379 on "$1" host leave
}

third_leaves() {
    wait_for 60 leave 3
    wait_for 30 voters "$NET.1" "$NET.2"
    in_ns 3 "$COFRECTL" host has-left "$DIR/3/data"
}

@test "a host whose peer traffic is blocked can leave" {
    in_ns 3 nft add rule ip cut out tcp dport 2380 drop
    in_ns 3 nft add rule ip cut out tcp sport 2380 drop
    third_leaves
}

@test "a host that cannot write the request, as on a full disk, can leave if a quorum remains" {
    mkdir "$DIR/3/data/request.new"
    host_end 2
    misses_one() { has "$(on 1 member ok-to-stop 2>&1)" "2 healthy"; }
    wait_for 30 misses_one
    run -1 leave 3
    has "$output" "request: Is a directory"
    has "$output" "the cluster rejected the removal"
    run -1 in_ns 3 "$COFRECTL" host has-left "$DIR/3/data"
    start 2 COFRE_HOSTS="$(all 3)" ETCD_DATA_DIR="$DIR/2/data"
    third_leaves
}
