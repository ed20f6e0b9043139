#!/usr/bin/env bats
# Nodes discover each other through the store of another cluster, by
# --discovery-token and --discovery-endpoints.
load ../helper
load ../hosts
load ../kit

NET=10.97.64

setup_file() {
    kit_begin 4
    background store ip netns exec "$TAG-hub" "$COFRE" --data-dir "$DIR/store" \
        --listen-client-urls "http://$NET.100:2379" \
        --advertise-client-urls "http://$NET.100:2379"
    wait_for 20 store put "/_etcd/registry/a 'b'/_config/size" 3
}

teardown_file() {
    kit_end
}

store() {
    in_ns hub "$COFRECTL" --endpoints "$NET.100:2379" --command-timeout=10s "$@"
}

registered() { # NUMBER SETTING...
    start "$1" ETCD_NAME="n$1" HostIP="$NET.$1" "${@:2}" \
        ETCD_DISCOVERY_ENDPOINTS="$NET.100:2379" ETCD_DISCOVERY_TOKEN="a 'b'"
}

says() { # NUMBER TEXT
    grep -qF "$2" "$DIR/$1.log"
}

@test "as many nodes as the store says form a cluster" {
    registered 1
    wait_for 20 says 1 "waiting for 2 of 3 nodes"
    registered 2
    registered 3
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    on 1 put /kept 1
}

@test "an additional node is refused" {
    registered 4
    wait_for 20 says 4 "already has 3 nodes"
    wait_for 10 eval '! kill -0 "$(<"$DIR/4.pid")"'
    rm "$DIR/4.pid"
}

@test "the node itself accepts the flags, as an etcd does" {
    local i
    store put /_etcd/registry/plain/_config/size 2
    for i in 2 3; do
        host_end "$i"
        background "$i" ip netns exec "$TAG-$i" "$COFRE" --name "p$i" --data-dir "$DIR/plain$i" \
            --initial-advertise-peer-urls "http://$NET.$i:2380" \
            --listen-peer-urls "http://$NET.$i:2380" \
            --listen-client-urls "http://$NET.$i:2379,http://127.0.0.1:2379" \
            --advertise-client-urls "http://$NET.$i:2379" \
            --discovery-token plain --discovery-endpoints "http://$NET.100:2379"
    done
    wait_for 30 eval 'on 2 member list | grep -c started | grep 2'
    for i in 2 3; do host_end "$i"; done
}

@test "nodes with data do not need the discovery store" {
    local i
    host_end store
    host_end 1
    for i in 1 2 3; do registered "$i"; done
    wait_for 60 value 3 /kept 1
    wait_for 30 on 2 put /kept 2
}

@test "missing and conflicting settings" {
    local text
    for text in "both --discovery-token and --discovery-endpoints" "not both"; do
        run -1 in_ns 4 env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
            HostIP="$NET.4" ETCD_DATA_DIR="$DIR/none" ${hosts:+COFRE_HOSTS="$hosts"} busybox sh \
            "$ROOT/deploy/init/start.sh" --discovery-token=t \
            ${hosts:+--discovery-endpoints x:1}
        has "$output" "$text"
        hosts=$NET.4
    done
}
