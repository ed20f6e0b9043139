#!/usr/bin/env bats
# Settings come either from a file, or from flags and variables. Errors in them are found before
# any data are written.
load ../helper

setup() {
    cluster_init 1
    D=$DIR/1.data
    C=http://127.0.0.1:$(<"$DIR/1.client")
    P=http://127.0.0.1:$(<"$DIR/1.peer")
    cat >"$DIR/conf.yml" <<YML
name: m1
data-dir: $D
listen-client-urls: $C
advertise-client-urls: $C
listen-peer-urls: $P
initial-advertise-peer-urls: $P
initial-cluster: m1=$P
snapshot-catchup-entries: 1e3
enable-pprof: yes
wal-dir: ~
YML
}

teardown() {
    show_logs
    cluster_stop
}

start_with() { # VARIABLE=value... -- FLAG...
    local vars=()
    while [ "$1" != -- ]; do
        vars+=("$1")
        shift
    done
    shift
    env "${vars[@]}" "$COFRE" "$@" >>"$DIR/1.log" 2>&1 3>&- </dev/null &
    echo $! >"$DIR/1.pid"
    wait_for 10 node_healthy 1
}

@test "with a file, other flags and variables are not used" {
    local other=$DIR/other
    start_with "ETCD_DATA_DIR=$other" ETCD_SNAPSHOT_COUNT=x -- \
        --name=flag --config-file "$DIR/conf.yml" --cert-file /no/such
    has "$(ctl member list)" "started, m1, $P, $C, false"
    [ -d "$D/member/wal" ]
    [ ! -e "$other" ]
    [ ! -e "$DIR/~" ]
    node_stop 1
    rm -r "$D"
    # The variable counts as the flag does.
    start_with "ETCD_CONFIG_FILE=$DIR/conf.yml" ETCD_NAME=variable -- \
        --data-dir "$other"
    has "$(ctl member list)" "started, m1, $P, $C, false"
    [ ! -e "$other" ]
    run grep -c '"recognized and used environment variable"' "$DIR/1.log"
    is 0 "$output"
}

@test "a URL that is wrong for another member is refused, nothing written" {
    local bad
    for bad in "$P/x" "127.0.0.1:2380" "http://127.0.0.1:2380\"" "" \
        "http://127.0.0.1"; do
        run timeout 60 "$COFRE" --name m1 --data-dir "$D" \
            --listen-client-urls "$C" --advertise-client-urls "$C" \
            --listen-peer-urls "$P" --initial-advertise-peer-urls "$P" \
            --initial-cluster "m1=$P,m2=$bad"
        is 1 "$status"
        has "$output" "error setting up initial cluster: "
        has "$output" '(member \"m2\")'
        [ ! -e "$D" ]
    done
}

@test "quotes and blanks from a file of variables" {
    start_with "ETCD_INITIAL_CLUSTER=\"m1=$P, \"" "ETCD_DATA_DIR='$D'" -- \
        --name m1 --listen-client-urls "$C" --advertise-client-urls "$C" \
        --listen-peer-urls "$P" --initial-advertise-peer-urls "$P"
    [ -d "$D/member/wal" ]
    has "$(ctl member list)" "started, m1, $P, $C, false"
    has "$(<"$DIR/1.log")" "the quotes around the value of an environment"
}

@test "every line to each log output" {
    printf 'log-outputs: [stdout, stderr, %s]\nlog-level: INFO\n' \
        "$DIR/third" >>"$DIR/conf.yml"
    "$COFRE" --config-file "$DIR/conf.yml" >"$DIR/out" 2>"$DIR/err" 3>&- &
    echo $! >"$DIR/1.pid"
    wait_for 10 node_healthy 1
    node_stop 1
    # Log lines from before the file was read are also on standard error.
    is "$(<"$DIR/out")" "$(tail -n "$(wc -l <"$DIR/out")" "$DIR/err")"
    is "$(<"$DIR/out")" "$(<"$DIR/third")"
    has "$(<"$DIR/out")" "ready to serve client requests"
}

@test "log lines of a start that scripts rely on: settings, listeners, deprecations" {
    start_with -- --name m1 --data-dir "$D" --listen-client-urls \
        http://127.0.0.1:0,"$C" --advertise-client-urls "$C" \
        --listen-peer-urls "$P" --initial-advertise-peer-urls "$P" \
        --snapshot-catchup-entries=1000 --feature-gates=LeaseCheckpoint=true \
        --bootstrap-defrag-threshold-megabytes=10 --max-snapshots=3 \
        --v2-deprecation=gone
    wait_for 10 grep -q "serving client traffic" "$DIR/1.log"
    local log text
    log=$(<"$DIR/1.log")
    for text in '"snapshot-catchup-entries":1000' \
        '"v2-deprecation":"write-only"' '"heartbeat-interval":"100ms"' \
        '"msg":"Skipping defragmentation"' \
        '"bootstrap-defrag-threshold":"10 MB"' \
        "--max-snapshots is deprecated in 3.6 and will be decommissioned" \
        "--v2-deprecation is deprecated and scheduled for removal in v3.8." \
        "now serving peer/client/metrics" "starting local member"; do
        has "$log" "$text"
    done
    # A port that the kernel chose is found in the log.
    is 2 "$(grep "serving client traffic" "$DIR/1.log" | jq -r .address |
        grep -cE '^127.0.0.1:[1-9][0-9]*$')"
    [ -n "${ETCD:-}" ] || skip "no etcd to compare with"
    # cofre and etcd log the same values for the settings that both log.
    settings() {
        jq -cS 'select(.msg == "starting an etcd server") |
            del(.ts, .caller, ."etcd-version")' "$1" | tail -n1
    }
    local cofre etcd
    cofre=$(settings "$DIR/1.log")
    node_stop 1
    rm -r "$D"
    COFRE=$ETCD start_with -- --name m1 --data-dir "$D" --listen-client-urls \
        http://127.0.0.1:0,"$C" --advertise-client-urls "$C" \
        --listen-peer-urls "$P" --initial-advertise-peer-urls "$P" \
        --snapshot-catchup-entries=1000 --feature-gates=LeaseCheckpoint=true
    etcd=$(settings "$DIR/1.log")
    is "" "$(jq -rn --argjson a "$cofre" --argjson b "$etcd" \
        '$a | keys[] | select($b | has("\(.)")) |
            select($a[.] != $b[.]) | "\(.): \($a[.]) \($b[.])"')"
}
