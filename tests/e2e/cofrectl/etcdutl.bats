#!/usr/bin/env bats
# cofrectl under the name etcdutl, on the data directory of a running or stopped member.
load ../helper

setup() {
    UTL=$BATS_TEST_TMPDIR/etcdutl
    ln -s "$COFRECTL" "$UTL"
    cluster_init 1
    cluster_start
}

teardown() {
    show_logs
    cluster_stop
}

size() {
    stat -c %s "$DIR/1.data/member/store.mdb"
}

history() { # leaves much free space behind
    local i value
    value=$(head -c 22500 /dev/urandom | base64 -w0 | tr +/ ab)
    for i in $(seq 1 60); do ctl put big "$value$i" >/dev/null; done
    ctl compaction --physical "$(ctl get big -w json | jq .header.revision)"
}

# Prints the hash and its revision.
hash_of_member() {
    ctl endpoint hashkv -w json | jq -r '.[0].HashKV | "\(.hash), \(.hash_revision)"'
}

hash_of_file() {
    "$UTL" hashkv "$DIR/1.data/member/store.mdb" | cut -d, -f1-2
}

is_on_disk() {
    is "$(hash_of_member)" "$(hash_of_file)"
}

@test "defrag, migrate and hashkv of a data directory" {
    local before hash
    history
    # Hashes the committed data while the member runs.
    wait_for 20 is_on_disk
    hash=$(hash_of_member)
    run -1 "$UTL" --timeout 200ms defrag --data-dir "$DIR/1.data"
    has "$output" "Failed to defragment etcd data[$DIR/1.data] (the data directory is in use by a running member)"
    node_stop 1
    before=$(size)
    cp "$DIR/1.data/member/store.mdb" "$BATS_TEST_TMPDIR/copy"
    is "$hash" "$(hash_of_file)"
    cmp "$BATS_TEST_TMPDIR/copy" "$DIR/1.data/member/store.mdb"
    run -0 "$UTL" defrag --data-dir "$DIR/1.data"
    has "$output" "finished defragmenting directory"
    [ "$(size)" -lt "$((before / 2))" ]
    run -0 "$UTL" migrate --data-dir "$DIR/1.data" --target-version 3.7
    has "$output" "storage version up-to-date"
    run -1 "$UTL" migrate --data-dir "$DIR/1.data" --target-version 3.8
    has "$output" 'cannot create migration plan: version "3.8.0" is not supported'
    node_start 1
    wait_for 15 node_healthy 1
    is "$hash" "$(hash_of_member)"
}

# Prints the exit status and the first line of output.
said() {
    run "$@"
    grep -v '^20..-' <<<"$output" | head -n 1
    echo "exit $status"
}

@test "invalid arguments are refused with etcdutl's errors" {
    [ -n "$ETCDUTL" ] || skip "no stock etcdutl"
    local words
    cd "$BATS_TEST_TMPDIR"
    for words in defrag migrate "migrate --data-dir x" hashkv "hashkv a b" \
        "migrate --data-dir x --target-version 3.7.0" \
        "migrate --data-dir x --target-version x" \
        "migrate --data-dir x --target-version 3.4" "hashkv nosuch"; do
        echo "$words"
        # shellcheck disable=SC2086 # words
        is "$(said "$ETCDUTL" $words)" "$(said "$UTL" $words)"
    done
}

@test "the data directory of an etcd is recognized" {
    mkdir -p "$DIR/etcd/member/snap"
    echo x >"$DIR/etcd/member/snap/db"
    run -1 "$UTL" defrag --data-dir "$DIR/etcd"
    has "$output" "this is an etcd data directory"
    run -1 "$UTL" hashkv "$DIR/etcd"
    has "$output" "is a directory, not a file"
    run -1 "$UTL" snapshot status "$DIR/1.data/member/store.mdb"
    has "$output" "is a member's store, not a snapshot"
}
