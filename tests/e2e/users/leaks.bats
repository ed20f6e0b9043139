#!/usr/bin/env bats
# Data that users must not access, and secrets that must not be written to files or logs.
# bats file_tags=access
load ../helper
load ../users

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

# ---- changes of permissions

# watching LOG ARG...: runs a watch in the background until the cluster is stopped.
watching() {
    "$COFRECTL" --endpoints "$(endpoints)" "${@:2}" >"$1" 2>&1 3>&- &
    echo $! >"$DIR/$1.pid"
}

@test "a watch ends when its user may no longer see the keys" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    watching before.log watch app/b
    add_people
    # This watch began before authentication was enabled.
    wait $! || true
    has "$(cat before.log)" "canceled"
    watching watch.log --user ann:ann-canary watch app/ --prefix
    local watch=$!
    sees() { as_root put app/a "$1" && grep -qx "$1" watch.log; }
    wait_for 10 sees one
    as_root role revoke-permission app app/ --prefix
    as_root put app/a secret
    wait "$watch" || true
    has "$(cat watch.log)" "canceled"
    has "$(cat watch.log)" "permission denied"
    is 0 "$(grep -c secret watch.log)"
}

# ---- calls that gave access without permission in other implementations

@test "a Txn inside a Txn reads and writes no more than its user may" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    ctl put secret s3cret
    add_people
    local token inner outer
    token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
    # Accesses the key "secret" in both branches, and in a nested transaction.
    for inner in '{"requestRange":{"key":"c2VjcmV0"}}' \
        '{"requestPut":{"key":"c2VjcmV0","value":"MQ=="}}' \
        '{"requestDeleteRange":{"key":"c2VjcmV0","prevKv":true}}' \
        '{"requestTxn":{"success":[{"requestRange":{"key":"c2VjcmV0"}}]}}' \
        '{"requestTxn":{"compare":[{"key":"c2VjcmV0","target":"VALUE","value":"cw==","result":"GREATER"}]}}'; do
        for outer in success failure; do
            run curl -s "$(node_url 1)/v3/kv/txn" -H "Authorization: $token" \
                -d "{\"$outer\":[{\"requestTxn\":{\"success\":[$inner]}}]}"
            has "$output" "permission denied"
        done
    done
    is "$(printf 'secret\ns3cret')" "$(as_root get secret)"
}

@test "a user without read permission gets no previous values" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    ctl put box s3cret
    ctl role add poster
    ctl role grant-permission poster write box
    add_people
    as_root user grant-role ann poster
    refused "permission denied" as_ann put box 1 --prev-kv
    refused "permission denied" as_ann del box --prev-kv
    refused "permission denied" as_ann get box
    is OK "$(as_ann put box 1)"
}

@test "listing and revoking a lease need permission for its keys" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    local lease
    lease=$(ctl lease grant 600 | cut -d' ' -f2)
    ctl put secret 1 --lease "$lease"
    add_people
    refused "permission denied" as_ann lease revoke "$lease"
    refused "permission denied" as_ann lease timetolive "$lease" --keys
    refused "permission denied" as_ann lease list
    refused "permission denied" as_ann put app/a 1 --lease "$lease"
    has "$(as_ann lease timetolive "$lease")" remaining
    refused "user name is empty" ctl lease timetolive "$lease"
}

# Such an entry would delay the lease's renewals while the leader is behind.
@test "a revocation without permission is not written to the log" {
    head -c 32 /dev/urandom | base64 >secret
    cluster_init 1 --bcrypt-cost 4 --auth-token "jwt,sign-method=HS256,priv-key=$PWD/secret"
    cluster_start
    local lease token before
    lease=$(ctl lease grant 600 | cut -d' ' -f2)
    ctl put secret 1 --lease "$lease"
    add_people
    token=$(curl -s "$(node_url 1)/v3/auth/authenticate" -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
    post() { curl -s -H "Authorization: $token" "$(node_url 1)/v3/$1" -d "$2"; }
    log_index() { post maintenance/status '{}' | jq -er .raftIndex; }
    check_rejections() { # TEXT
        before=$(log_index)
        for _ in {1..20}; do
            has "$(post lease/revoke "{\"ID\":\"$((16#$lease))\"}")" "$1"
        done
        # The node may write a few entries of its own.
        (($(log_index) - before < 20))
    }
    check_rejections "permission denied"
    as_root role add other
    check_rejections "revision of auth store is old"
}

@test "members, open-ended watches and alarms need permission" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    ctl put zzz s3cret
    add_people
    local range body line
    refused "user name is empty" ctl member list
    local token
    token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
    # Ranges from app/ on, and of all keys, from the first revision on.
    for range in '"key":"YXBwLw=="' '"key":"AA=="'; do
        # Reads the first response, and leaves the stream open.
        read -r line < <(curl -sN --max-time 60 "$(node_url 1)/v3/watch" \
            -H "Authorization: $token" -d "{\"create_request\":
                {$range,\"range_end\":\"AA==\",\"start_revision\":\"1\"}}" 3>&-)
        has "$line" "permission denied"
    done
    refused "user name is empty" ctl alarm list
    for body in '{"action":"ACTIVATE","alarm":"NOSPACE"}' \
        '{"action":"DEACTIVATE","alarm":"NOSPACE"}'; do
        has "$(curl -s "$(node_url 1)/v3/maintenance/alarm" \
            -H "Authorization: $token" -d "$body")" "permission denied"
    done
    has "$(curl -s "$(node_url 1)/v3/maintenance/alarm" \
        -d '{"action":"ACTIVATE","alarm":"NOSPACE"}')" "user name is empty"
    is "" "$(as_root alarm list)"
}

# ---- every path of the gateway, by the table of who may call what

# Prints "PATH NEED" for each path.
gateway_needs() {
    sed -nE 's,^ *X\([^,]*\, *[^,]*\, *[^,]*\, *([A-Z]+)\, *[A-Z]+\, *PATH\("([^"]*)".*,/v3/\2 \1,p' \
        "$ROOT/node/wire/proto/rpcs.h"
}

@test "the JSON gateway has the same access rules as gRPC" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    add_people
    local token path need body count=0
    token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
    while read -r path need; do
        case $path$need in
        /v3/auth/statusENTRY | /v3/watchKEYS) continue ;; # any user, see above
        *ADMIN | *USER | *ENTRY) ;;
        *) continue ;; # depends on the keys
        esac
        count=$((count + 1))
        echo "$path $need"
        body='{}'
        [ "$path" != /v3/auth/user/get ] || body='{"name":"root"}'
        has "$(curl -s --max-time 60 "$(node_url 1)$path" -d "$body")" \
            "user name is empty"
        [ "$need" != ADMIN ] ||
            has "$(curl -s --max-time 60 "$(node_url 1)$path" -d "$body" \
                -H "Authorization: $token")" "permission denied"
    done < <(gateway_needs)
    [ "$count" -ge 30 ]
    # The request of the web console.
    path="$(node_url 1)/ui/status?member=$(printf %u "0x$(as_root member list | cut -d, -f1)")"
    is 401 "$(curl -s -o /dev/null -w '%{http_code}' "$path")"
    has "$(curl -s "$path" -H "Authorization: $token")" '"version"'
}

# ---- secrets

@test "files and logs contain no password and no token" {
    cluster_init 1 --bcrypt-cost 4 --log-level debug --snapshot-count 5
    cluster_start
    add_people
    refused "invalid user ID" ctl --user ann:wrong-canary get app/a
    local token i
    token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" \
        -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
    echo new-canary | as_root user passwd ann --interactive=false
    for i in $(seq 20); do as_root put "app/$i" 1; done
    curl -s "$(node_url 1)/metrics" >"$DIR/metrics"
    ctl_on 1 --user root:r00t-canary snapshot save "$DIR/image.db"
    node_stop 1
    is "" "$(grep -rlaF -- -canary "$DIR")"
    # A simple token has a random part and the index of its entry. The log has the random
    # part, because all members need it.
    is "" "$(grep -laF -- "$token" "$DIR/1.log" "$DIR/metrics" "$DIR/image.db")"
}

@test "a core file contains no memory of the node" {
    cluster_init 1
    cluster_start
    is 00000000 "$(cat "/proc/$(<"$DIR/1.pid")/coredump_filter")"
}

# Prints the log, each page and the metrics of a node that has started.
everything_shown() {
    local path
    wait_for 15 node_healthy 1 || return
    for path in debug/vars debug/requests metrics version health 'readyz?verbose' ui/recent.json; do
        curl -s "$(node_url 1)/$path"
    done
    node_stop 1
    cat "$DIR/1.log"
}

@test "no log, page, metric or error message has a secret setting" {
    local closed shown
    closed=127.0.0.1:$(free_port)
    cluster_init 1 --log-level debug
    export AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=1-canary AWS_SESSION_TOKEN=2-canary \
        AWS_ENDPOINT_URL=http://$closed HTTPS_PROXY=http://u:3-canary@$closed NO_PROXY='' no_proxy=''
    node_start 1 --discovery-password 4-canary --discovery-password=5-canary \
        --witness "https://u:6-canary@$closed/w"
    shown=$(everything_shown)
    has "$shown" '"--discovery-password=(hidden)"'
    ETCD_DISCOVERY_PASSWORD='"7-canary"' ETCD_ROOT_PASSWORD=8-canary \
        ETCD_WITNESS=https://u:9,@-canary@$closed/w node_start 1
    shown+=$(everything_shown)
    node_start 1 --witness s3://bucket/w
    shown+=$(everything_shown)
    # Settings that are refused.
    printf 'listen-client-urls: ftp://u:10-canary@h\ndiscovery-password: 11-canary\n' >config.yml
    for flag in --discovery-pasword=12-canary --config-file=config.yml \
        --witness={s3,ftp}://u:13-canary@bucket/w --witness=https://u:a/15-canary@h/w --listen-peer-urls=http://u:14-canary@h/path; do
        run timeout 60 "$COFRE" --listen-client-urls "$(node_url 1)" --advertise-client-urls "$(node_url 1)" \
            --listen-peer-urls "$(peer_url 1)" "$flag"
        [[ $status == [12] ]]
        shown+=$output
    done
    is "" "$(grep -F -- -canary <<<"$shown")"
}
