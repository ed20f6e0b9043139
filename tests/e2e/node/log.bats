#!/usr/bin/env bats
# Outputs of the log that block, end or are chosen by component.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

@test "a full pipe of the log blocks neither clients nor SIGTERM" {
    local i
    cluster_init 1 --warning-unary-request-duration 1ns
    mkfifo "$DIR/1.log"
    # Opened for reading and writing, so that the node does not wait for a
    # reader.
    exec 8<>"$DIR/1.log"
    node_start 1
    wait_for 15 node_healthy 1
    # 64 KiB fill the pipe; each call logs more than 300 bytes.
    for i in $(seq 1 300); do ctl put "k$i" v; done >"$DIR/answers"
    is 300 "$(grep -c OK "$DIR/answers")"
    node_healthy 1
    node_stop 1
    exec 8>&-
    rm "$DIR/1.log"
}

@test "a log whose reader has ended does not end the node" {
    cluster_init 1
    mkfifo "$DIR/1.log"
    true <"$DIR/1.log" &
    node_start 1
    wait_for 15 node_healthy 1
    ctl put a b
    node_stop 1
    rm "$DIR/1.log"
}

@test "--log-level: votes with their reasons, for a single component" {
    local i
    cluster_init 3 --log-level=debug:raft
    cluster_start
    has "$(cat "$DIR"/?.log)" "] cast MsgPreVote for"
    # The third member lacks an entry, so it is not elected.
    node_kill 3
    wait_for 10 ctl --command-timeout=2s put a b
    node_start 3
    wait_for 15 node_healthy 3
    for i in 1 2 3; do
        is "" "$(grep '"level":"debug"' "$DIR/$i.log" | grep -v '"logger":"raft"')"
    done
    run -1 "$COFRE" --log-level=debug:rafts --data-dir "$DIR/none"
    has "$output" "valid components are: admin api"
}

@test "--log-level: the steps of the start, and requests that are refused or fail" {
    cluster_init 2 --log-level=debug:server,peer,admin --initial-cluster-state=auto
    node_start 1
    wait_for 15 grep -q "request to another host failed.*$(peer_url 2)" "$DIR/1.log"
    node_start 2
    wait_for 15 node_healthy 1
    has "$(<"$DIR/1.log")" '"step":"open-store"'
    curl -s "$(peer_url 1)/raft/stream/message/1" -H 'X-Server-Version: 3.7.0' -H 'X-Etcd-Cluster-ID: 1'
    wait_for 10 grep -q 'rejected a request on the peer port.*cluster ID mismatch' "$DIR/1.log"
    curl -s -T /dev/null "$(node_url 1)/kv/a" -H 'Origin: http://other.example'
    wait_for 10 grep -q '"origin":"http://other.example"' "$DIR/1.log"
}

requests() { # CURL-OPTION...
    curl -s "$@" "$(node_url 1)/debug/requests"
}

shows_waiting_put() {
    requests | jq -e '.in_progress[] | select(.method == "KV/Put" and
        .key == "waits" and .ms > 0 and .quorum_ms > 0)' >/dev/null
}

@test "/debug/requests: active requests and what they wait for" {
    cluster_init 3
    cluster_start
    node_kill 2
    node_kill 3
    ctl_on 1 --command-timeout=5s put waits x >"$DIR/put" 2>&1 3>&- &
    wait_for 5 shows_waiting_put
    wait $! || true
}

# bats test_tags=access
@test "/debug/requests needs root when authentication is enabled" {
    local token
    cluster_init 1
    cluster_start
    is 200 "$(requests -o /dev/null -w '%{http_code}')"
    is 405 "$(requests -o /dev/null -w '%{http_code}' -X POST)"
    ctl user add root:x
    ctl user add ann:y
    ctl user grant-role root root
    ctl auth enable
    is 403 "$(requests -o /dev/null -w '%{http_code}')"
    for user in root:x:200 ann:y:403; do
        token=$(curl -s "$(node_url 1)/v3/auth/authenticate" -d \
            "{\"name\":\"${user%%:*}\",\"password\":\"$(cut -d: -f2 <<<"$user")\"}" |
            jq -r .token)
        is "${user##*:}" \
            "$(requests -o /dev/null -w '%{http_code}' -H "Authorization: $token")"
    done
}
