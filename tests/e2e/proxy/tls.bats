#!/usr/bin/env bats
# The proxies with TLS to the members and to the clients, with programs of etcd on either side.
load ../helper
load ../proxy
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

HERE=DNS:localhost,IP:127.0.0.1

setup_file() {
    export PKI=$BATS_FILE_TMPDIR/pki
    mkdir "$PKI"
    cd "$PKI" || exit
    new_ca ca
    new_ca stranger
    new_cert server ca serverAuth,clientAuth "$HERE"
    new_cert client ca clientAuth "$HERE"
    new_cert gone ca clientAuth "$HERE"
    new_cert foreign stranger clientAuth "$HERE"
    revoke ca gone
    # Makes the proxy's certificate. It has no common name, because members would take that as
    # a user.
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -keyout nameless.key -out nameless.csr -subj /O=proxy 2>/dev/null
    openssl x509 -req -in nameless.csr -CA ca.pem -CAkey ca.key \
        -CAcreateserial -extfile client.ext -out nameless.pem -days 30 \
        2>/dev/null
}

setup() {
    cd "$PKI" || exit
    cluster_init 1
    URL=https://127.0.0.1:$(<"$DIR/1.client")
}

teardown() {
    show_logs
    cluster_stop
}

# Starts a member with TLS, which requires client certificates if $1 is mutual.
member_start() { # mutual|open
    local flags=()
    [ "$1" = open ] || flags=(--trusted-ca-file ca.pem --client-cert-auth)
    node_start 1 --listen-client-urls "$URL" --advertise-client-urls "$URL" \
        --cert-file server.pem --key-file server.key "${flags[@]}"
    wait_for 15 grep -q "ready to serve client requests" "$DIR/1.log"
}

SAFE=(--cacert ca.pem --cert client.pem --key client.key)

# With cofrectl and etcdctl.
clients() {
    echo "$COFRECTL"
    ! has_peer ETCDCTL37 || echo "$ETCDCTL37"
}

web() { # PATH CURL-OPTION...: at the proxy
    curl -sS --max-time 60 "${@:2}" "https://$(address proxy)$1"
}

@test "clients without TLS, members with TLS" {
    local ctl
    member_start open
    proxy_start_at proxy "$URL" --cacert ca.pem
    for ctl in $(clients); do
        is OK "$("$ctl" --endpoints "$(address proxy)" put a "$ctl")"
        is "$(printf 'a\n%s' "$ctl")" \
            "$("$ctl" --endpoints "$(address proxy)" get a)"
    done
    has "$(curl -s "http://$(address proxy)/health")" '"health":"true"'
    has "$(curl -s "http://$(address proxy)/metrics")" etcd_server_has_leader
    node_kill proxy
    # With certificates, endpoints without a scheme use TLS.
    proxy_start_at proxy "${URL#https://}" --cacert ca.pem
    is OK "$(through proxy put a 2)"
    node_kill proxy
    proxy_start_at proxy "${URL#https://}" --insecure-skip-tls-verify
    is OK "$(through proxy put a 3)"
    node_kill proxy
    proxy_start_at proxy "$URL" --cacert stranger.pem
    run through proxy --command-timeout 1s put a 4
    [ "$status" != 0 ]
    has "$(curl -s "http://$(address proxy)/health")" '"health":"false"'
}

# bats test_tags=access
@test "certificates on both sides: clients, pages, watches, metrics" {
    local ctl metrics
    metrics=https://127.0.0.1:$(free_port)
    member_start mutual
    proxy_start_at proxy "$URL" --cacert ca.pem --cert nameless.pem \
        --key nameless.key --cert-file server.pem --key-file server.key \
        --trusted-ca-file ca.pem --client-crl-file gone.crl.der \
        --metrics-addr "$metrics" --endpoints-auto-sync-interval 1s \
        --resolver-prefix proxies --resolver-ttl 5 --namespace ns/
    for ctl in $(clients); do
        "$ctl" --endpoints "$(address proxy)" "${SAFE[@]}" watch a \
            >"$DIR/watched" 2>&1 3>&- &
        echo $! >"$DIR/watch.pid"
        wait_for 10 changes "$ctl"
        kill "$(<"$DIR/watch.pid")"
        has "$("$ctl" --endpoints "$(address proxy)" "${SAFE[@]}" member list)" \
            "$(address proxy)"
    done
    # On the member the key has the namespace's prefix.
    has "$("$COFRECTL" --endpoints "$URL" "${SAFE[@]}" get ns/a)" changed
    has "$(web /health "${SAFE[@]}")" '"health":"true"'
    has "$(web /proxy/health "${SAFE[@]}")" '"health":"true"'
    has "$(web /metrics "${SAFE[@]}")" etcd_server_has_leader
    has "$(curl -sS "${SAFE[@]}" "$metrics/proxy/metrics")" \
        etcd_grpc_proxy_cache_hits_total
    # Clients without a valid certificate are refused, and the log has the reason.
    for who in foreign gone; do
        run web /health --cacert ca.pem --cert $who.pem --key $who.key
        [ "$status" != 0 ]
    done
    run web /health --cacert ca.pem
    [ "$status" != 0 ]
    run curl -fsS --max-time 60 "http://$(address proxy)/health"
    [ "$status" != 0 ]
    wait_for 10 grep revoked "$DIR/proxy.log"
    wait_for 10 grep "did not return a certificate" "$DIR/proxy.log"
    wait_for 10 grep "does not speak TLS" "$DIR/proxy.log"
}

changes() { # CLIENT
    "$1" --endpoints "$(address proxy)" "${SAFE[@]}" put a changed &&
        grep -q changed "$DIR/watched"
}

@test "a certificate that the proxy makes is kept" {
    local before
    cluster_start
    proxy_start proxy --auto-tls --data-dir "$DIR/made"
    [ "$(stat -c %a "$DIR/made/fixtures/proxy/key.pem")" = 600 ]
    before=$(md5sum "$DIR/made/fixtures/proxy/cert.pem")
    is OK "$("$COFRECTL" --endpoints "https://$(address proxy)" \
        --cacert "$DIR/made/fixtures/proxy/cert.pem" put a 1)"
    has "$(web /proxy/health -k)" '"health":"true"'
    ! has_peer ETCDCTL37 || is OK "$("$ETCDCTL37" --insecure-skip-tls-verify \
        --insecure-transport=false --endpoints "$(address proxy)" put a 1)"
    node_stop proxy
    proxy_start proxy --auto-tls --data-dir "$DIR/made"
    is "$before" "$(md5sum "$DIR/made/fixtures/proxy/cert.pem")"
}

# bats test_tags=access
@test "versions and ciphers of the listener" {
    cluster_start
    proxy_start proxy --cert-file server.pem --key-file server.key \
        --tls-max-version TLS1.2 \
        --listen-cipher-suites TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
    has "$(web /health --cacert ca.pem)" true
    run web /health --cacert ca.pem --ciphers ECDHE-ECDSA-AES256-GCM-SHA384
    [ "$status" != 0 ]
    run web /health --cacert ca.pem --tlsv1.3
    [ "$status" != 0 ]
    node_kill proxy
    proxy_start proxy --cert-file server.pem --key-file server.key \
        --tls-min-version TLS1.3
    has "$(web /health --cacert ca.pem)" true
    run web /health --cacert ca.pem --tls-max 1.2
    [ "$status" != 0 ]
}

# cofre and etcd refuse to start with the same error.
refused() { # TEXT FLAG...
    local program
    for program in "$COFRE" ${ETCD:-}; do
        run -1 timeout 60 "$program" grpc-proxy start \
            --listen-addr "127.0.0.1:$(free_port)" "${@:2}"
        has "$output" "$1"
    done
}

# bats test_tags=access
@test "invalid flags are refused with one line" {
    refused "cert has non empty Common Name (client)" --cert client.pem \
        --key client.key --cacert ca.pem
    refused "KeyFile and CertFile" --cert-file server.pem
    # An etcd listens without TLS in this case, without a warning.
    ETCD='' refused "KeyFile and CertFile" --client-crl-file revoked.pem
    refused "nowhere.pem" --cert-file nowhere.pem --key-file server.key
    refused "min version (TLS1.3) is greater than max version (TLS1.2)" \
        --tls-min-version TLS1.3 --tls-max-version TLS1.2
    refused 'tls-min-version is invalid: unexpected TLS version "TLS1.1"' \
        --tls-min-version TLS1.1
    refused "cipher suites cannot be configured when only TLS1.3 is enabled" \
        --tls-min-version TLS1.3 \
        --listen-cipher-suites TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
    refused "selfSignedCertValidity is invalid" --auto-tls \
        --self-signed-cert-validity 0
}

@test "TLS passes through the TCP gateway" {
    local ctl
    member_start mutual
    free_port >"$DIR/gateway.port"
    background gateway "$COFRE" gateway start \
        --listen-addr "$(address gateway)" --endpoints "$URL"
    wait_for 10 listens "$(<"$DIR/gateway.port")"
    for ctl in $(clients); do
        is OK "$("$ctl" --endpoints "https://$(address gateway)" "${SAFE[@]}" \
            put a 1)"
    done
}
