#!/usr/bin/env bats
# make-mirror --prune. Members 1 and 2 are separate clusters: the source and the destination.
load ../helper
load ../users

teardown() {
    show_logs
    cluster_stop
}

clusters_start() {
    local i
    cluster_init 2
    for i in 1 2; do node_start "$i" --initial-cluster "m$i=$(peer_url "$i")"; done
    for i in 1 2; do wait_for 15 node_healthy "$i"; done
}

put_keys() { # MEMBER KEY...
    local key
    for key in "${@:2}"; do ctl_on "$1" put "$key" 1; done
}

has_keys() { # MEMBER "KEY..."
    is "$2" "$(ctl_on "$1" get '' --prefix --keys-only | xargs)"
}

mirror_start() { # DESTINATION FLAG...
    : >"$DIR/mirror.log"
    background mirror "$COFRECTL" --endpoints "$(node_url 1)" make-mirror "$(node_url "$1")" "${@:2}"
}

prunes() { # COUNT DESTINATION FLAG...
    mirror_start "$2" --prune "${@:3}"
    wait_for 15 grep -q . "$DIR/mirror.log"
    has "$(<"$DIR/mirror.log")" "pruned $1 key"
}

rejects() { # TEXT DESTINATION FLAG...
    refused "$1" timeout 60 "$COFRECTL" --endpoints "$(node_url 1)" make-mirror --prune \
        "$(node_url "$2")" "${@:3}"
}

restart_with_prune() {
    clusters_start
    put_keys 1 a/2 a/4 other
    put_keys 2 a a/ a/1 a/3 a/4 a/5 a0
    mirror_start 2 --prefix a/
    wait_for 15 has_keys 2 'a a/ a/1 a/2 a/3 a/4 a/5 a0'
    node_stop mirror
    prunes 4 2 --prefix a/ --max-txn-ops 3
    has_keys 2 'a a/2 a/4 a0'
    put_keys 1 a/1
    wait_for 15 has_keys 2 'a a/1 a/2 a/4 a0'
    node_stop mirror
    rejects 'the destination is the same cluster' 1 --prefix a/
}

# bats test_tags=safety
@test "only --prune deletes stale keys, only under the prefix, and the mirror continues" {
    restart_with_prune
}

@test "the same between two etcd clusters" {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    COFRE=$ETCD restart_with_prune
}

# bats test_tags=safety
@test "--dest-prefix and --no-dest-prefix choose what is pruned" {
    clusters_start
    put_keys 1 a/1
    put_keys 2 a/2 b/1 b/2
    prunes 1 2 --prefix a/ --dest-prefix b/
    has_keys 2 'a/2 b/1'
    node_stop mirror
    prunes 2 2 --prefix a/ --no-dest-prefix
    has_keys 2 1
}

# bats test_tags=safety
@test "keys that the mirror never copies are kept" {
    clusters_start
    # A key that is not the name of a hook, because the leader would add that hook's progress.
    put_keys 2 b/ b/cofre/hooks/x/y b/stale cofre/hooks/x/y
    prunes 1 2 --dest-prefix b/
    has_keys 2 'b/ b/cofre/hooks/x/y cofre/hooks/x/y'
    node_stop mirror
    prunes 2 2 --prefix a/ --no-dest-prefix
    has_keys 2 cofre/hooks/x/y
}

# The keys contain the bytes 0x00 and 0xff, and each is a prefix of the next.
import_binary_keys() { # MEMBER DIVISOR: omits the multiples of the divisor
    python3 -c '
import base64, json, sys
keys = [b"\0" + (i // 2).to_bytes(2, "big") + b"\xff" + b"\0" * (i % 2) for i in range(33000) if i % int(sys.argv[1])]
print(json.dumps({"kvs": [{"key": base64.b64encode(k).decode(), "value": "MQ=="} for k in keys]}))
' "$2" >"$DIR/keys.json"
    ctl_on "$1" import "$DIR/keys.json" --format etcdctl >/dev/null
}

keys_checksum() { # MEMBER
    ctl_on "$1" get '' --prefix --keys-only | md5sum
}

@test "binary keys, on several pages" {
    clusters_start
    import_binary_keys 1 3
    import_binary_keys 2 1000
    prunes 10989 2
    is "$(keys_checksum 1)" "$(keys_checksum 2)"
}

# bats test_tags=safety
@test "--rev and overlapping prefixes in one cluster are rejected before any write" {
    clusters_start
    put_keys 1 a/1 a/b/2 c/stale
    rejects 'which --rev skips' 2 --rev 1
    rejects overlap 1
    rejects overlap 1 --prefix a/ --dest-prefix a/b/
    rejects overlap 1 --prefix a/b/ --dest-prefix a/
    rejects overlap 1 --prefix a/ --no-dest-prefix
    has_keys 1 'a/1 a/b/2 c/stale'
    prunes 1 1 --prefix a/ --dest-prefix c/
    has_keys 1 'a/1 a/b/2 c/1 c/b/2'
}

cluster_id_on() { # MEMBER
    ctl_on "$1" get x -w fields | grep ClusterID
}

@test "separate clusters with the same ID are not mistaken for one" {
    local i
    cluster_init 2
    for i in 1 2; do
        node_start "$i" --initial-cluster "m$i=$(peer_url 1)" --initial-advertise-peer-urls "$(peer_url 1)"
        wait_for 15 node_healthy "$i"
    done
    is "$(cluster_id_on 1)" "$(cluster_id_on 2)"
    put_keys 2 stale
    prunes 1 2
    has "$(ctl_on 2 lease list)" 'found 0 leases'
}

with_users() {
    local i command
    clusters_start
    put_keys 1 a/1
    put_keys 2 a/2 b
    for i in 1 2; do
        for command in 'user add root:pw' 'user grant-role root root' \
            'role add both' 'role grant-permission both readwrite a/ --prefix' \
            'role add writer' 'role grant-permission writer write a/ --prefix' \
            'user add ann:pw' 'user grant-role ann both' 'user add bob:pw' 'user grant-role bob both' \
            'user add writer:pw' 'user grant-role writer writer' 'auth enable'; do
            # shellcheck disable=SC2086 # words
            ctl_on "$i" $command
        done
    done
    rejects 'destination: etcdserver: permission denied' 2 --prefix a/ --user ann:pw --dest-user writer:pw
    rejects overlap 1 --prefix a/ --user ann:pw --dest-user bob:pw
    prunes 1 2 --prefix a/ --user ann:pw --dest-user bob:pw
    is 'a/1 b' "$(ctl_on 2 --user root:pw get '' --prefix --keys-only | xargs)"
}

# bats test_tags=access
@test "users need permissions only for the prefix, and must be able to read the destination" {
    with_users
}

@test "the same with the users of etcd" {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    COFRE=$ETCD with_users
}
