#!/usr/bin/env bats
# The flags, variables and configuration keys of etcd 3.4 to 3.7.
load ../helper

setup() {
    cluster_init 1
    declare -gA OWN=(
        [name]=m1 [data-dir]=$DIR/1.data [initial-cluster]=m1=$(peer_url 1)
        [listen-client-urls]=$(node_url 1) [advertise-client-urls]=$(node_url 1)
        [listen-peer-urls]=$(peer_url 1) [initial-advertise-peer-urls]=$(peer_url 1))
}

teardown() {
    show_logs
    cluster_stop
}

# Prints name, key and value of each flag of this version.
flags_of() { # VERSION
    local versions name key value
    while read -r versions name key value; do
        [[ $versions == '#' || $1 < ${versions%-*} || $1 > ${versions#*-} ]] ||
            echo "$name ${key/#=/$name} ${OWN[$name]:-$value}"
    done <"$ROOT/tests/formats/etcd_flags.txt"
}

as_json() {
    python3 -c '
import json, sys
config = {}
for line in sys.stdin:
    name, key, value = (line.strip().split(" ", 2) + [""])[:3]
    if key != "-":
        *sections, key = key.split(".")
        place = config
        for section in sections:
            place = place.setdefault(section, {})
        known = {"true": True, "false": False, "1m": 60 * 10**9}
        place[key] = int(value) if value.isdigit() else known.get(value, value)
json.dump(config, sys.stdout)'
}

serves_with() { # COMMAND...
    : >"$DIR/1.log"
    background 1 "$@"
    wait_for 30 node_healthy 1
    node_stop 1
    is "" "$(grep -E 'unrecognized environment variable|unknown key' "$DIR/1.log")"
}

warnings_of() { # FLAG
    grep '"level":"warn"' "$DIR/1.log" | grep -c -- "\"msg\":\"--$1 "
}

# bats test_tags=first
@test "a node starts with all flags, all variables or all keys of each version" {
    local version name key value flags variables
    for version in 3.4 3.5 3.6 3.7; do
        flags=() variables=()
        while read -r name key value; do
            flags+=("--$name=$value")
            name=${name^^}
            variables+=("ETCD_${name//-/_}=$value")
        done < <(flags_of "$version")
        ((${#flags[@]} > 70))
        serves_with "$COFRE" "${flags[@]}"
        for name in $(flags_of "$version" | grep -o '^experimental-[^ ]*'); do
            is "$name 1" "$name $(warnings_of "$name")"
        done
        serves_with env "${variables[@]}" "$COFRE"
        flags_of "$version" | as_json >"$DIR/config.json"
        serves_with "$COFRE" --config-file "$DIR/config.json"
    done
}

progress_count() {
    curl -sN -m 2 "$(node_url 1)/v3/watch" \
        -d '{"create_request":{"key":"YQ==","progress_notify":true}}' | grep -c header
}

is_notified() {
    (($(progress_count) > 2))
}

@test "an old name has the effect of its successor, which takes precedence" {
    ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=100ms cluster_start --debug \
        --experimental-initial-corrupt-check --experimental-enable-lease-checkpoint \
        --feature-gates CompactHashCheck=true,LeaseCheckpoint=false
    wait_for 60 is_notified
    has "$(<"$DIR/1.log")" '"level":"debug"'
    has "$(<"$DIR/1.log")" 'CompactHashCheck=true,InitialCorruptCheck=true"'
    node_stop 1
    ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=100ms \
        cluster_start --watch-progress-notify-interval 1h
    (($(progress_count) <= 1))
}

@test "an obsolete variable or key with an invalid value is ignored, as by etcd 3.7" {
    ETCD_DEBUG=yes ETCD_ENABLE_V2=yes ETCD_PROXY=false cluster_start
    has_lines 2 "ignored an obsolete setting" cat "$DIR/1.log"
    node_stop 1
    printf '%s\n' "experimental-watch-progress-notify-interval: 5s" "heartbeat-interval: x" >"$DIR/etcd.yml"
    run -1 "$COFRE" --config-file "$DIR/etcd.yml"
    has "$output" "ignored an obsolete setting"
    has "${lines[-1]}" heartbeat-interval
}

@test "an invalid variable for a flag that once had no effect does not stop the node" {
    ETCD_SOCKET_REUSE_PORT=yes ETCD_DISCOVERY_DIAL_TIMEOUT=5 ETCD_DISCOVERY_REQUEST_TIMEOUT=5 \
        cluster_start
    has_lines 3 "setting with an invalid value" cat "$DIR/1.log"
}

@test "the v2 proxy is rejected, and v2 discovery only by a member without data" {
    run -1 "$COFRE" --data-dir "$DIR/1.data" --proxy on
    has "$output" "cofre grpc-proxy start"
    node_start 1 --discovery http://127.0.0.1:1/token
    wait_for 30 node_dead 1
    has "$(<"$DIR/1.log")" "--discovery requires the v2 API"
    cluster_start
    node_stop 1
    cluster_start --discovery http://127.0.0.1:1/token --proxy off --logger capnslog \
        --auto-compaction-mode= --auto-compaction-retention=1
}

@test "the quota may have a unit" {
    cluster_start --quota-backend-bytes 8GiB
    has "$(ctl endpoint status -w json)" '"dbSizeQuota":8589934592'
    run -2 "$COFRE" --quota-backend-bytes 8GiBs
    has "$output" "a size such as 8GiB"
}

journal_has() { # TEXT
    grep -qF -- "$1" "$DIR/journal.log"
}

# Writes $DIR/cofre, which sees $DIR/run as /run.
wrap_with_journal() {
    # shellcheck disable=SC2016 # the wrapper expands them
    printf '#!/bin/sh\nexec unshare -m sh -c '\''mount --bind "$DIR/run" /run && exec "$@"'\'' sh %q "$@"\n' \
        "$COFRE" >"$DIR/cofre"
    chmod +x "$DIR/cofre"
}

@test "the log goes to the journal with its levels, or to standard error without one" {
    unshare -m true || skip "mount namespaces need root"
    mkdir -p "$DIR/run/systemd/journal"
    wrap_with_journal
    COFRE=$DIR/cofre cluster_start --log-outputs systemd/journal
    wait_for 30 grep -q 'ready to serve client requests' "$DIR/1.log"
    has "$(<"$DIR/1.log")" 'the journal is not available'
    node_stop 1
    : >"$DIR/1.log"
    background journal python3 -uc '
import os, socket, sys
os.chdir(sys.argv[1])
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("socket")
while True:
    head, rest = s.recv(1 << 17).split(b"MESSAGE\n", 1)
    assert int.from_bytes(rest[:8], "little") == len(rest) - 9
    print(head.decode().split()[0], rest[8:-1].decode().split("\t")[1:2], rest[8:-1].decode())
' "$DIR/run/systemd/journal"
    wait_for 30 test -S "$DIR/run/systemd/journal/socket"
    COFRE=$DIR/cofre cluster_start --log-outputs systemd/journal --max-wals 3
    wait_for 30 journal_has 'PRIORITY=6 [] {"level":"info"'
    wait_for 30 journal_has 'PRIORITY=4 [] {"level":"warn"'
    node_stop 1
    COFRE=$DIR/cofre cluster_start --log-outputs systemd/journal --max-wals 3 --log-format console
    wait_for 30 journal_has "PRIORITY=4 ['warn']"
    run ! grep 'ready to serve' "$DIR/1.log"
}

@test "a journal that stalls loses no line" {
    unshare -m true || skip "mount namespaces need root"
    mkdir -p "$DIR/run/systemd/journal"
    background journal python3 -c '
import os, socket, sys, time
os.chdir(sys.argv[1])
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("socket")
time.sleep(300)
' "$DIR/run/systemd/journal"
    wait_for 30 test -S "$DIR/run/systemd/journal/socket"
    wrap_with_journal
    COFRE=$DIR/cofre cluster_start --log-outputs systemd/journal --log-level debug
    node_stop 1
    has "$(<"$DIR/1.log")" "closed etcd server"
}

# Starts a member that listens on 0.0.0.0, on a host with a default route.
starts_with_route() { # FLAG...
    # shellcheck disable=SC2016 # the inner shell's
    background "route$((++ROUTES))" unshare -n sh -c 'ip link set lo up && ip addr add 192.0.2.9/24 dev lo &&
        ip route add default via 192.0.2.1 && exec "$@"' sh "$COFRE" --name a --data-dir "$DIR/route$ROUTES.data" \
        --listen-peer-urls http://0.0.0.0:2380 "$@"
    wait_for 30 grep -q 'ready to serve client requests' "$DIR/route$ROUTES.log"
}

@test "the default peer URL becomes the address of the default route, unless the cluster is on loopback" {
    unshare -n true || skip "network namespaces need root"
    starts_with_route --initial-cluster a=http://192.0.2.9:2380
    starts_with_route --initial-cluster a=http://192.0.2.9:2380 --initial-advertise-peer-urls http://localhost:2380
    starts_with_route --initial-cluster a=http://127.0.0.1:2380
    starts_with_route --initial-cluster a=http://LOCALHOST:2380
}
