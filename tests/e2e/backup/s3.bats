#!/usr/bin/env bats
# cofrectl backup with an S3 server, which verifies each signature.
load ../helper
load ../s3

setup() {
    need_s3
    cluster_init 1
    TO=s3://bucket/a/b
}

teardown() {
    show_logs
    cluster_stop
}

put_12_mb() {
    local i
    for i in {1..12}; do
        head -c 1000000 /dev/urandom | ctl put "/$i"
    done
}

# bats test_tags=safety
@test "saved, listed, kept, fetched and proved" {
    local i name
    cluster_start
    s3_start
    for i in 1 2 3; do
        ctl put /a $i
        ctl backup save "$TO" --keep 2
    done
    is "3 4" "$(ctl backup list "$TO" -w json | jq -r 'map(.revision) |
        join(" ")')"
    name=$(ctl backup list "$TO" -w json | jq -r '.[1].name')
    is 6 "$(find "$DIR/s3/bucket/a/b" -type f | wc -l)"
    (cd "$DIR/s3/bucket/a/b" && sha256sum -c "$name.sha256")
    ctl backup fetch "$TO" "$DIR/out"
    cmp "$DIR/out" "$DIR/s3/bucket/a/b/$name"
    mkdir "$DIR/tmp"
    export TMPDIR=$DIR/tmp
    run -0 ctl backup prove "$TO/$name"
    has "$output" "Proved $TO/$name: a node started on it"
    ctl backup save s3://bucket
    is 1 "$(ctl backup list S3://bucket/ | wc -l)"
    is "" "$(ls -A "$TMPDIR")"
}

# bats test_tags=safety
@test "a large backup is uploaded in parts, and atomically" {
    local i
    cluster_start
    s3_start
    put_12_mb
    export COFRE_S3_PART_MIB=5
    ctl backup save "$TO"
    ctl backup fetch "$TO" "$DIR/out"
    [ "$(stat -c %s "$DIR/out")" -gt 12000000 ]
    COFRE_S3_PART_MIB='' ctl backup fetch "$TO" "$DIR/again"
    cmp "$DIR/out" "$DIR/again"
    for i in 4 x 5121; do
        COFRE_S3_PART_MIB=$i run "$COFRECTL" backup list "$TO"
        [ "$status" != 0 ]
        has "$output" "a number of MiB from 5 to 5120"
    done
}

@test "a backup larger than TMPDIR is streamed" {
    cluster_start
    s3_start
    put_12_mb
    mkdir "$DIR/tmp" "$DIR/killed"
    export TMPDIR=$DIR/tmp COFRE_S3_PART_MIB=5
    # No file may exceed the size of a part.
    (ulimit -f 5120 && ! TMPDIR=$DIR/killed ctl backup save "$TO")
    run -0 bash -c "ulimit -f 5120; '$COFRECTL' --endpoints '$(node_url 1)' \
        backup save '$TO' --stream"
    has "$output" "revision 13 or later, "
    is "" "$(ls -A "$TMPDIR")"
    unset TMPDIR
    run -0 ctl backup prove "$TO"
    has "$output" "revision 13"
    # The node ends, the store ends, and invalid arguments.
    kill -9 "$(<"$DIR/1.pid")"
    run -1 ctl --command-timeout 1s backup save "$TO" --stream
    is 1 "$(ctl backup list "$TO" | wc -l)"
    run ctl backup save "$DIR/folder" --stream
    has "$output" "--stream applies only to S3"
    run ctl backup save "$TO" --stream --prove
    has "$output" "--prove needs the entire backup"
}

@test "a bucket with versioning: --keep reports what it frees" {
    mkdir "$DIR/versions"
    cluster_start
    VGW_VERSIONING_DIR=$DIR/versions s3_start
    put_setting() { # QUERY BODY
        curl -sS --fail --aws-sigv4 aws:amz:us-east-1:s3 \
            -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -X PUT -d "$2" \
            -H "x-amz-content-sha256: $(printf %s "$2" | sha256sum | cut -c 1-64)" \
            "$AWS_ENDPOINT_URL/bucket?$1="
    }
    ctl backup save "$TO" --keep 1
    run -0 ctl backup save "$TO" --keep 1
    [[ $output != *"versioning enabled"* ]]
    put_setting versioning "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    ctl put /a 1
    run -0 ctl backup save "$TO" --keep 1
    is 1 "$(grep -c "has versioning enabled" <<<"$output")"
    is 1 "$(ctl backup list "$TO" | wc -l)"
}

# bats test_tags=safety
@test "more backups than fit into a page of the list" {
    local i prefix="it's < & >"
    s3_start
    mkdir "$DIR/s3/bucket/$prefix"
    for ((i = 1; i <= 1100; i++)); do
        : >"$DIR/s3/bucket/$prefix/cofre-20260101T000000Z-$i.db"
    done
    is "1100 1100" "$("$COFRECTL" backup list "s3://bucket/$prefix" -w json |
        jq -r '"\(length) \(.[-1].revision)"')"
}

@test "prefixes with blanks, umlauts and signs" {
    local prefix
    cluster_start
    s3_start
    ctl put /a 1
    for prefix in 'zwei Wörter/täglich' 'a+b=c&d%20e' "it's (1)!*"; do
        ctl backup save "s3://bucket/$prefix/"
        is 1 "$(ctl backup list "s3://bucket/$prefix" | wc -l)"
        [ -d "$DIR/s3/bucket/$prefix" ]
        ctl backup fetch "s3://bucket/$prefix" "$DIR/out"
    done
}

@test "over TLS, with the CA in AWS_CA_BUNDLE" {
    cluster_start
    (cd "$DIR" && "$COFRECTL" cert ca && "$COFRECTL" cert node s3) >/dev/null
    S3_SCHEME=https s3_start --cert "$DIR/s3.pem" --key "$DIR/s3.key"
    run -1 ctl backup save "$TO"
    has "$output" "certificate"
    AWS_CA_BUNDLE=$DIR/ca.pem ctl backup save "$TO"
    AWS_CA_BUNDLE=$DIR/ca.pem ctl backup list "$TO" | grep -q cofre-
}

@test "credentials in ~/.aws/credentials" {
    cluster_start
    s3_start
    mkdir "$DIR/.aws"
    printf '[%s]\r\naws_access_key_id = %s\r\naws_secret_access_key = %s\r\n' \
        wrong "$AWS_ACCESS_KEY_ID" other default "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" \
        >"$DIR/.aws/credentials"
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
    HOME=$DIR ctl backup save "$TO"
    HOME=$DIR AWS_PROFILE=wrong run -1 ctl backup list "$TO"
    has "$output" SignatureDoesNotMatch
    HOME=$DIR AWS_PROFILE=none run -1 ctl backup list "$TO"
    has "$output" "$DIR/.aws/credentials: profile [none] not found"
    HOME=$DIR/none run -1 ctl backup list "$TO"
    has "$output" "or create ~/.aws/credentials"
}

# bats test_tags=access
@test "errors name the cause and contain no secret" {
    cluster_start
    s3_start
    ctl put /a 1
    run -1 ctl backup save s3://nobucket/x
    has "$output" "NoSuchBucket"
    has "$output" "create the bucket first"
    run -1 env AWS_SECRET_ACCESS_KEY=wrong/one "$COFRECTL" backup list "$TO"
    has "$output" "(check AWS_SECRET_ACCESS_KEY)"
    [[ $output != *wrong/one* ]]
    run -1 env AWS_ACCESS_KEY_ID=nobody "$COFRECTL" backup list "$TO"
    has "$output" "access key ID"
    run -1 env AWS_ACCESS_KEY_ID=$'a\nHost: b' "$COFRECTL" backup list "$TO"
    has "$output" "contains a space, a line break"
    run -1 env AWS_REGION=eu/central "$COFRECTL" backup list "$TO"
    has "$output" "which is not a valid region"
    run -1 env AWS_SECRET_ACCESS_KEY= "$COFRECTL" backup list "$TO"
    has "$output" "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
    run -1 env AWS_ENDPOINT_URL=127.0.0.1:9 "$COFRECTL" backup list "$TO"
    has "$output" "it must start with https:// or http://"
    nobody=http://127.0.0.1:$(free_port)
    run -1 env AWS_ENDPOINT_URL="$nobody" "$COFRECTL" backup list "$TO"
    has "$output" "$nobody: "
    run -1 "$COFRECTL" backup list s3:/bucket
    has "$output" "expected s3://bucket or s3://bucket/prefix"
    # A key from a file with Windows line ends has a \r at its end.
    AWS_SECRET_ACCESS_KEY="$AWS_SECRET_ACCESS_KEY"$'\r' \
        ctl backup save "$TO"
}

@test "at intervals: an unreachable store" {
    cluster_start
    s3_start
    ctl put /a 1
    kill -KILL "$(<"$DIR/s3.pid")"
    background service "$COFRECTL" --endpoints="$(endpoints)" \
        backup save "$TO" --every 1s
    wait_for 20 grep -q 'Retrying at 2' "$DIR/service.log"
    grep -q "Error: backup failed: s3://bucket: $AWS_ENDPOINT_URL: " \
        "$DIR/service.log"
    run ! grep -F "$AWS_SECRET_ACCESS_KEY" "$DIR/service.log" \
        "/proc/$(<"$DIR/service.pid")/cmdline"
    kill -TERM "$(<"$DIR/service.pid")"
    wait "$(<"$DIR/service.pid")"
}
