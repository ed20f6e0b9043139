#!/usr/bin/env bats
# What scripts and operators of etcd do: pack backups, probe from a shell, fill the store.
load ../helper

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    ln -s "$COFRECTL" etcdctl
}

teardown() {
    show_logs
    cluster_stop
}

restores() { # FILE
    rm -rf restored
    "$COFRECTL" snapshot restore "$1" --data-dir restored &&
        is "$("$COFRECTL" snapshot hashkv s.db)" "$("$COFRECTL" snapshot hashkv restored/member/store.mdb)"
}

@test "a snapshot passes through pipes, gzip and zstd; other archives are named" {
    local file
    cluster_init 1
    cluster_start
    head -c 1000000 /dev/urandom | ctl put a
    head -c 1000000 /dev/zero | ctl put b
    ctl snapshot save - >s.db
    ctl snapshot save /dev/stdout | cmp - s.db
    head -c 9000000 /dev/zero >longer
    ctl snapshot save /dev/fd/6 6<>longer
    cmp longer s.db
    mkfifo pipe
    cmp pipe s.db 3>&- &
    ctl snapshot save pipe
    wait "$!"
    [[ -p pipe && ! -e ./- ]]
    run ! ctl snapshot save /dev/full
    gzip -k s.db
    { head -c 5000 s.db | gzip && tail -c +5001 s.db | gzip; } >members.gz
    { printf '\x50\x2a\x4d\x18\x04\0\0\0\0\0\0\0' && zstd -qc s.db; } >pzstd.zst
    for file in s.db s.db.gz members.gz pzstd.zst; do
        restores "$file"
        restores - <"$file"
        is "$("$COFRECTL" snapshot status s.db)" "$("$COFRECTL" snapshot status <(cat "$file"))"
    done
    head -c -4 s.db.gz >cut.gz
    run -1 restores cut.gz
    has "$output" "truncated"
    tar czf s.tgz s.db
    python3 -m zipfile -c s.zip s.db
    run -1 restores s.tgz
    has "$output" "it is a tar archive"
    run -1 "$COFRECTL" snapshot status s.zip
    has "$output" "it is a zip archive"
    [ ! -e restored ]
}

@test "a node is defragmented, and its store read, within 3 GiB of address space" {
    cluster_init 1
    (
        ulimit -v $((3 << 20))
        cluster_start
        ctl put a 1
        ctl defrag
        ctl defrag
        "$COFRECTL" snapshot hashkv "$DIR/1.data/member/store.mdb"
    )
    has "$(<"$DIR/1.log")" "the address space limit is too low for the quota"
    node_stop 1
    ulimit -v $((4 << 20))
    cluster_start --quota-backend-bytes 2GiB
    ctl defrag
    ctl put a 2
}

# Sends each line by itself, as the shell's echo does, and prints the responses.
send_lines() { # TEXT
    local line
    exec 5<>"/dev/tcp/127.0.0.1/$(<"$DIR/1.client")"
    # shellcheck disable=SC2059 # the text has escapes
    printf "$1" | while IFS= read -r line; do echo "$line" >&5 2>/dev/null || break; done
    timeout 30 cat <&5 || true
    exec 5>&-
}

# bats test_tags=access
@test "a request with bare line feeds is served, and nothing after it on that connection" {
    local hidden='PUT /kv/hidden HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n'
    trap '' PIPE
    cluster_init 1
    cluster_start
    has "$(send_lines 'GET /health HTTP/1.0\r\n\n')" '"health":"true"'
    has "$(send_lines 'GET /health HTTP/1.1\nHost: a\n\n')" '"health":"true"'
    send_lines "GET /version HTTP/1.1\r\nHost: a\r\nX: y\n\n$hidden"
    send_lines "GET /version HTTP/1.1\r\nHost: a\r\n\r\nGET /version HTTP/1.1\r\nHost: a\r\nX: y\n\n$hidden"
    is "" "$(ctl get hidden)"
    has "$(send_lines "${hidden/Host/Connection: close\\r\\nHost}")" "HTTP/1.1 20"
}

@test "clients and commands of the v2 API are told what to use" {
    cluster_init 1
    cluster_start
    has "$(curl -s "$(node_url 1)/v2/machines")" "configure the client to use the v3 API"
    wait_for 30 grep -q "does not support the etcd v2 API" "$DIR/1.log"
    run -1 ./etcdctl set /a 1
    has "$output" "use put"
    run -1 ./etcdctl --ca-file=ca.pem member list
    has "$output" "use --cacert"
    run -1 ./etcdctl backup --data-dir "$DIR/1.data" --backup-dir copy
    has "$output" "use snapshot save"
}

@test "etcdctl defragments the data directory of a stopped member, as up to etcd 3.5" {
    cluster_init 1
    cluster_start
    run -1 ./etcdctl --command-timeout 100ms defrag --data-dir "$DIR/1.data"
    node_stop 1
    run -0 ./etcdctl defrag --data-dir "$DIR/1.data"
    has "$output" "finished defragmenting"
}

root_works() { # PASSWORD
    ctl --user "root:$1" user list
}

# bats test_tags=access
@test "a file in the data directory resets the password of root, once" {
    local file
    cluster_init 3 --bcrypt-cost 4
    cluster_start
    file=$DIR/2.data/member/reset-root-password
    ctl user add root:forgotten
    ctl auth enable
    node_stop 2
    printf 'one\ntwo\n' >"$file"
    node_start 2
    wait_for 30 grep -q 'exactly one line' "$DIR/2.log"
    root_works forgotten
    node_stop 2
    printf '\xef\xbb\xbfnew secret\r\n' >"$file"
    node_start 2 --audit-log "$DIR/audit.log"
    wait_for 60 ctl_on 1 --user 'root:new secret' user list
    run ! root_works forgotten
    wait_for 30 test ! -e "$file"
    wait_for 30 grep -q UserChangePassword "$DIR/audit.log"
    run ! grep -r 'new secret' "$DIR"
}

fill() { # PREFIX VALUE-BYTES; a prefix that does not end with / is one key
    local i
    for i in $(seq 100); do
        run ctl put "${1/%\//\/$i}" < <(head -c "$2" /dev/urandom)
        [[ $output != *"space exceeded"* ]] || break
    done
    wait_for 30 has_alarm
}

has_alarm() {
    has "$(ctl alarm list)" NOSPACE
}

@test "reclaim makes a full cluster accept writes again, unless the keys fill it" {
    local round
    cluster_init 3 --quota-backend-bytes 8MB
    cluster_start
    fill key 500000
    wait_for 30 bash -c "'$COFRECTL' --endpoints $(node_url 1) endpoint health --cluster 2>&1 | grep 'cofrectl reclaim'"
    run -0 ctl_on 2 --command-timeout 30s reclaim
    has "$output" "Disarmed"
    is 3 "$(grep -cE '^m[123]: .*, was ([4-9]|[1-9][0-9])(\.[0-9]+)? Mi?B' <<<"$output")"
    ctl put a 1
    is 500001 "$(ctl get key --print-value-only | wc -c)"
    # Depending on when the store flushes, free pages raise the alarm before the keys fill it.
    for round in $(seq 10); do
        fill "keys/$round/" 200000
        run ctl --command-timeout 30s reclaim
        ((status == 0)) || break
    done
    is 1 "$status"
    has "$output" "delete keys"
    has_alarm
    ctl del --prefix keys/
    ctl --command-timeout 30s reclaim
    ctl put a 2
}

@test "peer URLs may be spelled differently at a bootstrap, a join and a restore" {
    cluster_init 2
    node_start 1 --initial-cluster "m1=http://LocalHost:$(<"$DIR/1.peer")"
    wait_for 30 ctl_on 1 put a 1
    run -1 ctl_on 1 member add m2 --learner --peer-urls "http://localhost.:$(<"$DIR/1.peer")"
    has "$output" "Peer URLs already exists"
    ctl_on 1 member add m2 --learner --peer-urls "http://[::ffff:127.0.0.1]:$(<"$DIR/2.peer")"
    node_start 2 --initial-cluster-state existing
    wait_for 30 ctl_on 2 get a --consistency s
    ctl_on 1 snapshot save s.db
    "$COFRECTL" snapshot restore s.db --data-dir restored --initial-advertise-peer-urls http://127.0.0.1:2380
    run -1 "$COFRECTL" snapshot restore s.db --data-dir other --initial-advertise-peer-urls http://127.0.0.2:2380
}

move_to_m3_through_follower() {
    ctl_on $(($(leader) % 3 + 1)) move-leader m3 && is_leader 3
}

names_lost_quorum() {
    has "$(./etcdctl --endpoints "$(node_url 3)" --command-timeout 2s endpoint health --cluster 2>&1)" no_majority
}

@test "the leader moves by name through a follower; etcdctl explains a lost quorum" {
    cluster_init 3
    cluster_start
    wait_for 60 move_to_m3_through_follower
    run -128 ctl move-leader nobody
    node_kill 1
    node_kill 2
    wait_for 90 names_lost_quorum
}
