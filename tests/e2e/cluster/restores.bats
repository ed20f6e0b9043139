#!/usr/bin/env bats
# Members that are restored from different snapshots or by different tools, and those left over.
load ../helper
load ../branches

teardown() {
    show_logs
    cluster_stop
}

restore_with() { # PROGRAM MEMBER [FLAG...]
    rm -r "${DIR:?}/$2.data"
    "$1" snapshot restore "$DIR/backup.db" --data-dir "$DIR/$2.data" --name "m$2" \
        --initial-cluster "$(<"$DIR/initial")" --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url "$2")" "${@:3}"
}

# bats test_tags=safety
@test "an old member does not join those that etcdutl has restored" {
    has_peer ETCDUTL || skip "no etcdutl"
    local i
    cluster_init 3
    cluster_start
    for i in 1 3; do await_history_id "$i"; done
    ctl_on 1 snapshot save "$DIR/backup.db"
    ctl put owner old
    wait_for 30 has_value 3 owner old
    kill_all
    for i in 1 2; do restore_with "$ETCDUTL" "$i" --bump-revision 1000 --mark-compacted; done
    # With only the old member, the first one would elect that.
    node_start 1
    node_start 3
    wait_for 30 grep -q 'data from a different cluster history' "$DIR/1.log"
    node_start 2
    wait_for 30 ctl_on 1 put new 1
    is '' "$(value_on 1 owner)"
    run ! value_on 3 owner
    wait_for 30 reports 1 separate_cluster
}

# bats test_tags=safety
@test "a member that etcdutl has restored from a later snapshot than the others reports that" {
    has_peer ETCDUTL || skip "no etcdutl"
    local i
    cluster_init 3
    cluster_start
    await_history_id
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
    wait_for 60 grep -q 'contains writes that the cluster does not have.*revisions 3 to 3' "$DIR/3.log"
}

# bats test_tags=safety
@test "a member that etcdutl has restored from an earlier snapshot than the others reports no loss" {
    has_peer ETCDUTL || skip "no etcdutl"
    local i bump=(--bump-revision 1000 --mark-compacted)
    cluster_init 3
    cluster_start
    await_history_id
    ctl put common 1
    ctl_on 1 snapshot save "$DIR/backup.db"
    ctl_on 1 put paid 1
    ctl_on 1 snapshot save "$DIR/newer.db"
    kill_all
    restore_with "$ETCDUTL" 3 "${bump[@]}"
    mv "$DIR/newer.db" "$DIR/backup.db"
    for i in 1 2; do restore_with "$ETCDUTL" "$i" "${bump[@]}" && node_start "$i"; done
    wait_for 30 ctl_on 1 put later 1
    node_start 3
    wait_for 60 grep -q 'has every write\|previous data contains' "$DIR/3.log"
    run ! grep 'previous data contains writes' "$DIR/3.log"
}

# bats test_tags=safety
@test "snapshots of one revision with different roles are not taken for the same" {
    local i
    cluster_init 3
    cluster_start
    await_history_id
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

# bats test_tags=access
@test "a member that is restored from before auth enable does not serve without a login" {
    local i
    cluster_init 3
    cluster_start
    await_history_id
    ctl put secret 1
    ctl user add root:secret
    ctl user grant-role root root
    ctl_on 1 snapshot save "$DIR/backup.db"
    ctl auth enable
    ctl_on 1 --user root:secret snapshot save "$DIR/newer.db"
    kill_all
    restore_with "$COFRECTL" 3
    mv "$DIR/newer.db" "$DIR/backup.db"
    for i in 1 2; do restore_with "$COFRECTL" "$i" && node_start "$i"; done
    wait_for 30 ctl_on 1 --user root:secret put later 1
    node_start 3
    wait_for 60 ctl_on 3 --user root:secret get secret
    run ! ctl_on 3 get secret
}

# bats test_tags=safety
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
    run ! grep -q '"error".*contains writes that the cluster does not have' "$DIR/3.log"
}

# bats test_tags=safety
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
