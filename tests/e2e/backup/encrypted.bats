#!/usr/bin/env bats
# Compressed and encrypted backups, with Debian's age and zstd as the other side.
load ../helper
load ../s3

setup() {
    cluster_init 1
    cluster_start
    TO=$DIR/backups
    KEY=$DIR/backup.key
    PUBLIC=$("$COFRECTL" backup keygen "$KEY")
    export TMPDIR=$DIR/tmp
    mkdir "$TMPDIR"
    ctl put app/password top-secret
}

teardown() {
    show_logs
    cluster_stop
}

need_age() {
    command -v age >/dev/null || skip "no age here"
}

has_secret() { # FILE
    grep -aq top-secret "$1"
}

# shellcheck disable=SC2154 # run sets them
refuses() { # TEXT WORD...
    run "$COFRECTL" "${@:2}"
    [ "$status" != 0 ]
    is 1 "${#lines[@]}"
    has "$output" "$1"
    is "" "$(find "$DIR" -name '.cofre-tmp-*' -o -name 'out*')"
}

# bats test_tags=safety
@test "age and zstd read our files, and we read theirs" {
    local size
    need_age
    head -c 300000 /dev/urandom | ctl put large
    age-keygen -o "$DIR/theirs.key"
    printf '\xef\xbb\xbf# the team\r\n\r\n%s\r\n' "$(age-keygen -y "$DIR/theirs.key")" >"$DIR/team"
    is "$PUBLIC" "$(age-keygen -y "$KEY")"
    is 600 "$(stat -c %a "$KEY")"
    ctl backup save "$TO" --compress --encrypt-to "$PUBLIC" --encrypt-to "$DIR/team" --prove
    (cd "$TO" && sha256sum -c ./*.db.zst.age.sha256)
    age -d -i "$KEY" "$TO"/*.age | zstd -d >"$DIR/plain.db"
    age -d -i "$DIR/theirs.key" "$TO"/*.age | zstd -d | cmp - "$DIR/plain.db"
    ctl backup fetch "$TO" "$DIR/fetched.db" --identity "$DIR/theirs.key"
    cmp "$DIR/fetched.db" "$DIR/plain.db"
    ! has_peer ETCDUTL || "$ETCDUTL" snapshot restore "$DIR/plain.db" --data-dir "$DIR/etcd"

    zstd <"$DIR/plain.db" | age -r "$PUBLIC" >"$DIR/both.age"
    ctl backup prove "$DIR/both.age" --identity - <"$KEY"
    age -r "$PUBLIC" <"$DIR/plain.db" >"$DIR/one.age"
    "$COFRECTL" snapshot restore "$DIR/one.age" --identity "$KEY" --data-dir "$DIR/again"
    has_secret "$DIR/again/member/store.mdb"
    # Sizes around the end of a chunk, under the name of a backup.
    for size in 0 1 65535 65536 65537 131072; do
        head -c "$size" "$DIR/plain.db" >"$DIR/part"
        age -r "$PUBLIC" <"$DIR/part" >"$DIR/cofre-20260101T000000Z-1.db.age"
        (cd "$DIR" && sha256sum cofre-*.age >cofre-20260101T000000Z-1.db.age.sha256)
        ctl backup fetch "$DIR"/cofre-*.age "$DIR/fetched.db" --identity "$KEY"
        cmp "$DIR/part" "$DIR/fetched.db"
    done
}

has_state() { # VALUE
    ctl backup fetch "$TO" "$DIR/state.db" --identity "$KEY" || return 1
    grep -aq "$1" "$DIR/state.db"
}

# bats test_tags=access
@test "a job needs only the public key; one folder has plain and encrypted files" {
    local file
    need_age
    ctl backup save "$TO"
    ctl put app/password second
    ctl backup save "$TO" --compress
    ctl put app/password third
    background service "$COFRECTL" --endpoints="$(endpoints)" backup save "$TO" \
        --every 1h --follow --keep 3 --prove --encrypt-to "$PUBLIC"
    wait_for 30 grep "Backing up changes after revision" "$DIR/service.log"
    ctl put app/password fourth
    wait_for 30 has_state fourth
    kill "$(<"$DIR/service.pid")"
    wait "$(<"$DIR/service.pid")"
    is 1 "$(ctl backup list "$TO" -w json | jq 'map(.history) | unique | length')"
    run ! grep -ar 'third\|fourth' "$TO"
    has "$(for file in "$TO"/changes-*; do age -d -i "$KEY" "$file" | zcat; done | strings)" fourth
    ctl backup fetch "$TO" "$DIR/2.db" --at 2
    ctl backup fetch "$TO" "$DIR/3.db" --at 3
    grep -aq second "$DIR/3.db"
    run -0 ctl undo app/password --at 4 --from "$TO" --identity "$KEY"
    eval "$(tail -n 1 <<<"$output" | sed "s,^cofrectl,ctl,")"
    is third "$(ctl get app/password --print-value-only)"
    run -0 ctl backup prove "$TO" --identity "$KEY"
    is 2 "$(grep -c ^Proved <<<"$output")"
}

# bats test_tags=access
@test "a stream to S3" {
    mock_start
    ctl backup save s3://bucket/cofre --stream --compress --encrypt-to "$PUBLIC"
    run ! grep -ar top-secret "$DIR/objects"
    ctl backup fetch s3://bucket/cofre "$DIR/state.db" --identity "$KEY"
    has_secret "$DIR/state.db"
}

@test "several key files, and keys that only age can use" {
    ctl backup save "$TO" --encrypt-to "$PUBLIC"
    "$COFRECTL" backup keygen "$DIR/other.key"
    ctl backup fetch "$TO" "$DIR/first" --identity "$KEY" --identity "$DIR/other.key"
    echo AGE-SECRET-KEY-PQ-1QQQQ >"$DIR/pq.key"
    cat "$DIR/pq.key" "$KEY" >"$DIR/all.key"
    ctl backup fetch "$TO" "$DIR/second" --identity "$DIR/pq.key" --identity "$DIR/all.key"
    refuses "post-quantum keys are not supported" backup fetch "$TO" "$DIR/out" --identity "$DIR/pq.key"
    refuses "post-quantum keys are not supported" backup save "$TO" --encrypt-to "$PUBLIC,age1pq1$(printf 'q%.0s' {1..1950})"
}

# bats test_tags=safety
@test "a wrong key, a truncated or a changed file: one line, and no result" {
    local file
    head -c 200000 /dev/urandom | ctl put large
    ctl backup save "$TO" --compress --encrypt-to "$PUBLIC"
    file=$(echo "$TO"/*.age)
    "$COFRECTL" backup keygen "$DIR/other.key"
    refuses "is encrypted; specify the private key file" backup fetch "$TO" "$DIR/out"
    refuses "encrypted to a key that does not match" backup fetch "$TO" "$DIR/out" --identity "$DIR/other.key"
    refuses "encrypted to a key that does not match" \
        snapshot restore "$TO" --data-dir "$DIR/out" --identity "$DIR/other.key"
    head -c -70000 "$file" >"$DIR/cut"
    refuses "$DIR/cut is damaged: its encrypted content has been modified or truncated" \
        snapshot restore "$DIR/cut" --data-dir "$DIR/out" --identity "$KEY"
    printf changed | dd of="$file" bs=1 seek=100000 conv=notrunc
    refuses "is damaged: its SHA-256" backup fetch "$TO" "$DIR/out" --identity "$KEY"
    sha256sum "$file" >"$file.sha256"
    refuses "content has been modified" backup fetch "$TO" "$DIR/out" --identity "$KEY"

    refuses "this is a private key" backup save "$TO" --encrypt-to "$KEY"
    refuses "invalid public key" backup save "$TO" --encrypt-to "${PUBLIC%?}"
    refuses "No such file" backup save "$TO" --encrypt-to "$DIR/none"
    echo "$PUBLIC" >"$DIR/public"
    refuses "this is a public key" backup prove "$TO" --identity "$DIR/public"
    refuses "requires a file name" backup prove "$TO" --identity "$(tail -n 1 "$KEY")"
    refuses "File exists" backup keygen "$KEY"
}

is_empty() {
    is "" "$(find "$TMPDIR" -name '*cofre*' -path "$TMPDIR/*" -prune)" &&
        ! grep -arq top-secret "$TMPDIR"
}

# The program beside this cofrectl never serves, so the command waits with its plain files.
begin_endless_proof() {
    background save "$DIR/bin/cofrectl" --endpoints="$(endpoints)" \
        backup save "$TO" --prove --encrypt-to "$PUBLIC"
    wait_for 20 compgen -G "$TMPDIR/.cofre-tmp-*/log"
    grep -arq top-secret "$TMPDIR"
}

# bats test_tags=access
@test "no plain text remains after SIGKILL" {
    local pid
    mkdir "$DIR/bin"
    cp "$COFRECTL" "$DIR/bin/cofrectl"
    printf '#!/bin/sh\nexec sleep 300\n' >"$DIR/bin/cofre"
    chmod +x "$DIR/bin/cofre"
    begin_endless_proof
    kill -KILL "$(<"$DIR/save.pid")"
    wait_for 20 is_empty
    # With all processes, as when a container is killed: the next command removes it.
    begin_endless_proof
    pid=$(<"$DIR/save.pid")
    kill -STOP "$pid"
    # shellcheck disable=SC2046 # a list of numbers
    kill -KILL $(pgrep -P "$pid") "$pid"
    wait "$pid" || true
    run ! grep -ar top-secret "$TO"
    ctl backup save "$TO" --encrypt-to "$PUBLIC"
    is_empty
}
