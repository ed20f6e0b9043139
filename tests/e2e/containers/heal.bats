#!/usr/bin/env bats
# Nodes in containers form a cluster, and rejoin it with data, without data,
# or after their removal. Each test covers a row of the decision table.
# bats file_tags=safety
load ../helper
load ../docker

setup_file() {
    build_image
    name_project
    postpone_health_checks cofre{1,2,3}
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    local i
    for i in 4 5 6; do
        docker rm -fv "$TAG-cofre$i" >/dev/null 2>&1 || true
        docker volume rm "${TAG}_data$i" >/dev/null 2>&1 || true
    done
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
    $(compose_command) --project-directory "$ROOT" -f "$ROOT/compose.yml" -f "$DIR/unchecked.yml" "$@"
}

up() { # SERVICE...
    compose up -d --no-build "$@"
}

on() { # NUMBER ETCDCTL-ARG...
    ctl_on "$1" --command-timeout=30s "${@:2}"
}

says() { # NUMBER TEXT
    docker logs "$(container_of "cofre$1")" 2>&1 | grep -qF "$2"
}

value() { # NUMBER KEY VALUE: by the node alone
    is "$3" "$(on "$1" get "$2" --consistency=s --print-value-only)"
}

# All members are voters, and the replaced ones were removed.
voters() { # COUNT
    local all
    all=$(on 1 member list)
    is "$1" "$(wc -l <<<"$all")" || return 1
    is "$1" "$(grep -c "started.*, false" <<<"$all")"
}

lose() { # NUMBER: container and volume
    compose rm -sf "cofre$1"
    docker volume rm "${TAG}_data$1"
}

@test "a cluster is formed only when all nodes are present" {
    up cofre1 cofre2
    wait_for 30 says 1 "waiting for cofre3"
    wait_for 30 says 2 "waiting for cofre3"
    run on 1 --command-timeout=3s put /early 1
    [ "$status" != 0 ]
    up
    wait_for 60 voters 3
    is OK "$(on 1 put /kept 1)"
}

@test "after a stop of all nodes, those with data start without waiting for all" {
    compose down -t 5
    up cofre1 cofre2
    wait_for 60 value 1 /kept 1
    is OK "$(on 2 put /two 2)"
    up
    wait_for 60 value 3 /two 2
}

@test "each volume is lost in turn, including the leader's" {
    local i
    write_begin "$(endpoints)" /w1/
    for i in 3 2 1; do
        lose "$i"
        up
        wait_for 90 value "$i" /kept 1
        wait_for 60 voters 3
        has "$(compose logs "cofre$i")" "data directory is empty"
    done
    write_end ctl
    is OK "$(on 1 put /all 3)"
}

@test "a node is killed repeatedly while it is replaced" {
    local pause container
    write_begin "$(endpoints)" /w2/
    lose 2
    up
    container=$(compose ps -aq cofre2)
    for pause in 0.5 1 0.2 1.5 0.7 2 0.4 2.5 1.2 3; do
        sleep "$pause"
        docker kill "$container" || true
        docker start "$container"
    done
    wait_for 90 value 2 /all 3
    wait_for 60 voters 3
    write_end ctl
}

@test "a node is interrupted after it was added, before it has recorded this" {
    local id
    lose 2
    id=$(on 1 member list | awk -F, '/ cofre2,/ { print $1 }')
    # The removal is refused until the other members have been connected for a while.
    wait_for 30 on 1 member remove "$id"
    wait_for 30 on 1 member add cofre2 --learner --peer-urls=http://cofre2:2380
    up
    wait_for 90 value 2 /all 3
    wait_for 60 voters 3
}

@test "a removed node joins again, and its old data are kept aside" {
    local id
    id=$(on 1 member list | awk -F, '/ cofre2,/ { print $1 }')
    wait_for 30 on 1 member remove "$id"
    wait_for 30 says 2 "this node was removed from the cluster"
    wait_for 90 voters 3
    wait_for 30 value 2 /all 3
    docker exec "$(container_of cofre2)" sh -c \
        'ls /var/lib/cofre/data/member.removed-*/store.mdb'
    run ! grep "$id" <<<"$(on 1 member list)"
}

extra() { # NUMBER [HOST [NAME]]
    local host=${2:-cofre$1}
    docker run -d --name "$TAG-cofre$1" --network "${TAG}_cofre" \
        -v "${TAG}_data$1:/var/lib/cofre" \
        --network-alias "$host" -e ETCD_NAME="${3:-cofre$1}" \
        -e ETCD_DATA_DIR=/var/lib/cofre/data \
        -e ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380 \
        -e ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
        -e ETCD_INITIAL_ADVERTISE_PEER_URLS="http://$host:2380" \
        -e ETCD_ADVERTISE_CLIENT_URLS="http://$host:2379" \
        -e ETCD_INITIAL_CLUSTER_TOKEN=cofre \
        -e ETCD_INITIAL_CLUSTER=cofre1=http://cofre1:2380,cofre2=http://cofre2:2380 \
        "$COFRE_IMAGE" cofre-start
}

listed() { # URL
    on 1 member list | grep -F "$1"
}

@test "nodes that are not in the others' configuration join; one changes its address" {
    extra 4
    wait_for 90 voters 4
    is 3 "$(docker exec "$TAG-cofre4" etcdctl get /all --print-value-only)"
    # The host gets another address and keeps its data.
    docker rm -fv "$TAG-cofre4"
    extra 4 moved4
    wait_for 60 listed http://moved4:2380
    extra 5
    wait_for 90 voters 5
}

@test "two of five volumes are lost at once" {
    write_begin "$(endpoints)" /w3/
    compose rm -sf cofre2 cofre3
    docker volume rm "${TAG}_data2" "${TAG}_data3"
    up
    wait_for 90 value 2 /all 3
    wait_for 90 value 3 /all 3
    wait_for 60 voters 5
    write_end ctl
}

@test "a second node of the same name does not replace the first one" {
    local before
    before=$(on 1 member list)
    extra 6 other cofre5
    wait_for 30 grep -q "the cluster already has a member named cofre5 at http://cofre5:2380" \
        <(docker logs -f "$TAG-cofre6" 2>&1)
    is "$before" "$(on 1 member list)"
    docker rm -fv "$TAG-cofre6"
}

@test "no new cluster where another node still has data" {
    compose down -t 5
    docker volume rm "${TAG}_data1" "${TAG}_data2" "${TAG}_data3"
    up
    wait_for 60 says 1 "waiting for quorum in the cluster of a connecting host"
    run on 2 --command-timeout=3s put /second 1
    [ "$status" != 0 ]
    docker rm -fv "$TAG-cofre4" "$TAG-cofre5"
}

# Current compose files and charts start the node directly.
@test "volumes of nodes that were started without the start script" {
    local i
    compose down -v -t 1
    cat >"$DIR/plain.yml" <<'YML'
services:
  cofre1: &plain { command: [cofre] }
  cofre2: *plain
  cofre3: *plain
YML
    compose -f "$DIR/plain.yml" up -d --no-build
    wait_for 60 voters 3
    is OK "$(on 1 put /old 1)"
    up
    for i in 1 2 3; do wait_for 60 value "$i" /old 1; done
    is OK "$(on 1 put /old 2)"
    for i in 1 2 3; do wait_for 10 value "$i" /old 2; done
}

@test "the majority is lost: one node continues alone, and the others join it" {
    lose 1
    lose 2
    up
    wait_for 30 says 1 "waiting for quorum in the cluster of cofre3"
    run on 3 --command-timeout=3s put /alone 1
    [ "$status" != 0 ]
    has "$(compose exec -T cofre3 cofre-recover)" "Lost: cofre1 cofre2"
    run on 3 --command-timeout=3s put /alone 1
    [ "$status" != 0 ]
    compose exec -T cofre3 cofre-recover --yes
    wait_for 60 value 1 /old 2
    wait_for 60 value 2 /old 2
    wait_for 60 voters 3
    run compose exec -T cofre3 cofre-recover --yes
    [ "$status" != 0 ]
    has "$output" "there is nothing to recover"
    is OK "$(on 1 put /again 1)"
}

@test "a volume is lost while authentication is enabled" {
    export ETCDCTL_USER=root:r00t
    compose down -v -t 1
    up
    wait_for 60 voters 3
    is OK "$(on 1 put /open 1)"
    on 1 user add root:r00t
    on 1 auth enable
    lose 2
    up
    wait_for 90 value 2 /open 1
    wait_for 60 voters 3
    run docker exec -e ETCDCTL_USER= "$(container_of cofre2)" etcdctl get /open
    has "$output" "user name is empty"
}

@test "missing and unreadable settings are reported by name" {
    run docker run --rm --network none "$COFRE_IMAGE" cofre-start
    is 1 "$status"
    has "$output" "ETCD_NAME is not set: set it, or list the cluster's hosts in COFRE_HOSTS"
    run docker run --rm --network none -e ETCD_NAME=a -e ETCD_DATA_DIR=/x \
        -e ETCD_INITIAL_ADVERTISE_PEER_URLS=http://a:2380 \
        -e ETCD_ADVERTISE_CLIENT_URLS=http://a:2379 \
        -e ETCD_INITIAL_CLUSTER=a=http://a:2380,b=b:2380 \
        "$COFRE_IMAGE" cofre-start
    is 1 "$status"
    has "$output" "b=b:2380"
}
