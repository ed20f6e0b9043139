#!/usr/bin/env bats
# What the cluster knows about its backup jobs, and their lock.
load ../helper

setup() {
    cluster_init 3
    TO=$DIR/backups
    cluster_start
    ctl put a 1
}

teardown() {
    show_logs
    cluster_stop
}

health() { # JQ-FILTER
    ctl_on 3 endpoint health --cluster -w json 2>/dev/null | jq -e ".[0] | $1"
}

is_failing() {
    health 'any(.findings[]; .name == "backup_failed")'
}

is_working() {
    health '.last_backup_age_s != null and all(.findings[]; .name != "backup_failed")'
}

is_saved() { # KEY
    is 1 "$("$COFRECTL" get "$1" --from "$TO" --print-value-only)"
}

# Sets $holder to the job that has the lock, among these.
has_one_holder() { # NUMBER...
    local i
    holder=
    for i; do ! grep -q 'This job has the lock' "$DIR/job$i.log" || holder=$holder$i; done
    [ "${#holder}" = 1 ]
}

# bats test_tags=safety
@test "a snapshot that was not stored is no backup, and its error is reported" {
    # Without TMPDIR, the job fails after it has received the snapshot.
    TMPDIR=$DIR/missing run -1 ctl_on 1 backup save "$TO" --prove
    wait_for 20 is_failing
    health '.last_backup_age_s == null'
    node_stop 3
    node_start 3
    wait_for 20 is_failing
    ctl_on 2 backup save "$TO" --prove
    wait_for 20 is_working
    run -3 ctl_on 1 backup save /dev/null/backups --every 1h
    wait_for 20 is_failing
}

# bats test_tags=safety
@test "one job has the lock, and another takes over when its node stops" {
    local i first others=()
    for i in 1 2 3; do
        background "job$i" "$COFRECTL" --endpoints="$(endpoints | cut -d, -f$i)" backup save "$TO" --every 1h --follow --lock
    done
    wait_for 60 is_saved a
    wait_for 20 is_working
    has_one_holder 1 2 3
    first=$holder
    for i in 1 2 3; do [ "$i" = "$first" ] || others+=("$i"); done
    node_kill "$first"
    wait_for 30 ctl_on "${others[0]}" put b 1
    wait_for 90 is_saved b
    wait_for 30 node_dead "job$first"
}

@test "two clusters that share a destination each continue their history" {
    local round port peer
    ctl_on 1 backup save "$TO" --keep 2
    ctl_on 1 snapshot save "$DIR/copy.db"
    port=$(free_port) peer=http://127.0.0.1:$(free_port)
    "$COFRECTL" snapshot restore "$DIR/copy.db" --data-dir "$DIR/other" --initial-cluster "default=$peer" \
        --initial-advertise-peer-urls "$peer" --bump-revision 1000 --mark-compacted
    background other "$COFRE" --data-dir "$DIR/other" --listen-peer-urls "$peer" \
        --listen-client-urls "http://127.0.0.1:$port" --advertise-client-urls "http://127.0.0.1:$port"
    for round in 1 2 3 4; do
        wait_for 30 "$COFRECTL" --endpoints "127.0.0.1:$port" put round "$round"
        "$COFRECTL" --endpoints "127.0.0.1:$port" backup save "$TO" --keep 2
        sleep 1 # names have whole seconds
        ctl_on 1 put round "$round"
        ctl_on 1 backup save "$TO" --keep 2
        sleep 1
    done
    is "1 2 2" "$(find "$TO" -name '*.db' | sed -E 's/.*Z-[0-9]+-([0-9]+)[nr].*/\1/' | sort | uniq -c | awk '{ print $1 }' | xargs)"
    run ! "$COFRECTL" backup fetch "$TO" "$DIR/newest.db"
    has "$output" "several clusters"
}

# bats test_tags=safety
@test "a job gets the lock even if the advertised URLs lead nowhere, and is unhealthy without its node" {
    local i port
    port=$(free_port)
    for i in 1 2 3; do
        node_stop "$i"
        node_start "$i" --advertise-client-urls "http://127.0.0.1:$port"
    done
    for i in 1 2 3; do
        background "job$i" "$COFRECTL" --endpoints="$(node_url "$i")" backup save "$TO" --every 1h --lock
    done
    wait_for 60 is_saved a
    port=$(free_port)
    background lost "$COFRECTL" --endpoints="127.0.0.1:$(free_port)" backup save "$TO" --every 1h --lock --metrics-port "$port"
    knows_backup() { curl -s "http://127.0.0.1:$port/metrics" | grep '^cofre_backup_newest_timestamp_seconds [1-9]'; }
    wait_for 30 knows_backup
    is 503 "$(curl -s -o /dev/null -w '%{http_code}' "http://127.0.0.1:$port/health")"
}
