#!/usr/bin/env bats
# The certificates of a member with 1,000 open streams are replaced: new
# connections use the new files, and no stream ends.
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

@test "certificate, key, CA and revocations change, and 1,000 streams go on" {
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

    # Replaces the revocation list by one of the other CA, which has "old" and not "new".
    put_in_place both.pem clients.pem old.crl.der now.crl
    wait_for 10 gets_in new
    stays_out old
    all_hear new

    node_alive hold
    run ! grep lost hold.log
    is 1 "$(grep -c "continuing with the previous ones" 1.log)"
}

served_by_rsa() {
    openssl s_client -connect "${URL#https://}" -cert old.pem -key old.key \
        </dev/null 2>/dev/null | openssl x509 -noout -text |
        grep -q rsaEncryption
}
