#!/usr/bin/env bats
# A pair with a witness under the mistakes of an operator, a disk that hangs, and slow storage.
load ../helper
load ../branches
load ../s3
load ../witness

setup() {
    SHARE=$BATS_TEST_TMPDIR/share
}

teardown() {
    show_logs
    cluster_stop
}

# Copies the data directory of a running member, as the snapshot of a virtual machine does.
snapshot_machine() { # member
    node_signal "$1" STOP
    cp -a "$DIR/$1.data" "$DIR/$1.snapshot"
    node_signal "$1" CONT
}

revert_machine() { # member
    rm -r "${DIR:?}/$1.data"
    mv "$DIR/$1.snapshot" "$DIR/$1.data"
}

# bats test_tags=safety
@test "a member whose committed entries a reverted one has overwritten keeps them aside" {
    cluster_init 2 --witness "$SHARE"
    pair_start
    wait_for 30 writes 1 before
    wait_for 30 same_contents 1 2
    snapshot_machine 1
    cp -a "$SHARE" "$SHARE.then" # as if the leader had not reported its commit index since
    ctl put owner first
    wait_for 30 same_contents 1 2
    node_stop 2
    node_kill 1
    revert_machine 1
    rm -r "$SHARE" "$DIR/1.data/member/witness"
    mv "$SHARE.then" "$SHARE"
    node_start 1
    wait_for 30 ctl_on 1 put owner second
    node_start 2
    wait_for 60 grep -q 'contains writes that the cluster does not have' "$DIR/2.log"
    wait_for 30 same_contents 1 2
    is second "$(ctl_on 2 get owner --print-value-only)"
    # The chart gives this variable to every process of a pod.
    has "$(ETCD_WITNESS=$SHARE keys_set_aside 2)" owner
    grep -q 'cannot revoke the witness without --witness' "$DIR/reader.log"
}

# bats test_tags=safety
@test "a member that is reverted to before the leader's last report does not lead" {
    local lead index
    cluster_init 2 --witness "$SHARE"
    pair_start
    snapshot_machine 1
    index=$(ctl_on 1 endpoint status -w json | jq '.[0].Status.raftIndex')
    ctl put owner first
    # A new leader reports at once.
    lead=$(leader)
    ctl move-leader "$(id_of "$(other "$lead")")"
    is_reported() {
        cat "$SHARE"/[0-9]* | jq -se "any(.commit.index > $index)"
    }
    wait_for 30 is_reported
    node_kill 1
    node_kill 2
    revert_machine 1
    node_start 1
    wait_for 30 waits_for_other 1
    node_start 2
    wait_for 30 writes 1 after
    is first "$(ctl_on 1 get owner --print-value-only)"
}

# bats test_tags=safety
@test "both members are restored from an earlier time, and the witness is replaced" {
    local lead newest
    cluster_init 2 --witness "$SHARE"
    pair_start
    node_kill 1
    node_kill 2
    newest=$(find "$SHARE" -name '[0-9]*' -printf '%f\n' | sort -n | tail -n 1)
    jq -c '.commit.term += 1000000' "$SHARE/$newest" >"$SHARE/$((newest + 1))"
    cluster_start
    wait_for 60 is_not_using_witness
    lead=$(leader)
    node_kill "$lead"
    wait_for 30 writes "$(other "$lead")" a
}

# bats test_tags=safety
@test "a host that is switched to a copy of the storage is noticed, and the witness removed" {
    cluster_init 2 --witness "$SHARE"
    pair_start
    node_stop 2
    cp -a "$SHARE" "$SHARE.copy"
    node_start 2 --witness "$SHARE.copy"
    wait_for 60 grep -q 'uses a copy of the storage' "$DIR/1.log" "$DIR/2.log"
    wait_for 30 grep -q 'switched to witness 0' "$DIR/2.log"
    wait_for 30 health_has "the witness is not available"
    node_stop 2
    node_start 2
    wait_for 90 is_not_using_witness
}

# bats test_tags=safety
@test "a recovery revokes the witness, so that the other host does not lead" {
    cluster_init 2 --witness "$SHARE"
    pair_start
    node_kill 1
    node_kill 2
    node_start 1 --force-new-cluster
    wait_for 30 writes 1 a
    wait_for 30 grep -q 'revoked the witness' "$DIR/1.log"
    node_kill 1
    node_start 2
    wait_for 30 grep -q 'did not obtain a vote from the witness.*it was revoked by a forced recovery' "$DIR/2.log"
    run ! writes 2 b
}

# bats test_tags=safety
@test "a recovery revokes a witness whose state was lost, and logs a warning" {
    cluster_init 2 --witness "$SHARE"
    pair_start
    node_kill 1
    node_kill 2
    rm -r "${SHARE:?}"/*
    node_start 1 --force-new-cluster
    wait_for 30 grep -q 'had no witness state' "$DIR/1.log"
    node_kill 1
    node_start 2
    wait_for 30 grep -q 'did not obtain a vote from the witness.*it was revoked by a forced recovery' "$DIR/2.log"
}

# bats test_tags=safety
@test "writes go on while the follower's disk hangs; a removal that times out has no effect" {
    local lead slow
    cluster_init 2 --witness "$SHARE"
    use_slow_disks
    pair_start
    lead=$(leader)
    slow=$(other "$lead")
    local id
    id=$(id_of "$lead")
    echo 600000 >"$DIR/$slow.delay"
    wait_for 30 writes "$lead" a
    # The leader holds this change, because the only other voter has failed.
    wait_for 30 is_removal_held "$slow" "$id"
    rm "$DIR/$slow.delay"
    wait_for 60 is_not_using_witness
    wait_for 30 writes "$slow" b
    has_lines 2 started ctl member list
}

@test "heavy writers do not wait for a follower that the witness has replaced" {
    local lead slow
    cluster_init 2 --witness "$SHARE"
    use_slow_disks
    sed -i "1a ulimit -d 1048576" "$DIR/cofre"
    pair_start
    lead=$(leader)
    slow=$(other "$lead")
    echo 600000 >"$DIR/$slow.delay"
    wait_for 30 writes "$lead" a
    head -c 1000000 /dev/urandom >"$DIR/value"
    # The follower reports a lag once its log is 32 MiB behind.
    for _ in {1..70}; do
        wait_for 30 curl -sf -T "$DIR/value" "$(node_url "$lead")/kv/large"
    done
    rm "$DIR/$slow.delay"
    wait_for 60 same_contents "$lead" "$slow"
}

is_removal_held() { # member id
    has "$(ctl_on "$1" member remove "$2" --command-timeout=30s 2>&1)" 'timed out'
}

@test "the leader fails while each write of the storage takes longer than an election timeout" {
    local lead
    cluster_init 2 --witness s3://bucket/cofre/witness
    mock_start
    pair_start
    mock_rules put_s=3
    lead=$(leader)
    node_kill "$lead"
    wait_for 60 writes "$(other "$lead")" a
}

# bats test_tags=safety
@test "a pair that is installed anew gets a witness of its own" {
    local lead
    cluster_init 2 --witness "$SHARE"
    pair_start
    lead=$(leader)
    node_kill "$(other "$lead")"
    wait_for 30 writes "$lead" a
    node_kill "$lead"
    rm -r "$DIR"/[12].data
    pair_start
    [ "$(cat "$SHARE"/[0-9]* | jq -r .witness | sort -u | wc -l)" -gt 1 ]
    node_kill "$lead"
    wait_for 30 writes "$(other "$lead")" b
}

# bats test_tags=safety
@test "a pair whose witness another cluster has taken says so, and leaves it alone" {
    local first=$BATS_TEST_TMPDIR/first
    cluster_init 2 --witness "$SHARE"
    pair_start
    node_stop 1
    node_stop 2
    mkdir "$first"
    mv "$DIR"/[12].data "$first"
    pair_start
    node_stop 1
    node_stop 2
    rm -r "$DIR"/[12].data
    mv "$first"/* "$DIR"
    cp -a "$SHARE" "$SHARE.taken"
    cluster_start
    wait_for 60 health_has "has stored its witness there"
    sleep 3
    diff -r "$SHARE" "$SHARE.taken"
    rm "$SHARE"/*
    wait_for 90 is_not_using_witness
}

# bats test_tags=safety
@test "a leader without the flag steps down when it needs the witness" {
    cluster_init 2 --witness "$SHARE"
    pair_start
    node_stop 1
    node_start 1 --witness ''
    wait_for 30 node_healthy 1
    wait_for 30 ctl move-leader "$(id_of 1)"
    node_kill 2
    wait_for 30 grep -q 'did not obtain a record from the witness' "$DIR/1.log"
    wait_for 30 grep -q 'stepped down to follower' "$DIR/1.log"
}

# bats test_tags=safety
@test "a follower that returns at once without its data is replaced" {
    local lead follower
    cluster_init 2 --witness "$SHARE" --initial-cluster-state auto --election-timeout 3000
    pair_start
    wait_for 30 writes 1 before
    lead=$(leader) follower=$(other "$(leader)")
    node_kill "$follower"
    rm -r "$DIR/$follower.data"
    node_start "$follower"
    wait_for 60 writes "$follower" after
    writes "$lead" after
}

@test "the election that ends the use of the witness does not restart leases" {
    local lead follower lease before
    cluster_init 2 --witness "$SHARE"
    pair_start
    lead=$(leader) follower=$(other "$lead")
    lease=$(ctl lease grant 600 | cut -d' ' -f2)
    left_s() { ctl_on "$lead" lease timetolive "$lease" -w json | jq .ttl; }
    has_aged() { before=$(left_s) && [ "$before" -lt 590 ]; }
    node_kill "$follower"
    wait_for 30 writes "$lead" alone
    wait_for 30 has_aged
    node_start "$follower"
    wait_for 60 is_not_using_witness
    [ "$(left_s)" -le "$before" ]
}
