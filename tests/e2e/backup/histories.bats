#!/usr/bin/env bats
# The backups of clusters that are lost, restored or replaced by empty ones. The model test,
# unit/backup/test_model.c, draws such sequences; here they run on real servers.
load ../helper

setup() {
    cluster_init 1
    cluster_start
    TO=$DIR/backups
}

teardown() {
    show_logs
    cluster_stop
}

follow() { # FLAG...
    background service "$COFRECTL" --endpoints="$(endpoints)" \
        --command-timeout=2s backup save "$TO" --every 1h --follow "$@"
    wait_for 30 grep "Backing up changes after revision" "$DIR/service.log"
}

lose() {
    node_kill 1
    rm -rf "$DIR/1.data"
}

restore() { # WHERE
    "$COFRECTL" snapshot restore "$1" --data-dir "$DIR/1.data" --name m1 \
        --initial-cluster "$(<"$DIR/initial")" --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url 1)" \
        --bump-revision "${BUMP:-1000000000}" --mark-compacted
    node_start 1
    wait_for 15 node_healthy 1
}

# Whether the fetched state has this revision.
ends_at() { # REVISION WHERE FLAG...
    ctl backup fetch "$2" "$DIR/state.db" "${@:3}" || return 1
    is "$1" "$("$COFRECTL" snapshot status "$DIR/state.db" -w json | jq .revision)"
}

nth_history() { # NUMBER, from 1
    ctl backup list "$TO" -w json | jq -er "map(.history) | unique | .[$1 - 1]"
}

values() {
    strings "$DIR/state.db" | grep -oE '(old|new)/[0-9]' | sort -u | xargs
}

# bats test_tags=safety
@test "a restore has the last stored second, and its cluster is backed up and proved" {
    local i
    follow --prove
    for i in 1 2 3 4 5 6; do ctl put "old/$i" 1; done
    wait_for 30 ends_at 7 "$TO"
    lose
    run -0 restore "$TO"
    has "$output" "State: revision 7 (20"
    is 6 "$(ctl get --prefix old/ --keys-only | grep -c old)"
    wait_for 60 grep "revision 1000000007, 6 keys, .*proved" "$DIR/service.log"
    ctl put new/1 1
    wait_for 30 ends_at 1000000008 "$TO"
    ends_at 7 "$TO/$(nth_history 1)"
}

# The job is suspended until the new cluster has passed the old revision.
replace_under_follower() {
    local i
    follow
    for i in 1 2; do ctl put "old/$i" 1; done
    wait_for 30 ends_at 3 "$TO" --at 3
    kill -STOP "$(<"$DIR/service.pid")"
    lose
    cluster_start
    for i in 1 2 3 4; do ctl put "new/$i" 1; done
    kill -CONT "$(<"$DIR/service.pid")"
    wait_for 60 ends_at 5 "$TO" --at 5
    is "new/1 new/2 new/3 new/4" "$(values)"
    ends_at 3 "$TO/$(nth_history 1)"
    is "old/1 old/2" "$(values)"
}

# bats test_tags=safety
@test "the changes of two clusters are not joined" {
    replace_under_follower
}

# bats test_tags=safety
@test "the changes of two etcds are not joined" {
    [ -n "${ETCD:-}" ] || skip "no etcd"
    lose
    COFRE=$ETCD cluster_start
    COFRE=$ETCD replace_under_follower
}

# bats test_tags=safety
@test "--keep does not delete the last state of a lost cluster, and a restore does not guess" {
    local old new
    ctl put old/1 1
    ctl backup save "$TO" --keep 1
    lose
    cluster_start
    ctl backup save "$TO" --keep 1
    ends_at 2 "$TO"
    is old/1 "$(values)"
    ctl put new/1 1
    ctl put new/2 1
    ctl backup save "$TO" --keep 1
    is 2 "$(ctl backup list "$TO" | wc -l)"
    old=$(nth_history 1) new=$(nth_history 2)
    run -1 ctl backup fetch "$TO" "$DIR/state.db"
    has "$output" "specify one of them: $TO/$old (until 20"
    has "$output" "revision 2) or $TO/$new (until 20"
    run -0 ctl undo --prefix old/ --at 2 --from "$TO/$old"
    has "$output" "--from $TO/$old --yes"
    run -1 ctl backup remove "$TO"
    has "$output" 'a history shown by "backup list"'
    run -1 ctl backup remove "$TO/history-9n000000"
    ctl backup remove "$TO/$old"
    ends_at 3 "$TO"
    is 3 "$(find "$TO" -type f | wc -l)"
}

lacks_permission() {
    ctl backup fetch "$TO" "$DIR/state.db" || return 1
    grep -aq the-role "$DIR/state.db" && ! grep -aq secret/ "$DIR/state.db"
}

# bats test_tags=access
@test "a revoked permission does not return" {
    ctl role add the-role
    ctl role grant-permission the-role read secret/ --prefix
    follow
    run ! lacks_permission
    ctl role revoke-permission the-role secret/ --prefix
    wait_for 30 lacks_permission
}

copy_volume() {
    await_history_id
    node_stop 1
    cp -a "$DIR/1.data" "$DIR/copy"
    cluster_start
}

revert_volume() {
    lose
    mv "$DIR/copy" "$DIR/1.data"
    cluster_start
}

# bats test_tags=safety
@test "a revert that undoes only a change of roles begins a history" {
    ctl put a 1
    copy_volume
    ctl role add the-role
    ctl backup save "$TO"
    revert_volume
    ctl backup save "$TO"
    ends_at 2 "$TO/$(nth_history 2)"
    run ! grep -aq the-role "$DIR/state.db"
}

# bats test_tags=safety
@test "the follower makes a backup after a revert to as many other changes of roles" {
    ctl put a 1
    copy_volume
    ctl role add undone
    follow
    kill -STOP "$(<"$DIR/service.pid")"
    revert_volume
    ctl role add the-role
    kill -CONT "$(<"$DIR/service.pid")"
    wait_for 30 lacks_permission
}

# bats test_tags=safety
@test "so does a follower that was not running during that revert" {
    ctl put a 1
    copy_volume
    ctl role add undone
    follow
    wait_for 30 ends_at 2 "$TO" --at 2
    node_kill service
    revert_volume
    ctl role add the-role
    follow
    wait_for 30 lacks_permission
}

# bats test_tags=safety
@test "a revert of a restored cluster is not taken for another restore" {
    ctl put old/1 1
    ctl backup save "$TO"
    lose
    restore "$TO"
    copy_volume
    ctl put new/1 1
    ctl backup save "$TO"
    revert_volume
    ctl backup save "$TO"
    run -1 ctl backup fetch "$TO" "$DIR/state.db"
    has "$output" "specify one of them"
}

# bats test_tags=safety
@test "a restored cluster keeps its history after more elections than a member remembers" {
    ctl put old/1 1
    ctl backup save "$TO"
    lose
    restore "$TO"
    ctl put new/1 1
    ctl backup save "$TO"
    ctl put new/2 1
    ctl compact 1000000004
    for _ in {1..66}; do
        node_kill 1
        node_start 1
        wait_for 30 ctl get a
    done
    ctl backup save "$TO"
    run ! nth_history 3
}

# bats test_tags=safety
@test "a backup one revision before a chain of changes is not its base" {
    ctl put old/1 1
    ctl backup save "$TO"
    ctl put old/2 1
    follow
    ctl put new/1 1
    wait_for 30 ends_at 4 "$TO"
    is 1 "$(ctl backup list "$TO" | grep -c 'each second until')"
}

# Of its three changes, a compaction at this revision leaves only the last.
put_and_delete() {
    local k='"key": "aw=="'
    curl -sf "$(node_url 1)/v3/kv/txn" -d "{\"success\": [
        {\"request_txn\": {\"success\": [{\"request_put\": {$k}}]}},
        {\"request_txn\": {\"success\": [{\"request_delete_range\": {$k}}]}},
        {\"request_put\": {\"key\": \"eg==\"}}]}"
}

# bats test_tags=safety
@test "a revision that a compaction has thinned out is neither followed nor another cluster's" {
    ctl put old/1 1
    follow
    wait_for 30 ends_at 2 "$TO" --at 2
    node_kill service
    put_and_delete
    ctl backup save "$TO"
    ctl compact 3 --physical
    ctl put new/1 1
    : >"$DIR/service.log"
    follow
    wait_for 30 ends_at 4 "$TO"
    run ! nth_history 2
    grep 'changes were compacted before they could be backed up' "$DIR/service.log"
}

recover() {
    node_stop 1
    node_start 1 --force-new-cluster
    wait_for 30 ctl put "$1" 1
    ctl backup save "$TO"
}

# bats test_tags=safety
@test "a forced recovery is preferred only if the history that it continues was" {
    ctl put old/1 1
    await_history_id
    ctl backup save "$TO"
    recover old/2
    ends_at 3 "$TO"
    lose
    cluster_start
    await_history_id
    recover new/1
    run -1 ctl backup fetch "$TO" "$DIR/state.db"
    has "$output" "specify one of them"
}

# bats test_tags=safety
@test "the bump for a named backup is above all revisions of its directory" {
    local first
    ctl put old/1 1
    ctl backup save "$TO"
    first=$(echo "$TO"/*.db)
    lose
    BUMP=900000000000000000 restore "$TO"
    ctl backup save "$TO"
    [ "$(ctl host restorable --bump "$first")" -gt 900000000000000000 ]
}

health_is() { # PORT STATUS
    is "$2" "$(curl -s -o /dev/null -w '%{http_code}' "http://127.0.0.1:$1/health")"
}

@test "a job that fails is unhealthy" {
    local port
    port=$(free_port)
    follow --metrics-port "$port"
    wait_for 30 health_is "$port" 200
    node_kill 1
    wait_for 30 health_is "$port" 503
    node_start 1
    wait_for 60 health_is "$port" 200
}

# bats test_tags=safety
@test "the backups of cofre 0.1 and those of another cluster are two histories" {
    mkdir "$TO"
    tar -C "$TO" --strip-components=1 -xJf "$ROOT/tests/formats/backups/1.tar.xz"
    ctl backup save "$TO" --keep 1
    ends_at 56 "$TO"
    rm "$TO"/changes-*-25-48.gz
    run -0 ends_at 24 "$TO/history-0"
    has "$output" "Warning: revisions 25 to 56 cannot be restored"
}

# bats test_tags=safety
@test "encrypted changes are not joined with those after a reverted volume" {
    local i
    "$COFRECTL" backup keygen "$DIR/key" >"$DIR/public"
    ctl put old/1 1
    node_stop 1
    cp -a "$DIR/1.data" "$DIR/copy"
    cluster_start
    follow --encrypt-to "$DIR/public"
    for i in 2 3; do ctl put "old/$i" 1; done
    wait_for 30 ends_at 4 "$TO" --identity "$DIR/key"
    node_kill service
    lose
    mv "$DIR/copy" "$DIR/1.data"
    cluster_start
    for i in 2 3 4; do ctl put "new/$i" 1; done
    : >"$DIR/service.log"
    follow --encrypt-to "$DIR/public"
    wait_for 30 nth_history 2
    ends_at 5 "$TO/$(nth_history 2)" --identity "$DIR/key"
    is "new/2 new/3 new/4 old/1" "$(values)"
}

# bats test_tags=safety
@test "a forced recovery begins a new history of backups" {
    wait_for 15 has_history 1
    ctl put a 1
    ctl backup save "$TO"
    node_stop 1
    cluster_start --force-new-cluster
    ctl put b 1
    ctl backup save "$TO"
    nth_history 2
}

# bats test_tags=safety
@test "a forced recovery continues a history whose full backup is older than the cluster's ID" {
    local i
    cluster_stop
    cluster_init 3
    TO=$DIR/backups
    node_start 1
    node_start 2
    wait_for 30 ctl_on 1 put a 1
    follow
    node_start 3
    wait_for 30 has_history 1
    ctl put b 1
    wait_for 30 ends_at 3 "$TO"
    for i in 1 2 3; do node_kill "$i"; done
    node_start 1 --force-new-cluster
    wait_for 30 nth_history 2
    ctl_on 1 backup fetch "$TO" "$DIR/state.db"
}
