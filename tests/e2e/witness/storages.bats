#!/usr/bin/env bats
# Two members and a witness: writes continue when one of them fails.
load ../helper
load ../s3
load ../witness

teardown() {
    show_logs
    cluster_stop
}

both_fail_in_turn() {
    local first second
    first=$(leader)
    second=$(other "$first")
    wait_for 30 writes "$first" a
    node_kill "$second"
    wait_for 30 writes "$first" b
    node_start "$second"
    wait_for 30 same_contents "$first" "$second"
    # The leader begins a new term without the witness. Then it may fail, too.
    wait_for 30 is_complete "$first" "$second"
    node_kill "$first"
    wait_for 30 writes "$second" c
    [ "$(ctl_on "$second" get '' --prefix --keys-only | grep -c .)" = 3 ]
}

# With another storage only the requests differ, and a failure of the leader needs all of them.
leader_fails() {
    local first
    first=$(leader)
    wait_for 30 writes "$first" a
    node_kill "$first"
    wait_for 60 writes "$(other "$first")" b
}

term_of() { # member
    ctl_on "$1" endpoint status -w json | jq '.[0].Status.raftTerm'
}

# Both members are in a term that began after the last record of the witness.
is_complete() { # leader follower
    local counted
    counted=$(grep -o 'is committing with the witness at term [0-9]*' "$DIR/$1.log" | tail -n1)
    [ "$(term_of "$1")" -gt "${counted##* }" ] && [ "$(term_of "$2")" -gt "${counted##* }" ]
}

# bats test_tags=safety
@test "a folder: each member may fail, and an outdated one waits for the other" {
    cluster_init 2 --witness "$BATS_TEST_TMPDIR/share"
    pair_start
    both_fail_in_turn
    local up down
    up=$(leader)
    down=$(other "$up")
    # The member that was down when the last keys were written must not lead.
    node_kill "$up"
    node_start "$down"
    wait_for 30 waits_for_other "$down"
    ctl_on "$down" endpoint status -w json |
        grep -E "wait for m$up, which has had newer data since 20[0-9T:-]+Z or earlier \(at least [1-9]"
    curl -s "$(node_url "$down")/v3/findings/list" -d '{}' | jq -e --arg up "m$up" \
        '.findings[0].newer | .members == $up and .since_s != null and .entries != null'
    run ! writes "$down" d
    node_start "$up"
    wait_for 30 writes "$down" d
    [ "$(ctl_on "$down" get c --print-value-only)" = value ]
}

# bats test_tags=safety
@test "an older copy of the witness is refused, also after a restart, and then replaced" {
    local share=$BATS_TEST_TMPDIR/share up down
    cluster_init 2 --witness "$share"
    pair_start
    up=$(leader)
    down=$(other "$up")
    cp -a "$share" "$share.copy"
    node_kill "$down"
    wait_for 30 writes "$up" a
    node_kill "$up"
    node_start "$down"
    wait_for 30 grep -q record "$DIR/$down.data/member/witness"
    node_kill "$down"
    rm -r "$share"
    mv "$share.copy" "$share"
    node_start "$down"
    wait_for 30 grep -q 'did not obtain a vote from the witness.*its state is missing' "$DIR/$down.log"
    grep -q 'restored from an older copy' "$DIR/$down.log"
    run ! writes "$down" b
    node_start "$up"
    wait_for 90 has_witness "$up"
    wait_for 90 has_witness "$down"
    is value "$(ctl_on "$down" get a --print-value-only)"
}

# bats test_tags=safety
@test "a share that is not mounted is reported, and an earlier cluster's state is replaced" {
    local nas=$BATS_TEST_TMPDIR/nas
    cluster_init 2 --witness "$nas/share"
    cluster_start
    wait_for 30 health_has ": $nas/share: cannot be created"
    ctl endpoint health --cluster
    curl -s "$(node_url 1)/metrics" | grep -x 'cofre_witness_available 0'
    wait_for 30 writes 1 a
    mkdir -p "$nas.new/share"
    echo '{"format":1,"witness":"abc","term":1000}' >"$nas.new/share/1"
    mv "$nas.new" "$nas"
    wait_for 90 has_witness 1
    wait_for 90 has_witness 2
    wait_for 30 is_not_using_witness
}

# bats test_tags=safety
@test "a member with another storage than the leader's reports it" {
    cluster_init 2
    node_start 1 --witness "$BATS_TEST_TMPDIR/one"
    node_start 2 --witness "$BATS_TEST_TMPDIR/two"
    wait_for 30 health_has "its state is missing"
}

@test "four members survive the failure of two, and the log of a pair recommends a witness" {
    cluster_init 4 --witness "$BATS_TEST_TMPDIR/share"
    pair_start
    local first
    first=$(leader)
    wait_for 30 writes "$first" a
    node_kill "$first"
    node_kill $((first % 4 + 1))
    wait_for 60 writes $(((first + 1) % 4 + 1)) b
    cluster_stop
    cluster_init 2
    cluster_start
    wait_for 30 grep -q '"finding":"no_witness"' "$DIR/1.log" "$DIR/2.log"
}

# bats test_tags=safety
@test "an object in S3" {
    need_s3
    cluster_init 2 --witness s3://bucket/cofre/witness
    s3_start
    mv "$DIR/s3/bucket" "$DIR/bucket"
    cluster_start
    wait_for 30 health_has NoSuchBucket
    mv "$DIR/bucket" "$DIR/s3/bucket"
    wait_for 90 has_witness 1
    wait_for 90 has_witness 2
    leader_fails
}

@test "an S3 server with failures" {
    cluster_init 2 --witness s3://bucket/cofre/witness
    mock_start faulty=0.2
    pair_start
    leader_fails
}

@test "Ceph's ETags, no permission to list, conflicts, a web identity and another clock" {
    cluster_init 2 --witness s3://bucket/cofre/witness
    mock_start
    mock_web_identity
    mock_rules etags=bare list=no token=identity clock_s=3600
    pair_start
    mock_rules etags=bare list=no token=identity clock_s=3600 conflicts=2
    leader_fails
    grep -q '^PUT .* 409$' "$DIR/requests"
}

# bats test_tags=safety
@test "an S3 server that ignores the conditions of writes is refused" {
    cluster_init 2 --witness s3://bucket/cofre/witness
    mock_start ignore=If-None-Match
    cluster_start
    wait_for 30 health_has 'ignores the header If-None-Match'
    mock_rules ignore=If-Match
    wait_for 90 health_has 'ignores the header If-Match'
    run ! has_witness 1
}

@test "an S3 server that rejects each write is reported with its error and a remedy" {
    cluster_init 2 --witness s3://bucket/cofre/witness
    mock_start put=409:XMinioObjectExistsAsDirectory
    cluster_start
    wait_for 60 health_has '409 XMinioObjectExistsAsDirectory'
    health_has 'check the s3:// URL'
}

@test "a member verifies the storage again when it starts" {
    cluster_init 2 --witness s3://bucket/cofre/witness
    mock_start
    pair_start
    mock_rules ignore=If-Match
    node_kill 1
    node_start 1
    wait_for 30 grep -q 'witness is \(unavailable\|not available\).*ignores the header If-Match' "$DIR/1.log"
    run ! has_witness 1
    mock_rules
    wait_for 90 has_witness 1
}

@test "an etcd in the pair: its name is in the log, and there is no witness" {
    local etcd
    etcd=$("$ROOT/tests/lib/peers.sh" etcd)
    [ -n "$etcd" ] || skip "no etcd here"
    cluster_init 2
    COFRE=$etcd node_start 2
    node_start 1 --witness "$BATS_TEST_TMPDIR/share"
    wait_for 30 node_healthy 1
    wait_for 30 ctl move-leader "$(id_of 1)"
    wait_for 30 grep -q 'm2 does not support a witness: it runs etcd' "$DIR/1.log"
    wait_for 30 health_has "it runs etcd"
    run ! has_witness 1
}

@test "a key of another cofre with users" {
    cluster_init 2
    local port peer ctl
    port=$(free_port)
    peer=http://127.0.0.1:$(free_port)
    ctl=("$COFRECTL" --endpoints "127.0.0.1:$port")
    background elsewhere "$COFRE" --name elsewhere --data-dir "$DIR/elsewhere" \
        --listen-client-urls "http://127.0.0.1:$port" \
        --advertise-client-urls "http://127.0.0.1:$port" --listen-peer-urls "$peer" \
        --initial-advertise-peer-urls "$peer" --initial-cluster "elsewhere=$peer"
    wait_for 15 "${ctl[@]}" user add root:secret
    "${ctl[@]}" user grant-role root root
    "${ctl[@]}" auth enable
    local place=http://root:secret@127.0.0.1:$port/pair/witness
    node_start 1 --witness "$place"
    ETCD_WITNESS=$place node_start 2
    wait_for 60 has_witness 1
    wait_for 60 has_witness 2
    leader_fails
    run ! grep secret "$DIR/1.log" "$DIR/2.log"
    "${ctl[@]}" --user root:secret get pair/witness --print-value-only | jq -e .record
}

# bats test_tags=safety
@test "a key of the pair itself does not count as a witness" {
    local i
    cluster_init 2
    for i in 1 2; do node_start "$i" --witness "$(node_url 1)/witness"; done
    wait_for 60 health_has "it is stored in this cluster"
    health_has "survives no failure"
}
