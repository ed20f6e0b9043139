#!/usr/bin/env bats
# Container engines and service managers whose seccomp filter does not know newer system
# calls.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

@test "node and command line work where new system calls fail with EPERM" {
    local filtered="$BATS_TEST_DIRNAME/../old_filter.py" program
    for program in "$COFRE" "$COFRECTL"; do
        printf '#!/bin/sh\nexec python3 "%s" "%s" "$@"\n' "$filtered" "$program" \
            >"$BATS_TEST_TMPDIR/${program##*/}"
        chmod +x "$BATS_TEST_TMPDIR/${program##*/}"
    done
    COFRE=$BATS_TEST_TMPDIR/${COFRE##*/}
    COFRECTL=$BATS_TEST_TMPDIR/${COFRECTL##*/}
    cluster_init 3
    cluster_start
    ctl put a b
    node_stop 1
    node_start 1
    wait_for 30 node_healthy 1
    is b "$(ctl_on 1 get a --print-value-only)"
    ctl_on 1 snapshot save "$DIR/copy.db"
    ctl_on 1 defrag
    "$COFRECTL" snapshot restore "$DIR/copy.db" --data-dir "$DIR/restored"
    [[ -d $DIR/restored/member ]]
}
