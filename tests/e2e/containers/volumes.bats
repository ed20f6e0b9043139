#!/usr/bin/env bats
# Containers without a command, with a volume at the data directory of another etcd image.
load ../helper
load ../docker

setup_file() {
    build_image
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_docker
    NAME=$TAG-$BATS_TEST_NUMBER
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
        docker logs --tail 15 "$NAME" 2>&1 | cut -c1-300
    docker rm -fv "$NAME" >/dev/null 2>&1 || true
    docker volume ls -q --filter "name=$NAME" | xargs -r docker volume rm -f \
        >/dev/null
}

node() { # DOCKER-ARG...
    docker rm -fv "$NAME" >/dev/null 2>&1 || true
    docker run -d --name "$NAME" "$@" "$COFRE_IMAGE"
    wait_for 15 ctl get x
}

ctl() {
    docker exec "$NAME" etcdctl --command-timeout=30s "$@"
}

# bats test_tags=safety
@test "a new container finds the data of the previous one" {
    local place
    for place in /bitnami/etcd /bitnami/etcd/data /etcd-data /var/lib/etcd; do
        node -v "$NAME-v:$place" -e ALLOW_NONE_AUTHENTICATION=yes
        ctl put /kept "$place"
        node -v "$NAME-v:$place" --read-only --cap-drop ALL --user 10001:10001
        is "$place" "$(ctl get /kept --print-value-only)"
        docker rm -fv "$NAME"
        docker volume rm "$NAME-v"
    done
}

@test "other containers and the published port reach a node without settings" {
    node -p 127.0.0.1::2379
    has "$(curl -s "http://$(docker port "$NAME" 2379/tcp)/health")" '"true"'
    docker rm -fv "$NAME"
    docker run -d --name "$NAME" -p 127.0.0.1::2379 "$COFRE_IMAGE" cofre-run --auto-tls
    wait_for 15 curl -sfk "https://$(docker port "$NAME" 2379/tcp)/health"
}

# bats test_tags=safety
@test "the data of an etcd" {
    mkdir "$DIR/etcd"
    tar -C "$DIR/etcd" -xJf "$ROOT/tests/formats/etcd-3.5.tar.xz"
    chown -R 1001:0 "$DIR/etcd"
    node -v "$DIR/etcd:/bitnami/etcd"
    is "only in the log 9" "$(ctl get b/9 --print-value-only)"
}

# bats test_tags=access
@test "the password that other images take from the environment" {
    docker run -d --name "$NAME" -e 'ETCD_ROOT_PASSWORD=a "b" $c' "$COFRE_IMAGE"
    users_are_on() { has "$(ctl get /kept 2>&1)" "user name is empty"; }
    wait_for 30 users_are_on
    ctl --user='root:a "b" $c' put /kept 1
    run ! grep -F '$c' <<<"$(docker logs "$NAME" 2>&1)"
    run ! grep -v '^{' <<<"$(docker logs "$NAME" 2>&1)"
}

# bats test_tags=safety
@test "a volume of the image's own folder, and data that are there, come first" {
    node -v "$NAME-v:/var/lib/cofre" -v "$NAME-w:/etcd-data"
    ctl put /kept 1
    node -v "$NAME-v:/var/lib/cofre"
    is 1 "$(ctl get /kept --print-value-only)"
    # The data directory of a container that started the node directly.
    docker rm -fv "$NAME"
    docker run -d --name "$NAME" -v "$NAME-w:/etcd-data" "$COFRE_IMAGE" sh -c \
        'if [ -e default.etcd/member ]; then exec cofre-run; else exec cofre; fi'
    wait_for 15 ctl put /kept 2
    docker restart -t 5 "$NAME"
    wait_for 15 ctl get x
    is 2 "$(ctl get /kept --print-value-only)"
    has "$(docker logs "$NAME" 2>&1)" "move it to /etcd-data"
}

@test "what files for Bitnami's image call in it" {
    local scripts=/opt/bitnami/scripts/etcd
    docker run -d --name "$NAME" -v "$NAME-v:/bitnami/etcd" -e ETCD_ROOT_PASSWORD=secret \
        --entrypoint "$scripts/entrypoint.sh" "$COFRE_IMAGE" \
        /usr/bin/env bash -c "$scripts/setup.sh && exec $scripts/run.sh --name own"
    users_are_on() { has "$(ctl get /kept 2>&1)" "user name is empty"; }
    wait_for 30 users_are_on
    has "$(docker exec "$NAME" "$scripts/healthcheck.sh" 2>&1)" "is healthy"
    is OK "$(docker exec "$NAME" /opt/bitnami/etcd/bin/etcdctl --user root:secret put /kept 1)"
    docker exec "$NAME" test -d /bitnami/etcd/data/member
    docker rm -fv "$NAME"
    run ! docker run --rm --name "$NAME" --network none -e ETCDCTL_COMMAND_TIMEOUT=0.1s \
        "$COFRE_IMAGE" "$scripts/healthcheck.sh"
    has "$output" unhealthy
    echo 'name: from-the-file' >"$DIR/etcd.yaml"
    docker run -d --name "$NAME" -v "$DIR/etcd.yaml:/opt/bitnami/etcd/conf/etcd.yaml:ro" \
        "$COFRE_IMAGE" /opt/bitnami/etcd/bin/etcd
    wait_for 15 has_lines 1 from-the-file ctl member list
}

@test "a data directory keeps the owner that an operator has given it" {
    local flags=(-v "$NAME-v:/data" -e ETCD_DATA_DIR=/data)
    node "${flags[@]}"
    ctl put /kept 1
    docker exec "$NAME" busybox chown 998:998 /data
    node "${flags[@]}"
    is 1 "$(ctl get /kept --print-value-only)"
    is 998:998 "$(docker exec "$NAME" stat -c %u:%g /data)"
}

@test "cofre-start ignores an AWS_CA_BUNDLE from the shell that ran Compose" {
    docker run -d --name "$NAME" -v /dev/null:/cofre-files:ro -e AWS_CA_BUNDLE=/on/the/host -e COFRE_HOSTS=localhost \
        "$COFRE_IMAGE" cofre-start
    wait_for 15 ctl get x
    has "$(docker logs "$NAME" 2>&1)" "ignoring AWS_CA_BUNDLE"
}
