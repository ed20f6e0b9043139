#!/usr/bin/env bats
# The commands in the manual's section on backups, and the defragmentation of a whole cluster.
load ../helper
load ../s3

teardown() {
    show_logs
    cluster_stop
    [ -z "${ROOM:-}" ] || umount "$ROOM"
    cd /
}

# ---- the manual

one_node() {
    cluster_init 1
    cluster_start
    ctl put /a 1
    mkdir "$DIR/bin"
    ln -s "$COFRE" "$DIR/bin/cofre"
    ln -s "$COFRECTL" "$DIR/bin/cofrectl"
    export PATH=$DIR/bin:$PATH ETCDCTL_ENDPOINTS
    ETCDCTL_ENDPOINTS=$(endpoints)
    cd "$DIR" || return
}

# Prints the commands below a heading, which are the indented lines.
commands() { # HEADING
    awk -v heading="$1" '/^#/ { is_here = $0 ~ "^#+ " heading "$" }
        is_here && /^    / { print substr($0, 5) }' "$ROOT"/docs/guides/{backups,restore}.md
}

@test "backups" {
    one_node
    ctl put app/color blue
    commands 'Make a single backup' >run
    is 5 "$(wc -l <run)"
    run -0 bash -e run
    has "$output" "Saved backups/cofre-"
    has "$output" "Proved backups/cofre-"
    has "$output" "as newest.db"
    has "$output" $'app/color\nblue'
}

@test "in an S3 store" {
    one_node
    need_s3
    s3_start
    commands 'Use S3 from the command line' | grep -v '^export' >run
    is 1 "$(wc -l <run)"
    run -0 bash -e run
    has "$output" "Saved s3://bucket/cofre/cofre-"
}

# bats test_tags=safety
@test "a restore into a new cluster, and the errors of old watches" {
    local port
    one_node
    cofrectl backup save backups
    commands 'Restore manually' >run
    # The last line starts the node at the default ports, which may be in use, so it is not
    # run.
    is "cofre --name n1 --data-dir n1.data" "$(tail -n 1 run)"
    sed -i '$d' run
    bash -e run
    port=$(free_port)
    cofre --name n1 --data-dir n1.data \
        --listen-client-urls "http://127.0.0.1:$port" \
        --advertise-client-urls "http://127.0.0.1:$port" \
        --listen-peer-urls "http://127.0.0.1:$(free_port)" \
        >n1.log 2>&1 3>&- </dev/null &
    echo $! >n1.pid
    export ETCDCTL_ENDPOINTS=127.0.0.1:$port
    is 1 "$(cofrectl --command-timeout=20s get /a --print-value-only)"
    [ "$(cofrectl get /a -w json | jq .header.revision)" -gt 1000000000 ]
    run timeout 60 cofrectl watch /a --rev 2
    has "$output" "compacted"
}

# ---- defrag

@test "defrag --cluster: one member after the other, the leader last" {
    local turn last
    cluster_init 3
    cluster_start
    for turn in 1 2 3; do
        last=$(leader)
        run -0 ctl_on "$turn" defrag --cluster
        is 3 "${#lines[@]}"
        has "${lines[2]}" "Finished defragmenting etcd member[$(node_url "$last")]"
        ctl_on "$last" move-leader "$(ctl member list |
            sed -n "s/, started, m$((last % 3 + 1)),.*//p")"
    done
    # A member that does not run is named, and the others are still defragmented.
    node_kill "$last"
    run -1 ctl_on $((last % 3 + 1)) --command-timeout=2s defrag --cluster
    is 2 "$(grep -c '^Finished' <<<"$output")"
    has "$output" "Failed to defragment etcd member[$(node_url "$last")]"
}

is_larger() { # FILE BYTES
    [ "$(stat -c %s "$1")" -gt "$2" ]
}

# Most of the file is free afterwards.
empty_store() { # FILE [COMMAND, while it is full]
    local i
    head -c 1000000 /dev/urandom >"$DIR/value"
    for i in {1..160}; do ctl put "big/$i" <"$DIR/value" >/dev/null; done
    ctl put small kept
    wait_for 30 is_larger "$1" 150000000
    "${@:2}"
    ctl del --prefix big/
    ctl compact --physical "$(ctl get small -w fields | sed -n 's/^"Revision" : //p')"
}

@test "free space is returned to the file system automatically" {
    cluster_init 1 --free-space-check-time 500ms --quota-backend-bytes 2000000000
    cluster_start
    local store=$DIR/1.data/member/store.mdb
    empty_store "$store"
    wait_for 60 grep -q 'reclaimed free space from the store file' "$DIR/1.log"
    [ "$(stat -c %s "$store")" -lt 20000000 ]
    is kept "$(ctl get small --print-value-only)"
}

# bats test_tags=safety
@test "a stalled snapshot does not fill the quota, and stays valid" {
    local i fd saver
    cluster_init 1 --quota-backend-bytes 50000000
    cluster_start
    head -c 1000000 /dev/urandom >"$DIR/value"
    for i in {1..30}; do ctl put "big/$i" <"$DIR/value" >/dev/null; done
    exec {fd}< <(ctl snapshot save - 3>&-)
    saver=$!
    dd bs=1 count=1 status=none <&"$fd" >"$DIR/saved.db"
    for i in {1..60}; do
        ctl put big/1 <"$DIR/value" >/dev/null
        ((i % 5)) || ctl compact --physical $((31 + i))
    done
    cat <&"$fd" >>"$DIR/saved.db"
    wait "$saver"
    is 31 "$("$COFRECTL" snapshot status "$DIR/saved.db" -w json | jq .revision)"
    is 1 "$(grep -c 'because a slow snapshot' "$DIR/1.log")"
}

leave_little() {
    local room
    room=$(df --output=avail -B 1M "$ROOM" | tail -n1)
    dd if=/dev/zero of="$ROOM/full" bs=1M count=$((room - 10)) status=none
}

@test "without disk space for a copy, the store keeps its free space" {
    [ "$(id -u)" = 0 ] || skip "mounting takes root"
    cluster_init 1 --free-space-check-time 100ms --quota-backend-bytes 2000000000
    ROOM=$DIR/room
    mkdir "$ROOM"
    mount -t tmpfs -o size=300m tmpfs "$ROOM" || skip "no tmpfs here"
    local store=$ROOM/data/member/store.mdb told
    node_start 1 --wal-dir "$DIR/1.wal" --data-dir "$ROOM/data"
    wait_for 15 node_healthy 1
    empty_store "$store" leave_little
    wait_for 60 grep -q 'cannot reclaim free space from the store file: not enough disk space' "$DIR/1.log"
    run -1 ctl defrag
    has "$output" "Failed to defragment etcd member"
    is kept "$(ctl get small --print-value-only)"
    is_larger "$store" 150000000
    rm "$ROOM/full"
    wait_for 60 grep -q 'reclaimed free space from the store file' "$DIR/1.log"
    told=$(grep -c 'cannot reclaim free space from the store file: not enough disk space' "$DIR/1.log")
    is 1 "$told"
    is kept "$(ctl get small --print-value-only)"
}
