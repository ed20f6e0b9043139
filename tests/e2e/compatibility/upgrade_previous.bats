#!/usr/bin/env bats
# A rolling upgrade from the previous release and back, under writes, with TLS between the members,
# users, a lease, a watch and backups.
# bats file_tags=safety,access
load ../helper
load ../members
load ../users

export PEER_SCHEME=https

setup() {
    OLD=$("$ROOT/tests/lib/released.sh" "$("$ROOT/tests/lib/previous_release.sh")" 3>&-)
    [ -n "$OLD" ] || skip "no binaries of the previous release"
    cd "$BATS_TEST_TMPDIR" || return
    "$COFRECTL" cert ca
    "$COFRECTL" cert node node
    export ETCD_PEER_CERT_FILE=node.pem ETCD_PEER_KEY_FILE=node.key ETCD_PEER_TRUSTED_CA_FILE=ca.pem \
        ETCD_PEER_CLIENT_CERT_AUTH=true ETCD_BCRYPT_COST=4
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

reports_version() { # MEMBER PROGRAM
    local version
    version=$("$2" --version | sed -n 's/^cofre Version: \([^,]*\),.*/\1/p')
    curl -s "$(node_url "$1")/metrics" | grep "^cofre_build_info.*version=\"$version\""
}

enforces_users() { # MEMBER
    ETCDCTL_USER=ann:ann-canary ctl_on "$1" put app/by "$1"
    ETCDCTL_USER=ann:ann-canary refused "permission denied" ctl_on "$1" put other 1
    (unset ETCDCTL_USER && refused "user name is empty" ctl_on "$1" get app/by)
}

# Follows docs/guides/upgrading.md. The member then leads, so that each version replicates to the other.
change_to() { # MEMBER PROGRAM [without-data]
    ctl member ok-to-stop --wait 2m
    node_stop "$1"
    [ -z "${3:-}" ] || rm -r "$DIR/$1.data"
    echo "$2" >"$DIR/$1.as"
    run_member "$1"
    wait_for 30 node_healthy "$1"
    reports_version "$1" "$2"
    wait_for 30 make_leader "$1"
    writes_go_on
    enforces_users "$1"
}

has_seen_all_writes() {
    is "" "$(sed 's,^,/w/,' "$DIR/acked" | grep -vxFf "$DIR/watch.log")"
}

is_intact() {
    local revision
    writer_stop
    nothing_lost
    members_agree
    revision=$(ctl get x -w json | jq .header.revision)
    is 1 "$(ctl endpoint hashkv --rev "$revision" -w json | jq 'map(.HashKV.hash) | unique | length')"
    has "$(ctl lease timetolive "$lease" --keys)" "attached keys([leased])"
    is "$history" "$(history_of 1)"
    wait_for 30 has_seen_all_writes
}

begin_on_previous_release() {
    PROGRAM=$OLD/cofre start_cluster 3 --initial-cluster-state auto --snapshot-count 20 \
        --snapshot-catchup-entries 10
    wait_for 30 has_history 1
    history=$(history_of 1)
    add_people
    export ETCDCTL_USER=root:r00t-canary
    lease=$(ctl lease grant 3600 | cut -d' ' -f2)
    ctl put leased 1 --lease "$lease"
    background watch "$OLD/cofrectl" --endpoints="$(endpoints)" watch /w/ --prefix --rev 1
    writer_start
}

@test "members are upgraded from the previous release and downgraded again, with their data" {
    local i
    begin_on_previous_release
    mkdir backups
    "$OLD/cofrectl" --endpoints="$(endpoints)" backup save backups
    for i in $(members); do change_to "$i" "$COFRE"; done
    ctl backup prove backups
    ctl put upgraded yes
    ctl backup save backups
    for i in $(members); do change_to "$i" "$OLD/cofre"; done
    is yes "$("$OLD/cofrectl" get upgraded --from backups --print-value-only)"
    is_intact
}

@test "the previous release and this one rebuild each other's members from snapshots" {
    begin_on_previous_release
    wait_for 30 writes_beyond 60
    change_to 2 "$COFRE" without-data
    change_to 3 "$OLD/cofre" without-data
    grep "applied snapshot" "$DIR/2.log"
    grep "applied snapshot" "$DIR/3.log"
    is_intact
}
