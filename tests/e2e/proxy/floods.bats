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
