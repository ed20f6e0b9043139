#!/usr/bin/env bats
# cofrectl store: checks whether a node can start on a data directory, and repairs damaged ones.
# bats file_tags=safety
load ../helper

setup() {
    cluster_init 1
    export TMPDIR=$DIR/tmp
    mkdir "$TMPDIR"
}

teardown() {
    show_logs
    cluster_stop
}

check() { # FOLDER FLAG...: nothing in it is changed, and nothing is left behind
    local before
    before=$(sums "$1")
    "$COFRECTL" store check "$@" || return 1
    is "$before" "$(sums "$1")" && is "" "$(ls -A "$TMPDIR")"
}

sums() {
    find "$1" -type f -exec md5sum {} + | sort
}

@test "a data directory of cofre, with a separate log folder, and while the member runs" {
    cluster_start
    ctl put a 1
    ctl put b 1
    ctl user add ann:p
    run -1 check "$DIR/1.data"
    has "$output" "in use by a running member"
    node_kill 1
    run -0 check "$DIR/1.data"
    has "$output" " later entries come from the log"
    cluster_start
    node_stop 1
    run -0 check "$DIR/1.data"
    has "$output" ": 1 member, 1 user"
    has "$output" "revision 3, 2 keys, "
    has "$output" "A start would work."
    mv "$DIR/1.data/member/wal" "$DIR/log"
    run -1 check "$DIR/1.data"
    has "$output" "no log; specify the log directory with --wal-dir"
    is 3 "$(check "$DIR/1.data" --wal-dir "$DIR/log" -w json | jq .revision)"
    run -1 check "$DIR/nowhere"
    has "$output" "$DIR/nowhere/member: No such file or directory"
}

@test "data directories of each etcd version, and the result of their migration" {
    local sample count=0
    for sample in "$ROOT"/tests/formats/etcd-*.tar.xz; do
        tar -C "$DIR" -xJf "$sample"
        run -0 check "$DIR/data"
        has "$output" "was created by etcd 3."
        has "$output" "as the same member"
        rm -r "$DIR/data"
        count=$((count + 1))
    done
    [ "$count" -gt 3 ]
}

@test "a changed byte is detected, or has no effect" {
    local store=$DIR/data/member/store.mdb hash size at i found=0
    tar -C "$DIR" -xJf "$ROOT/tests/formats/1.tar.xz"
    cp "$store" "$DIR/store"
    hash=$("$COFRECTL" snapshot hashkv "$store")
    size=$(stat -c %s "$store")
    RANDOM=7
    for i in {1..25}; do
        at=$(((RANDOM * 32768 + RANDOM) % size))
        printf '\xa5' | dd of="$store" bs=1 seek="$at" conv=notrunc status=none
        echo "$i: offset $at"
        if run check "$DIR/data" && [ "$status" = 0 ]; then
            has "$output" "revision 98, 52 keys"
            is "$hash" "$("$COFRECTL" snapshot hashkv "$store")"
        else
            has "$output" "the member would fail to start: "
            found=$((found + 1))
        fi
        cp "$DIR/store" "$store"
    done
    [ "$found" -gt 0 ]
    # The error has the file and the offset.
    at=$(find "$DIR/data/member/wal" -name '*.wal' | head -n 1)
    printf '\xa5\x5a' | dd of="$at" bs=1 seek=4000 conv=notrunc status=none
    run -1 check "$DIR/data"
    has "$output" "$at is damaged at offset "
}

@test "repair: readable data are saved, and the rest is listed" {
    local at store=$DIR/1.data/member/store.mdb sums
    cluster_start
    ctl put gone secret-of-gone
    ctl put twice older
    ctl put twice secret-of-twice
    ctl put third secret-of-third
    ctl put third now
    ctl put whole "$(printf 'ä\n1')"
    ctl user add ann:p
    run -1 "$COFRECTL" store repair "$DIR/1.data"
    has "$output" "in use by a running member"
    node_stop 1
    for key in gone twice third; do
        at=$(grep -abo "secret-of-$key" "$store" | head -n 1)
        printf X | dd of="$store" bs=1 seek="${at%%:*}" conv=notrunc status=none
    done
    sums=$(sums "$DIR/1.data")
    run "$COFRECTL" store repair "$DIR/1.data/" --to "$DIR/new/"
    echo "$output"
    is 0 "$status"
    is "lost: revision 2 of the key \"gone\"; the key no longer exists
lost: revision 4 of the key \"twice\"; it reverts to its value at revision 3
lost: revision 5 of the key \"third\"; its current value is intact
3 records are lost; $DIR/new has the others. Start the member on it.
The start bumps its revision, so that clients will read all keys again." "$output"
    is "$sums" "$(sums "$DIR/1.data")"
    run -128 "$COFRECTL" store repair "$DIR/1.data" --to "$DIR/new"
    has "$output" "already exists"
    run -0 "$COFRECTL" store check "$DIR/new"
    has "$output" "revision 7, 3 keys"
    mv "$DIR/1.data" "$DIR/old"
    mv "$DIR/new" "$DIR/1.data"
    cluster_start
    is "third now twice older" "$(ctl get t --prefix | xargs)"
    is "$(printf 'ä\n1')" "$(ctl get whole --print-value-only)"
    is ann "$(ctl user list)"
    revision=$(ctl get gone -w json | jq .header.revision)
    [ "$revision" -gt 1000000000 ]
    ctl put gone 8
    is $((revision + 1)) "$(ctl get gone -w json | jq .header.revision)"
}

# block.h has the format. The block's first entry begins after 5 bytes.
@test "repair: a block's damaged head loses nothing, and worse damage names every lost key" {
    local store=$DIR/1.data/member/store.mdb block offset i
    cluster_start
    ctl put deleted soon
    for i in {1..9}; do
        { echo && seq -f "put key-$i%02g value" 0 99 && printf '\n\n'; } | ctl txn >/dev/null
        [ "$i" != 5 ] || ctl del deleted
    done
    ctl defrag
    node_stop 1
    cp "$store" "$DIR/store"
    # A block has pages of its own, and begins after LMDB's header of 16 bytes.
    block=$(grep -abo deleted "$store" | awk -F: '{ print $1 - $1 % 4096 + 16 }' | while read -r at; do
        while ((at > 0)) && [ "$(od -An -tx1 -j $((at + 4)) -N1 "$store")" != " b4" ]; do at=$((at - 4096)); done
        echo "$at"
    done | sort -n | tail -n 1)
    for offset in 0 1 2 3 4; do
        cp "$DIR/store" "$store"
        printf '\x07' | dd of="$store" bs=1 seek=$((block + offset)) conv=notrunc status=none
        run -1 "$COFRECTL" store check "$DIR/1.data"
        run -0 "$COFRECTL" store repair "$DIR/1.data" --to "$DIR/head-$offset"
        has "$output" "0 records are lost"
        has "$("$COFRECTL" store check "$DIR/head-$offset")" " 900 keys"
    done
    head -c 64 /dev/zero | dd of="$store" bs=1 seek="$block" conv=notrunc status=none
    "$COFRECTL" store repair "$DIR/1.data" >"$DIR/report"
    rm -r "$DIR/1.data"
    mv "$DIR/1.data.repaired" "$DIR/1.data"
    cluster_start
    (($(grep -c "the key no longer exists" "$DIR/report") > 50))
    is "$(seq -f key-%g 100 999)" "$({
        ctl get key- --prefix --keys-only
        grep "the key no longer exists" "$DIR/report"
    } | grep -o 'key-[0-9]*' | sort)"
    is "$(ctl get deleted --keys-only | grep -c deleted)" "$(grep -c '"deleted"; it reverts to its value' "$DIR/report")"
}

# LMDB's page header has the end of the row pointers at offset 12, and flags at 10; 2 is a leaf.
@test "a page that hides rows fails a backup, and a repair names their keys" {
    local store=$DIR/1.data/member/store.mdb i
    cluster_start
    for i in {1..9}; do
        { echo && seq -f "put key-$i%02g value" 0 99 && printf '\n\n'; } | ctl txn >/dev/null
    done
    ctl defrag
    node_stop 1
    python3 - "$store" <<'END'
import struct, sys
with open(sys.argv[1], "r+b") as f:
    data = f.read()
    word = lambda at: struct.unpack_from("<H", data, at)[0]
    for page in range(8192, len(data), 4096):
        if word(page) == page // 4096 and word(page + 10) == 2 and word(page + word(page + 16) + 6) == 16:
            f.seek(page + 12)
            f.write(struct.pack("<H", word(page + 12) - 2))
END
    run -0 "$COFRECTL" store repair "$DIR/1.data"
    has "$output" '"key-999"; the key no longer exists'
    has "$output" "The start bumps its revision"
    cp -R "$DIR/1.data" "$DIR/damaged"
    cluster_start --store-scrub-period 0
    run ! ctl snapshot save "$DIR/saved.db"
    node_kill 1
    rm -r "$DIR/1.data" "$DIR/1.log"
    mv "$DIR/damaged" "$DIR/1.data"
    node_start 1
    wait_for 30 grep -q "rows instead of" "$DIR/1.log"
}

@test "repair: the first format, and a store that cannot be opened" {
    tar -C "$DIR" -xJf "$ROOT"/tests/formats/1.tar.xz
    run -0 "$COFRECTL" store repair "$DIR/data"
    has "$output" "0 records are lost; $DIR/data.repaired has the others"
    is "$("$COFRECTL" store check "$DIR/data" -w json | jq 'del(.bytes)')" \
        "$("$COFRECTL" store check "$DIR/data.repaired" -w json | jq 'del(.bytes)')"
    # The log has all entries, so a start would rebuild the store from it.
    rm "$DIR"/data/member/wal/*.wal
    truncate -s 5000 "$DIR/data/member/store.mdb"
    run -1 "$COFRECTL" store repair "$DIR/data" --to "$DIR/again"
    has "$output" "restore a backup"
    [ ! -e "$DIR/again" ]
    is "" "$(find "$DIR" -maxdepth 1 -name '.cofre-tmp*')"
}
