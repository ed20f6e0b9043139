#!/usr/bin/env bats
# The audit log of changes and rejected calls, and the rotation of both logs by the node or by
# logrotate.
load ../helper
load ../proxy
load ../users
load ../websocket
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    if [ -n "${WS:-}" ]; then exec {WS}>&-; fi
    show_logs
    cluster_stop
    if mountpoint -q "$DIR/disk"; then umount "$DIR/disk"; fi
}

audit_start() { # FLAG...
    cluster_init 1 --bcrypt-cost 4
    AUDIT=$DIR/audit/log.json
    cluster_start --audit-log "$AUDIT" "$@"
}

# tells FILTER: whether the log has a line that matches the jq filter. All lines must be JSON.
tells() {
    jq -e -s "map(select($1)) | length > 0" "$AUDIT" >/dev/null
}

told() { # FILTER
    wait_for 10 tells "$1" || {
        tail -n 20 "$AUDIT" >&2
        return 1
    }
}

count() { # FILTER
    jq -s "map(select($1)) | length" "$AUDIT"
}

b64() {
    printf %s "$1" | base64 -w0
}

post() { # PATH JSON [ARG...]
    local path=$1 json=$2
    shift 2
    curl -s "$(node_url 1)/v3/$path" -d "$json" "$@"
}

# bats test_tags=access
@test "each kind of access has a line, and none contains a secret" {
    local lease token
    audit_start
    add_people
    told '.method == "Auth/AuthEnable" and .result == "OK"'
    told '.method == "Auth/RoleGrantPermission" and .request.name == "app" and
        .request.permType == "READWRITE" and .keys[0] ==
        {"op": "grant", "key": "app/", "range_end": "app0"}'
    told '.method == "Auth/Authenticate" or .method == "Auth/UserAdd" and .request.name == "ann"'

    as_ann put app/grpc value-canary
    told '.user == "ann" and .auth == "token" and .address == "127.0.0.1" and
        .method == "KV/Put" and .keys == [{"op": "put", "key": "app/grpc"}] and
        .revision > 1 and .result == "OK" and (has("error") | not)'
    told '.method == "Auth/Authenticate" and .user == "ann" and .auth == "password"'

    # Calls by JSON and by a websocket.
    token=$(post auth/authenticate '{"name":"ann","password":"ann-canary"}' | jq -r .token)
    [ "$token" != null ]
    post kv/put "{\"key\":\"$(b64 app/json)\",\"value\":\"$(b64 value-canary)\"}" \
        -H "Authorization: $token"
    told '.user == "ann" and .keys[0].key == "app/json" and .address == "127.0.0.1"'
    ws_open /v3/kv/put "Sec-WebSocket-Protocol: Bearer, $token"
    ws_frame 81 "{\"key\":\"$(b64 app/ws)\",\"value\":\"$(b64 value-canary)\"}"
    ws_rest >/dev/null
    told '.user == "ann" and .keys[0].key == "app/ws" and .address == "127.0.0.1"'

    # The line of a transaction has the changed keys. A transaction without a change has no
    # line.
    as_ann txn <<<'version("app/grpc") = "1"

put app/t1 value-canary
del app/json
get app/ws

put app/never value-canary
'
    told '.method == "KV/Txn" and .keys == [{"op": "put", "key": "app/t1"},
        {"op": "delete", "key": "app/json"}]'
    as_ann txn <<<'version("app/grpc") = "9"

put app/never value-canary

get app/ws
'
    as_ann del app/nothing

    # Leases that are revoked, and that expire.
    lease=$(as_ann lease grant 600 | cut -d' ' -f2)
    as_ann put app/lease1 value-canary --lease "$lease"
    as_ann put app/lease2 value-canary --lease "$lease"
    as_ann lease revoke "$lease"
    told ".method == \"Lease/LeaseRevoke\" and .request.ID == \"$(sed 's/^0*//' <<<"$lease")\" and
        .user == \"ann\" and (.keys | map(.key) | sort) == [\"app/lease1\", \"app/lease2\"]"
    lease=$(as_ann lease grant 1 | cut -d' ' -f2)
    as_ann put app/short value-canary --lease "$lease"
    told '.method == "Lease/Expired" and .user == "" and .keys == [{"op": "delete", "key": "app/short"}]'

    # Membership changes, compactions, and operations on this member only.
    as_root compact 3
    told '.method == "KV/Compact" and .user == "root" and .request == {"revision": 3}'
    local closed
    closed=http://127.0.0.1:$(free_port)
    as_root member add m2 --learner --peer-urls "$closed"
    told '.method == "Cluster/MemberAdd" and .user == "root" and .result == "OK" and
        .request == {"peerURLs": ["'"$closed"'"], "isLearner": true}'
    as_root defrag
    told '.method == "Maintenance/Defragment" and .user == "root" and .result == "OK"'
    as_root snapshot save backup.db
    told '.method == "Maintenance/Snapshot" and .user == "root" and .result == "OK"'

    # Refused calls: without permission, with a wrong password, without a token, with an
    # invalid one.
    refused "permission denied" as_ann put other value-canary
    told '.user == "ann" and .result == "PermissionDenied" and .keys == [{"op": "put", "key": "other"}] and
        .error == "etcdserver: permission denied" and (has("revision") | not)'
    refused "permission denied" as_ann get secret --prefix
    told '.method == "KV/Range" and .user == "ann" and
        .keys == [{"op": "read", "key": "secret", "range_end": "secreu"}]'
    refused "permission denied" as_ann user delete root
    told '.method == "Auth/UserDelete" and .user == "ann" and .request.name == "root" and .result == "PermissionDenied"'
    refused "permission denied" as_ann compact 1
    told '.method == "KV/Compact" and .user == "ann" and .result == "PermissionDenied"'
    refused "invalid user ID or password" ctl --user ann:wrong-canary get app/a
    told '.method == "Auth/Authenticate" and .user == "" and .auth == "none" and
        .request.name == "ann" and (.error | contains("invalid user ID or password"))'
    refused "user name is empty" ctl put app/a value-canary
    told '.method == "KV/Put" and .user == "" and .auth == "none" and .keys[0].key == "app/a" and
        (.error | contains("user name is empty"))'
    post kv/range "{\"key\":\"$(b64 app/a)\"}" -H 'Authorization: token-canary.1'
    told '.method == "KV/Range" and .result == "Unauthenticated" and .user == ""'
    refused "permission denied" timeout 20 "$COFRECTL" --endpoints="$(endpoints)" \
        --user ann:ann-canary watch secret
    told '.method == "Watch/Watch" and .user == "ann" and .keys[0].key == "secret"'

    # Through a proxy, the address is that of the proxy.
    proxy_start proxy
    through proxy --user ann:ann-canary put app/proxy value-canary
    told '.user == "ann" and .keys[0].key == "app/proxy"'

    node_stop 1
    is 0 "$(count '.keys[0].key == "app/never" or .keys[0].key == "app/nothing"')"
    is 0 "$(grep -c -e canary -e "$token" "$AUDIT")"
    is 600 "$(stat -c %a "$AUDIT")"
}

# bats test_tags=access
@test "text from clients is escaped" {
    audit_start
    ctl put $'a"\\\n\e[31m\x7f\xff' 1
    told '.method == "KV/Put"'
    is 1 "$(wc -l <"$AUDIT")"
    is "$(printf 'a"\\\n\e[31m\x7f\xff' | base64)" "$(jq -r '.keys[0].key_base64' "$AUDIT")"
    is "" "$(LC_ALL=C tr -d '\n -~\177' <"$AUDIT")"
}

@test "only some methods and keys" {
    audit_start --audit-log-methods KV,auth/roleadd --audit-log-prefix /a/,/b/
    ctl put /a/1 x
    ctl put /c/1 x
    ctl put /b/1 x
    ctl del / --prefix
    ctl role add r
    ctl user add u:p
    ctl lease grant 100
    ctl put /b/last x
    told '.keys[0].key == "/b/last"'
    is "KV/Put /a/1
KV/Put /b/1
KV/DeleteRange /
Auth/RoleAdd null
KV/Put /b/last" "$(jq -r '"\(.method) \(.keys[0].key)"' "$AUDIT")"
}

# bats test_tags=access
@test "without authentication the client's certificate identifies the caller" {
    local url
    new_ca ca
    new_cert server ca serverAuth IP:127.0.0.1
    new_cert client ca clientAuth DNS:client
    cluster_init 1
    AUDIT=$DIR/audit.json
    url=https://127.0.0.1:$(<"$DIR/1.client")
    node_start 1 --audit-log "$AUDIT" --listen-client-urls "$url" --advertise-client-urls "$url" \
        --cert-file server.pem --key-file server.key --client-cert-auth --trusted-ca-file ca.pem
    wait_for 15 "$COFRECTL" --endpoints "$url" --cacert ca.pem --cert client.pem --key client.key put a 1
    told '.user == "client" and .auth == "certificate" and .address == "127.0.0.1" and .keys[0].key == "a"'
}

@test "a full disk blocks no calls, and the lines are written later" {
    local i
    cluster_init 1
    AUDIT=$DIR/disk/log.json
    mkdir "$DIR/disk"
    mount -t tmpfs -o size=64k tmpfs "$DIR/disk" || skip "no file system can be mounted here"
    cluster_start --audit-log "$AUDIT"
    head -c 60k /dev/zero >"$DIR/disk/ballast" || true
    for ((i = 0; i < 60; i++)); do
        ctl put "full/$i/$(printf '%0200d' 0)" x
    done
    wait_for 10 grep -q "cannot write the audit log.*No space left" "$DIR/1.log"
    ctl put full/more x
    rm "$DIR/disk/ballast"
    told '.keys[0].key == "full/more"'
    is 61 "$(count true)"
    wait_for 10 grep -q "resumed writing the audit log" "$DIR/1.log"
    curl -s "$(node_url 1)/metrics" >metrics
    grep -qx 'cofre_audit_log_lines_total 61' metrics
    grep -qx 'cofre_audit_log_lost_lines_total 0' metrics
    node_stop 1
}

@test "logrotate: rename and SIGHUP, or copytruncate" {
    local log=$PWD/node.log
    audit_start --log-outputs "$log"
    rotate() { # LINE...
        printf '%s {\nrotate 3\nmissingok\n%s\n}\n' "$AUDIT $log" "$*" >rotate.conf
        if command -v logrotate >/dev/null; then
            chmod 644 rotate.conf
            logrotate -f -s rotate.state rotate.conf
        elif [[ $* = *copytruncate* ]]; then
            cp "$AUDIT" "$AUDIT.1" && : >"$AUDIT"
        else
            mv "$AUDIT" "$AUDIT.1"
            mv "$log" "$log.1"
            node_signal 1 HUP
        fi
    }
    ctl put before x
    told '.keys[0].key == "before"'
    rotate $'sharedscripts\npostrotate\n' "kill -HUP $(<"$DIR/1.pid")" $'\nendscript'
    wait_for 10 test -e "$AUDIT"
    wait_for 10 test -e "$log"
    ctl put between x
    told '.keys[0].key == "between"'
    is '"before"' "$(jq -c '.keys[0].key' "$AUDIT.1")"
    is '"between"' "$(jq -c '.keys[0].key' "$AUDIT")"
    rotate copytruncate
    ctl put after x
    told '.keys[0].key == "after"'
    is '"between"' "$(jq -c '.keys[0].key' "$AUDIT.1")"
    is '"after"' "$(jq -c '.keys[0].key' "$AUDIT")"
    node_stop 1
    has "$(<"$log")" "closed etcd server"
}

# ends TEXT FLAG...: the node refuses to start with this error.
ends() {
    local text=$1
    shift
    node_start 1 "$@"
    wait_for 15 node_dead 1
    has "$(tail -n 5 "$DIR/1.log")" "$text"
}

@test "invalid destinations, and a pipe without a reader" {
    cluster_init 1
    ends "Is a directory" --audit-log "$DIR"
    ends "Not a directory" --audit-log "$DIR/1.log/x"
    ends "improperly formatted log rotation config" \
        --audit-log "$DIR/x" --audit-log-rotation-config-json '{'
    mkfifo "$DIR/pipe"
    node_start 1 --audit-log "$DIR/pipe"
    wait_for 10 node_healthy 1
    ctl put a 1
    wait_for 10 grep -q "cannot write the audit log.*the pipe has no reader" "$DIR/1.log"
    has "$(head -n 1 "$DIR/pipe")" '"method":"KV/Put"'
    node_stop 1
    # To standard output, while the node's log has another output.
    node_start 1 --audit-log stdout --log-outputs "$DIR/other.log"
    wait_for 10 node_healthy 1
    ctl put b 1
    wait_for 10 grep -q '"op":"put","key":"b"' "$DIR/1.log"
}

# Waits for COUNT compressed old files, whose names have different times.
packed() { # COUNT NAME
    local all
    all=$(find "$DIR" -name "$2-*T*.gz" | wc -l)
    [ "$all" -eq "$1" ] && [ "$(find "$DIR" -name "$2-*T*" | wc -l)" -eq "$1" ]
}

@test "a full log is rotated, and the newest old files are kept" {
    cluster_init 1
    local rules='{"maxsize": 1, "maxbackups": 2, "compress": true}'
    head -c 1048570 /dev/zero | tr '\0' '\n' >"$DIR/node.log"
    cp "$DIR/node.log" "$DIR/node-2020-01-02T03-04-05.678.log"
    cp "$DIR/node.log" "$DIR/node-2020-01-02T03-04-05.679.log"
    cp "$DIR/node.log" "$DIR/audit.log"
    node_start 1 --log-outputs "$DIR/node.log" --enable-log-rotation \
        --log-rotation-config-json "$rules" \
        --audit-log "$DIR/audit.log" --audit-log-rotation-config-json "$rules"
    wait_for 10 node_healthy 1
    ctl put a 1
    wait_for 10 packed 2 node
    wait_for 10 packed 1 audit
    [ ! -e "$DIR/node-2020-01-02T03-04-05.678.log" ]
    [ "$(stat -c %s "$DIR/node.log")" -lt 1000000 ]
    has "$(<"$DIR/audit.log")" '"key":"a"'
    zcat "$DIR"/audit-*.gz | cmp -n 1048570 - <(head -c 1048570 /dev/zero | tr '\0' '\n')
}

@test "log rotation without one file among the outputs is refused" {
    cluster_init 1
    local text="--log-outputs requires a single file path when --log-rotate-config-json is defined"
    ends "$text" --enable-log-rotation
    ends "$text" --enable-log-rotation --log-outputs "$DIR/a,$DIR/b"
    ends 'invalid log rotation config: json: cannot unmarshal string into' --enable-log-rotation \
        --log-outputs "$DIR/a" --log-rotation-config-json '{"maxsize": "1"}'
    [ ! -e "$DIR/a" ]
}
