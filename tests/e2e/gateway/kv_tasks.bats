#!/usr/bin/env bats
# A key is a URL: everyday tasks with curl.
load ../helper
load ../key_url
load ../users
load ../proxy

setup_file() {
    cluster_init 1 --max-request-bytes=100000 --cors https://named.example:443
    cluster_start
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

@test "each task of the list" {
    run_tasks "$(node_url 1)"
}

# bats test_tags=access
@test "a file is stored byte for byte, and served so that no browser executes it" {
    head -c 90000 /dev/urandom >"$DIR/file"
    curl -sf -T "$DIR/file" "$(node_url 1)/kv/files/"
    curl -sf "$(node_url 1)/kv/files/file" | cmp - "$DIR/file"
    kv -d '<script>alert(1)</script>' "$(node_url 1)/kv/page.html"
    run kv -I "$(node_url 1)/kv/page.html"
    has "$output" "Content-Type: text/plain"
    has "$output" "X-Content-Type-Options: nosniff"
    has "$output" "Content-Security-Policy: sandbox"
    [[ $output == *"Last-Modified: "*" GMT"* ]]
}

@test "a value above the limit is refused" {
    head -c 200000 /dev/zero >"$DIR/large"
    has "$(kv -T "$DIR/large" "$(node_url 1)/kv/large")" "request is too large 413"
}

@test "a list of 30,000 names comes in pages, and skips what is in folders" {
    ctl put many/a/1 x
    seq -f 'many/b/%05g: x' 30000 | ctl import - >/dev/null
    ctl put many/c x
    is "a/ b/ c " "$(curl -s "$(node_url 1)/kv/many/" | tr '\n' ' ')"
    is 30002 "$(curl -s "$(node_url 1)/kv/many/?recurse" | wc -l)"
    is 30002 "$(curl -s -H 'Accept: application/json' "$(node_url 1)/kv/many/?recurse&values" | jq length)"
}

@test "a request waits for the next change, and for one after a revision" {
    local url
    url=$(node_url 1)/kv/waited
    { wait_for 30 has_watchers 1 && curl -s -d first "$url"; } &
    run kv "$url?wait"
    is "first 200" "$output"
    tag=$(etag_of "$url")
    curl -s -d second "$url"
    is "second 200" "$(kv "$url?wait&after=$tag")"
    curl -s -X DELETE "$url"
    is "no such key 404" "$(kv "$url?wait&after=$((tag + 1))")"
    ctl compaction $((tag + 2))
    is "no such key 404" "$(kv "$url?wait&after=1")"
}

@test "an event stream continues where it was cut" {
    local url
    url=$(node_url 1)/kv/stream/
    from=$(etag_of -d 1 "${url}a")
    curl -s -d 2 "${url}a"
    curl -s -X DELETE "${url}a"
    # An EventSource repeats its first URL.
    follow resumed -H "Last-Event-ID: $from" "$url?after=1"
    wait_for 10 logged resumed '^event: delete'
    node_kill resumed
    output=$(<"$DIR/resumed.log")
    has "$output" "data: {\"key\":\"stream/a\",\"revision\":$((from + 1)),\"value\":\"2\"}"
    has "$output" "id: $((from + 1))"
    has "$output" "event: delete"
    [[ $output != *"\"revision\":$from,"* ]]
}

@test "a request waits although the last change of its key is compacted" {
    local url tag
    url=$(node_url 1)/kv/quiet
    tag=$(etag_of -d old "$url")
    ctl put other 1
    ctl compaction "$(etag_of -d 2 "$(node_url 1)/kv/other")"
    has "$(kv "$url?rev=$tag")" "has been compacted 410"
    wait_for 30 has_watchers 0
    background waiter curl -s "$url?wait&after=$tag"
    wait_for 30 has_watchers 1
    curl -s -d new "$url"
    wait_for 10 logged waiter .
    is new "$(<"$DIR/waiter.log")"
}

@test "an event stream begins with an id, and reports positions that it cannot continue from" {
    local url now position
    url=$(node_url 1)/kv/stream/
    now=$(etag_of -d 1 "${url}b")
    follow first "$url"
    wait_for 10 logged first "^id: $now@"
    curl -s -d 1 "${url%/}%2F"
    wait_for 10 logged first '"key":"stream/"'
    node_kill first
    for position in 1 "$now@1" $((now + 1000)) 9223372036854775807; do
        run curl -s --max-time 60 -H 'Accept: text/event-stream' -H "Last-Event-ID: $position" "$url"
        is 0 "$status"
        has "$output" "event: compacted"
    done
    has "$output" "id: $((now + 1))"
}

@test "a condition counts behind any number of headers" {
    local headers=() i
    for i in $(seq 200); do headers+=(-H "X-$i: $(printf '%0200d' 0)"); done
    is "the key has changed 412" "$(kv "${headers[@]}" -H 'If-Match: "1"' -d x "$(node_url 1)/kv/guarded")"
}

@test "a body that is too large is refused in place of 100 Continue" {
    local path
    for path in kv/huge v3/kv/put health; do
        run curl -si --max-time 60 -X POST -H 'Expect: 100-continue' -H 'Content-Length: 10000000000' \
            "$(node_url 1)/$path"
        has "${lines[0]}" "HTTP/1.1 413"
    done
}

# bats test_tags=access
@test "a page of another origin cannot call the API" {
    local url path put='{"key":"eHNpdGU="}'
    url=$(node_url 1)
    for path in v3 v3beta; do
        has "$(kv -H 'Origin: http://elsewhere' -d "$put" "$url/$path/kv/put")" " 403"
    done
    has "$(kv -H 'Origin: null' -d "$put" "$url/v3/kv/put")" " 403"
    has "$(kv -H 'Sec-Fetch-Site: same-site' -d "$put" "$url/v3/kv/put")" " 403"
    has "$(kv -H 'Origin: http://elsewhere' -H 'Connection: Upgrade' -H 'Upgrade: websocket' \
        "$url/v3/kv/put")" " 403"
    is "no such key 404" "$(kv "$url/kv/xsite")"
    has "$(kv -H "Origin: $url" -d "$put" "$url/v3/kv/put")" " 200"
    # A proxy has replaced the header Host.
    has "$(kv -H 'Origin: https://front' -H 'Sec-Fetch-Site: same-origin' -d "$put" "$url/v3/kv/put")" " 200"
    has "$(kv -H 'Origin: https://named.example' -H 'Sec-Fetch-Site: cross-site' -d "$put" \
        "$url/v3/kv/put")" " 200"
}

@test "the lifetime of a lock begins at its grant, and can be renewed" {
    local url first second lease
    url=$(node_url 1)
    first=$(curl -sf -X POST "$url/kv/locks/slow?lock&ttl=600s")
    # The lease is renewed after a third of its lifetime, and at the grant.
    renewals() { metric 'grpc_server_handled_total{grpc_code="OK",grpc_method="LeaseKeepAlive"'; }
    renewed() { (($(renewals) > before)); }
    before=$(renewals)
    background second curl -s -X POST "$url/kv/locks/slow?lock&ttl=9s"
    wait_for 15 renewed
    before=$(renewals)
    curl -sf -X DELETE "$url$first"
    wait_for 10 logged second /kv/locks/slow/
    renewed
    second=$(<"$DIR/second.log")
    lease=${second##*/}
    has "$(ctl lease timetolive "$lease" --keys)" "${second#/kv/}"
    is " 204" "$(kv -X POST "$url$second?renew")"
    ctl lease revoke "$lease"
    is "no such key 404" "$(kv -X POST "$url$second?renew")"
}

@test "a lock is taken and released" {
    local url lock
    url=$(node_url 1)
    lock=$(curl -sf -X POST "$url/kv/locks/job?lock&ttl=600s")
    has "$lock" /kv/locks/job/
    run kv --max-time 1 -X POST "$url/kv/locks/job?lock&ttl=60s"
    has "$output" 000
    # The client that has given up leaves the queue, and does not get the lock later.
    wait_for 10 has_lines 1 '^locks/job/' ctl get --prefix locks/job/ --keys-only
    is " 204" "$(kv -X DELETE "$url$lock")"
    has "$(kv -X POST "$url/kv/locks/job?lock&ttl=60s")" " 200"
}

@test "a condition that fails leaves no lease behind" {
    before=$(ctl lease list | head -1)
    has "$(kv -H 'If-Match: "1"' -d x "$(node_url 1)/kv/none?ttl=60s")" 412
    is "$before" "$(ctl lease list | head -1)"
}

@test "a gRPC proxy has the same URLs" {
    local url
    proxy_start front
    url=http://127.0.0.1:$(<"$DIR/front.port")/kv/proxied
    is " 204" "$(kv -d blue "$url?ttl=60s")"
    is "blue 200" "$(kv "$url")"
    is "a/ b/ c 200" "$(kv "${url%proxied}many/")"
    is "1 200" "$(kv -X POST "$url-count?increment")"
    has "$(kv -X POST "$url-lock?lock&ttl=60s")" " 200"
    has "$(kv "$url?at=1h")" "a proxy does not record the times of changes; send this request to a member 400"
}

@test "a list of many subdirectories is one call, even through a proxy with a namespace" {
    local url before calls='grpc_server_started_total{grpc_method="RangeStream"'
    printf '%s: x\n' tree/{100..199}/{10..39} | ctl import - >/dev/null
    proxy_start inside --namespace tree/
    for url in "$(node_url 1)/kv/tree/" "http://$(address inside)/kv/"; do
        before=$(metric "$calls")
        is "$(printf '%s/\n' {100..199})" "$(curl -s "$url")"
        is $((before + 1)) "$(metric "$calls")"
    done
}

# bats test_tags=access
@test "users and passwords are those of the cluster" {
    local url
    url=$(node_url 1)/kv/app/color
    add_people
    has "$(kv "$url")" "user name is empty 401"
    has "$(kv -u ann:wrong "$url")" "invalid user ID or password 401"
    is " 204" "$(kv -u ann:ann-canary -d blue "$url")"
    is "blue 200" "$(kv -u ann:ann-canary "$url")"
    has "$(kv -u ann:ann-canary "$(node_url 1)/kv/other")" "permission denied 403"
    has "$(kv -u ann:ann-canary "$(node_url 1)/kv/other?wait")" "permission denied 403"
    has "$(kv -u ann:ann-canary -X POST "$(node_url 1)/kv/other?lock&ttl=60")" "permission denied 403"
    # The kept token ends with the password.
    echo new-canary | as_root user passwd ann --interactive=false
    has "$(kv -u ann:ann-canary "$url")" 401
    is "blue 200" "$(kv -u ann:new-canary "$url")"
}
