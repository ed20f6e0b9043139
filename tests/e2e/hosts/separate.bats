#!/usr/bin/env bats
# Hosts that were started apart, each as a cluster of its own, find each other when they get the
# full list. Each host is a network namespace.
# bats file_tags=safety
load ../helper
load ../hosts
load ../kit

NET=10.97.57

setup_file() {
    kit_begin 3
    supervise
}

teardown_file() {
    kit_end
}

# As a package that is started before its list of hosts is written.
start_apart() {
    local i
    for i in 1 2 3; do
        host_end "$i"
        rm -rf "${DIR:?}/$i" "$DIR/$i.log"
        start "$i" COFRE_HOSTS=localhost
    done
    for i in 1 2 3; do wait_for 30 on "$i" endpoint health; done
}

restart_together() {
    local i
    for i in 1 2 3; do host_end "$i"; done
    for i in 1 2 3; do start "$i" COFRE_HOSTS="$(all 3)"; done
}

@test "three clusters, one with data: they become one, with these data" {
    start_apart
    on 2 put /kept 2
    restart_together
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    local i
    for i in 1 2 3; do wait_for 30 value "$i" /kept 2; done
}

@test "three clusters without data become one; users and limits count as data" {
    start_apart
    restart_together
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    start_apart
    on 3 role add kept
    restart_together
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    has "$(on 1 role list)" kept
    for i in 1 3; do
        start_apart
        on "$i" quota set /kept/ --keys 5
        restart_together
        wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
        has "$(on 2 quota list)" /kept/
    done
}

@test "requests that changed nothing are no data, even after a crash" {
    local i
    start_apart
    for i in 1 2 3; do
        on "$i" alarm list
        on "$i" user list
        on "$i" del /absent
        ip netns pids "$TAG-$i" | xargs kill -KILL
    done
    restart_together
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
}

@test "no host leaves its cluster for an empty one that is still replaying its log" {
    local i slow_disk=$BUILD/faults/slow_disk
    once slow_disk make_here "${slow_disk#"$ROOT"/}"
    "$slow_disk" "$DIR/none" true || skip "the kernel has no seccomp notifications"
    start_apart
    on 1 del /absent
    on 1 user list
    on 1 role list
    on 1 lease grant 600
    on 1 compaction 1
    ip netns pids "$TAG-1" | xargs kill -KILL
    for i in 1 2 3; do host_end "$i"; done
    rm -r "$DIR/3"
    for i in 2 3; do start "$i" COFRE_HOSTS="$(all 3)"; done
    wait_for 60 has_lines 2 'started.*, false' on 2 member list
    echo 1500 >"$DIR/delay"
    SUPERVISOR="$slow_disk $DIR/delay $SUPERVISOR" start 1 COFRE_HOSTS="$(all 3)"
    wait_for 60 grep "restarting to join" "$DIR"/[123].log
    rm "$DIR/delay"
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    run ! grep "restarting to join" "$DIR"/[23].log
}

@test "two clusters with data: both stay, the log names them, and a command joins them" {
    local i
    start_apart
    on 1 put /one 1
    on 3 put /three 3
    restart_together
    wait_for 30 grep "both clusters have data" "$DIR/1.log"
    wait_for 30 grep "both clusters have data" "$DIR/3.log"
    has "$(in_ns 1 curl -s "localhost:2379/readyz?verbose")" "belongs to a separate cluster"
    has "$(on 1 endpoint status -w json)" "belongs to a separate cluster"
    wait_for 10 value 1 /one 1
    wait_for 10 value 3 /three 3
    run recover 3 --join
    has "$output" "Nothing has been changed"
    [[ $output != *Warning* ]]
    recover 3 --join --yes
    wait_for 60 value 3 /one 1
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    wait_for 10 on 1 endpoint health --cluster
    "$COFRECTL" snapshot status "$DIR"/3/*/separate-*.db
}

@test "a node without a leader, and one that serves no clients, can give way" {
    local data
    start_apart
    restart_together
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    wait_for 30 on 3 put /old 1
    host_end 3
    mv "$DIR/3" "$DIR/old"
    start_apart
    on 1 put /new 1
    restart_together
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    host_end 3
    rm -r "$DIR/3"
    mv "$DIR/old" "$DIR/3"
    start 3 COFRE_HOSTS="$(all 3)"
    wait_for 30 grep "both clusters have data" "$DIR/3.log"
    on 3 snapshot save "$DIR/without-leader.db"
    has "$(recover 3 --join --yes)" "The data has been saved"
    wait_for 60 value 3 /new 1
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"

    host_end 2
    host_end 3
    data=$(readlink -f "$DIR"/3/*.etcd)
    rm -r "$data"/member.removed-*
    dd if=/dev/urandom of="$(echo "$data"/member/wal/*.wal)" bs=64 count=1 seek=4 conv=notrunc
    start 3 COFRE_HOSTS="$(all 3)"
    wait_for 30 grep "is waiting to be replaced" "$DIR/3.log"
    has "$(recover 3 --join --yes)" "No snapshot was saved"
    start 2 COFRE_HOSTS="$(all 3)"
    wait_for 60 value 3 /new 1
    grep -qa /new "$data"/member.removed-*/store.mdb
}

recover() { # NUMBER ARGUMENT...
    in_ns "$1" env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
        ETCD_DATA_DIR="$(readlink -f "$DIR/$1"/*.etcd)" \
        busybox sh "$ROOT/deploy/init/recover.sh" "${@:2}"
}
