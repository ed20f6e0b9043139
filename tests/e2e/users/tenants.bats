#!/usr/bin/env bats
# Limits of tenants: quotas of prefixes, counts of users, and who sees them.
load ../helper
load ../users
load ../kamaji

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
    DIR=${SOURCE:-} cluster_stop
}

text() { # BYTES
    head -c "$1" /dev/zero | tr '\0' x
}

# uses MEMBER PREFIX "BYTES KEYS": whether the member has counted that much.
uses() {
    is "$3" "$(ctl_on "$1" quota list -w json | jq -r --arg p "$2" \
        '.quotas[] | select(.prefix == $p and (.is_counting | not)) | "\(.bytes) \(.keys)"')"
}

finds() { # TEXT
    has "$(ctl_on 1 endpoint health --cluster --command-timeout 1s 2>&1 || true)" "$1"
}

status_of_put() { # MEMBER KEY VALUE
    curl -s -o answer -w '%{http_code}' -X PUT --data-binary "$3" "$(node_url "$1")/kv/$2"
}

@test "a quota refuses what grows, on every member, after a crash and after a snapshot" {
    local i lease
    cluster_init 3 --snapshot-count 10 --snapshot-catchup-entries 5
    cluster_start
    ctl put /a/old "$(text 94)"
    is 'Quota of "/a/" set' "$(ctl quota set /a/ --bytes 1kB --keys 3)"
    for i in 1 2 3; do wait_for 10 uses "$i" /a/ "100 1"; done
    node_kill 3
    wait_for 15 ctl_on 1 put /a/big "$(text 794)"
    for i in 1 2; do
        wait_for 10 uses "$i" /a/ "900 2"
        refused 'the quota of "/a/" is exceeded: its limit is 1000 bytes, 900 are in use, and the write adds 101' \
            ctl_on "$i" put /a/new "$(text 95)"
        is 507 "$(status_of_put "$i" %2Fa/new "$(text 95)")"
        has "$(<answer)" "900 are in use"
    done
    refused "its limit is 1000 bytes" ctl_on 1 txn <<<"
put /b/x 1
put /a/new $(text 95)

"
    is "" "$(ctl_on 1 get /b/x)"
    # A Txn fits if it deletes enough.
    has "$(ctl_on 1 txn <<<"
del /a/old
put /a/new $(text 194)

")" SUCCESS
    uses 1 /a/ "1000 2"
    wait_for 15 finds "1 prefix uses 80% of the quota"
    has "$(curl -s "$(node_url 1)/metrics")" 'cofre_prefix_quota_used_ratio{prefix="/a/"} 1'
    has "$(ctl_on 1 top --once)" "/a/"

    # Below the present use, everything but growth goes on.
    ctl_on 1 quota set /a/ --bytes 500
    ctl_on 1 put /a/big "$(text 700)"
    refused "its limit is 500 bytes, 906 are in use" ctl_on 1 put /a/big "$(text 701)"
    ctl_on 1 put /b/other "$(text 5000)"
    ctl_on 1 compaction "$(ctl_on 1 get x -w json | jq .header.revision)"
    is "" "$(ctl_on 1 alarm list)"
    ctl_on 1 del /a/big
    lease=$(ctl_on 1 lease grant 100 | awk '{ print $2 }')
    ctl_on 1 put /a/1 "" --lease "$lease"
    ctl_on 1 put /a/2 ""
    refused "its limit is 3 keys, 3 are in use" ctl_on 1 put /a/3 ""
    ctl_on 1 lease revoke "$lease"

    # Nested prefixes count twice, and the inner quota cannot raise the outer one.
    ctl_on 1 quota set /a/n --bytes 1MB
    wait_for 10 uses 1 /a/n "200 1"
    refused 'the quota of "/a/" is' ctl_on 1 put /a/n2 "$(text 400)"

    for i in $(seq 30); do ctl_on 1 put /b/n "$i"; done >/dev/null
    node_start 3
    wait_for 20 uses 3 /a/ "204 2"
    node_kill 2
    node_start 2
    wait_for 20 uses 2 /a/ "204 2"
    is "/a/2 /a/new /b/n /b/other" "$(ctl get "" --from-key --keys-only | xargs)"
    is 1 "$(ctl endpoint hashkv -w json | jq '[.[].HashKV.hash] | unique | length')"

    ctl_on 1 snapshot save saved.db
    ctl quota remove /a/
    refused "quota or limit not found" ctl quota remove /a/
    ctl put /a/n2 "$(text 400)"
    cluster_stop
    cluster_init 1
    "$COFRECTL" snapshot restore saved.db --name m1 --data-dir "$DIR/1.data" \
        --initial-cluster "$(<"$DIR/initial")" --initial-advertise-peer-urls "$(peer_url 1)"
    cluster_start
    uses 1 /a/ "204 2"
    refused "its limit is 500 bytes" ctl put /a/n2 "$(text 400)"
}

@test "malformed limits are refused with their cause" {
    local size
    cluster_init 1
    cluster_start
    for size in 0 -5 1,5GB 4OOMB 100.000 "" 10%; do
        refused "expected a size greater than 0" ctl quota set /a/ --bytes="$size"
    done
    refused "too large" ctl quota set /a/ --bytes 99999999TB
    refused "requires --bytes or --keys" ctl quota set /a/
    refused "requires one prefix" ctl quota set /a/ --each-role --keys 1
    refused "the prefix must not be empty" ctl quota set "" --keys 1
    refused "400 bytes" ctl quota set "$(text 401)" --keys 1
    refused "a cap from 1% to 100%" ctl limit set --user ann --share 10
    has "$(curl -s -d '{"prefix":"L2Ev","max_keys":-1}' "$(node_url 1)/v3/limits/set")" '"code":3'
    is 0 "$(ctl quota list -w json | jq '.quotas | length')"
    ctl quota set /a/ --bytes "1.5 GiB" --keys 100,000
    is "1610612736 100000" "$(ctl quota list -w json | jq -r '.quotas[0] | "\(.max_bytes) \(.max_keys)"')"
}

ann_has() { # FIELD COUNT
    is "$2" "$(as_root limit list -w json | jq ".users[] | select(.name == \"ann\") | .$1")"
}

# bats test_tags=access
@test "a user has its own counts, and sees only its own use" {
    local lease token
    cluster_init 1 --bcrypt-cost 4
    ETCD_IO_THREADS=2 cluster_start
    add_people
    refused "permission denied" as_ann quota set app/ --keys 5
    as_root quota set --each-role --keys 2
    as_root quota set secret/ --keys 1
    as_root put secret/1 1
    as_root limit set --user bob --watches 7
    as_root limit set --user ann --share 10% --watches 1 --connections 50 --leases 1
    is app/ "$(as_ann quota list -w json | jq -r '.quotas[].prefix')"
    is "ann 10" "$(as_ann limit list -w json | jq -r '.users[] | "\(.name) \(.share_percent)"')"
    refused "permission denied" as_ann put secret/2 2
    is "" "$(curl -s "$(node_url 1)/metrics" | grep secret || true)"

    lease=$(as_ann lease grant 100 | awk '{ print $2 }')
    refused '"ann" has reached its limit of 1 leases' as_ann lease grant 100
    node_stop 1
    ETCD_IO_THREADS=2 node_start 1
    wait_for 15 ann_has leases 1
    as_ann lease revoke "$lease"
    # Grants that are not applied yet count too.
    token=$(curl -s "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name": "ann", "password": "ann-canary"}' | jq -r .token)
    curl -s --parallel --parallel-immediate -H "Authorization: $token" -d '{"TTL": 100}' \
        "$(node_url 1)/v3/lease/grant?[1-50]" >/dev/null
    wait_for 10 ann_has connections 0
    ann_has leases 1
    lease=$(as_root lease list | tail -n 1)
    has "$(curl -s -H "Authorization: $token" -d "{\"TTL\": 100, \"ID\": \"$((16#$lease))\"}" \
        "$(node_url 1)/v3/lease/grant")" "lease already exists"

    background first "$COFRECTL" --endpoints="$(endpoints)" --user ann:ann-canary watch app/1
    wait_for 10 ann_has watches 1
    wait_for 10 ann_has connections 1
    refused '"ann" has reached its limit of 1 watches' timeout 60 "$COFRECTL" \
        --endpoints="$(endpoints)" --user ann:ann-canary watch app/2
    as_root limit set --user ann --connections 1
    refused '"ann" has reached its limit of 1 connections' as_ann get app/1
    has "$(curl -s -H "Authorization: $token" "$(node_url 1)/kv/app/1")" "limit of 1 connections"
    kill "$(<"$DIR/first.pid")"
    wait_for 10 ann_has watches 0
    wait_for 10 as_ann get app/1
    as_root limit remove --user ann
    ann_has max_watches 100000
}

@test "without authentication, the limits of an address cover leases and HTTP requests" {
    local lease
    cluster_init 1
    cluster_start
    ctl limit set --user 127.0.0.1 --leases 1
    lease=$(ctl lease grant 100 | awk '{ print $2 }')
    refused '"127.0.0.1" has reached its limit of 1 leases' ctl lease grant 100
    ctl lease revoke "$lease"
    ctl lease grant 100

    background stream curl -sN --max-time 300 -H 'Accept: text/event-stream' "$(node_url 1)/kv/a/"
    wait_for 30 grep -q '^id: ' "$DIR/stream.log"
    ctl limit set --user 127.0.0.1 --connections 1
    refused 'has reached its limit of 1 connections' ctl get a
    kill "$(<"$DIR/stream.pid")"
    wait_for 30 ctl get a
}

# bats test_tags=access
@test "a lease is usable only with permission for its keys in all ranges" {
    local lease key
    cluster_init 1
    cluster_start
    add_people
    as_root role grant-permission app readwrite b
    as_root role grant-permission app readwrite d --from-key
    lease=$(as_ann lease grant 1000 | awk '{ print $2 }')
    for key in app/1 app/2 b d z; do as_ann put "$key" 1 --lease "$lease"; done
    for key in a app0 b0 c; do
        as_ann lease keep-alive --once "$lease"
        as_root put "$key" 1 --lease "$lease"
        refused "permission denied" as_ann lease keep-alive --once "$lease"
        as_root del "$key"
    done
}

quota_is_refused() { # TEXT
    has "$(ctl_on 1 quota set /a/ --keys 1 2>&1 || true)" "$1"
}

@test "a cluster with an etcd refuses limits, and names the member" {
    has_peer ETCD || skip "no stock etcd"
    cluster_init 2
    COFRE=$ETCD node_start 2
    node_start 1
    wait_for 20 node_healthy 1
    wait_for 15 quota_is_refused "cofre: member m2 runs etcd"
    refused "cofre: member m2 runs etcd" ctl_on 1 limit set --user ann --watches 1
    refused "the endpoint does not support tenant limits" ctl_on 2 quota list
}

@test "an etcd member joins a cluster that has had limits" {
    has_peer ETCD || skip "no stock etcd"
    cluster_init 1
    cluster_start
    ctl quota set /a/ --keys 5
    ctl put /a/k v
    free_port >"$DIR/2.client"
    free_port >"$DIR/2.peer"
    ctl member add m2 --learner --peer-urls "$(peer_url 2)"
    # The restart loads the whole log again.
    node_kill 1
    cluster_start
    COFRE=$ETCD node_start 2 --initial-cluster-state existing \
        --initial-cluster "$(<"$DIR/initial"),m2=$(peer_url 2)"
    has_key() { is v "$(ctl_on 2 get "$1" --consistency s --print-value-only)"; }
    wait_for 30 has_key /a/k
    ctl put /a/later v
    wait_for 30 has_key /a/later
}

@test "a range over HTTP has a budget only with limits, and rejections are reported" {
    local i
    cluster_init 1
    (ulimit -S -d 1048576 && node_start 1)
    wait_for 15 node_healthy 1
    text 1000000 >value
    for i in $(seq 40); do ctl put "/a/$i" <value; done >/dev/null
    list() { curl -s -d "{\"key\":\"L2Ev\",\"range_end\":\"L2Ew\",\"limit\":$1}" "$(node_url 1)/v3/kv/range"; }
    is 40 "$(list 0 | jq '.kvs | length')"
    ctl quota set /unused/ --keys 1
    for i in 1 2 3; do has "$(list 0)" "paginate, or use gRPC"; done
    has "$(curl -s "$(node_url 1)/metrics")" 'cofre_refusals_total{reason="limit"} 3'
    wait_for 30 grep -q 'rejected a request that exceeds a limit' "$DIR/1.log"
    wait_for 30 finds "has recently rejected 3 requests"
    is 20 "$(list 20 | jq '.kvs | length')"
}

@test "each tenant that Kamaji creates has a quota, until Kamaji deletes it" {
    kamaji_start
    as root quota set --each-role --bytes 1kB

    kamaji_create one
    kamaji_create two
    as one put /one/pods/a "$(text 900)"
    refused 'the quota of "/one/" is exceeded' as one put /one/pods/b "$(text 900)"
    as two put /two/pods/a "$(text 900)"
    as root quota set /one/ --bytes 2kB
    as one put /one/pods/b "$(text 900)"
    is /two/ "$(as two quota list -w json | jq -r '.quotas[].prefix')"
    # A migration reads the whole prefix at once.
    is 2 "$(as root get /one/ --prefix -w json | jq .count)"

    as root role delete two
    as root del /two/ --prefix
    as root user delete two
    is /one/ "$(as root quota list -w json | jq -r '.quotas[].prefix')"
    refused "permission denied" as two put /two/pods/a 1
    kamaji_create two
    is 0 "$(as two quota list -w json | jq '.quotas[0].bytes')"
}

@test "one prefix is fetched, restored and copied with its leases" {
    local lease
    cluster_init 1
    cluster_start
    lease=$(ctl lease grant 1000 | awk '{ print $2 }')
    ctl put /a/leased 1 --lease "$lease"
    ctl put /a/plain 2
    ctl put /b/secret-canary 3 --lease "$(ctl lease grant 1000 | awk '{ print $2 }')"
    ctl backup save backups
    ctl backup fetch backups a.db --prefix /a/
    is 2 "$("$COFRECTL" snapshot status a.db -w json | jq .totalKey)"
    is 0 "$(grep -c secret-canary a.db || true)"

    ctl lease revoke "$lease"
    ctl put /a/plain changed
    ctl put /a/later 4
    ctl put /b/secret-canary 5
    ctl undo --prefix /a/ --from a.db --yes
    is "/a/leased 1 /a/plain 2 /b/secret-canary 5" "$(ctl get / --prefix | xargs)"
    has "$(ctl lease timetolive "$lease" --keys)" "/a/leased"

    SOURCE=$DIR
    cluster_init 1
    cluster_start
    "$COFRECTL" --endpoints "127.0.0.1:$(<"$SOURCE/1.client")" copy /a/ "$(endpoints)"
    is "/a/leased 1 /a/plain 2" "$(ctl get / --prefix | xargs)"
    has "$(ctl lease list)" "found 1 leases"
    has "$(ctl lease timetolive "$lease" --keys)" "/a/leased"
}

@test "copy takes a large value that follows smaller ones" {
    cluster_init 1
    cluster_start
    text 400000 | ctl put /a/1
    text 1400000 | ctl put /a/2
    SOURCE=$DIR
    cluster_init 1
    cluster_start
    "$COFRECTL" --endpoints "127.0.0.1:$(<"$SOURCE/1.client")" copy /a/ "$(endpoints)"
    is 2 "$(ctl get /a/ --prefix --keys-only | grep -c /a/)"
}

@test "a first call without a user does not lift the quota of its connection" {
    local url call
    kamaji_start
    kamaji_create one
    as root quota set --each-role --bytes 50
    url=https://127.0.0.1:$(<"$DIR/1.client")/etcdserverpb.KV/Put
    printf '\0\0\0\0\x6e\x0a\x06/one/a\x12\x64%s' "$(text 100)" >put
    call=(-s --http2 --cacert ca.pem --cert one.pem --key one.key -D - -o /dev/null
        -w 'connects=%{num_connects}\n' -H 'content-type: application/grpc' --data-binary @put "$url")
    run curl "${call[@]}" -H 'grpcgateway-accept: */*' --next "${call[@]}"
    has "$output" connects=0
    has "$output" "is exceeded"
    is "" "$(as root get /one/a)"
}

# Leaves the small one of two keys that one Txn has written.
delete_with_prev_kv() { # PREFIX
    ctl quota set "$1" --bytes 1kB
    ctl txn <<<"
put ${1}0 1
put ${1}1 $(text 500)

"
    ctl endpoint hashkv # flushes the store
    ctl del "${1}1" --prev-kv
}

@test "a deletion with --prev-kv is counted, and the wrong count of cofre 0.3 is corrected" {
    local old
    old=$("$ROOT/tests/lib/released.sh" f7dcb53 3>&-)
    [ -n "$old" ] || skip "no binaries of f7dcb53"
    cluster_init 1
    COFRE=$old/cofre cluster_start
    delete_with_prev_kv /a/
    uses 1 /a/ "504 1"
    node_stop 1
    cluster_start
    wait_for 30 uses 1 /a/ "5 1"
    delete_with_prev_kv /b/
    uses 1 /b/ "5 1"
}

@test "undo restores a prefix whose quota is full of other keys" {
    import_keys() { seq -f 'k%g=v' "$2" >keys.env && ctl import keys.env --to "$1" >/dev/null; }
    cluster_init 1
    cluster_start
    ctl quota set /a/ --keys 2000
    import_keys /a/deployments/ 1000
    ctl snapshot save a.db
    ctl del /a/ --prefix
    import_keys /a/events/ 2000
    ctl undo --prefix /a/ --from a.db --yes
    is 1000 "$(ctl get /a/deployments/ --prefix --keys-only | grep -c /a/)"
    is "" "$(ctl get /a/events/ --prefix)"
}

@test "undo shrinks the values of a full prefix before it enlarges others" {
    import_values() { seq -f "k%04g=$(text "$2")" 1000 >keys.env && ctl import keys.env --to "$1" >/dev/null; }
    cluster_init 1
    cluster_start
    import_values /a/config/ 100
    import_values /a/status/ 1
    ctl snapshot save a.db
    import_values /a/config/ 1
    import_values /a/status/ 200
    ctl quota set /a/ --bytes 231000
    wait_for 30 uses 1 /a/ "231000 2000"
    ctl undo --prefix /a/ --from a.db --yes
    uses 1 /a/ "131000 2000"
}

@test "undo's own transactions do not keep each other out of a nearly full quota" {
    import_values() { seq -f "k%04g=$(text "$1")" 1000 >keys.env && ctl import keys.env --to /a/ >/dev/null; }
    cluster_init 1
    cluster_start
    import_values 2001
    ctl snapshot save a.db
    import_values 2000
    ctl quota set /a/ --bytes 2009000
    wait_for 30 uses 1 /a/ "2008000 1000"
    ctl undo --prefix /a/ --from a.db --yes
    uses 1 /a/ "2009000 1000"
}

# Whether a user may attach a key to a lease can change before the Txn is applied.
@test "a Txn that names the lease of another user is checked against its quota" {
    local lease token
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    add_people
    as_root quota set app/ --bytes 5
    lease=$(as_root lease grant 100 | awk '{ print $2 }')
    as_root put secret 1 --lease "$lease"
    token=$(curl -s "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name": "ann", "password": "ann-canary"}' | jq -r .token)
    has "$(curl -s -H "Authorization: $token" "$(node_url 1)/v3/kv/txn" -d "{
        \"success\": [{\"request_put\": {\"key\": \"$(printf app/long | base64)\"}}],
        \"failure\": [{\"request_put\": {\"key\": \"$(printf app/ | base64)\",
            \"lease\": \"$((16#$lease))\"}}]}")" "is exceeded"
}

@test "an event stream says that a revision is too large" {
    local i puts=()
    cluster_init 1
    ulimit -S -d 327680
    cluster_start
    # Each byte takes six in JSON.
    for i in $(seq 12); do
        head -c 1000000 /dev/zero | tr '\0' '\1' | ctl put "a/$i"
        puts+=("{\"request_put\": {\"key\": \"$(printf "a/%s" "$i" | base64)\", \"ignore_value\": true}}")
    done
    background events curl -sN --max-time 300 -H 'Accept: text/event-stream' "$(node_url 1)/kv/a/"
    wait_for 30 grep -q '^id: ' "$DIR/events.log"
    curl -sf "$(node_url 1)/v3/kv/txn" -d "{\"success\": [$(IFS=,; echo "${puts[*]}")]}"
    wait_for 60 grep -q '^event: too_large' "$DIR/events.log"
    sed -n 's/^data: //p' "$DIR/events.log" | jq -e .revision
}

@test "a follower lists the keys of a large lease" {
    local lease i name
    cluster_init 3
    cluster_start
    lease=$(ctl lease grant 1000 | awk '{ print $2 }')
    name=$(head -c 100000 /dev/zero | tr '\0' k)
    for i in $(seq 180); do ctl put "$i$name" 1 --lease "$lease" >/dev/null; done
    for i in 1 2 3; do
        is 180 "$(ctl_on "$i" lease timetolive "$lease" --keys -w json | jq '.keys | length')"
    done
}

@test "a follower applies a backlog of small, expensive entries in several passes" {
    local lead slow i puts
    cluster_init 3
    cluster_start
    lead=$(leader)
    slow=$((lead % 3 + 1))
    for i in {1..10}; do text 1000000 | ctl_on "$lead" put "k$i"; done
    puts=$(for i in {1..10}; do printf 'k%s' "$i" | base64; done |
        jq -Rn '{success: [inputs | {requestPut: {key: ., ignoreValue: true}}]}')
    node_signal "$slow" STOP
    for i in {1..12}; do curl -sf -o /dev/null -d "$puts" "$(node_url "$lead")/v3/kv/txn"; done
    node_signal "$slow" CONT
    wait_for 60 ctl_on "$slow" get x
    curl -s "$(node_url "$slow")/metrics" |
        awk '$1 == "cofre_loop_pass_work_max_bytes" { most = $2 } END { exit !(most > 0 && most < 150e6) }'
}

@test "a leader with 512 MiB keeps at most 64 MiB of log for a lagging follower" {
    local first bytes
    cluster_init 3
    ulimit -S -d 1048576
    # The leader waits for a silent follower for at least one election timeout.
    cluster_start --election-timeout 5000
    ulimit -S -d "$(ulimit -H -d)"
    first=$(leader)
    node_signal $((first % 3 + 1)) STOP
    head -c 1400000 /dev/urandom >"$DIR/value"
    curl -sf -T "$DIR/value" "$(node_url "$first")/kv/a[1-70]"
    bytes=$(curl -sf "$(node_url "$first")/metrics" | awk '$1 == "cofre_raft_log_bytes" { printf "%d", $2 }')
    node_signal $((first % 3 + 1)) CONT
    echo "log: $bytes bytes"
    ((bytes > 0 && bytes <= 66 << 20))
}
