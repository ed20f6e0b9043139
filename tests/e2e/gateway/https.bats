#!/usr/bin/env bats
# HTTP/1.1 with TLS, which the node decrypts into a socket pair.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

start_https() {
    cluster_init 1
    TLS_PORT=$(free_port)
    cluster_start --listen-client-urls "$(node_url 1),https://127.0.0.1:$TLS_PORT" --auto-tls
}

https_client() { # COMMAND ARGUMENT...
    python3 "$ROOT/tests/e2e/https_clients.py" "$TLS_PORT" "$@"
}

@test "a client that half-closes after the request gets the response" {
    start_https
    is 200 "$(https_client half_close /version)"
}

@test "a client that half-closes during a watch is disconnected" {
    start_https
    https_client half_close '/kv/a?wait'
}

@test "connections have a lower limit, at which idle watches leave room for requests" {
    ulimit -S -d 262144 # 128 MiB of memory, or 1,024 connections without TLS
    start_https
    ulimit -S -d "$(ulimit -H -d)"
    is $'683\nOK' "$(https_client fill "$COFRECTL" --endpoints "$(node_url 1)" \
        --command-timeout 120s put large "$(printf %020000d 0)")"
}
