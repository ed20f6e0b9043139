#!/usr/bin/env bats
# Kubernetes moves to the second site. The API servers `main` and `second` each use the endpoints
# of their own site. STORE_MB (1000) is the size of the store in the timed takeover.
load ../e2e/helper
load ../e2e/branches
load ../e2e/standby
load api_server

setup() {
    [ -n "${KUBE_APISERVER:-}" ] || skip "no kube-apiserver"
    cd "$BATS_TEST_TMPDIR" || exit
    new_ca ca
    new_cert server ca serverAuth IP:127.0.0.1
    VERSION=0
}

teardown() {
    show_logs
    cluster_stop
    rm -rf "${DIR:-}" "${DISK:-}"
}

site_api_start() { # NAME MEMBER...
    api_server_start "$1" --etcd-servers "$(site_endpoints "${@:2}")"
    api_server_await "$1"
}

# Creates a ConfigMap, and checks that its resourceVersion is higher than all earlier ones.
create() { # SERVER NAME
    local version
    version=$(request "$1" "$MAPS" -H "Content-Type: application/json" -d "{\"metadata\":{\"name\":\"$2\"}}" |
        jq -er .metadata.resourceVersion)
    echo "$2 has the version $version, after $VERSION"
    ((version > VERSION))
    VERSION=$version
}

lists() { # SERVER "NAME..."
    request "$1" "$MAPS" >list.json &&
        is "$2" "$(jq -r '.items[].metadata.name' list.json | xargs)" &&
        (($(jq -r .metadata.resourceVersion list.json) >= VERSION))
}

watch_start() { # NAME SERVER VERSION
    background "$1" curl -sN --cacert ca.pem -H "Authorization: Bearer secret" \
        "https://127.0.0.1:$(<"$2.port")$MAPS?watch=1&resourceVersion=$3"
}

# Prints the name of each event's object, or the code of an error.
events() { # WATCH
    jq -r '.object | .code // .metadata.name' "$DIR/$1.log" | xargs
}

has_seen() { # WATCH "NAME..."
    is "$2" "$(events "$1")"
}

main_api_start() {
    # shellcheck disable=SC2046 # numbers
    site_api_start main $(main_site)
    create main a
    watch_start open main "$VERSION"
    create main b
    wait_for 30 has_seen open b
}

# Acts as an informer that has reached VERSION at the main site. Its watch must either deliver
# exactly the missed objects, or fail with 410 Gone, after which it lists and watches again.
informer_moves() { # VERSION "MISSED..." "ALL..."
    watch_start resumed second "$1"
    wait_for 30 eval "has_seen resumed '$2' || has_seen resumed 410"
    lists second "$3"
    watch_start relisted second "$(jq -r .metadata.resourceVersion list.json)"
    create second z
    wait_for 30 has_seen relisted z
}

@test "after a planned move, an API server works at the second site, and open watches continue" {
    local i seen
    sites_init 3 3
    sites_start
    main_api_start
    for i in 1 2 3; do
        node_stop "$i"
        standby_start "$i"
        wait_for 30 node_healthy "$i"
    done
    for i in 4 5 6; do wait_for 30 eval "ctl_on 1 member promote $(member_id "$i"); is_voter $i"; done
    create main c
    site_api_start second 4 5 6
    create second d
    seen=$VERSION
    watch_start moved second "$seen"
    for i in 1 2 3; do
        wait_for 60 eval "ctl_on 4 member remove $(member_id "$i"); node_dead $i"
        standby_start "$i"
    done
    for i in 1 2 3; do wait_for 60 is_standby "$i"; done
    create second e
    informer_moves "$seen" e 'a b c d e'
    wait_for 30 has_seen moved 'e z'
    # The old site's API server now reads from standbys.
    wait_for 30 has_seen open 'b c d e z'
}

# `host recover` finds member 4 by the command line that cofre-start would give it.
sites_start_for_takeover() {
    printf '#!/bin/bash\nexec -a cofre %q --data-dir=%q "$@"\n' "$COFRE" "$DIR/4.data" >"$DIR/as_kit"
    chmod +x "$DIR/as_kit"
    main_start
    COFRE=$DIR/as_kit
    standby_start 4
    wait_for 60 is_standby 4
}

# The frozen nodes' connections stay open, and new ones get no response.
freeze_main_site() {
    local i
    for i in $(main_site); do node_signal "$i" STOP; done
}

# Prints how long each step takes.
take_over() {
    local began granted written
    wait_for 30 has_lines 1 '^etcd_server_has_leader 0' curl -s -m 5 "$(node_url 4)/metrics"
    began=$(now_ms)
    ETCD_DATA_DIR=$DIR/4.data ctl_on 4 host recover --yes
    granted=$(now_ms)
    WAIT_PAUSE_S=0.02 wait_for 60 ctl_on 4 put first 1 --dial-timeout 100ms --command-timeout 200ms
    written=$(now_ms)
    echo "# first write after $((written - began)) ms: command $((granted - began))," \
        "restart $((written - granted))" >&3
}

@test "after a takeover with a large store, an API server works at the second site" {
    local seen began
    sites_init 3 1 --quota-backend-bytes $(((${STORE_MB:-1000} + 1000) * 2000000))
    # The other data directories may be in memory, but the timed node must wait for a disk.
    DISK=$(mktemp -d -p /var/tmp)
    ln -s "$DISK" "$DIR/4.data"
    sites_start_for_takeover
    "$BUILD/bench/load" "127.0.0.1:$(<"$DIR/1.client")" $((${STORE_MB:-1000} * 100)) 10000 0 32
    wait_for 120 ctl_on 4 get x
    main_api_start
    seen=$VERSION
    create main c
    wait_for 30 ctl_on 4 get x
    echo "# the standby's store has $(($(stat -c %s "$DISK/member/store.mdb") / 1000000)) MB" >&3
    freeze_main_site
    node_kill main
    take_over
    began=$(now_ms)
    site_api_start second 4
    create second d
    echo "# a new API server has started and written after another $(($(now_ms) - began)) ms" >&3
    informer_moves "$seen" 'c d' 'a b c d'
}

@test "after a takeover that loses writes, a running API server drops them from its cache" {
    local i seen
    sites_init 3 1
    sites_start_for_takeover
    main_api_start
    wait_for 30 ctl_on 4 get x
    node_stop 4
    create main lost
    wait_for 30 has_seen open 'b lost'
    seen=$VERSION
    freeze_main_site
    standby_start 4
    take_over
    # The recovered node also takes the first endpoint's address, as after a change in DNS.
    for i in 1 2 3; do node_kill "$i"; done
    node_stop 4
    standby_start 4 --listen-client-urls "$(site_endpoints 4 1)"
    wait_for 60 node_dead open
    wait_for 60 request main /readyz
    create main c
    MAPS="$MAPS?resourceVersion=0" wait_for 30 lists main 'a b c'
    watch_start resumed main "$seen"
    wait_for 30 has_seen resumed 410
}
