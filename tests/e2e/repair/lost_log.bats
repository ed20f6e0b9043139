#!/usr/bin/env bats
# Members with a damaged log are replaced: removed, added as learners, and promoted.
# bats file_tags=safety
load ../helper
load ../writer

setup() {
    use_hardened_unit
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

log_of() { # MEMBER: its first segment
    local files=("$DIR/$1.data/member/wal/"*.wal)
    echo "${files[0]}"
}

# Damages a byte of the first record, which many valid records follow.
flip_log() { # MEMBER
    printf '\xa5' | dd of="$(log_of "$1")" bs=1 seek=200 conv=notrunc status=none
}

voters() { # COUNT
    [ "$(ctl --command-timeout=10s member list | grep -c ', started, .*, false$')" = "$1" ]
}

has_place_again() { # MEMBER
    grep -q '"this member has been replaced successfully' "$DIR/$1.log" && node_healthy "$1"
}

last_index_of() { # MEMBER
    curl -s "$(node_url "$1")/metrics" | grep '^cofre_raft_last_log_index '
}

fill() {
    local i
    for i in $(seq 30); do ctl put "/k/$i" "value-$i" >/dev/null; done
}

@test "a damaged log under load: the member is replaced and votes again" {
    local member before
    cluster_init 3
    cluster_start
    fill
    member=$(($(leader) % 3 + 1))
    before=$(ctl member list)
    writer_start
    writes_go_on
    node_kill "$member"
    flip_log "$member"
    node_start "$member"
    wait_for 40 has_place_again "$member"
    writes_go_on
    writer_stop
    nothing_lost
    wait_for 15 voters 3
    [ "$before" != "$(ctl member list)" ]
    wait_for 15 same_contents 1 2
    wait_for 15 same_contents 1 3
    is normal "$(phase_of "$member")"
    [ ! -e "$DIR/$member.data/member/wal/damaged" ]
    # It is a full member again: it votes, and restarts normally.
    node_kill $((member % 3 + 1))
    wait_for 15 ctl --command-timeout=2s put /after 1
    node_start $((member % 3 + 1))
    node_kill "$member"
    node_start "$member"
    wait_for 20 node_healthy "$member"
}

waits_for_a_place() { # MEMBER REASON
    grep '"the write-ahead log is damaged; this member is waiting' "$DIR/$1.log" | grep -q "$2"
}

@test "repeated kills during the replacement, with authentication and an unreadable log header" {
    local member pause
    cluster_init 3
    cluster_start
    fill
    ctl user add root:secret >/dev/null
    ctl user grant-role root root >/dev/null
    ctl auth enable >/dev/null
    export ETCDCTL_USER=root:secret
    member=$(($(leader) % 3 + 1))
    node_kill "$member"
    printf '\xa5' | dd of="$(log_of "$member")" bs=1 seek=17 conv=notrunc status=none
    for pause in 0.02 0.05 0.1 0.2 0.3; do
        node_start "$member"
        sleep "$pause"
        node_kill "$member"
    done
    node_start "$member"
    wait_for 40 has_place_again "$member"
    wait_for 15 voters 3
    wait_for 15 same_contents 1 2
    wait_for 15 same_contents 1 3
}

@test "two of three logs are damaged: both members wait and report the reason" {
    local a b well
    cluster_init 3
    cluster_start
    fill
    well=$(leader)
    a=$((well % 3 + 1)) b=$((a % 3 + 1))
    for i in "$a" "$b"; do
        node_kill "$i"
        flip_log "$i"
        node_start "$i"
    done
    wait_for 30 waits_for_a_place "$a" '\(lose\|not have\) quorum'
    wait_for 30 waits_for_a_place "$b" '\(lose\|not have\) quorum'
    is 3 "$(curl -s "$(peer_url "$well")/members" | jq length)"
}

# Sets `member` and `id`. The replacement is delayed, because another member joins
# at the same time.
damage_while_another_joins() {
    cluster_init 3
    cluster_start
    fill
    member=$(($(leader) % 3 + 1))
    id=$(ctl member list | awk -F, "/ m$member,/ { print \$1 }")
    # The removal is refused until the other members have been connected for a
    # while.
    wait_for 30 ctl member add other --learner --peer-urls="http://127.0.0.1:$(free_port)"
    node_kill "$member"
    flip_log "$member"
}

stays_out_when_removed() {
    ctl member remove "$id" >/dev/null
    wait_for 20 node_dead "$member"
    has "$(cat "$DIR/$member.log")" "this member has been removed from the cluster"
    voters 2
}

@test "a leader that has just lost its majority appends no replacement" {
    local before
    cluster_init 3 --election-timeout 5000
    cluster_start
    fill
    wait_for 30 ctl move-leader "$(id_of 1)"
    wait_for 30 ctl_on 1 put last 1
    node_kill 2
    node_kill 3
    flip_log 2
    before=$(last_index_of 1)
    node_start 2
    wait_for 30 grep -q 'is waiting to be replaced.*\(lose\|not have\) quorum' "$DIR/2.log"
    is "$before" "$(last_index_of 1)"
    node_start 3
    wait_for 60 has_place_again 2
}

@test "a member that an operator removes while it waits does not join again" {
    damage_while_another_joins
    node_start "$member"
    wait_for 20 waits_for_a_place "$member" "another member is joining"
    stays_out_when_removed
}

# An earlier start has requested the removal and got no response, so the request may have
# removed the member. If it is still a member after 15 seconds, the request had no effect,
# and a later removal is that of an operator.
@test "a member that an operator removes long after a lost answer does not join again" {
    damage_while_another_joins
    echo "asked $id $(ctl endpoint status -w json |
        jq -r '.[0].Status.header.cluster_id' |
        xargs printf '%x') 1" >"$DIR/$member.data/member/replaced"
    node_start "$member"
    wait_for 20 waits_for_a_place "$member" "another member is joining"
    wait_for 40 is_in_phase "$member" outdated
    stays_out_when_removed
}

@test "a single member refuses a damaged log, with file and offset" {
    cluster_init 1
    cluster_start
    fill
    node_kill 1
    flip_log 1
    node_start 1
    wait_for 10 node_dead 1
    has "$(cat "$DIR/1.log")" "is damaged at offset"
    [ ! -e "$DIR/1.data/member/wal/damaged" ]
}

log_is_whole_again() {
    ctl put /again 1 >/dev/null
    grep -q '"the write-ahead log has been repaired' "$DIR/1.log"
}

@test "a running single member finds a damaged log and continues without it" {
    cluster_init 1 --store-scrub-period 1s
    cluster_start
    fill
    flip_log 1
    wait_for 40 log_is_whole_again
    has "$(cat "$DIR/1.log")" "the write-ahead log is damaged; this member is continuing in a new segment"
    has "$(curl -s "$(node_url 1)/metrics")" "cofre_store_damaged 0"
    # The metric causes an alert for a day.
    curl -s "$(node_url 1)/metrics" | grep -q '^cofre_store_mended_timestamp_seconds [1-9]'
    node_kill 1
    node_start 1
    wait_for 15 node_healthy 1
    is 30 "$(ctl get /k/ --prefix --keys-only | grep -c k)"
}

@test "an older copy of a data directory: the member is replaced" {
    local member
    cluster_init 3
    cluster_start
    fill
    member=$(($(leader) % 3 + 1))
    node_stop "$member"
    cp -a "$DIR/$member.data" "$DIR/copy"
    node_start "$member"
    wait_for 20 node_healthy "$member"
    fill
    wait_for 15 same_contents 1 2
    wait_for 15 same_contents 1 3
    node_kill "$member"
    rm -r "$DIR/$member.data"
    mv "$DIR/copy" "$DIR/$member.data"
    node_start "$member"
    wait_for 40 has_place_again "$member"
    has "$(cat "$DIR/$member.log")" "acknowledged entries that are missing from its log"
    wait_for 15 voters 3
    wait_for 15 same_contents 1 2
    wait_for 15 same_contents 1 3
}
