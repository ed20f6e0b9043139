#!/usr/bin/env bats
# Two API servers of Kubernetes share one store, with the flags and users that Kamaji gives them.
load ../e2e/helper
load ../e2e/users
load ../e2e/kamaji
load api_server

setup() {
    [ -n "${KUBE_APISERVER:-}" ] || skip "no kube-apiserver"
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

tenant_start() { # TENANT
    kamaji_create "$1"
    api_server_start "$1" --etcd-servers "https://127.0.0.1:$(<"$DIR/1.client")" --etcd-cafile ca.pem \
        --etcd-certfile "$1.pem" --etcd-keyfile "$1.key" \
        --etcd-prefix "/$1" --etcd-compaction-interval 0
}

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
    kamaji_start
    as root quota set --each-role --bytes 400MB
    as root quota set /one/ --bytes 1MB
    for tenant in one two; do tenant_start "$tenant"; done
    for tenant in one two; do api_server_await "$tenant"; done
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
