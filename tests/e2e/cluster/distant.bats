#!/usr/bin/env bats
# Real links: TCP's and TLS's handshakes are slow too, and packets queue. tests/life only imitates them.
load ../helper

setup() {
    cluster_init 2
    NS=distant-${DIR##*.}
    ip netns add "$NS" 2>/dev/null && ip -n "$NS" tuntap add far mode tun ||
        skip "needs network namespaces and tun devices"
    ip -n "$NS" address add 192.0.2.1/24 dev far
    ip -n "$NS" link set far up
    ip -n "$NS" link set lo up
}

teardown() {
    show_logs
    cluster_stop
    ip netns del "$NS" 2>/dev/null || true
}

start_apart() { # ONE-WAY-MS
    local i
    background link ip netns exec "$NS" "$BUILD/faults/far_link" far "$1" 0
    for i in 1 2; do
        background "$i" ip netns exec "$NS" "$COFRE" --name "m$i" --data-dir "$DIR/$i.data" \
            --listen-client-urls "http://127.0.0.1:${i}379" --advertise-client-urls "http://127.0.0.1:${i}379" \
            --listen-peer-urls "https://192.0.2.1:${i}380" --initial-advertise-peer-urls "https://192.0.2.2:${i}380" \
            --initial-cluster m1=https://192.0.2.2:1380,m2=https://192.0.2.2:2380 \
            --initial-cluster-state auto --peer-auto-tls
    done
    wait_for 30 ip netns exec "$NS" "$COFRECTL" --endpoints 127.0.0.1:1379 put key value
}

@test "hosts that are 800 ms apart form a cluster over TLS, and agree on its version" {
    start_apart 400
    wait_for 30 has_lines 1 '"etcdcluster":"3\.[1-9]' ip netns exec "$NS" curl -s 127.0.0.1:2379/version
}

@test "on a narrow link, a light client's writes succeed next to a heavy one's" {
    local member
    ip netns exec "$NS" tc qdisc add dev far root tbf rate 16mbit burst 32k latency 100ms ||
        skip "needs tc and the kernel's token bucket filter"
    start_apart 10
    echo '{"key": "bGlnaHQ=", "value": "eA=="}' >"$DIR/light"
    echo "{\"key\": \"aGVhdnk=\", \"value\": \"$(head -c 100000 /dev/urandom | base64 -w0)\"}" >"$DIR/heavy"
    background heavy ip netns exec "$NS" curl -s -Z --parallel-immediate --parallel-max 200 \
        --data-binary "@$DIR/heavy" '127.0.0.1:1379/v3/kv/put?[1-100000]'
    wait_for 30 has_lines 1 '^etcd_server_proposals_pending [0-9]\{3\}' \
        ip netns exec "$NS" curl -s 127.0.0.1:1379/metrics
    for member in 1 2 1; do
        ip netns exec "$NS" curl -sS --fail-with-body --interface 127.0.0.2 --data-binary "@$DIR/light" \
            "127.0.0.1:${member}379/v3/kv/put"
    done
}

# curl runs at most 300 requests at a time.
ask_300_times() { # ROUTE MEMBER LEASE
    ip netns exec "$NS" curl -sS -Z --parallel-immediate --parallel-max 300 --create-dirs -o "$DIR/responses/$2-$3/#1" \
        --data-binary "{\"ID\": $3}" "127.0.0.1:${2}379/v3/lease/$1?[1-300]"
}

# Sends each member 900 requests at once, for two leases and one that does not exist.
ask_about_leases() { # ROUTE
    local lease member clients
    start_apart 100
    for lease in 1 2; do
        ip netns exec "$NS" curl -sSf --data-binary "{\"ID\": $lease, \"TTL\": ${lease}000}" 127.0.0.1:1379/v3/lease/grant
    done
    for member in 1 2; do
        clients=()
        for lease in 1 2 3; do
            ask_300_times "$1" "$member" "$lease" 3>&- &
            clients+=($!)
        done
        wait "${clients[@]}"
    done
}

count_responses() { # JQ-FILTER
    jq -r "$1" "$DIR"/responses/*/* | sort | uniq -c | xargs
}

@test "each renewal gets the TTL of its lease, even if more are pending than a follower has connections" {
    ask_about_leases keepalive
    is "600 1:1000 600 2:2000 600 3:null" "$(count_responses '.result | "\(.ID):\(.TTL)"')"
}

@test "each query gets the times of its lease, even if more are pending than a follower has connections" {
    ask_about_leases timetolive
    # The remaining time is counted in whole thousands of seconds.
    is "600 1:1000:0 600 2:2000:1 600 3:null:-1" \
        "$(count_responses '"\(.ID):\(.grantedTTL):\(.TTL | tonumber / 1000 | floor)"')"
}
