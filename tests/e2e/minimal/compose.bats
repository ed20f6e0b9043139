#!/usr/bin/env bats
# compose.yml with the minimal node: the kit needs no feature to form and repair a cluster.
load ../helper
load ../docker

setup_file() {
    COFRE=$BUILD/features/none build_image
    name_project
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    compose down -v --timeout 1 >/dev/null 2>&1
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
        compose logs --tail=15 2>&1 | cut -c1-300
}

compose() {
    (cd "$ROOT" && $(compose_command) "$@")
}

all_are_healthy() {
    local i
    for i in 1 2 3; do healthy "$(container_of "cofre$i")" || return 1; done
}

third_has_value() {
    is 1 "$("$COFRECTL" --endpoints "127.0.0.1:$COFRE_PORT3" get a --print-value-only)"
}

@test "three minimal nodes form a cluster, and replace one that has lost its volume" {
    need_compose
    compose up -d --no-build
    wait_for 120 all_are_healthy
    has "$(docker exec "$(container_of cofre1)" cofre --version)" "Features: none"
    "$COFRECTL" --endpoints "127.0.0.1:$COFRE_PORT1" put a 1
    docker rm -f "$(container_of cofre3)"
    docker volume rm "$(docker volume ls -q --filter "label=com.docker.compose.project=$TAG" | grep '3$')"
    compose up -d --no-build
    wait_for 120 all_are_healthy
    wait_for 60 third_has_value
}
