#!/usr/bin/env bats
# TLS for clients: gRPC, HTTP and metrics, with clients of cofre and etcd.
load ../helper
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup_file() {
    export PKI=$BATS_FILE_TMPDIR/pki
    mkdir "$PKI"
    cd "$PKI" || exit
    new_ca ca
    new_ca stranger
    new_cert server ca serverAuth DNS:localhost,IP:127.0.0.1
    new_cert client ca clientAuth DNS:client
    new_cert expired ca clientAuth DNS:client -days -1
    new_cert foreign stranger clientAuth DNS:client
    new_cert elsewhere ca serverAuth DNS:elsewhere
    KIND=rsa:2048 new_cert rsa ca serverAuth DNS:localhost,IP:127.0.0.1
}

setup() {
    cd "$PKI" || exit
    cluster_init 1
    echo "https://127.0.0.1:$(<"$DIR/1.client")" >"$DIR/url"
    URL=$(<"$DIR/url")
}

teardown() {
    show_logs
    cluster_stop
}

secure() { # FLAG...: member 1 with TLS for clients
    : >"$DIR/1.log"
    node_start 1 --listen-client-urls "$URL" --advertise-client-urls "$URL" \
        --cert-file server.pem --key-file server.key "$@"
    wait_for 15 grep -q "ready to serve client requests" "$DIR/1.log"
}

web() { # URL CURL-OPTION...
    local url=$1
    shift
    curl -sS --max-time 60 --cacert ca.pem "$@" "$url"
}

ours() { # FLAG...
    "$COFRECTL" --endpoints "$URL" --command-timeout 60s "$@"
}

stock() {
    "$ETCDCTL37" --endpoints "$URL" --command-timeout 60s "$@"
}

said() { # TEXT FLAG...
    ours --command-timeout 2s "${@:2}" get a 2>&1 | grep -qF "$1"
}

# tells TEXT FLAG...: a get fails with this error. Repeats it, because the
# timeout may expire during an attempt, and the reason is then unknown.
tells() {
    wait_for 30 said "$@"
}

# bats test_tags=first,access
@test "a certificate for the server encrypts everything on the client port" {
    secure
    is OK "$(ours --cacert ca.pem put a 1)"
    is OK "$("$COFRECTL" --endpoints "localhost:${URL##*:}" --cacert ca.pem \
        put a 1)"
    ! has_peer ETCDCTL37 ||
        is "$(printf 'a\n1')" "$(stock --cacert ca.pem get a)"
    has "$(web "$URL/health")" '"health":"true"'
    has "$(web "$URL/v3/kv/range" -d '{"key":"YQ=="}')" '"value":"MQ=="'
    has "$(web "$URL/metrics")" etcd_server_has_leader
    run curl -fsS --max-time 60 "http://${URL#https://}/health"
    [ "$status" != 0 ]
    wait_for 10 grep "the remote side does not speak TLS" "$DIR/1.log"
    # Several megabytes, and a stream that stays open for a while.
    head -c 900000 /dev/urandom | base64 -w0 >"$DIR/large"
    ours --cacert ca.pem put large <"$DIR/large"
    ours --cacert ca.pem get large --print-value-only | cmp - <(
        cat "$DIR/large"
        echo
    )
}

# Browsers, curl, and proxies that forward gRPC all offer HTTP/2 and HTTP/1.1,
# so the server's choice must not depend on the client.
@test "HTTP/2 serves pages and the gateway as HTTP/1.1 does" {
    secure
    local path version size
    : | openssl s_client -connect "${URL#https://}" -alpn http/1.1,h2 2>&1 |
        grep -F "ALPN protocol: h2"
    ours --cacert ca.pem put a b
    for path in /health /version /ui/ /missing; do
        for version in 2 1.1; do
            web "$URL$path" --http"$version" -w ' %{http_version} %{http_code}' |
                sed "s/ $version / /" >"$DIR/$version"
        done
        diff "$DIR/2" "$DIR/1.1"
    done
    # The value exceeds the flow-control windows of HTTP/2.
    head -c 1200000 /dev/zero | tr '\0' YQ= | ours --cacert ca.pem put big
    web "$URL/v3/kv/range" -d '{"key": "Ymln"}' -o "$DIR/big" \
        -w '%{http_version} %{http_code}' >"$DIR/said"
    is "2 200" "$(<"$DIR/said")"
    size=$(wc -c <"$DIR/big")
    [ "$size" -gt 1600000 ]
    curl -sSN --max-time 60 --cacert ca.pem "$URL/v3/watch" \
        -d '{"create_request": {"key": "YQ=="}}' >"$DIR/events" &
    local watcher=$!
    wait_for 15 grep -q created "$DIR/events"
    ours --cacert ca.pem put a c
    wait_for 15 grep -q '"value":"Yw=="' "$DIR/events"
    kill "$watcher"
}

@test "http and https share a port" {
    local program plain=${URL/https:/http:}
    for program in "$COFRE" ${ETCD:-}; do
        rm -rf "$DIR/1.data"
        COFRE=$program secure --host-whitelist good.test \
            --listen-client-urls "$plain,$URL"
        is OK "$(ours --cacert ca.pem put a 1)"
        is OK "$("$COFRECTL" --endpoints "$plain" put a 2)"
        has "$(web "$URL/version")" etcdserver
        # The list of host names applies only without TLS.
        has "$(web "$plain/version")" "Host header was unrecognized"
        has "$(web "$plain/version" -H "Host: good.test")" etcdserver
        node_stop 1
    done
}

@test "a port probe causes no warning" {
    secure --log-level debug
    : <"/dev/tcp/127.0.0.1/${URL##*:}"
    wait_for 10 grep -q "closed before its TLS handshake" "$DIR/1.log"
    is "" "$(grep "rejected connection" "$DIR/1.log")"
}

# bats test_tags=access
@test "clients report why they reject a server's certificate" {
    secure
    tells "certificate was rejected: unable to get local issuer"
    tells "the remote certificate was rejected" --cacert stranger.pem
    is "" "$(ours --insecure-transport=false --insecure-skip-tls-verify get a)"
    node_stop 1
    secure --cert-file elsewhere.pem --key-file elsewhere.key
    tells "IP address mismatch" --cacert ca.pem
}

@test "a client ends at once if no attempt can succeed" {
    secure
    run "$COFRECTL" --command-timeout 1h --endpoints "${URL/https/http}" get a
    is "Error: cannot reach ${URL/https/http}: the server requires TLS; use https://" \
        "$output"
    run "$COFRECTL" --command-timeout 1h --endpoints "$URL" get a
    has "$output" "Error: cannot reach $URL: the remote certificate was rejected"
}

# public_ca_at PLACE COMMAND...: runs the command on a machine with its public
# CAs in this file.
public_ca_at() {
    local place=$DIR${1%/*}
    rm -rf "${DIR:?}/etc"
    mkdir -p "$place"
    cp /etc/hosts "$DIR/etc"
    cp ca.pem "$DIR$1"
    # shellcheck disable=SC2016 # for that shell
    unshare -m sh -c 'mount --bind "$0" /etc && exec "$@"' "$DIR/etc" "${@:2}"
}

@test "public CAs are found where each distribution keeps them" {
    local place
    unshare -m true 2>/dev/null || skip "no mount namespaces here"
    secure
    unset SSL_CERT_FILE SSL_CERT_DIR AWS_CA_BUNDLE
    export AWS_ENDPOINT_URL=$URL AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b
    run "$COFRECTL" backup list s3://bucket/folder
    has "$output" "certificate"
    for place in ssl/certs/ca-certificates.crt pki/tls/certs/ca-bundle.crt \
        ssl/ca-bundle.pem ssl/cert.pem; do
        is OK "$(public_ca_at "/etc/$place" "$COFRECTL" --endpoints "$URL" \
            put a "$place")"
        run public_ca_at "/etc/$place" "$COFRECTL" backup list \
            s3://bucket/folder
        has "$output" "404"
    done
}

# bats test_tags=first,access
@test "with a CA for clients each needs a certificate of it, on every listener" {
    local http metrics url who
    http=https://127.0.0.1:$(free_port)
    metrics=https://127.0.0.1:$(free_port)
    secure --trusted-ca-file ca.pem --listen-client-http-urls "$http" \
        --listen-metrics-urls "$metrics"
    is OK "$(ours --cacert ca.pem --cert client.pem --key client.key put a 1)"
    for url in "$http" "$metrics"; do
        has "$(web "$url/health" --cert client.pem --key client.key)" true
        run web "$url/health"
        [ "$status" != 0 ]
        for who in expired foreign; do
            run web "$url/health" --cert $who.pem --key $who.key
            [ "$status" != 0 ]
        done
    done
    for who in expired foreign; do
        run ours --command-timeout 2s --cacert ca.pem --cert $who.pem --key $who.key get a
        [ "$status" != 0 ]
    done
    tells "the remote side requires a client certificate" --cacert ca.pem
    wait_for 10 grep "peer did not return a certificate" "$DIR/1.log"
    wait_for 10 grep "certificate has expired" "$DIR/1.log"
}

# bats test_tags=access
@test "versions and ciphers are those that were asked for" {
    secure --tls-min-version TLS1.3
    has "$(web "$URL/health")" true
    run web "$URL/health" --tls-max 1.2
    [ "$status" != 0 ]
    node_stop 1
    secure --tls-max-version TLS1.2 \
        --cipher-suites TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
    has "$(web "$URL/health" --ciphers ECDHE-ECDSA-AES128-GCM-SHA256)" true
    run web "$URL/health" --ciphers ECDHE-ECDSA-AES256-GCM-SHA384
    [ "$status" != 0 ]
    run web "$URL/health" --tls-max 1.1 --ciphers DEFAULT@SECLEVEL=0
    [ "$status" != 0 ]
}

served_by() { # the kind of the certificate's key
    openssl s_client -connect "${URL#https://}" </dev/null 2>/dev/null |
        openssl x509 -noout -text | grep -q "$1"
}

watched_change() {
    ours --cacert ca.pem put a changed && grep -q changed "$DIR/watched"
}

# bats test_tags=access
@test "changed certificate files are loaded without a restart, invalid ones ignored" {
    cp server.pem "$DIR/now.pem"
    cp server.key "$DIR/now.key"
    secure --cert-file "$DIR/now.pem" --key-file "$DIR/now.key"
    served_by id-ecPublicKey
    # An open stream is not disturbed.
    "$COFRECTL" --endpoints "$URL" --cacert ca.pem watch a \
        >"$DIR/watched" 2>&1 3>&- &
    local watcher=$!
    wait_for 5 watched_change
    echo "half a fi" >"$DIR/now.key"
    has "$(web "$URL/health")" true
    wait_for 5 grep -q "continuing with the previous ones" "$DIR/1.log"
    cp rsa.key "$DIR/now.key"
    cp rsa.pem "$DIR/now.pem"
    wait_for 5 served_by rsaEncryption
    wait_for 10 watched_change
    kill "$watcher"
}

refused() { # TEXT FLAG...
    local text=$1
    shift
    run timeout 60 "$COFRE" --name m1 --data-dir "$DIR/none" \
        --listen-client-urls "$URL" --advertise-client-urls "$URL" \
        --listen-peer-urls "$(peer_url 1)" \
        --initial-advertise-peer-urls "$(peer_url 1)" \
        --initial-cluster "m1=$(peer_url 1)" "$@"
    is 1 "$status"
    has "$output" "$text"
    [ ! -e "$DIR/none/member" ]
}

ends_in_days() { # DAYS CERTIFICATE
    openssl x509 -noout -checkend $(($1 * 86400)) -in "$2"
}

@test "a warning names the certificate that ends soon; one made here is renewed" {
    local own=$DIR/1.data/fixtures/client
    new_cert soon ca serverAuth,clientAuth DNS:localhost,IP:127.0.0.1 -days 9
    new_cert later ca serverAuth,clientAuth DNS:localhost,IP:127.0.0.1 -days 90
    secure --cert-file soon.pem --key-file soon.key \
        --peer-cert-file later.pem --peer-key-file later.key \
        --peer-client-cert-file soon.pem --peer-client-key-file soon.key
    wait_for 10 grep -q 'expires soon.*"--cert-file"' "$DIR/1.log"
    wait_for 10 grep -q 'expires soon.*"--peer-client-cert-file"' "$DIR/1.log"
    is "" "$(grep 'expires soon.*"--peer-cert-file"' "$DIR/1.log")"
    node_stop 1
    mkdir -p "$own"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -subj /O=etcd -days 9 -keyout "$own/key.pem" -out "$own/cert.pem" \
        2>/dev/null
    secure --cert-file= --key-file= --auto-tls
    ends_in_days 300 "$own/cert.pem"
    is "" "$(grep "expires soon" "$DIR/1.log")"
}

# bats test_tags=access
@test "files that cannot be used end the start, with file and reason" {
    openssl ec -aes128 -passout pass:secret -in server.key \
        -out "$DIR/locked.key" 2>/dev/null
    : >"$DIR/empty"
    # A file with Windows line ends and text before the certificate is accepted.
    { echo "Bag Attributes" && cat server.pem; } | sed 's/$/\r/' \
        >"$DIR/windows.pem"
    refused "must be provided for client url $URL with HTTPS scheme"
    refused "KeyFile and CertFile must both be present[key: , cert: server.pem]" \
        --cert-file server.pem
    refused "open nowhere.pem: no such file or directory" \
        --cert-file nowhere.pem --key-file server.key
    refused "open $DIR: Is a directory" --cert-file "$DIR" --key-file server.key
    refused "$DIR/empty: no certificate found" \
        --cert-file "$DIR/empty" --key-file server.key
    refused "the key in client.key does not match the certificate in server.pem" \
        --cert-file server.pem --key-file client.key
    refused "the key is password-protected" \
        --cert-file server.pem --key-file "$DIR/locked.key"
    refused "$DIR/empty: no certificate found" --cert-file server.pem \
        --key-file server.key --trusted-ca-file "$DIR/empty"
    refused 'unexpected TLS cipher suite \"X\"' --cert-file server.pem \
        --key-file server.key --cipher-suites X
    refused 'unexpected TLS version \"TLS1.1\"' --tls-min-version TLS1.1 \
        --cert-file server.pem --key-file server.key
    secure --cert-file "$DIR/windows.pem"
    has "$(web "$URL/health")" true
}

# bats test_tags=access
@test "a handshake succeeds if its records arrive one by one" {
    local port version
    port=$(free_port)
    background relay python3 "$ROOT/tests/e2e/slow_relay.py" "$port" "$(<"$DIR/1.client")"
    for version in TLS1.2 TLS1.3; do
        secure --trusted-ca-file ca.pem --client-cert-auth --tls-max-version $version
        wait_for 30 "$COFRECTL" --endpoints "https://localhost:$port" --dial-timeout 20s \
            --cacert ca.pem --cert client.pem --key client.key put a 1
        node_stop 1
    done
}
