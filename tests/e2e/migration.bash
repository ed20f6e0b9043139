# Functions for clusters that come from etcd 3.5 or 3.6. They need members.bash.

# Sets $OLD to this release of etcd.
use_etcd() { # VERSION
    OLD=$("$ROOT/tests/lib/peers.sh" "etcd-$1")
    [ -n "$OLD" ] || skip "no etcd $1 here"
}

restart_as() { # PROGRAM MEMBER [FLAG...]
    node_stop "$2"
    start_as "$@"
}

version_field() { # MEMBER NAME
    curl -s -m 5 "$(node_url "$1")/version" | jq -r ".$2"
}

has_version() { # MEMBER CLUSTER-VERSION
    is "$2" "$(version_field "$1" etcdcluster)"
}

hash_at() { # MEMBER REVISION
    ctl_on "$1" endpoint hashkv --rev "$2" -w json | jq -e '.[0].HashKV.hash'
}

has_same_hash() { # MEMBER OTHER
    local revision expected
    revision=$(ctl_on "$2" get x -w json | jq .header.revision) &&
        expected=$(hash_at "$2" "$revision") && is "$expected" "$(hash_at "$1" "$revision")"
}
