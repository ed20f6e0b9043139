#!/usr/bin/env bats
# The callers of changes: each member records its own clients, and cofrectl history queries all
# members.
load ../helper
load ../proxy
load ../users

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

# Prints the history without revisions and times. Repeats the query until it has the callers,
# because a member on a busy machine may answer too late.
history() { # MEMBER ARG...
    local member=$1
    shift
    ctl_on "$member" history "$@" | sed -E 's/^[0-9]+  [^"]*(by|from) /\1 /; s/^[0-9]+  [^"]*"/"/'
}

says() { # TEXT MEMBER ARG...
    local text=$1
    shift
    run history "$@"
    echo "$output"
    [ "$output" = "$text" ]
}

callers_file() { # MEMBER
    echo "$DIR/$1.data/member/callers"
}

has_noted() { # MEMBER TEXT
    grep -aq "$2" "$(callers_file "$1")"
}

put_by_curl() { # FROM KEY VALUE [ARG...]: through member 1
    local from=$1 body
    body="{\"key\":\"$(base64 <<<"$2")\",\"value\":\"$(base64 <<<"$3")\"}"
    shift 3
    curl -sf --interface "$from" "$(node_url 1)/v3/kv/put" -d "$body" "$@" \
        >/dev/null
}

# bats test_tags=access
@test "each change has the user and the address, from the member that recorded them" {
    cluster_init 3 --bcrypt-cost 4
    cluster_start
    add_people
    local i all lease
    for i in 1 2 3; do
        ctl_on "$i" --user ann:ann-canary put app/a "$i"
    done
    ctl_on 2 --user root:r00t-canary del app/a
    all='by "ann" from 127.0.0.1  "app/a" = "1"
by "ann" from 127.0.0.1  "app/a" = "2"
by "ann" from 127.0.0.1  "app/a" = "3"
by "root" from 127.0.0.1  "app/a" deleted'
    for i in 1 2 3; do
        wait_for 10 says "$all" "$i" --user ann:ann-canary app/a
    done
    wait_for 10 says "$all" 1 --user ann:ann-canary --prefix app/
    has "$(as_ann history app/a -w json | tail -n 1)" \
        ',"user":"root","address":"127.0.0.1","type":"delete"'
    refused "permission denied" as_ann history other
    # Keys that are deleted by the expiry of a lease have no caller.
    lease=$(as_root lease grant 1 | cut -d' ' -f2)
    as_root put app/short 1 --lease "$lease"
    has_gone() { [ -z "$(as_root get app/short)" ]; }
    wait_for 15 has_gone
    wait_for 10 says 'by "root" from 127.0.0.1  "app/short" = "1"
"app/short" deleted' 1 --user root:r00t-canary app/short
    # After a crash a member still has its callers.
    for i in 1 2 3; do
        wait_for 10 has_noted "$i" ann
    done
    node_kill 1
    node_kill 3
    node_start 3
    wait_for 15 node_healthy 3
    # If a member is down, the callers of its changes are unknown, which is not an error.
    wait_for 10 says "\"app/a\" = \"1\"
${all#*$'\n'}" 2 --user ann:ann-canary app/a
    node_start 1
    wait_for 15 node_healthy 1
    wait_for 10 says "$all" 2 --user ann:ann-canary app/a
}

@test "the address of those who use the JSON gateway, with and without TLS" {
    cluster_init 1
    cluster_start
    put_by_curl 127.0.0.2 a 1
    put_by_curl 127.0.0.3 a 2 -H 'Grpc-Metadata-X-Forwarded-For: 192.0.2.1:1' \
        -H 'X-Forwarded-For: 192.0.2.2'
    wait_for 10 says 'from 127.0.0.2  "a\n" = "1\n"
from 127.0.0.3  "a\n" = "2\n"' 1 $'a\n'
    node_stop 1
    node_start 1 --auto-tls \
        --listen-client-urls "https://127.0.0.1:$(<"$DIR/1.client")" \
        --advertise-client-urls "https://127.0.0.1:$(<"$DIR/1.client")"
    node_url() { echo "https://127.0.0.1:$(<"$DIR/$1.client")"; }
    wait_for 15 curl -skf "$(node_url 1)/health"
    put_by_curl 127.0.0.4 b 1 -k --http1.1
    put_by_curl 127.0.0.5 b 2 -k --http2
    export ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true ETCDCTL_INSECURE_TRANSPORT=false
    wait_for 10 says 'from 127.0.0.4  "b\n" = "1\n"
from 127.0.0.5  "b\n" = "2\n"' 1 $'b\n'
}

@test "a damaged file is replaced by an empty one, with a line in the log" {
    cluster_init 1
    cluster_start
    ctl put a 1
    node_stop 1
    printf x | dd of="$(callers_file 1)" bs=1 seek=12 conv=notrunc 2>/dev/null
    node_start 1
    wait_for 10 node_healthy 1
    has "$(cat "$DIR/1.log")" "the records of who made each change are damaged"
    ctl put a 2
    wait_for 10 says '"a" = "1"
from 127.0.0.1  "a" = "2"' 1 a
    node_stop 1
    node_start 1
    wait_for 10 node_healthy 1
    is 1 "$(grep -c "the records of who made each change are damaged" "$DIR/1.log")"
    wait_for 10 says '"a" = "1"
from 127.0.0.1  "a" = "2"' 1 a
}

@test "--note-callers=false records no callers and deletes existing records" {
    cluster_init 1
    cluster_start
    ctl put a 1
    wait_for 10 has_noted 1 127.0.0.1
    node_stop 1
    node_start 1 --note-callers=false
    wait_for 10 node_healthy 1
    ctl put a 2
    is '"a" = "1"
"a" = "2"' "$(history 1 a)"
    node_stop 1
    [ ! -e "$(callers_file 1)" ]
}

@test "callers are also available through a proxy" {
    cluster_init 1
    cluster_start
    proxy_start proxy
    ctl put a 1
    through proxy put a 2
    is 2 "$(through proxy history a | grep -c '  "a" = ')"
}
