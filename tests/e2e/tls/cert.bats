#!/usr/bin/env bats
# cofrectl cert: its certificates are checked by the openssl command, by a node and by etcd's
# clients.
load ../helper
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup() {
    mkdir "$BATS_TEST_TMPDIR/pki"
    cd "$BATS_TEST_TMPDIR/pki" || exit
}

teardown() {
    show_logs
    cluster_stop
}

cert() {
    "$COFRECTL" cert "$@"
}

mode() {
    stat -c %a "$1"
}

fails() { # STATUS TEXT ARG...
    local status_wanted=$1 text=$2
    shift 2
    run cert "$@"
    is "$status_wanted" "$status"
    has "$output" "$text"
}

# bats test_tags=access
@test "a CA, a node and a client, as openssl sees them" {
    local host
    umask 0
    cert ca
    cert node n1 n1.example.com,192.0.2.10 '*.cofre.ns.svc' 2001:db8::1
    cert client root
    openssl verify -CAfile ca.pem -purpose sslserver n1.pem
    openssl verify -CAfile ca.pem -purpose sslclient n1.pem root.pem
    run openssl verify -CAfile ca.pem -purpose sslserver root.pem
    [ "$status" != 0 ]
    for host in n1 localhost n1.example.com cofre-0.cofre.ns.svc; do
        has "$(openssl x509 -in n1.pem -noout -checkhost $host)" \
            "does match"
    done
    for host in 127.0.0.1 ::1 192.0.2.10 2001:db8::1; do
        has "$(openssl x509 -in n1.pem -noout -checkip $host)" "does match"
    done
    has "$(openssl x509 -in n1.pem -noout -checkhost n2)" "NOT match"
    is "subject=CN = root" "$(openssl x509 -in root.pem -noout -subject)"
    is "600 600 600" "$(mode ca.key) $(mode n1.key) $(mode root.key)"
}

# bats test_tags=access
@test "nothing is replaced without --force" {
    local before
    fails 128 "no CA found in ." node n1
    cert ca
    before=$(cat ca.key)
    fails 128 "ca.pem already exists" ca
    fails 128 "ca.pem is reserved for the CA" client ca --force
    cert client root
    rm root.pem
    fails 128 "root.key already exists" client root
    cert client root --force
    is "$before" "$(cat ca.key)"
    cert ca --force
    [ "$before" != "$(cat ca.key)" ]
    is 600 "$(mode ca.key)"
}

@test "invalid arguments are refused, and nothing is written" {
    cert ca
    fails 3 '"a b" is not a valid host name or IP address' node n1 "a b"
    fails 3 "do not include a scheme or port" node n1 https://n1:2379
    fails 3 "string too long" client "$(printf 'x%.0s' {1..70})"
    fails 128 "cannot be used as a file name" client ../root
    fails 128 "--days must be a positive number" client root --days 0
    fails 3 "certificate validity must be from 1 to" client root --days 9999999
    fails 1 "cert client requires one name" client
    fails 3 "does not match the certificate in" client root --ca-key \
        <(openssl genpkey -algorithm ed25519)
    is "ca.key ca.pem" "$(echo *)"
}

@test "renewal: the same names and key, for others' certificates too" {
    local key
    new_ca ca
    KIND=rsa:2048 new_cert old ca serverAuth DNS:a.example,IP:192.0.2.1
    key=$(openssl x509 -in old.pem -noout -pubkey)
    has "$(cert renew --within 20 old.pem)" "old.pem: not renewed, valid until"
    has "$(openssl x509 -in old.pem -checkend 3000000)" "will expire"
    has "$(cert renew --within 40 old.pem)" "old.pem: valid until"
    # The certificate does not outlive its CA.
    has "$(openssl x509 -in old.pem -checkend 3000000)" "will expire"
    cert renew ca.pem
    cert renew old.pem
    has "$(openssl x509 -in old.pem -checkend 30000000)" "will not expire"
    is "$key" "$(openssl x509 -in old.pem -noout -pubkey)"
    has "$(openssl x509 -in old.pem -noout -checkhost a.example)" "does match"
    openssl verify -CAfile ca.pem -purpose sslserver old.pem
    cert renew --new-key old.pem
    [ "$key" != "$(openssl x509 -in old.pem -noout -pubkey)" ]
    is "$(openssl pkey -in old.key -pubout)" \
        "$(openssl x509 -in old.pem -noout -pubkey)"
    has "$(cert show old.pem)" "RSA, 2048 bits, in old.key"
    fails 128 "is a CA, and a new key" renew --new-key ca.pem
    new_ca stranger
    fails 3 "old.pem was signed by a different CA" renew --ca stranger.pem old.pem
}

@test "show describes the certificates and ends with 1 if one is invalid" {
    cert ca
    cert node n1
    new_ca stranger
    new_cert old ca clientAuth DNS:x -days -1
    run cert show n1.pem ca.pem
    is 0 "$status"
    has "$output" "subject     CN=n1"
    has "$output" "host names  n1, localhost, 127.0.0.1, ::1"
    has "$output" "usage       servers and clients"
    has "$output" "signed by   CN=cofre CA"
    has "$output" " days left"
    has "$output" "EC P-256, in n1.key"
    has "$output" "signature   made by the CA in ca.pem"
    fails 1 "n1.pem was signed by a different CA" show n1.pem stranger.pem
    fails 1 "old.pem has expired" show old.pem
    fails 1 "old.key does not match any" show n1.pem old.key
    cp old.key n1.key
    fails 1 "n1.key does not match the certificate next to it" show n1.pem
    fails 3 "open nowhere.pem: no such file" show nowhere.pem
    fails 1 "cert show requires a file" show
}

@test "a node and its clients accept new and renewed certificates" {
    local url c
    cert ca --dir ca
    cert node m1 --ca ca/ca.pem
    cert client root --ca ca/ca.pem
    cluster_init 1
    url=https://127.0.0.1:$(<"$DIR/1.client")
    node_start 1 --listen-client-urls "$url" --advertise-client-urls "$url" \
        --cert-file m1.pem --key-file m1.key --trusted-ca-file ca/ca.pem
    wait_for 15 grep -q "ready to serve client requests" "$DIR/1.log"
    for c in "$COFRECTL" $ETCDCTL37; do
        is OK "$("$c" --endpoints "$url" --cacert ca/ca.pem --cert root.pem \
            --key root.key put a 1)"
    done
    cert renew --ca ca/ca.pem --new-key m1.pem root.pem
    cert renew ca/ca.pem
    for c in "$COFRECTL" $ETCDCTL37; do
        is "$(printf 'a\n1')" "$("$c" --endpoints "$url" --cacert ca/ca.pem \
            --cert root.pem --key root.key get a)"
    done
    has "$(cat "$DIR/1.log")" "reloaded changed certificate files"
}

keeper() { # NAME...: the script of the image, in folders of this test
    CA=$PWD/ca CERTIFICATES=$PWD/nodes PATH=$PWD/bin:$PATH \
        COFRE_LIBRARY=$ROOT/deploy/init "$ROOT/deploy/init/certificates.sh" make "$@"
}

@test "the image's script makes what is missing, and only that" {
    local before
    mkdir bin nodes
    ln -s "$COFRECTL" bin/cofrectl
    keeper a '[2001:db8::1]'
    has "$(openssl x509 -in nodes/node.pem -noout -checkip 2001:db8::1)" \
        "does match"
    openssl verify -CAfile nodes/ca.pem -purpose sslclient nodes/*.pem
    before=$(cat ca/* nodes/*)
    keeper a '[2001:db8::1]'
    is "$before" "$(cat ca/* nodes/*)"
    # A certificate that ends soon is renewed with the same key, also that of a client.
    # Certificates of another CA are ignored.
    cert renew --ca ca/ca.pem --days 50 nodes/node.pem
    cert client me --ca ca/ca.pem --dir nodes --days 9
    new_ca stranger
    new_cert alien stranger clientAuth DNS:x -days -1
    mv alien.* nodes
    before=$(cat nodes/node.key)
    keeper a '[2001:db8::1]'
    has "$(openssl x509 -in nodes/node.pem -checkend 30000000)" \
        "will not expire"
    is "$before" "$(cat nodes/node.key)"
    has "$(openssl x509 -in nodes/me.pem -checkend 30000000)" "will not expire"
    # After a change of the names or of the CA, or the loss of a file, certificates are made again.
    keeper a b
    has "$(openssl x509 -in nodes/node.pem -noout -checkhost b)" "does match"
    rm nodes/root.key
    keeper a b
    cert show nodes/root.pem ca/ca.pem
    cert ca --dir ca --force
    keeper a b
    openssl verify -CAfile nodes/ca.pem nodes/node.pem nodes/root.pem
    # If only one file of the CA exists, no new CA is made, because the other file may be stored
    # elsewhere.
    rm ca/ca.key
    run keeper a b c
    [ "$status" != 0 ]
    has "$output" "ca/ca.key"
    COFRE_LIBRARY=$ROOT/deploy/init run "$ROOT/deploy/init/certificates.sh" nonsense
    is 1 "$status"
}

# bats test_tags=access
@test "a renewal does not revive a revoked key" {
    cert ca
    cert client app --days 20
    cert client other --days 20
    cert revoke app.pem
    cp app.pem other.pem ..
    has "$(cert renew --within 30 ./*.pem)" "app.pem: not renewed, because it is revoked"
    cmp app.pem ../app.pem
    run -1 cmp other.pem ../other.pem
    cert renew --new-key app.pem
    run -1 cmp app.pem ../app.pem
}

@test "revocation lists are numbered, and name the key of their CA" {
    local name
    cert ca
    for name in a b; do
        cert client $name
        cert revoke $name.pem
    done
    is crlNumber=0x02 "$(openssl crl -inform DER -in revoked.crl -CAfile ca.pem -noout -crlnumber 2>/dev/null)"
    has "$(openssl crl -inform DER -in revoked.crl -noout -text)" \
        "$(openssl x509 -in ca.pem -noout -ext subjectKeyIdentifier | awk 'END { print $1 }')"
}
