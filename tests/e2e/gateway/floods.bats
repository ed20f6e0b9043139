#!/usr/bin/env bats
# Many HTTP clients together stay within the memory of a node with 512 MiB.
load ../helper

setup() {
    cluster_init 1
    TLS_PORT=$(free_port)
    ulimit -S -d 1048576
    cluster_start --listen-client-urls "$(node_url 1),https://127.0.0.1:$TLS_PORT" --auto-tls
    # The node has derived its limits. Without the ulimit, which also counts freed memory, its
    # peak shows what it really uses.
    prlimit --pid "$(<"$DIR/1.pid")" --data=$((4 << 30)):
    ulimit -S -d "$(ulimit -H -d)"
}

teardown() {
    show_logs
    cluster_stop
}

flood() { # KIND PORT ARGUMENT...
    python3 "$ROOT/tests/e2e/flood_clients.py" "$@"
}

peak_is_below() { # MIB
    local peak
    peak=$(awk '/^VmHWM/ { print int($2 / 1024) }' "/proc/$(<"$DIR/1.pid")/status")
    echo "peak: $peak MiB"
    ((peak < $1)) && ctl put still works
}

# Any limit gives each use of memory a fixed budget.
use_budgets() {
    ctl quota set /unused/ --keys 1
}

# JSON needs six bytes for each of these.
put_escapes() { # KEY BYTES
    head -c "$2" /dev/zero | tr '\0' '\1' | ctl put "$1"
}

@test "websockets that send pings and do not read" {
    flood pings "$(<"$DIR/1.client")" 300
    peak_is_below 80
}

@test "event streams that share small events" {
    local served
    put_escapes a/1 16000
    served=$(flood events "$(<"$DIR/1.client")" 4000 curl -sf "$(node_url 1)/v3/kv/put" \
        -d "{\"key\": \"$(printf a/1 | base64)\", \"ignore_value\": true}")
    ((served > 0))
    peak_is_below 400
}

@test "HTTP/2 requests with long URLs whose bodies never arrive" {
    use_budgets
    flood heads "$TLS_PORT" 4200
    peak_is_below 300
}

@test "without limits, floods may use the free memory but no more" {
    flood heads "$TLS_PORT" 4200
    flood pages "$TLS_PORT" 60000 /version
    peak_is_below 512
}

@test "a client may queue 512 increments once a limit is set" {
    local rejected
    is 0 "$(flood increments "$TLS_PORT" 700)"
    ctl quota set other/ --keys 1
    rejected=$(flood increments "$TLS_PORT" 700)
    ((rejected > 0 && rejected <= 700 - 513))
    is $((1400 - rejected)) "$(ctl get n --print-value-only)"
}

@test "HTTP/2 requests that are canceled in the pass that reads them" {
    flood cancels "$TLS_PORT" 18000 /kv/a 10
    flood cancels "$TLS_PORT" 45000 /ui/words.js 0
    peak_is_below 200
}

@test "canceled requests that wait for a member that does not respond" {
    local port id
    port=$(free_port)
    background silent python3 -c "import socket, time
with socket.create_server(('127.0.0.1', $port)): time.sleep(600)"
    id=$(ctl member add other --peer-urls "http://127.0.0.1:$port" | awk '/^Member/ { print $2 }')
    flood cancels "$TLS_PORT" 900 "/ui/status?member=$(printf %u "0x$id")" 0
    (($(find "/proc/$(<"$DIR/1.pid")/fd" | wc -l) < 300))
    flood cancels "$TLS_PORT" 54000 "/readyz?exclude=x" 0
    (($(awk '/^RssAnon/ { print int($2 / 1024) }' "/proc/$(<"$DIR/1.pid")/status") < 20))
}

@test "requests that wait keep no bodies" {
    head -c 1400000 /dev/zero >"$DIR/value"
    flood waits "$(<"$DIR/1.client")" 200 curl -sf -T "$DIR/value" "$(node_url 1)/kv/b"
    peak_is_below 120
}

@test "renewals that wait behind expiring leases keep no values" {
    local port lease
    port=$(<"$DIR/1.client")
    head -c 1400000 /dev/urandom | ctl put a
    # The leader revokes 1,000 leases per second, so a queue forms.
    curl -s --parallel -d '{"TTL": 3}' "$(node_url 1)/v3/lease/grant?[1-10000]" >/dev/null 2>&1
    lease=$(ctl lease grant 3 | awk '{ print $2 }')
    # On a busy machine the lease may have expired, which only weakens the test.
    ctl put a --ignore-value --lease "$lease" || true
    sleep 3
    flood repeats "$port" 400 POST "/kv/a?renew" >/dev/null
    peak_is_below 400
}

@test "a list of many subdirectories does not copy its name for each" {
    local name i
    name=$(head -c 30000 /dev/zero | tr '\0' x)
    for i in $(seq 600); do echo "url = $(node_url 1)/kv/$name/$i/k"; done |
        curl -sf -d 1 --config -
    is 600 "$(curl -sf "$(node_url 1)/kv/$name/" | wc -l)"
    flood repeats "$(<"$DIR/1.client")" 200 GET "/kv/$name/" >/dev/null
    peak_is_below 400
}

@test "requests with long URLs have a common limit, which short ones pass" {
    use_budgets
    local target
    # The key is a third as long as its URL, so that a burst of reads fits the budget for calls.
    target=/kv/$(printf '%%78%.0s' {1..10000})
    background waiters python3 "$ROOT/tests/e2e/flood_clients.py" repeats "$(<"$DIR/1.client")" 1200 GET "$target?wait"
    # An earlier probe could take a waiter's place, which would then stay free.
    wait_for 60 grep -q "long URLs" "$DIR/1.log"
    has "$(curl -s "$(node_url 1)$target")" "long URLs"
    curl -sf -d 1 "$(node_url 1)/kv/short"
    kill "$(<"$DIR/waiters.pid")"
    wait_for 60 curl -sf -d 1 "$(node_url 1)$target"
}

@test "websockets with long URLs count toward that limit while they are open" {
    use_budgets
    local accepted
    accepted=$(flood upgrades "$(<"$DIR/1.client")" 1300)
    ((accepted > 1000 && accepted < 1200))
    wait_for 60 curl -sf -d 1 "$(node_url 1)/kv/$(head -c 30000 /dev/zero | tr '\0' x)"
}

@test "HTTP/2 requests whose responses are not read" {
    use_budgets
    flood pages "$TLS_PORT" 60000 /version
    peak_is_below 200
    flood pages "$TLS_PORT" 10000 /metrics
    peak_is_below 400
}

@test "HTTP/1.1 clients with TLS that do not read" {
    head -c 65000 /dev/urandom | ctl put a
    flood unread "$TLS_PORT" 1200 /kv/a
    peak_is_below 350
}

@test "websockets that leave the end of a large response unread" {
    local i
    # The node sends pieces of 256 KiB. With this size, the last one is nearly full.
    for i in $(seq 6); do head -c 1014000 /dev/zero | tr '\0' x | ctl put "a/$i"; done >/dev/null
    flood tails "$(<"$DIR/1.client")" 30
    peak_is_below 100
}

@test "unfinished uploads do not end an idle websocket" {
    flood uploads "$(<"$DIR/1.client")" 3500
}

@test "too many waiting logins of one user are rejected with 429" {
    ctl limit set --user a --watches 1
    ctl user add root:secret
    ctl auth enable
    is 429 "$(flood logins "$(<"$DIR/1.client")" 2000)"
}
