#!/usr/bin/env bats
# Keys as URLs with large responses, many clients and failing members.
load ../helper
load ../key_url
load ../users

teardown() {
    show_logs
    cluster_stop
}

anonymous_kib() {
    awk '/^RssAnon/ { print $2 }' "/proc/$(<"$DIR/1.pid")/status"
}

# peak_kib COMMAND...: the most memory that was seen in member 1 while the command ran.
peak_kib() {
    local most=0 now job
    "$@" >"$DIR/output" &
    job=$!
    while kill -0 "$job" 2>/dev/null; do
        now=$(anonymous_kib)
        most=$((now > most ? now : most))
    done
    wait "$job" && echo "$most"
}

unsent_bytes() { # prints the longest send queue of member 1's client port
    local url most=0 queue
    url=$(node_url 1)
    for queue in $(awk -v port="$(printf ':%04X$' "${url##*:}")" \
        '$2 ~ port { print substr($5, 1, 8) }' /proc/net/tcp /proc/net/tcp6); do
        most=$((16#$queue > most ? 16#$queue : most))
    done
    echo "$most"
}

has_unsent_bytes() {
    (($(unsent_bytes) > 100000))
}

start_with_large_values() {
    cluster_init 1
    cluster_start
    head -c 1000000 /dev/urandom >"$DIR/value"
    curl -sf --data-binary "@$DIR/value" "$(node_url 1)/kv/big/[1-9]?ttl=600"
}

@test "a renewal does not read the key's value" {
    local before
    start_with_large_values
    before=$(metric etcd_network_client_grpc_sent_bytes_total)
    is " 204" "$(kv -X POST "$(node_url 1)/kv/big/1?renew")"
    (($(metric etcd_network_client_grpc_sent_bytes_total) - before < 10000))
}

# A node could not distinguish a slow reader from a stalled one if the kernel buffered megabytes.
@test "the kernel holds little of an unread response" {
    local url fd
    start_with_large_values
    url=$(node_url 1)
    exec {fd}<>"/dev/tcp/127.0.0.1/${url##*:}"
    printf 'GET /kv/big/?values HTTP/1.1\r\nHost: localhost\r\n\r\n' >&"$fd"
    wait_for 60 has_unsent_bytes
    sleep 0.3
    (($(unsent_bytes) < 1000000))
    exec {fd}>&-
}

@test "large values behind many small ones are read in parts" {
    local url peak
    cluster_init 1
    cluster_start
    url=$(node_url 1)/kv/mixed/
    seq -f 'mixed/a%04g: x' 1100 | ctl import - >/dev/null
    head -c 1000000 /dev/zero | tr '\0' '\377' >"$DIR/value"
    curl -sf -T "$DIR/value" "${url}b[001-100]"
    node_stop 1
    cluster_start
    list() { curl -sf "$url?recurse&values" | wc -lc; }
    peak=$(peak_kib list)
    is "1200 300009400" "$(xargs <"$DIR/output")"
    echo "list: $peak KiB"
    ((peak < 90000))
    peak=$(peak_kib ctl du mixed/)
    echo "du: $peak KiB"
    ((peak < 90000))
    # A compaction ends a list whose client reads slowly.
    exec 4< <(curl -s "$url?recurse&values" 3>&- || echo "status $?")
    read -r -n 1 -u 4
    ctl compaction "$(etag_of -d 1 "$(node_url 1)/kv/other")"
    is "# error: etcdserver: mvcc: required revision has been compacted status 18" \
        "$(tail -n 2 <&4 | xargs)"
}

@test "an idle connection or stream takes little memory, and streams leave room for a put" {
    local url header count kib
    cluster_init 1
    cluster_start
    url=$(node_url 1)/kv/a
    curl -sf -d 1 "$url"
    for header in 'Accept: */*' 'Accept: text/event-stream'; do
        node_stop 1
        (ulimit -n 1024 && node_start 1)
        wait_for 15 node_healthy 1
        background holder python3 "$ROOT/tests/e2e/key_clients.py" hold "$url" 800 "$(<"$DIR/1.pid")" "$DIR" "$header"
        wait_for 30 test -f "$DIR/held"
        read -r count kib <"$DIR/held"
        echo "$header: $count of $kib KiB"
        ((count >= 760))
        # The figure is for pages of 4 KiB.
        ((kib <= 32 * $(getconf PAGESIZE) / 4096))
        is " 204" "$(kv -d 2 "$url")"
        is "too many connections 503" "$(kv "$url?wait")"
        has "$(curl -s -d '{"ID": 1}' "$(node_url 1)/v3/lease/keepalive")" '"result"'
        rm "$DIR/held"
    done
}

@test "each increment succeeds; without a leader requests that wait end with an error" {
    local urls=() i url
    cluster_init 3
    cluster_start
    for i in 1 2 3; do urls+=("$(node_url "$i")/kv/n?increment"); done
    python3 "$ROOT/tests/e2e/key_clients.py" repeat POST 64 "${INCREMENTS:-15}" "${urls[@]}" | sort -k2n |
        cmp - <(seq -f '200 %.0f' $((64 * ${INCREMENTS:-15})))
    url=$(node_url 1)/kv/n
    curl -sf -X POST "$url-lock?lock&ttl=600s"
    background locker kv -X POST "$url-lock?lock&ttl=3s"
    background waiter kv "$url?wait"
    follow stream "$url"
    # The client that waits for the lock has two watchers.
    wait_for 15 has_watchers 4
    node_kill 2
    node_kill 3
    background late kv "$url?wait"
    follow resumed -H 'Last-Event-ID: 2' -w '%{http_code}\n' "$url"
    wait_for 30 logged waiter 'no leader 503'
    wait_for 30 logged stream '^data: {"status":503,"message":"etcdserver: no leader"}'
    wait_for 30 logged late ' 503'
    wait_for 30 logged locker ' 50[34]'
    # An EventSource reconnects only after the status 200.
    wait_for 30 logged resumed '^200'
    logged resumed '^event: error'
}

logins() {
    metric 'grpc_server_started_total{grpc_method="Authenticate"'
}

@test "a password is verified once, for any number of requests and users" {
    local url before i arguments=()
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    url=$(node_url 1)
    for i in $(seq 70); do
        curl -sf "$url/v3/auth/user/add" -d "{\"name\":\"u$i\",\"password\":\"p\"}" >/dev/null
        arguments+=(--next -s -u "u$i:p" "$url/kv/app/a")
    done
    add_people
    before=$(logins)
    curl -s -Z --parallel-immediate -u ann:ann-canary -d 1 -w '%{http_code}\n' "$url/kv/app/[1-40]" >"$DIR/codes"
    is 40 "$(grep -c '^204' "$DIR/codes")"
    is $((before + 1)) "$(logins)"
    for i in 1 2; do
        has_lines 70 'permission denied' curl "${arguments[@]:1}"
        is $((before + 71)) "$(logins)"
    done
}

start_with_jwt() {
    head -c 32 /dev/urandom | base64 >"$BATS_TEST_TMPDIR/key"
    cluster_init 1 --bcrypt-cost 4 --auth-token "jwt,sign-method=HS256,priv-key=$BATS_TEST_TMPDIR/key"
    cluster_start
    add_people
}

# bats test_tags=access
@test "a JSON Web Token is replaced after a change of the roles" {
    local url
    start_with_jwt
    url=$(node_url 1)/kv/app/n
    is " 204" "$(kv -u ann:ann-canary -d 1 "$url")"
    as_root role add one
    is "1 200" "$(kv -u ann:ann-canary "$url")"
    as_root role add two
    is "2 200" "$(kv -u ann:ann-canary -X POST "$url?increment")"
    as_root role add three
    is "n 200" "$(kv -u ann:ann-canary "${url%n}")"
    as_root role add four
    is " 204" "$(kv -u ann:ann-canary -d plain "$url")"
    is "plain 200" "$(kv -u ann:ann-canary "$url")"
    as_root role add five
    is " 204" "$(kv -u ann:ann-canary -d leased "$url?ttl=600")"
    is "leased 200" "$(kv -u ann:ann-canary "$url")"
    as_root role add six
    is " 204" "$(kv -u ann:ann-canary -H 'If-Match: *' -d conditional "$url")"
    is "conditional 200" "$(kv -u ann:ann-canary "$url")"
}

# The list makes a call for each directory, and cannot end while its client reads nothing.
@test "a list continues after its token has been replaced" {
    local url name i
    start_with_jwt
    url=$(node_url 1)/kv/app/
    name=$(head -c 20000 /dev/zero | tr '\0' n)
    curl -sf -u ann:ann-canary -d v "${url}[1000-1999]$name/k" >/dev/null
    curl -s -u ann:ann-canary "$url" | {
        head -c 1 >/dev/null
        for i in 1 2 3 4 5; do
            as_root role add "role$i" >/dev/null
            head -c 1000000 >/dev/null
        done
        tail -n 1 | cut -c 1-20
    } >"$DIR/last"
    is "1999${name:0:16}" "$(<"$DIR/last")"
}

@test "an observer of an election outlives its token" {
    local token
    start_with_jwt
    as_root put app/e/1 first
    as_root put app/e/2 second
    token=$(curl -s "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name": "ann", "password": "ann-canary"}' | jq -r .token)
    background observer curl -sN -H "Authorization: $token" -d '{"name": "YXBwL2U="}' \
        "$(node_url 1)/v3/election/observe"
    wait_for 60 logged observer "$(printf first | base64)"
    as_root role add another
    as_root del app/e/1
    wait_for 60 logged observer "$(printf second | base64)\|error"
    has "$(<"$DIR/observer.log")" "$(printf second | base64)"
}

has_watcher() {
    (($(metric etcd_debugging_mvcc_watcher_total) > 0))
}

@test "a waiting request logs in when authentication is enabled" {
    local url
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    url=$(node_url 1)/kv/app/color
    background waiter curl -s -u ann:ann-canary -w ' %{http_code}\n' "$url?wait&after=1"
    wait_for 60 has_watcher
    add_people
    as_root put app/color blue
    wait_for 60 logged waiter ' [0-9][0-9][0-9]$'
    is "blue 200" "$(<"$DIR/waiter.log")"
}

lock_queue() { # prints the create revisions of the holder and the waiters
    as_root get --prefix app/job/ -w fields | awk '/CreateRevision/ { print $NF }'
}

has_waiter() {
    [[ $(lock_queue | wc -l) == 2 ]]
}

renewals() {
    metric 'grpc_server_handled_total{grpc_code="OK",grpc_method="LeaseKeepAlive"'
}

has_more_renewals() { # COUNT
    (($(renewals) > $1))
}

@test "a request that waits for a lock keeps its place while its token is replaced" {
    local url held queue i
    start_with_jwt
    url=$(node_url 1)/kv/app/job
    held=$(curl -sf -u ann:ann-canary -X POST "$url?lock&ttl=600")
    background waiter curl -s -u ann:ann-canary -X POST -w '%{http_code}\n' "$url?lock&ttl=9"
    wait_for 60 has_waiter
    queue=$(lock_queue)
    # A request gives up after four logins in a row.
    for i in 1 2 3 4; do
        as_root role add "role$i"
        wait_for 60 has_more_renewals "$(renewals)"
    done
    is "$queue" "$(lock_queue)"
    is " 204" "$(kv -u ann:ann-canary -X DELETE "$(node_url 1)$held")"
    wait_for 60 logged waiter '^200'
}

@test "a request whose lease ends while it waits for a lock gets 503" {
    local url held
    start_with_jwt
    url=$(node_url 1)/kv/app/job
    held=$(curl -sf -u ann:ann-canary -X POST "$url?lock&ttl=600")
    background waiter curl -s -u ann:ann-canary -X POST -w '%{http_code}\n' "$url?lock&ttl=900"
    wait_for 60 has_waiter
    as_root lease revoke "$(as_root lease list | tail -n 1)"
    is " 204" "$(kv -u ann:ann-canary -X DELETE "$(node_url 1)$held")"
    wait_for 60 logged waiter '^[0-9][0-9][0-9]$'
    has "$(<"$DIR/waiter.log")" 503
}

@test "increments with an invalid token do not delay those of a user" {
    local url
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    add_people
    url="$(node_url 1)/kv/app/n?increment"
    # The index of this token is ahead of the member's, so each request is held for a second.
    # shellcheck disable=SC2046 # one word for each request
    background others curl -sN --parallel --parallel-immediate --parallel-max 100 -X POST \
        -H 'Authorization: abcdefghijklmnop.999999' -w '\n%{http_code}\n' $(yes "$url" | head -n 100)
    wait_for 60 logged others '^401'
    is 1 "$(curl -sf -u ann:ann-canary -X POST "$url")"
    (($(grep -c '^401' "$DIR/others.log") < 100))
}
