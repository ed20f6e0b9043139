#!/usr/bin/env bats
# cofrectl backup with a folder: save, list, fetch, prove, and saving at intervals.
load ../helper

setup() {
    cluster_init 1
    TO=$DIR/backups
}

teardown() {
    show_logs
    cluster_stop
    [ ! -s "$DIR/full" ] || umount "$(<"$DIR/full")"
}

backups() {
    find "$TO" -name '*.db' | LC_ALL=C sort
}

is_count() { # number
    [ "$(backups | wc -l)" = "$1" ]
}

is_at_least() { # number
    [ "$(backups | wc -l)" -ge "$1" ]
}

# service ARG...: backup save in the background, until the test ends.
service() {
    background service "$COFRECTL" --endpoints="$(endpoints)" \
        --command-timeout=1s backup save "$TO" "$@"
}

end_service() {
    kill -TERM "$(<"$DIR/service.pid")"
    wait "$(<"$DIR/service.pid")"
}

# bats test_tags=safety
@test "backups are saved, listed, fetched and verified" {
    local name line
    cluster_start
    ctl put /a 1
    ctl put /b 2
    ctl del /b
    ctl put /lease "$(ctl lease grant 1 | awk '{ print $2 }')"
    line=$(ctl backup save "$TO")
    has "$line" "Saved $TO/cofre-"
    has "$line" ": revision 5, 2 keys, "
    name=$(basename "$(backups)")
    [[ $name =~ ^cofre-[0-9]{8}T[0-9]{6}Z-5-1n[0-9a-f]{6}(-[icu][0-9a-f]+)+\.db$ ]]
    is 600 "$(stat -c %a "$TO/$name")"
    (cd "$TO" && sha256sum -c "$name.sha256")
    is 3 "$(find "$TO" -type f | wc -l)"

    has "$(ctl backup list "$TO/")" "$name, "
    has "$(ctl backup list "$TO" -w table)" " 5 │ "
    is "$name" "$(ctl backup list "$TO" -w json | jq -r '.[].name')"
    is "$(stat -c %s "$TO/$name")" \
        "$(ctl backup list "$TO" -w json | jq '.[].size')"

    ctl backup fetch "$TO" "$DIR/newest.db"
    ctl backup fetch "$TO/$name" "$DIR"
    cmp "$DIR/newest.db" "$TO/$name"
    cmp "$DIR/$name" "$TO/$name"

    mkdir "$DIR/tmp"
    for line in "$TO" "$TO/$name" "$DIR/newest.db"; do
        run -0 env TMPDIR="$DIR/tmp" "$COFRECTL" backup prove "$line"
        has "$output" "its revision 5, its 2 keys and its hash $(printf %x \
            "$("$COFRECTL" snapshot hashkv "$TO/$name" | cut -d, -f1)")"
    done
    is "" "$(ls -A "$DIR/tmp")"
}

# bats test_tags=access
@test "a cluster with authentication: the hash needs no password, the keys do" {
    cluster_start
    ctl put /a 1
    ctl user add root:r00t
    ctl auth enable
    run -1 ctl backup save "$TO"
    has "$output" "backup failed: 127.0.0.1:"
    is_count 0
    export ETCDCTL_USER=root:r00t
    ctl backup save "$TO" --prove
    run -0 ctl backup prove "$TO"
    has "$output" "its 1 keys and its hash"
    unset ETCDCTL_USER
    run -0 ctl backup prove "$TO"
    has "$output" "(with --user root it also counts the keys)"
}

# bats test_tags=safety
@test "old backups are deleted after the new one is complete" {
    local i
    cluster_start
    mkdir "$TO"
    touch "$TO/cofre-20200101T000000Z-1.db" "$TO/cofre-mine.db" "$TO/notes"
    for i in 1 2 3; do
        ctl put /a $i
        ctl backup save "$TO" --keep 2
    done
    is 2 "$(ctl backup list "$TO" | wc -l)"
    is "3
4" "$(ctl backup list "$TO" -w json | jq '.[].revision')"
    [ -e "$TO/cofre-mine.db" ]
    [ -e "$TO/notes" ]
    # When no new backup is made, no old one is removed.
    node_kill 1
    run -1 ctl --command-timeout=1s backup save "$TO" --keep 1
    is 2 "$(ctl backup list "$TO" | wc -l)"
    is 8 "$(find "$TO" -type f | wc -l)"
}

# Renames the only backup as if the clock had been ahead.
make_clock_ahead() { # HOURS
    local old new
    old=$(basename "$(backups)")
    new=cofre-$(date -u -d "$1 hours" +%Y%m%dT%H%M%SZ)-${old#*Z-}
    mv "$TO/$old" "$TO/$new"
    mv "$TO/$old.sha256" "$TO/$new.sha256"
    # The same clock has dated the file.
    touch -d "$1 hours" "$TO/$new"
}

# bats test_tags=safety
@test "a backup of a clock that was ahead is older than the next one" {
    cluster_start
    ctl put /a 1
    ctl backup save "$TO"
    make_clock_ahead 1
    ctl put /a 2
    ctl backup save "$TO"
    is "2 3" "$(ctl backup list "$TO" -w json | jq -r 'map(.revision) | join(" ")')"
    ctl backup fetch "$TO" "$DIR/out"
    has "$("$COFRECTL" snapshot status "$DIR/out")" ", 3, 1, "
    run -0 ctl backup prove "$TO"
    has "$output" "its revision 3"
    ctl put /a 3
    ctl backup save "$TO" --keep 1
    is 4 "$(ctl backup list "$TO" -w json | jq '.[].revision')"
}

@test "at intervals: an unreachable cluster, a restart, SIGTERM" {
    local port
    port=$(free_port)
    cluster_start
    ctl put /a 1
    service --every 1s --keep 3 --metrics-port "$port"
    wait_for 20 is_at_least 2
    node_kill 1
    wait_for 20 grep -q 'Error: backup failed: 127.0.0.1' "$DIR/service.log"
    grep -q 'Retrying at 2' "$DIR/service.log"
    node_start 1
    ctl --command-timeout=20s put /a 2
    wait_for 20 grep -q 'revision 3' "$DIR/service.log"
    curl -s "http://127.0.0.1:$port/metrics" >"$DIR/metrics"
    grep -q '^cofre_backup_interval_seconds 1$' "$DIR/metrics"
    grep -q '^cofre_backup_newest_revision 3$' "$DIR/metrics"
    grep -q '^cofre_backup_failures_total [1-9]' "$DIR/metrics"
    end_service
    [ "$(backups | wc -l)" -le 4 ]
    is "" "$(find "$TO" -name '.*' -type f)"

    # A restarted service saves nothing before the next backup is due.
    : >"$DIR/service.log"
    local before
    before=$(backups)
    service --every 1h
    wait_for 20 grep -q 'recent enough; next backup at 2' "$DIR/service.log"
    end_service
    is "$before" "$(backups)"
}

@test "a restarted service that cannot log in is unhealthy before its next backup is due" {
    local port
    port=$(free_port)
    cluster_start
    ctl backup save "$TO"
    ctl user add root:secret
    ctl auth enable
    service --every 1h --metrics-port "$port"
    wait_for 20 grep -q 'cannot take a backup yet: .*user name is empty' "$DIR/service.log"
    run ! curl -fs "http://127.0.0.1:$port/health"
    ctl --user root:secret auth disable
    wait_for 20 curl -fs "http://127.0.0.1:$port/health"
    end_service
    is 1 "$(backups | wc -l)"
}

# bats test_tags=safety
@test "damaged backups are reported by name" {
    local file sum
    cluster_start
    ctl put /a "$(printf 'x%.0s' {1..5000})"
    ctl backup save "$TO"
    file=$(backups)
    cp "$file" "$DIR/good"
    # Without the program cofre the command fails, but reports no damaged backup.
    mkdir "$DIR/alone"
    cp "$COFRECTL" "$DIR/alone/cofrectl"
    run -1 env PATH="$DIR/alone" "$DIR/alone/cofrectl" backup prove "$TO"
    has "$output" "${file##*/} could not be verified: "
    has "$output" "cannot find the cofre executable next to cofrectl or in PATH"
    truncate -s -5000 "$file"
    run -1 ctl backup prove "$TO"
    has "$output" "$file is damaged: its SHA-256 is"
    run -1 ctl backup fetch "$TO" "$DIR/out"
    has "$output" "is damaged"
    [ ! -e "$DIR/out" ]
    # The backup is cut off, although its checksum fits.
    sum=$(sha256sum <"$file")
    echo "${sum%% *}  ${file##*/}" >"$file.sha256"
    run -1 ctl backup prove "$TO"
    has "$output" "$file is damaged: "
    cp "$DIR/good" "$file"
    rm "$file.sha256"
    run -1 ctl backup prove "$TO"
    has "$output" "${file##*/}.sha256: No such file"
    echo nonsense >"$file.sha256"
    run -1 ctl backup fetch "$file" "$DIR/out"
    has "$output" "does not contain a SHA-256"
    run -1 ctl backup prove "$ROOT/README.md"
    has "$output" "README.md is damaged"
    is "" "$(find "$DIR" -name '.cofre*')"
}

@test "invalid destinations, and names with blanks" {
    local to="$DIR/zwei Wörter/täglich"
    cluster_start
    ctl put /a 1
    run -3 ctl backup save "$to"
    has "$output" "No such file or directory"
    mkdir "$DIR/zwei Wörter"
    ctl backup save "$to//"
    is 1 "$(ctl backup list "$to" | wc -l)"
    run -0 ctl backup prove "$to"
    run -3 ctl backup save "$ROOT/README.md"
    has "$output" "README.md: Not a directory"
    run -3 ctl backup save gs://bucket
    has "$output" "the backup location must be a directory or s3://bucket/prefix"
    run -1 ctl backup list "$DIR/none"
    has "$output" "$DIR/none: No such file or directory"
    mkdir "$DIR/empty"
    mkfifo "$DIR/pipe"
    run -3 ctl backup fetch "$to" "$DIR/pipe"
    has "$output" "$DIR/pipe is neither a file nor a directory"
    [ -p "$DIR/pipe" ]
    run -1 ctl backup fetch "$DIR/empty" "$DIR/out"
    has "$output" "$DIR/empty contains no backup"
    run -128 ctl backup save "$to" --every 10ms
    has "$output" "--every must be at least one second"
    run -128 ctl backup save "$to" --keep -1
    run -128 ctl backup save "$to" --metrics-port 1234
}

# bats test_tags=safety
@test "a full disk: no partial backup, and existing ones are kept" {
    cluster_start
    ctl put /a "$(printf 'x%.0s' {1..50000})"
    mkdir "$TO"
    mount -t tmpfs -o size=256k tmpfs "$TO" 2>/dev/null ||
        skip "no right to mount"
    echo "$TO" >"$DIR/full"
    ctl backup save "$TO"
    run -1 eval 'for i in 1 2 3 4 5 6 7 8 9; do
        ctl put /a $i && ctl backup save "$TO" --keep 20 || exit 1
    done'
    has "$output" "No space left on device"
    is "" "$(find "$TO" -name '.*' -type f)"
    (cd "$TO" && sha256sum -c ./*.sha256)
    is "$(backups | wc -l)" "$(find "$TO" -name '*.sha256' | wc -l)"
}

@test "a signal leaves no temporary files" {
    local pid signal status
    cluster_start
    ctl put /a 1
    ctl backup save "$TO"
    mkdir "$DIR/tmp"
    cd "$DIR"
    for signal in 1 15; do
        env --default-signal=HUP TMPDIR=tmp "$COFRECTL" backup prove backups \
            3>&- </dev/null &
        pid=$!
        wait_for 20 compgen -G "tmp/.cofre-tmp-*/log"
        kill "-$signal" "$pid"
        status=0
        wait "$pid" || status=$?
        is $((128 + signal)) "$status"
        is "" "$(ls -A tmp)"
    done
    cd /
}

@test "files of an interrupted backup are deleted after a day" {
    cluster_start
    mkdir -p "$TO/.cofre-tmp-folder/data"
    touch "$TO/.cofre-tmp-file" "$TO/.cofre-tmp-young" "$TO/.mine"
    touch -d '2 days ago' "$TO/.cofre-tmp-file" "$TO/.cofre-tmp-folder" \
        "$TO/.mine"
    ctl put /a 1
    ctl backup save "$TO"
    is ".cofre-tmp-young .mine" "$(find "$TO" -name '.*' -printf '%f\n' |
        sort | xargs)"
}
