#!/usr/bin/env bats
# Scaling of a cluster in containers: 1 -> 3 -> 5 -> 3 -> 1 nodes, under writes.
# bats file_tags=safety
load ../helper
load ../docker

setup_file() {
    build_image
    [ -n "${TAG:-}" ] || return 0
    docker network create "$TAG" >/dev/null
    local i
    for i in 1 2 3 4 5; do free_port >"$DIR/$i.client"; done
    seq 5 >"$DIR/set"
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    local i
    for i in 1 2 3 4 5; do
        docker rm -fv "$TAG-$i" >/dev/null 2>&1 || true
        docker volume rm "$TAG-$i" >/dev/null 2>&1 || true
    done
    docker network rm "$TAG" >/dev/null || true
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_docker
}

teardown() {
    signal_children TERM "${writer:-}"
    local i
    for i in 1 2 3 4 5; do
        [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
            docker logs --tail 10 "$TAG-$i" 2>&1 | cut -c1-300
    done
}

# Configures the node by flags, as deploy/compose/hostip.yml does. Each node
# gets the first one's address.
node() { # NUMBER
    local known=n1=http://n1:2380
    [ "$1" = 1 ] || known+=,n$1=http://n$1:2380
    docker run -d --restart unless-stopped --name "$TAG-$1" --network "$TAG" \
        --network-alias "n$1" -v "$TAG-$1:/var/lib/cofre" --read-only \
        -p "127.0.0.1:$(<"$DIR/$1.client"):2379" "$COFRE_IMAGE" cofre-start \
        --name "n$1" --listen-client-urls http://0.0.0.0:2379 \
        --listen-peer-urls http://0.0.0.0:2380 \
        --advertise-client-urls "http://n$1:2379" \
        --initial-advertise-peer-urls "http://n$1:2380" \
        --initial-cluster "$known" >/dev/null
}

on() { # NUMBER WORD...
    docker exec "$TAG-$1" "${@:2}"
}

has_voters() { # COUNT
    local all
    all=$(ctl_on 1 --command-timeout=30s member list)
    is "$1" "$(wc -l <<<"$all")" || return 1
    is "$1" "$(grep -c "started.*, false" <<<"$all")"
}

leave() { # NUMBER
    has "$(on "$1" cofre-leave)" "has left the cluster"
}

@test "1 -> 3 -> 5 -> 3 -> 1: no write is lost" {
    local i
    node 1
    wait_for 30 on 1 etcdctl put /first 1
    write_begin "$(endpoints)" /w/
    node 2
    node 3
    wait_for 90 has_voters 3
    node 4
    node 5
    wait_for 90 has_voters 5
    leave 5
    leave 4
    has_voters 3
    # The removed node restarts, as its container does, and does not join again.
    wait_for 30 says 5 "has left the cluster; remove this container"
    docker restart -t 1 "$TAG-5"
    docker rm -fv "$TAG-4"
    leave 3
    leave 2
    has_voters 1
    docker rm -fv "$TAG-2" "$TAG-3"
    write_end on 1 etcdctl
    has_voters 1
}

says() { # NUMBER TEXT
    docker logs "$TAG-$1" 2>&1 | grep -qF "$2"
}

@test "the last node does not leave" {
    run on 1 cofre-leave
    [ "$status" != 0 ]
    has "$output" "only node"
    is 1 "$(on 1 etcdctl get /first --print-value-only)"
}

@test "a node that had left joins again in a new container" {
    docker rm -fv "$TAG-5"
    node 5
    wait_for 90 has_voters 2
    is 1 "$(on 5 etcdctl get /first --print-value-only)"
}

@test "a node does not leave if the others would have no quorum" {
    node 3
    wait_for 90 has_voters 3
    docker stop -t 1 "$TAG-3"
    run on 5 cofre-leave
    [ "$status" != 0 ]
    has "$output" "the cluster rejected the removal: "
    has_voters 3
    is OK "$(on 5 etcdctl put /still 1)"
}
