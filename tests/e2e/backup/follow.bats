#!/usr/bin/env bats
# cofrectl backup save --follow: it saves all changes between two backups, from which the state at
# any second or revision can be restored.
load ../helper
load ../writer
load ../s3

begin() { # members
    cluster_init "$1"
    cluster_start
    TO=$DIR/backups
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
    [ ! -s "$DIR/full" ] || umount "$(<"$DIR/full")"
}

# follow FLAG...: runs backup save --follow in the background.
follow() {
    background service "$COFRECTL" --endpoints="$(endpoints)" \
        --command-timeout=2s backup save "$TO" --every 1h --follow "$@"
}

end_follow() { # SIGNAL
    kill "-$1" "$(<"$DIR/service.pid")"
    wait "$(<"$DIR/service.pid")" || true
}

newest_revision() {
    ctl endpoint status -w json | jq '[.[].Status.header.revision] | max'
}

# Whether the repository has the state of this revision.
reaches() { # revision
    ctl backup fetch "$TO" "$DIR/reached.db" --at "$1"
}

# hash_at REVISION: prints the store's hash, in the format of snapshot hashkv.
hash_at() {
    ctl_on 1 endpoint hashkv --rev "$1" | cut -d' ' -f2- | cut -d, -f1
}

hash_of() { # file
    "$COFRECTL" snapshot hashkv "$1" | cut -d, -f1
}

# bats test_tags=safety
@test "each revision has the store's hash, with leader and follower killed meanwhile" {
    local i lead last at
    begin 3
    ctl put old 1
    follow
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    writer_start
    writes_beyond 0 || writes_go_on
    ctl txn --interactive=false <<'EOF'

put pair/a 1
put pair/b 2
del old


EOF
    ctl put leased 1 --lease="$(ctl lease grant 900 | awk '{ print $2 }')"
    wait_for 30 reaches "$(newest_revision)"
    end_follow KILL
    writes_go_on
    follow
    lead=$(leader)
    node_kill "$lead"
    writes_go_on
    node_start "$lead"
    writes_go_on
    writer_stop
    last=$(newest_revision)
    wait_for 30 reaches "$last"
    is 1 "$(find "$TO" -name '*.db' | wc -l)"
    for ((i = 0; i < 12; i++)); do
        at=$((last - RANDOM % (last - 3)))
        echo "revision $at"
        ctl backup fetch "$TO" "$DIR/one.db" --at "$at"
        is "$(hash_at "$at")" "$(hash_of "$DIR/one.db")"
    done
    run -0 ctl backup prove "$TO"
    is 2 "$(grep -c ^Proved <<<"$output")"
}

# Neither a deadline nor a PING ends the wait for this member in time.
@test "the changes are read from another member if one does not answer" {
    begin 3
    follow --command-timeout=1h --keepalive-time=1h
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    node_signal 1 STOP
    wait_for 30 ctl_on 2 put a 1
    wait_for 30 reaches 2
}

@test "a time, after the store has compacted it; keys come back from the backups" {
    local before
    begin 1
    follow --keep-for 1d
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    ctl put app/a 1
    ctl put app/b 2
    # A restored state is the one at the beginning of a second.
    sleep 1.1
    before=$(date -u +%FT%TZ)
    sleep 0.1
    ctl del --prefix app/
    ctl put app/c 3
    wait_for 30 reaches "$(newest_revision)"
    ctl compact "$(newest_revision)"
    ctl backup fetch "$TO" "$DIR/then.db" --at "$before"
    has "$("$COFRECTL" snapshot status "$DIR/then.db")" ", 3, 2, "
    run -1 ctl undo --prefix app/ --at "$before"
    has "$output" "has been compacted"
    run -0 ctl undo --prefix app/ --at "$before" --from "$TO"
    has "$output" "2 keys come back, 0 change, 1 goes"
    eval "$(tail -n 1 <<<"$output" | sed "s,^cofrectl,ctl,")"
    is "1 2" "$(ctl get --prefix app/ --print-value-only | xargs)"
    # Restores this state into a new cluster.
    "$COFRECTL" snapshot restore "$TO" --at "$before" --data-dir "$DIR/again"
    is "$(hash_of "$DIR/then.db")" "$(hash_of "$DIR/again/member/store.mdb")"
}

# bats test_tags=safety
@test "what was compacted before it came is a gap: a whole backup, and it says so" {
    begin 1
    follow
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    ctl put a 1
    wait_for 30 reaches 2
    end_follow TERM
    ctl put a 2
    ctl put a 3
    ctl compact 4
    ctl put a 4
    follow
    wait_for 30 grep "changes were compacted before they could be backed up" \
        "$DIR/service.log"
    ctl put a 5
    wait_for 30 reaches 6
    reaches 2
    run -1 reaches 3
    has "$output" "any point in time from"
    has "$output" ", and from "
    has "$output" "(revisions 0 to 2)"
}

# bats test_tags=safety
@test "another cluster under the same revisions begins a line of its own" {
    local i
    begin 1
    follow
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    for i in 1 2 3 4; do ctl put a "old $i"; done
    wait_for 30 reaches 5
    end_follow TERM
    node_kill 1
    rm -rf "$DIR/1.data"
    cluster_start
    for i in 1 2 3 4 5; do ctl put a "new $i"; done
    follow
    wait_for 30 grep "belong to a different cluster" "$DIR/service.log"
    ctl put a last
    wait_for 30 reaches 7
    has "$(strings "$DIR/reached.db")" last
}

# bats test_tags=safety
@test "another cluster, where nothing had changed since the whole backup" {
    local i
    begin 1
    for i in 1 2 3 4; do ctl put a "old $i"; done
    follow
    wait_for 20 grep "Backing up changes after revision 5" "$DIR/service.log"
    end_follow KILL
    node_kill 1
    rm -rf "$DIR/1.data"
    cluster_start
    for i in 1 2 3 4 5 6; do ctl put a "new $i"; done
    follow
    wait_for 30 grep "belong to a different cluster" "$DIR/service.log"
}

# bats test_tags=safety
@test "the cluster that was restored from the backups goes on with them" {
    begin 1
    ctl put a 1
    follow
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    ctl put a 2
    wait_for 30 reaches 3
    end_follow TERM
    node_kill 1
    rm -rf "$DIR/1.data"
    "$COFRECTL" snapshot restore "$TO" --at 3 --data-dir "$DIR/1.data" --name m1 \
        --initial-cluster "$(<"$DIR/initial")" --initial-cluster-token "$(<"$DIR/token")" \
        --initial-advertise-peer-urls "$(peer_url 1)" \
        --bump-revision 1000000000 --mark-compacted
    node_start 1
    wait_for 15 node_healthy 1
    follow
    wait_for 30 grep "Backing up changes after revision 1000000003" "$DIR/service.log"
    ctl put a 3
    wait_for 30 reaches 1000000004
    reaches 3
    is 2 "$(find "$TO" -name '*.db' | wc -l)"
}

# bats test_tags=safety
@test "an S3 store that was unreachable receives all changes later" {
    need_s3
    begin 1
    s3_start
    TO=s3://bucket/cofre
    follow --keep 3
    wait_for 30 grep "Backing up changes after revision" "$DIR/service.log"
    ctl put a 1
    wait_for 30 reaches 2
    kill -STOP "$(<"$DIR/s3.pid")"
    ctl put a 2
    kill -KILL "$(<"$DIR/s3.pid")"
    wait_for 60 grep "Error: continuous backup is interrupted" "$DIR/service.log"
    ctl put a 3
    s3_again
    ctl put a 4
    wait_for 60 reaches 5
    wait_for 10 grep "Continuous backup has resumed" "$DIR/service.log"
    is "$(hash_at 4)" "$(ctl backup fetch "$TO" "$DIR/4.db" --at 4 >&2
        hash_of "$DIR/4.db")"
    has "$(ctl backup list "$TO")" ", each second until 20"
}

@test "the changes of an etcd" {
    [ -n "${ETCD:-}" ] || skip "no etcd"
    COFRE=$ETCD begin 1
    ctl put app/a 1
    follow
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    ctl del app/a
    ctl put app/b 1
    wait_for 30 reaches 4
    is "$(hash_at 3)" "$(reaches 3 >&2 && hash_of "$DIR/reached.db")"
    ctl undo --prefix app/ --at 2 --yes
    is app/a "$(ctl get --prefix app/ --keys-only | xargs)"
}

@test "an etcd, which records no times: a state at a time has what certainly came before" {
    local at end from to revision latest
    [ -n "${ETCD:-}" ] || skip "no etcd"
    COFRE=$ETCD begin 1
    follow
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    # Each line has the seconds before and after a put, and its revision.
    end=$((EPOCHSECONDS + 8))
    while [ "$EPOCHSECONDS" -lt "$end" ]; do
        from=$EPOCHSECONDS
        revision=$(ctl put app/a "$from" -w json | jq .header.revision)
        echo "$from $EPOCHSECONDS $revision" >>"$DIR/puts"
    done
    wait_for 30 reaches "$revision"
    for ((at = end - 6; at < end; at++)); do
        run -0 ctl backup fetch "$TO" "$DIR/then.db" --at "$(date -u -d "@$at" +%FT%TZ)"
        revision=$("$COFRECTL" snapshot status "$DIR/then.db" -w json | jq .revision)
        latest=$(sed -n 's/^Revisions .* to \([0-9]*\) may .*/\1/p' <<<"$output")
        from=$(awk -v at="$at" '$2 < at { last = $3 } END { print last }' "$DIR/puts")
        to=$(awk -v at="$at" '$1 >= at { print $3; exit }' "$DIR/puts")
        echo "$at: $revision to ${latest:-$revision}; before: $from, after: $to"
        [ "${latest:-$revision}" -ge "$from" ]
        [ "$revision" -lt "$to" ]
    done
}

# bats test_tags=safety
@test "a full disk: the changes are written when there is space" {
    [ "$(id -u)" = 0 ] || skip "needs root"
    begin 1
    mkdir "$TO"
    mount -t tmpfs -o size=1m,mode=700 tmpfs "$TO"
    echo "$TO" >"$DIR/full"
    follow
    wait_for 20 grep "Backing up changes after revision" "$DIR/service.log"
    ctl put a 1
    wait_for 30 reaches 2
    dd if=/dev/zero of="$TO/other" bs=4k || true
    ctl put a "$(head -c 8000 /dev/urandom | base64 -w0)"
    wait_for 30 grep "continuous backup is interrupted: .*No space left" "$DIR/service.log"
    reaches 2
    rm "$TO/other"
    wait_for 30 reaches 3
    grep "Continuous backup has resumed" "$DIR/service.log"
}

@test "bad input: one line says what is wrong, or what can be had" {
    begin 1
    run -128 ctl backup save "$TO" --follow
    has "$output" "--every"
    run -128 ctl backup save "$TO" --every 1h --keep-for someday
    has "$output" "7d"
    run -128 ctl backup save "$TO" --every 1h --keep-for 7d --keep 3
    ctl put a 1
    ctl backup save "$TO"
    run -1 ctl backup fetch "$TO" "$DIR/x.db" --at 10m
    has "$output" "it contains only full backups"
    run -128 ctl backup fetch "$TO" "$DIR/x.db" --at noon
    has "$output" "is not a valid point in time"
    run -128 ctl backup fetch "$(find "$TO" -name '*.db')" "$DIR/x.db" --at 1
    [ ! -e "$DIR/x.db" ]
    reaches 2
}
