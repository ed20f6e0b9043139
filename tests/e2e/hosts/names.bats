#!/usr/bin/env bats
# cofrectl lookup, with which the start scripts resolve names: from /etc/hosts and from name
# servers that answer, refuse, truncate, delay or drop a query. One dnsmasq serves the domain
# "test" and forwards queries for "silent" to a second one, which is suspended.
load ../helper
load ../inside

setup_file() {
    need_inside
    [ -n "$(command -v dnsmasq)" ] || skip "no dnsmasq here"
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/names.XXXXXX")
    export DIR
    echo "10.9.8.7 known.by.file" >"$DIR/hosts"
    # shellcheck disable=SC2016 # for that shell
    inside_start 127.0.0.1 'mount --bind "$DIR/hosts" /etc/hosts'
    local i long=()
    # More addresses than fit into an answer by UDP.
    for i in $(seq 20); do
        long+=("--srv-host=_etcd-server._tcp.test,host-$i.of.a.long.name.test,2380")
    done
    server frozen 127.0.0.2 --host-record=late.silent,10.0.0.9
    server dns 127.0.0.1 --host-record=two.test,10.0.0.1,fd00::1 \
        --ptr-record=5.0.0.10.in-addr.arpa,app_cofre_1.net \
        --srv-host=_none._tcp.test --local=/test/ --server=/silent/127.0.0.2 \
        --log-queries "${long[@]}"
    kill -STOP "$(<"$DIR/frozen.pid")"
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

listens() { # ADDRESS
    inside ss -Huln "src $1:53" | grep -q .
}

server() { # NAME ADDRESS DNSMASQ-ARG...
    background "$1" nsenter -t "$(<"$DIR/ns.pid")" -m -n -- dnsmasq \
        --keep-in-foreground --conf-file=/dev/null --no-hosts --no-resolv \
        --bind-interfaces --listen-address="$2" --pid-file= --user=root \
        --log-facility=- "${@:3}"
    wait_for 10 listens "$2"
}

# Prints the answer in one line, and the status.
lookup() { # WORD...
    local status=0 said
    said=$(inside "$COFRECTL" lookup "$@" 2>"$DIR/error") || status=$?
    echo "$(sort <<<"$said" | xargs) $status"
}

@test "addresses of a name, and names of an address" {
    is "10.9.8.7 0" "$(lookup known.by.file)"
    is "10.0.0.1 fd00::1 0" "$(lookup two.test)"
    is "known.by.file 0" "$(lookup 10.9.8.7)"
    is "app_cofre_1.net 0" "$(lookup 10.0.0.5)"
}

@test "SRV records that exceed one packet" {
    is "$(for i in $(seq 20); do echo "host-$i.of.a.long.name.test:2380"; done |
        sort | xargs) 0" "$(lookup --srv _etcd-server._tcp.test)"
}

@test "a name that does not exist is distinguished from a timeout" {
    local name
    for name in no.test 10.0.0.77.test "--srv _no._tcp.test" \
        "--srv _none._tcp.test"; do
        # shellcheck disable=SC2086 # words
        is " 3" "$(lookup $name)"
        has "$(cat "$DIR/error")" "Error: name not found: ${name#--srv }"
    done
    is " 2" "$(lookup --command-timeout=300ms no.silent)"
    has "$(cat "$DIR/error")" "no name server responded to the query for no.silent within 300ms"
    is " 2" "$(lookup --command-timeout=300ms --srv _a._tcp.silent)"
    # dnsmasq refuses queries for which it has no upstream server.
    is " 2" "$(lookup refused.example)"
    has "$(cat "$DIR/error")" "no name server could resolve refused.example"
}

@test "a late answer is accepted" {
    inside "$COFRECTL" lookup --command-timeout=1m late.silent >"$DIR/late" 3>&- &
    wait_for 10 grep -q "forwarded late.silent" "$DIR/dns.log"
    [ ! -s "$DIR/late" ]
    kill -CONT "$(<"$DIR/frozen.pid")"
    wait "$!"
    is 10.0.0.9 "$(cat "$DIR/late")"
}
