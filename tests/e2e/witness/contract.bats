#!/usr/bin/env bats
# Each kind of a witness's storage keeps the contract of tests/faults/witness_contract.c.
# bats file_tags=safety
load ../helper
load ../s3

setup() {
    CONTRACT=$BUILD/faults/witness_contract
    make_here "${CONTRACT#"$ROOT"/}"
    cluster_init 1
}

teardown() {
    show_logs
    cluster_stop
}

# Without conflicts the writers would not have been concurrent.
keeps_contract() { # ARGUMENT...
    run "$CONTRACT" "$@"
    echo "$output"
    is 0 "$status"
    [[ $output =~ ,\ [1-9][0-9]*\ conflicts ]]
}

@test "a folder, with and without hard links" {
    keeps_contract "$DIR/share" 200
    keeps_contract "$DIR/smb" 100 no-links
    [[ $output != *' 0 failures' ]]
}

# With --sidecar this server breaks the contract: two writers may succeed with one ETag.
@test "an S3 server" {
    need_s3
    python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.probe", b"1")' "$DIR" ||
        skip "the file system has no extended attributes"
    S3_XATTRS=1 s3_start
    keeps_contract s3://bucket/witness 40
}

@test "an S3 server that delays and loses responses; one without conditions is noticed" {
    mock_start faulty=0.1 put_s=0.01
    keeps_contract s3://bucket/witness 20
    mock_rules ignore=If-Match
    run -1 "$CONTRACT" s3://bucket/other 50
}

@test "a key of a cofre that is killed meanwhile" {
    cluster_start
    local place
    place=$(node_url 1)/witness
    keeps_contract "$place" 100
    node_signal 1 STOP
    background contract "$CONTRACT" "$place" 1000
    node_signal 1 CONT
    node_kill 1
    node_start 1
    wait "$(<"$DIR/contract.pid")"
}
