#!/usr/bin/env bats
# Backups through the gRPC proxies of cofre and etcd.
load ../helper
load ../proxy

setup() {
    cluster_init 1
    cluster_start
    TO=$DIR/backups
}

teardown() {
    show_logs
    cluster_stop
}

# bats test_tags=safety
@test "--keep does not delete the last backup of a lost cluster behind cofre's proxy" {
    proxy_start p
    ctl put old 1
    await_history_id
    through p backup save "$TO" --keep 1
    node_kill 1
    rm -r "$DIR/1.data"
    cluster_start
    for _ in 1 2 3; do ctl put new 1; done
    ctl compact 4
    wait_for 30 through p backup save "$TO" --keep 1
    is 2 "$(ctl backup list "$TO" | wc -l)"
}

follow_is_refused() {
    proxy_start p --namespace team/
    background service "$COFRECTL" --endpoints="$(address p)" backup save "$TO" --every 1h --follow
    wait_for 30 grep 'a proxy with --namespace' "$DIR/service.log"
}

# bats test_tags=safety
@test "changes are not followed through cofre's proxy with a namespace" {
    follow_is_refused
}

@test "changes are not followed through etcd's proxy with a namespace" {
    has_peer ETCD || skip "no etcd"
    PROXY=$ETCD follow_is_refused
}

@test "a cluster that was just restored is backed up through etcd's proxy" {
    has_peer ETCD || skip "no etcd"
    ctl put a 1
    ctl snapshot save "$DIR/backup.db"
    node_kill 1
    rm -r "$DIR/1.data"
    "$COFRECTL" snapshot restore "$DIR/backup.db" --data-dir "$DIR/1.data" --name m1 \
        --initial-cluster "$(<"$DIR/initial")" --initial-advertise-peer-urls "$(peer_url 1)" \
        --bump-revision 1000 --mark-compacted
    cluster_start
    PROXY=$ETCD proxy_start p
    through p backup save "$TO"
}
