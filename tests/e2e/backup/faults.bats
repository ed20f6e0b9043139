#!/usr/bin/env bats
# cofrectl backup with an S3 store that fails as real stores do (s3_mock.py).
load ../helper
load ../s3

setup() {
    cluster_init 1
    cluster_start
    TO=s3://bucket/cofre
}

teardown() {
    tail -n 40 "$DIR/requests" || true
    show_logs
    cluster_stop
}

put_mb() { # COUNT
    local i
    for ((i = 1; i <= $1; i++)); do
        head -c 1000000 /dev/urandom | ctl put "/$i" >/dev/null
    done
}

# Number of requests in the mock's list that match.
requests() { # PATTERN
    grep -cE "$1" "$DIR/requests" || true
}

requests_are() { # COUNT PATTERN
    [ "$(requests "$2")" -ge "$1" ]
}

is_same_backup() { # FILE
    cmp "$1" "$(find "$DIR/objects" -name '*.db')"
}

# bats test_tags=safety
@test "every kind of failure, in uploads and downloads" {
    put_mb 30
    mock_start faulty=0.2
    export COFRE_S3_PART_MIB=5
    ctl backup save "$TO"
    ctl backup save "$TO" --stream --keep 1
    ctl backup fetch "$TO" "$DIR/out"
    is_same_backup "$DIR/out"
    is "" "$(find "$DIR/uploads" -type f)"
    [ "$(requests ' (0 [a-z]+|400|500|503)$')" -gt 5 ]
}

@test "a part whose connection is reset is sent again, and only this part" {
    put_mb 12
    mock_start
    export COFRE_S3_PART_MIB=5
    mock_rules reset=0.3
    ctl backup save "$TO"
    is 1 "$(requests 'POST .*uploads=.* 200')"
    is 3 "$(requests 'PUT .*partNumber=.* 200')"
}

@test "an upload that is created without a response is aborted" {
    put_mb 6
    mock_start begin=lost
    export COFRE_S3_PART_MIB=5
    ctl backup save "$TO"
    ctl put a 1
    ctl backup save "$TO" --stream
    is 2 "$(requests '^POST .*uploads= .* lost$')"
    is "" "$(find "$DIR/uploads" -type f)"
}

# bats test_tags=safety
@test "an upload that is completed without a response counts" {
    put_mb 12
    mock_start
    export COFRE_S3_PART_MIB=5
    mock_rules end=lost
    ctl backup save "$TO"
    rm "$DIR/rules"
    ctl backup fetch "$TO" "$DIR/out"
    is_same_backup "$DIR/out"
}

@test "an interrupted download continues where it was" {
    local size
    put_mb 12
    mock_start
    ctl backup save "$TO"
    mock_rules cut=1
    ctl backup fetch "$TO" "$DIR/out"
    is_same_backup "$DIR/out"
    [ "$(requests 'GET .*[.]db 0 206')" -gt 0 ]
    size=$(stat -c %s "$DIR/out")
    [ "$size" -gt 12000000 ]
}

# follow: runs backup save --follow in the background.
follow() { # FLAG...
    background service "$COFRECTL" --endpoints="$(endpoints)" \
        --command-timeout=2s backup save "$TO" --every 1h --follow "$@"
    wait_for 30 grep "Backing up changes after revision" "$DIR/service.log"
}

newest_revision() {
    ctl endpoint status -w json | jq '.[0].Status.header.revision'
}

# Whether the repository has the state of this revision.
reaches() { # revision
    ctl backup fetch "$TO" "$DIR/reached.db" --at "$1"
}

@test "a key that may not delete: each change is sent once" {
    local bytes
    mock_start delete=no
    follow
    put_mb 12
    wait_for 30 reaches "$(newest_revision)"
    ctl put a 1
    wait_for 30 reaches "$(newest_revision)"
    bytes=$(awk '/^PUT .*changes-/ { sum += $3 } END { print sum }' "$DIR/requests")
    [ "$bytes" -lt 15000000 ]
    run ! grep "continuous backup is interrupted" "$DIR/service.log"
    is 1 "$(grep -c "the credentials do not allow deleting objects" "$DIR/service.log")"
}

# Number of files of changes that the follower has joined.
is_joined() { # COUNT
    [ "$(requests '^DELETE .*changes-.* 204')" -ge "$1" ]
}

# fetch FILE FLAG...: begins a download, which the mock holds at WHAT.
fetch_held() { # WHAT FILE FLAG...
    touch "$DIR/hold.$1"
    background fetch "$COFRECTL" backup fetch "$TO" "${@:2}"
    wait_for 10 test -e "$DIR/held.$1"
}

# bats test_tags=safety
@test "a past state, while files of changes are joined" {
    local i revision
    mock_start
    follow
    ctl put a 1
    revision=$(newest_revision)
    wait_for 30 reaches "$revision"
    fetch_held db "$DIR/then.db" --at "$revision"
    # Two megabytes are joined at once.
    for i in 1 2 3; do
        put_mb 1
        wait_for 20 requests_are "$i" '^PUT .*changes-.* 100[0-9]{4} 200'
    done
    wait_for 20 is_joined 3
    rm "$DIR/hold.db"
    wait "$(<"$DIR/fetch.pid")"
    has "$("$COFRECTL" snapshot status "$DIR/then.db")" ", $revision, 1, "
}

# bats test_tags=safety
@test "a follower continues although another one has just replaced the newest changes" {
    local old start
    mock_start
    follow
    ctl put a 1
    wait_for 30 reaches "$(newest_revision)"
    kill -KILL "$(<"$DIR/service.pid")"
    : >"$DIR/service.log"
    touch "$DIR/hold.list"
    background service "$COFRECTL" --endpoints="$(endpoints)" backup save "$TO" --every 1h --follow
    wait_for 10 test -e "$DIR/held.list"
    # The new file has another second in its name.
    old=$(find "$DIR/objects" -name 'changes-*Z-[12]-2-*.gz')
    start=${old%Z-*}
    mv "$old" "${start:0:-1}$(((${start: -1} + 1) % 10))${old#"$start"}"
    rm "$DIR/hold.list"
    wait_for 30 grep "Backing up changes after revision 2" "$DIR/service.log"
    run ! grep "A full backup is needed" "$DIR/service.log"
}

# bats test_tags=safety
@test "the newest backup is removed after it was listed" {
    local old
    mock_start
    ctl backup save "$TO"
    old=$(find "$DIR/objects" -name '*.db')
    ctl put a 1
    ctl backup save "$DIR/later"
    fetch_held list "$DIR/newest.db"
    cp "$DIR"/later/* "${old%/*}"
    rm "$old" "$old.sha256" "$DIR/hold.list"
    wait "$(<"$DIR/fetch.pid")"
    is_same_backup "$DIR/newest.db"
}

# Number of files in the mock's unfinished uploads.
upload_files() {
    find "$DIR/uploads" -type f | wc -l
}

has_parts() { # COUNT
    [ "$(upload_files)" -ge "$1" ]
}

# Begins to store a backup whose parts take long.
save_slowly() {
    mock_rules put_s=1
    background save env --default-signal=INT "$COFRECTL" --endpoints="$(endpoints)" \
        backup save "$TO"
    wait_for 20 has_parts 2
}

@test "a signal aborts the upload" {
    local signal status
    put_mb 30
    mock_start
    export COFRE_S3_PART_MIB=5
    for signal in INT TERM; do
        save_slowly
        kill "-$signal" "$(<"$DIR/save.pid")"
        status=0
        wait "$(<"$DIR/save.pid")" || status=$?
        [ "$status" -gt 128 ]
        is 0 "$(upload_files)"
    done
    # The next command removes the checksums.
    mock_rules
    ctl backup save "$TO"
    is 3 "$(find "$DIR/objects" -type f | wc -l)"
}

@test "the next command removes what a crash has left" {
    put_mb 30
    mock_start
    export COFRE_S3_PART_MIB=5
    save_slowly
    kill -KILL "$(<"$DIR/save.pid")"
    wait "$(<"$DIR/save.pid")" || true
    has_parts 2
    mock_rules
    ctl backup save "$TO"
    is 0 "$(upload_files)"
    is 3 "$(find "$DIR/objects" -type f | wc -l)"
    is "" "$(find "${TMPDIR:-/tmp}" -maxdepth 1 -name '.cofre-storing-*' -newer "$DIR/initial")"
    # Another host has crashed two days ago.
    mkdir "$DIR/uploads/old"
    echo "$DIR/objects/bucket/cofre/cofre-20260101T000000Z-1.db" >"$DIR/uploads/old/key"
    touch "$DIR/objects/bucket/cofre/cofre-20260101T000000Z-1.db.sha256"
    touch -d "2 days ago" "$DIR/uploads/old/key" "$DIR/objects/bucket/cofre/"*-1.db.sha256
    ctl backup save "$TO" --keep 1
    is 0 "$(upload_files)"
    is 3 "$(find "$DIR/objects" -type f | wc -l)"
}

# bats test_tags=safety
@test "a failed upload leaves nothing" {
    put_mb 12
    mock_start parts=2
    export COFRE_S3_PART_MIB=5
    run -1 ctl backup save "$TO"
    has "$output" "Part number must be an integer"
    is 0 "$(upload_files)"
    is 0 "$(find "$DIR/objects" -type f | wc -l)"
}

@test "a store that accepts the bucket only in the host name" {
    mock_start style=host
    export AWS_ENDPOINT_URL=${AWS_ENDPOINT_URL/127.0.0.1/localhost}
    ctl backup save "$TO"
    ctl backup fetch "$TO" "$DIR/out"
    is_same_backup "$DIR/out"
    AWS_ENDPOINT_URL=${AWS_ENDPOINT_URL/localhost/127.0.0.1} run -1 ctl backup list "$TO"
    has "$output" "SecondLevelDomainForbidden"
    has "$output" "set COFRE_S3_STYLE=host"
}

@test "a web identity whose token is rotated, and a store whose clock is an hour ahead" {
    mock_start
    mock_web_identity
    mock_rules token=identity clock_s=3600
    follow
    echo second >"$DIR/identity.new"
    mv "$DIR/identity.new" "$DIR/identity"
    ctl put a 1
    wait_for 30 reaches 2
    requests_are 1 '^PUT .*changes-.* 400'
    AWS_ROLE_ARN=arn:other run -1 ctl backup list "$TO"
    has "$output" "cannot get credentials for the role arn:other: the server returned 403 AccessDenied"
    AWS_WEB_IDENTITY_TOKEN_FILE=$DIR/none run -1 ctl backup list "$TO"
    has "$output" "$DIR/none: No such file"
}

# bats test_tags=safety
@test "a store with only version 1 of the listing is read to its end, or the command fails" {
    local i rule
    mock_start
    mkdir -p "$DIR/objects/bucket/v1"
    for ((i = 100; i < 220; i++)); do : >"$DIR/objects/bucket/v1/cofre-20260101T000000Z-$i.db"; done
    for rule in v1 v1-bare; do
        mock_rules "listing=$rule"
        is "120 219" "$("$COFRECTL" backup list s3://bucket/v1 -w json | jq -r '"\(length) \(.[-1].revision)"')"
    done
    mock_rules listing=stuck
    run -1 "$COFRECTL" backup list s3://bucket/v1
    has "$output" "truncated the list of backups"
}

@test "a locked backup does not keep the other expired ones" {
    local i
    mock_start locked=Z-2-
    for i in 2 3 4 5; do
        ctl put a "$i"
        ctl backup save s3://bucket/locked
    done
    ctl put a 6
    run ctl backup save s3://bucket/locked --keep 1
    has "$output" RetentionPolicyNotMet
    is "2 6" "$(ctl backup list s3://bucket/locked -w json | jq -r 'map(.revision) | join(" ")')"
}

# Fails unless a new change is uploaded.
saves_changes() {
    local before
    before=$(requests '^PUT .*changes-.* 200')
    ctl put a "$before"
    wait_for 20 requests_are $((before + 1)) '^PUT .*changes-.* 200'
}

@test "changes are saved while deletions and listings hang" {
    local i
    mock_start
    follow --keep 1
    touch "$DIR/hold.delete"
    for i in 1 2 3; do
        put_mb 1
        wait_for 20 requests_are "$i" '^PUT .*changes-.* 100[0-9]{4} 200'
    done
    wait_for 20 test -e "$DIR/held.delete"
    saves_changes
    # A new user causes a full backup, and its pruning hangs too.
    ctl user add --no-password u
    wait_for 20 requests_are 2 '^PUT .*\.db [0-9]+ 200'
    saves_changes
    touch "$DIR/hold.list"
    rm "$DIR/hold.delete"
    wait_for 30 test -e "$DIR/held.list"
    saves_changes
    rm "$DIR/hold.list"
    wait_for 20 is_joined 3
    wait_for 30 reaches "$(newest_revision)"
}

has_status() { # URL STATUS
    is "$2" "$(curl -s -o /dev/null -w '%{http_code}' "$1")"
}

@test "a job whose store hangs is unhealthy before its retries end" {
    local port
    port=$(free_port)
    mock_start
    follow --metrics-port "$port"
    wait_for 30 has_status "http://127.0.0.1:$port/health" 200
    mock_rules put_s=3600
    ctl put a 1
    wait_for 90 has_status "http://127.0.0.1:$port/health" 503
    has "$(curl -s "http://127.0.0.1:$port/health")" "is not responding"
}

@test "EKS Pod Identity with a rotated token, the store's region, and server-side encryption" {
    put_mb 6
    mock_start
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
    export HOME=$DIR COFRE_S3_PART_MIB=5 AWS_CONTAINER_CREDENTIALS_FULL_URI=$AWS_ENDPOINT_URL/agent \
        AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=$DIR/identity
    echo first >"$DIR/identity"
    mock_rules agent=identity region=eu-central-1 sse=aws:kms
    run -1 ctl backup save "$TO"
    has "$output" "set COFRE_S3_SSE"
    export COFRE_S3_SSE=aws:kms COFRE_S3_KMS_KEY=alias/backups
    follow
    requests_are 1 'partNumber=2.* 200'
    echo second >"$DIR/identity.new"
    mv "$DIR/identity.new" "$DIR/identity"
    saves_changes
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE='' AWS_CONTAINER_AUTHORIZATION_TOKEN=first run -1 ctl backup list "$TO"
    has "$output" "Service account token cannot be parsed"
}

@test "a backup that is needed interrupts pruning; other objects may have any name" {
    local i
    mock_start delete_s=0.2
    mkdir -p "$DIR/objects/bucket/cofre"
    touch "$DIR/objects/bucket/cofre/notes"$'\e'.txt
    for i in {100..499}; do
        echo old >"$DIR/objects/bucket/cofre/cofre-20200101T000000Z-$i.db"
    done
    follow --keep 1
    wait_for 20 requests_are 1 '^DELETE .*\.db '
    ctl user add --no-password u
    wait_for 60 requests_are 2 '^PUT .*\.db [0-9]+ 200'
    [ "$(requests '^DELETE .*\.db ')" -lt 400 ]
}
