#!/usr/bin/env bats
# A link on which TCP's and TLS's handshakes are slow too. tests/life only imitates them.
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

@test "hosts that are 800 ms apart form a cluster over TLS, and agree on its version" {
    local i
    background link ip netns exec "$NS" "$BUILD/faults/far_link" far 400 0
    for i in 1 2; do
        background "$i" ip netns exec "$NS" "$COFRE" --name "m$i" --data-dir "$DIR/$i.data" \
            --listen-client-urls "http://127.0.0.1:${i}379" --advertise-client-urls "http://127.0.0.1:${i}379" \
            --listen-peer-urls "https://192.0.2.1:${i}380" --initial-advertise-peer-urls "https://192.0.2.2:${i}380" \
            --initial-cluster m1=https://192.0.2.2:1380,m2=https://192.0.2.2:2380 \
            --initial-cluster-state auto --peer-auto-tls
    done
    wait_for 30 ip netns exec "$NS" "$COFRECTL" --endpoints 127.0.0.1:1379 put key value
    wait_for 30 has_lines 1 '"etcdcluster":"3\.[1-9]' ip netns exec "$NS" curl -s 127.0.0.1:2379/version
}
