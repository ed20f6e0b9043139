#!/usr/bin/env bats
# A rolling upgrade from the last release without epochs, and the downgrade to it, under writes.
load ../helper
load ../members
load ../witness

RELEASED=f7dcb53

setup() {
    folder=$("$ROOT/tests/lib/released.sh" "$RELEASED" 3>&-)
    [ -n "$folder" ] || skip "no binaries of $RELEASED"
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

# Each member leads once after its change, so that both versions replicate to each other.
change_all_to() { # PROGRAM
    local i
    for i in $(members); do
        writes_go_on
        node_stop "$i"
        echo "$1" >"$DIR/$i.as"
        run_member "$i"
        wait_for 30 node_healthy "$i"
        wait_for 30 make_leader "$i"
        writes_go_on
    done
}

ends_in_order() {
    writer_stop
    nothing_lost
    members_agree
    # The first pattern has the wording of the old release.
    run ! grep -E -e 'another history|other entries|lacks entries that this' \
        -e 'different (cluster )?histor|different entries|entries conflict|is missing entries that this' \
        "$DIR"/[0-9].log
}

follow_with() { # COFRECTL
    : >"$DIR/job.log"
    background job "$1" --endpoints="$(endpoints)" backup save "$DIR/backups" --every 1h --follow \
        --encrypt-to "$DIR/public"
    wait_for 30 grep -E "(The|Backing up) changes after revision" "$DIR/job.log"
}

backups_have() { # COFRECTL KEY
    "$1" backup fetch "$DIR/backups" "$DIR/state.db" --identity "$DIR/key" && grep -qa "$2" "$DIR/state.db"
}

# bats test_tags=safety
@test "three members are upgraded and downgraded, and their backups continue" {
    local id
    PROGRAM=$folder/cofre start_cluster 3 --initial-cluster-state auto
    id=$(history_of 1)
    "$COFRECTL" backup keygen "$DIR/key" >"$DIR/public"
    follow_with "$folder/cofrectl"
    writer_start
    change_all_to "$COFRE"
    wait_for 30 ctl put by-old-job 1
    wait_for 30 backups_have "$COFRECTL" by-old-job
    node_kill job
    "$COFRECTL" backup prove "$DIR/backups" --identity "$DIR/key"
    follow_with "$COFRECTL"
    change_all_to "$folder/cofre"
    wait_for 30 ctl put by-new-job 1
    wait_for 30 backups_have "$folder/cofrectl" by-new-job
    is 1 "$(ctl backup list "$DIR/backups" -w json | jq 'map(.history) | unique | length')"
    is "$id" "$(history_of 2)"
    ends_in_order
}

# bats test_tags=safety
@test "a pair keeps its witness through the upgrade, and survives a failure" {
    local i first
    PROGRAM=$folder/cofre start_cluster 2 --witness "$BATS_TEST_TMPDIR/share"
    wait_for 60 current_witness
    first=$(current_witness)
    writer_start
    change_all_to "$COFRE"
    wait_for 90 eval 'ctl endpoint health --cluster 2>&1 | grep "survives the failure of any one"'
    is "$first" "$(current_witness)"
    node_kill "$(leader)"
    writes_go_on
    for i in 1 2; do node_alive "$i" || run_member "$i"; done
    ends_in_order
}

# bats test_tags=safety
@test "backups that a downgraded job has split are joined by the next upgrade" {
    local job
    start_cluster 1
    mkdir "$DIR/backups"
    for job in "$COFRECTL" "$folder/cofrectl" "$COFRECTL"; do
        ctl put key "$job"
        "$job" --endpoints="$(endpoints)" backup save "$DIR/backups"
    done
    "$COFRECTL" backup fetch "$DIR/backups" "$DIR/state.db"
    is 4 "$("$COFRECTL" snapshot status "$DIR/state.db" -w json | jq .revision)"
}

# A node counts half of `ulimit -d`, so these keys take a quarter of its memory.
@test "an upgraded member accepts a large deletion next to an old one" {
    PROGRAM=$folder/cofre start_cluster 2
    seq -f 'key-%0360g=' 64000 >"$DIR/keys.env"
    ctl --command-timeout 120s import "$DIR/keys.env" --to large/ >/dev/null
    printf '#!/bin/sh\nulimit -d 262144\nexec "%s" "$@"\n' "$COFRE" >"$DIR/small"
    chmod +x "$DIR/small"
    node_stop 1
    COFRE=$DIR/small node_start 1
    wait_for 60 node_healthy 1
    wait_for 30 ctl_on 1 --command-timeout 120s del --prefix large/
    has "$(ctl_on 2 --command-timeout 120s get --prefix large/ --limit 1 -w fields)" '"Count" : 0'
}
