#!/usr/bin/env bats
# deploy/cofre-scale/compose.yml: nodes as replicas of one service, 1 -> 3 -> 5 -> 3 -> 1
# by --scale, under writes.
load ../helper
load ../docker

setup_file() {
    build_image
    [ -n "${TAG:-}" ] || return 0
    postpone_health_checks cofre
    export COMPOSE_PROJECT_NAME=$TAG ClientPorts
    # For up to nine nodes.
    ClientPorts=$(free_port 9)
    ClientPorts=$ClientPorts-$((ClientPorts + 8))
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    compose down -v -t 1 >/dev/null 2>&1
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_compose
}

teardown() {
    signal_children TERM "${writer:-}"
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
        compose logs 2>&1 | grep -E "cofre-start|panic|fatal|error" |
        tail -n 40 | cut -c1-300
}

compose() {
    $(compose_command) -f "$ROOT/deploy/cofre-scale/compose.yml" -f "$DIR/unchecked.yml" "$@"
}

scale() { # COUNT
    compose up -d --no-build --scale "cofre=$1"
}

containers() {
    docker ps -q --filter "label=com.docker.compose.project=$TAG"
}

on() { # NUMBER WORD...
    docker exec "$(container "$1")" "${@:2}"
}

container() { # NUMBER
    docker ps -aq --filter "name=[-_]cofre[-_]$1\$" \
        --filter "label=com.docker.compose.project=$TAG"
}

# Prints the published client port of the newest running container that matches.
published() { # [FILTER]
    local ports
    ports=$(docker ps --format '{{.Ports}}' --filter "label=com.docker.compose.project=$TAG" ${1:+--filter "$1"})
    [[ $ports =~ (127\.0\.0\.1:[0-9]+)-\>2379 ]] && echo "${BASH_REMATCH[1]}"
}

endpoint() { # NUMBER
    published "name=[-_]cofre[-_]$1\$"
}

any() { # ETCDCTL-ARG...
    local address
    address=$(published) && "$COFRECTL" --endpoints "$address" --command-timeout=30s "$@"
}

voters() { # COUNT
    local all
    all=$(any member list)
    is "$1" "$(wc -l <<<"$all")" && is "$1" "$(grep -c "started.*, false" <<<"$all")"
}

value() { # NUMBER KEY VALUE: by the node alone
    local address
    address=$(endpoint "$1") &&
        is "$3" "$("$COFRECTL" --endpoints "$address" get "$2" --consistency=s --print-value-only)"
}

# bats test_tags=safety
@test "1 -> 3 -> 5 -> 3 -> 1 by --scale: no write is lost" {
    scale 1
    wait_for 30 on 1 etcdctl put /first 1
    write_begin "$(endpoint 1)" /w/
    scale 3
    wait_for 90 voters 3
    scale 5
    wait_for 90 voters 5
    has "$(on 5 cofre-leave)" "has left the cluster"
    has "$(on 4 cofre-leave)" "has left the cluster"
    scale 3
    voters 3
    on 3 cofre-leave
    on 2 cofre-leave
    scale 1
    voters 1
    write_end any
    # As if the containers had been killed before their nodes learned of the removal: the next
    # container with the number 4 takes over the data of a member, not these.
    on 1 sh -c 'sed -i s/removed/normal/ /var/lib/cofre/cofre-*/member/state'
}

# bats test_tags=safety
@test "three at once, down and up: the nodes find their data" {
    scale 3
    wait_for 90 voters 3
    wait_for 30 value 3 /first 1
    compose down -t 5
    compose up -d --no-build
    wait_for 60 voters 3
    local i
    for i in 1 2 3; do wait_for 30 value "$i" /first 1; done
}

# bats test_tags=safety
@test "a container that is removed: the next one goes on with its data" {
    local before
    before=$(any member list | cut -d, -f1 | sort)
    docker rm -fv "$(container 1)"
    compose up -d --no-build
    wait_for 60 voters 3
    wait_for 30 any put /second 2
    is "$before" "$(any member list | cut -d, -f1 | sort)"
    local container
    for container in $(containers); do wait_for 30 has_second "$container"; done
}

has_second() { # CONTAINER
    is 2 "$(docker exec "$1" etcdctl get /second --consistency=s \
        --print-value-only)"
}

# bats test_tags=safety
@test "a node's folder is lost" {
    local folder
    folder=$(on 2 sh -c 'tr "\0" "\n" </proc/1/cmdline | sed -n "s/--data-dir=//p"')
    on 2 sh -c "rm -r $folder/member"
    on 2 sh -c 'kill -9 -1' || true
    docker restart -t 0 "$(container 2)"
    wait_for 60 value 2 /second 2
    wait_for 60 voters 3
}

# bats test_tags=safety
@test "all data are lost: one new cluster is formed" {
    compose down -v -t 1
    compose up -d --no-build
    wait_for 90 voters 3
    is "" "$(any get /first)"
    # Only one replica forms the cluster, so the others do not report its list of nodes.
    compose logs >"$BATS_TEST_TMPDIR/log" 2>&1
    run ! grep "a different node list" "$BATS_TEST_TMPDIR/log"
}

# bats test_tags=safety
@test "two of five are left: the one with the longer log continues" {
    local i
    is OK "$(any put /early 1)"
    scale 5
    wait_for 120 voters 5
    # Nodes 4 and 5 answer this only after they have applied their promotion.
    for i in 5 4; do wait_for 30 on "$i" etcdctl get /early; done
    for i in 5 4; do docker kill "$(container "$i")"; done
    # Nodes 4 and 5 are stopped and have older data.
    wait_for 20 on 1 etcdctl put /late 3
    for i in 1 2; do docker kill "$(container "$i")"; done
    # As a leader, node 3 would still send its log to node 4.
    wait_for 30 on 3 sh -c 'cofrectl endpoint log | grep false$'
    docker start "$(container 4)"
    wait_for 30 on 4 sh -c 'cofrectl endpoint log | grep false$'
    # Docker's DNS sometimes stalls for seconds, and the command then refuses for that reason.
    says() { has "$(on "$1" cofre-recover "${@:3}" 2>&1)" "$2"; }
    wait_for 30 says 4 "has more recent data; run this command on that node" --yes
    wait_for 30 says 3 "2 of 5 voting members are responding"
    wait_for 30 on 3 cofre-recover --yes
    wait_for 60 value 3 /late 3
    # Node 4 had data of the old cluster. The other nodes lose theirs and join again.
    wait_for 90 value 4 /late 3
    for i in 1 2 5; do
        on 3 rm -r "/var/lib/cofre/cofre-$i/member"
    done
    scale 5
    wait_for 120 voters 5
    for i in 1 2 5; do wait_for 30 value "$i" /late 3; done
    is 1 "$(any get /early --print-value-only)"
}

@test "the same with docker-compose 1.29" {
    command -v docker-compose >/dev/null || skip "no docker-compose here"
    [[ $(docker-compose version --short) == 1.* ]] || skip "not of version 1"
    compose down -v -t 1
    compose_command() { echo docker-compose; }
    scale 3
    wait_for 90 voters 3
    is OK "$(on 2 etcdctl put /first 1)"
}
