#!/usr/bin/env bats
# What the backup job observes of the cluster: a restore has its compactions and leases, and
# backup prove compares with its hash.
load ../helper

setup() {
    cluster_init 1
    TO=$DIR/backups
}

teardown() {
    show_logs
    cluster_stop
}

follow() { # FLAG...
    background service "$COFRECTL" --endpoints="$(endpoints)" \
        backup save "$TO" --every 1h --follow "$@"
    wait_for 30 grep "Backing up changes after revision" "$DIR/service.log"
}

end_follow() {
    kill "$(<"$DIR/service.pid")"
    wait "$(<"$DIR/service.pid")"
}

grant() { # TTL
    ctl lease grant "$1" | awk '{ print $2 }'
}

is_compared() { # REVISION LEASES FLAG...
    has "$(ctl backup prove "$TO" "${@:3}" | sed -n 2p)" "same hash at revision $1, and its $2 leases"
}

# Replaces the node by one that is restored from the backups.
restore() { # FLAG...
    node_kill 1
    rm -r "$DIR/1.data"
    "$COFRECTL" snapshot restore "$TO" --data-dir "$DIR/1.data" --name m1 \
        --initial-cluster "$(<"$DIR/initial")" --initial-advertise-peer-urls "$(peer_url 1)" "$@"
    node_start 1
    wait_for 15 node_healthy 1
}

# Writes 4 MB, of which a tenth is the last version.
put_versions() {
    for _ in {1..10}; do head -c 400000 /dev/zero | tr '\0' x | ctl put big; done
}

is_small() {
    [ "$(ctl endpoint status -w json | jq '.[0].Status.dbSize')" -lt 2000000 ]
}

restore_compacted_with_leases() { # PROGRAM
    local key=$DIR/key ended kept new hash
    COFRE=$1 cluster_start
    ended=$(grant 900) kept=$(grant 901)
    ctl put ended 1 --lease "$ended"
    follow --prove --encrypt-to "$("$COFRECTL" backup keygen "$key")"
    ctl lease revoke "$ended"
    ctl put kept 1 --lease "$kept"
    put_versions
    ctl compact 14
    wait_for 60 is_compared 14 1 --identity "$key"
    # This changes no revision.
    new=$(grant 902)
    wait_for 60 is_compared 14 2 --identity "$key"
    end_follow
    is age-encryption.org/v1 "$(head -qn 1 "$TO"/*.observed "$TO"/changes-* | sort -u)"
    hash=$(ctl endpoint hashkv)
    restore --identity "$key"
    is "$hash" "$(ctl endpoint hashkv)"
    is_small
    is "$(printf '%s\n' "$kept" "$new" | sort)" "$(ctl lease list | sed 1d | sort)"
    has "$(ctl lease timetolive "$kept" --keys)" "attached keys([kept])"
    has "$(ctl lease timetolive "$new")" "granted with TTL(902s)"
}

# bats test_tags=safety
@test "a restore has the compaction and the leases of the cluster" {
    restore_compacted_with_leases "$COFRE"
}

@test "a restore has the compaction and the leases of an etcd cluster" {
    [ -n "${ETCD:-}" ] || skip "no etcd"
    restore_compacted_with_leases "$ETCD"
}

@test "a restore to a time has the compaction and the leases of that time" {
    local ended kept at
    cluster_start
    ended=$(grant 900)
    follow
    put_versions
    wait_for 30 ctl backup fetch "$TO" "$DIR/last.db" --at 11
    # Nothing from here on changes the revision.
    ctl compact 11
    ctl lease revoke "$ended"
    kept=$(grant 901 && grant 902)
    wait_for 60 is_compared 11 2
    at=$((EPOCHSECONDS + 1))
    sleep 1
    grant 903
    wait_for 60 is_compared 11 3
    end_follow
    restore --at "$(date -u -d "@$at" +%FT%TZ)"
    is "$(sort <<<"$kept")" "$(ctl lease list | sed 1d | sort)"
    is_small
}

@test "a restore that marks all as compacted has no old versions" {
    cluster_start
    follow
    put_versions
    wait_for 30 ctl backup fetch "$TO" "$DIR/last.db" --at 11
    end_follow
    restore --bump-revision 1000 --mark-compacted
    is_small
}

# edit_changes EXPRESSION: applies a substitution of Perl to the files of changes.
edit_changes() {
    local file
    for file in "$TO"/changes-*; do
        gunzip <"$file" | perl -0777 -pe "$1" | gzip >"$DIR/edited"
        mv "$DIR/edited" "$file"
    done
}

# bats test_tags=safety
@test "prove fails for a lost change and for the backup of another timeline" {
    local file sum
    cluster_start
    ctl put a other
    ctl snapshot save "$DIR/other.db"
    node_kill 1
    rm -r "$DIR/1.data"
    cluster_start
    ctl put a this
    follow
    printf '\nput b 1\nput lost 1\n\n\n' | ctl txn --interactive=false
    wait_for 60 is_compared 3 0
    end_follow
    cp -a "$TO" "$DIR/good"

    # This removes the last change of revision 3, so that no number is missing.
    edit_changes 's/c\x03\x01\x00.\x0a\x04lost.{9}//s'
    run -1 ctl backup prove "$TO"
    has "$output" "is damaged: at revision 3 the cluster's hash was"

    cp "$DIR"/good/* "$TO"
    file=$(find "$TO" -name '*.db')
    is_compared 3 0
    cp "$DIR/other.db" "$file"
    sum=$(sha256sum <"$file")
    echo "${sum%% *}  ${file##*/}" >"$file.sha256"
    run -1 ctl backup prove "$TO"
    has "$output" "is damaged: at revision 3 the cluster's hash was"
    run -1 ctl backup prove "$file"
    has "$output" "is damaged: at revision 2 the cluster's hash was"

    # Backups of cofre 0.3 have no observation.
    rm "$file.observed"
    run -0 ctl backup prove "$file"
    has "$output" "Not compared with the cluster: the cluster's hash was not recorded"
}

# Replaces the backup and its checksum, and keeps the observation.
replace_backup_from() { # DIRECTORY
    local file
    file=$(find "$TO" -name '*.db')
    cp "$1"/*.db "$file"
    cp "$1"/*.sha256 "$file.sha256"
}

# bats test_tags=safety
@test "prove fails for a backup that lacks a lease" {
    cluster_start
    ctl put a 1
    ctl backup save "$DIR/earlier"
    grant 900
    ctl backup save "$TO"
    is_compared 2 1
    replace_backup_from "$DIR/earlier"
    run -1 ctl backup prove "$TO"
    has "$output" "is damaged: it is missing 1 of the 1 leases"
}

# bats test_tags=safety
@test "prove fails if a file of changes is missing" {
    local revision
    cluster_start
    follow
    for revision in 2 3 4; do
        ctl put a "$revision"
        wait_for 30 ctl backup fetch "$TO" "$DIR/last.db" --at "$revision"
    done
    end_follow
    rm "$TO"/changes-*Z-3-3-*
    run -1 ctl backup prove "$TO"
    has "$output" "a change file after revision 2 is missing"
}

# bats test_tags=safety
@test "prove does not change the directory under the follower" {
    cluster_start
    cd "$DIR"
    # The node that prove starts is this script, which keeps it waiting.
    cp "$COFRECTL" cofrectl
    printf '#!/bin/sh\n[ ! -e %s/hold ] || { touch %s/held; exec sleep 60; }\nexec %s "$@"\n' \
        "$DIR" "$DIR" "$COFRE" >cofre
    chmod +x cofre
    COFRECTL=./cofrectl TO=backups follow --prove
    touch hold
    ctl role add causes-a-backup
    wait_for 30 test -e held
    ctl put a 1
    wait_for 30 ctl backup fetch "$TO" last.db --at 2
}

has_ttl() { # SECONDS
    ctl backup fetch "$TO" "$DIR/last.db" || return 1
    # A lease is stored as its ID and its TTL, each after a tag.
    LC_ALL=C grep -qaP "\x08\x07\x10$(printf '\\x%02x' "$1")" "$DIR/last.db"
}

@test "a lease ID that is granted again is restored with its new TTL" {
    local url
    cluster_start
    url=$(node_url 1)/v3/lease
    follow
    curl -sf "$url/grant" -d '{"ID": 7, "TTL": 100}'
    wait_for 30 has_ttl 100
    kill -STOP "$(<"$DIR/service.pid")"
    ctl lease revoke 7
    curl -sf "$url/grant" -d '{"ID": 7, "TTL": 120}'
    kill -CONT "$(<"$DIR/service.pid")"
    wait_for 30 has_ttl 120
}

# bats test_tags=safety
@test "prove fails for a backup that is compacted further than the cluster was" {
    cluster_start
    for _ in 1 2 3; do ctl put a 1; done
    ctl backup save "$TO"
    ctl compact 3
    ctl backup save "$DIR/other"
    replace_backup_from "$DIR/other"
    run -1 ctl backup prove "$TO"
    has "$output" "is damaged: it is compacted to revision 3"
}

@test "a key has its lease although the ID was used before the last backup" {
    local url
    cluster_start
    url=$(node_url 1)/v3/lease
    follow
    curl -sf "$url/grant" -d '{"ID": 7, "TTL": 100}'
    ctl put lock 1 --lease 7
    wait_for 30 ctl backup fetch "$TO" "$DIR/last.db" --at 2
    kill -STOP "$(<"$DIR/service.pid")"
    ctl lease revoke 7
    ctl backup save "$TO"
    curl -sf "$url/grant" -d '{"ID": 7, "TTL": 120}'
    ctl put lock 2 --lease 7
    ctl put later 1
    kill -CONT "$(<"$DIR/service.pid")"
    wait_for 30 ctl backup fetch "$TO" "$DIR/last.db" --at 5
    end_follow
    restore --at 4
    has "$(ctl lease timetolive 7)" "granted with TTL"
}

@test "changes that are compacted before they are stored keep their times" {
    local at
    cluster_start
    ctl put a 1
    follow
    wait_for 30 ctl backup fetch "$TO" "$DIR/last.db" --at 2
    mv "$TO" "$TO.away" && touch "$TO"
    wait_for 30 grep 'continuous backup is interrupted' "$DIR/service.log"
    ctl put a 2
    sleep 2
    at=$EPOCHSECONDS
    # A member forgets old times only if they are half of its list.
    for _ in 1 2 3; do sleep 1 && ctl put a 3; done
    ctl compact 6
    ctl put a 4
    sleep 2
    rm "$TO" && mv "$TO.away" "$TO"
    wait_for 60 ctl backup fetch "$TO" "$DIR/last.db" --at 7
    run -0 ctl backup fetch "$TO" "$DIR/last.db" --at "$(date -u -d "@$at" +%FT%TZ)"
    [[ $output == *"revision 3 "* || $output == *"Revisions 3 to"* ]]
}

has_last_state() { # KEY
    rm -f "$DIR/last.db"
    ctl backup fetch "$TO" "$DIR/last.db" && grep -qa "$1" "$DIR/last.db"
}

# bats test_tags=safety
@test "the job makes a full backup when files that its changes need are gone" {
    cluster_start
    follow
    ctl put first 1
    wait_for 30 has_last_state first
    rm "$TO"/*.db*
    ctl put second 1
    wait_for 60 has_last_state second
    grep 'files needed to restore the latest changes are missing' "$DIR/service.log"
    rm "$TO"/*.sha256
    ctl put third 1
    wait_for 60 has_last_state third
    ctl role add fourth
    wait_for 30 has_last_state fourth
    wait_for 30 ls "$TO"/*-u2.db.observed
    rm "$TO"/*-u2.db*
    wait_for 60 has_last_state fourth
    run ! ctl backup fetch "$TO" "$TO"
    has "$output" "contains backups"
}

count_calls() { # METHOD
    curl -s "$(node_url 1)/metrics" | awk -v m="\"$1\"" '/^grpc_server_started_total/ && index($0, m) { print $2 }'
}

@test "changes cost no request for the leases that the job knows" {
    local leases lists ttls
    cluster_start
    leases=$(for _ in {1..100}; do grant 900; done)
    follow
    ctl put first 1
    wait_for 30 is_compared 2 100
    lists=$(count_calls LeaseLeases) ttls=$(count_calls LeaseTimeToLive)
    { echo && awk '{ print "put key" $1 " 1 --lease " $1 }' <<<"$leases" && printf '\n\n'; } | ctl txn --interactive=false
    wait_for 30 has_last_state "key$(tail -n1 <<<"$leases")"
    ttls=$(($(count_calls LeaseTimeToLive) - ttls))
    lists=$(($(count_calls LeaseLeases) - lists))
    # Each listing of the leases is followed by 32 requests for known ones.
    ((ttls <= 32 * (lists + 1)))
}

@test "the job does not lengthen its pauses while the cluster is down" {
    cluster_start
    follow --every 3s --command-timeout 300ms
    node_kill 1
    wait_for 30 grep 'Retrying' "$DIR/service.log"
    sleep 6
    is 1 "$(grep -c 'Retrying' "$DIR/service.log")"
    node_start 1
    wait_for 30 ctl put later 1
    wait_for 30 has_last_state later
}
