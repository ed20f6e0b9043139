#!/usr/bin/env bats
# Invalid data on TLS ports, and clients that stall during a handshake: their connections are
# closed, other clients are served, and no memory is leaked.
load ../helper
load ../proxy
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup() {
    [ -x "$BUILD/tls/silent" ] || { echo "run make e2e" && return 1; }
    cluster_init 1
    cd "$DIR" || exit
    URL=https://127.0.0.1:$(<1.client)
    new_ca ca
    new_cert server ca serverAuth,clientAuth IP:127.0.0.1
    export PEER_SCHEME=https
    echo "m1=$(peer_url 1)" >initial
    node_start 1 --listen-client-urls "$URL" --advertise-client-urls "$URL" \
        --cert-file server.pem --key-file server.key \
        --peer-cert-file server.pem --peer-key-file server.key \
        --peer-trusted-ca-file ca.pem
    wait_for 15 grep -q "ready to serve client requests" 1.log
}

teardown() {
    show_logs
    cluster_stop
}

is_served() {
    is OK "$("$COFRECTL" --endpoints "$URL" --cacert ca.pem put a 1)"
}

sockets() {
    find "/proc/$(<1.pid)/fd" -lname 'socket:*' | wc -l
}

sockets_are() {
    [ "$(sockets)" -le "$1" ]
}

anonymous_kb() {
    awk '/^RssAnon/ { print $2 }' "/proc/$(<1.pid)/status"
}

anonymous_is_below() { # kB
    [ "$(anonymous_kb)" -lt "$1" ]
}

@test "connections that stall in a TLS handshake are closed, and others are served" {
    local before port bytes pid silent=()
    is_served
    before=$(sockets)
    for port in "$(<1.client)" "$(<1.peer)"; do
        for bytes in 0 3 100 100000; do
            background "silent$port-$bytes" "$BUILD/tls/silent" 127.0.0.1 \
                "$port" 100 $bytes
            silent+=("$!")
        done
    done
    for port in "$(<1.client)" "$(<1.peer)"; do
        for bytes in 0 3 100 100000; do
            wait_for 20 grep -q silent "silent$port-$bytes.log"
        done
    done
    is_served
    # Each program ends successfully only when the server has closed all of its connections.
    for pid in "${silent[@]}"; do wait "$pid"; done
    wait_for 10 sockets_are $((before + 2))
    is_served
    grep -q "the TLS handshake timed out" 1.log
}

@test "many stalled handshakes do not lock out other clients" {
    # As many handshakes as a node processes at the same time.
    background many "$BUILD/tls/silent" 127.0.0.1 "$(<1.client)" 1024 100
    wait_for 8 grep -q silent many.log
    is_served
    node_alive many
    grep -q "the client stalled during the TLS handshake" 1.log
    # Their memory, about 45 kB each, is returned to the system.
    wait_for 30 anonymous_is_below 10000
}

# noise TEXT TEXT: opens 2,000 connections, half of them to each port, and sends these bytes;
# \x introduces a byte.
noise() {
    local n text client peer
    client=$(<1.client) peer=$(<1.peer)
    for ((n = 0; n < 500; n++)); do
        for text; do
            # shellcheck disable=SC2059 # it is made of \x
            printf "$text" >"/dev/tcp/127.0.0.1/$client" || true
            # shellcheck disable=SC2059
            printf "$text" >"/dev/tcp/127.0.0.1/$peer" || true
        done
    done 2>/dev/null
}

@test "garbage leaks no memory" {
    local random broken
    random=$(head -c 1000 /dev/urandom | od -An -v -tx1 | tr -d '\n' |
        sed 's/ /\\x/g')
    # An invalid handshake record.
    broken="\x16\x03\x01\x02\x00\x01\x00\x01\xfc$random"
    for _ in 1 2 3 4 5; do noise "$random" "$broken"; done
    # The limit would detect a leak of a kilobyte for each of 10,000 connections.
    wait_for 15 anonymous_is_below 10000
    is_served
}

@test "a client that times out in a TLS handshake reports it" {
    local ms
    # The server searches all public CAs for an unknown issuer.
    for ms in 5 10 20 30 40 50 60 70 80 90 100; do
        run "$COFRECTL" --endpoints "$URL" --dial-timeout "${ms}ms" \
            --command-timeout "${ms}ms" get a
        is 1 "$status"
        has "$output" "Error: "
    done
}
