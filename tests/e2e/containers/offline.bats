#!/usr/bin/env bats
# Containers on a machine without a name server: Docker resolves the names of containers, and
# queries for other names time out.
load ../helper
load ../docker

setup_file() {
    build_image
    name_project
    [ -n "${TAG:-}" ] || return 0
    echo 'networks: { default: { internal: true }, cofre: { internal: true } }' \
        >"$DIR/offline.yml"
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    local FILE
    for FILE in cofre-tls cofre-scale; do compose down -v -t 1 >/dev/null 2>&1; done
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_compose
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
        compose logs --tail=15 2>&1 | cut -c1-300
}

compose() {
    # Free ports for the nodes of cofre-scale.
    ClientPorts=0 $(compose_command) -f "$ROOT/deploy/$FILE/compose.yml" \
        -f "$DIR/offline.yml" "$@"
}

voters() { # SERVICE
    local one
    one=$(container_of "$1" | head -n 1)
    has_lines 3 "started.*, false" docker exec "$one" etcdctl member list &&
        has_lines 3 "is healthy" docker exec "$one" etcdctl endpoint health --cluster
}

# bats test_tags=safety
@test "a container that is removed: the next one goes on with its data" {
    FILE=cofre-scale
    local before
    compose up -d --no-build
    wait_for 90 voters cofre
    before=$(docker exec "$(container_of cofre | head -n 1)" etcdctl member list |
        cut -d, -f1)
    docker rm -fv "$(container_of cofre | tail -n 1)"
    compose up -d --no-build
    wait_for 60 voters cofre
    is "$before" "$(docker exec "$(container_of cofre | head -n 1)" \
        etcdctl member list | cut -d, -f1)"
    compose down -v -t 1
}

@test "nodes whose certificates have names that cannot be resolved" {
    FILE=cofre-tls
    compose up -d --no-build
    wait_for 60 voters etcd2
}
