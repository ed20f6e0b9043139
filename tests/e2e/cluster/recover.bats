#!/usr/bin/env bats
# A forced recovery: when cofre-recover allows it, and how the recovered node continues.
# bats file_tags=safety
load ../helper
load ../branches

teardown() {
    show_logs
    cluster_stop
}

# cofre-recover finds the node by the command line that cofre-start gives it.
start_as_kit() { # MEMBER FLAG...
    printf '#!/bin/bash\nexec -a cofre %q --data-dir=%q "$@"\n' "$COFRE" "$DIR/$1.data" >"$DIR/$1.start"
    chmod +x "$DIR/$1.start"
    COFRE=$DIR/$1.start node_start "$@"
}

recover_on() { # MEMBER
    ETCD_DATA_DIR=$DIR/$1.data ctl_on "$1" host recover
}

lists_only() { # NAME...
    is "$*" "$(ctl_on 1 member list | awk -F', ' '{ print $3 }' | sort | xargs)"
}

@test "two members that were both recovered by force report each other" {
    local i
    cluster_init 2 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    kill_all
    for i in 1 2; do node_start "$i" --force-new-cluster; done
    for i in 1 2; do wait_for 60 reports "$i" separate_cluster; done
}

@test "a second recovery, on another member, continues above the revisions of the first" {
    local seen
    cluster_init 3
    cluster_start
    ctl put a 1
    kill_all
    node_start 3 --force-new-cluster
    wait_for 30 ctl_on 3 put first 1
    seen=$(revision_on 3)
    node_kill 3
    node_start 1 --force-new-cluster
    wait_for 30 ctl_on 1 put second 1
    run ctl_on 1 get first --rev "$seen"
    has "$output" compacted
}

@test "cofre-recover and cofre-leave apply only to their own node, whatever the endpoints" {
    local i
    cluster_init 3 --initial-cluster-state auto
    for i in 1 2 3; do start_as_kit "$i"; done
    wait_for 60 ctl put a 1
    export ETCD_DATA_DIR=$DIR/3.data
    run ! ctl_on 1 host recover --join --yes
    has "$output" "set ETCDCTL_ENDPOINTS to that node's client URL"
    wait_for 60 ctl_on 1 host leave
    wait_for 30 lists_only m1 m2
}

@test "cofre-leave removes its own node although the hosts were cloned while they waited" {
    cluster_init 3 --initial-cluster-state auto
    start_as_kit 2
    wait_for 30 test -e "$DIR/2.data/state"
    node_stop 2
    cp -a "$DIR/2.data" "$DIR/3.data"
    start_as_kit 1 --initial-cluster "m1=$(peer_url 1)"
    wait_for 30 ctl_on 1 put a 1
    start_as_kit 2
    start_as_kit 3
    wait_for 90 reports 1 '3 healthy'
    ETCD_DATA_DIR=$DIR/3.data wait_for 60 ctl host leave
    wait_for 30 lists_only m1 m2
}

@test "cofre-leave needs no login, and fails on the last node" {
    cluster_init 2 --initial-cluster-state auto --bcrypt-cost 4
    start_as_kit 1
    start_as_kit 2
    wait_for 60 ctl user add root:secret
    ctl auth enable
    ETCD_DATA_DIR=$DIR/2.data wait_for 60 ctl host leave
    "$COFRECTL" host has-left "$DIR/2.data"
    is_last() { has "$(ETCD_DATA_DIR=$DIR/1.data ctl host leave 2>&1)" 'only node in its cluster'; }
    is_last
    [ ! -e "$DIR/1.data/leaving" ]
}

# bats test_tags=safety
@test "the orders that an older cofre-recover has left in files are executed" {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    wait_for 30 has_value 1 a 1
    kill_all
    touch "$DIR/1.data/recover"
    echo "by command" >"$DIR/2.data/yields"
    node_start 1
    node_start 2
    wait_for 30 ctl_on 1 put b 1
    wait_for 60 has_value 2 b 1
    wait_for 60 has_value 2 a 1 # It may still be a learner.
    grep -q 'its data has been moved aside' "$DIR/2.log"
    is "" "$(find "$DIR" -name recover -o -name yields)"
}

@test "a request of cofre-recover ends when the node starts without cofre-start" {
    cluster_init 1
    cluster_start
    node_stop 1
    touch "$DIR/1.data/recover"
    node_start 1
    wait_for 30 grep -q 'cofre-recover had no effect' "$DIR/1.log"
    [ ! -e "$DIR/1.data/recover" ]
}

@test "a learner does not prevent a recovery, and can be recovered when no voter is left" {
    cluster_init 2
    start_as_kit 1
    node_start 2
    wait_for 30 ctl_on 1 put a 1
    free_port >"$DIR/3.client"
    free_port >"$DIR/3.peer"
    wait_for 30 ctl_on 1 member add m3 --learner --peer-urls "$(peer_url 3)"
    start_as_kit 3 --initial-cluster-state existing --initial-cluster "$(<"$DIR/initial"),m3=$(peer_url 3)"
    wait_for 30 grep -q 'ready to serve client requests' "$DIR/3.log"
    wait_for 30 ctl move-leader "$(id_of 2)"
    ctl_on 1 put b 1 # The learner must not have a longer log.
    node_kill 2
    wait_for 30 recover_on 1
    has "$(recover_on 3 2>&1 || true)" "this node is a learner; run this command on m1"
    node_kill 1
    recover_on 3
}

@test "a voter that runs etcd is not taken for lost" {
    local i
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    cluster_init 4
    start_as_kit 1
    sleep 0.1 # nodes without an ID are told apart by the start of their process
    COFRE=$ETCD node_start 2
    for i in 3 4; do node_start "$i"; done
    for i in 1 2 3 4; do wait_for 30 node_healthy "$i"; done
    has "$(ETCD_DATA_DIR=$DIR/1.data ctl_on 2 host recover --join 2>&1)" "set ETCDCTL_ENDPOINTS to that node's client URL"
    for i in 3 4; do node_kill "$i"; done
    is_refused() { has "$(recover_on 1 2>&1)" "m2 is running and may have more writes"; }
    wait_for 30 is_refused
    node_kill 2
    wait_for 30 recover_on 1
}

@test "a member whose peer port alone is unreachable is not taken for lost" {
    cluster_init 4
    cluster_start
    ctl put a 1
    wait_for 30 grep -q "$(node_url 2)" "$DIR/1.data/member/members"
    kill_all
    node_start 2 --listen-peer-urls "http://127.0.0.1:$(free_port)"
    start_as_kit 1
    is_refused() { has "$(recover_on 1 2>&1)" "m2 is running, but this node cannot reach its peer port"; }
    wait_for 60 is_refused
}

@test "an interrupted cofre-recover --yes has no effect" {
    cluster_init 2
    start_as_kit 1
    node_start 2
    wait_for 30 ctl_on 1 put a 1
    node_kill 2
    wait_for 30 recover_on 1
    # The frozen node gets the request and its signal, but the command is gone.
    node_signal 1 STOP
    ETCD_DATA_DIR=$DIR/1.data background recover "$COFRECTL" --command-timeout 1s host recover --yes
    wait_for 30 test -e "$DIR/1.data/request"
    node_kill recover
    node_signal 1 CONT
    node_signal 1 URG
    wait_for 60 grep -q 'the command was interrupted' "$DIR/1.data/response"
    run ! grep -q 'forcing a new cluster' "$DIR/1.log"
}

@test "a node that has moved since its majority was lost can be recovered" {
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    kill_all
    free_port >"$DIR/1.client"
    free_port >"$DIR/1.peer"
    list_hosts 1 2 3
    start_as_kit 1
    wait_for 30 recover_on 1
}

@test "a recovered node does not force a new cluster again when it repairs its store" {
    local i
    cluster_init 3 --initial-cluster-state auto
    cluster_start
    ctl put a 1
    kill_all
    node_start 1 --force-new-cluster
    wait_for 30 ctl_on 1 put b 1
    for i in 2 3; do rm -r "$DIR/$i.data" && node_start "$i"; done
    wait_for 60 reports 1 '3 voters, 3 healthy'
    curl -fsS -X POST "$(peer_url 1)/cofre/differs"
    wait_for 60 grep -q 'the store has been repaired' "$DIR/1.log"
    is 1 "$(grep -c 'forcing a new cluster' "$DIR/1.log")"
}

@test "a cluster with users can be recovered, although no login works" {
    cluster_init 3 --bcrypt-cost 4
    start_as_kit 1
    node_start 2
    node_start 3
    wait_for 30 ctl_on 1 user add root:secret
    ctl_on 1 auth enable
    node_kill 2
    node_kill 3
    wait_for 30 recover_on 1
    has "$(ETCDCTL_USER=root:secret recover_on 1)" "Lost: m"
}

@test "the log of a recovery is not continued with the data directory from before it" {
    cluster_init 1 --wal-dir "$BATS_TEST_TMPDIR/wal"
    cluster_start
    wait_for 30 has_history 1
    node_stop 1
    cp -a "$DIR/1.data" "$DIR/1.copy"
    cluster_start --force-new-cluster
    ctl put a 1
    node_stop 1
    revert_volume 1
    node_start 1
    wait_for 60 node_dead 1
    grep -q 'the write-ahead log and the store come from different cluster histories or branches' "$DIR/1.log"
}

@test "a node whose log has its own uncommitted removal can be recovered, with the later entries" {
    local id
    cluster_init 2 --strict-reconfig-check=false --election-timeout 5000
    use_slow_disks
    cluster_start
    id=$(id_of 1)
    wait_for 30 ctl move-leader "$id"
    ctl_on 1 put a 1
    echo 600000 >"$DIR/2.delay"
    last_index() { curl -s "$(node_url 1)/metrics" | sed -n 's/^cofre_raft_last_log_index //p'; }
    has_grown_from() { [ "$(last_index)" -gt "$1" ]; }
    append() {
        local before
        before=$(last_index)
        background "$1" "$COFRECTL" --endpoints "$(node_url 1)" "$@"
        wait_for 30 has_grown_from "$before"
    }
    append member remove "$id"
    append put b 2
    node_kill 2
    node_stop 1
    node_start 1 --force-new-cluster
    wait_for 30 has_value 1 b 2
    node_kill 1
    node_start 1
    wait_for 30 has_value 1 b 2
}

@test "the files that a node has given up by --join can be read" {
    cluster_init 1
    start_as_kit 1
    wait_for 30 ctl put a 1
    ctl put b 1
    has "$(ETCD_DATA_DIR=$DIR/1.data ctl host recover --join)" "This node may have the only copy"
    ETCD_DATA_DIR=$DIR/1.data ctl host recover --join --yes
    wait_for 30 node_dead 1
    cluster_start
    has "$(keys_set_aside 1)" b
}

@test "a node without a store is not the one to recover, although its log is longer" {
    local i
    cluster_init 5 --snapshot-count 10 --snapshot-catchup-entries 5
    for i in $(members); do start_as_kit "$i"; done
    wait_for 30 ctl_on 5 put a 1
    node_kill 4
    node_stop 5
    for i in {1..40}; do wait_for 30 ctl_on 1 put b "$i"; done
    # A start trims the log, so member 4 gets a snapshot, and cannot rebuild its store.
    for i in 1 2 3; do node_stop "$i"; done
    for i in 1 2 3; do node_start "$i"; done
    node_start 4
    wait_for 60 has_value 4 b 40
    for i in 1 2 3 4; do node_kill "$i"; done
    rm "$DIR/4.data/member/store.mdb"
    for i in 4 5; do start_as_kit "$i"; done
    says() { has "$(recover_on "$1" 2>&1)" "$2"; }
    wait_for 60 says 4 "this node has lost its store; run this command on m5"
    wait_for 60 says 5 "m4 has a longer log, but has no store"
}

@test "two of three voters can be recovered when a witness that is left over is lost" {
    local i id
    cluster_init 4 --witness "$BATS_TEST_TMPDIR/nas/witness"
    mkdir "$BATS_TEST_TMPDIR/nas"
    cluster_start
    wait_for 60 reports 1 'survives the failure of any two'
    id=$(id_of 4)
    for i in 3 4; do node_kill "$i"; done
    wait_for 60 ctl_on 1 member remove "$id"
    wait_for 30 reports 2 '3 voters and a witness'
    for i in 1 2; do node_stop "$i"; done
    rm -r "$BATS_TEST_TMPDIR/nas"
    for i in 1 2; do start_as_kit "$i"; done
    can_recover() { recover_on 1 || recover_on 2; }
    wait_for 20 can_recover
}

@test "a node starts again after an interrupted cofre-leave, and not after its removal" {
    local i id
    cluster_init 3
    start_as_kit 1
    for i in 2 3; do node_start "$i"; done
    wait_for 30 ctl_on 1 put a 1
    id=$(id_of 1)
    node_kill 3
    wait_for 30 reports 2 '2 healthy'
    ETCD_DATA_DIR=$DIR/1.data background leave "$COFRECTL" --endpoints "$(node_url 1)" host leave
    wait_for 30 compgen -G "$DIR/1.data/le*"
    node_kill leave
    run -1 "$COFRECTL" host has-left "$DIR/1.data"
    node_start 3
    wait_for 60 ctl_on 2 member remove "$id"
    wait_for 30 node_dead 1
    "$COFRECTL" host has-left "$DIR/1.data"
}
