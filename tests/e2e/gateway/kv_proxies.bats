#!/usr/bin/env bats
# Keys as URLs behind reverse proxies, and in a browser.
load ../helper
load ../browser
load ../key_url
load ../reverse_proxies

setup() {
    cluster_init 1
    cluster_start --cors "http://localhost:$(<"$DIR/1.client")"
}

teardown() {
    show_logs
    browser_stop
    cluster_stop
}

works_behind() { # PROXY [TEXT of tasks that are left out]
    local url tag
    front_start "$1"
    url=$(front_url "$1")
    run_tasks "$url" "${2:-}"
    # The ETag of a compressed response is as good as the original.
    curl -sf -T "$ROOT/README.md" "$url/kv/long"
    tag=$(etag_of --compressed "$url/kv/long")
    is " 304" "$(kv --compressed -H "If-None-Match: \"$tag\"" "$url/kv/long")"
    is " 204" "$(kv -H "If-Match: \"$tag\"" -d new "$url/kv/long")"
    is "new 200" "$(kv "$url/kv/long?after=$tag")"
    # Each event arrives at once, also in a stream of the JSON gateway.
    follow events --compressed "$url/kv/live/"
    background json curl -sN --compressed "$url/v3/watch" -d '{"create_request":{"key":"bGl2ZS9h"}}'
    wait_for 10 logged events '^id: '
    wait_for 10 logged json created
    curl -sf -d 1 "$url/kv/live/a"
    wait_for 10 logged events '"key":"live/a"'
    wait_for 10 logged json '"events"'
}

@test "behind nginx; a quiet stream has a heartbeat, and a list that ends early is an error" {
    local url
    works_behind nginx
    url=$(front_url nginx)/kv/large/
    head -c 1000000 /dev/zero >"$DIR/value"
    curl -sf -T "$DIR/value" "$(node_url 1)/kv/large/[01-30]"
    exec 4< <(curl -s "$url?values" 3>&- || echo "status $?")
    read -r -n 1 -u 4
    ctl compaction "$(etag_of -d 1 "$(node_url 1)/kv/other")"
    has "$(tail -c 20 <&4)" "status 18"
    wait_for 15 logged events '^:$'
    # The id has moved behind the compaction.
    wait_for 15 logged events "^id: $(etag_of "$(node_url 1)/kv/other")"
}

@test "behind Apache, with compression" {
    # Without AllowEncodedSlashes, Apache refuses these URLs itself.
    works_behind apache %2F
    curl -sf -T "$ROOT/README.md" "$(node_url 1)/kv/long"
    has "$(etag_of --compressed "$(front_url apache)/kv/long")" -gzip
}

@test "behind HAProxy" {
    works_behind haproxy
}

# fetched URL [OPTIONS]: status, ETag and body of a request by the page.
fetched() {
    js "return fetch(arguments[0], ${2:-undefined}).then(async (r) =>
        [r.status, r.headers.get('ETag'), (await r.text()).trim()].join(' '))" "$1"
}

page_got() { # TEXT
    is "$1" "$(js 'return got.join(" ")')"
}

@test "a browser caches values, writes from a named origin only, and resumes after a restart" {
    local url port
    url=$(node_url 1)/kv/app/ port=$(<"$DIR/1.client")
    browser_start
    curl -sf -d blue "${url}color"
    # To a browser localhost is another site than 127.0.0.1.
    open_full_page "http://localhost:$port/version"
    for _ in 1 2; do
        is '200 "2" color' "$(fetched "$url")"
        is '200 "2" blue' "$(fetched "${url}color")"
    done
    is '204 "3" ' "$(fetched "${url}color" "{method: 'PUT', body: 'red', headers: {'If-Match': '\"2\"'}}")"
    is '200 "3" red' "$(fetched "${url}color")"
    open_full_page "$(node_url 1)/version"
    is '0  ' "$(fetched "http://localhost:$port/v3/kv/put" \
        "{method: 'POST', mode: 'no-cors', body: '{\"key\":\"eA==\"}'}")"
    is "no such key 404" "$(kv "$(node_url 1)/kv/x")"
    # One stream has had no event before the restart, the other has a position in its URL.
    js 'window.got = [];
        for (const query of ["", "?after=2"]) {
            const source = new EventSource(arguments[0] + query);
            source.addEventListener("put", (e) => got.push(JSON.parse(e.data).value));
        }' "$url"
    wait_for 10 page_got red
    wait_for 10 has_watchers 2
    node_stop 1
    # The change is made while the browser cannot connect.
    free_port >"$DIR/1.client"
    cluster_start
    ctl put app/color green
    node_stop 1
    echo "$port" >"$DIR/1.client"
    cluster_start
    wait_for 30 page_got "red green green"
}
