#!/usr/bin/env bats
# Members whose data has diverged: after reverted volumes, forced recoveries and restores. No
# acknowledged write may disappear silently. `make life` tries such faults at random.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

value_on() { # member key
    ctl_on "$1" get "$2" --print-value-only --command-timeout=2s
}

has_value() { # member key value
    is "$3" "$(value_on "$1" "$2")"
}

revision_on() { # member
    ctl_on "$1" get x -w json | jq .header.revision
}

copy_volume() { # member
    node_stop "$1"
    cp -a "$DIR/$1.data" "$DIR/$1.copy"
    node_start "$1"
    wait_for 30 node_healthy "$1"
}

revert_volume() { # member
    rm -r "${DIR:?}/$1.data"
    mv "$DIR/$1.copy" "$DIR/$1.data"
}

kill_all() {
    local i
    for i in $(members); do node_kill "$i"; done
}

findings_on() { # member
    ctl_on "$1" endpoint health --cluster 2>&1
}

reports() { # member text
    has "$(findings_on "$1")" "$2"
}

restore_with() { # PROGRAM MEMBER [FLAG...]
    rm -r "${DIR:?}/$2.data"
    "$1" snapshot restore "$DIR/backup.db" --data-dir "$DIR/$2.data" --name "m$2" \
        --initial-cluster "$(<"$DIR/initial")" --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url "$2")" "${@:3}"
}

# Members 1 and 2 lose a command, and write `later`. By default they lose the write `paid`, which
# member 3 has at revision 3.
diverge() { # [COMMAND...]
    [ $# -gt 0 ] || set -- ctl_on 3 put paid 1
    cluster_init 3
    cluster_start
    ctl put common 1
    copy_volume 1
    copy_volume 2
    wait_for 30 "$@"
    wait_for 30 node_healthy 3
    LAST=$(revision_on 3)
    node_stop 3
    node_dead 1 || node_kill 1
    node_kill 2
    revert_volume 1
    revert_volume 2
    node_start 1
    node_start 2
    wait_for 30 ctl_on 1 put later 1
}

@test "a member with writes that the majority has lost joins it, and keeps them readable" {
    local id old port
    diverge
    id=$(id_of 3)
    node_start 3
    wait_for 60 has_value 3 later 1
    is "$id" "$(id_of 3)"
    same_contents 1 3
    wait_for 30 grep -q "holds writes that the cluster lacks.*\"revisions 3 to $LAST" "$DIR/3.log"
    wait_for 30 reports 1 "revisions 3 to $LAST"
    # The steps of docs/failures.md.
    old=$(echo "$DIR"/3.data/member.removed-*) port=$(free_port)
    mkdir "$DIR/old" && cp -a "$old" "$DIR/old/member"
    background reader "$COFRE" --data-dir "$DIR/old" --force-new-cluster --webhook-targets none \
        --listen-client-urls "http://127.0.0.1:$port" --advertise-client-urls "http://127.0.0.1:$port" \
        --listen-peer-urls "http://127.0.0.1:$(free_port)"
    wait_for 30 "$COFRECTL" --endpoints "127.0.0.1:$port" get x
    is paid "$("$COFRECTL" --endpoints "127.0.0.1:$port" get '' --prefix --min-mod-rev 3 --keys-only)"
    node_kill 3
    node_start 3
    wait_for 30 reports 3 writes_set_aside
    rm -r "$old"
    wait_for 30 eval '! reports 3 writes_set_aside'
}

@test "the replacement of a member with a damaged log keeps writes that only its store has" {
    diverge
    dd if=/dev/urandom of="$(echo "$DIR"/3.data/member/wal/*.wal)" bs=64 count=1 seek=4 conv=notrunc
    node_start 3
    wait_for 60 has_value 3 later 1
    wait_for 30 grep -q "holds writes that the cluster lacks.*\"revisions 3 to $LAST" "$DIR/3.log"
    grep -qa paid "$DIR"/3.data/member.removed-*/store.mdb
}

@test "a lost change of users is reported, although it made no revision" {
    diverge ctl_on 3 role add lost
    node_start 3
    wait_for 60 grep -q 'holds writes that the cluster lacks.*"possibly changes to users' "$DIR/3.log"
}

@test "a start that has moved only a part of the data aside is completed by the next one" {
    local at
    diverge
    # The log can move to these directories, and the store cannot.
    for ((at = EPOCHSECONDS; at < EPOCHSECONDS + 120; at++)); do
        TZ=UTC printf "$DIR/3.data/member.removed-%(%Y%m%dT%H%M%SZ)T/store.mdb\0" "$at"
    done | xargs -0 mkdir -p
    node_start 3
    wait_for 60 node_dead 3
    rmdir "$DIR"/3.data/member.removed-*/store.mdb
    node_start 3
    wait_for 60 grep -q "holds writes that the cluster lacks.*\"revisions 3 to $LAST" "$DIR/3.log"
}

remove_first() {
    ctl_on 3 member remove "$(id_of 1)"
}

@test "a removal that the majority has lost does not stop its leader" {
    diverge remove_first
    wait_for 30 ctl move-leader "$(id_of 1)"
    node_start 3
    wait_for 60 has_value 3 later 1
    wait_for 30 ctl_on 1 put last 1
    is normal "$(phase_of 1)"
}

@test "removed members that are reverted stop, although they can elect a leader" {
    local i
    cluster_init 3
    cluster_start
    for i in 1 2; do copy_volume "$i"; done
    for i in 1 2; do
        wait_for 60 ctl_on 3 member remove "$(ctl_on 3 member list | grep ", m$i," | cut -d, -f1)"
        wait_for 60 node_dead "$i"
    done
    wait_for 30 ctl_on 3 put paid 1
    for i in 1 2; do revert_volume "$i" && node_start "$i"; done
    for i in 1 2; do wait_for 40 node_dead "$i"; done
    is removed "$(phase_of 1)"
}

@test "a learner that has missed its removal stops" {
    cluster_init 1
    cluster_start
    free_port >"$DIR/2.client"
    free_port >"$DIR/2.peer"
    ctl member add m2 --learner --peer-urls "$(peer_url 2)"
    node_start 2 --initial-cluster-state existing --initial-cluster "$(<"$DIR/initial"),m2=$(peer_url 2)"
    wait_for 30 eval 'ctl member list | grep ", m2,"'
    node_signal 2 STOP
    node_stop 1
    cluster_start
    ctl member remove "$(ctl member list | grep ', m2,' | cut -d, -f1)"
    node_signal 2 CONT
    wait_for 40 node_dead 2
}

@test "two members of different branches elect no leader, and say why" {
    diverge
    wait_for 30 has_value 2 later 1
    node_stop 2
    node_kill 1
    node_start 2
    node_start 3
    wait_for 60 grep -q 'lacks entries that this member has committed' "$DIR/2.log" "$DIR/3.log"
    run ! ctl_on 2 put both 1 --command-timeout=1s
    node_start 1
    wait_for 60 has_value 3 later 1
}

# Member 3 is stopped, and lacks the write `paid`.
write_without_third() {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put common 1
    wait_for 30 has_value 3 common 1
    node_stop 3
    wait_for 30 ctl_on 1 put paid 1
}

@test "members that two recoveries have left behind stop before they acknowledge a write" {
    local i
    write_without_third
    node_stop 1
    node_stop 2
    for i in 1 2; do
        node_start 3 --force-new-cluster
        wait_for 30 ctl_on 3 put "recovery$i" 1
        [ "$i" = 2 ] || node_stop 3
    done
    for i in 1 2; do : >"$DIR/$i.log" && node_start "$i"; done
    for i in 1 2; do wait_for 20 node_dead "$i"; done
    run ! grep -q 'elected leader' "$DIR/1.log" "$DIR/2.log"
    node_start 1
    wait_for 60 has_value 1 recovery2 1
    wait_for 30 grep -q 'holds writes that the cluster lacks.*"revisions 3 to' "$DIR/1.log"
}

@test "a member that a recovery has left behind reports a write that only its log has" {
    write_without_third
    node_kill 1
    node_kill 2
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    node_start 1
    wait_for 20 node_dead 1
    node_start 1
    wait_for 60 grep -q 'holds writes that the cluster lacks' "$DIR/1.log"
}

@test "members that a recovery has left behind stop, although the recovered host has moved" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put common 1
    wait_for 30 has_value 3 common 1
    kill_all
    free_port >"$DIR/3.peer"
    for i in $(members); do echo "m$i=$(peer_url "$i")"; done | paste -sd, >"$DIR/initial"
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put recovery 1
    for i in 1 2; do node_start "$i"; done
    wait_for 30 eval 'node_dead 1 || node_dead 2'
    grep -q 'permanently removed' "$DIR/1.log" "$DIR/2.log"
}

@test "a proposal that was never committed is not missing after etcd members remove its leader" {
    has_peer ETCD || skip "no etcd"
    local i id
    cluster_init 3
    for i in 1 2; do COFRE=$ETCD node_start "$i"; done
    node_start 3
    wait_for 30 ctl_on 3 put common 1
    id=$(id_of 3)
    wait_for 30 ctl move-leader "$id"
    for i in 1 2; do node_kill "$i"; done
    run ! ctl_on 3 put unacknowledged 1 --command-timeout=1s
    node_kill 3
    for i in 1 2; do COFRE=$ETCD node_start "$i"; done
    wait_for 60 ctl_on 1 member remove "$id"
    node_start 3 --initial-cluster-state auto
    wait_for 40 node_dead 3
    node_start 3 --initial-cluster-state auto
    wait_for 60 grep -q 'has all writes\|former data holds' "$DIR/3.log"
    run ! grep -q 'former data holds writes' "$DIR/3.log"
}

@test "a member that is removed and joins again reports no missing writes" {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    wait_for 60 ctl_on 1 member remove "$(id_of 3)"
    wait_for 60 node_dead 3
    node_start 3
    wait_for 60 grep -q 'the cluster has all writes of this member.s former data' "$DIR/3.log"
}

@test "an old member does not join those that etcdutl has restored" {
    has_peer ETCDUTL || skip "no etcdutl"
    local i
    cluster_init 3
    cluster_start
    ctl_on 1 snapshot save "$DIR/backup.db"
    ctl put owner old
    wait_for 30 has_value 3 owner old
    kill_all
    for i in 1 2; do restore_with "$ETCDUTL" "$i" --bump-revision 1000 --mark-compacted; done
    # With only the old member, the first one would elect that.
    node_start 1
    node_start 3
    wait_for 30 grep -q 'data of another history' "$DIR/1.log"
    node_start 2
    wait_for 30 ctl_on 1 put new 1
    is '' "$(value_on 1 owner)"
    run ! value_on 3 owner
    wait_for 30 reports 1 separate_cluster
}

@test "a member that etcdutl has restored from a later snapshot than the others reports that" {
    has_peer ETCDUTL || skip "no etcdutl"
    local i
    cluster_init 3
    cluster_start
    ctl put common 1
    ctl_on 1 snapshot save "$DIR/older.db"
    ctl_on 1 put paid 1
    ctl_on 1 snapshot save "$DIR/backup.db"
    kill_all
    restore_with "$ETCDUTL" 3
    mv "$DIR/older.db" "$DIR/backup.db"
    for i in 1 2; do restore_with "$ETCDUTL" "$i" && node_start "$i"; done
    wait_for 30 ctl_on 1 put later 1
    node_start 3
    wait_for 60 grep -q 'holds writes that the cluster lacks.*revisions 2 to 3' "$DIR/3.log"
}

@test "snapshots of one revision with different roles are not taken for the same" {
    local i
    cluster_init 3
    cluster_start
    ctl put common 1
    ctl_on 1 snapshot save "$DIR/backup.db"
    ctl_on 1 role add newer
    ctl_on 1 snapshot save "$DIR/newer.db"
    kill_all
    restore_with "$COFRECTL" 3
    mv "$DIR/newer.db" "$DIR/backup.db"
    for i in 1 2; do restore_with "$COFRECTL" "$i" && node_start "$i"; done
    wait_for 30 ctl_on 1 put later 1
    node_start 3
    wait_for 60 eval 'ctl_on 3 role list | grep newer'
}

@test "a mixed cluster is restored by each member's own tool" {
    has_peer ETCD && has_peer ETCDUTL || skip "no etcd"
    local i
    cluster_init 3
    for i in 1 2; do COFRE=$ETCD node_start "$i"; done
    node_start 3
    wait_for 30 ctl_on 3 put a 1
    ctl_on 3 snapshot save "$DIR/backup.db"
    # An etcd member would keep the epochs, and pass them on as those of the new log.
    run ! grep -qai lineage "$DIR/backup.db"
    kill_all
    for i in 1 2; do restore_with "$ETCDUTL" "$i" && COFRE=$ETCD node_start "$i"; done
    restore_with "$COFRECTL" 3
    wait_for 30 ctl_on 1 put b 1
    node_start 3
    wait_for 60 has_value 3 b 1
    same_contents 1 3
    run ! grep -q 'holds writes that the cluster lacks' "$DIR/3.log"
}

@test "a host that is restored alone is reported, although the cluster began with it" {
    local all
    cluster_init 2 --initial-cluster-state auto
    all=$(<"$DIR/initial")
    echo "m1=$(peer_url 1)" >"$DIR/initial"
    node_start 1
    wait_for 30 ctl_on 1 put owner old
    node_start 2 --initial-cluster "$all"
    wait_for 60 has_value 2 owner old
    ctl_on 1 snapshot save "$DIR/backup.db"
    node_kill 1
    restore_with "$COFRECTL" 1
    node_start 1 --initial-cluster "$all"
    wait_for 60 reports 1 separate_cluster
    # The finding ends with its cause.
    node_kill 2
    wait_for 60 eval '! reports 1 separate_cluster'
}

is_listed_as_started() {
    is "$(for i in $(members); do echo "m$i, $(peer_url "$i")"; done)" \
        "$(ctl member list | cut -d' ' -f3,4 | sed 's/,$//' | sort)"
}

restart_with_new_list() {
    local i
    for i in $(members); do echo "m$i=$(peer_url "$i")"; done | paste -sd, >"$DIR/initial"
    cluster_start
    wait_for 60 is_listed_as_started
    has_value 2 a 1
}

@test "all hosts get new addresses at once, and then exchange them" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    kill_all
    for i in $(members); do free_port >"$DIR/$i.peer"; done
    restart_with_new_list
    kill_all
    mv "$DIR/1.peer" "$DIR/0.port"
    mv "$DIR/2.peer" "$DIR/1.peer"
    mv "$DIR/3.peer" "$DIR/2.peer"
    mv "$DIR/0.port" "$DIR/3.peer"
    restart_with_new_list
}

@test "the ID of an event is rejected after a revert has given its revision to another write" {
    local url id
    cluster_init 1
    cluster_start
    url=$(node_url 1)/kv/events/
    copy_volume 1
    ctl put events/a undone
    id=$(curl -s -m 1 -H 'Accept: text/event-stream' "$url" | sed -n 's/^id: //p' | tail -n 1)
    resumed() { curl -s -m 1 -H 'Accept: text/event-stream' -H "Last-Event-ID: $id" "$url"; }
    node_kill 1
    node_start 1
    wait_for 30 ctl put events/b kept
    wait_for 30 eval 'resumed | grep events/b'
    node_kill 1
    revert_volume 1
    node_start 1
    wait_for 30 ctl put events/c other
    wait_for 30 eval 'resumed | grep "event: compacted"'
}
