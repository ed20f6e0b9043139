#!/usr/bin/env bats
# Migration: a cofre starts on the data directory of an etcd. tests/formats has data directories
# of older versions.
# bats file_tags=safety
load ../helper
load ../members
load ../users
load ../witness

setup() {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
    [ ! -d "$BATS_TEST_TMPDIR/room" ] || umount "$BATS_TEST_TMPDIR/room" || true
    ! mountpoint -q "$DIR/1.data/member" || umount "$DIR/1.data/member"
}

fill() { # FROM TO
    local i
    for i in $(seq "$1" "$2"); do ctl put "k$((i % 50))" "value $i"; done >/dev/null
}

# Prints the data as returned by the member.
holdings() {
    as_root endpoint hashkv | cut -d, -f2-
    as_root get "" --prefix -w json | jq -c .kvs
    as_root get "" --prefix --rev 60 -w json | jq -c .kvs
    as_root lease list
    as_root member list
    as_root user list
    as_root role get app
}

# A command of the manual on the host of a member.
on_host() { # MEMBER COMMAND ARG...
    local member=$1
    shift
    case $1 in
    env) ctl_on "$member" "${@:5}" ;; # cofrectl with its default endpoint
    systemctl) node_stop "$member" ;;
    etcd) start_as "$ETCD" "$member" "${@:3}" ;;
    etcdutl) "$ETCDUTL" "${@:2}" ;;
    etcdctl)
        [[ $* != *" ID" ]] || set -- "${@:1:$#-1}" "$(id_of "$member")"
        wait_for 40 "${ETCDCTL37:-$COFRECTL}" --endpoints "$(endpoints)" "${@:2}"
        ;;
    *) "$@" ;;
    esac
}

# Runs the commands under a heading of docs/guides/migrate-from-etcd.md.
roll_back() { # BEGINNING MEMBER
    local commands command
    mapfile -t commands < <(
        awk -v start="### $1" 'index($0, start) == 1 { found = 1 }
            found && /^    / { print; printed = 1; next }
            printed { exit }' "$ROOT/docs/guides/migrate-from-etcd.md" |
            sed -e ':join' -e '/\\$/ { N; s/\\\n//; b join }' \
                -e "s|m1|m$2|g; s|http://10.0.0.1:2380|$(peer_url "$2")|g" \
                -e "s|/var/lib/etcd|$DIR/$2.data|g"
    )
    [ "${#commands[@]}" -gt 3 ]
    for command in "${commands[@]}"; do eval "on_host $2 $command"; done
    has "$(tail -n 100 "$DIR/$2.log")" '"caller":"etcdserver/'
}

@test "the member keeps its keys, history, leases and users" {
    PROGRAM=$ETCD start_cluster 1 --bcrypt-cost 4
    fill 1 200
    ctl compaction 40
    ctl put leased 1 --lease "$(ctl lease grant 5000 | cut -d' ' -f2)"
    add_people
    as_root put gone 1 --lease "$(as_root lease grant 12 | cut -d' ' -f2)"
    holdings >before
    node_kill 1
    cp -a "$DIR/1.data/member" copy
    start_as "$COFRE" 1
    holdings >after
    diff before after
    # The etcd's files are unchanged, and the etcd can start with them.
    diff -r copy "$DIR"/1.data/etcd-3.7.0-*/member
    as_ann put app/x 1
    has_ended() { [ -z "$(as_root get gone)" ]; }
    wait_for 30 has_ended
    node_stop 1
    start_as "$COFRE" 1
    is "$(printf 'app/x\n1')" "$(as_ann get app/x)"
    roll_back "To the state before" 1
    holdings >back
    diff before back
}

@test "the manual's rollback of a single node keeps later writes" {
    [ -n "$ETCDUTL" ] || skip "no stock etcdutl"
    PROGRAM=$ETCD start_cluster 1
    node_kill 1
    start_as "$COFRE" 1
    ctl put later 1
    roll_back "From a snapshot" 1
    is 1 "$(ctl get later --print-value-only)"
}

# Each election adds one entry, so it does not raise this number.
index_less_term() { # MEMBER
    ctl_on "$1" endpoint status -w json | jq '.[0].Status | .raftIndex - .raftTerm'
}

has_cluster_version() {
    has "$(curl -s "$(node_url 1)/version")" '"etcdcluster":"3.7'
}

@test "a migration adds no entry, and a cluster rolls back to the old files of one member" {
    local before
    PROGRAM=$ETCD start_cluster 3
    wait_for 20 has_cluster_version
    ctl_on 1 put early 1
    before=$(index_less_term 1)
    node_stop 1
    : >"$DIR/1.log"
    start_as "$COFRE" 1
    wait_for 20 grep -q "ready to serve client requests" "$DIR/1.log"
    [ "$(index_less_term 1)" -le "$before" ]
    ctl put late 1
    node_kill 2
    node_kill 3
    roll_back "To the state before" 1
    is early "$(ctl_on 1 get "" --prefix --keys-only)"
    ctl_on 1 put alone 1
}

@test "a new member, and a learner that is promoted" {
    PROGRAM=$ETCD start_cluster 1
    node_kill 1
    start_as "$COFRE" 1
    member_add 2 --learner
    echo "$ETCD" >"$DIR/2.as"
    run_member 2 --initial-cluster-state existing
    fill 1 20
    has_them() { [ -n "$(ctl_on 2 get k1 --consistency=s)" ]; }
    wait_for 20 has_them
    node_kill 2
    echo "$COFRE" >"$DIR/2.as"
    run_member 2
    wait_for 20 has_them
    wait_for 20 ctl_on 1 member promote "$(id_of 2)"
    echo 2 >>"$DIR/set"
    wait_for 20 node_healthy 2
    members_agree
}

@test "three etcd members migrate by restarts alone, and roll back by the manual, under writes" {
    local i revision
    PROGRAM=$ETCD start_cluster 3
    fill 1 50
    revision=$(ctl get x -w json | jq .header.revision)
    # A client that switches to another member when its own ends.
    "${ETCDCTL37:-$COFRECTL}" --endpoints "$(endpoints)" watch /w/ --prefix \
        --rev "$revision" >watch.log 2>watch.err 3>&- &
    echo $! >"$DIR/watch.pid"
    writer_start
    for i in 1 2 3; do
        writes_go_on
        node_kill "$i"
        start_as "$COFRE" "$i"
    done
    writes_go_on
    writer_stop
    nothing_lost
    # No event is missing, duplicated or late.
    last() { grep -qx "$(tail -n 1 "$DIR/acked")" watch.log; }
    wait_for 20 last
    grep -A 1 '^/w/' watch.log | grep -v '^/w/\|^--' >seen
    sort -n seen | diff seen -
    is "" "$(uniq -d seen)"
    is "" "$(sort "$DIR/acked" | comm -13 <(sort seen) - | head -n 3)"
    members_agree
    for i in 1 2 3; do
        has "$(cat "$DIR/$i.log")" "took over the etcd data directory"
    done
    rm "$DIR/stop"
    ctl del /w/ --prefix
    writer_start
    for i in 1 2 3; do roll_back "Without downtime" "$i"; done
    writes_go_on
    writer_stop
    nothing_lost
    is "value 50" "$(ctl get k0 --print-value-only)"
    members_agree
}

@test "the next start completes a migration that was killed at any point" {
    local i
    PROGRAM=$ETCD start_cluster 1
    fill 1 100
    ctl endpoint hashkv | cut -d, -f2- >before
    node_kill 1
    cp -a "$DIR/1.data" etcds
    echo "$COFRE" >"$DIR/1.as"
    for i in 2 5 8 11 14 17 20 25 30 40; do
        run_member 1
        sleep "0.0$(printf %02d "$i")"
        node_kill 1
    done
    start_as "$COFRE" 1
    ctl endpoint hashkv | cut -d, -f2- >after
    diff before after
    node_kill 1
    # The process is killed between the last two steps.
    mv "$DIR/1.data/member" "$DIR/1.data/member.new"
    start_as "$COFRE" 1
    ctl endpoint hashkv | cut -d, -f2- | diff before -
    node_kill 1
    # The migration was complete, but the etcd has run again: its later data count.
    mv "$DIR/1.data/member" "$DIR/1.data/member.new"
    rm -r "$DIR"/1.data/etcd-*
    cp -a etcds/member "$DIR/1.data/member"
    start_as "$ETCD" 1
    ctl put later 1
    node_kill 1
    start_as "$COFRE" 1
    is "$(printf 'later\n1')" "$(ctl get later)"
}

refuses() { # REASON FLAG...
    : >"$DIR/1.log"
    run_member 1 "${@:2}"
    wait_for 15 node_dead 1
    has "$(cat "$DIR/1.log")" "$1"
    find "$DIR/1.data" -type f -exec md5sum {} + | sort | diff sums -
}

@test "data that cannot be migrated are refused and left unchanged" {
    PROGRAM=$ETCD start_cluster 1
    fill 1 20
    echo "$COFRE" >"$DIR/1.as"
    local pid
    pid=$(<"$DIR/1.pid")
    free_port >"$DIR/1.client"
    free_port >"$DIR/1.peer"
    kill -STOP "$pid" # it would write to the files
    find "$DIR/1.data" -type f -exec md5sum {} + | sort >sums
    refuses "etcd is still running on this data directory"
    kill -KILL "$pid"
    refuses "start without --take-over=refuse" --take-over refuse
    refuses "--take-over=maybe is invalid; valid values are: allow, refuse" --take-over maybe
    refuses "no etcd write-ahead log found in $PWD/wal" --wal-dir "$PWD/wal"
    cp -a "$DIR/1.data" whole
    # A damaged record of the store, one of the log, and an incomplete copy.
    local log
    log=$(echo "$DIR"/1.data/member/wal/*0.wal)
    printf x | dd of="$log" bs=1 seek=300 conv=notrunc 2>/dev/null
    find "$DIR/1.data" -type f -exec md5sum {} + | sort >sums
    refuses ": damaged record at offset"
    cp whole/member/wal/*0.wal "$log"
    truncate -s 8192 "$DIR/1.data/member/snap/db"
    find "$DIR/1.data" -type f -exec md5sum {} + | sort >sums
    refuses "cannot take over the etcd data directory"
    rm "$DIR/1.data/member/snap/db"
    find "$DIR/1.data" -type f -exec md5sum {} + | sort >sums
    refuses "found an etcd write-ahead log, but its store is missing"
}

@test "the files of cofre are not overwritten, and not read as etcd's" {
    start_cluster 1 --wal-dir "$PWD/wal"
    ctl put a 1
    node_stop 1
    : >"$DIR/flags"
    start_as "$ETCD" 1
    node_stop 1
    echo "$COFRE" >"$DIR/1.as"
    find "$DIR/1.data" -type f -exec md5sum {} + | sort >sums
    refuses "found both a cofre store" --wal-dir "$PWD/wal"
    mv "$DIR/1.data/member/store.mdb" .
    find "$DIR/1.data" -type f -exec md5sum {} + | sort >sums
    refuses "is not an etcd write-ahead log file" --wal-dir "$PWD/wal"
    mv store.mdb "$DIR/1.data/member"
    rm "$DIR/1.data/member/snap/db"
    start_as "$COFRE" 1 --wal-dir "$PWD/wal"
    is 1 "$(ctl get a --print-value-only)"
}

@test "without space for a second copy the error has the required size" {
    PROGRAM=$ETCD start_cluster 1
    fill 1 20
    node_kill 1
    mkdir room
    mount -t tmpfs -o size=100m tmpfs room || skip "no tmpfs here"
    cp -a --sparse=always "$DIR/1.data/." room
    rm -f room/member/wal/*.tmp
    rm -r "$DIR/1.data"
    ln -s "$PWD/room" "$DIR/1.data"
    echo "$COFRE" >"$DIR/1.as"
    dd if=/dev/zero of=room/full bs=1M count=60 2>/dev/null || true
    run_member 1
    wait_for 15 node_dead 1
    has "$(cat "$DIR/1.log")" "MB of free disk"
    rm room/full
    start_as "$COFRE" 1
    has "$(ctl get k1)" "value"
    cluster_stop
}

@test "member/ may be a mount point" {
    PROGRAM=$ETCD start_cluster 1
    fill 1 20
    ctl endpoint hashkv | cut -d, -f2- >before
    node_kill 1
    mv "$DIR/1.data/member" whole
    mkdir "$DIR/1.data/member"
    mount --bind whole "$DIR/1.data/member" || skip "no mounts here"
    start_as "$COFRE" 1
    node_stop 1
    start_as "$COFRE" 1
    ctl endpoint hashkv | cut -d, -f2- | diff before -
    is member "$(ls "$DIR/1.data")"
    # With the etcd's data directory at the path of the new one.
    node_stop 1
    mv whole/etcd-3.7.0-* "$DIR/back"
    umount "$DIR/1.data/member"
    rmdir "$DIR/1.data/member"
    mv "$DIR/back" "$DIR/1.data/member"
    start_as "$ETCD" 1
    ctl endpoint hashkv | cut -d, -f2- | diff before -
}

@test "the data directory of a restore by etcdutl" {
    [ -n "$ETCDUTL" ] || skip "no stock etcdutl"
    PROGRAM=$ETCD start_cluster 1
    fill 1 20
    ctl endpoint hashkv | cut -d, -f2- >before
    ctl_on 1 snapshot save "$DIR/image.db"
    node_kill 1
    rm -r "$DIR/1.data"
    "$ETCDUTL" snapshot restore "$DIR/image.db" --data-dir "$DIR/1.data" \
        --name m1 --initial-cluster "$(<"$DIR/initial")" \
        --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url 1)"
    start_as "$COFRE" 1
    ctl endpoint hashkv | cut -d, -f2- | diff before -
}

@test "the witness of a backup does not return after etcd has run on the data" {
    [ -n "$ETCDUTL" ] || skip "no stock etcdutl"
    start_cluster 2 --witness "$BATS_TEST_TMPDIR/share"
    wait_for 60 has_witness 1
    ctl_on 1 snapshot save image.db
    cluster_stop
    cluster_init 1
    "$ETCDUTL" snapshot restore image.db --data-dir "$DIR/1.data" \
        --name m1 --initial-cluster "$(<"$DIR/initial")" \
        --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url 1)"
    start_as "$ETCD" 1
    node_stop 1
    start_as "$COFRE" 1
    ctl_on 1 put a 1
}

# Replaces an etcd cluster by a restore of image.db on some of its hosts.
restore_on() { # "MEMBER..."
    local i
    for i in $1; do
        mv "$DIR/$i.data" "$DIR/$i.old"
        "$COFRECTL" snapshot restore image.db --data-dir "$DIR/$i.data" \
            --name "m$i" --initial-cluster "$(<"$DIR/initial")" \
            --initial-cluster-token "$(<"$DIR/token")" \
            --initial-advertise-peer-urls "$(peer_url "$i")" \
            --bump-revision 1000 --mark-compacted
        echo "$COFRE" >"$DIR/$i.as"
        run_member "$i"
    done
    for i in $1; do wait_for 30 node_healthy "$i"; done
    for i in $(seq 30); do ctl_on 1 put new "$i"; done
}

etcd_with_a_backup() {
    local i
    PROGRAM=$ETCD start_cluster 3
    ctl put a 1
    ctl_on 1 snapshot save image.db
    ctl_on 3 put old 1
    for i in 1 2 3; do node_kill "$i"; done
}

reports_a_separate_cluster() {
    ctl_on 1 endpoint health --cluster 2>&1 | grep separate_cluster
}

the_third_host_is_rejected() {
    echo "$COFRE" >"$DIR/3.as"
    run_member 3
    wait_for 60 reports_a_separate_cluster
    refused "" node_healthy 3
    is 30 "$(ctl_on 1 get new --print-value-only)"
    is "" "$(ctl_on 1 get old)"
}

@test "a restored cluster rejects a host that kept the data directory of its etcd" {
    etcd_with_a_backup
    restore_on "1 2"
    the_third_host_is_rejected
}

@test "a restored cluster rejects a host that returns to the data directory of its etcd" {
    etcd_with_a_backup
    restore_on "1 2 3"
    node_stop 3
    rm -r "$DIR/3.data"
    mv "$DIR/3.old" "$DIR/3.data"
    the_third_host_is_rejected
}

@test "a member that lags behind is migrated last" {
    local i
    PROGRAM=$ETCD start_cluster 3
    node_stop 1
    wait_for 30 ctl_on 2 put b 1
    ctl_on 3 put b 2
    for i in 2 3; do node_kill "$i"; done
    for i in 1 2 3; do echo "$COFRE" >"$DIR/$i.as"; done
    for i in 2 3; do run_member "$i"; done
    wait_for 30 ctl_on 2 put c 1
    # The leader then delays its snapshot, and draws the history's id first.
    sleep 3
    run_member 1
    wait_for 60 node_healthy 1
    is 2 "$(ctl_on 1 get b --print-value-only)"
}
