#!/usr/bin/env bats
# Members whose data has diverged after reverted volumes and removals. No acknowledged write may
# disappear silently. `make life` tries such faults at random.
# bats file_tags=safety
load ../helper
load ../branches

teardown() {
    show_logs
    cluster_stop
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
    local id old
    diverge
    id=$(id_of 3)
    node_start 3
    wait_for 60 has_value 3 later 1
    is "$id" "$(id_of 3)"
    same_contents 1 3
    wait_for 30 grep -q "contains writes that the cluster does not have.*\"revisions 3 to $LAST" "$DIR/3.log"
    wait_for 30 reports 1 "revisions 3 to $LAST"
    old=$(echo "$DIR"/3.data/member.removed-*)
    is paid "$(keys_set_aside 3)"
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
    # The comparison is due two seconds after the replacement, and must survive a restart.
    wait_for 60 grep -q 'has a new ID' "$DIR/3.log"
    node_kill 3
    node_start 3
    wait_for 60 has_value 3 later 1
    wait_for 30 grep -q "contains writes that the cluster does not have.*\"revisions 3 to $LAST" "$DIR/3.log"
    is paid "$(keys_set_aside 3 store)"
}

@test "a member that has lost its store knows that its log is of another branch" {
    local i
    cluster_init 3 --snapshot-count 10 --snapshot-catchup-entries 5
    cluster_start
    node_kill 3
    for _ in {1..40}; do wait_for 30 ctl_on 1 put common 1; done
    # A start trims the log. So member 3 gets a snapshot, and its log begins within the term.
    for i in 1 2; do node_stop "$i"; done
    for i in 1 2; do cp -a "$DIR/$i.data" "$DIR/$i.copy" && node_start "$i"; done
    wait_for 30 ctl_on 1 put common 1
    node_start 3
    wait_for 30 grep -q 'applied snapshot' "$DIR/3.log"
    wait_for 30 ctl_on 3 put paid 1
    node_stop 3
    for i in 1 2; do node_kill "$i" && revert_volume "$i"; done
    for i in 1 2; do node_start "$i"; done
    wait_for 30 ctl_on 1 put later 1
    for _ in {1..20}; do wait_for 30 ctl_on 1 put later 1; done
    rm "$DIR/3.data/member/store.mdb"
    node_start 3
    wait_for 60 grep -q 'contains writes that the cluster does not have' "$DIR/3.log"
    same_contents 1 3
}

@test "a removed member that lists only itself joins again, and bootstraps no cluster" {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    wait_for 60 ctl_on 1 member remove "$(id_of 3)"
    wait_for 60 node_dead 3
    node_kill 1
    node_kill 2
    node_start 3 --initial-cluster "m3=$(peer_url 3)"
    wait_for 15 grep -q 'waiting for the cluster that removed this node' "$DIR/3.log"
    node_start 1
    node_start 2
    wait_for 60 has_value 3 a 1
}

@test "a removed member leaves a linked directory of its log in place" {
    mkdir -p "$BATS_TEST_TMPDIR/disk"
    cluster_init 3 --initial-cluster-state auto
    ln -s "$BATS_TEST_TMPDIR/disk" "$DIR/wal"
    node_start 1
    node_start 2
    node_start 3 --wal-dir "$DIR/wal"
    wait_for 60 node_healthy 3
    wait_for 60 ctl_on 1 member remove "$(id_of 3)"
    wait_for 60 node_dead 3
    node_start 3 --wal-dir "$DIR/wal"
    wait_for 60 node_healthy 3
    ls "$BATS_TEST_TMPDIR"/disk/*.wal "$BATS_TEST_TMPDIR"/disk/removed-*/*.wal
}

@test "a member whose directory of the log is lost is replaced once its data directory is empty" {
    cluster_init 3 --initial-cluster-state auto
    node_start 1
    node_start 2
    node_start 3 --wal-dir "$DIR/wal"
    wait_for 60 ctl_on 3 put a 1
    node_stop 3
    rm -r "$DIR/wal"
    node_start 3 --wal-dir "$DIR/wal"
    wait_for 60 node_dead 3
    grep -q 'the store exists, but its write-ahead log is missing' "$DIR/3.log"
    rm -r "$DIR/3.data"
    node_start 3 --wal-dir "$DIR/wal"
    wait_for 60 has_value 3 a 1
}

@test "the log of an earlier cluster is not applied to the store" {
    local i
    cluster_init 3
    cluster_start
    for i in {1..30}; do ctl put "old$i" 1; done
    kill_all
    mv "$DIR/3.data/member/wal" "$DIR/old.wal"
    rm -r "$DIR"/[123].data
    cluster_start
    ctl put a 1
    node_stop 3
    rm -r "$DIR/3.data/member/wal"
    mv "$DIR/old.wal" "$DIR/3.data/member/wal"
    node_start 3
    wait_for 60 node_dead 3
    grep -q 'the write-ahead log and the store come from different cluster histories or branches' "$DIR/3.log"
}

@test "a lost change of users is reported, although it made no revision" {
    diverge ctl_on 3 role add lost
    node_start 3
    wait_for 60 grep -q 'contains writes that the cluster does not have.*"possibly changes to users' "$DIR/3.log"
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
    wait_for 60 grep -q "contains writes that the cluster does not have.*\"revisions 3 to $LAST" "$DIR/3.log"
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

start_learner_m2() {
    free_port >"$DIR/2.client"
    free_port >"$DIR/2.peer"
    ctl member add m2 --learner --peer-urls "$(peer_url 2)"
    node_start 2 --initial-cluster-state existing --initial-cluster "$(<"$DIR/initial"),m2=$(peer_url 2)"
}

@test "a learner that has missed its removal stops" {
    cluster_init 1
    cluster_start
    start_learner_m2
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
    wait_for 60 grep -q '\(peer\|snapshot\) is missing entries that this member has committed' "$DIR/2.log" "$DIR/3.log"
    run ! ctl_on 2 put both 1 --command-timeout=1s
    node_start 1
    wait_for 60 has_value 3 later 1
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
    wait_for 60 grep -q 'has every write\|previous data contains' "$DIR/3.log"
    # The node cannot determine it if it was killed before it had committed an entry as the leader.
    run ! grep -q '"this member.s previous data contains writes' "$DIR/3.log"
}

@test "a member that is removed and joins again reports no missing writes" {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    wait_for 60 ctl_on 1 member remove "$(id_of 3)"
    wait_for 60 node_dead 3
    node_start 3
    wait_for 60 grep -q 'the cluster has every write that is recorded as committed in this member.s previous data' "$DIR/3.log"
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

reports_leader() { # MEMBER true|false
    is "$2" "$(curl -s "$(peer_url "$1")/cofre/host" | jq .leader)"
}

# A member without a leader gives up its branch for one that reports a leader.
@test "neither a learner nor a paused member reports a leader that is gone" {
    cluster_init 1
    cluster_start
    start_learner_m2
    wait_for 30 reports_leader 2 true
    node_kill 1
    wait_for 30 reports_leader 2 false
    node_start 1
    wait_for 30 reports_leader 2 true
    node_signal 2 STOP
    node_signal 1 STOP
    sleep 4 # the length of the pause
    node_signal 2 CONT
    reports_leader 2 false
}

@test "snapshots of volumes without epochs, taken in different terms, do not diverge" {
    local i old
    old=$("$ROOT/tests/lib/released.sh" f7dcb53 3>&-)
    [ -n "$old" ] || skip "no binaries of f7dcb53"
    cluster_init 3
    COFRE=$old/cofre cluster_start
    wait_for 30 ctl move-leader "$(id_of 3)"
    ctl put common 1
    for i in 1 2; do
        wait_for 30 has_value "$i" common 1
        node_signal "$i" STOP
        cp -a "$DIR/$i.data" "$DIR/$i.copy"
        node_signal "$i" CONT
    done
    wait_for 30 ctl move-leader "$(id_of 1)"
    wait_for 30 ctl_on 3 put paid 1
    node_stop 3
    for i in 1 2; do node_kill "$i" && revert_volume "$i"; done
    for i in 1 2; do node_start "$i"; done
    for i in {1..8}; do wait_for 30 ctl_on 1 put later "$i"; done
    node_start 3
    wait_for 60 has_value 3 later 8
    same_contents 1 3
}
