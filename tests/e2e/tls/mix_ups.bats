#!/usr/bin/env bats
# A connection with the wrong scheme or to the wrong port: both sides name the cause.
# Member 1 has no TLS, and member 2 has it on both ports; each is a cluster of its own.
load ../helper

setup_file() {
    cluster_init 3
    node_start 1 --initial-cluster "m1=$(peer_url 1)"
    PEER_SCHEME=https node_start 2 --auto-tls --peer-auto-tls \
        --initial-cluster "m2=$(url https 2.peer)" \
        --listen-client-urls "$(url https 2.client)" --advertise-client-urls "$(url https 2.client)"
    wait_for 30 node_healthy 1
    wait_for 30 curl -skf "$(url https 2.client)/health"
    ln -s "$COFRECTL" "$DIR/etcdctl"
}

teardown() {
    show_logs
}

teardown_file() {
    cluster_stop
}

url() { # SCHEME PORT-FILE
    echo "$1://127.0.0.1:$(<"$DIR/$2")"
}

logs() { # MEMBER TEXT
    wait_for 30 grep -qF -- "$2" "$DIR/$1.log"
}

is_told() { # URL TEXT
    local program
    for program in "$COFRECTL" "$DIR/etcdctl"; do
        has "$("$program" --endpoints "$1" --insecure-skip-tls-verify --command-timeout 1s get a 2>&1)" "$2" || return
    done
}

@test "a client" {
    wait_for 60 is_told "$(url https 1.client)" "does not speak TLS"
    logs 1 '"error":"the client uses TLS, but this port does not'
    wait_for 60 is_told "$(url http 2.client)" "use https://"
    logs 2 "does not speak TLS"
    wait_for 60 is_told "$(url http 1.peer)" "check that this is its client address"
    logs 1 "this port does not serve gRPC"
    wait_for 60 is_told "$(url https 2.peer)" "no application protocol in common; check the port"
    has "$(curl -s "$(url http 2.client)/health")" "use https://"
    has "$(curl -s "$(url http 1.peer)/health")" "this is a peer port"
    logs 1 "this is a peer port"
    logs 2 "no application protocol in common; check the port"
}

member_is_told() { # URL TEXT
    local state
    for state in new existing auto; do
        rm -rf "$DIR/3.data" "$DIR/3.log"
        node_start 3 --initial-cluster "m3=$(peer_url 3),other=$1" --initial-cluster-state "$state"
        logs 3 "$2"
        ! node_alive 3 || node_kill 3
    done
}

@test "a member" {
    member_is_told "$(url http 1.client)" "not a peer port"
    logs 1 "members must use each other's peer URLs"
    member_is_told "$(url http 2.peer)" "its port expects TLS"
}
