#!/usr/bin/env bats
# Flags and states that only the server passes to a module: each must have its effect.
load ../helper
load ../proxy
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

teardown() {
    show_logs
    cluster_stop
}

answer_of() { # MEMBER PATH: prints the body and the status
    curl -s -w ' %{http_code}' "$(node_url "$1")$2" | tr -d '\n'
}

@test "a full store fails /health, unless its alarm is excluded" {
    cluster_init 1 --quota-backend-bytes 100000
    cluster_start
    run ! ctl put large "$(printf '%0120000d' 0)"
    wait_for 10 has_lines 1 NOSPACE ctl alarm list
    is '{"health":"false","reason":"ALARM NOSPACE"} 503' "$(answer_of 1 /health)"
    has "$(answer_of 1 '/health?exclude=NOSPACE')" " 200"
}

@test "a learner is alive, and not ready" {
    cluster_init 1
    cluster_start
    free_port >"$DIR/2.client"
    free_port >"$DIR/2.peer"
    ctl member add m2 --learner --peer-urls="$(peer_url 2)"
    echo "m1=$(peer_url 1),m2=$(peer_url 2)" >"$DIR/initial"
    node_start 2 --initial-cluster-state existing
    wait_for 15 ctl_on 2 get a --consistency=s
    is "ok 200" "$(answer_of 2 /livez)"
    has "$(answer_of 2 /readyz)" "[-]non_learner failed: not supported for learner"
}

@test "--bcrypt-cost is the cost of the stored hash" {
    cluster_init 1 --bcrypt-cost 5
    cluster_start
    ctl user add ann:secret
    ctl snapshot save "$DIR/snapshot"
    is '$05$' "$(grep -aoE '[$]2[aby][$][0-9]{2}[$]' "$DIR/snapshot" | cut -c4-)"
}

# Begins HTTP/2 and then answers nothing. The server has to send a PING and close the connection.
closes_silent_client() { # PORT
    local status=0
    {
        printf 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0\0\0\0\4\1\0\0\0\0' >&7
        timeout 60 cat <&7 >"$DIR/frames" || status=$?
    } 7<>"/dev/tcp/127.0.0.1/$1"
    [ "$status" != 124 ]
    has "$(od -An -v -tx1 "$DIR/frames" | tr -d ' \n')" 000008060000000000
}

@test "--grpc-keepalive-interval and -timeout: a node closes a silent connection" {
    cluster_init 1 --grpc-keepalive-interval 1s --grpc-keepalive-timeout 1s
    cluster_start
    closes_silent_client "$(<"$DIR/1.client")"
}

@test "--grpc-keepalive-interval and -timeout: a proxy closes a silent connection" {
    cluster_init 1
    proxy_start proxy --grpc-keepalive-interval 1s --grpc-keepalive-timeout 1s
    closes_silent_client "$(<"$DIR/proxy.port")"
}

@test "--max-send-bytes and --max-recv-bytes limit the messages of a proxy" {
    cluster_init 1
    cluster_start
    proxy_start proxy --max-send-bytes 2000 --max-recv-bytes 1000
    is OK "$(through proxy put a "$(printf '%01500d' 0)")"
    run ! through proxy put b "$(printf '%02500d' 0)"
    has "$output" "trying to send message larger than max"
    run ! through proxy get a
    has "$output" "received message larger than max"
    is a "$(through proxy get a --keys-only)"
}

@test "--warning-apply-duration: slower entries are logged and counted" {
    cluster_init 1 --warning-apply-duration 1ns
    cluster_start
    ctl put a b
    wait_for 10 grep -q '"apply request took too long".*"expected-duration":"1ns"' "$DIR/1.log"
    curl -sf "$(node_url 1)/metrics" | grep '^etcd_server_slow_apply_total [1-9]'
}

store_is_below() { # BYTES
    [ "$(stat -c %s "$DIR/1.data/member/store.mdb")" -lt "$1" ]
}

@test "--bootstrap-defrag-threshold-megabytes frees the space at a start" {
    local i
    cluster_init 1
    cluster_start
    for i in {1..12}; do head -c 1000000 /dev/urandom | ctl put "large/$i"; done
    ctl endpoint hashkv # flushes the store
    ctl del --prefix large/
    ctl put small kept
    ctl compact --physical "$(ctl get small -w json | jq .header.revision)"
    node_stop 1
    run ! store_is_below 10000000
    node_start 1 --bootstrap-defrag-threshold-megabytes 5
    wait_for 15 store_is_below 5000000
    wait_for 15 node_healthy 1
    is kept "$(ctl get small --print-value-only)"
}

@test "--self-signed-cert-validity is the lifetime of a node's own certificate" {
    local year_s=$((365 * 86400)) certificate
    PEER_SCHEME=https cluster_init 1 --peer-auto-tls --self-signed-cert-validity 3
    PEER_SCHEME=https cluster_start
    certificate=$DIR/1.data/fixtures/peer/cert.pem
    openssl x509 -in "$certificate" -checkend $((2 * year_s))
    run ! openssl x509 -in "$certificate" -checkend $((4 * year_s))
}

# discover FLAG...: starts member 2, which is to form a cluster through member 1.
discover() {
    rm -f "$DIR/2.log"
    background 2 "$COFRE" --name m2 --data-dir "$DIR/2.data" --discovery-token t \
        --listen-client-urls "$(node_url 2)" --advertise-client-urls "$(node_url 2)" \
        --listen-peer-urls "$(peer_url 2)" --initial-advertise-peer-urls "$(peer_url 2)" "$@"
}

# bats test_tags=access
@test "--discovery-cacert, -user and -password: the other cluster is verified, and needs a login" {
    local url
    cluster_init 2 --bcrypt-cost 4
    cd "$DIR"
    new_ca ca
    new_ca other
    new_cert server ca serverAuth IP:127.0.0.1
    url=https://127.0.0.1:$(free_port)
    echo "m1=$(peer_url 1)" >initial
    node_start 1 --listen-client-urls "$(node_url 1),$url" --cert-file server.pem --key-file server.key
    wait_for 15 node_healthy 1
    ctl_on 1 put /_etcd/registry/t/_config/size 1
    ctl_on 1 user add root:secret
    ctl_on 1 auth enable
    discover --discovery-endpoints "$url" --discovery-cacert other.pem \
        --discovery-user root --discovery-password secret
    wait_for 15 grep -q "the remote certificate was rejected" 2.log
    node_kill 2
    discover --discovery-endpoints "$url" --discovery-cacert ca.pem \
        --discovery-user root --discovery-password secret
    wait_for 15 node_healthy 2
}

@test "--discovery-dial-timeout and -request-timeout: a node waits for a slow discovery service" {
    local url
    cluster_init 2
    cd "$DIR"
    new_ca ca
    new_cert server ca serverAuth IP:127.0.0.1
    url=https://127.0.0.1:$(free_port)
    echo "m1=$(peer_url 1)" >initial
    node_start 1 --listen-client-urls "$(node_url 1),$url" --cert-file server.pem --key-file server.key
    wait_for 15 node_healthy 1
    ctl_on 1 put /_etcd/registry/t/_config/size 1
    node_signal 1 STOP
    discover --discovery-endpoints "$url" --discovery-cacert ca.pem \
        --discovery-dial-timeout 1h --discovery-request-timeout 1h
    sleep 11 # the delay of the service: longer than both timeouts are without the flags
    node_signal 1 CONT
    wait_for 60 node_healthy 2
    run ! grep "waiting for the discovery service" 2.log
}

@test "--socket-reuse-port: a node starts while another process has its ports" {
    cluster_init 2
    echo "m1=$(peer_url 1)" >"$DIR/initial"
    cp "$DIR/1.client" "$DIR/2.client"
    cp "$DIR/1.peer" "$DIR/2.peer"
    node_start 1 --socket-reuse-port
    wait_for 15 node_healthy 1
    node_start 2 --initial-cluster "m2=$(peer_url 2)"
    wait_for 15 node_dead 2
    has "$(<"$DIR/2.log")" "address already in use"
    node_start 2 --initial-cluster "m2=$(peer_url 2)" --socket-reuse-port
    wait_for 15 grep -q "ready to serve client requests" "$DIR/2.log"
    node_kill 1
    wait_for 15 node_healthy 2
}
