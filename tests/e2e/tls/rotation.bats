#!/usr/bin/env bats
# The certificates of a member with 1,000 open streams are replaced: new
# connections use the new files, and only a revocation ends streams.
# bats file_tags=access
load ../helper
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

STREAMS=1000

setup() {
    cluster_init 1
    cd "$DIR" || exit
    URL=https://127.0.0.1:$(<1.client)
    new_ca ca
    new_ca next
    new_cert server ca serverAuth IP:127.0.0.1
    KIND=rsa:2048 new_cert renewed next serverAuth IP:127.0.0.1
    new_cert old ca clientAuth DNS:old
    new_cert new next clientAuth DNS:new
    revoke next new
    revoke ca old
    # A client that accepts both certificates.
    cat ca.pem next.pem >both.pem
}

teardown() {
    show_logs
    cluster_stop
}

# Each file is replaced by moving a new one over it.
put_in_place() { # FROM TO...
    while [ $# -gt 0 ]; do
        cp "$1" "$2.tmp"
        mv "$2.tmp" "$2"
        shift 2
    done
}

gets_in() { # CLIENT: with a new connection
    curl -sf --max-time 60 --cacert both.pem --cert "$1.pem" --key "$1.key" \
        "$URL/health"
}

stays_out() {
    ! gets_in "$1"
}

# Checks that every stream receives the event of a put.
all_hear() { # CLIENT that may write
    local revision
    revision=$("$COFRECTL" --endpoints "$URL" --cacert both.pem \
        --cert "$1.pem" --key "$1.key" put held x -w json |
        jq .header.revision)
    wait_for 30 grep -qx "all $revision" hold.log
}

@test "certificate, key, CA and revocations change, and 1,000 streams go on until they are revoked" {
    [ -x "$BUILD/tls/hold" ] || { echo "run make e2e" && return 1; }
    put_in_place server.pem now.pem server.key now.key ca.pem clients.pem \
        new.crl.der now.crl
    node_start 1 --listen-client-urls "$URL" --advertise-client-urls "$URL" \
        --cert-file now.pem --key-file now.key --client-cert-auth \
        --trusted-ca-file clients.pem --client-crl-file now.crl
    wait_for 15 grep -q "ready to serve client requests" 1.log
    "$BUILD/tls/hold" "$URL" $STREAMS 100 both.pem old.pem old.key \
        >hold.log 2>&1 3>&- </dev/null &
    echo $! >hold.pid
    wait_for 60 grep -qx open hold.log
    all_hear old

    # Certificate and key are moved one after the other, so they do not match
    # for a moment.
    put_in_place renewed.pem now.pem
    gets_in old
    put_in_place renewed.key now.key
    wait_for 10 served_by_rsa
    all_hear old

    # After the replacement of the clients' CA, new connections of the client whose
    # streams are open are refused.
    stays_out new
    put_in_place next.pem clients.pem
    wait_for 10 stays_out old
    # The certificate "new" is on the revocation list.
    stays_out new
    new_cert newer next clientAuth DNS:newer
    all_hear newer

    node_alive hold
    run ! grep lost hold.log

    # Replaces the revocation list by one of the other CA, which has "old" and not "new".
    put_in_place both.pem clients.pem old.crl.der now.crl
    wait_for 10 gets_in new
    stays_out old
    wait_for 30 grep -q lost hold.log
    is 1 "$(grep -c "continuing with the previous ones" 1.log)"
}

# Opens a connection with an endless watch, and keeps it open.
watch_as() { # NAME CLIENT TLS-OPTION...
    local body='{"create_request":{"key":"YQ=="}}'
    printf 'POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s' "${#body}" "$body" >request
    openssl s_client -ign_eof -connect "${URL#https://}" -cert "$2.pem" -key "$2.key" "${@:3}" \
        <request >"$1.log" 2>&1 3>&- &
    echo $! >"$1.pid"
    wait_for 30 grep -q '"created":true' "$1.log"
}

@test "revoking an intermediate CA closes the connections under it, even resumed ones" {
    local version
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout team.key \
        -out team.pem -subj /CN=team -days 30 -CA ca.pem -CAkey ca.key 2>/dev/null
    new_cert app team clientAuth DNS:app
    revoke ca team
    put_in_place new.crl.der now.crl
    node_start 1 --listen-client-urls "$URL" --advertise-client-urls "$URL" --cert-file server.pem \
        --key-file server.key --trusted-ca-file ca.pem --client-crl-file now.crl
    wait_for 30 gets_in old
    watch_as bystander old
    for version in 2 3; do
        watch_as "full$version" app "-tls1_$version" -cert_chain team.pem -sess_out session
        watch_as "resumed$version" app "-tls1_$version" -sess_in session
        grep -q '^Reused' "resumed$version.log"
    done
    put_in_place team.crl now.crl
    for version in 2 3; do
        wait_for 30 node_dead "full$version"
        wait_for 30 node_dead "resumed$version"
    done
    "$COFRECTL" --endpoints "$URL" --cacert ca.pem --cert old.pem --key old.key put a b
    wait_for 30 grep -q '"events"' bystander.log
}

served_by_rsa() {
    openssl s_client -connect "${URL#https://}" -cert old.pem -key old.key \
        </dev/null 2>/dev/null | openssl x509 -noout -text |
        grep -q rsaEncryption
}
