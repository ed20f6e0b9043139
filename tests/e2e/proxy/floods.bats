#!/usr/bin/env bats
# A gRPC proxy with 512 MiB, and a client that asks for more than that.
load ../helper
load ../proxy

teardown() {
    show_logs
    cluster_stop
}

@test "streams that are not read do not block another client" {
    local i
    cluster_init 1
    cluster_start
    ctl put b small
    for i in $(seq 30); do head -c 1000000 /dev/zero | tr '\0' x | ctl put "a/$i"; done >/dev/null
    ulimit -S -d 1048576
    proxy_start p
    ulimit -S -d "$(ulimit -H -d)"
    is small "$(python3 "$ROOT/tests/e2e/flood_clients.py" streams "$(<"$DIR/p.port")" 4 \
        "$COFRECTL" --endpoints "$(address p)" --command-timeout 120s get b --print-value-only)"
}

# Stores this many MB under a/, and starts a proxy with 128 MiB.
start_small_proxy() { # MB
    local i
    cluster_init 1
    cluster_start
    for i in $(seq "$1"); do head -c 1000000 /dev/zero | tr '\0' x | ctl put "a/$i"; done >/dev/null
    ulimit -S -d 262144
    proxy_start p
    ulimit -S -d "$(ulimit -H -d)"
}

@test "concurrent JSON lists do not wait for each other's memory" {
    start_small_proxy 10
    run curl -s --parallel --parallel-immediate --max-time 200 -o /dev/null -w '%{http_code}\n' \
        -d '{"key": "YS8=", "range_end": "YTA="}' "$(address p)/v3/kv/range?[1-16]"
    is 0 "$status"
    has "$output" 200
}

@test "a revision that the proxy cannot copy ends only the watches that need the copy" {
    start_small_proxy 70
    ctl del --prefix a/
    background plain "$COFRECTL" --endpoints "$(address p)" watch --prefix a/ --rev 72
    wait_for 60 grep -qx a/70 "$DIR/plain.log"
    run timeout 200 "$COFRECTL" --endpoints "$(address p)" watch --prefix a/ --rev 72 --prev-kv
    has "$output" compacted
    ctl put a/later v
    wait_for 60 grep -qx a/later "$DIR/plain.log"
}
