#!/usr/bin/env bats
# Long-running commands of cofrectl: lock, elect, keep-alive, make-mirror; and its checks.
load ../helper

setup_file() {
    cluster_init 1
    cluster_start
}

teardown_file() {
    cluster_stop
}

teardown() {
    # shellcheck disable=SC2086 # words
    end_children KILL $KEPT
    show_logs
}

setup() {
    KEPT=
    OUT=$BATS_TEST_TMPDIR
}

# keep NAME ARG...: runs cofrectl in the background, with its output in $OUT/NAME.
keep() {
    local name=$1
    shift
    "$COFRECTL" --endpoints="$(endpoints)" "$@" >"$OUT/$name" 2>&1 3>&- &
    PID=$!
    KEPT+=" $PID"
}

key_count() {
    ctl get "$1" --prefix --keys-only | grep -c . || true
}

keys_are() { is "$1" "$(key_count "$2")"; }

ends() { # pid status
    local status=0
    wait "$1" || status=$?
    is "$2" "$status"
}

# bats test_tags=safety
@test "lock: mutual exclusion, and release by a signal" {
    local first second
    keep a lock /l
    first=$PID
    wait_for 5 test -s "$OUT/a"
    is "$(ctl get /l --prefix --keys-only | head -n1)" "$(head -n1 "$OUT/a")"
    keep b lock /l
    second=$PID
    wait_for 5 keys_are 2 /l
    [ ! -s "$OUT/b" ]
    kill -INT "$first"
    ends "$first" 0
    wait_for 5 test -s "$OUT/b"
    kill -TERM "$second"
    ends "$second" 0
    is 0 "$(key_count /l)"
    is "found 0 leases" "$(ctl lease list)"
}

@test "lock: after a crash of the holder the next one gets the lock when the lease expires" {
    keep a lock /d --ttl 2
    wait_for 5 test -s "$OUT/a"
    kill -KILL "$PID"
    keep b lock /d echo mine
    wait_for 10 grep -q mine "$OUT/b"
    ends "$PID" 0
}

@test "lock: a command's environment, status and absence" {
    run ctl lock /c -- sh -c 'echo "$ETCD_LOCK_KEY $ETCD_LOCK_REV"; exit 7'
    is 7 "$status"
    [[ ${lines[0]} =~ ^/c/[0-9a-f]+\ [0-9]+$ ]]
    is "Error: exit status 7" "${lines[1]}"
    run ctl lock /c no-such-command
    is 1 "$status"
    is 'Error: exec: "no-such-command": executable file not found in $PATH' \
        "$output"
    run ctl lock /c -- sh -c 'kill -9 $$'
    is 255 "$status"
    is "Error: signal: killed" "$output"
    is 0 "$(key_count /c)"
    run ctl lock
    is 128 "$status"
}

@test "lock: cofrectl and etcdctl exclude each other" {
    [ -n "$ETCDCTL37" ] || skip "no etcdctl 3.7"
    "$ETCDCTL37" --endpoints="$(endpoints)" lock /s >"$OUT/a" 2>&1 3>&- &
    local first=$!
    KEPT+=" $first"
    wait_for 5 test -s "$OUT/a"
    keep b lock /s
    wait_for 5 keys_are 2 /s
    [ ! -s "$OUT/b" ]
    kill -INT "$first"
    wait_for 5 test -s "$OUT/b"
    "$ETCDCTL37" --endpoints="$(endpoints)" lock /s echo mine >"$OUT/c" 3>&- &
    KEPT+=" $!"
    wait_for 5 keys_are 2 /s
    kill -INT "$PID"
    wait_for 5 grep -q mine "$OUT/c"
}

@test "elect: successive leaders, and an observer receives each" {
    local first
    run ctl elect /e
    is 128 "$status"
    is "Error: no proposal argument but -l not set" "$output"
    run ctl elect -l /e x
    is 128 "$status"
    is "Error: proposal given but -l is set" "$output"
    keep heard elect -l /e
    keep a elect /e one
    first=$PID
    wait_for 5 grep -q one "$OUT/a"
    keep b elect /e two
    wait_for 5 keys_are 2 /e
    [ ! -s "$OUT/b" ]
    kill -INT "$first"
    ends "$first" 0
    wait_for 5 grep -q two "$OUT/b"
    wait_for 5 grep -q two "$OUT/heard"
    is "one two" "$(sed -n 'n;p' "$OUT/heard" | xargs)"
}

@test "lease keep-alive: over one stream until it is revoked" {
    local id
    id=$(ctl lease grant 2 | awk '{ print $2 }')
    keep a lease keep-alive "$id"
    wait_for 8 eval '[ "$(grep -c "keepalived with TTL(2)" "$OUT/a")" -ge 5 ]'
    ctl lease revoke "$id"
    ends "$PID" 0
    has "$(tail -n1 "$OUT/a")" "lease $id expired or revoked."
}

@test "make-mirror: existing keys and changes, under another prefix" {
    local n there=$DIR
    for n in 1 2 3; do ctl put "/m/k$n" "$n"; done >/dev/null
    ctl put /other 1
    SOURCE=$(endpoints)
    cluster_init 1
    cluster_start
    run "$COFRECTL" --endpoints="$SOURCE" make-mirror "$(endpoints)" \
        --dest-prefix x --no-dest-prefix
    is 128 "$status"
    "$COFRECTL" --endpoints="$SOURCE" make-mirror --prefix /m/ \
        --dest-prefix /copy/ --max-txn-ops 2 "$(endpoints)" \
        >"$OUT/mirror" 2>&1 3>&- &
    KEPT+=" $!"
    wait_for 5 keys_are 3 ""
    # The changes of a revision stay together, within --max-txn-ops. The mirror continues
    # after the destination was not available.
    printf '\nput /m/k4 4\ndel /m/k1\n\n\n' |
        "$COFRECTL" --endpoints="$SOURCE" txn
    wait_for 5 eval '[ "$(ctl get /copy/k4 --print-value-only)" = 4 ]'
    node_kill 1
    "$COFRECTL" --endpoints="$SOURCE" put /m/k5 5
    node_start 1
    wait_for 15 eval '[ "$(ctl get /copy/k5 --print-value-only)" = 5 ]'
    is "/copy/k2 /copy/k3 /copy/k4 /copy/k5" \
        "$(ctl get "" --prefix --keys-only | xargs)"
    is "$(ctl get /copy/k4 -w json | jq '.kvs[0].mod_revision')" \
        "$(($(ctl get /copy/k5 -w json | jq '.kvs[0].mod_revision') - 1))"
    cluster_stop
    DIR=$there
}

@test "check perf: after a signal it prints its results and deletes its keys" {
    keep perf check perf
    wait_for 5 eval '[ "$(key_count /etcdctl-check-perf/)" -gt 100 ]'
    kill -INT "$PID"
    wait "$PID" || true
    grep -E '^(0|1|2) / 60 \[' "$OUT/perf"
    grep -E '(PASS: Throughput is|FAIL: Throughput too low:) [0-9]+ writes/s$' \
        "$OUT/perf"
    grep -E '(PASS: Slowest request took|too long:) [0-9.]+s$' "$OUT/perf"
    grep -E '^(PASS|FAIL)$' "$OUT/perf"
    is 0 "$(key_count /etcdctl-check-perf/)"
    ctl put /etcdctl-check-perf/mine 1
    run ctl check perf
    is 3 "$status"
    has "$output" 'Error: prefix "/etcdctl-check-perf/" has keys.'
    is 1 "$(key_count /etcdctl-check-perf/)"
    run ctl check perf --load foo
    is 4 "$status"
    is "Error: unknown load option foo" "$output"
}

@test "check datascale: memory by the metrics" {
    run --separate-stderr ctl check datascale
    is 0 "$status"
    is "Start data scale check for work load [10000 key-value pairs, 1024 \
bytes per key-value, 50 concurrent clients]." "${lines[0]}"
    [[ ${lines[1]} =~ ^PASS:\ Approximate\ system\ memory\ used\ :\ -?[0-9.]+\ MB\.$ ]]
    # shellcheck disable=SC2154 # bats sets it
    has "$stderr" "10000 / 10000 [----"
    has "$stderr" "-] 100.00% "
    is 0 "$(key_count /etcdctl-check-datascale/)"
}

@test "completion: the shell's words" {
    run bash -c 'source <("$COFRECTL" completion bash)
        complete_words() {
            COMP_WORDS=("$@")
            COMP_CWORD=$(($# - 1))
            _cofrectl
            echo "${COMPREPLY[*]}"
        }
        complete_words cofrectl member l
        complete_words cofrectl --hex get --pre
        complete_words cofrectl snapshot re'
    is "list --prefix restore" "$(xargs <<<"$output")"
    run "$COFRECTL" completion
    is 1 "$status"
    has "$output" "Error: accepts 1 arg(s), received 0"
    run "$COFRECTL" completion foo
    is 1 "$status"
    if command -v zsh >/dev/null; then
        "$COFRECTL" completion zsh | zsh -n
    fi
    if command -v fish >/dev/null; then
        is "restore save" "$("$COFRECTL" completion fish | fish -c 'source
            complete -C "cofrectl snapshot re"
            complete -C "cofrectl --hex snapshot sa"' | cut -f1 | xargs)"
    fi
}

@test "watch: an unresponsive server is replaced by another endpoint" {
    local there=$DIR watcher others
    cluster_init 3
    cluster_start
    # A keep-alive interval of ten seconds and a timeout of two, which servers allow.
    "$COFRECTL" --endpoints="127.0.0.1:$(<"$DIR/1.client"),$(
    )127.0.0.1:$(<"$DIR/2.client")" --keepalive-time 1s \
        --keepalive-timeout 2s watch /w >"$OUT/watch" 2>&1 3>&- &
    watcher=$!
    KEPT+=" $watcher"
    others=127.0.0.1:$(<"$DIR/2.client"),127.0.0.1:$(<"$DIR/3.client")
    wait_for 5 eval '"$COFRECTL" --endpoints="$others" put /w 1 &&
        grep -q 1 "$OUT/watch"'
    node_signal 1 STOP
    wait_for 15 "$COFRECTL" --endpoints="$others" put /w silent
    wait_for 20 grep -q silent "$OUT/watch"
    node_signal 1 CONT
    is 1 "$(grep -c silent "$OUT/watch")"
    cluster_stop
    DIR=$there
}

@test "output for people as cofrectl, and etcdctl's format as etcdctl" {
    local closed
    closed=127.0.0.1:$(free_port)
    ln -sf "$COFRECTL" "$DIR/etcdctl"
    run -1 "$COFRECTL" --endpoints "$closed" --command-timeout 1s get a
    is "Error: context deadline exceeded: cannot reach $closed: connection refused" \
        "$output"
    run -1 "$DIR/etcdctl" --endpoints "$closed" --command-timeout 1s get a
    has "${lines[0]}" '"msg":"retrying of unary invoker failed"'
    is "Error: context deadline exceeded" "${lines[1]}"
    ctl snapshot save "$DIR/plain.db" >"$DIR/out" 2>"$DIR/err"
    is "" "$(<"$DIR/err")"
    ETCDCTL_NONSENSE=1 run -0 ctl get a
    is 'Warning: unrecognized environment variable (environment-variable "ETCDCTL_NONSENSE=1")' \
        "${lines[0]}"
}
