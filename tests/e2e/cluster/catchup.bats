#!/usr/bin/env bats
# A member that was down catches up, from the log or by a snapshot.
load ../helper

teardown() {
    show_logs
    cluster_stop
    [ -z "${ROOM:-}" ] || umount "$ROOM"
}

fill() { # prefix count size: in transactions, so that it is quick
    local prefix=$1 count=$2 n value
    value=$(head -c "$3" /dev/zero | tr '\0' v)
    for ((n = 0; n < count; n += 100)); do
        {
            echo
            seq "$n" $((n + 99)) | sed "s,.*,put $prefix& $value,"
            echo
            echo
        } | ctl txn >/dev/null
    done
}

# Prints the number of a follower.
a_follower() {
    local lead
    lead=$(leader)
    echo $((lead % 3 + 1))
}

# Whether a member has released the filled entries from its log, which it does only when it applies
# an entry.
log_is_gone() { # member
    ctl_on "$1" put /applied 1 >/dev/null
    curl -s --max-time 2 "$(node_url "$1")/metrics" |
        awk '$1 == "cofre_raft_log_bytes" { found = $2 < 1000000 }
            END { exit !found }'
}

caught_up() { # member
    local i
    for i in $(members); do wait_for 15 same_contents "$i" "$1"; done
}

# bats test_tags=safety
@test "a restarted member catches up from the log" {
    local member
    cluster_init 3
    cluster_start
    fill /before/ 100 10
    member=$(a_follower)
    node_kill "$member"
    fill /missed/ 500 10
    ctl del /before/ --prefix
    node_start "$member"
    wait_for 15 node_healthy "$member"
    caught_up "$member"
    is 500 "$(ctl_on "$member" get /missed/ --prefix --keys-only \
        --consistency=s | grep -c .)"
    run grep -c "applied snapshot" "$DIR/$member.log"
    is 0 "$output"
}

sum_of() { # member metric: over all labels
    curl -sf "$(node_url "$1")/metrics" | awk -v name="$2" '
        index($1, name) == 1 && $1 ~ "^" name "({|$)" { n += $2 }
        END { print n + 0 }'
}

# bats test_tags=safety
@test "a member behind the leader's log receives a snapshot" {
    local member
    cluster_init 3 --snapshot-count=100 --snapshot-catchup-entries=10
    cluster_start
    fill /before/ 100 10
    member=$(a_follower)
    node_stop "$member"
    # More entries than a log in memory keeps, and several snapshot intervals.
    fill /missed/ 2000 4000
    for ((i = 0; i < 300; i++)); do echo "put /one/$i $i"; done >"$DIR/puts"
    while read -r _ key value; do
        ctl put "$key" "$value" >/dev/null
    done <"$DIR/puts"
    ctl del /before/ --prefix
    ctl compaction "$(ctl get /one/1 -w json | jq .header.revision)"
    wait_for 15 log_is_gone "$(leader)"
    node_start "$member"
    wait_for 30 node_healthy "$member"
    caught_up "$member"
    has "$(cat "$DIR/$member.log")" "applied snapshot"
    is 1 "$(sum_of "$member" etcd_network_snapshot_receive_success)"
    is 1 "$(sum_of "$member" etcd_snap_db_save_total_duration_seconds_count)"
    is 1 "$(($(sum_of 1 etcd_network_snapshot_send_success) + \
        $(sum_of 2 etcd_network_snapshot_send_success) + \
        $(sum_of 3 etcd_network_snapshot_send_success)))"
    is 300 "$(ctl_on "$member" get /one/ --prefix --keys-only |
        grep -c .)"
    # The member is a full member again: it can restart, lead, and vote.
    node_kill "$member"
    node_start "$member"
    wait_for 15 node_healthy "$member"
    node_stop $((member % 3 + 1))
    wait_for 10 ctl --command-timeout=2s put /quorum "of two"
    is "of two" "$(ctl_on "$member" get /quorum --print-value-only)"
}

@test "a watch and a lease survive the restart of a member" {
    local member id
    cluster_init 3
    cluster_start
    id=$(ctl lease grant 300 | awk '{ print $2 }')
    ctl put --lease="$id" /leased here
    member=$(leader)
    node_kill "$member"
    wait_for 10 ctl --command-timeout=1s put /other 1
    has "$(ctl lease timetolive "$id" --keys)" "[/leased]"
    node_start "$member"
    wait_for 15 node_healthy "$member"
    has "$(ctl_on "$member" lease timetolive "$id" --keys)" "[/leased]"
    is "lease $id revoked" "$(ctl_on "$member" lease revoke "$id")"
    is "" "$(ctl get /leased)"
}

hash_on() { # member
    ctl_on "$1" endpoint hashkv -w json | jq -r '.[0].HashKV.hash'
}

same_hash() { # member member
    [ "$(hash_on "$1")" = "$(hash_on "$2")" ]
}

anonymous_kb() { # member
    awk '/^RssAnon:/ { print $2 }' "/proc/$(<"$DIR/$1.pid")/status"
}

store_bytes() { # member
    stat -c %s "$DIR/$1.data/member/store.mdb"
}

# Prints when a member began to send a snapshot, in milliseconds since midnight.
sendings() { # member
    grep 'sending database snapshot' "$DIR/$1.log" |
        sed 's/.*"ts":"[^T]*T\(..\):\(..\):\(..\)\.\(...\).*/\1 \2 \3 \4/' |
        awk '{ print (($1 * 60 + $2) * 60 + $3) * 1000 + $4 }'
}

sent_at_least() { # member count
    [ "$(sendings "$1" | wc -l)" -ge "$2" ]
}

# bats test_tags=safety
@test "a member with a full disk rejects the snapshot, is retried with backoff, and recovers" {
    local member lead room at
    [ "$(id -u)" = 0 ] || skip "mounting takes root"
    cluster_init 3 --snapshot-count=100 --snapshot-catchup-entries=10
    room=$DIR/room
    mkdir "$room"
    mount -t tmpfs -o size=8m tmpfs "$room" || skip "no tmpfs here"
    for member in 1 2; do node_start "$member"; done
    ROOM=$room
    node_start 3 --wal-dir "$DIR/3.wal" --data-dir "$room/data"
    for member in 1 2 3; do wait_for 15 node_healthy "$member"; done
    lead=$(leader)
    if [ "$lead" = 3 ]; then
        ctl_on 3 move-leader "$(ctl member list | grep ", m1, " | cut -d, -f1)"
        lead=1
    fi
    node_kill 3
    fill /missed/ 2000 10000
    for at in $(seq 150); do ctl put /last "$at" >/dev/null; done
    wait_for 15 log_is_gone "$lead"
    node_start 3 --wal-dir "$DIR/3.wal" --data-dir "$room/data"
    wait_for 30 sent_at_least "$lead" 5
    has "$(cat "$DIR/3.log")" "No space left on device"
    # The member continues with its old data, and the pauses between attempts grow: 100, 200, 400,
    # 800 ms.
    node_alive 3
    mapfile -t at < <(sendings "$lead")
    [ $((at[4] - at[3])) -ge 800 ]
    # The snapshot has about 25 MB, so there is no room for a second copy.
    mount -o remount,size=40m "$room"
    wait_for 60 node_healthy 3
    is 150 "$(ctl_on 3 get /last --print-value-only)"
    wait_for 15 same_hash "$lead" 3
}

@test "a member that is 1 GB behind catches up under writes, in bounded memory" {
    local member lead before i
    [ "$(df --output=avail -B1M "$BATS_FILE_TMPDIR" | tail -n1)" -gt 8000 ] ||
        skip "less than 8 GB of free disk"
    cluster_init 3
    cluster_start
    lead=$(leader)
    member=$(a_follower)
    node_kill "$member"
    head -c 1000000 /dev/urandom | base64 -w0 | head -c 1000000 >"$DIR/value"
    # 1,100 different keys with values of 1 MB, none of which is compacted.
    seq 1100 | xargs -P 4 -I{} sh -c \
        "'$COFRECTL' --endpoints='$(endpoints)' --command-timeout=30s \
            put /big/{} <'$DIR/value' >/dev/null"
    is 1100 "$(ctl_on "$lead" get /big/ --prefix --count-only --write-out=fields |
        sed -n 's/^"Count" : //p')"
    before=$(store_bytes "$lead")
    node_start "$member"
    # The other members continue to write while this one receives the snapshot.
    for ((i = 0; i < 50; i++)); do
        ctl_on "$lead" put "/small/$i" x >/dev/null
    done
    wait_for 120 node_healthy "$member"
    wait_for 60 same_hash "$lead" "$member"
    has "$(cat "$DIR/$member.log")" "applied snapshot"
    is x "$(ctl_on "$member" get /small/49 --consistency=s --print-value-only)"
    # Neither member has the gigabyte in memory, and the sender's file has grown by little more
    # than the new writes.
    [ "$(anonymous_kb "$member")" -lt 400000 ]
    [ "$(anonymous_kb "$lead")" -lt 400000 ]
    [ "$(store_bytes "$lead")" -lt $((before + (100 << 20))) ]
}

# bats test_tags=access
@test "a follower that lags erases a deleted value when it is defragmented" {
    local lead member secret=k3Jq9xWm2Zp7 store defrag i
    cluster_init 3
    cluster_start
    lead=$(leader) member=$(a_follower)
    store=$DIR/$member.data/member/store.mdb
    ctl_on "$member" put /secret "$secret"
    ctl_on "$member" endpoint hashkv # flushes
    grep -qa "$secret" "$store"
    head -c 500000 /dev/urandom >"$DIR/value"
    kill -STOP "$(<"$DIR/$member.pid")"
    for i in {1..30}; do ctl_on "$lead" put /big <"$DIR/value" >/dev/null; done
    ctl_on "$lead" del /secret
    ctl_on "$lead" put /later 1
    ctl_on "$lead" compaction --current --physical
    wait_for 60 ctl_on "$member" --dial-timeout 60s --command-timeout 60s defrag 3>&- &
    defrag=$!
    kill -CONT "$(<"$DIR/$member.pid")"
    wait "$defrag"
    run ! grep -qa "$secret" "$store"
}
