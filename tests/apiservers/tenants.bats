#!/usr/bin/env bats
# Two API servers of Kubernetes share one store, with the flags and users that Kamaji gives them.
load ../e2e/helper
load ../e2e/users
load ../e2e/kamaji

setup() {
    [ -n "${KUBE_APISERVER:-}" ] || skip "no kube-apiserver"
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

api_server_start() { # TENANT
    kamaji_create "$1"
    free_port >"$1.port"
    background "$1" "$KUBE_APISERVER" --bind-address 127.0.0.1 --secure-port "$(<"$1.port")" \
        --advertise-address 127.0.0.1 --endpoint-reconciler-type none \
        --tls-cert-file server.pem --tls-private-key-file server.key \
        --token-auth-file tokens.csv --service-cluster-ip-range 10.96.0.0/24 \
        --service-account-issuer "$1" --service-account-key-file server.pem \
        --service-account-signing-key-file server.key \
        --etcd-servers "https://127.0.0.1:$(<"$DIR/1.client")" --etcd-cafile ca.pem \
        --etcd-certfile "$1.pem" --etcd-keyfile "$1.key" \
        --etcd-prefix "/$1" --etcd-compaction-interval 0
}

request() { # TENANT PATH [OPTION of curl...]
    curl -sS --fail-with-body --max-time 60 --cacert ca.pem -H "Authorization: Bearer secret" \
        "https://127.0.0.1:$(<"$1.port")$2" "${@:3}"
}

has_started() { # TENANT: it is ready, or has ended
    node_dead "$1" || { request "$1" /readyz && request "$1" /api/v1/namespaces/default; }
}

MAPS=/api/v1/namespaces/default/configmaps

create_map() { # TENANT NAME: a ConfigMap of 100 kB
    jq -n --arg name "$2" '{metadata: {name: $name}, data: {text: ("x" * 100000)}}' |
        request "$1" $MAPS -H "Content-Type: application/json" --data-binary @- -o "$1.answer"
}

maps_of() { # TENANT
    request "$1" $MAPS | jq '.items | length'
}

has_events() { # COUNT
    is "$1" "$(grep -c '"type":"ADDED"' "$DIR/watch.log")"
}

@test "one API server reaches its quota and recovers, while the other notices nothing" {
    local tenant count=0
    echo 'secret,admin,admin,"system:masters"' >tokens.csv
    kamaji_start
    as root quota set --each-role --bytes 400MB
    as root quota set /one/ --bytes 1MB
    for tenant in one two; do api_server_start "$tenant"; done
    for tenant in one two; do
        wait_for 60 has_started "$tenant"
        node_alive "$tenant"
    done
    background watch curl -sN --cacert ca.pem -H "Authorization: Bearer secret" \
        "https://127.0.0.1:$(<two.port)$MAPS?watch=1"

    while create_map one "map-$count"; do
        create_map two "map-$count"
        [ $((++count)) -le 10 ]
    done
    [ "$count" -ge 5 ]
    has "$(jq -r .message one.answer)" 'the quota of "/one/" is exceeded: its limit is 1000000 bytes'
    is "$count" "$(maps_of one)"
    create_map two beside-the-full-one
    for tenant in one two; do is ok "$(request "$tenant" /readyz)"; done
    is "" "$(as root alarm list)"

    request one $MAPS/map-0 -X DELETE
    request one $MAPS/map-1 -X DELETE
    create_map one again
    is $((count - 1)) "$(maps_of one)"
    wait_for 30 has_events $((count + 1))
    is 0 "$(grep -c 'cofre: \|too many requests' "$DIR/two.log" || true)"
}
