#!/usr/bin/env bats
# deploy/cofre-pair/compose.yml: two nodes in containers, with a volume as their witness.
load ../helper
load ../docker

setup_file() {
    build_image
    name_project
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    compose down -v --timeout 1 >/dev/null 2>&1 || true
    [ ! -d "$DIR/mnt" ] || umount -R "$DIR/mnt"
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || compose logs --tail 15 | cut -c1-300
}

compose() {
    $(compose_command) -f "$ROOT/deploy/cofre-pair/compose.yml" "$@"
}

has_witness() { # PORT
    curl -s "http://127.0.0.1:$1/metrics" | grep -x 'cofre_witness_available 1'
}

@test "docker-compose 1.29 accepts the files for pairs" {
    local file
    [[ $(docker-compose version --short) == 1.* ]] || skip "no docker-compose 1 here"
    cd "$ROOT"
    # These extend most others.
    for file in deploy/{cofre-pair/compose,compose/hostip-tls}.yml; do
        HostIP=192.0.2.1 docker-compose -f "$file" config -q
    done
}

@test "the old path of the file has the same project, services and volumes" {
    docker compose version || skip "no Compose 2 here"
    configuration() { env -u COMPOSE_PROJECT_NAME docker compose -f "$ROOT/deploy/$1" --profile backup config; }
    has "$(configuration compose/pair.yml)" "name: cofre-pair_data1"
    is "$(configuration cofre-pair/compose.yml | sed '/^x-node/,$d')" "$(configuration compose/pair.yml)"
}

# As root the witness is on a share that is mounted after the containers have started.
@test "the second container continues when the first is killed" {
    need_compose
    if [ "$(id -u)" = 0 ]; then
        mkdir -p "$DIR/mnt/nas"
        mount --bind --make-shared "$DIR/mnt" "$DIR/mnt"
        export WITNESS_VOLUME=$DIR/mnt/nas WITNESS_MOUNT=rslave COFRE_WITNESS=/witness/cofre
    fi
    compose up -d --no-build
    if [ "$(id -u)" = 0 ]; then
        wait_for 60 "$COFRECTL" --endpoints "127.0.0.1:$COFRE_PORT2" put early 1
        mount -t tmpfs -o mode=755 nas "$DIR/mnt/nas"
        install -d -m 777 "$DIR/mnt/nas/cofre"
    fi
    wait_for 60 has_witness "$COFRE_PORT1"
    wait_for 60 has_witness "$COFRE_PORT2"
    docker kill "$(container_of cofre1)"
    wait_for 30 "$COFRECTL" --endpoints "127.0.0.1:$COFRE_PORT2" put greeting hello
}
