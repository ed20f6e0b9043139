#!/usr/bin/env bats
# Authentication in clusters of several members, and in their snapshots.
# bats file_tags=access
load ../helper
load ../users
load ../members

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

@test "three members: a token of one is valid on all; a restart keeps users" {
    local token i
    start_cluster 3 --bcrypt-cost 4
    add_people
    token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
    for i in 1 2 3; do
        has "$(curl -s "$(node_url "$i")/v3/kv/put" \
            -H "Authorization: $token" -d '{"key":"YXBwL2E=","value":"MQ=="}')" \
            '"revision"'
        has "$(curl -s "$(node_url "$i")/v3/kv/range" \
            -H "Authorization: $token" -d '{"key":"YQ=="}')" \
            'permission denied'
    done
    for i in 1 2 3; do node_kill "$i"; done
    for i in 1 2 3; do node_start "$i"; done
    for i in 1 2 3; do wait_for 15 node_healthy "$i"; done
    refused "user name is empty" ctl get app/a
    is "$(printf 'app/a\n1')" "$(as_ann get app/a)"
    refused "permission denied" as_ann get other
}

@test "a member that was down while authentication was enabled gives away no keys" {
    start_cluster 3 --bcrypt-cost 4
    ctl_on 3 put app/a confidential
    node_stop 3
    wait_for 30 ctl_on 1 user add root:secret
    ctl_on 1 user grant-role root root
    ctl_on 1 auth enable
    node_stop 1
    node_stop 2
    node_start 3
    wait_for 30 curl -sf "$(node_url 3)/livez"
    ctl_on 3 endpoint status
    # The error makes a client try another member.
    is_unavailable() { has "$(curl -sN -m 60 "$(node_url 3)/v3/$1" -d "$2")" 'has not caught up'; }
    is_unavailable kv/range '{"key":"YXBwL2E=","serializable":true}'
    is_unavailable kv/txn '{"success":[{"request_range":{"key":"YXBwL2E=","serializable":true}}]}'
    is_unavailable watch '{"create_request":{"key":"YXBwL2E=","start_revision":1}}'
    is_unavailable maintenance/snapshot '{}'
    node_start 1
    wait_for 30 refused "user name is empty" ctl_on 3 get app/a --consistency s
}

@test "a snapshot has the users, here and in an etcd" {
    [ -n "${ETCD:-}" ] && [ -n "$ETCDUTL" ] || skip "no stock etcd"
    start_cluster 1 --bcrypt-cost 4
    add_people
    as_ann put app/a 1
    ctl_on 1 --user root:r00t-canary snapshot save "$DIR/ours.db"
    node_kill 1
    restore_as() { # PROGRAM TOOL IMAGE
        rm -rf "$DIR/1.data"
        "$2" snapshot restore "$3" --data-dir "$DIR/1.data" --name m1 \
            --initial-cluster "$(<"$DIR/initial")" \
            --initial-cluster-token "$(<"$DIR/token")" \
            --initial-advertise-peer-urls "$(peer_url 1)"
        COFRE=$1 node_start 1
        wait_for 15 node_healthy 1
        is "$(printf 'app/a\n1')" "$(as_ann get app/a)"
        refused "permission denied" as_ann get other
        refused "user name is empty" ctl get app/a
    }
    restore_as "$ETCD" "$ETCDUTL" "$DIR/ours.db"
    ctl_on 1 --user root:r00t-canary snapshot save "$DIR/theirs.db"
    node_kill 1
    restore_as "$COFRE" "$COFRECTL" "$DIR/theirs.db"
}

@test "a cofre joins an etcd with users, follows, leads, and back" {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    local i
    PROGRAM=$ETCD start_cluster 1 --bcrypt-cost 4
    add_people
    member_add() { # as root
        free_port >"$DIR/$1.client"
        free_port >"$DIR/$1.peer"
        as_root member add "m$1" --peer-urls="$(peer_url "$1")" --learner |
            sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/\1/p' >"$DIR/initial"
    }
    for i in 2 3; do
        member_add "$i"
        run_member "$i" --initial-cluster-state existing
        echo "$i" >>"$DIR/set"
        # Also through a follower, which forwards the caller to the leader.
        wait_for 30 promote "$i"
        wait_for 20 node_healthy "$i"
        ETCDCTL_USER=root:r00t-canary all_connected
    done
    leads_as_root 2
    as_root user add bob:b
    as_root user grant-role bob app
    leads_as_root 1
    as_root user passwd ann --interactive=false <<<new
    for i in 1 2 3; do
        ctl_on "$i" --user ann:new put app/a "$i"
        ctl_on "$i" --user bob:b get app/a
        refused "permission denied" ctl_on "$i" --user bob:b put b 1
        refused "invalid user ID" ctl_on "$i" --user ann:ann-canary get app/a
    done
    is 1 "$(for i in 1 2 3; do
        ctl_on "$i" --user root:r00t-canary endpoint hashkv |
            cut -d, -f2
    done | sort -u | wc -l)"
}

promote() { # member: asked of each in turn
    local id i
    id=$(as_root member list | grep "127.0.0.1:$(<"$DIR/$1.peer")" |
        cut -d, -f1)
    for i in $(members | grep -vx "$1" | sort -r); do
        ctl_on "$i" --user root:r00t-canary member promote "$id" && return
    done
    return 1
}

leads_as_root() { # member
    local id
    id=$(as_root member list | grep "127.0.0.1:$(<"$DIR/$1.peer")" |
        cut -d, -f1)
    wait_for 20 as_root move-leader "$id" || true
    wait_for 10 is_leader_now "$1"
}

is_leader_now() {
    ctl_on "$1" --user root:r00t-canary endpoint status -w json |
        jq -e '.[0].Status | .leader == .header.member_id'
}
