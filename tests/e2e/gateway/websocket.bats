#!/usr/bin/env bats
# Websockets under /v3/, frame by frame.
# shellcheck disable=SC2154,SC2034 # websocket.bash sets `head` and reads `came`
load ../helper
load ../websocket

setup_file() {
    cluster_init 1
    cluster_start
}

teardown_file() {
    cluster_stop
}

teardown() {
    if [ -n "${WS:-}" ]; then exec {WS}>&-; fi
    show_logs
}

b64() {
    printf %s "$1" | base64 -w0
}

@test "the handshake is that of the RFC" {
    ws_open /v3/watch
    has "$head" "HTTP/1.1 101 "
    has "$head" "Upgrade: websocket"
    has "$head" "Connection: Upgrade"
    has "$head" "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
    [[ $head != *Sec-WebSocket-Protocol* ]]
    ws_frame 88 ''
    ws_rest
}

# bats test_tags=access
@test "a token comes as a protocol" {
    ws_open /v3/maintenance/status 'Sec-WebSocket-Protocol: Bearer, some.token'
    has "$head" "HTTP/1.1 101 "
    has "$head" "Sec-WebSocket-Protocol: Bearer"
    ws_frame 81 '{}'
    has "$(ws_rest)" "\"version\":\"$(spoken_version)\""
}

@test "a request and its answer, then the server closes" {
    ws_open /v3/kv/put
    ws_frame 81 "{\"key\":\"$(b64 ws)\",\"value\":\"$(b64 one)\"}"
    has "$(ws_rest)" '"revision"'
    exec {WS}>&-
    ws_open /v3/kv/range
    ws_frame 81 "{\"key\":\"$(b64 ws)\"}"
    run ws_rest
    has "$output" "\"value\":\"$(b64 one)\""
    has "$output" '"count":"1"'
}

@test "a request in fragments, with a ping between them" {
    ws_open /v3/kv/range
    ws_frame 01 '{"key":'
    ws_frame 89 hello
    ws_frame 80 "\"$(b64 none)\"}"
    run ws_rest
    has "$output" hello
    has "$output" '"header"'
    [[ $output != *'"kvs"'* ]]
}

@test "watchers of one socket: created, an event, progress, closed" {
    local came=
    ws_open /v3/watch
    ws_frame 81 "{\"create_request\":{\"key\":\"$(b64 w1)\"}}"
    ws_until '*"created":true*'
    ws_frame 81 "{\"create_request\":{\"key\":\"$(b64 w2)\"}}"
    ws_until '*"watch_id":"1","created":true*'
    ctl put w2 two
    ws_until "*\"watch_id\":\"1\",\"events\"*\"value\":\"$(b64 two)\"*"
    ctl put w1 one
    ws_until "*\"events\"*\"value\":\"$(b64 one)\"*"
    ws_frame 81 '{"cancel_request":{"watch_id":1}}'
    ws_until '*"canceled":true*'
    ws_frame 88 $'\x03\xe8'
    ws_rest
}

@test "leases are kept alive over one socket" {
    local came=
    ctl lease grant 100 >"$BATS_TEST_TMPDIR/lease"
    id=$((16#$(awk '{print $2}' "$BATS_TEST_TMPDIR/lease")))
    ws_open /v3/lease/keepalive
    ws_frame 81 "{\"ID\":\"$id\"}"
    ws_until '*"TTL":"100"*'
    came=
    ws_frame 81 "{\"ID\":\"$id\"}"
    ws_until '*"TTL":"100"*'
}

@test "a stream of many answers: the snapshot" {
    ws_open /v3/maintenance/snapshot
    ws_frame 81 '{}'
    ws_rest >"$BATS_TEST_TMPDIR/snapshot"
    [ "$(grep -o '"blob"' "$BATS_TEST_TMPDIR/snapshot" | wc -l)" -ge 2 ]
}

@test "errors come as a message, and the server closes" {
    ws_open /v3/nothing
    has "$(ws_rest)" '{"code":5,"message":"Not Found",'
    exec {WS}>&-
    ws_open /v3/kv/range
    ws_frame 81 '{"limit":"x"}'
    has "$(ws_rest)" 'invalid value for int64 field limit'
}

@test "what is no websocket is told so" {
    ask() { # code header...
        local want=$1 headers=() header
        shift
        for header; do headers+=(-H "$header"); done
        run curl -s -o "$BATS_TEST_TMPDIR/out" -w '%{http_code}' --max-time 60 \
            -H 'Connection: Upgrade' -H 'Upgrade: websocket' "${headers[@]}" \
            "${method[@]}" "$(node_url 1)/v3/kv/range"
        is "$want" "$output"
    }
    local key='Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==' method=(-X GET)
    ask 400 "$key"
    ask 400 "$key" 'Sec-WebSocket-Version: 12'
    ask 400 'Sec-WebSocket-Version: 13'
    ask 400 'Sec-WebSocket-Version: 13' 'Sec-WebSocket-Key: short'
    is "Bad Request" "$(<"$BATS_TEST_TMPDIR/out")"
    method=(-X POST)
    ask 405 "$key" 'Sec-WebSocket-Version: 13'
    is "Method Not Allowed" "$(<"$BATS_TEST_TMPDIR/out")"
    # Without the websocket headers it is an ordinary request.
    run curl -s --max-time 60 -H 'Upgrade: websocket' -d '{"key":"YQ=="}' \
        "$(node_url 1)/v3/kv/range"
    has "$output" '"header"'
}

@test "frames that no client may send end the socket, not the member" {
    local bytes
    for bytes in '\x81\x02{}' '\xf1\x80\0\0\0\0' '\x80\x80\0\0\0\0' \
        '\x89\xfe\0\0' '\x81\xff\x7f\0\0\0\0\0\0\0\0\0\0\0'; do
        ws_open /v3/watch
        # shellcheck disable=SC2059 # bytes
        printf "$bytes" >&"$WS"
        LC_ALL=C has "$(timeout 60 cat <&"$WS" | od -An -tx1)" " 88 02 03"
        exec {WS}>&-
    done
    WS=
    node_healthy 1
}

anonymous_kib() {
    awk '/^RssAnon/ { print $2 }' "/proc/$(<"$DIR/1.pid")/status"
}

@test "pings of a client that does not read take no memory" {
    local before
    before=$(anonymous_kib)
    ws_open /v3/watch
    python3 -c 'import sys
sys.stdout.buffer.write((b"\x89\xfd\0\0\0\0" + b"p" * 125) * 1000000)' >&"$WS"
    (($(anonymous_kib) - before < 30000))
}

@test "a socket keeps no memory of an event that it has sent" {
    local i before fds=()
    for i in $(seq 40); do
        ws_open /v3/watch
        ws_frame 81 "{\"create_request\":{\"key\":\"$(b64 large)\"}}"
        came='' ws_until '*"created":true*'
        fds+=("$WS")
    done
    before=$(anonymous_kib)
    head -c 1400000 /dev/zero | tr '\0' v | ctl put large
    for i in "${fds[@]}"; do head -c 1860000 <&"$i" >/dev/null; done
    has_shrunk() { (($(anonymous_kib) - before < 40000)); }
    wait_for 60 has_shrunk
    for i in "${fds[@]}"; do exec {i}>&-; done
    WS=
}

@test "sockets that hang up, or stay open when the member stops" {
    local i fds=()
    for i in $(seq 1 40); do
        ws_open /v3/watch
        ws_frame 81 "{\"create_request\":{\"key\":\"$(b64 x)\"}}"
        if ((i % 2)); then exec {WS}>&-; else fds+=("$WS"); fi
    done
    node_healthy 1
    node_signal 1 TERM
    wait_for 15 node_dead 1
    for i in "${fds[@]}"; do exec {i}>&-; done
    WS=
    node_start 1
    wait_for 15 node_healthy 1
}

@test "a large response is complete although its client pauses" {
    local i
    head -c 1000000 /dev/zero | tr '\0' x >"$DIR/value"
    for i in $(seq 12); do ctl put "paused/$i" <"$DIR/value" >/dev/null; done
    ws_open /v3/kv/range
    ws_frame 81 "{\"key\":\"$(b64 paused/)\",\"range_end\":\"$(b64 paused0)\"}"
    sleep 9 # three times as long as a closing connection waits for progress
    has "$(ws_rest | tail -c 100)" '"count":"12"'
}
