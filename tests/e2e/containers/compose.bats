#!/usr/bin/env bats
# compose.yml: three nodes in containers, which are paused, disconnected, killed and restarted.
load ../helper
load ../docker

setup_file() {
    [ -n "$(compose_command)" ] && docker info >/dev/null 2>&1 || return 0
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/compose.XXXXXX")
    TAG=${DIR##*.}
    TAG=e2e${TAG,,}
    export DIR TAG
    export COFRE_IMAGE=cofre-e2e:$TAG
    # A short log, so that a member that was disconnected needs a snapshot.
    cat >"$DIR/short.yml" <<'YML'
services:
  cofre1: &short
    environment:
      ETCD_SNAPSHOT_COUNT: "100"
      ETCD_SNAPSHOT_CATCHUP_ENTRIES: "20"
  cofre2: *short
  cofre3: *short
YML
    export COMPOSE_FILE=$ROOT/compose.yml:$DIR/short.yml
    name_project
    # `make up` also tags its image with the version.
    RELEASE=cofre:$(cat "$ROOT/VERSION")
    ! docker image inspect "$RELEASE" >/dev/null 2>&1 || RELEASE=
    export RELEASE
    COFRE_UP=compose "$ROOT/deploy/up.sh" up >"$DIR/up.out" 2>"$DIR/up.err" ||
        {
            cat "$DIR/up.out" "$DIR/up.err"
            return 1
        }
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    compose down -v --timeout 1 >/dev/null 2>&1
    docker rmi -f "$COFRE_IMAGE" ${RELEASE:+"$RELEASE"} >/dev/null 2>&1 || true
}

setup() {
    need_compose
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
        compose logs --tail=15 2>&1 | cut -c1-300
}

compose() {
    (cd "$ROOT" && $(compose_command) "$@")
}

container() { # number
    container_of "cofre$1"
}

# Prints which of the members 1, 2 and 3 considers itself the leader.
leader() {
    local i
    for i in 1 2 3; do
        ! ctl_on "$i" --command-timeout=1s endpoint status -w json \
            2>/dev/null | jq -e \
            '.[0].Status | .leader == .header.member_id' >/dev/null ||
            echo "$i"
    done | grep .
}

network() {
    docker inspect -f '{{range $k, $v := .NetworkSettings.Networks}}{{$k}}{{end}}' \
        "$(container 1)"
}

# Queries the node from inside its container.
inside() { # number etcdctl-arg...
    local i=$1
    shift
    docker exec "$(container "$i")" etcdctl --command-timeout=30s "$@"
}

has_key() { # number key value: by that node alone
    [ "$(inside "$1" get "$2" --consistency=s --print-value-only)" = "$3" ]
}

single_puts() { # number prefix count
    local n
    for ((n = 1; n <= $3; n++)); do ctl_on "$1" put "$2$n" "$n" >/dev/null; done
}

# bats test_tags=first
@test "make up: healthy, the member table and what to type next" {
    local i
    has "$(cat "$DIR/up.out")" "http://cofre2:2380"
    has "$(cat "$DIR/up.out")" "Next:"
    has "$(cat "$DIR/up.out")" "make down"
    wait_for 30 has_lines 3 started \
        compose exec -T cofre1 etcdctl member list -w table
    for i in 1 2 3; do wait_for 30 healthy "$(container "$i")"; done
    is OK "$(compose exec -T cofre2 etcdctl put /first 1)"
    is 1 "$(ctl get /first --print-value-only)"
}

# bats test_tags=access
@test "the nodes run without privileges" {
    local i
    for i in 1 2 3; do
        is 10001 "$(docker exec "$(container "$i")" /bin/sh -c 'id -u')"
        run docker exec "$(container "$i")" /bin/sh -c 'echo x >/x'
        [ "$status" != 0 ]
        has "$(docker exec "$(container "$i")" cat /proc/1/status)" \
            "$(printf 'CapEff:\t0000000000000000')"
        has "$(docker exec "$(container "$i")" cat /proc/1/status)" \
            "$(printf 'NoNewPrivs:\t1')"
    done
}

@test "a paused leader: the other members continue, and it catches up" {
    local lead other
    lead=$(leader)
    other=$((lead % 3 + 1))
    docker pause "$(container "$lead")"
    # A write that timed out may still be applied later, so the next attempt uses another key.
    wait_for 10 ctl_on "$other" --command-timeout=1s put /trying 1
    ctl_on "$other" put /paused 2
    docker unpause "$(container "$lead")"
    wait_for 15 has_key "$lead" /paused 2
    is 2 "$(ctl_on "$lead" get /paused --print-value-only)"
}

cut_off() { # number
    docker network disconnect "$(network)" "$(container "$1")"
}

reconnect() { # number network
    docker network connect --alias "cofre$1" "$2" "$(container "$1")"
}

# bats test_tags=safety
@test "a leader cut off from the network rejoins, from the log" {
    local lead other net before
    net=$(network)
    lead=$(leader)
    other=$((lead % 3 + 1))
    ctl_on "$lead" put /first 1
    before=$(docker logs "$(container "$lead")" 2>&1 |
        grep -c "applied snapshot" || true)
    cut_off "$lead"
    wait_for 10 ctl_on "$other" --command-timeout=1s put /trying 1
    ctl_on "$other" put /cut 1
    # Without a majority the old leader must neither answer linearizable reads nor accept
    # writes.
    run inside "$lead" --command-timeout=2s get /cut
    [ "$status" != 0 ]
    run inside "$lead" --command-timeout=2s put /cut lost
    [ "$status" != 0 ]
    run inside "$lead" get /first --consistency=s --print-value-only
    is 1 "$output"
    reconnect "$lead" "$net"
    wait_for 20 has_key "$lead" /cut 1
    is "$before" "$(docker logs "$(container "$lead")" 2>&1 |
        grep -c "applied snapshot" || true)"
    is 1 "$(ctl_on "$other" get /cut --print-value-only)"
}

# Waits until the node reports that it has no connection to the other one. Before that, the
# kernel may keep its messages until the network is available again.
has_lost() { # number of-number
    local id
    id=$(ctl_on "$1" member list | grep " cofre$2, " | cut -d, -f1)
    curl -sf --max-time 2 "$(node_url "$1")/metrics" |
        grep -q "^etcd_network_active_peers{.*Remote=\"$id\"} 0\$"
}

@test "a member partitioned for longer than the log reaches rejoins by a snapshot" {
    local lead member other net
    net=$(network)
    lead=$(leader)
    member=$((lead % 3 + 1))
    other=$((member % 3 + 1))
    cut_off "$member"
    wait_for 10 ctl_on "$other" --command-timeout=1s put /trying 1
    wait_for 30 has_lost "$lead" "$member"
    # More entries than the log keeps for a slow follower (ten times the 20 above).
    single_puts "$other" /many/ 350
    ctl_on "$other" put /gone 2
    reconnect "$member" "$net"
    wait_for 30 has_key "$member" /gone 2
    is 350 "$(inside "$member" get /many/ --prefix --keys-only \
        --consistency=s | grep -c .)"
    has "$(docker logs "$(container "$member")" 2>&1)" "applied snapshot"
}

# bats test_tags=safety
@test "all containers killed at once come back with what they had" {
    local i
    wait_for 10 ctl put /killed 1
    # More entries than lie between two snapshots.
    wait_for 10 node_healthy 1
    single_puts 1 /kept/ 120
    for i in 1 2 3; do container "$i"; done | xargs docker kill
    compose up -d --no-build
    for i in 1 2 3; do wait_for 20 node_healthy "$i"; done
    is 1 "$(ctl get /killed --print-value-only)"
    is 120 "$(ctl get /kept/ --prefix --keys-only | grep -c .)"
}

# bats test_tags=first,safety
@test "make down keeps the data, make up finds them" {
    wait_for 10 ctl put /down 1
    COFRE_UP=compose "$ROOT/deploy/up.sh" down
    is "" "$(docker ps -aq --filter "label=com.docker.compose.project=$TAG")"
    COFRE_UP=compose "$ROOT/deploy/up.sh" up
    is 1 "$(ctl get /down --print-value-only)"
}

@test "the same with docker-compose 1.29" {
    command -v docker-compose >/dev/null || skip "no docker-compose here"
    [[ $(docker-compose version --short) == 1.* ]] || skip "not of version 1"
    wait_for 10 ctl put /down 1
    compose down --timeout 5
    compose_command() { echo docker-compose; }
    compose up -d --no-build
    for i in 1 2 3; do wait_for 20 node_healthy "$i"; done
    is 1 "$(compose exec -T cofre1 etcdctl get /down --print-value-only)"
    compose down --timeout 5
}

@test "make up works after authentication is enabled, and names the setting" {
    COFRE_UP=compose "$ROOT/deploy/up.sh" up
    ctl user add root:r00t
    ctl auth enable
    COFRE_UP=compose run -0 "$ROOT/deploy/up.sh" up
    has "$output" "ETCDCTL_USER=root:PASSWORD in .env"
}

# bats test_tags=first,safety
@test "make clean-data removes the volumes, except that of the backups" {
    COFRE_UP=compose "$ROOT/deploy/up.sh" clean-data
    docker volume rm "${TAG}_backups"
    is "" "$(docker volume ls -q \
        --filter "label=com.docker.compose.project=$TAG")"
}
