#!/usr/bin/env bats
# Endpoints by DNS SRV records, in separate namespaces. A dnsmasq answers at
# 127.0.0.1 and ::1 for the domain "test" only.
load ../helper
load ../inside
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

curl() {
    inside "$(type -P curl)" "$@"
}

node_healthy() {
    has "$(curl -sf --max-time 2 "$(node_url "$1")/health")" '"true"'
}

setup() {
    need_inside
    [ -n "$(command -v dnsmasq)" ] || skip "no dnsmasq here"
    cluster_init 3
    inside_start 127.0.0.1
    COFRE=$(enter cofre "$COFRE")
    ln -s "$COFRECTL" "$DIR/etcdctl"
    AS_ETCDCTL=$(enter as_etcdctl "$DIR/etcdctl")
    COFRECTL=$(enter cofrectl "$COFRECTL")
    ETCD=$(enter etcd "${ETCD:-}")
    ETCDCTL37=$(enter etcdctl37 "$ETCDCTL37")
    both=("$COFRECTL" "$AS_ETCDCTL")
    ! has_peer ETCDCTL37 || both+=("$ETCDCTL37")
}

teardown() {
    show_logs
    cluster_stop
}

listens() { # port
    inside grep -qsi "$(printf ':%04X [0-9A-F]*:0000 0A' "$1")" /proc/net/tcp
}

dns_is_up() {
    inside grep -q ':0035 ' /proc/net/udp &&
        inside grep -q ':0035 ' /proc/net/udp6
}

dns_is_down() {
    ! dns_is_up
}

# dns_start [ARG...]: starts the name server, which resolves m1.test to m3.test
# to this machine.
dns_start() {
    background dns nsenter -t "$(<"$DIR/ns.pid")" -m -n -- dnsmasq \
        --keep-in-foreground --conf-file=/dev/null --no-hosts --no-resolv \
        --bind-interfaces --listen-address=127.0.0.1,::1 --pid-file= \
        --user=root --log-facility=- --local=/test/ \
        --host-record=m1.test,127.0.0.1 --host-record=m2.test,127.0.0.1 \
        --host-record=m3.test,127.0.0.1 "$@"
    wait_for 10 dns_is_up
}

# srv SERVICE.DOMAIN MEMBER [PRIORITY WEIGHT]: prints the argument of dnsmasq
# for a record.
srv() {
    local service=${1%%.*} domain=${1#*.}
    echo "--srv-host=_$service._tcp.$domain,m$2.test,$(<"$DIR/$2.client"),\
${3:-0},${4:-0}"
}

# Prints etcd's error text for a failed query.
lookup_error() { # DOMAIN REASON [SERVER]
    local on=${3- on 127.0.0.1:53}
    echo "dns lookup errors: lookup _etcd-client-ssl._tcp.$1$on: $2 and \
lookup _etcd-client._tcp.$1$on: $2"
}

# ---- clients

@test "a client finds its endpoints, by flag and by environment" {
    local c
    dns_start "$(srv etcd-client.a.test 1)" \
        "$(srv etcd-client-two.a.test 2)" "$(srv etcd-client.late.test 3 2 0)" \
        "--srv-host=_etcd-client._tcp.late.test,m1.test,1,1,0"
    cluster_start
    for c in "${both[@]}"; do
        is OK "$("$c" -d a.test put k "$c")"
        is "$(printf 'k\n%s' "$c")" "$("$c" --discovery-srv a.test get k)"
        is "$(printf 'k\n%s' "$c")" "$(ETCDCTL_DISCOVERY_SRV=a.test "$c" get k)"
        is OK "$("$c" -d a.test --discovery-srv-name two put k2 v)"
        # The endpoints from DNS replace --endpoints. One that cannot be reached
        # is skipped.
        is OK "$("$c" --endpoints=127.0.0.1:1 -d late.test put k2 v)"
    done
    # All commands of cofrectl use them. The endpoint commands of etcdctl use
    # --endpoints.
    has "$("$COFRECTL" -d a.test endpoint health 2>&1)" \
        "http://m1.test.:$(<"$DIR/1.client") is healthy"
    has "$("$COFRECTL" -d a.test --discovery-srv-name two endpoint health 2>&1)" \
        "http://m2.test.:$(<"$DIR/2.client") is healthy"
    is OK "$(COFRECTL_DISCOVERY_SRV=a.test COFRECTL_DISCOVERY_SRV_NAME=two \
        "$COFRECTL" put k3 v)"
}

# All clients print the same error and have the same exit status.
all_fail() { # TEXT ARG...
    local c text=$1
    shift
    for c in "${both[@]}"; do
        run -1 --separate-stderr "$c" "$@" get k
        is "" "$output"
        # shellcheck disable=SC2154 # bats sets it
        is "Error: $text" "$stderr"
    done
}

@test "no records: whose fault it is" {
    dns_start --txt-record=_etcd-client._tcp.other.test,x \
        --srv-host=_etcd-client._tcp.none.test \
        --dns-rr=_etcd-client._tcp.odd.test,33,00010001094b0361206200
    all_fail "$(lookup_error nobody.test "no such host")" -d nobody.test
    all_fail "$(lookup_error other.test "no such host")" -d other.test
    all_fail "$(lookup_error "no name" "no such host" "")" -d "no name"
    all_fail "$(lookup_error elsewhere. "server misbehaving")" -d elsewhere.
    # A target whose name contains a blank.
    all_fail "dns lookup errors: lookup _etcd-client-ssl._tcp.odd.test on \
127.0.0.1:53: no such host and lookup odd.test: DNS response contained records \
which contain invalid names" -d odd.test
    # The target "." means that there is no service (RFC 2782).
    run -1 "$COFRECTL" -d none.test get k
    is "Error: $(lookup_error none.test "no such host")" "$output"
    # An error names the server that has sent it. A server that does not answer
    # is skipped.
    printf 'nameserver 127.0.0.9\nnameserver ::1\n' >"$DIR/resolv.conf"
    all_fail "$(lookup_error nobody.test "no such host" " on [::1]:53")" \
        -d nobody.test
    printf 'nameserver 127.0.0.9\noptions timeout:1 attempts:1\n' \
        >"$DIR/resolv.conf"
    run -1 "$COFRECTL" -d nobody.test get k
    is "Error: $(lookup_error nobody.test "the server cannot be reached" \
        " on 127.0.0.9:53")" "$output"
}

@test "the search list of resolv.conf, and servers in turn" {
    local c
    dns_start "$(srv etcd-client.svc.deep.test 1)"
    cluster_start
    printf '%s\n' "nameserver 127.0.0.9" "nameserver ::1" \
        "nameserver 127.0.0.1" "search no.test deep.test" >"$DIR/resolv.conf"
    for c in "${both[@]}"; do
        is OK "$("$c" -d svc put k v)"
    done
    all_fail "$(lookup_error svc. "server misbehaving")" -d svc.
    echo "options ndots:5" >>"$DIR/resolv.conf"
    for c in "${both[@]}"; do
        is OK "$("$c" -d svc put k v)"
        is OK "$("$c" -d svc.deep.test put k v)"
    done
}

@test "an answer that needs TCP; more records than are taken" {
    local c i records=()
    for i in $(seq 1 64); do
        records+=("--host-record=a-name-of-some-length-$i.test,127.0.0.1"
            "--srv-host=_etcd-client._tcp.many.test,\
a-name-of-some-length-$i.test,$(<"$DIR/1.client"),$i")
    done
    dns_start "${records[@]}" "$(srv etcd-client-ssl.more.test 1)" \
        "${records[@]//many.test/more.test}"
    node_start 1
    node_start 2
    wait_for 15 node_healthy 1
    for c in "${both[@]}"; do
        is OK "$("$c" -d many.test put k v)"
    done
    run -0 "$COFRECTL" -d many.test endpoint health
    is 64 "$(grep -c "is healthy" <<<"$output")"
    run -1 "$COFRECTL" -d more.test get k
    is "Error: SRV records of more.test: more than 64" "$output"
}

# Starts a member with TLS for clients and a certificate for mN.test.
node_start_tls() { # MEMBER
    local host=m$1.test url
    url=https://127.0.0.1:$(<"$DIR/$1.client")
    new_cert "$host" ca serverAuth "DNS:$host"
    node_start "$1" --listen-client-urls "$url" --advertise-client-urls "$url" \
        --cert-file "$DIR/$host.pem" --key-file "$DIR/$host.key"
}

ready() { # MEMBER
    grep -q "ready to serve client requests" "$DIR/$1.log"
}

refuses() { # TEXT FLAG...
    "$COFRECTL" --command-timeout=1s "${@:2}" get k 2>&1 | grep -qF "$1"
}

# bats test_tags=access
@test "servers with TLS are asked with it, by their own names" {
    local c i port
    cd "$DIR" || return
    new_ca ca
    dns_start "$(srv etcd-client-ssl.tls.test 1)" \
        "$(srv etcd-client-ssl.mixed.test 2)" \
        "$(srv etcd-client.mixed.test 3)" "$(srv etcd-client.plain.test 3)" \
        "--srv-host=_etcd-client-ssl._tcp.wrong.test,m3.test,$(<"$DIR/1.client")"
    node_start_tls 1
    node_start_tls 2
    node_start 3
    for i in 1 2 3; do wait_for 15 ready "$i"; done
    port=$(<"$DIR/3.client")
    for c in "${both[@]}"; do
        is OK "$("$c" -d tls.test --cacert "$DIR/ca.pem" put k "$c")"
        run --separate-stderr "$c" -d mixed.test --insecure-discovery=false \
            --cacert "$DIR/ca.pem" get k --print-value-only
        is "$c" "$output"
        # shellcheck disable=SC2154 # bats sets it
        is "ignoring discovered insecure endpoint \"http://m3.test.:$port\"" \
            "$stderr"
        # No record is usable, so --endpoints is used, with TLS, which this
        # endpoint does not have.
        run -1 "$c" -d plain.test --insecure-discovery=false \
            --endpoints "127.0.0.1:$port" --command-timeout=1s put k lost
        run -1 "$c" -d wrong.test --cacert "$DIR/ca.pem" \
            --command-timeout=1s put k lost
    done
    wait_for 30 refuses "hostname mismatch (it is for m1.test" -d wrong.test \
        --cacert "$DIR/ca.pem"
    wait_for 30 refuses "unable to get local issuer" -d tls.test
    is "$c" "$("$COFRECTL" -d plain.test get k --print-value-only)"
}

# ---- gateway and gRPC proxy

# proxy_start WORD FLAG...: starts the "gateway" or "grpc-proxy", and writes its
# port to $DIR/port.
proxy_start() {
    local word=$1
    shift
    free_port >"$DIR/port"
    background "$word" "${PROXY:-$COFRE}" "$word" start \
        --listen-addr "127.0.0.1:$(<"$DIR/port")" "$@"
    wait_for 10 listens "$(<"$DIR/port")"
}

through() {
    "$COFRECTL" --endpoints="127.0.0.1:$(<"$DIR/port")" "$@"
}

id_of() { # client arguments: the id of the member that answers
    "$@" endpoint status -w json | jq .[0].Status.header.member_id
}

leads_to() { # MEMBER: a new connection through the gateway ends there
    [ "$(id_of through)" = "$(<"$DIR/$1.id")" ]
}

note_ids() {
    local i
    for i in $(members); do id_of ctl_on "$i" >"$DIR/$i.id"; done
}

@test "gateway: the lowest priority first, the next when it is gone, and back" {
    local i
    dns_start "$(srv etcd-client.g.test 1 10 1)" \
        "$(srv etcd-client.g.test 2 5 1)" "$(srv etcd-client.g.test 3 20 1)"
    cluster_start
    note_ids
    proxy_start gateway --discovery-srv g.test --insecure-discovery \
        --retry-delay 1s
    has "$(<"$DIR/gateway.log")" '"discovered cluster from SRV"'
    is OK "$(through put k v)"
    for i in $(seq 1 10); do leads_to 2; done
    node_kill 2
    for i in $(seq 1 10); do leads_to 1; done
    has "$(<"$DIR/gateway.log")" \
        "\"address\":\"m2.test.:$(<"$DIR/2.client")\""
    node_kill 1
    for i in $(seq 1 10); do leads_to 3; done
    node_start 2
    wait_for 20 leads_to 2
}

@test "gateway: by weight, and in turn without" {
    dns_start "$(srv etcd-client.w.test 1 1 1)" \
        "$(srv etcd-client.w.test 2 1 2)" "$(srv etcd-client.w.test 3 2 9)" \
        "$(srv etcd-client-turn.w.test 1)" "$(srv etcd-client-turn.w.test 2)"
    local i first
    cluster_start
    note_ids
    proxy_start gateway --discovery-srv w.test --insecure-discovery
    wait_for 30 leads_to 1
    wait_for 30 leads_to 2
    for i in $(seq 1 20); do run ! leads_to 3; done
    node_kill gateway
    proxy_start gateway --discovery-srv w.test --insecure-discovery \
        --discovery-srv-name turn
    first=1
    leads_to 1 || first=2
    for i in 1 2 3 4; do
        leads_to $((3 - first))
        leads_to $first
    done
}

@test "gateway: records with TLS are as good; others only when they are wanted" {
    dns_start "$(srv etcd-client-ssl.s.test 2)" "$(srv etcd-client.s.test 3)" \
        "$(srv etcd-client.p.test 3)" \
        "--srv-host=_etcd-client-ssl._tcp.dead.test,m1.test,1"
    cluster_start
    note_ids
    local i
    for PROXY in "$COFRE" $ETCD; do
        rm -f "$DIR/gateway.log"
        proxy_start gateway --discovery-srv s.test \
            --endpoints "127.0.0.1:$(<"$DIR/1.client")"
        for i in 1 2 3 4; do leads_to 2; done
        has "$(<"$DIR/gateway.log")" "failed to validate discovered endpoints"
        has "$(<"$DIR/gateway.log")" \
            "\\\"http://m3.test.:$(<"$DIR/3.client")\\\" is insecure"
        node_kill gateway
        for domain in p dead; do
            proxy_start gateway --discovery-srv $domain.test \
                --endpoints "127.0.0.1:$(<"$DIR/1.client")"
            for i in 1 2 3 4; do leads_to 1; done
            node_kill gateway
        done
    done
}

# cofre and etcd print the same errors if they cannot start.
proxies_say() { # TEXT ARG...
    local p text=$1
    shift
    for p in "$COFRE" $ETCD; do
        run -1 timeout 30 "$p" "$@"
        is "$text" "$(grep -v '^{' <<<"$output")"
    done
}

@test "proxies that do not start: no records, a loop" {
    local port word
    port=$(free_port)
    dns_start "--srv-host=_etcd-client._tcp.loop.test,m1.test,$port" \
        "--srv-host=_etcd-client._tcp.lost.test,nowhere.test,$port"
    for word in gateway grpc-proxy; do
        proxies_say "$(lookup_error nobody.test "no such host")" \
            $word start --listen-addr "127.0.0.1:$port" \
            --discovery-srv nobody.test
    done
    printf 'nameserver %s\n' ::9 127.0.0.9 ::1 >"$DIR/resolv.conf"
    proxies_say "$(lookup_error nobody.test "no such host" " on [::1]:53")" \
        gateway start --discovery-srv nobody.test
    printf 'nameserver %s\n' ::9 127.0.0.1 ::1 >"$DIR/resolv.conf"
    proxies_say "SRV or endpoint (m1.test.:$port->127.0.0.1:$port) should not \
resolve to the gateway listen addr (127.0.0.1:$port)" \
        gateway start --listen-addr "127.0.0.1:$port" \
        --discovery-srv loop.test --insecure-discovery
    proxies_say "failed to resolve endpoint host: nowhere.test." \
        gateway start --listen-addr "127.0.0.1:$port" \
        --discovery-srv lost.test --insecure-discovery
}

@test "gRPC proxy: members by their records, plain ones only when wanted" {
    dns_start "$(srv etcd-client.g.test 1)" "$(srv etcd-client.g.test 2)" \
        "--srv-host=_etcd-client-ssl._tcp.dead.test,m1.test,1"
    cluster_start
    for PROXY in "$COFRE" $ETCD; do
        proxy_start grpc-proxy --discovery-srv g.test --insecure-discovery
        is OK "$(through put k v)"
        is "$(printf 'k\nv')" "$(through get k)"
        node_kill grpc-proxy
        for domain in g dead; do
            proxy_start grpc-proxy --discovery-srv $domain.test \
                --endpoints "127.0.0.1:$(<"$DIR/3.client")"
            is "$(printf 'k\nv')" "$(through get k)"
            node_kill grpc-proxy
        done
    done
    has "$(<"$DIR/grpc-proxy.log")" \
        "\\\"http://m1.test.:$(<"$DIR/1.client")\\\" is insecure"
}

# bats test_tags=access
@test "records with TLS: their certificates are tested" {
    local url
    dns_start "$(srv etcd-client-ssl.tls.test 1)"
    cd "$DIR" || exit
    new_ca ca
    new_ca stranger
    new_cert server ca serverAuth "DNS:*.test"
    url=https://127.0.0.1:$(<1.client)
    node_start 1 --initial-cluster "m1=$(peer_url 1)" \
        --listen-client-urls "$url" --advertise-client-urls "$url" \
        --cert-file "$DIR/server.pem" --key-file "$DIR/server.key"
    wait_for 15 grep -q "ready to serve client requests" 1.log
    proxy_start grpc-proxy --discovery-srv tls.test --cacert "$DIR/ca.pem"
    is OK "$(through put k v)"
    node_kill grpc-proxy
    proxy_start gateway --discovery-srv tls.test --trusted-ca-file "$DIR/ca.pem"
    has "$(<gateway.log)" "using validated discovered SRV endpoints"
    curl -sS -k --max-time 60 "https://127.0.0.1:$(<port)/health" | grep true
    node_kill gateway
    proxy_start gateway --discovery-srv tls.test \
        --trusted-ca-file "$DIR/stranger.pem"
    has "$(<gateway.log)" "failed to validate discovered endpoints"
    has "$(<gateway.log)" "certificate was rejected"
    node_kill gateway
    run -1 "$COFRE" gateway start --listen-addr "127.0.0.1:$(<port)" \
        --discovery-srv tls.test --trusted-ca-file /nowhere.pem
    is "open /nowhere.pem: no such file or directory" "$output"
}

# ---- discovery of the initial members

# Starts a node that knows the members only from SRV records.
found_start() { # MEMBER [FLAG...]
    node_start "$1" --initial-cluster "" --discovery-srv c.test \
        --initial-advertise-peer-urls "http://m$1.test:$(<"$DIR/$1.peer")" \
        "${@:2}"
}

@test "a cluster forms from SRV records, and needs them only once" {
    local i records=()
    for i in 1 2 3; do
        records+=("--srv-host=_etcd-server._tcp.c.test,m$i.test,$(<"$DIR/$i.peer")")
    done
    dns_start "${records[@]}"
    for i in 1 2 3; do found_start "$i"; done
    for i in 1 2 3; do wait_for 15 node_healthy "$i"; done
    is OK "$(ctl put k v)"
    is "m1 m2 m3" "$(ctl member list | cut -d, -f3 | sort | xargs)"
    kill "$(<"$DIR/dns.pid")"
    wait_for 10 dns_is_down
    dns_start # without records of the service
    node_kill 2
    found_start 2
    wait_for 15 node_healthy 2
}

# A forged record could name any host that has a certificate of a public CA.
# bats test_tags=access
@test "members by SRV records, without a CA file: certificates for the domain" {
    local i program records=()
    cd "$DIR" || return
    new_ca ca
    new_cert domain ca serverAuth,clientAuth DNS:d.test
    export SSL_CERT_FILE=$DIR/ca.pem PEER_SCHEME=https
    for i in 1 2; do
        records+=("--srv-host=_etcd-server-ssl._tcp.d.test,m$i.test,$(<"$i.peer")")
    done
    dns_start "${records[@]}"
    for program in "$COFRE" ${ETCD:-}; do
        rm -rf [12].data
        for _ in new again; do
            for i in 1 2; do
                COFRE=$program found_start "$i" --discovery-srv d.test \
                    --initial-advertise-peer-urls \
                    "https://m$i.test:$(<"$i.peer")" \
                    --peer-cert-file "$DIR/domain.pem" \
                    --peer-key-file "$DIR/domain.key"
            done
            for i in 1 2; do wait_for 15 node_healthy "$i"; done
            for i in 1 2; do node_kill "$i"; done
            # From its second start on an etcd requires other certificates.
            [ "$program" = "$COFRE" ] || break
        done
    done
}

@test "a node that SRV records do not name, or that has no records, says so" {
    dns_start "--srv-host=_etcd-server._tcp.c.test,m2.test,1"
    found_start 1
    wait_for 10 node_dead 1
    grep -q "this member is not listed in the SRV records" "$DIR/1.log"
    grep -q "0=http://m2.test:1" "$DIR/1.log"
    found_start 2 --discovery-srv none.test
    wait_for 10 node_dead 2
    grep -q "_etcd-server-ssl._tcp.none.test" "$DIR/2.log"
    found_start 3 --initial-cluster a=http://m3.test:1
    wait_for 10 node_dead 3
    grep -q "multiple discovery or bootstrap flags are set" "$DIR/3.log"
}
