#!/usr/bin/env bats
# Folders and volumes that are mounted into a container, with different owners; most belong to
# root.
load ../helper
load ../docker
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup_file() {
    build_image
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_docker
    [ "$(id -u)" = 0 ] || skip "folders of other users need root"
    NAME=$TAG-$BATS_TEST_NUMBER
    DATA=$DIR/$BATS_TEST_NUMBER
    mkdir "$DATA"
}

teardown() {
    local id
    for id in $(docker ps -aq --filter "name=$NAME"); do
        [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
            docker logs --tail 15 "$id" 2>&1 | cut -c1-300
        docker rm -fv "$id" >/dev/null
    done
    docker volume ls -q --filter "name=$NAME" | xargs -r docker volume rm -f \
        >/dev/null
}

answers() {
    docker exec "$NAME" etcdctl --command-timeout=2s put /x 1
}

start() { # docker's arguments, then the command
    docker run -d --name "$NAME" "$@"
    wait_for 15 answers
}

again() {
    docker rm -fv "$NAME" >/dev/null
}

node_user() { # of process 1
    docker exec "$NAME" grep -E '^(Uid|CapPrm|NoNewPrivs):' /proc/1/status |
        xargs
}

owner() {
    stat -c %u:%g "$1"
}

# bats test_tags=access
@test "a bind mount owned by root changes its owner, and the node drops root" {
    echo mine >"$DATA/readme"
    start -v "$DATA:/etcd" "$COFRE_IMAGE" /usr/local/bin/etcd --data-dir /etcd
    is "Uid: 10001 10001 10001 10001 CapPrm: 0000000000000000 NoNewPrivs: 1" \
        "$(node_user)"
    is 10001:10001 "$(owner "$DATA")"
    # Files of other users keep their owners.
    is 0:0 "$(owner "$DATA/readme")"
    docker restart -t 5 "$NAME"
    wait_for 15 answers
    # Files that root has left, for example after a restore, are accepted.
    docker stop -t 5 "$NAME"
    chown -R 0:0 "$DATA"
    docker start "$NAME"
    wait_for 15 answers
    again
    # A folder below the mount, from variables, with a read-only root.
    start --read-only -v "$DATA:/data" -e ETCD_DATA_DIR=/data/a/b/ \
        -e ETCD_WAL_DIR=/data/wal "$COFRE_IMAGE"
    is 10001:10001 "$(owner "$DATA/a/b/member")"
    is 10001:10001 "$(owner "$DATA/wal")"
}

@test "a fresh volume anywhere; a snapshot saved to a mounted folder" {
    start -v "$NAME-v:/etcd" -v "$DATA:/backup" "$COFRE_IMAGE" \
        etcd --data-dir=/etcd
    docker exec "$NAME" etcdctl snapshot save /backup/image
    [ -s "$DATA/image" ]
    docker run --rm -v "$DATA:/backup" "$COFRE_IMAGE" \
        etcdutl snapshot restore /backup/image --data-dir /backup/restored
    again
    start -v "$DATA/restored:/etcd" "$COFRE_IMAGE" etcd --data-dir /etcd
    is 1 "$(docker exec "$NAME" etcdctl get /x --print-value-only)"
}

secure_answers() {
    docker exec "$NAME" etcdctl --endpoints https://127.0.0.1:2379 \
        --command-timeout=2s --insecure-transport=false \
        --insecure-skip-tls-verify put /x 1
}

@test "certificates that root alone may read, also when they change" {
    cd "$DATA"
    new_ca ca
    new_cert server ca serverAuth DNS:localhost,IP:127.0.0.1
    chmod 600 server.key server.pem
    docker run -d --name "$NAME" -v "$DATA:/certs:ro" "$COFRE_IMAGE" etcd \
        --listen-client-urls https://0.0.0.0:2379 \
        --advertise-client-urls https://127.0.0.1:2379 \
        --cert-file /certs/server.pem --key-file /certs/server.key
    wait_for 15 secure_answers
    has "$(node_user)" "Uid: 10001 10001 10001 10001"
    new_cert server ca serverAuth DNS:localhost,IP:127.0.0.1
    chmod 600 server.key server.pem
    secure_answers
    has "$(docker logs "$NAME" 2>&1)" "reloaded changed certificate files"
}

@test "logs, a socket and a configuration file in directories of root, even after a restart in place" {
    mkdir -m 700 "$DATA"/{logs,run,conf}
    cat >"$DATA/conf/etcd.yml" <<'YAML'
data-dir: /data
listen-client-urls: http://127.0.0.1:2379,unix:///run/etcd/socket
listen-metrics-urls: http://127.0.0.1:81
log-outputs: [stderr, /logs/etcd.log]
enable-log-rotation: true
audit-log: /logs/audit.log
YAML
    local mounts=(-v "$DATA/logs:/logs" -v "$DATA/run:/run/etcd" -v "$DATA/conf:/conf:ro" -v "$DATA/data:/data")
    start --sysctl net.ipv4.ip_unprivileged_port_start=1024 "${mounts[@]}" "$COFRE_IMAGE" \
        etcd --config-file /conf/etcd.yml
    has "$(node_user)" "Uid: 10001 10001 10001 10001"
    docker exec "$NAME" etcdctl --endpoints unix:///run/etcd/socket put a 1
    docker run -d --name "$NAME-gateway" "${mounts[@]}" "$COFRE_IMAGE" \
        etcd gateway start --endpoints unix:///run/etcd/socket --listen-addr 127.0.0.1:2379
    wait_for 15 docker exec "$NAME-gateway" etcdctl --command-timeout=2s get a
    rm "$DATA/logs/etcd.log"
    docker kill -s HUP "$NAME"
    wait_for 30 test -e "$DATA/logs/etcd.log"
    wait_for 30 grep -q KV/Put "$DATA/logs/audit.log"
    # The capabilities outlast exec only if they are ambient.
    is "$(docker exec "$NAME" sed -n 's/^CapPrm:\s*//p' /proc/1/status)" \
        "$(docker exec "$NAME" sed -n 's/^CapAmb:\s*//p' /proc/1/status)"
    again
    chmod 755 "$DATA/logs"
    chown 0 "$DATA/logs/etcd.log"
    run -1 docker run --rm --name "$NAME" --cap-drop DAC_OVERRIDE "${mounts[@]}" "$COFRE_IMAGE" \
        etcd --log-outputs stderr,/logs/etcd.log --enable-log-rotation
    has "$output" "\"msg\":\"the image's user cannot rotate or reopen the log file\",\"path\":\"/logs/etcd.log\""
}

@test "the data of an etcd that ran as a user of its own stays that user's" {
    has_peer ETCD || skip "no etcd"
    chown 1001:0 "$DATA"
    start --user 1001:0 -v "$ETCD:/old:ro" -v "$DATA:/etcd" "$COFRE_IMAGE" /old --data-dir /etcd
    docker stop "$NAME"
    again
    start -v "$DATA:/etcd" "$COFRE_IMAGE" etcd --data-dir /etcd
    has "$(node_user)" "Uid: 1001 1001 1001 1001"
    is "" "$(find "$DATA" ! -uid 1001)"
}

@test "an empty volume of another user stays that user's" {
    chown 1001:0 "$DATA"
    chmod 700 "$DATA"
    for dir in /etcd /etcd/a/data; do
        start -v "$DATA:/etcd" "$COFRE_IMAGE" etcd --data-dir "$dir"
        is "" "$(find "$DATA" ! -uid 1001)"
        again
        rm -rf "${DATA:?}"/*
    done
}

@test "without DAC_OVERRIDE, files in the settings keep the node at the image's user" {
    mkdir "$DATA"/{data,conf}
    chown 1000 "$DATA/data"
    echo "data-dir: /data" >"$DATA/conf/etcd.yml"
    start --cap-drop DAC_OVERRIDE -v "$DATA/data:/data" -v "$DATA/conf:/conf" \
        "$COFRE_IMAGE" etcd --config-file /conf/etcd.yml
    has "$(node_user)" "Uid: 10001 "
    again
    chown -R 1001 "$DATA/data"
    chmod 700 "$DATA/data"
    start --cap-drop DAC_OVERRIDE -v "$DATA/data:/data" -v "$DATA/conf:/conf" \
        "$COFRE_IMAGE" etcd --config-file /conf/etcd.yml
    has "$(node_user)" "Uid: 1001 "
}

@test "COFRE_RESTORE reads a snapshot that only root may read" {
    start -v "$DATA:/backup" "$COFRE_IMAGE"
    docker exec "$NAME" etcdctl put /saved yes
    docker exec "$NAME" etcdctl snapshot save /backup/s.db
    again
    chmod 700 "$DATA"
    for drop in NET_RAW SETPCAP; do
        start --cap-drop "$drop" -v "$DATA:/backup:ro" -e COFRE_HOSTS=localhost -e COFRE_RESTORE=/backup/s.db \
            "$COFRE_IMAGE" cofre-start
        is yes "$(docker exec "$NAME" etcdctl get /saved --print-value-only)"
        again
    done
}

has_only_the_node() {
    is 1 "$(docker exec "$NAME" sh -c 'grep -l "^PPid:.[01]$" /proc/[0-9]*/status | grep -vc "/$$/"')"
}

@test "a data directory that only root can reach, or with a link to its log" {
    mkdir -m 750 "$DATA/closed"
    start -v "$DATA/closed:/closed" "$COFRE_IMAGE" etcd --data-dir /closed/etcd
    has "$(node_user)" "Uid: 0 0 0 0"
    again
    start -v "$DATA:/etcd" "$COFRE_IMAGE" etcd --data-dir /etcd/data
    docker stop "$NAME"
    mv "$DATA/data/member/wal" "$DATA/disk"
    ln -s ../../disk "$DATA/data/member/wal"
    chown -R 0:0 "$DATA/disk"
    docker start "$NAME"
    wait_for 15 answers
    is 10001:10001 "$(owner "$DATA/disk")"
    # The node's user must not obtain other files by a link of its own.
    docker exec --user 10001 "$NAME" busybox ln -s ../closed /etcd/data/fixtures
    docker restart "$NAME"
    wait_for 15 answers
    is 0:0 "$(owner "$DATA/closed")"
}

@test "health checks by curl work, and a node on localhost alone warns" {
    start "$COFRE_IMAGE" etcd
    has "$(docker logs "$NAME" 2>&1)" "listening only on localhost in a container"
    has "$(docker exec "$NAME" curl -fsS -m 5 http://localhost:2379/health)" '"health":"true"'
    run ! docker exec "$NAME" curl -f localhost:2379/no-such-path
    run -2 docker exec "$NAME" curl --cacert ca.pem https://localhost:2379/health
    has "$output" "etcdctl endpoint health"
    wait_for 15 has_only_the_node
    again
    start "$COFRE_IMAGE"
    run ! grep "only on localhost" <(docker logs "$NAME" 2>&1)
}

@test "--user, no capabilities, no new privileges" {
    local rights=(--cap-drop ALL --security-opt no-new-privileges --read-only)
    chown 4711:4711 "$DATA"
    start --user 4711:4711 -v "$DATA:/etcd" "$COFRE_IMAGE" \
        etcd --data-dir /etcd
    has "$(node_user)" "Uid: 4711 4711 4711 4711"
    is 4711:4711 "$(owner "$DATA")"
    again
    for user in 10001:10001 0:0 1234:1234; do
        for dir in /etcd-data /var/lib/etcd /var/lib/cofre; do
            start "${rights[@]}" --user "$user" -v "$NAME-v:$dir" \
                "$COFRE_IMAGE" etcd --data-dir "$dir"
            has "$(node_user)" "Uid: ${user%:*} "
            again
            docker volume rm "$NAME-v"
        done
    done
    # The user may also be unknown, or not be set.
    start -e COFRE_USER=4711 -v "$DATA:/etcd" "$COFRE_IMAGE" \
        etcd --data-dir /etcd
    has "$(node_user)" "Uid: 4711 4711 4711 4711"
    again
    start -e COFRE_USER= "$COFRE_IMAGE"
    has "$(node_user)" "Uid: 0 0 0 0"
}

@test "denied access: the message has user, path and a command that fixes it" {
    chmod 700 "$DATA"
    run docker run --rm --name "$NAME" --user 10001:10001 -v "$DATA:/etcd" \
        "$COFRE_IMAGE" etcd --data-dir /etcd
    [ "$status" != 0 ]
    has "$output" "Permission denied (user 10001)"
    has "$output" '"path":"/etcd"'
    has "$output" "chown -R 10001:10001 /etcd"
    chown 10001:10001 "$DATA"
    run docker run --rm --name "$NAME" --cap-drop ALL -v "$DATA:/etcd" \
        "$COFRE_IMAGE" etcd --data-dir /etcd
    [ "$status" != 0 ]
    has "$output" "--user 10001:10001"
    # The command line has the same effect.
    chown 0:0 "$DATA"
    start --user 10001:10001 -v "$DATA:/backup" "$COFRE_IMAGE"
    run docker exec "$NAME" etcdctl snapshot save /backup/image
    [ "$status" != 0 ]
    has "$output" "user 10001 needs write permission for that directory"
}
