#!/usr/bin/env bats
# A node with little memory and no configured limits. tests/parity has the ordinary workloads.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

@test "history fails at a revision that exceeds the memory, instead of skipping it" {
    local i puts=()
    cluster_init 1
    cluster_start
    for i in $(seq 120); do
        head -c 1000000 /dev/zero | tr '\0' x | ctl put "a/$i" >/dev/null
        puts+=("{\"request_put\": {\"key\": \"$(printf "a/%s" "$i" | base64)\", \"ignore_value\": true}}")
    done
    curl -sf -o /dev/null "$(node_url 1)/v3/kv/txn" -d "{\"success\": [$(IFS=,; echo "${puts[*]}")]}"
    ctl put a/later v
    ctl compaction 122 --physical
    node_stop 1
    (ulimit -S -d 262144 && node_start 1)
    wait_for 30 node_healthy 1
    run ctl history --prefix a/ --command-timeout 120s
    is 1 "$status"
    has "$output" "exceed the node's free memory"
}

@test "a JSON list takes the memory of smaller responses that nobody reads" {
    local i fd url body all='"key": "YQ==", "range_end": "Yg=="'
    cluster_init 1
    (ulimit -S -d 524288 && node_start 1)
    wait_for 30 node_healthy 1
    for i in $(seq 70); do
        head -c 1000000 /dev/zero | tr '\0' x | ctl put "a/$i" >/dev/null
    done
    url=$(node_url 1) body="{$all, \"limit\": 9}"
    for i in 1 2; do
        exec {fd}<>"/dev/tcp/127.0.0.1/${url##*:}"
        printf 'POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s' \
            "${#body}" "$body" >&"$fd"
        read -r -u "$fd"
        has "$REPLY" 200
    done
    is 70 "$(curl -sf -m 120 "$url/v3/kv/range" -d "{$all}" | jq '.kvs | length')"
}
