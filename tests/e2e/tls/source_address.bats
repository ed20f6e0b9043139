#!/usr/bin/env bats
# Members on a host with several addresses. The kernel would connect to each of them from that same
# address, which the certificate of the connecting member does not contain.
load ../helper
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup() {
    cluster_init 2
    NS=source-${DIR##*.}
    ip netns add "$NS" 2>/dev/null || skip "needs network namespaces"
    ip -n "$NS" link set lo up
    ip -n "$NS" address add 192.0.2.1/32 dev lo
    ip -n "$NS" address add 192.0.2.2/32 dev lo
    cd "$DIR" || return
    new_ca ca
}

teardown() {
    show_logs
    cluster_stop
    ip netns del "$NS" 2>/dev/null || true
}

start_at() { # MEMBER PEER-URLS FLAG...
    background "$1" ip netns exec "$NS" "$COFRE" --name "m$1" --data-dir "$1.data" \
        --listen-client-urls "http://127.0.0.1:${1}379" --advertise-client-urls "http://127.0.0.1:${1}379" \
        --initial-advertise-peer-urls "$2" --feature-gates SetMemberLocalAddr=true "${@:3}"
}

accepts_writes() {
    ip netns exec "$NS" "$COFRECTL" --endpoints 127.0.0.1:1379 put key value
}

@test "with SetMemberLocalAddr, a member connects from its advertised address" {
    local i
    for i in 1 2; do
        new_cert "m$i" ca serverAuth,clientAuth "IP:192.0.2.$i"
        start_at "$i" "https://192.0.2.$i:2380" --listen-peer-urls "https://192.0.2.$i:2380" \
            --initial-cluster m1=https://192.0.2.1:2380,m2=https://192.0.2.2:2380 \
            --peer-cert-file "m$i.pem" --peer-key-file "m$i.key" --peer-trusted-ca-file ca.pem \
            --peer-client-cert-auth
    done
    wait_for 30 accepts_writes
}

@test "SetMemberLocalAddr skips loopback, and tolerates an address that the host lacks" {
    local i list=
    for i in 1 2; do list+=,m$i=http://127.0.0.1:${i}380,m$i=http://198.51.100.$i:2380; done
    for i in 1 2; do
        start_at "$i" "http://127.0.0.1:${i}380,http://198.51.100.$i:2380" \
            --listen-peer-urls "http://127.0.0.1:${i}380" --initial-cluster "${list#,}"
    done
    wait_for 30 accepts_writes
    has "$(<1.log)" '"LocalAddr":"198.51.100.1"'
}
