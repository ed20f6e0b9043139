#!/usr/bin/env bats
# Commands that open additional connections: to a second cluster, or to the metrics of a server.
# Both servers require a client certificate, each from a different CA.
load ../helper

setup_file() {
    local side
    cd "$BATS_FILE_TMPDIR" || exit
    for side in from to; do
        "$COFRECTL" cert ca --dir $side
        "$COFRECTL" cert node m1 --ca $side/ca.pem --dir $side
        "$COFRECTL" cert client root --ca $side/ca.pem --dir $side
        cluster_init 1
        mv "$DIR" "$side/cluster"
        DIR=$BATS_FILE_TMPDIR/$side/cluster
        serve $side
    done
}

teardown_file() {
    for DIR in "$BATS_FILE_TMPDIR"/{from,to}/cluster; do cluster_stop; done
}

setup() {
    cd "$BATS_FILE_TMPDIR" || exit
    DIR=$PWD/from/cluster
}

teardown() {
    signal_children TERM "${MIRROR:-}"
    show_logs
}

url() { # SIDE
    echo "https://127.0.0.1:$(<"$1/cluster/1.client")"
}

serve() { # SIDE
    node_start 1 --listen-client-urls "$(url "$1")" \
        --advertise-client-urls "$(url "$1")" --client-cert-auth \
        --cert-file "$1/m1.pem" --key-file "$1/m1.key" \
        --trusted-ca-file "$1/ca.pem"
    wait_for 15 grep -q "ready to serve client requests" "$DIR/1.log"
}

on() { # SIDE ARG...
    local side=$1
    shift
    "$COFRECTL" --endpoints "$(url "$side")" --cacert "$side/ca.pem" \
        --cert "$side/root.pem" --key "$side/root.key" "$@"
}

arrived() { # KEY VALUE
    [ "$(on to get "$1" --print-value-only)" = "$2" ]
}

# mirror NAME FLAG...: runs make-mirror in the background, with its output in NAME.log.
mirror() {
    on from make-mirror --prefix /m/ "${@:2}" "$(url to)" >"$1.log" 2>&1 3>&- &
    MIRROR=$!
}

mirror_stop() {
    pkill -P "$MIRROR" # $MIRROR is a shell, and cofrectl its child
    wait "$MIRROR" || true
}

@test "make-mirror: each side has its own certificates" {
    on from put /m/a 1
    # It waits for a destination that it cannot reach, and prints the reason.
    mirror wrong --dest-cacert from/ca.pem --dest-cert to/root.pem \
        --dest-key to/root.key
    wait_for 30 grep "the remote certificate was rejected" wrong.log
    mirror_stop
    mirror right --dest-cacert to/ca.pem --dest-cert to/root.pem \
        --dest-key to/root.key
    wait_for 15 arrived /m/a 1
    on from put /m/b 2
    wait_for 15 arrived /m/b 2
    mirror_stop
    run on from make-mirror --dest-cert to/root.pem "$(url to)"
    [ "$status" != 0 ]
    has "$output" "KeyFile and CertFile must both be present"
}

@test "check datascale reads the metrics of a server that requires client certificates" {
    run --separate-stderr on from check datascale
    is 0 "$status"
    has "$output" "PASS: Approximate system memory used"
    # An endpoint without a scheme has the same meaning as for all other commands.
    run --separate-stderr "$COFRECTL" --endpoints "localhost:$(<"$DIR/1.client")" \
        --cacert from/ca.pem --cert from/root.pem --key from/root.key \
        check datascale
    is 0 "$status"
}

@test "snapshot save over TLS" {
    on from put kept 1
    on from snapshot save backup.db
    has "$("$COFRECTL" snapshot status backup.db -w json)" '"totalKey":'
}
