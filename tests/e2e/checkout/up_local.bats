#!/usr/bin/env bats
# `make up` without a Docker engine, which starts three processes.
load ../helper

setup() {
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/local.XXXXXX")
    export COFRE_LOCAL=$DIR COFRE_UP=local
    # The peer port follows the client port.
    COFRE_PORT1=$(free_port 2)
    COFRE_PORT2=$(free_port 2)
    COFRE_PORT3=$(free_port 2)
    export COFRE_PORT1 COFRE_PORT2 COFRE_PORT3
}

teardown() {
    show_logs
    cluster_stop
}

ctl() {
    "$COFRECTL" --endpoints="127.0.0.1:$COFRE_PORT1,127.0.0.1:$COFRE_PORT2,127.0.0.1:$COFRE_PORT3" "$@"
}

# bats test_tags=first
@test "make up, make down and make clean-data without containers" {
    local pid
    run "$ROOT/deploy/up.sh" up
    is 0 "$status"
    has "$output" "http://127.0.0.1:$((COFRE_PORT3 + 1))"
    has "$output" "Next:"
    is OK "$(ctl put /kept 1)"
    # A second call changes nothing.
    pid=$(<"$DIR/1.pid")
    "$ROOT/deploy/up.sh" up
    is "$pid" "$(<"$DIR/1.pid")"
    COFRE_LOCAL=$DIR/second run -1 "$ROOT/deploy/up.sh" up
    has "$output" "port $COFRE_PORT1 is already in use"
    COFRE_LOCAL=$DIR/. "$ROOT/deploy/up.sh" down
    # The process has ended, but its new parent may not have waited for it yet.
    [ ! -e "/proc/$pid/status" ] || has "$(grep State "/proc/$pid/status" ||
        printf 'State:\tZ')" "State:$(printf '\t')Z"
    run ctl --command-timeout=1s get /kept
    [ "$status" != 0 ]
    "$ROOT/deploy/up.sh" up
    is 1 "$(ctl get /kept --print-value-only)"
    touch "$DIR/backup.key"
    "$ROOT/deploy/up.sh" clean-data
    is "backup.key second" "$(cd "$DIR" && echo *)"
}

@test "make up without a Docker engine says so" {
    unset COFRE_UP
    mkdir "$BATS_TEST_TMPDIR/bin"
    printf '#!/bin/sh\nexit 1\n' >"$BATS_TEST_TMPDIR/bin/docker"
    chmod +x "$BATS_TEST_TMPDIR/bin/docker"
    PATH=$BATS_TEST_TMPDIR/bin:$PATH run "$ROOT/deploy/up.sh" up
    is 0 "$status"
    has "$output" "Docker with Compose is not available; starting"
    PATH=$BATS_TEST_TMPDIR/bin:$PATH "$ROOT/deploy/up.sh" clean-data
    [ ! -e "$DIR" ]
    PATH=$BATS_TEST_TMPDIR/bin:$PATH run -1 "$ROOT/deploy/up.sh" clean-data
    has "$output" "Docker is not responding"
}
