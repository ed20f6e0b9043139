#!/usr/bin/env bats
# The node of `make FEATURES=`, alone and next to default nodes; and nodes that lack one feature.
load ../helper
load ../users

MINIMAL=$BUILD/features/none

teardown() {
    show_logs
    cluster_stop
}

all_features() {
    "$COFRE" --version | sed -n 's/^Features: //p' | tr -d ,
}

hash_of() { # MEMBER
    ctl_on "$1" endpoint hashkv -w json | jq -c '.[0].HashKV | [.header.revision, .hash]'
}

hashes_agree() {
    is "$(hash_of 1)" "$(hash_of 2)" && is "$(hash_of 1)" "$(hash_of 3)"
}

# Member 1 is minimal.
start_mixed() {
    local i
    cluster_init 3
    COFRE=$MINIMAL node_start 1 "$@"
    node_start 2 "$@"
    node_start 3 "$@"
    for i in 1 2 3; do wait_for 30 node_healthy "$i"; done
}

lacks_feature() { # FLAG COMMAND...
    refused "$1 requires the " "${@:2}"
    has "$output" "feature, which is not included in this build"
}

# bats test_tags=first
@test "the minimal node serves etcd's API, and rejects the settings of features by name" {
    local flag
    cluster_init 1
    COFRE=$MINIMAL cluster_start
    ctl put a 1
    is 1 "$(ctl get a --print-value-only)"
    has "$(ctl endpoint health --cluster 2>&1)" "1 healthy"
    is 404 "$(curl -s -o /dev/null -w '%{http_code}' "$(node_url 1)/kv/a")"
    for flag in audit-log="$DIR/audit" witness="$DIR" discovery-srv=example.invalid \
        enable-grpc-gateway=true; do
        lacks_feature "--${flag%%=*}" timeout 60 "$MINIMAL" --data-dir "$DIR/x" "--$flag"
    done
    lacks_feature --audit-log \
        env ETCD_AUDIT_LOG="$DIR/audit" timeout 60 "$MINIMAL" --data-dir "$DIR/x"
    echo "audit-log: $DIR/audit" >"$DIR/config.yml"
    lacks_feature --audit-log timeout 60 "$MINIMAL" --config-file "$DIR/config.yml"
    refused "is invalid; valid values are" timeout 60 "$COFRE" --data-dir "$DIR/x" --webhook-targets "any, none"
    [ ! -e "$DIR/x" ]
}

# bats test_tags=safety
@test "minimal and default nodes reach one hash, whichever leads, and all enforce a quota" {
    local i lease
    start_mixed --snapshot-count 20 --snapshot-catchup-entries 5
    ctl_on 1 quota set limited/ --keys 1
    ctl_on 2 put limited/first 1
    for i in 1 2; do
        wait_for 30 make_leader "$i"
        lease=$(ctl_on 1 lease grant 600 | awk '{ print $2 }')
        ctl_on 1 put --lease "$lease" "leased/$i" v
        curl -sf -d v "$(node_url 3)/kv/plain/$i"
        refused "is exceeded" ctl_on 1 put "limited/$i" v
        refused "is exceeded" ctl_on 3 put "limited/$i" v
        wait_for 15 hashes_agree
    done
    # The minimal node gets a snapshot, and then its data opens in a default node.
    node_stop 1
    for i in $(seq 60); do curl -sf -d v "$(node_url 2)/kv/later/$i"; done
    COFRE=$MINIMAL node_start 1
    wait_for 30 hashes_agree
    refused "is exceeded" ctl_on 1 put limited/third v
    node_stop 1
    node_start 1
    wait_for 30 hashes_agree
}

@test "a minimal member warns of shares, which it does not enforce" {
    start_mixed
    ctl_on 2 limit set --user ann --share 10%
    wait_for 15 grep -q 'per-user share limits, which this build of cofre does not enforce' "$DIR/1.log"
    is 0 "$(grep -c 'does not enforce' "$DIR/2.log")"
}

@test "a node without any one feature starts, serves and stops" {
    local feature program count=0
    cluster_init 1
    for feature in $(all_features); do
        program=$BUILD/features/without-$feature
        is 0 "$("$program" --version | grep '^Features: ' | grep -cw "$feature")"
        COFRE=$program cluster_start
        ctl put "$feature" 1
        curl -sf "$(node_url 1)/metrics" | grep -c '^etcd_server_has_leader 1'
        node_stop 1
        is $((count + 1)) "$(grep -c 'closed etcd server' "$DIR/1.log")"
        count=$((count + 1))
    done
    ((count >= 12))
}

@test "a node without webhooks warns of one, and one without the timeline accepts it" {
    cluster_init 1
    COFRE=$BUILD/features/without-timeline cluster_start --webhook-targets none
    ctl hook add a/ http://127.0.0.1:1/
    node_stop 1
    is 0 "$(grep -c 'configure a feature' "$DIR/1.log")"
    COFRE=$MINIMAL cluster_start
    wait_for 60 grep -q 'cofre/hooks/ configure a feature that is not included in this build of cofre' "$DIR/1.log"
}

@test "a minimal node deletes the recorded clients; a copy named member.new stops no build" {
    cluster_init 1
    cluster_start
    ctl put a 1
    node_stop 1
    [ -s "$DIR/1.data/member/callers" ]
    cp -a "$DIR/1.data/member" "$DIR/1.data/member.new"
    COFRE=$MINIMAL cluster_start
    [ ! -e "$DIR/1.data/member/callers" ]
    node_stop 1
    cluster_start
    is 1 "$(ctl get a --print-value-only)"
}

has_witness() {
    curl -s "$(node_url 1)/metrics" | grep -x 'cofre_witness_available 1'
}

@test "a forced recovery by a minimal node warns that the witness remains valid" {
    cluster_init 2
    mkdir "$DIR/witness"
    cluster_start --witness "$DIR/witness"
    wait_for 60 has_witness
    node_kill 1
    node_kill 2
    COFRE=$MINIMAL node_start 1 --force-new-cluster
    wait_for 30 grep -q 'cannot revoke the witness' "$DIR/1.log"
}

status_names_other_cluster() {
    has "$(ctl_on 1 endpoint status -w json)" "separate cluster"
}

@test "a minimal node names a separate cluster in its status" {
    local i
    cluster_init 2
    for i in 1 2; do
        COFRE=$MINIMAL node_start "$i" --initial-cluster "m$i=$(peer_url "$i")" --initial-cluster-state auto
        wait_for 30 node_healthy "$i"
        ctl_on "$i" put a "$i"
        node_stop "$i"
    done
    COFRE=$MINIMAL cluster_start --initial-cluster-state auto
    wait_for 90 status_names_other_cluster
}

@test "backups through a minimal and a default member belong to one history" {
    start_mixed
    wait_for 30 has_history 1
    ctl put a 1
    ctl_on 2 backup save "$DIR/backups"
    ctl put a 2
    ctl compact "$(ctl put a 3 -w json | jq .header.revision)"
    ctl_on 1 get a
    ctl_on 1 backup save "$DIR/backups"
    ctl backup fetch "$DIR/backups" "$DIR/fetched.db"
}
