#!/usr/bin/env bats
# TLS between members: verification of certificates, and the migration of a cluster to TLS.
# bats file_tags=access
load ../helper
load ../members
load ../inside
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup_file() {
    export PKI=$BATS_FILE_TMPDIR/pki
    mkdir "$PKI"
    cd "$PKI" || exit
    new_ca ca
    new_cert member ca serverAuth,clientAuth IP:127.0.0.1
    new_cert other ca serverAuth,clientAuth IP:127.0.0.1
    new_cert elsewhere ca serverAuth,clientAuth DNS:elsewhere.invalid,IP:192.0.2.7
    new_cert named ca serverAuth,clientAuth DNS:nowhere.test,DNS:*.members.test
    new_cert unknown ca clientAuth DNS:nowhere.test
    revoke ca other
}

setup() {
    cd "$PKI" || exit
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

with() { # CERTIFICATE: flags of a member that has it
    echo "--peer-cert-file=$PKI/$1.pem" "--peer-key-file=$PKI/$1.key" \
        "--peer-trusted-ca-file=$PKI/ca.pem" --peer-client-cert-auth=true
}

log_has() { # member text
    grep -qF -- "$2" "$DIR/$1.log"
}

# Two members accept each other. The third one has the certificate $1, and both log why
# they refuse it.
third_is_refused() { # CERTIFICATE REASON FLAG...
    local cert=$1 reason=$2 i
    shift 2
    PEER_SCHEME=https cluster_init 3
    export PEER_SCHEME=https
    printf '1\n2\n' >"$DIR/set"
    # shellcheck disable=SC2046 # words
    for i in 1 2; do node_start "$i" $(with member) "$@"; done
    # shellcheck disable=SC2046
    node_start 3 $(with "$cert") --peer-skip-client-san-verification
    for i in 1 2; do wait_for 15 node_healthy "$i"; done
    wait_for 15 log_has 1 "$reason"
    has "$(grep -F "$reason" "$DIR/1.log")" \
        "rejected connection on peer endpoint"
    [ "$cert" != elsewhere ] || wait_for 30 log_has 3 "does not include the address that this member connects from"
    is "" "$(curl -sf --max-time 1 "$(node_url 3)/health" | grep true)"
    cluster_stop
}

@test "a member needs a certificate for the address that it comes from" {
    third_is_refused elsewhere \
        "the connection comes from 127.0.0.1, but the certificate is for elsewhere.invalid, 192.0.2.7"
}

@test "a member's certificate must not be revoked, and has to be on the list" {
    third_is_refused other "certificate revoked (serial " \
        --peer-crl-file "$PKI/other.crl"
    third_is_refused other "client certificate authentication failed" \
        --peer-cert-allowed-cn member
}

@test "members make their own certificates" {
    export PEER_SCHEME=https
    start_cluster 3 --peer-auto-tls
    ctl put a 1
    is 600 "$(stat -c %a "$DIR/1.data/fixtures/peer/key.pem")"
    before=$(md5sum <"$DIR/1.data/fixtures/peer/cert.pem")
    node_stop 1
    node_start 1
    wait_for 15 node_healthy 1
    is "$before" "$(md5sum <"$DIR/1.data/fixtures/peer/cert.pem")"
    members_agree
}

# with_dns: nodes resolve the names in $DIR/hosts, and query two name servers of the test.
with_dns() {
    need_inside
    [ -n "$(command -v dnsmasq)" ] || skip "no dnsmasq here"
    inside_start "127.0.0.1
nameserver 127.0.0.2" 'mount --bind "$DIR/hosts" /etc/hosts'
    COFRE=$(enter cofre "$COFRE")
}

dns_is_up() { # LAST
    inside grep -q ": 0${1}00007F:0035 " /proc/net/udp
}

# dns_start LAST ARG...: starts a name server at 127.0.0.LAST.
dns_start() {
    background "dns$1" "$(enter dnsmasq "$(type -P dnsmasq)")" \
        --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts \
        --pid-file= --user=root --log-facility=- --bind-interfaces \
        --listen-address="127.0.0.$1" --local=/test/ --local=/arpa/ "${@:2}"
    wait_for 10 dns_is_up "$1"
}

# Starts a name server that never answers.
dns_start_silent() { # LAST
    dns_start "$1"
    node_signal "dns$1" STOP
}

# named I FLAG...: starts a member with TLS on all ports, whose URLs have its name.
named() {
    local port url
    port=$(<"$DIR/$1.peer") url=https://127.0.0.1:$(<"$DIR/$1.client")
    node_start "$1" --initial-advertise-peer-urls "https://m.members.test:$port" \
        --initial-cluster "$(sed "s,127.0.0.1,m.members.test,g" "$DIR/initial")" \
        --listen-client-urls "$url" --advertise-client-urls "$url" \
        --cert-file "$PKI/member.pem" --key-file "$PKI/member.key" \
        --peer-cert-file "$PKI/named.pem" --peer-key-file "$PKI/named.key" \
        --peer-trusted-ca-file "$PKI/ca.pem"
}

healthy() { # I
    inside curl -sf --max-time 2 --cacert "$PKI/ca.pem" \
        "https://127.0.0.1:$(<"$DIR/$1.client")/health" | grep -q '"true"'
}

@test "all DNS names of an address are checked, also with a slow name server" {
    local i
    PEER_SCHEME=https cluster_init 2
    export PEER_SCHEME=https
    echo "::1 localhost" >"$DIR/hosts"
    with_dns
    dns_start_silent 1 # the next server is queried after five seconds
    dns_start 2 --host-record=m.members.test,127.0.0.1 \
        --ptr-record=1.0.0.127.in-addr.arpa,first.test \
        --ptr-record=1.0.0.127.in-addr.arpa,m.members.test \
        --ptr-record=1.0.0.127.in-addr.arpa,last.test
    for i in 1 2; do named "$i"; done
    for i in 1 2; do wait_for 30 healthy "$i"; done
}

@test "a wildcard certificate for all members; an unresponsive name server blocks no other connection" {
    local i
    PEER_SCHEME=https cluster_init 2
    export PEER_SCHEME=https
    printf '127.0.0.1 localhost\n127.0.0.1 m.members.test\n' >"$DIR/hosts"
    with_dns
    dns_start_silent 1
    dns_start_silent 2
    for i in 1 2; do named "$i"; done
    for i in 1 2; do wait_for 15 healthy "$i"; done
    # These connections wait for the resolution of a name during the whole test.
    for i in {1..8}; do
        background "stranger$i" "$(enter openssl "$(type -P openssl)")" \
            s_client -ign_eof -connect "127.0.0.1:$(<"$DIR/1.peer")" \
            -cert "$PKI/unknown.pem" -key "$PKI/unknown.key"
    done
    for i in {1..8}; do
        wait_for 10 grep -q "Verify return code" "$DIR/stranger$i.log"
    done
    healthy 1
    is "" "$(grep "rejected connection" "$DIR/1.log")"
}

# moves I OLD NEW: a member listens at both URLs until the others know the new one, and
# then only at that.
moves() {
    local i=$1 old=$2 new=$3
    node_stop "$i"
    # shellcheck disable=SC2046
    run_member "$i" $(with member) --listen-peer-urls "$old,$new"
    wait_for 15 node_healthy "$i"
    writes_go_on
    ctl member update "$(id_of "$i")" --peer-urls "$new"
    writes_go_on
    node_stop "$i"
    # shellcheck disable=SC2046
    run_member "$i" $(with member) --listen-peer-urls "$new"
    wait_for 15 node_healthy "$i"
    writes_go_on
}

id_of() { # member: by its client's port, which stays
    ctl member list | grep "127.0.0.1:$(<"$DIR/$1.client")" | cut -d, -f1
}

@test "a cluster migrates to TLS and back, member by member, under writes" {
    local i plain=() secure=()
    start_cluster 3
    for i in 1 2 3; do
        plain[i]=$(peer_url "$i")
        secure[i]=${plain[i]/http:/https:}
    done
    writer_start
    for i in 1 2 3; do moves "$i" "${plain[i]}" "${secure[i]}"; done
    has "$(ctl member list)" "${secure[1]}"
    is "" "$(ctl member list | grep -F "${plain[1]},")"
    for i in 1 2 3; do moves "$i" "${secure[i]}" "${plain[i]}"; done
    writer_stop
    nothing_lost
    members_agree
}
