#!/usr/bin/env bats
# Everyday tasks with cofrectl, as people type them, and exact bytes in pipes and on terminals.
load helper

setup_file() {
    cluster_init 1 --watch-progress-notify-interval 100ms
    cluster_start
    export ETCDCTL_ENDPOINTS ETCDCTL_API=3
    ETCDCTL_ENDPOINTS=$(endpoints)
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

@test "each task of the list" {
    local task expected words
    printf 'conf/a: 2\nconf/c: 3\n' >"$DIR/conf.yaml"
    printf 'conf:\n  a: 2\n' >"$DIR/nested.yaml"
    # Adds a word once, and a line end, as editors do.
    export EDITOR='sh -c '"'"'grep -q changed "$1" || { printf "changed "; cat "$1"; echo; } >"$1.new" &&
        mv "$1.new" "$1"; true'"'"' sh'
    while IFS='|' read -r task expected; do
        case $task in "#"* | "") continue ;; esac
        eval "words=($task)"
        run "$COFRECTL" "${words[@]}"
        echo "$task: $output"
        has "$(tr -s "\n " " " <<<"$output")" "${expected# }"
    done <"$ROOT/tests/e2e/everyday.txt"
}

@test "a value passes through a pipe byte for byte" {
    head -c 5000 /dev/urandom >"$DIR/value"
    "$COFRECTL" put bytes <"$DIR/value"
    "$COFRECTL" get bytes --raw | "$COFRECTL" put copy
    "$COFRECTL" get copy --raw | cmp - "$DIR/value"
}

@test "control characters reach files, and no terminal" {
    printf 'a\033[2Jb' | "$COFRECTL" put escape
    has "$("$COFRECTL" get escape)" $'a\033[2Jb'
    has "$(script -qec "$COFRECTL get escape" /dev/null)" 'a\x1b[2Jb'
}

@test "a shell completes keys up to the next slash" {
    "$COFRECTL" put words/one 1
    "$COFRECTL" put 'words/two words' 1
    "$COFRECTL" put words/three/four 1
    # shellcheck disable=SC2016
    run bash -c 'source <("$COFRECTL" completion bash)
        PATH=$(dirname "$COFRECTL"):$PATH
        complete_line() {
            COMP_LINE="cofrectl $*" COMP_WORDS=(cofrectl "$@") COMP_CWORD=$#
            COMP_POINT=${#COMP_LINE}
            _cofrectl
            echo "${COMPREPLY[*]}"
        }
        complete_line get words/
        complete_line --hex del words/th
        complete_line put words/one words/'
    is 'words/one words/three/ words/two\ words' "${lines[0]}"
    is words/three/ "${lines[1]}"
    is "" "${lines[2]:-}"
}

# Prints what a command writes to a terminal.
on_terminal() {
    script -qec "$*" /dev/null
}

@test "a terminal gets the reason at once if nothing listens there" {
    # The test owns the port: it is bound, but does not listen.
    background refusing python3 -c 'import socket, time
s = socket.socket()
s.bind(("127.0.0.1", 0))
print(s.getsockname()[1], flush=True)
time.sleep(600)'
    wait_for 10 test -s "$DIR/refusing.log"
    run on_terminal "$COFRECTL" --command-timeout 1h --endpoints \
        "127.0.0.1:$(<"$DIR/refusing.log")" get a
    has "$output" "connection refused"
    run on_terminal "$COFRECTL" --command-timeout 1h copy app/ \
        "127.0.0.1:$(<"$DIR/refusing.log")"
    has "$output" "connection refused"
    # A script waits for the destination, but not for ever.
    run ! "$COFRECTL" --command-timeout 1s copy app/ "127.0.0.1:$(<"$DIR/refusing.log")"
    kill "$(<"$DIR/refusing.pid")"
}

@test "a watch of an idle store prints notifications, and no earlier change" {
    "$COFRECTL" put idle before
    background idle "$COFRECTL" watch idle --progress-notify
    wait_for 10 grep -q '^progress notify: [0-9]' "$DIR/idle.log"
    "$COFRECTL" put idle after
    wait_for 10 grep -q after "$DIR/idle.log"
    is "PUT idle after" "$(grep -v ^progress "$DIR/idle.log" | xargs)"
    kill "$(<"$DIR/idle.pid")"
}

@test "locks are listed with their holders" {
    "$COFRECTL" put session 1 --ttl 60s
    is "no lock is held" "$("$COFRECTL" lock --list jobs/)"
    background lock "$COFRECTL" lock jobs/backup
    wait_for 10 test -s "$DIR/lock.log"
    has "$("$COFRECTL" lock --list)" '"jobs/backup"  held from 127.0.0.1 since '
    kill "$(<"$DIR/lock.pid")"
}

@test "--endpoints takes precedence over the variable" {
    run -0 env ETCDCTL_ENDPOINTS=127.0.0.1:1 "$COFRECTL" --endpoints "$(endpoints)" put x 1
    is OK "$output"
}

@test "a transaction refuses flags that it would ignore" {
    run "$COFRECTL" txn <<<$'\nput a 1 --ttl 5s\n\n'
    has "$output" "a transaction takes --lease, not --ttl"
    run "$COFRECTL" txn <<<$'\nget a --at 5s\n\n'
    has "$output" "neither --at nor --raw"
}

@test "an exported prefix is imported byte for byte, in another cluster as well" {
    head -c 3000 /dev/urandom | "$COFRECTL" put 'bytes/a b'
    printf 'one\r\n  two\n\n' | "$COFRECTL" put bytes/lines
    "$COFRECTL" put bytes/session 1 --ttl 60s
    has "$("$COFRECTL" export bytes/ 2>&1 >/dev/null)" "1 key is left out"
    "$COFRECTL" export bytes/ --relative 2>/dev/null | "$COFRECTL" import - --to copy/
    "$COFRECTL" get copy/lines --raw | cmp - <(printf 'one\r\n  two\n\n')
    cmp <("$COFRECTL" get 'copy/a b' --raw) <("$COFRECTL" get 'bytes/a b' --raw)
    run ! "$COFRECTL" export bytes/ -w json
    has "$output" '"bytes/a b" or its value is not UTF-8'
    printf 'a\302\205b\177\n"\360\237\224\221' | "$COFRECTL" put text/odd
    "$COFRECTL" export text/ --relative -w json | "$COFRECTL" import - --to json/
    is "0 new, 0 changed, 0 deleted" "$("$COFRECTL" diff text/ json/)"
}

@test "an edit is refused if the key has changed meanwhile, and the text is kept" {
    "$COFRECTL" put shared 1
    EDITOR="$COFRECTL put shared 2 >/dev/null; echo mine >" run "$COFRECTL" edit shared
    has "$output" "has been changed meanwhile"
    is mine "$(cat "${output##* }")"
    rm "${output##* }"
    EDITOR=false run "$COFRECTL" edit shared
    has "$output" "so nothing is changed"
}
