#!/usr/bin/env bats
# HTTP/1.1 with TLS, which the node decrypts into a socket pair.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

start_https() { # FLAG...
    cluster_init 1
    TLS_PORT=$(free_port)
    cluster_start --listen-client-urls "$(node_url 1),https://127.0.0.1:$TLS_PORT" --auto-tls "$@"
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
    start_https --max-write-work-bytes 33554432
    ulimit -S -d "$(ulimit -H -d)"
    is $'683\nOK' "$(https_client fill "$COFRECTL" --endpoints "$(node_url 1)" \
        --command-timeout 120s put large "$(printf %020000d 0)")"
}

@test "without limits, connections are accepted until the memory is used" {
    ulimit -S -d 262144
    start_https
    ulimit -S -d "$(ulimit -H -d)"
    (($(https_client count) > 683))
    wait_for 30 ctl put still works
}

@test "a stream that is much longer than its buffer loses no message" {
    ETCD_IO_THREADS=2 start_https --max-request-bytes 10000
    local url
    yes "$(printf '{"ID":1%100s}' '')" | head -n 200000 >"$DIR/renewals"
    # curl uses HTTP/2 with TLS, and HTTP/1.1 without it.
    for url in "https://127.0.0.1:$TLS_PORT" "$(node_url 1)"; do
        is 200000 "$(curl -sSk --data-binary "@$DIR/renewals" "$url/v3/lease/keepalive" |
            grep -c '^{"result"')"
    done
}
