# Helpers for the tests of members whose data has diverged.

value_on() { # member key
    ctl_on "$1" get "$2" --print-value-only --command-timeout=2s
}

has_value() { # member key value
    is "$3" "$(value_on "$1" "$2")"
}

revision_on() { # member
    ctl_on "$1" get x -w json | jq .header.revision
}

copy_volume() { # member
    node_stop "$1"
    cp -a "$DIR/$1.data" "$DIR/$1.copy"
    node_start "$1"
    wait_for 30 node_healthy "$1"
}

revert_volume() { # member
    rm -r "${DIR:?}/$1.data"
    mv "$DIR/$1.copy" "$DIR/$1.data"
}

kill_all() {
    local i
    for i in $(members); do node_kill "$i"; done
}

# Later starts get these hosts, at their present addresses, as --initial-cluster.
list_hosts() { # member...
    local i
    for i; do echo "m$i=$(peer_url "$i")"; done | paste -sd, >"$DIR/initial"
}

findings_on() { # member
    ctl_on "$1" endpoint health --cluster 2>&1
}

reports() { # member text
    has "$(findings_on "$1")" "$2"
}

# Lists the keys from revision 3 on that a member has set aside, by the steps of docs/guides/diverged-clusters.md.
# With `store`, they are read without the log.
keys_set_aside() { # member [store]
    local port old=$DIR/old flags=(--force-new-cluster)
    port=$(free_port)
    mkdir "$old" && cp -a "$DIR/$1".data/member.removed-* "$old/member"
    if [ -n "${2:-}" ]; then
        "$COFRECTL" snapshot restore "$old/member/store.mdb" --skip-hash-check --data-dir "$old.store" >&2
        old+=.store flags=()
    fi
    grep -qF 'env -i "$(command -v cofre)" --data-dir old' "$ROOT/docs/guides/diverged-clusters.md" || return
    background reader env -i DIR="$DIR" "$COFRE" --data-dir "$old" "${flags[@]}" --webhook-targets none \
        --listen-client-urls "http://127.0.0.1:$port" --advertise-client-urls "http://127.0.0.1:$port" \
        --listen-peer-urls "http://127.0.0.1:$(free_port)" >&2
    wait_for 30 "$COFRECTL" --endpoints "127.0.0.1:$port" get x >&2
    "$COFRECTL" --endpoints "127.0.0.1:$port" get '' --prefix --min-mod-rev 3 --keys-only
}
