#!/usr/bin/env bats
# Unix sockets for clients and members, with etcd's syntax of URLs.
load ../helper

# Paths of sockets are short, so they are relative to $DIR.
setup() {
    cluster_init 3
    cd "$DIR" || return
    INITIAL=m1=unix://1.peer.sock,m2=unix:2.peer.sock,m3=unix://3.peer.sock
}

teardown() {
    show_logs
    cluster_stop
    cd /
}

unix_start() { # I [FLAG...]
    local i=$1 peer=unix://$1.peer.sock
    shift
    [ "$i" != 2 ] || peer=unix:2.peer.sock
    "$COFRE" --name "m$i" --data-dir "$i.data" --initial-cluster "$INITIAL" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
        --listen-client-urls "unix://$i.sock" \
        --advertise-client-urls "unix://$i.sock" "$@" \
        >>"$i.log" 2>&1 3>&- </dev/null &
    echo $! >"$i.pid"
}

answers() { # ENDPOINT [CLIENT]
    "${2:-$COFRECTL}" --endpoints="$1" --command-timeout=2s get x
}

@test "three members and their clients on Unix sockets only" {
    local i client to
    for i in 1 2 3; do unix_start "$i"; done
    for i in 1 2 3; do wait_for 15 answers "unix:$i.sock"; done
    for client in "$COFRECTL" "$ETCDCTL37"; do
        [ -n "$client" ] || continue
        for to in unix:1.sock unix://2.sock; do
            is OK "$("$client" --endpoints="$to" put "/$to" 1)"
        done
    done
    has "$("$COFRECTL" --endpoints=unix:3.sock member list)" \
        "started, m2, unix:2.peer.sock, unix://2.sock, false"
    is '{"health":"true","reason":""}' \
        "$(curl -s --unix-socket 1.sock http://localhost/health)"
    # The socket file of a killed member does not prevent a start.
    node_kill 1
    [ -S 1.sock ]
    unix_start 1
    wait_for 15 answers unix:1.sock
    for i in 1 2 3; do node_stop "$i"; done
    [ ! -e 1.sock ] && [ ! -e 1.peer.sock ]
}

@test "absolute paths, a long path, a path in use, a path that is not a socket" {
    local short long
    short=$(mktemp -d)
    INITIAL=m1=unix://1.peer.sock
    unix_start 1 --listen-metrics-urls "unix://$short/m.sock" \
        --listen-client-urls "unix://$short/c.sock" \
        --advertise-client-urls "unix://$short/c.sock"
    wait_for 15 answers "unix://$short/c.sock"
    is OK "$("$COFRECTL" --endpoints="unix:$short/c.sock" put /x 1)"
    has "$(curl -s --unix-socket "$short/m.sock" http://x/metrics)" \
        etcd_server_has_leader
    run answers "unixs://$short/c.sock"
    has "$output" "the server does not speak TLS; use unix://"
    long=$(printf 'x%.0s' {1..108})
    run answers "unix:$long"
    has "$output" "the socket path is too long"

    refused() { # TEXT URL
        run timeout 60 "$COFRE" --name m2 --data-dir 2.data \
            --listen-client-urls "$2" --advertise-client-urls "$2" \
            --listen-peer-urls unix://2.peer.sock \
            --initial-advertise-peer-urls unix://2.peer.sock
        [ "$status" != 0 ]
        has "$output" "$1"
    }
    refused "socket path is longer than 107 bytes" "unix://$long"
    refused "must be provided for client url unixs://2.sock" unixs://2.sock
    refused "address already in use" "unix://$short/c.sock"
    refused "address already in use" unix://2.peer.sock
    echo precious >2.sock
    refused "address already in use" unix://2.sock
    is precious "$(<2.sock)"
    answers "unix://$short/c.sock"
    node_stop 1
    rm -r "$short"
}
