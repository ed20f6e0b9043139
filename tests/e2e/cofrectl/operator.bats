#!/usr/bin/env bats
# One-liners of operators: backups, waiting, leases, connections, the log level, and members whose
# names do not resolve.
load ../helper

setup() {
    cd "$BATS_TEST_TMPDIR" || return
}

teardown() {
    show_logs
    cluster_stop
}

@test "get reads from a backup without a cluster" {
    cluster_init 1
    cluster_start
    ctl put app/a 1
    ctl put app/b 2
    ctl put app/a 3
    ctl backup save backups --encrypt-to "$("$COFRECTL" backup keygen key)"
    ctl snapshot save one.db
    run -1 ctl backup fetch backups key --identity key
    run -1 ctl snapshot save key
    has "$output" "contains a private key"
    has "$(ctl backup fetch backups part.db --identity key --prefix /app/ 2>&1)" 'no keys under "/app/"'
    run ! grep Warning <(ctl backup fetch backups part.db --identity key --prefix app/ 2>&1)
    run -1 "$COFRECTL" backup keygen -
    run -3 ctl backup save plain --encrypt-to ""
    cp key backup.key
    "$COFRECTL" cert ca
    run -128 "$COFRECTL" cert client backup --force
    cmp key backup.key
    iconv -t UTF-16 key >wide
    run -1 ctl snapshot save wide
    run -1 ctl snapshot save backups/*.db.age
    has "$output" "is a stored backup"
    mkdir member && touch member/store.mdb
    run -1 ctl snapshot save member/store.mdb
    has "$output" "is a member's store"
    run -128 ctl snapshot restore wide --at 1h
    has "$output" "not a single backup"
    run -128 ctl backup fetch backups - --identity key
    live=$(ctl get app/ --prefix -w json | jq -c '[.kvs, .count, .header.revision]')
    ctl put app/a later
    cluster_stop
    is "$live" "$(ctl get app/ --prefix --from one.db -w json | jq -c '[.kvs, .count, .header.revision]')"
    is 3 "$(ctl get app/a --raw --from backups --identity key)"
    is 2 "$(ctl get app/ --prefix --count-only --from one.db)"
    is app/a "$(ctl get app/ --prefix --keys-only --limit 1 --from one.db)"
    run -7 ctl get missing --fail --from one.db
    run -1 ctl get app/a --from backups
    run -128 ctl get app/a --from one.db --sort-by KEY
    run -128 ctl get app/a --identity key
    head -c -32 one.db >cut.db
    has "$(ctl get app/a --from cut.db 2>&1)" "has no checksum"
    name=$(basename backups/*.age .age)
    cp cut.db "$name"
    run -1 ctl get app/a --from "$name"
    has "$output" "does not match its checksum"
}

watches() { # COUNT
    has "$(curl -s "$(node_url 1)/metrics")" $'\netcd_debugging_mvcc_watcher_total '"$1"$'\n'
}

@test "get --wait prints a key as soon as it exists" {
    cluster_init 1
    cluster_start
    ctl put there 1
    is 1 "$(ctl get there --wait --raw)"
    run -7 ctl get late --wait --timeout 100ms
    wait_for 30 watches 0
    ctl get late/ --prefix --wait --raw >got 3>&- &
    wait_for 30 watches 1
    # The waiting client is paused until the key is gone again.
    pkill -STOP -P $! || kill -STOP $!
    ctl put late/a brief
    ctl del late/a
    pkill -CONT -P $! || kill -CONT $!
    wait $!
    is brief "$(<got)"
    run -128 ctl get late --timeout 1s
    # Status 7 would say that the cluster has responded.
    wait_for 30 watches 0
    ctl --command-timeout 1s get never --wait --timeout 15s 3>&- &
    waiter=$!
    wait_for 30 watches 1
    cluster_stop
    wait "$waiter" || status=$?
    is 1 "$status"
}

@test "leases are listed with their keys, and history is compacted to the current revision" {
    cluster_init 1
    cluster_start
    ctl put 'two words' 1 --ttl 1h
    ctl put 'two words' 2 --ignore-lease
    has "$(ctl lease list --keys)" "granted with TTL(3600s)"
    has "$(ctl lease list --keys -w table)" '"two words"'
    has "$(ctl lease list -w table)" REMAINING
    is "two words" "$(ctl lease list --keys -w json | jq -r '.[0].keys[0] | @base64d')"
    is "compacted revision 3" "$(ctl compaction --current)"
    is "compacted revision 3" "$(ctl compaction --current --physical)"
    run -1 ctl get 'two words' --rev 2
    run -128 ctl compaction --current 3
}

ann_is_connected() { # MEMBER, NUMBER OF CONNECTIONS
    is "$2" "$(ctl_on "$1" --user root:r endpoint connections | grep -c ', ann, ' || true)"
}

names_readyz() {
    has "$(ctl_on 1 --user root:r --dial-timeout 1s --command-timeout 1s endpoint health --cluster 2>&1)" /readyz
}

# bats test_tags=access
@test "connections are listed with their users, with and without I/O threads" {
    local i
    cluster_init 2
    cluster_start
    ctl user add root:r
    ctl user add ann:a
    ctl user grant-role ann root
    ctl user add bob:b
    ctl auth enable
    for i in 1 2; do
        background ann "$COFRECTL" --endpoints "$(node_url "$i")" --user ann:a watch key
        wait_for 30 ann_is_connected "$i" 1
        kill "$(<"$DIR/ann.pid")"
        wait_for 30 ann_is_connected "$i" 0
    done
    run -1 ctl --user bob:b endpoint connections
    run -1 ctl --user bob:b endpoint log-level debug
    kill "$(<"$DIR/2.pid")"
    wait_for 30 names_readyz
}

@test "the log level changes while a node runs" {
    cluster_init 1 --log-level error
    cluster_start
    is "$(endpoints), error" "$(ctl endpoint log-level)"
    ctl member update "$(ctl member list | cut -d, -f1)" --peer-urls "$(peer_url 1)"
    run ! grep 'updated member' "$DIR/1.log"
    is "$(endpoints), debug:raft" "$(ctl endpoint log-level DEBUG:raft)"
    ctl member update "$(ctl member list | cut -d, -f1)" --peer-urls "$(peer_url 1)"
    wait_for 30 grep -q 'updated member' "$DIR/1.log"
    run -1 ctl endpoint log-level debug:nothing
    has "$output" 'unknown log component "nothing"'
    is '"debug:raft"' "$(curl -s -d '{}' "$(node_url 1)/v3/node/log-level" | jq .level)"
}

@test "--cluster reaches members whose names do not resolve, by their published ports" {
    local i
    cluster_init 3
    for i in 1 2 3; do
        node_start "$i" --advertise-client-urls "http://m$i.invalid:2379" \
            --published-client-port "$((i == 3 ? 0 : $(<"$DIR/$i.client")))"
    done
    wait_for 60 has_lines 3 "^127.* is healthy" ctl endpoint health --cluster
    run -1 ctl_on 1 --command-timeout 2s endpoint status --cluster
    has "$output" "127.0.0.1:$(<"$DIR/2.client"), "
    has "$output" "the host name in http://m3.invalid:2379 cannot be resolved from here"
    # A port that no member is published at may be a tunnel.
    run -1 ctl_on 3 --command-timeout 2s endpoint status --cluster
    has "$output" "the host name in http://m2.invalid:2379 cannot be resolved from here"
}

@test "--cluster fails while no member has started" {
    cluster_init 3
    node_start 1
    wait_for 30 ctl_on 1 member list --consistency s
    run -1 ctl_on 1 endpoint status --cluster
    has "$output" "the cluster has not started"
}

move_to_m3() {
    ctl move-leader m3 && is_leader 3
}

@test "commands for members skip a stopped endpoint, and do not take a proxy for the cluster" {
    cluster_init 3
    cluster_start
    proxy=127.0.0.1:$(free_port)
    background proxy "$COFRE" grpc-proxy start --endpoints "$(endpoints)" --listen-addr "$proxy" \
        --advertise-client-url "$proxy" --data-dir proxy
    wait_for 30 "$COFRECTL" --endpoints "$proxy" put a 1
    run -1 "$COFRECTL" --endpoints "$proxy" defrag --cluster
    has "$output" "is a gRPC proxy"
    run -1 "$COFRECTL" --endpoints "$proxy" reclaim
    run -0 "$COFRECTL" --endpoints "$proxy" endpoint status --cluster
    has "$output" "covers the proxies"
    run -6 bash -c "'$COFRECTL' --endpoints '$proxy' watch a --rev 1 >/dev/full"
    kill "$(<"$DIR/1.pid")"
    wait_for 60 move_to_m3
}
