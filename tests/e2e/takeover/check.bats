#!/usr/bin/env bats
# cofrectl migrate check, against running etcd members on this host.
load ../helper
load ../members
load ../migration
load ../../lib/certificates

setup() {
    use_etcd 3.5.9
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

files() {
    find "$DIR" -not -name '*.log' | sort
}

@test "the check names each next step, and changes nothing" {
    local before
    PROGRAM=$OLD start_cluster 1 --log-outputs etcd.log
    wait_for 15 has_version 1 3.5.0
    rm etcd.log
    before=$(files && ctl endpoint status -w json | jq '.[0].Status.raftIndex')
    run -0 ctl migrate check
    has "$output" "m1: etcd 3.5.9, leader"
    has "$output" "m1 (process $(<"$DIR/1.pid"))"
    has "$output" "Restart m1 as cofre."
    is "$before" "$(files && ctl endpoint status -w json | jq '.[0].Status.raftIndex')"
    [ ! -e etcd.log ]

    restart_as "$COFRE" 1
    run -0 ctl migrate check
    has "$output" "Cluster version: 3.5"
    has "$output" "cofrectl migrate finalize --dry-run"
    ctl migrate finalize
    has "$(ctl migrate check)" "the migration is complete"
}

@test "the check finds alarms, v2 keys, different quotas, and a member that is down" {
    PROGRAM=$OLD start_cluster 3 --enable-v2
    restart_as "$OLD" 2 --quota-backend-bytes 50000000
    run -0 ctl migrate check
    has "$output" "m1 serves the v2 API"
    has "$output" "m2 has a quota of 50 MB"

    curl -sf -X PUT "$(node_url 1)/v2/keys/old" -d value=1
    curl -sf "$(node_url 1)/v3/maintenance/alarm" -d '{"action":"ACTIVATE","alarm":"NOSPACE","memberID":1}'
    node_kill 3
    run -7 ctl_on 1 migrate check
    has "$output" "m1 has keys or directories of the v2 API"
    has "$output" "m1: the data directory has keys of the v2 API"
    has_lines 1 "the alarm NOSPACE is active" echo "$output"
    has "$output" "m3 is not responding"
    has "$output" "Resolve the problems"
}

@test "the check finds members with different releases" {
    PROGRAM=$OLD start_cluster 2
    wait_for 15 has_version 2 3.5.0
    use_etcd 3.6.5
    restart_as "$OLD" 2
    run -7 ctl migrate check
    has "$output" "bring all to the same one"
}

@test "the check reads etcd's configuration file, variables and certificates" {
    cluster_init 1
    new_ca ca
    new_cert m1 ca serverAuth,clientAuth IP:127.0.0.1
    export PEER_SCHEME=https
    cat >etcd.yaml <<EOF
name: m1
data-dir: data
listen-client-urls: $(node_url 1)
advertise-client-urls: $(node_url 1)
listen-peer-urls: $(peer_url 1)
initial-advertise-peer-urls: $(peer_url 1)
initial-cluster: m1=$(peer_url 1)
peer-transport-security: {cert-file: m1.pem, key-file: m1.key, trusted-ca-file: ca.pem}
EOF
    ETCD_CONFIG_FILE=etcd.yaml background 1 "$OLD"
    wait_for 15 node_healthy 1
    cd /
    run -0 ctl migrate check

    # etcd keeps the CA that it has read at its start.
    cd "$BATS_TEST_TMPDIR"
    new_ca ca
    run -7 ctl migrate check
    has "$output" "m1: cannot connect to this member's peer URL"
    rm m1.key
    run -7 ctl migrate check
    has "$output" "m1: cannot use the TLS certificates"
    echo 'listen-metrics-urls: nonsense' >>etcd.yaml
    run -7 ctl migrate check
    has "$output" nonsense
}

@test "the check runs as etcd's user, and sees the files as etcd does" {
    [ "$UID" = 0 ] && unshare -m true || skip "needs root, and mount namespaces"
    cluster_init 1
    mkdir -p root/data/etcd
    cp "$OLD" root/etcd
    chown nobody root/data/etcd
    printf '#!/bin/sh\nexec unshare -m chroot --userspec=nobody:nogroup root /etcd "$@" --data-dir /data/etcd\n' >jail
    chmod +x jail
    COFRE=./jail node_start 1
    wait_for 15 node_healthy 1
    run -0 ctl migrate check
    has "$output" "m1 (process"
    chown root root/data/etcd
    run -7 ctl migrate check
    has "$output" "cannot write to /data/etcd: Permission denied"
}

@test "the check does not mistake one member for another with the same client URL" {
    PROGRAM=$OLD start_cluster 2
    restart_as "$COFRE" 1
    restart_as "$OLD" 2 --advertise-client-urls "$(node_url 1)"
    wait_for 15 has_lines 2 "$(node_url 1)" ctl member list
    run -7 ctl_on 1 migrate check
    has "$output" "m2 is not responding: its client URL $(node_url 1) leads to another member"
    run -0 ctl migrate check
    has "$output" "m2: etcd 3.5.9"
}

@test "a standby is no problem, but its calls must be listed too" {
    PROGRAM=$OLD start_cluster 1
    wait_for 15 has_version 1 3.5.0
    restart_as "$COFRE" 1
    free_port >"$DIR/2.client"
    free_port >"$DIR/2.peer"
    run_member 2 --initial-cluster-state auto --initial-cluster "m2=$(peer_url 2)" --standby-of "$(peer_url 1)"
    wait_for 30 has_lines 1 ', standby, m2,' ctl member list
    run -0 ctl migrate check
    has "$output" "m2 was not checked: it is a standby"
    run -7 ctl migrate finalize --dry-run
    has "$output" "the calls to m2 are unknown"
    wait_for 15 ctl_on 2 migrate finalize --dry-run
}

# bats test_tags=safety
@test "the check finds etcd members that have diverged" {
    PROGRAM=$OLD start_cluster 2
    wait_for 15 has_version 2 3.5.0
    ctl put a 1
    ctl compaction 2
    run -0 ctl migrate check
    is "" "$(grep "could not be compared" <<<"$output")"

    # The member that gets this Txn rejects it, and the other one applies it.
    has "$(curl -s "$(node_url 1)/v3/kv/txn" \
        -d '{"success":[{"request_put":{"key":"Yg=="}},{"request_range":{"key":"Yg==","revision":99}}]}')" future
    run -7 ctl migrate check
    has "$output" "have diverged: their revisions differ"
    # The same through the other member evens out the revisions.
    has "$(curl -s "$(node_url 2)/v3/kv/txn" \
        -d '{"success":[{"request_put":{"key":"Yw=="}},{"request_range":{"key":"Yw==","revision":99}}]}')" future
    run -7 ctl migrate check
    has "$output" "have diverged: their hashes differ"
}
