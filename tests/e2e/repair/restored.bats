#!/usr/bin/env bats
# Data directories that do not belong together after a restore, and a cluster that replaces another
# one host by host.
# bats file_tags=safety
load ../helper

setup() {
    use_hardened_unit
}

teardown() {
    show_logs
    cluster_stop
}

restore() { # MEMBER SNAPSHOT
    "$COFRECTL" snapshot restore "$2" --data-dir "$DIR/$1.data" --name "m$1" \
        --initial-cluster "$(<"$DIR/initial")" \
        --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url "$1")"
}

# Snapshots with 2, 4 and 6 keys in $DIR/N.db.
make_snapshots() {
    local i k
    cluster_init 3
    node_start 1 --initial-cluster "m1=$(peer_url 1)"
    wait_for 15 node_healthy 1
    await_history_id
    for i in 1 2 3; do
        for k in 1 2; do ctl put "key$i$k" "$i$k" >/dev/null; done
        "$COFRECTL" --endpoints "$(node_url 1)" snapshot save "$DIR/$i.db"
    done
    node_stop 1
    rm -r "$DIR/1.data" "$DIR/1.log"
}

all_have() { # KEYS
    local i
    for i in 1 2 3; do
        is "$1" "$("$COFRECTL" --endpoints "$(node_url "$i")" --command-timeout=2s \
            get key --prefix --keys-only --consistency=s | grep -c key)" || return 1
    done
}

@test "one member is restored from an older snapshot: it gets the data of the majority" {
    make_snapshots
    restore 1 "$DIR/3.db"
    restore 2 "$DIR/1.db"
    restore 3 "$DIR/3.db"
    local i
    for i in 1 2 3; do node_start "$i"; done
    wait_for 30 grep -q "or from a different snapshot" "$DIR/2.log"
    wait_for 30 all_have 6
    wait_for 30 ctl --command-timeout=2s put after 1
    run ! grep -q '"error".*contains writes that the cluster does not have' "$DIR"/[123].log
}

@test "the first host of a second restore keeps its data while the first restore runs" {
    make_snapshots
    local i
    for i in 1 2 3; do restore "$i" "$DIR/3.db"; done
    cluster_start
    for i in 1 2; do
        node_kill "$i"
        rm -r "${DIR:?}/$i.data" "$DIR/$i.log"
        restore "$i" "$DIR/1.db"
        node_start "$i"
        # The second host may have a leader before it hears from the third, and then admits it.
        [ "$i" = 2 ] || wait_for 30 grep -q "data from a different cluster history" "$DIR/$i.log"
    done
    wait_for 30 ctl_on 1 put after 1
    is 2 "$(ctl_on 1 get key --prefix --keys-only | grep -c key)"
}

@test "three members are restored from three snapshots: none of them leads" {
    make_snapshots
    local i
    for i in 1 2 3; do restore "$i" "$DIR/$i.db"; done
    for i in 1 2 3; do node_start "$i"; done
    wait_for 30 grep -q "restore all members from the same snapshot" "$DIR/1.log"
    run ! ctl --command-timeout=2s put after 1
    has "$(ctl_on 1 endpoint status -w json)" "belongs to a separate cluster"
}

@test "a restored store and an older log in --wal-dir: both are named, and nothing is applied" {
    make_snapshots
    node_start 1 --initial-cluster "m1=$(peer_url 1)" --wal-dir "$DIR/log"
    wait_for 15 node_healthy 1
    ctl put newer 1
    node_stop 1
    rm -r "$DIR/1.data"
    echo "m1=$(peer_url 1)" >"$DIR/initial"
    restore 1 "$DIR/1.db"
    node_start 1 --wal-dir "$DIR/log"
    wait_for 15 node_dead 1
    has "$(tail -n 5 "$DIR/1.log")" "$DIR/1.data/member/wal and $DIR/log"
    node_start 1
    wait_for 15 node_healthy 1
    is 2 "$(ctl get key --prefix --keys-only | grep -c key)"
    is "" "$(ctl get newer)"
}

@test "a cluster replaces another one host by host: the first new member waits" {
    local i
    cluster_init 3
    cluster_start
    ctl put old 1
    echo new >"$DIR/token"
    node_stop 1
    rm -r "$DIR/1.data"
    node_start 1
    wait_for 20 grep -q "belong to a different cluster" "$DIR/1.log"
    node_alive 1
    for i in 2 3; do
        node_stop "$i"
        rm -r "$DIR/$i.data"
        node_start "$i"
    done
    for i in 1 2 3; do wait_for 20 node_healthy "$i"; done
    is "" "$(ctl get old)"
}
