#!/usr/bin/env bats
# deploy/compose/pair.yml: two nodes in containers, with a volume as their witness.
load helper
load docker

setup_file() {
    build_image
    name_project
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    compose down -v --timeout 1 >/dev/null 2>&1 || true
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || compose logs --tail 15 | cut -c1-300
}

compose() {
    $(compose_command) -f "$ROOT/deploy/compose/pair.yml" "$@"
}

has_witness() { # PORT
    curl -s "http://127.0.0.1:$1/metrics" | grep -x 'cofre_witness_available 1'
}

@test "the second container continues when the first is killed" {
    need_compose
    compose up -d --no-build
    wait_for 60 has_witness "$COFRE_PORT1"
    wait_for 60 has_witness "$COFRE_PORT2"
    docker kill "$(container_of cofre1)"
    wait_for 30 "$COFRECTL" --endpoints "127.0.0.1:$COFRE_PORT2" put greeting hello
}
