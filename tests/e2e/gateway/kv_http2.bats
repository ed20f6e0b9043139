#!/usr/bin/env bats
# Keys as URLs over TLS, where clients choose HTTP/2.
load ../helper
load ../key_url

teardown() {
    show_logs
    cluster_stop
}

works_with_threads() { # COUNT
    local url port header
    cluster_init 1
    port=$(free_port) url=https://127.0.0.1:$port
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node \
        -addext subjectAltName=IP:127.0.0.1 -keyout "$DIR/key.pem" -out "$DIR/cert.pem"
    export CURL_CA_BUNDLE=$DIR/cert.pem
    ulimit -S -d 2097152
    ETCD_IO_THREADS=$1 cluster_start --listen-client-urls "$(node_url 1),$url" \
        --cert-file "$DIR/cert.pem" --key-file "$DIR/key.pem"
    is 2 "$(curl -s -o /dev/null -w '%{http_version}' "$url/version")"
    run_tasks "$url"
    has "$(kv -I "$url/kv/visits")" "content-length: 2"
    has "$(curl -sv -H 'Expect: 100-continue' -d 0123 "$url/kv/digits" 2>&1)" "< HTTP/2 100"
    is "01 206" "$(kv -H 'Range: Bytes=0-1' "$url/kv/digits")"
    has "$(kv -I -r 0-1 "$url/kv/digits")" "content-length: 4"
    has "$(kv -H 'Accept: application/json;q=0, text/plain' -i "$url/kv/")" "text/plain"
    has "$(kv -H "If-Match: \"0$(etag_of "$url/kv/digits")\"" "$url/kv/digits")" " 412"
    is "304 " "$(curl -s --http1.1 -H 'If-None-Match: *' -w '%{http_code} %header{content-length}' "$url/kv/digits")"
    # Bodies and responses above the windows of flow control.
    head -c 1500000 /dev/urandom >"$DIR/value"
    curl -sf -T "$DIR/value" "$url/kv/large/[01-15]"
    curl -sf "$url/kv/large/15" | cmp - "$DIR/value"
    has "$(head -c 20000000 /dev/zero | kv -T - "$url/kv/huge")" " 413"
    curl -sf "$url/kv/large/?values" | cmp - <(curl -sf "$(node_url 1)/kv/large/?values")
    exec 4< <(curl -s "$url/kv/large/?values" 3>&- || echo failed)
    read -r -n 1 -u 4
    ctl compaction "$(etag_of -d 1 "$url/kv/other")"
    has "$(tail -c 10 <&4)" failed
    # 140 and 137 stand for the statuses 400 and 204.
    for header in 'if-match *\0, "1"' 'x 1\r' 'upgrade websocket'; do
        is 140 "$(python3 "$ROOT/tests/e2e/key_clients.py" frames "$port" /kv/other "${header%% *}" "${header#* }")"
    done
    is 137 "$(python3 "$ROOT/tests/e2e/key_clients.py" frames "$port" /kv/other x 1)"
    # With 1 GiB, a node has room for 8,192 requests and 128 spare ones.
    ctl put other 1
    is 137 "$(python3 "$ROOT/tests/e2e/key_clients.py" frames "$port" /kv/other x 1 8400)"
    follow gone "$url/kv/live"
    follow events "$url/kv/live"
    wait_for 10 has_watchers 2
    node_kill gone
    wait_for 10 has_watchers 1
    curl -sf -d 1 "$url/kv/live"
    wait_for 10 logged events '"key":"live"'
    node_stop 1
    wait_for 10 node_dead events
    logged 1 'closed etcd server'
}

@test "streams on the loop" {
    works_with_threads 1
}

@test "streams on I/O threads" {
    works_with_threads 2
}
