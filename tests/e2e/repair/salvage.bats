#!/usr/bin/env bats
# A damaged value, followed by a compaction, a crash, `store repair` or a return to the cluster.
# bats file_tags=safety
load ../helper
load ../branches

setup() {
    use_hardened_unit
}

teardown() {
    show_logs
    cluster_stop
}

damage() { # MEMBER
    grep -qa q7Zp0xKw93 "$DIR/$1.data/member/store.mdb"
    LC_ALL=C sed -i 's/q7Zp0xKw93/#7Zp0xKw93/g' "$DIR/$1.data/member/store.mdb"
}

repair() { # MEMBER FLAG...
    "$COFRECTL" store repair "$DIR/$1.data" "${@:2}" >"$DIR/report"
    rm -r "$DIR/$1.data"
    mv "$DIR/$1.data.repaired" "$DIR/$1.data"
}

# After a restore, the log cannot rebuild the store.
start_restored() { # COUNT
    local i
    cluster_init "$1" --initial-cluster-state auto
    cluster_start
    ctl put other 1
    ctl put victim q7Zp0xKw93
    wait_for 30 has_value 1 victim q7Zp0xKw93
    ctl_on 1 snapshot save "$DIR/saved.db"
    for i in $(members); do
        node_kill "$i"
        rm -r "$DIR/$i.data"
        "$COFRECTL" snapshot restore "$DIR/saved.db" --name "m$i" --data-dir "$DIR/$i.data" \
            --initial-cluster "$(<"$DIR/initial")" --initial-advertise-peer-urls "$(peer_url "$i")"
    done
    cluster_start
}

put_if() { # COMPARISON KEY VALUE
    has "$(printf '%s\n\nput %s %s\n\n\n' "$@" | ctl txn)" SUCCESS
}

@test "a repair after a crash keeps the updates in the log, and begins a new history" {
    local i before
    start_restored 1
    await_history_id
    before=$(history_of 1)
    ctl put counter 4
    for i in {5..9}; do put_if "mod(\"counter\") = \"$((i - 1))\"" counter "$i"; done
    put_if 'version("victim") = "1"' dependent yes
    node_kill 1
    damage 1
    repair 1
    run ! grep counter "$DIR/report"
    cluster_start
    has_value 1 counter 9
    # The transaction is intact if it was flushed before the crash.
    has_value 1 dependent yes || grep '^uncertain: .*"dependent"' "$DIR/report"
    [ "$(history_of 1)" != "$before" ]
    run -1 ctl get counter --rev 9
    has "$output" compacted
}

@test "a repaired member cannot return to its cluster with different data" {
    start_restored 3
    node_stop 3
    damage 3
    repair 3
    grep -q "has other members" "$DIR/report"
    node_start 3
    wait_for 30 node_dead 3
    grep -q "cannot rejoin its cluster with this data" "$DIR/3.log"
    rm -r "$DIR/3.data"
    node_start 3
    ctl_on 3 member ok-to-stop --wait 120
    wait_for 30 has_value 3 victim q7Zp0xKw93
}

@test "a cluster whose stores are all damaged continues from one repaired member" {
    local i
    start_restored 3
    for i in 1 2 3; do node_stop "$i" && damage "$i"; done
    # A member does this while it waits for a new store.
    mv "$DIR"/3.data/member/store{,.damaged}.mdb
    repair 3
    node_start 3
    wait_for 30 node_dead 3
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put after 1
    for i in 1 2; do
        node_start "$i"
        wait_for 60 node_dead "$i"
        node_start "$i"
        wait_for 60 has_value "$i" after 1
        wait_for 30 has_value "$i" other 1
    done
}

@test "a compaction passes a damaged value, and a repair then saves the other keys" {
    start_restored 1
    ctl put other 2
    ctl put other 3
    node_stop 1
    damage 1
    cluster_start
    wait_for 30 grep -q "no automatic repair" "$DIR/1.log"
    ctl compaction 5 --physical
    node_stop 1
    cluster_start
    ctl put later 1
    node_stop 1
    repair 1
    is 1 "$(grep -c '^lost: ' "$DIR/report")"
    cluster_start
    is "later 1 other 3" "$(ctl get '' --prefix | xargs)"
}

@test "a retired host does not evict a member that is fetching a new store" {
    start_restored 3
    wait_for 30 has_history 3
    node_stop 3
    mv "$DIR/3.data" "$DIR/retired"
    node_start 3
    ctl_on 3 member ok-to-stop --wait 120
    node_stop 3
    node_stop 2
    truncate -s 5000 "$DIR/2.data/member/store.mdb"
    node_start 3 --data-dir "$DIR/retired" --force-new-cluster
    wait_for 30 has_value 3 other 1
    node_start 2
    wait_for 60 ctl_on 2 put after 1
    has_value 1 after 1
}

@test "members with different revisions raise CORRUPT by default" {
    local id
    start_restored 3
    wait_for 30 has_history 3
    id=$(ctl_on 1 member list | grep ", m3," | cut -d, -f1)
    node_stop 3
    damage 3
    # Older versions of the repair left the state as it was.
    cp "$DIR/3.data/member/state" "$DIR/"
    repair 3
    cp "$DIR/state" "$DIR/3.data/member/"
    node_start 3
    wait_for 60 ctl_on 1 del victim
    names_member() { is "memberID:$(printf %u "0x$id") alarm:CORRUPT" "$(ctl_on 1 alarm list | xargs)"; }
    wait_for 60 names_member
    node_stop 3
    wait_for 60 ctl_on 1 alarm disarm
    rm -r "$DIR/3.data"
    node_start 3
    ctl_on 3 member ok-to-stop --wait 120
    wait_for 30 ctl put after 1
}

@test "a repair applies the log before it drops a damaged value" {
    start_restored 1
    await_history_id
    node_stop 1
    cluster_start
    ctl lease grant 600
    ctl user add ann:secret
    put_if 'mod("victim") = "3"' victim replaced
    put_if 'mod("victim") = "4"' other 2
    node_kill 1
    damage 1
    repair 1
    run ! grep uncertain "$DIR/report"
    cluster_start
    is "other 2 victim replaced" "$(ctl get '' --prefix | xargs)"
}

@test "a key that reverts to a revoked lease expires" {
    local lease
    cluster_init 1
    cluster_start
    lease=$(ctl lease grant 600 | cut -d' ' -f2)
    ctl put owner old --lease "$lease"
    ctl put owner q7Zp0xKw93
    ctl lease revoke "$lease"
    node_stop 1
    damage 1
    repair 1
    cluster_start
    is_gone() { has "$(ctl get owner -w fields)" '"Count" : 0'; }
    wait_for 30 is_gone
}

@test "a repair keeps a separate log where the flags expect it" {
    local log
    cluster_init 1
    for log in "$DIR/log" "$DIR/1.data/logs/wal" "$DIR/1.data/link/wal"; do
        rm -rf "$DIR/1.data"
        mkdir -p "$DIR/1.data" "$DIR/disk"
        ln -s ../disk "$DIR/1.data/link"
        cluster_start --wal-dir "$log"
        ctl put other 1
        ctl put victim q7Zp0xKw93
        node_stop 1
        damage 1
        repair 1 --wal-dir "$log"
        [ ! -e "$DIR/1.data/member/wal" ]
        cluster_start --wal-dir "$log"
        has_value 1 other 1
        node_stop 1
        "$COFRECTL" store check "$DIR/1.data" --wal-dir "$log"
    done
}

@test "writes that read a damaged value fail without stopping a single node" {
    start_restored 1
    node_stop 1
    damage 1
    cluster_start
    run ! put_if 'value("victim") = "x"' other 2
    run ! ctl txn <<<$'\nput other 3\nput victim --ignore-value\n\n\n'
    has_value 1 other 1
    run ! ctl txn <<<$'\nput later 1\nget victim\n\n\n'
    run ! ctl del victim --prev-kv
    ctl del other --from-key
    is "later 1" "$(ctl get '' --prefix | xargs)"
    node_stop 1
    cluster_start
    is "later 1" "$(ctl get '' --prefix | xargs)"
}

@test "a write that was rejected because of a damaged value is rejected again after a crash" {
    local i
    start_restored 1
    node_stop 1
    damage 1
    for i in 1 2; do
        cluster_start
        run ! put_if 'value("victim") != "x"' other 2
        run ! ctl put victim --ignore-value
        ctl put later "$i"
        node_kill 1
    done
    cluster_start
    has_value 1 other 1
    has_value 1 later 2
}

@test "a replay does not reject a write that succeeded before its value was damaged" {
    start_restored 1
    put_if 'value("victim") != "x"' other 2
    node_kill 1
    damage 1
    node_start 1
    # The node can start if the write was flushed before the crash.
    is_settled() { has_value 1 other 2 || grep "cofrectl store repair" "$DIR/1.log"; }
    wait_for 30 is_settled
    run ! has_value 1 other 1
}

@test "a single node rebuilds its store as long as its first log segment exists" {
    local at
    cluster_init 1 --snapshot-catchup-entries 1
    cluster_start
    ctl put victim q7Zp0xKw93
    wait_for 60 grep -qa q7Zp0xKw93 "$DIR/1.data/member/store.mdb"
    ctl defrag
    grep -abo q7Zp0xKw93 "$DIR/1.data/member/store.mdb" | while IFS=: read -r at _; do
        printf '#' | dd of="$DIR/1.data/member/store.mdb" bs=1 seek="$at" conv=notrunc
    done
    run put_if 'value("victim") != "x"' other 2
    wait_for 10 has_value 1 other 2
    has_value 1 victim q7Zp0xKw93
    grep "rebuilding it from the write-ahead log" "$DIR/1.log"
}
