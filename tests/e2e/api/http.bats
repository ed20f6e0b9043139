#!/usr/bin/env bats
# HTTP/1.1 on the client port: health checks, version and metrics.
load ../helper

setup_file() {
    cluster_init 3
    cluster_start
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

# get PATH [CURL-ARG...]: sets $code, $type and $body to the response's status,
# content type and body.
get() {
    local path=$1
    shift
    code=$(curl -s --max-time 60 -o "$BATS_TEST_TMPDIR/body" \
        -w '%{http_code} %{content_type}' "$@" "$(node_url 1)$path")
    type=${code#* }
    code=${code%% *}
    body=$(cat "$BATS_TEST_TMPDIR/body")
}

@test "/health" {
    get /health
    is "200" "$code"
    is '{"health":"true","reason":""}' "$body"
    get '/health?serializable=true&exclude=NOSPACE'
    is '{"health":"true","reason":""}' "$body"
    get /health -X POST
    is 405 "$code"
}

@test "/livez and /readyz" {
    for path in /livez /readyz; do
        get "$path"
        is "200 ok" "$code $body"
        has "$type" "text/plain"
    done
    get '/livez?verbose'
    is "$(printf '[+]serializable_read ok\nok')" "$body"
    get '/readyz?verbose'
    is "$(printf '[+]%s ok\n' data_corruption linearizable_read non_learner \
        serializable_read)" "$(grep '^\[[-+]' <<<"$body" | sort)"
    has "$body" "[i]3 voters, "
    get '/readyz?verbose&exclude=non_learner'
    [ -z "$(grep non_learner <<<"$body")" ]
    get /readyz/linearizable_read
    is "200 ok" "$code $body"
    get /readyz/nonsense
    is 404 "$code"
    get /livez -X PUT
    is 405 "$code"
}

@test "/version" {
    get /version
    is 200 "$code"
    has "$type" application/json
    # Clients parse the three numbers of the version.
    jq -e '.etcdserver | test("^3\\.[0-9]+\\.[0-9]+$")' <<<"$body"
    jq -e '.etcdcluster | test("^3\\.[0-9]+\\.[0-9]+$")' <<<"$body"
}

@test "/metrics" {
    local name
    ctl put /measured 1
    get /metrics
    is 200 "$code"
    has "$type" "text/plain; version=0.0.4"
    for name in etcd_server_has_leader etcd_server_is_leader \
        etcd_server_leader_changes_seen_total \
        etcd_server_proposals_committed_total \
        etcd_server_proposals_applied_total \
        etcd_server_proposals_pending etcd_server_proposals_failed_total \
        etcd_mvcc_db_total_size_in_bytes \
        etcd_disk_wal_fsync_duration_seconds_count \
        etcd_disk_backend_commit_duration_seconds_count \
        process_resident_memory_bytes; do
        grep -q "^${name}[ {]" <<<"$body" || {
            echo "no metric $name"
            return 1
        }
    done
    has "$body" "# TYPE etcd_server_has_leader gauge"
    is 1 "$(awk '$1 == "etcd_server_has_leader" { print $2 }' <<<"$body")"
    # Each name is described once, and every line is a comment or a sample.
    is "" "$(grep '^# TYPE' <<<"$body" | sort | uniq -d)"
    is "" "$(grep -vE '^#|^[a-zA-Z_:][a-zA-Z0-9_:]*(\{.*\})? [0-9eE.+-]+(Inf|NaN)?$' \
        <<<"$body" | grep -vE ' (NaN|\+Inf)$')"
}

# used PROGRAM: prints the names and types of the metrics of a server after some
# calls.
used() {
    (
        cluster_init 1 --metrics=extensive
        trap cluster_stop EXIT
        COFRE=$1
        node_start 1
        wait_for 15 node_healthy 1
        {
            ctl put /a 1
            ctl get /a
            ctl txn <<<$'\n\nput /b 1\n\n\n'
            ctl lease grant 100
            ctl endpoint hashkv
            ctl snapshot save "$DIR/image"
            ctl compact 2
            ctl defrag
            ctl alarm list
            curl -sf "$(node_url 1)/readyz"
        } >&2
        curl -sf "$(node_url 1)/metrics" |
            sed -n 's/^# TYPE //p' | LC_ALL=C sort
    )
}

@test "/metrics: every metric of etcd, or the reason for its absence" {
    [ -n "${ETCD:-}" ] || skip "no etcd to compare with"
    local ours theirs name reason missing=
    ours=$(used "$COFRE")
    theirs=$(used "$ETCD")
    [ "$(wc -l <<<"$theirs")" -gt 100 ]
    while IFS=$'\t' read -r name reason; do
        [[ $name != \#* && -n $name ]] || continue
        [ -n "$reason" ]
        # Each metric that the list marks as missing exists in etcd and not in cofre.
        [[ $name == \?* ]] || grep -q "^${name%\*}" <<<"$theirs" ||
            missing+="listed: $name"$'\n'
        name=${name#\?}
        ! grep -q "^${name%\*}" <<<"$ours" || missing+="ours: $name"$'\n'
        case $name in
        *\*) theirs=$(grep -v "^${name%\*}" <<<"$theirs") ;;
        *) theirs=$(grep -v "^$name " <<<"$theirs") ;;
        esac
    done <"$ROOT/tests/e2e/metrics_absent.txt"
    # All other metrics of etcd exist in cofre, with the same types.
    missing+=$(LC_ALL=C comm -13 <(echo "$ours") <(echo "$theirs"))
    is "" "$missing"
}

value() { # of a series of member 1
    curl -sf "$(node_url 1)/metrics" | awk -v name="$1" '$1 == name { print $2 }'
}

@test "/metrics: correct values, with etcd's labels" {
    local put='{op="Put",success="true",version="v3"}' before i
    before=$(value "etcd_server_apply_duration_seconds_count$put")
    for i in 1 2 3 4 5; do ctl_on 1 put "/n$i" 12345678 >/dev/null; done
    is $((before + 5)) \
        "$(value "etcd_server_apply_duration_seconds_count$put")"
    [ "$(value 'etcd_server_request_duration_seconds_count{success="true",type="Put"}')" \
        -ge 5 ]
    before=$(value etcd_debugging_mvcc_total_put_size_in_bytes)
    ctl_on 1 put /size 12345 >/dev/null
    is $((before + 10)) \
        "$(value etcd_debugging_mvcc_total_put_size_in_bytes)"
    is 0 "$(value etcd_debugging_mvcc_db_compaction_last)"
    ctl_on 1 compact "$(ctl_on 1 get x -w json | jq .header.revision)"
    compacted() {
        [ "$(value etcd_debugging_mvcc_db_compaction_last)" != 0 ]
    }
    wait_for 10 compacted
    is 1 "$(value \
        etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count)"
    ctl lease grant 1
    expired() {
        [ "$(curl -sf "$(node_url 1)/metrics" "$(node_url 2)/metrics" \
            "$(node_url 3)/metrics" | awk '
            $1 == "etcd_debugging_server_lease_expired_total" { n += $2 }
            END { print n }')" = 1 ]
    }
    wait_for 15 expired
    is 1 "$(value 'etcd_debugging_lease_ttl_total_bucket{le="2"}')"
}

# Scripts match the text, and every Prometheus library writes labels in this order.
@test "/metrics: labels in alphabetical order" {
    ctl put a b
    get /metrics
    is "" "$(grep -v '^#' <<<"$body" | sed -n 's/^[^ {]*{\(.*\)} [^ ]*$/\1/p' |
        sed 's/="[^"]*"//g; s/,le$//' | sort -u | while read -r labels; do
            [ "$labels" = "$(tr , '\n' <<<"$labels" | LC_ALL=C sort |
                paste -sd,)" ] || echo "$labels"
        done)"
}

@test "unknown paths return 404" {
    for path in / /v1/keys /healthz /member; do
        get "$path"
        is 404 "$code"
        is "404 page not found" "$body"
    done
}

@test "HTTP keep-alive" {
    is "200 200 1" "$(curl -s -o /dev/null -o /dev/null \
        -w '%{http_code} ' "$(node_url 1)/health" "$(node_url 1)/version")$(
        curl -sv "$(node_url 1)/health" "$(node_url 1)/version" 2>&1 |
            grep -c 'Connected to')"
}

@test "HTTP/1.1 and gRPC at the same time on one port" {
    local pids=() pid
    for _ in 1 2 3 4 5 6 7 8; do
        curl -sf --max-time 60 "$(node_url 1)/readyz" >/dev/null 3>&- &
        pids+=("$!")
        ctl_on 1 put /mixed 1 >/dev/null 3>&- &
        pids+=("$!")
    done
    for pid in "${pids[@]}"; do wait "$pid"; done
}

@test "the peer port: /version, /members and the probe" {
    local url
    url=$(peer_url 1)
    curl -sf "$url/version" | jq -e .etcdserver
    is '["m1","m2","m3"]' \
        "$(curl -sf "$url/members" | jq -c 'map(.name) | sort')"
    is "$(ctl member list -w json | jq -r '.header.cluster_id' | wc -l)" \
        "$(curl -sfi "$url/members" | grep -ci '^x-etcd-cluster-id: ')"
    has "$(curl -sf "$url/raft/probing")" '"OK":true'
}

# This test is the last one, because it leaves the cluster without a quorum.
@test "without a leader: /livez succeeds, /readyz fails with the reason" {
    node_kill 2
    node_kill 3
    wait_for 10 no_leader
    get /health
    is 503 "$code"
    has "$body" 'RAFT NO LEADER'
    get /livez
    is "200 ok" "$code $body"
    get /readyz
    is 503 "$code"
    has "$body" "[-]linearizable_read failed: "
    get '/health?serializable=true'
    is 200 "$code"
}

no_leader() {
    curl -s --max-time 2 "$(node_url 1)/health" | grep -q "NO LEADER"
}
