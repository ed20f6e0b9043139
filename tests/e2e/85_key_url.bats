#!/usr/bin/env bats
# A key is a URL: everyday tasks with curl.
load helper
load users
load proxy

setup_file() {
    cluster_init 1 --max-request-bytes=100000
    cluster_start
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

kv() { # CURL-ARG...: the body and the status, in one line
    curl -sS --globoff --path-as-is --max-time 60 -w ' %{http_code}' "$@" | tr -s '\n ' ' '
}

is_watched() {
    (($(curl -s "$(node_url 1)/metrics" | awk '/^etcd_debugging_mvcc_watcher_total/ { print $2 }') > 0))
}

@test "each task of the list" {
    local task expected words
    cd "$ROOT"
    while IFS='|' read -r task expected; do
        case $task in "#"* | "") continue ;; esac
        eval "words=(${task//KV/$(node_url 1)/kv})"
        run kv "${words[@]}"
        echo "$task: $output"
        has " $output" "$expected"
    done <"$ROOT/tests/e2e/key_url.txt"
}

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
    { wait_for 30 is_watched && curl -s -d first "$url"; } &
    run kv "$url?wait"
    is "first 200" "$output"
    tag=$(curl -sI "$url" | tr -d '\r' | sed -n 's/^ETag: "\(.*\)"$/\1/p')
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
    curl -s -d 1 "${url}a" -D "$DIR/head"
    from=$(tr -d '\r' <"$DIR/head" | sed -n 's/^ETag: "\(.*\)"$/\1/p')
    curl -s -d 2 "${url}a"
    curl -s -X DELETE "${url}a"
    # sed ends at the deletion, and curl within a minute after it.
    output=$(sed '/^event: delete/q' < <(curl -sN --max-time 60 -H 'Accept: text/event-stream' \
        -H "Last-Event-ID: $from" "$url"))
    has "$output" "data: {\"key\":\"stream/a\",\"revision\":$((from + 1)),\"value\":\"2\"}"
    has "$output" "id: $((from + 1))"
    has "$output" "event: delete"
    [[ $output != *"\"revision\":$from,"* ]]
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
    has "$(kv "$url?at=1h")" "known to members, not to a proxy 400"
}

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
    # The kept token ends with the password.
    echo new-canary | as_root user passwd ann --interactive=false
    has "$(kv -u ann:ann-canary "$url")" 401
    is "blue 200" "$(kv -u ann:new-canary "$url")"
}
