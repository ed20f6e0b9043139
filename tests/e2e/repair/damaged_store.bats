#!/usr/bin/env bats
# Silent data corruption: a member detects a damaged store and replaces it automatically. SEED=n
# repeats the random damages of a run, ROUNDS=n sets their number.
load ../helper
load ../standby
load ../writer

: "${SEED:=1}" "${ROUNDS:=4}"

# The initial store of each cluster: 1,200 keys with different values.
setup_file() {
    cluster_init 1
    cluster_start
    seq 1200 | sed 's/.*/put \/k\/& value-of-&-abcdefghijklmnopqrstuvwxyz/' |
        split -l 100 - "$DIR/part."
    for part in "$DIR"/part.*; do
        { echo && cat "$part" && printf '\n\n'; } | ctl txn >/dev/null
    done
    ctl snapshot save "$BATS_FILE_TMPDIR/image"
    cluster_stop
}

setup() {
    use_hardened_unit
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

# restored N [FLAG...]: starts members from a snapshot, so that their logs do not have all data.
restored() {
    local i
    cluster_init "$@"
    for i in $(members); do
        "$COFRECTL" snapshot restore "$BATS_FILE_TMPDIR/image" --name "m$i" \
            --data-dir "$DIR/$i.data" --initial-cluster "$(<"$DIR/initial")" \
            --initial-cluster-token "$(<"$DIR/token")" \
            --initial-advertise-peer-urls "$(peer_url "$i")" >/dev/null
    done
    cluster_start
}

store_of() {
    echo "$DIR/$1.data/member/store.mdb"
}

draw() { # N: 0 to N-1
    echo $(((RANDOM * 32768 + RANDOM) % $1))
}

flip() { # FILE OFFSET
    printf '\xa5' | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

# Changes a byte of the value of one key.
flip_value() { # MEMBER KEY
    local at
    at=$(grep -abo -m 1 "value-of-$2-abc" "$(store_of "$1")" | head -n 1)
    flip "$(store_of "$1")" $((${at%%:*} + 12))
}

read_all() { # MEMBER: into a file
    ctl_on "$1" --command-timeout=5s get /k/ --prefix --consistency=s >"$DIR/answer"
}

answer_is_right() {
    paste - - <"$DIR/answer" |
        awk '{ n = substr($1, 4) }
            $2 != "value-of-" n "-abcdefghijklmnopqrstuvwxyz" { print; bad = 1 }
            END { exit bad }'
}

# Checks that each answer is correct, or an error.
no_wrong_answer() { # MEMBER
    ! read_all "$1" || answer_is_right
}

mended() { # MEMBER COUNT
    [ "$(grep -c '"the store has been repaired' "$DIR/$1.log")" -ge "$2" ]
}

is_whole() { # MEMBER
    read_all "$1" && answer_is_right && is 2400 "$(wc -l <"$DIR/answer")"
}

a_follower() {
    echo $(($(leader) % 3 + 1))
}

# bats test_tags=safety
@test "a changed byte in a running member" {
    local member
    restored 3
    member=$(a_follower)
    flip_value "$member" 77
    run -1 ctl_on "$member" get /k/77 --consistency=s
    wait_for 20 mended "$member" 1
    has "$(cat "$DIR/$member.log")" \
        "the record of revision 2 does not match its checksum"
    wait_for 15 node_healthy "$member"
    is value-of-77-abcdefghijklmnopqrstuvwxyz \
        "$(ctl_on "$member" get /k/77 --consistency=s --print-value-only)"
    is_whole "$member"
    [ ! -e "$DIR/$member.data/member/store.damaged.mdb" ]
    has "$(curl -s "$(node_url "$member")/metrics")" "cofre_store_damaged 0"
    # It is a full member again: it votes and leads.
    node_kill $((member % 3 + 1))
    wait_for 15 ctl --command-timeout=2s put /after 1
}

# A changed length of a record refers to data beyond the end of the file.
# bats test_tags=safety
@test "a damaged length that claims a record of four gigabytes" {
    local member
    restored 3
    member=$(a_follower)
    /usr/bin/python3 - "$(store_of "$member")" <<'PY'
import sys
with open(sys.argv[1], "r+b") as file:
    data = file.read(64 << 20)
    value = data.index(b"value-of-77-abc")
    record = data.rindex(b"\x10\0\0\0\0\0\0\0\0", 0, value)
    file.seek(record - 4)
    file.write(b"\xff\xff")
PY
    no_wrong_answer "$member"
    wait_for 20 mended "$member" 1
    wait_for 15 serves_all "$member"
}

# bats test_tags=safety
@test "damage in unread data is found by the background check" {
    local member
    restored 3 --store-scrub-period 1s
    member=$(a_follower)
    flip_value "$member" 900
    wait_for 30 mended "$member" 1
    wait_for 15 is_whole "$member"
}

# bats test_tags=safety
@test "a damaged leader under load, and nothing acknowledged is lost" {
    local lead
    restored 3
    writer_start
    writes_go_on
    lead=$(leader)
    flip_value "$lead" 500
    no_wrong_answer "$lead"
    writes_go_on
    wait_for 20 mended "$lead" 1
    wait_for 15 node_healthy "$lead"
    writes_go_on
    writer_stop
    nothing_lost
    wait_for 15 same_contents 1 2
    wait_for 15 same_contents 1 3
}

# bats test_tags=safety
@test "two members damaged at different places at once" {
    local lead a b
    restored 3
    writer_start
    writes_go_on
    lead=$(leader)
    a=$((lead % 3 + 1))
    b=$((a % 3 + 1))
    flip_value "$a" 10
    flip_value "$b" 1100
    no_wrong_answer "$a"
    no_wrong_answer "$b"
    wait_for 30 mended "$a" 1
    wait_for 30 mended "$b" 1
    writes_go_on
    writer_stop
    nothing_lost
    wait_for 15 is_whole "$a"
    wait_for 15 is_whole "$b"
}

# Changes bytes, truncates the file, fills a part with zeros, or moves a block.
damage() { # MEMBER [KIND]
    local store size at other
    store=$(store_of "$1")
    wait_for 30 test -e "$store"
    size=$(stat -c %s "$store")
    at=$(($(draw $((size / 4096))) * 4096))
    other=$(($(draw $((size / 4096))) * 4096))
    case ${2:-$(draw 4)} in
    0) echo "m$1: byte at $at" && flip "$store" $((at + $(draw 4096))) ;;
    1) echo "m$1: cut at $at" && truncate -s "$at" "$store" ;;
    2)
        echo "m$1: zeros at $at"
        dd if=/dev/zero of="$store" bs=4096 seek=$((at / 4096)) count=1 \
            conv=notrunc status=none
        ;;
    3)
        echo "m$1: the block at $other also stands at $at"
        dd if="$store" of="$store" bs=4096 skip=$((other / 4096)) \
            seek=$((at / 4096)) count=1 conv=notrunc status=none
        ;;
    esac
}

serves_all() { # MEMBER
    node_healthy "$1" && is_whole "$1"
}

# Damage to a page that nobody reads remains undetected, so it can add up over the rounds. One
# member is spared, because a repair needs one sound store.
draw_member() { # SPARED
    echo $((($1 + $(draw 2)) % 3 + 1))
}

# bats test_tags=safety
@test "random damage, found at a start" {
    local round member spared
    restored 3
    spared=$(a_follower)
    RANDOM=$SEED
    for ((round = 0; round < ROUNDS; round++)); do
        member=$(draw_member "$spared")
        node_kill "$member"
        # It may have just noticed the last round's damage, and set its store aside.
        [ ! -e "$(store_of "$member")" ] || damage "$member"
        node_start "$member"
        # Damage that a start does not detect is detected by a read.
        wait_for 30 serves_all "$member"
    done
    ctl put /last 1
    wait_for 15 same_contents 1 2
    wait_for 15 same_contents 1 3
}

# page_is_mended TEXT COMMAND: runs COMMAND STORE PAGE for each page with this text, in the
# store of a stopped member, and checks that the member gets a new store.
page_is_mended() {
    local member store at
    restored 3
    member=$(a_follower)
    node_stop "$member"
    store=$(store_of "$member")
    for at in $(grep -abo "$1" "$store" | cut -d: -f1); do
        "$2" "$store" $((at / 4096))
    done
    [ -n "$at" ]
    node_start "$member"
    wait_for 30 mended "$member" 1
    wait_for 15 serves_all "$member"
}

make_page_of_no_kind() { # STORE PAGE
    printf '\0' | dd of="$1" bs=1 seek=$(($2 * 4096 + 10)) conv=notrunc status=none
}

put_another_page() { # STORE PAGE
    dd if="$1" of="$1" bs=4096 skip=2 seek="$2" count=1 conv=notrunc status=none
}

# A start reads this table first. After the error LMDB refuses all further reads with another
# error.
# bats test_tags=safety
@test "a damaged page with the settings of the cluster" {
    page_is_mended clusterVersion make_page_of_no_kind
}

# The table of members has no checksums.
# bats test_tags=safety
@test "another page in place of the member list's page" {
    page_is_mended '"peerURLs"' put_another_page
}

# The damage is detected by reads of clients and not in the background, because pages of the
# index have no checksums.
# bats test_tags=safety
@test "lost pages in running members" {
    local round member spared
    restored 3
    spared=$(a_follower)
    writer_start
    RANDOM=$SEED
    for ((round = 0; round < ROUNDS; round++)); do
        member=$(draw_member "$spared")
        damage "$member" $((1 + $(draw 2)))
        no_wrong_answer "$member"
        wait_for 30 serves_all "$member"
    done
    writes_go_on
    writer_stop
    nothing_lost
    wait_for 30 same_contents 1 2
    wait_for 30 same_contents 1 3
}

# bats test_tags=safety
@test "a member that has only its --wal-dir left says how it is replaced" {
    restored 3 --initial-cluster-state auto
    node_stop 3
    mv "$DIR/3.data/member/wal" "$DIR/wal"
    rm -r "$DIR/3.data"
    # Flags that list the other members would let this member request their store.
    node_start 3 --wal-dir "$DIR/wal" --initial-cluster "m3=$(peer_url 3)"
    wait_for 15 node_dead 3
    grep -q 'the write-ahead log does not match the store.*empty both' "$DIR/3.log"
    rm -r "$DIR/3.data" "$DIR/wal"
    node_start 3 --wal-dir "$DIR/wal"
    wait_for 60 serves_all 3
}

# bats test_tags=safety
@test "a single member: the store is rebuilt from the log, or the damage is reported" {
    cluster_init 1
    cluster_start
    ctl put /a 1
    ctl put /b 2
    ctl endpoint hashkv >/dev/null # flushes the store
    node_stop 1
    truncate -s 20000 "$(store_of 1)"
    node_start 1
    wait_for 15 node_healthy 1
    is 2 "$(ctl get /b --print-value-only)"
    wait_for 15 mended 1 1
    cluster_stop
    restored 1
    flip_value 1 77
    run -1 ctl get /k/77
    wait_for 10 grep -q "no automatic repair: no other member" "$DIR/1.log"
    is value-of-78-abcdefghijklmnopqrstuvwxyz "$(ctl get /k/78 --print-value-only)"
    node_stop 1
    truncate -s 20000 "$(store_of 1)"
    node_start 1
    wait_for 15 node_dead 1
    has "$(cat "$DIR/1.log")" "cannot open the store"
    [ -e "$(store_of 1)" ]
}

# LMDB ends the process when it reads such a page.
# bats test_tags=safety
@test "a single member with a lost page: the other keys are served" {
    local store at
    restored 1
    node_stop 1
    store=$(store_of 1)
    at=$(grep -abo -m 1 "value-of-600-" "$store" | head -n 1)
    dd if=/dev/zero of="$store" bs=4096 seek=$((${at%%:*} / 4096)) count=1 \
        conv=notrunc status=none
    node_start 1
    wait_for 10 grep -q "no automatic repair: no other member" "$DIR/1.log"
    run -1 ctl get /k/ --prefix
    is 1200 "$(ctl get /k/ --prefix --keys-only | grep -c /k/)"
    run -1 ctl get /k/600
    is value-of-1-abcdefghijklmnopqrstuvwxyz "$(ctl get /k/1 --print-value-only)"
    ctl put /k/1 2
    is 2 "$(ctl get /k/1 --print-value-only)"
}

# bats test_tags=safety
@test "a single member that cannot apply a write names the command that saves its keys" {
    restored 1
    ctl put /z 1
    node_stop 1
    # Of these keys, the index has only the last one of each pack in full.
    LC_ALL=C sed -i 's,\(/k/11[0-9]\)[0-9],\1X,g' "$(store_of 1)"
    node_start 1
    wait_for 30 ctl get /k/1
    run ! ctl put /k/1150 2
    wait_for 30 node_dead 1
    grep -q 'cannot apply a log entry to the store.*cofrectl store repair' "$DIR/1.log"
}

# bats test_tags=safety
@test "no member has a store: each continues with the damaged one that it has kept" {
    local i
    restored 3
    ctl put /last 1
    for i in 1 2 3; do
        node_kill "$i"
        mv "$(store_of "$i")" "$DIR/$i.data/member/store.damaged.mdb"
    done
    for i in 1 2 3; do node_start "$i"; done
    for i in 1 2 3; do wait_for 40 serves_all "$i"; done
    is 1 "$(ctl get /last --print-value-only)"
}

# bats test_tags=safety
@test "a voter serves its damaged store until its standby returns" {
    sites_init 1 1
    "$COFRECTL" snapshot restore "$BATS_FILE_TMPDIR/image" --name m1 \
        --data-dir "$DIR/1.data" --initial-cluster "m1=$(peer_url 1)" \
        --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url 1)" >/dev/null
    sites_start
    wait_for 30 is_whole 2
    wait_for 10 grep -q isStandby "$DIR/1.data/member/members"
    node_stop 2
    flip_value 1 77
    run -1 ctl_on 1 get /k/77
    wait_for 10 grep -q "no automatic repair: no other member" "$DIR/1.log"
    ctl_on 1 put /a 1
    # The same if the standby fails after the store was set aside.
    node_stop 1
    mv "$(store_of 1)" "$DIR/1.data/member/store.damaged.mdb"
    site_start 1
    wait_for 30 ctl_on 1 put /b 2
    standby_start 2
    wait_for 40 mended 1 1
    is_whole 1
    is "/a 1 /b 2" "$(ctl_on 1 get /a /c | xargs)"
}

status_of() { # PATH: of the first member's port for clients
    curl -s -o /dev/null -w '%{http_code}' "$(node_url 1)$1"
}

is_alive() {
    [ "$(status_of /livez)" = 200 ]
}

@test "a member that waits for a store: /livez succeeds, /readyz fails, and it serves no calls" {
    restored 3
    ctl put /last 1
    for i in 1 2 3; do node_kill "$i"; done
    mv "$(store_of 1)" "$DIR/1.data/member/store.damaged.mdb"
    node_start 1
    wait_for 15 grep -q "this member keeps its log and its vote" "$DIR/1.log"
    wait_for 15 is_alive
    is 503 "$(status_of /readyz)"
    is 503 "$(status_of /health)"
    is 404 "$(status_of /v3/kv/range)"
    # The other hosts compare clusters with this host.
    has "$(curl -s "$(peer_url 1)/cofre/host")" revision
    run -1 ctl_on 1 --command-timeout=2s get /last --consistency=s
    node_start 2
    node_start 3
    wait_for 40 serves_all 1
    is 1 "$(ctl_on 1 get /last --consistency=s --print-value-only)"
}
