#!/usr/bin/env bats
# The node closes an HTTP connection soon after its client has, also next to an older idle one.
load ../helper

setup() {
    cluster_init 1
    cluster_start
    PORT=$(<"$DIR/1.client")
    exec {IDLE}<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n' >&"$IDLE"
    read -r _ <&"$IDLE"
    SOCKETS=$(sockets)
}

teardown() {
    exec {IDLE}>&-
    show_logs
    cluster_stop
}

sockets() {
    find "/proc/$(<"$DIR/1.pid")/fd" -lname 'socket:*' | wc -l
}

has_closed_them() {
    (($(sockets) <= SOCKETS))
}

@test "watches that their client has closed" {
    local i fd
    for i in $(seq 10); do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        printf 'GET /kv/%s/ HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n' "$i" >&"$fd"
        # Unread bytes would turn the close into a reset.
        timeout 0.2 cat <&"$fd" >/dev/null || true
        exec {fd}>&-
    done
    wait_for 60 has_closed_them
}

@test "uploads whose last bytes arrive together with the close" {
    local i fd fds=()
    for i in $(seq 10); do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        printf 'PUT /kv/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n' "$i" >&"$fd"
        read -r _ <&"$fd" && read -r _ <&"$fd"
        fds+=("$fd")
    done
    kill -STOP "$(<"$DIR/1.pid")"
    for fd in "${fds[@]}"; do
        printf half >&"$fd"
        exec {fd}>&-
    done
    kill -CONT "$(<"$DIR/1.pid")"
    wait_for 60 has_closed_them
}
