#!/usr/bin/env bats
# bats file_tags=first,safety
# Opens a data directory of each released format, and one of each etcd version from 3.4 on. The
# samples were made by tests/formats/make.sh and make_restored.sh.
load ../helper

setup() {
    cluster_init 1
}

teardown() {
    cluster_stop
    show_logs
}

ctl() {
    "$COFRECTL" --endpoints "$(node_url 1)" "$@"
}

has_data_of() { # SAMPLE
    . "$ROOT/tests/formats/ask.bash"
    # Only etcd 3.6 returns the revision of a hash.
    local unsaid='/"hash_revision"/d; s/^  "hash": \([0-9]*\),$/  "hash": \1/'
    sed "$unsaid" "${1%.tar.xz}.txt" >"$DIR/wanted"
    AT=$(sed -n 's/^== keys at revision //p' "$DIR/wanted") ask ctl |
        sed "$unsaid" >"$DIR/answers"
    diff -u "$DIR/wanted" "$DIR/answers"
}

@test "a data directory of each format opens and converts with all its data" {
    local sample count=0
    for sample in "$ROOT"/tests/formats/*.tar.xz; do
        tar -C "$DIR" -xJf "$sample"
        mv "$DIR/data" "$DIR/1.data"
        cluster_start
        has_data_of "$sample"
        ctl defrag --command-timeout 60s
        has_data_of "$sample"
        # The member accepts writes, and has the same data after a restart.
        ctl put after "the old format"
        node_stop 1
        cluster_start
        is "the old format" "$(ctl get after --print-value-only)"
        node_stop 1
        rm -r "$DIR/1.data"
        count=$((count + 1))
    done
    [ "$count" -gt 0 ]
}

@test "a user that only the log of an etcd 3.4 has can log in" {
    tar -C "$DIR" -xJf "$ROOT/tests/formats/etcd-3.4-restored.tar.xz"
    mv "$DIR/data" "$DIR/1.data"
    cluster_start
    is bob "$(ctl user list)"
    ctl user add root:r00t
    ctl user grant-role root root
    ctl auth enable
    has "$(ctl --user bob:s3cret auth status)" "Authentication Status: true"
    has "$(ctl --user bob:wrong auth status 2>&1 || true)" \
        "authentication failed"
}

@test "the changes between two backups, in each format that they had" {
    local sample at hash key count=0
    for sample in "$ROOT"/tests/formats/backups/*.tar.xz; do
        mkdir "$DIR/backups"
        tar -C "$DIR/backups" --strip-components=1 -xJf "$sample"
        key=${sample%.tar.xz}.key
        [ -e "$key" ] || key=
        while read -r at hash; do
            "$COFRECTL" backup fetch "$DIR/backups" "$DIR/x.db" --at "$at" --identity "$key"
            is "$hash" "$("$COFRECTL" snapshot hashkv "$DIR/x.db" | cut -d, -f1)"
            count=$((count + 1))
        done <"${sample%.tar.xz}.txt"
        rm -r "$DIR/backups"
    done
    [ "$count" -gt 3 ]
}
