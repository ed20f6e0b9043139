#!/usr/bin/env bats
# cofrectl undo and history, and the timestamps of revisions that each member records.
load ../helper
load ../proxy
load ../users

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

revision() {
    ctl get none -w json | sed 's/.*"revision":\([0-9]*\).*/\1/'
}

# fill COUNT VALUE: puts the keys big/00001 ..., a hundred per transaction.
fill() {
    seq -f %05g "$1" | awk -v value="$2" '
        function send() { printf "\n%s\n\n", puts | ctl; close(ctl); puts = "" }
        BEGIN { ctl = "\"$COFRECTL\" --endpoints=$ENDPOINTS txn >/dev/null" }
        { puts = puts "put big/" $1 " " value "\n" }
        NR % 100 == 0 { send() }
        END { if (puts) send() }'
}

count_keys() { # PREFIX
    ctl get --prefix "$1" --keys-only | grep -c . || true
}

# Runs the last line of a text that begins with a command, by cofrectl with the same
# endpoints.
type_last() { # TEXT
    local line
    line=$(grep -a '^cofrectl ' <<<"$1" | tail -n 1)
    has "$line" undo
    bash -c "\"\$COFRECTL\" ${line#cofrectl }"
}

# Makes keys that a mistake affects and others that it does not. MARK is the revision
# before the mistakes.
make_mistakes() {
    ctl put app/kept 1
    ctl put app/gone 2
    ctl put app/wrong 3
    ctl put apple 4
    MARK=$(revision)
    ctl del app/gone
    ctl put app/wrong oops
    ctl put app/new 5
    ctl put apple 6
}

was_taken_back() {
    is "app/gone 2 app/kept 1 app/wrong 3" \
        "$(ctl get --prefix app/ | paste -sd' ')"
    is "apple 6" "$(ctl get apple | paste -sd' ')"
}

# bats test_tags=first,safety
@test "undo: preview, execution, and undo of the undo" {
    cluster_init 1
    cluster_start
    make_mistakes
    before=$(ctl get --prefix app/)
    shown=$(ctl undo --prefix app/ --at "$MARK")
    has "$shown" "comes back  app/gone"
    has "$shown" "changes     app/wrong"
    has "$shown" "goes        app/new"
    has "$shown" "1 key comes back, 1 changes, 1 goes"
    is "$before" "$(ctl get --prefix app/)"
    written=$(type_last "$shown")
    has "$written" "1 key is back, 1 changed, 1 gone"
    was_taken_back
    has "$(ctl undo --prefix app/ --at "$MARK")" "Nothing to do"
    type_last "$written"
    is "$before" "$(ctl get --prefix app/)"
    has "$(ctl undo app/gone --at "$MARK" --yes)" "1 key is back, 0 changed"
    has "$(ctl undo app/a app/o --at "$MARK" --yes)" "0 changed, 1 gone"
    has "$(ctl undo --prefix app/ --at "$MARK" -w json)" \
        '"keys":[{"key":"YXBwL3dyb25n","change":"changes","state":"open"}]'
}

# Whether the second of the newest revision is over.
second_is_over() {
    [ "$(date +%s)" -gt "$1" ]
}

@test "by time, also after a kill, and up to the last compaction" {
    cluster_init 1
    cluster_start
    wait_for 5 second_is_over "$(date +%s)"
    ctl put app/a good
    wait_for 5 second_is_over "$(date +%s)"
    at=$(date -u +%Y-%m-%dT%H:%M:%SZ)
    wait_for 5 second_is_over "$(date +%s)"
    ctl put app/a bad
    wait_for 5 second_is_over "$(($(date +%s) + 1))"
    node_kill 1
    node_start 1
    wait_for 10 node_healthy 1
    has "$(ctl undo --prefix app/ --at "$at")" "1 changes"
    has "$(ctl undo --prefix app/ --at 0s)" "Nothing to do"
    has "$(TZ=XYZ-5 ctl undo app/a --yes \
        --at "$(TZ=XYZ-5 date -d "$at" '+%Y-%m-%d %H:%M:%S')")" "1 changed"
    is good "$(ctl get app/a --print-value-only)"
    ctl compaction "$(revision)"
    refused "the oldest available state is revision $(revision)" \
        ctl undo app/a --at "$at"
    refused "the oldest available state is revision $(revision)" \
        ctl undo app/a --at 2
    refused "use --from with the backup directory" ctl undo app/a --at "$at"
    refused "use --from with the backup directory" ctl undo app/a --at 2
}

@test "the history of a key, and of a prefix" {
    cluster_init 1
    cluster_start
    make_mistakes
    short=$(ctl history app/wrong | sed 's/  .*  /  /')
    is "$((MARK - 1))  \"app/wrong\" = \"3\"
$((MARK + 2))  \"app/wrong\" = \"oops\"" "$short"
    has "$(ctl history app/wrong)" "  $(date +%Y-)"
    all=$(ctl history --prefix app/ --since "$MARK")
    is 3 "$(wc -l <<<"$all")"
    has "$all" '"app/gone" deleted'
    has "$(ctl history app/gone -w json)" '"type":"delete","key":"YXBwL2dvbmU="}]'
    ctl compaction "$((MARK + 1))"
    has "$(ctl history app/wrong)" '= "3"'
    refused "no changes since revision" ctl history nothing
    refused "has been compacted" ctl history app/wrong --since 2
}

says_bounds() { # member
    ctl_on "$1" history a | grep '= "2"' | grep ' to '
}

@test "a member that was away says between which times a change came" {
    cluster_init 3
    cluster_start
    away=$(($(leader) % 3 + 1))
    # A member stores the time of a revision when its second is over.
    ctl put a 1
    wait_for 5 second_is_over "$(($(date +%s) + 1))"
    node_kill "$away"
    ctl put a 2
    wait_for 10 second_is_over "$(($(date +%s) + 3))"
    node_start "$away"
    wait_for 15 node_healthy "$away"
    wait_for 10 says_bounds "$away"
    run says_bounds "$(leader)"
    is "" "$output"
}

@test "a change has its time at once" {
    local i
    cluster_init 1
    cluster_start
    # Just after a start, a member knows only the latest possible time of a change.
    for i in {1..20}; do
        ctl put a "$i"
        run ctl history a
        echo "$output"
        [[ ${lines[-1]} =~ ^[0-9]+\ \ (before\ )?20[0-9-]+\ .*\"$i\"$ ]]
    done
}

@test "before a new cluster's first change: empty; on one that came later: unknown" {
    cluster_init 3
    node_start 1
    node_start 2
    wait_for 10 node_healthy 1
    ctl_on 1 put a 1
    has "$(ctl_on 1 undo a --at 1h)" "goes        a"
    wait_for 5 second_is_over "$(date +%s)"
    node_start 3
    wait_for 10 node_healthy 3
    refused "has revision timestamps only since" ctl_on 3 undo a --at 1h
}

@test "a damaged file of timestamps is replaced by an empty one, with a line in the log" {
    cluster_init 1
    cluster_start
    ctl put a 1
    wait_for 5 second_is_over "$(date +%s)"
    node_stop 1
    times=$DIR/1.data/member/times
    [ -s "$times" ]
    printf x | dd of="$times" bs=1 seek=9 conv=notrunc 2>/dev/null
    node_start 1
    wait_for 10 node_healthy 1
    has "$(cat "$DIR/1.log")" "the revision timestamps are damaged"
    refused "has revision timestamps only since" ctl undo a --at 1h
    ctl put a 2
    has "$(ctl undo a --at "$(($(revision) - 1))")" "1 changes"
    node_stop 1
    node_start 1
    wait_for 10 node_healthy 1
    is 1 "$(grep -c "the revision timestamps are damaged" "$DIR/1.log")"
}

@test "bad input: one line says what can be had instead" {
    cluster_init 1
    cluster_start
    make_mistakes
    refused "in the future; the latest is revision $(revision)" \
        ctl undo --prefix app/ --at 999
    refused "in the future; the server's time is" \
        ctl undo --prefix app/ --at 2199-01-01T00:00:00Z
    refused "the key does not exist now and did not exist" ctl undo --prefix nothing/ --at "$MARK"
    refused "is not a valid point in time" ctl undo --prefix app/ --at someday
    refused "--at is required" ctl undo --prefix app/
    refused "undo requires a key" ctl undo --at 5
}

# bats test_tags=access
@test "users need the rights that reading and writing take" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    ctl put app/a 1
    ctl put other 1
    mark=$(revision)
    ctl put app/a 2
    ctl put other 2
    add_people
    has "$(as_ann undo --prefix app/ --at "$mark" --yes)" "1 changed"
    is 1 "$(as_ann get app/a --print-value-only)"
    refused "permission denied" as_ann undo other --at "$mark" --yes
    refused "user name is empty" ctl undo --prefix app/ --at "$mark"
}

@test "a key gets its lease back if that still lives" {
    cluster_init 1
    cluster_start
    long=$(ctl lease grant 1000 | cut -d' ' -f2)
    short=$(ctl lease grant 1000 | cut -d' ' -f2)
    ctl put app/long 1 --lease="$long"
    ctl put app/short 2 --lease="$short"
    mark=$(revision)
    ctl del --prefix app/
    ctl lease revoke "$short"
    has "$(ctl undo --prefix app/ --at "$mark" --yes)" \
        "1 key had a lease that no longer exists, and now has no lease"
    is 2 "$(count_keys app/)"
    ctl lease revoke "$long"
    is app/short "$(ctl get --prefix app/ --keys-only | grep .)"
}

# Writes each key once, until the file `stop` exists.
write_beside() { # FIRST STEP
    local i
    for ((i = $1; i <= 20000; i += $2)); do
        [ ! -f stop ] || return 0
        ctl put "big/$(printf %05d "$i")" mine >/dev/null &&
            echo "$i" >>"mine.$1"
    done
}

# bats test_tags=safety
@test "concurrent writes are kept" {
    cluster_init 3
    cluster_start
    ENDPOINTS=$(endpoints)
    export ENDPOINTS
    fill 20000 good
    mark=$(revision)
    fill 20000 bad
    seen=$(revision)
    writers=()
    for i in 1 2 3; do
        write_beside "$i" 397 3>&- &
        writers+=($!)
    done
    wait_for 10 test -s mine.1
    run ctl undo --prefix big/ --at "$mark" --seen "$seen" --yes
    touch stop
    wait "${writers[@]}"
    is 1 "$status"
    has "$output" "skipped because other clients have modified"
    ctl get --prefix big/ | paste -d' ' - - >all
    sort -n mine.* | xargs printf 'big/%05d mine\n' >expected
    grep ' mine$' all >found
    diff expected found
    is 0 "$(grep -c ' bad$' all || true)"
    is 20000 "$(wc -l <all)"
    # Selects a single key.
    key=$(head -n 1 expected | cut -d' ' -f1)
    run -1 ctl undo "$key" --at "$mark" --seen "$seen" --yes
    has "$output" $'0 gone.\n1 skipped'
    run -1 ctl undo "$key" --at "$mark" --seen "$seen" --yes -w json
    has "$output" '"written":false'
    has "$(ctl undo "$key" --at "$mark" --seen "$seen" --yes --force "$key")" \
        "1 changed"
    is good "$(ctl get "$key" --print-value-only)"
}

some_are_back() {
    [ "$(count_keys big/0000)" -gt 0 ]
}

# bats test_tags=safety
@test "a server that ends half-way: the output lists both parts, and a second run completes it" {
    cluster_init 1
    cluster_start
    ENDPOINTS=$(endpoints)
    export ENDPOINTS
    fill 20000 good
    mark=$(revision)
    ctl del --prefix big/
    node_stop 1
    node_start 1 --max-txn-ops 1
    wait_for 10 node_healthy 1
    ctl undo --prefix big/ --at "$mark" --yes >said 2>&1 3>&- &
    undo=$!
    wait_for 10 some_are_back
    node_kill 1
    code=0
    wait "$undo" || code=$?
    is 1 "$code"
    has "$(cat said)" "of 20000 keys were written"
    has "$(cat said)" "To continue, run:"
    node_start 1
    wait_for 10 node_healthy 1
    [ "$(count_keys big/)" -lt 20000 ]
    type_last "$(cat said)"
    is 20000 "$(count_keys big/)"
}

@test "a server without timestamps accepts revisions, and another endpoint may have them" {
    local old
    old=$("$ROOT/tests/lib/released.sh" f7dcb53 3>&-)
    [ -n "$old" ] || skip "no binaries of f7dcb53"
    cluster_init 1
    cluster_start
    make_mistakes
    proxy_start own
    run -0 through own history app/wrong
    is 2 "${#lines[@]}"
    # This proxy supports only etcd's services, as an older member does.
    PROXY=$old/cofre proxy_start p
    refused "no endpoint has recorded revision timestamps" \
        through p undo --prefix app/ --at 10m
    [[ $output != *"unknown service"* ]]
    run -0 through p history app/wrong
    is 3 "${#lines[@]}"
    has "${lines[0]}" "Timestamps are unavailable because no endpoint has recorded them"
    run -0 through p undo --prefix app/ --at "$MARK"
    has "${lines[0]}" "Timestamps are unavailable"
    # An age names the state at the beginning of a second.
    wait_for 5 second_is_over "$(($(date +%s) + 1))"
    run -0 "$COFRECTL" --endpoints="$(address p),$(endpoints)" undo --prefix app/ --at 0s
    is "Nothing to do: the keys already match revision $(revision)." "$output"
    run -0 "$COFRECTL" --endpoints="$(address p),$(endpoints)" history app/wrong
    is 2 "${#lines[@]}"
    has "${lines[0]}" "  $(date +%Y-)"
    has "$(through p undo --prefix app/ --at "$MARK" --yes)" "1 key is back"
    was_taken_back
}

@test "the history of an old etcd, which reports progress before it has sent all events" {
    local old
    old=$("$ROOT/tests/lib/peers.sh" etcd34)
    [ -n "$old" ] || skip "no etcd 3.4"
    cluster_init 1
    COFRE=$old cluster_start
    make_mistakes
    ctl put other/key 1
    is '3  "app/gone" = "2"
6  "app/gone" deleted' "$(ctl history app/gone)"
    is 6 "$(ctl history --prefix app/ | wc -l)"
    refused "no changes since revision" ctl history nothing
    has "$(ctl undo --prefix app/ --at "$MARK")" "1 key comes back, 1 changes, 1 goes"
    # A compacted deletion is the newest revision.
    ctl del other/key
    ctl compaction "$(revision)"
    is '7  "app/wrong" = "oops"' "$(ctl history app/wrong)"
    refused "no changes since revision" ctl history --prefix other/
}
