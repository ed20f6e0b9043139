#!/usr/bin/env bats
# Compares the output of cofrectl and etcdctl 3.7 for the same calls. The server is an etcd, so
# that only the clients differ.
load ../helper

setup() {
    [ -n "$ETCDCTL37" ] || skip "no etcdctl 3.7"
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    export COFRE=$ETCD
    cluster_init 1
    cluster_start
}

teardown() {
    show_logs
    cluster_stop
}

@test "every call of the list has the same output and exit status" {
    # Compacts revision 1 before both runs, because only the first one would find it.
    ctl put cmp/first 1
    ctl del cmp/first
    ctl compaction "$(ctl get cmp/first -w json | jq .header.revision)"
    ln -s "$COFRECTL" "$BATS_TEST_TMPDIR/etcdctl"
    run "$ROOT/tests/e2e/ctl_compare.sh" "$ETCDCTL37" \
        "$BATS_TEST_TMPDIR/etcdctl" \
        "127.0.0.1:$(<"$DIR/1.client")"
    echo "$output" | tail -n 60
    is 0 "$status"
}
