#!/usr/bin/env bats
# deploy/init/restore.sh: a new cluster is restored from a backup. The hosts are network
# namespaces.
# bats file_tags=safety
load ../helper
load ../hosts
load ../kit

NET=10.97.60

setup_file() {
    kit_begin 3
}

teardown_file() {
    kit_end
}

start_all() { # SETTING=VALUE...
    local i
    for i in 1 2 3; do start "$i" COFRE_HOSTS="$(all 3)" "$@"; done
}

# The data of all hosts are lost.
lose_all() {
    local i
    for i in 1 2 3; do
        host_end "$i"
        rm -rf "${DIR:?}/$i" "$DIR/$i.log"
    done
}

revision() { # NUMBER
    on "$1" endpoint status -w json | sed 's/.*"revision":\([0-9]*\).*/\1/'
}

@test "three hosts without data start from a backup, above its revision" {
    start_all
    wait_for 60 on 1 put /old 1
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    on 1 snapshot save "$DIR/backup.db"
    on 1 put /late 2
    lose_all
    start_all COFRE_RESTORE="$DIR/backup.db"
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    local i
    for i in 1 2 3; do
        wait_for 30 value "$i" /old 1
        is "" "$(on "$i" get /late)"
        is "" "$(find "$DIR/$i" -name restoring)"
    done
    [ "$(revision 1)" -gt 1000000000 ]
    run on 2 watch /old --rev 2
    has "$output" "compacted"
    is OK "$(on 3 put /new 3)"
    has "$(cat "$DIR/2.log" "$DIR/3.log")" "waiting for"
}

@test "nodes with data ignore the setting" {
    local i
    for i in 1 2 3; do host_end "$i"; done
    start_all COFRE_RESTORE="$DIR/nowhere"
    for i in 1 2 3; do wait_for 60 value "$i" /new 3; done
    # A node that has lost its data gets them from the other members, and not from the
    # backup.
    host_end 1
    rm -r "$DIR/1"
    start 1 COFRE_HOSTS="$(all 3)" COFRE_RESTORE="$DIR/backup.db"
    wait_for 60 value 1 /new 3
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
}

@test "a host without the setting: no cluster is formed, and the log names the host" {
    lose_all
    start 1 COFRE_HOSTS="$(all 3)" COFRE_RESTORE="$DIR/backup.db"
    start 2 COFRE_HOSTS="$(all 3)" COFRE_RESTORE="$DIR/backup.db"
    start 3 COFRE_HOSTS="$(all 3)"
    wait_for 30 grep "a different node list, token or COFRE_RESTORE" "$DIR/1.log"
    wait_for 30 grep "a different node list, token or COFRE_RESTORE" "$DIR/3.log"
    run on 3 --command-timeout=2s put /apart 1
    [ "$status" != 0 ]
    host_end 3
    start 3 COFRE_HOSTS="$(all 3)" COFRE_RESTORE="$DIR/backup.db"
    wait_for 60 value 3 /old 1
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
}

@test "the host with the newest backup restores, whatever its name" {
    on 1 backup save "$DIR/of3"
    on 1 put /newest 1
    on 1 backup save "$DIR/of2"
    lose_all
    local i
    for i in 1 2 3; do start "$i" COFRE_HOSTS="$(all 3)" COFRE_RESTORE="$DIR/of$i"; done
    for i in 1 2 3; do wait_for 60 value "$i" /newest 1; done
}

ended() { # NUMBER
    ! kill -0 "$(<"$DIR/$1.pid")" 2>/dev/null || return 1
    rm "$DIR/$1.pid"
}

@test "a truncated or missing backup: one line, and no files are left" {
    lose_all
    head -c 20000 "$DIR/backup.db" >"$DIR/cut.db"
    local file
    for file in cut missing; do
        mkdir "$DIR/1"
        start 1 HostIP="$NET.1" COFRE_RESTORE="$DIR/$file.db"
        wait_for 20 ended 1
        has "$(tail -n 1 "$DIR/1.log")" "cofre-start: COFRE_RESTORE=$DIR/$file.db: "
        is "" "$(find "$DIR/1" -name member -o -name restoring)"
        rm -r "$DIR/1"
    done
}

@test "an interrupted restore starts again; also with a separate log folder" {
    local data=$DIR/1/data
    mkdir -p "$data/restoring/data/member" "$DIR/log"
    touch "$data/restoring/data/member/store.mdb" "$DIR/log/0.wal"
    start 1 HostIP="$NET.1" COFRE_RESTORE="$DIR/backup.db" \
        ETCD_DATA_DIR="$data" ETCD_WAL_DIR="$DIR/log"
    wait_for 30 value 1 /old 1
    is OK "$(on 1 put /more 1)"
    [ ! -e "$data/restoring" ]
    [ ! -e "$data/member/wal" ]
    host_end 1
    # What is left of an interrupted restore does not make a member's data disposable.
    mkdir -p "$data/restoring/data/member"
    start 1 HostIP="$NET.1" COFRE_RESTORE="$DIR/backup.db" \
        ETCD_DATA_DIR="$data" ETCD_WAL_DIR="$DIR/log"
    wait_for 30 value 1 /more 1
    [ ! -e "$data/restoring" ]
}

@test "with a time: the state of that second" {
    local before
    host_end 1
    rm -rf "$DIR/1" "$DIR/log"
    start 1 HostIP="$NET.1"
    wait_for 30 on 1 put /then 1
    background follow ip netns exec "$TAG-1" "$COFRECTL" --endpoints="$NET.1:2379" \
        backup save "$DIR/backups" --every 1h --follow
    wait_for 30 grep "Backing up changes after" "$DIR/follow.log"
    on 1 put /then 2
    sleep 1.1
    before=$(date -u +%FT%TZ)
    sleep 0.1
    on 1 put /then 3
    wait_for 30 eval '"$COFRECTL" backup fetch "$DIR/backups" "$DIR/x.db" --at 4'
    kill "$(<"$DIR/follow.pid")"
    host_end 1
    rm -rf "$DIR/1"
    # /tmp is not writable.
    start 1 HostIP="$NET.1" COFRE_RESTORE="$DIR/backups@$before" TMPDIR=/nowhere
    wait_for 30 value 1 /then 2
}

# The repository knows neither the first restore nor the forced recovery.
@test "a second restore ends above the revisions of the first" {
    local seen
    on 1 put /seen 1
    seen=$(revision 1)
    on 1 member add lost --learner --peer-urls "http://$NET.2:2380"
    host_end 1
    start 1 HostIP="$NET.1" ETCD_FORCE_NEW_CLUSTER=true
    wait_for 30 on 1 put /seen 2
    [ "$(revision 1)" -gt $((seen + 1000)) ]
    seen=$(revision 1)
    host_end 1
    rm -rf "$DIR/1"
    start 1 HostIP="$NET.1" COFRE_RESTORE="$DIR/backups"
    wait_for 30 value 1 /then 3
    [ "$(revision 1)" -gt "$seen" ]
}

@test "backups of two clusters: the node names both and waits" {
    host_end 1
    rm -rf "$DIR/1" "$DIR/1.log"
    start 1 HostIP="$NET.1"
    wait_for 30 on 1 put /other 1
    on 1 backup save "$DIR/backups"
    host_end 1
    rm -rf "$DIR/1"
    start 1 HostIP="$NET.1" COFRE_RESTORE="$DIR/backups"
    wait_for 30 grep "specify one of them: .*history-1n.* or .*history-2n" "$DIR/1.log"
    "$COFRECTL" backup remove "$(grep -o "$DIR/backups/history-2n[0-9a-f]*" "$DIR/1.log")"
    wait_for 30 value 1 /then 3
    grep "restored revision 4 (20" "$DIR/1.log"
}
