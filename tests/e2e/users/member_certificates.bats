#!/usr/bin/env bats
# Which certificates count as a member's, on the peer port and on the client port.
# bats file_tags=access
load ../helper

export PEER_SCHEME=https

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    "$COFRECTL" cert ca
    "$COFRECTL" cert node node
    "$COFRECTL" cert node web
    "$COFRECTL" cert client ann
    echo 'users: {root: {password-env: PASSWORD}}' >users.yaml
    export ETCD_{,PEER_}CERT_FILE=node.pem ETCD_{,PEER_}KEY_FILE=node.key ETCD_PEER_TRUSTED_CA_FILE=ca.pem \
        PASSWORD=r00t ETCD_BCRYPT_COST=4
    cluster_init 2 --initial-cluster-state auto
    echo "m1=$(peer_url 1)" >"$DIR/initial"
}

teardown() {
    show_logs
    cluster_stop
}

url_of() { # MEMBER
    echo "https://127.0.0.1:$(<"$DIR/$1.client")"
}

start() { # MEMBER FLAG...
    node_start "$@" --{listen,advertise}-client-urls="$(url_of "$1")"
    wait_for 60 curl -sf --cacert ca.pem --cert node.pem --key node.key "$(url_of "$1")/readyz"
}

join_second() {
    start 2 --initial-cluster "m1=$(peer_url 1),m2=$(peer_url 2)"
}

as() { # CERTIFICATE WORD...
    ctl_on 1 --cacert ca.pem --cert "$1.pem" --key "$1.key" "${@:2}"
}

is_peer() { # CERTIFICATE
    curl -sf --cacert ca.pem --cert "$1.pem" --key "$1.key" "$(peer_url 1)/members"
}

@test "with only a peer CA, a host can join, and a client is not a peer" {
    start 1
    is_peer node
    run ! is_peer ann
    wait_for 10 grep "it was issued for a client" "$DIR/1.log"
    join_second
}

@test "members may connect with separate client certificates" {
    export ETCD_PEER_CLIENT_CERT_FILE=ann.pem ETCD_PEER_CLIENT_KEY_FILE=ann.key
    start 1
    join_second
}

@test "a client certificate with a member's name is a peer, unless its CA certifies users" {
    "$COFRECTL" cert client m1
    "$COFRECTL" cert client m
    start 1
    is_peer m1
    run ! is_peer m
    node_stop 1
    start 1 --trusted-ca-file ca.pem
    run ! is_peer m1
    # Clients are checked against a root, which has also certified the peers' CA.
    node_stop 1
    "$COFRECTL" cert ca --dir upper --name upper
    openssl x509 -in ca.pem -CA upper/ca.pem -CAkey upper/ca.key -clrext -out issued.pem \
        -extfile <(echo basicConstraints=critical,CA:TRUE)
    ETCD_PEER_TRUSTED_CA_FILE=issued.pem node_start 1 --trusted-ca-file upper/ca.pem \
        --{listen,advertise}-client-urls="$(url_of 1)"
    wait_for 60 is_peer node
    run ! is_peer m1
}

@test "a finding reports a peer port that trusts the clients' CA" {
    local flags=(--trusted-ca-file copy.pem --listen-peer-urls "https://0.0.0.0:$(<"$DIR/1.peer")")
    findings() { curl -sf --cacert ca.pem --cert ann.pem --key ann.key "$(url_of 1)/v3/findings/list" -d '{}'; }
    cp ca.pem copy.pem
    start 1 "${flags[@]}"
    has "$(findings)" open_peer_port
    node_stop 1
    start 1 "${flags[@]}" --peer-cert-allowed-hostname node
    run -0 findings
    [[ $output != *open_peer_port* ]]
}

@test "a member's certificate is root only with --member-cert-auth" {
    local other
    export ETCD_AUTH_FILE=users.yaml ETCD_PEER_CERT_ALLOWED_CN=node
    start 1 --trusted-ca-file ca.pem --client-cert-auth
    run ! as node get x
    has "$output" "permission denied"
    node_stop 1
    export ETCD_MEMBER_CERT_AUTH=true
    start 1
    COFRE_AS_MEMBER=true ctl_on 1 user list
    ctl_on 1 --cacert ca.pem --user root:r00t user list
    "$COFRECTL" cert client node --dir client --ca ca.pem
    for other in ann web client/node; do
        run ! as "$other" get x
        has "$output" "permission denied"
    done
    "$COFRECTL" cert ca --dir foreign
    "$COFRECTL" cert node node --dir foreign
    run ! as foreign/node --command-timeout 1s get x
    join_second
}

@test "--member-cert-auth needs the names of the members" {
    node_start 1 --member-cert-auth
    wait_for 30 node_dead 1
    grep "requires --peer-cert-allowed-hostname" "$DIR/1.log"
}

@test "a member's certificate without a common name is anonymous" {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout proxy.key -out proxy.pem \
        -CA ca.pem -CAkey ca.key -subj /O=proxy -addext subjectAltName=DNS:node,IP:127.0.0.1
    start 1 --auth-file users.yaml --member-cert-auth --peer-cert-allowed-hostname node
    is_peer proxy
    run ! as proxy get x
}

@test "adding a member with http:// by mistake does not open the peer port" {
    start 1
    as ann member add typo --learner --peer-urls "http://127.0.0.1:$(<"$DIR/2.peer")"
    node_stop 1
    start 1
    run ! curl -sf --retry 2 --retry-all-errors "http://127.0.0.1:$(<"$DIR/1.peer")/members"
}

@test "only a pinned certificate may lack the server's name" {
    local url
    url=https://127.0.0.2:$(<"$DIR/1.client")
    get() { "$COFRECTL" --endpoints "$url" --command-timeout 1s --cacert "$1" get x; }
    node_start 1 --listen-client-urls "$url"
    COFRE_TLS_PINNED=true wait_for 30 get node.pem
    run ! get node.pem
    COFRE_TLS_PINNED=true run ! get ca.pem
    COFRE_TLS_PINNED=true run ! get web.pem
}

@test "a certificate is pinned even if its CA is in the same file" {
    local url
    url=https://127.0.0.2:$(<"$DIR/1.client")
    get() { "$COFRECTL" --endpoints "$url" --command-timeout 1s --cacert "$1" get x; }
    cat node.pem ca.pem >own-chain.pem
    cat web.pem ca.pem >other-chain.pem
    node_start 1 --listen-client-urls "$url"
    COFRE_TLS_PINNED=true wait_for 30 get own-chain.pem
    run ! get own-chain.pem
    COFRE_TLS_PINNED=true run ! get other-chain.pem
}
