#!/usr/bin/env bats
# HTTP requests in the forms that older clients and HTTP proxies send, to a member and to the gRPC
# proxy.
load ../helper
load ../proxy

setup_file() {
    cluster_init 1 --host-whitelist=good.test,127.0.0.1
    cluster_start
    proxy_start proxy --namespace team/
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

b64() {
    printf %s "$1" | base64 -w0
}

# ask TARGET [CURL-ARG...]: sends a request with this target in its request line.
ask() {
    curl -s --max-time 60 -w ' %{http_code}' --request-target "$1" \
        "$(node_url 1)" "${@:2}"
}

@test "an absolute URL as the request target: path and host are taken from it" {
    is '{"health":"true","reason":""} 200' "$(ask http://good.test/health)"
    is '{"health":"true","reason":""} 200' \
        "$(ask 'HTTP://good.test:2379/health?serializable=true')"
    has "$(ask http://good.test/version)" '"etcdserver"'
    has "$(ask http://good.test/v3/kv/range -d '{"key":"YQ=="}')" '"revision"'
    has "$(ask http://good.test)" '404 page not found'
    # The target's host takes precedence over the Host header.
    has "$(ask http://bad.test/health -H 'Host: good.test')" ' 421'
    has "$(ask http://good.test/health -H 'Host: bad.test')" ' 200'
    has "$(ask /health -H 'Host: bad.test')" ' 421'
}

@test "/v3alpha/ and /v3beta/ are /v3/" {
    local prefix
    for prefix in v3alpha v3beta v3; do
        has "$(ask "/$prefix/kv/put" \
            -d "{\"key\":\"$(b64 old)\",\"value\":\"$(b64 "$prefix")\"}")" 200
        is "$prefix" "$(ctl get old --print-value-only)"
    done
}

@test "an error's text, code and numbers where each client looks for them" {
    local body
    body=$(curl -s "$(node_url 1)/v3/kv/put" -d '{"key":"YQ==","lease":"77"}')
    is "etcdserver: requested lease not found" "$(jq -r .error <<<"$body")"
    is "etcdserver: requested lease not found" "$(jq -r .message <<<"$body")"
    is 5 "$(jq -r .code <<<"$body")"
    body=$(curl -s "$(node_url 1)/v3/lease/keepalive" -H 'Grpc-Timeout: 0S' \
        -d '{"ID":"1"}')
    is "context deadline exceeded" "$(jq -r .error <<<"$body")"
}

@test "the gRPC proxy has /version and /v3/, below its namespace" {
    local at line
    at=http://$(address proxy)
    is "$(curl -s "$(node_url 1)/version")" "$(curl -s "$at/version")"
    curl -s "$at/v3/kv/put" \
        -d "{\"key\":\"$(b64 k)\",\"value\":\"$(b64 v)\"}" | grep revision
    is v "$(ctl get team/k --print-value-only)"
    is "$(b64 k)" "$(curl -s "$at/v3/kv/range" -d "{\"key\":\"$(b64 k)\"}" |
        jq -r '.kvs[0].key')"
    exec {watch}< <(curl -sN --max-time 60 "$at/v3/watch" \
        -d "{\"create_request\":{\"key\":\"$(b64 k)\"}}")
    read -r line <&"$watch"
    has "$line" '"created":true'
    ctl put team/k new
    read -r line <&"$watch"
    exec {watch}<&-
    is "$(b64 new)" "$(jq -r '.result.events[0].kv.value' <<<"$line")"
}

# status_of PORT HEADERS: the status of a request with these headers, whose body is another
# request, which would put the key "hidden".
status_of() {
    local port=$1 body put line request
    put="{\"key\":\"$(b64 hidden)\",\"value\":\"$(b64 1)\"}"
    printf -v body 'POST /v3/kv/put HTTP/1.1\r\nHost: good.test\r\nContent-Length: %d\r\n\r\n%s' \
        ${#put} "$put"
    # In one piece: the answer is lost if more arrives after the end of the connection.
    printf -v request 'POST /v3/kv/range HTTP/1.1\r\n%b\r\n\r\n%s' "${2//@/${#body}}" "$body"
    exec 9<>"/dev/tcp/127.0.0.1/$port"
    printf %s "$request" >&9
    read -r -t 5 line <&9 || line="no answer"
    exec 9<&-
    echo "$line"
}

# bats test_tags=access
@test "ambiguous requests are refused, and none in their bodies is executed" {
    local port headers
    for port in "$(<"$DIR/1.client")" "$(<"$DIR/proxy.port")"; do
        has "$(status_of "$port" 'Host: good.test\r\nContent-Length: @')" "HTTP/1.1 400"
        for headers in \
            'Host: good.test\r\nContent-Length: 0\r\nContent-Length: @' \
            'Host: good.test\r\nContent-Length: @\r\nContent-Length: 0' \
            'Host: good.test\r\nContent-Length : @' \
            'Host: good.test\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked' \
            'Host: good.test\r\nTransfer-Encoding: xchunked' \
            'Host: good.test\r\nTransfer-Encoding: chunked\r\nContent-Length: @' \
            'Host: good.test\r\nHost: good.test\r\nContent-Length: @' \
            'Content-Length: @'; do
            echo "$headers"
            [[ $(status_of "$port" "$headers") == "HTTP/1."?" "[45]* ]]
        done
    done
    is "" "$(ctl get hidden)$(ctl get team/hidden)"
}

@test "240 KB of cookies, as behind a single sign-on" {
    local cookie port
    cookie=$(printf 'a=%0120000d; ' 1)
    for port in "$(<"$DIR/1.client")" "$(<"$DIR/proxy.port")"; do
        printf 'Cookie: %s\n' "$cookie" >"$BATS_TEST_TMPDIR/head"
        has "$(curl -s -H "@$BATS_TEST_TMPDIR/head" -H "@$BATS_TEST_TMPDIR/head" \
            -w ' %{http_code}' "http://127.0.0.1:$port/v3/kv/range" \
            -d '{"key":"YQ=="}')" ' 200'
    done
}
