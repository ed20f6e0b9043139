#!/usr/bin/env bats
# A cluster keeps the version of its etcd, and serves its clients, until it is finalized.
# tests/migration combines these steps at random.
# bats file_tags=safety
load ../helper
load ../members
load ../migration
load ../users

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

# Posts to the JSON API as a user, or with "-" without a login.
post() { # MEMBER USER PATH BODY
    local token='' password=$2-canary
    [ "$2" != root ] || password=r00t-canary
    [ "$2" = - ] || token=$(curl -sf "$(node_url "$1")/v3/auth/authenticate" \
        -d "{\"name\":\"$2\",\"password\":\"$password\"}" | jq -er .token) || return
    curl -s -m 30 ${token:+-H "Authorization: $token"} "$(node_url "$1")/v3/$3" -d "$4"
}

is_served() { # MEMBER USER PATH BODY
    has "$(post "$@")" '"header"'
}

is_rejected() { # TEXT MEMBER USER PATH BODY
    has "$(post "${@:2}")" "$1"
}

key() { # NAME: as a JSON field
    printf '"key":"%s"' "$(printf %s "$1" | base64)"
}

nested() { # OPERATION KEY: a Txn in a Txn
    echo "{\"success\":[{\"request_txn\":{\"success\":[{\"$1\":{$(key "$2")}}]}}]}"
}

put_and_get() { # KEY REVISION: a Txn that also reads the key b at that revision
    echo "{\"success\":[{\"request_put\":{$(key "$1")}},{\"request_range\":{$(key b),\"revision\":$2}}]}"
}

# An etcd member 1 and a cofre node 2, with users, and a key that only root may access.
start_pair() { # VERSION [FLAG...]
    use_etcd "$1"
    PROGRAM=$OLD start_cluster 2 --bcrypt-cost 4
    wait_for 15 has_version 2 "${1%.*}.0"
    is_served 1 - lease/grant '{"ID":1,"TTL":3600}'
    ctl put secret canary --lease 1
    add_people
    restart_as "$COFRE" 2 "${@:2}"
    is "$1" "$(version_field 2 follows)"
    export ETCDCTL_USER=root:r00t-canary
}

# bats test_tags=access
@test "old clients are served and listed until the migration is finalized" {
    start_pair 3.5.9
    refused "member m1 runs etcd 3.5.9" ctl migrate finalize
    restart_as "$COFRE" 1
    is 3.5.9 "$(version_field 1 follows)"
    run -0 ctl migrate finalize --dry-run
    has "$output" "No call that would be rejected"

    is_served 1 - cluster/member/list '{}'
    is_served 1 - maintenance/status '{}'
    is_served 1 - maintenance/alarm '{}'
    is_served 1 - lease/grant '{"ID":2,"TTL":100}'
    is_served 1 - lease/revoke '{"ID":2}'
    is_served 2 - lease/keepalive '{"ID":1}'
    is_served 2 - lease/timetolive '{"ID":1}'
    is_served 2 ann lease/leases '{}'
    is_rejected "permission denied" 2 ann kv/txn "{\"success\":[{\"request_put\":{$(key app/a),\"lease\":1}}]}"
    is_served 2 ann kv/compaction '{"revision":2}'
    is_rejected "user name is empty" 2 - kv/compaction '{"revision":3}'
    is_rejected "user name is empty" 2 - lease/revoke '{"ID":1}'
    is_rejected "user name is empty" 2 - lease/timetolive '{"ID":1,"keys":true}'
    is_rejected "user name is empty" 2 - maintenance/alarm '{"action":"ACTIVATE","alarm":"NOSPACE"}'
    is_rejected "permission denied" 2 ann migration/finalize '{}'

    run -7 ctl migrate finalize --dry-run
    has "$output" "Cluster/MemberList from 127.0.0.1 (no login), on m1"
    has "$output" "KV/Compact from user ann at 127.0.0.1 (no permission), on m2"
    has_version 1 3.5.0

    ctl migrate finalize
    wait_for 15 has_version 1 3.7.0
    restart_as "$COFRE" 1
    is_rejected "user name is empty" 1 - cluster/member/list '{}'
    is_rejected "permission denied" 1 ann kv/compaction '{"revision":3}'
    has "$(ctl migrate finalize)" "already 3.7"
}

# bats test_tags=access
@test "what exceeds a user's permissions is rejected by cofre, and applied if etcd accepts it" {
    local member
    start_pair 3.5.9 --audit-log audit.log
    wait_for 30 make_leader 1
    is_rejected "permission denied" 2 ann kv/txn "$(nested request_range secret)"
    is_rejected "user name is empty" 2 - kv/txn "$(nested request_put by-cofre)"
    is_served 1 ann kv/txn "$(nested request_put by-etcd)"

    # An alarm ends this etcd's permission checks.
    is_served 1 root maintenance/alarm '{"action":"ACTIVATE","alarm":"NOSPACE","memberID":1}'
    is_rejected "permission denied" 2 ann kv/deleterange "{$(key secret)}"
    wait_for 15 grep -q '"op":"delete","key":"secret"' audit.log
    is_rejected "space exceeded" 2 ann kv/txn "$(nested request_put app/a)"
    is_rejected "permission denied" 2 ann lease/revoke '{"ID":1}'
    is_rejected "permission denied" 2 ann auth/user/grant '{"user":"ann","role":"root"}'
    is_rejected "permission denied" 2 ann auth/user/get '{"name":"root"}'
    is_served 1 ann kv/deleterange "{$(key by-etcd)}"
    is_served 1 ann auth/role/add '{"name":"during-alarm"}'
    for member in 1 2; do
        is secret "$(ctl_on "$member" get "" --prefix --keys-only)"
        has "$(ctl_on "$member" role list)" during-alarm
    done
    wait_for 15 has_same_hash 2 1
}

@test "cofre's entries mean the same to an old etcd, however the client has encoded them" {
    local member
    use_etcd 3.6.5
    PROGRAM=$OLD start_cluster 2
    wait_for 15 has_version 2 3.6.0
    restart_as "$COFRE" 2
    ctl put a 1 && ctl put b 2 && ctl put c 3 && ctl compaction 3
    grpc() { # METHOD BYTES: a message of 5 bytes
        printf '\0\0\0\0\5%b' "$2" | curl -s -o /dev/null --http2-prior-knowledge --data-binary @- \
            -H 'content-type: application/grpc' "$(node_url 2)/etcdserverpb.KV/$1"
    }
    # An explicitly empty range_end, and a value that is a number.
    grpc DeleteRange '\x0a\x01a\x12\x00'
    grpc Put '\x0a\x01d\x10\x01'

    is_rejected compacted 2 - kv/txn "$(put_and_get compacted 2)"
    is_rejected future 2 - kv/txn "$(put_and_get future 99)"
    is '[null,"Mg=="]' "$(post 2 - kv/txn "$(put_and_get valid 3)" | jq -c '[.responses[].response_range.kvs[0].value]')"
    for member in 1 2; do
        is "b c valid" "$(ctl_on "$member" get "" --prefix --keys-only | xargs)"
    done
    wait_for 15 has_same_hash 2 1
}

@test "a node that cannot ask for the release at its start still applies entries by it" {
    use_etcd 3.5.9
    PROGRAM=$OLD start_cluster 3 --bcrypt-cost 4
    wait_for 15 has_version 3 3.5.0
    add_people
    export ETCDCTL_USER=root:r00t-canary
    node_stop 3
    wait_for 15 is_served 1 ann kv/txn "$(nested request_put by-etcd)"
    node_signal 1 STOP
    node_signal 2 STOP
    echo "$COFRE" >"$DIR/3.as"
    run_member 3
    wait_for 15 has_version 3 3.5.0
    is "" "$(version_field 3 follows)"
    node_signal 1 CONT
    node_signal 2 CONT
    wait_for 30 has_lines 1 by-etcd ctl_on 3 get by-etcd
    wait_for 15 has_same_hash 3 1
}

@test "a new node rejects a transaction in etcd's log that etcd has rejected" {
    use_etcd 3.6.5
    PROGRAM=$OLD start_cluster 1
    ctl put a 1
    is_rejected future 1 - kv/txn "$(put_and_get b 99)"
    ctl put c 3
    member_add 2 --learner
    learns_and_votes 2
    is "a c" "$(ctl_on 2 get "" --prefix --keys-only | xargs)"
    wait_for 15 has_same_hash 2 1
}

@test "a member with the rules of 3.7 makes the others adopt them, even while one is down" {
    [ -n "${ETCD:-}" ] || skip "no etcd 3.7 here"
    use_etcd 3.6.5
    PROGRAM=$OLD start_cluster 3
    wait_for 15 has_version 1 3.6.0
    restart_as "$COFRE" 1
    is 3.6.5 "$(version_field 1 follows)"
    node_stop 2
    node_stop 3
    start_as "$ETCD" 2
    is 3.7.4 "$(version_field 1 follows)"

    # The entries of cofre must still suit the older etcd.
    start_as "$OLD" 3
    is_rejected future 1 - kv/txn "$(put_and_get future 99)"
    is "" "$(ctl_on 3 get future)"
}

@test "the backup job makes a full backup when the migration is finalized" {
    use_etcd 3.6.5
    PROGRAM=$OLD start_cluster 1
    wait_for 15 has_version 1 3.6.0
    restart_as "$COFRE" 1
    ctl put a 1
    mkdir backups
    background job "$COFRECTL" --endpoints "$(endpoints)" backup save --every 1h --follow backups
    wait_for 30 has_lines 1 '\.sha256$' ls backups
    ctl put b 2
    wait_for 30 eval 'ls backups | grep "^changes-.*-3-"'
    ctl put c 3
    wait_for 30 eval 'ls backups | grep "^changes-.*-4-"'
    ctl migrate finalize
    wait_for 30 has_lines 2 '\.sha256$' ls backups
    "$COFRECTL" backup fetch backups latest.db
    has "$("$COFRECTL" snapshot status latest.db -w json)" '"version":"3.7.0"'
}

returns_after_using_features() { # VERSION
    use_etcd "$1"
    PROGRAM=$OLD start_cluster 1
    wait_for 15 has_version 1 "${1%.*}.0"
    restart_as "$COFRE" 1
    ctl put early 1
    wait_for 15 ctl limit set --user 192.0.2.1 --watches 100
    ctl snapshot save inherited.db

    # The restored cluster has the version of the snapshot.
    node_stop 1
    rm -r "$DIR/1.data"
    "$COFRECTL" snapshot restore inherited.db --data-dir "$DIR/1.data" --name m1 \
        --initial-cluster "m1=$(peer_url 1)" --initial-advertise-peer-urls "$(peer_url 1)"
    start_as "$COFRE" 1
    wait_for 15 has_version 1 "${1%.*}.0"
    restart_as "$COFRE" 1 --force-new-cluster
    ctl put late 2

    member_add 2 --learner
    echo "$OLD" >"$DIR/2.as"
    learns_and_votes 2
    wait_for 15 has_same_hash 2 1
    wait_for 30 ctl_on 2 member remove "$(id_of 1)"
    restart_as "$OLD" 2
    is "early 1 late 2" "$(ctl_on 2 get "" --prefix | xargs)"
    has_version 2 "${1%.*}.0"
}

@test "etcd 3.5 returns after limits, a restore and a forced recovery" {
    returns_after_using_features 3.5.9
}

@test "etcd 3.6 returns after limits, a restore and a forced recovery" {
    returns_after_using_features 3.6.5
}

@test "a member that does not respond prevents finalizing" {
    use_etcd 3.6.5
    PROGRAM=$OLD start_cluster 3
    wait_for 15 has_version 3 3.6.0
    restart_as "$COFRE" 1
    restart_as "$COFRE" 2
    node_kill 3
    wait_for 30 make_leader 1
    is_rejected "member m3 is not responding" 2 - migration/finalize '{}'
    has_version 1 3.6.0
    start_as "$OLD" 3
    wait_for 15 has_same_hash 3 1
}
