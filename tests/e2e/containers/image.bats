#!/usr/bin/env bats
# The image: used like etcd's image, and with hostip.yml.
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
    local id
    for id in $(docker ps -aq --filter "name=$NAME"); do
        [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
            docker logs --tail 15 "$id" 2>&1 | cut -c1-300
        docker rm -fv "$id" >/dev/null
    done
    docker volume ls -q --filter "name=$NAME" | xargs -r docker volume rm -f \
        >/dev/null
    docker network ls -q --filter "name=$NAME" | xargs -r docker network rm \
        >/dev/null
}

answers() { # container
    docker exec "$1" etcdctl --command-timeout=2s get x
}

@test "both binaries under all their names, a shell, a named user" {
    local names="/usr/local/bin/cofre /usr/local/bin/cofrectl \
/usr/local/bin/etcd /usr/local/bin/etcdctl /usr/local/bin/etcdutl /bin/sh"
    is "$names" "$(docker run --rm --name "$NAME" "$COFRE_IMAGE" /bin/sh -c \
        "for f in $names; do [ -x \$f ] && echo \$f; done" | xargs)"
    is "cofre 10001 /var/lib/cofre" "$(docker run --rm --name "$NAME" \
        --user cofre "$COFRE_IMAGE" /bin/sh -c \
        'echo $(id -un) $(id -u) $(pwd)')"
    has "$(docker run --rm --name "$NAME" "$COFRE_IMAGE" \
        etcd --version)" "etcd Version: 3."
    is '{"2379/tcp":{},"2380/tcp":{}}' "$(docker image inspect \
        -f '{{json .Config.ExposedPorts}}' "$COFRE_IMAGE")"
    [ "$(docker run --rm --name "$NAME" "$COFRE_IMAGE" /bin/sh -c \
        'wc -l </etc/ssl/certs/ca-certificates.crt')" -gt 1000 ]
}

@test "without capabilities, without flags, without --data-dir" {
    docker run -d --name "$NAME" --read-only --cap-drop ALL \
        --security-opt no-new-privileges "$COFRE_IMAGE"
    wait_for 15 answers "$NAME"
    docker exec "$NAME" etcdctl put /kept 1
    docker restart -t 5 "$NAME"
    wait_for 15 answers "$NAME"
    is 1 "$(docker exec "$NAME" etcdctl get /kept --print-value-only)"
    is /var/lib/cofre "$(docker inspect \
        -f '{{range .Mounts}}{{.Destination}}{{end}}' "$NAME")"
    # The node is process 1, and ends with status 0 after SIGTERM.
    docker stop -t 10 "$NAME"
    is 0 "$(docker inspect -f '{{.State.ExitCode}}' "$NAME")"
}

# bats test_tags=safety
@test "a named volume at the path that users of etcd's image mount" {
    for dir in /etcd-data /var/lib/etcd; do
        docker run -d --name "$NAME" -v "$NAME-v:$dir" "$COFRE_IMAGE" \
            etcd --data-dir "$dir"
        wait_for 15 answers "$NAME"
        docker rm -fv "$NAME"
        docker volume rm "$NAME-v"
    done
}

# bats test_tags=safety
@test "on a volume that an etcd has filled, as root" {
    tar -C "$DIR" -xJf "$ROOT/tests/formats/etcd-3.5.tar.xz"
    chown -R 0:0 "$DIR/data"
    docker run -d --name "$NAME" -v "$DIR/data:/etcd-data" "$COFRE_IMAGE" \
        /usr/local/bin/etcd --name sample --data-dir /etcd-data
    wait_for 15 answers "$NAME"
    is "only in the log 9" \
        "$(docker exec "$NAME" etcdctl get b/9 --print-value-only)"
    has "$(ls "$DIR/data")" etcd-3.5.0-
}

@test "a restore script written for etcd's image, which works in /" {
    mkdir "$DIR/restored"
    tar -C "$DIR/restored" -xJf "$ROOT/tests/formats/etcd-3.5.tar.xz"
    docker run --rm --name "$NAME" -v "$DIR/restored:/backup" "$COFRE_IMAGE" \
        /bin/sh -c 'etcdctl snapshot restore --skip-hash-check \
            /backup/data/member/snap/db && mv /default.etcd/member/ /backup/'
    [ -d "$DIR/restored/member/wal" ]
}

@test "a compose file written for etcd's image, only its image: changed" {
    need_compose
    export HostIP
    HostIP=$(host_ip)
    local client peer
    client=$(free_port)
    peer=$(free_port)
    cat >"$DIR/etcd.yml" <<YML
services:
  etcd:
    container_name: $NAME
    restart: unless-stopped
    image: $COFRE_IMAGE
    ports:
      - "$client:2379"
      - "$peer:2380"
    volumes:
      - /etc/ssl/certs:/etc/ssl/certs
    environment:
      - HostIP=\${HostIP}
    command: >
      /usr/local/bin/etcd
      --name etcd0
      --advertise-client-urls http://\${HostIP}:$client
      --listen-client-urls http://0.0.0.0:2379
      --initial-advertise-peer-urls http://\${HostIP}:$peer
      --listen-peer-urls http://0.0.0.0:2380
      --initial-cluster-token etcd-cluster-1
      --initial-cluster etcd0=http://\${HostIP}:$peer
      --initial-cluster-state new
YML
    compose() {
        $(compose_command) -p "$NAME" -f "$DIR/etcd.yml" "$@"
    }
    compose up -d
    wait_for 15 answers "$NAME"
    has "$(compose exec -T etcd etcdctl member list -w table)" \
        "http://$HostIP:$client"
    compose exec -T etcd etcdctl put /kept 1
    compose restart -t 5
    wait_for 15 answers "$NAME"
    is 1 "$(compose exec -T etcd etcdctl get /kept --print-value-only)"
    is OK "$("$COFRECTL" --endpoints="$HostIP:$client" put /from outside)"
    compose down -v -t 5
}

# Prints the compose command for a machine: $MACHINE, or the one that $NodeName
# names.
hostip() {
    $(compose_command) -p "$NAME-${MACHINE:-$NodeName}" \
        -f "$ROOT/deploy/compose/hostip.yml" "$@"
}

@test "hostip.yml: one node, every URL from HostIP" {
    need_compose
    export HostIP NodeName=etcd ClientPort PeerPort
    HostIP=$(host_ip)
    ClientPort=$(free_port)
    PeerPort=$(free_port)
    hostip up -d --no-build
    wait_for 15 hostip exec -T etcd etcdctl get x
    has "$(hostip exec -T etcd etcdctl member list -w table)" \
        "http://$HostIP:$PeerPort"
    wait_for 30 has_lines 1 started \
        hostip exec -T etcd etcdctl member list -w table
    hostip down -v -t 5
    unset HostIP
    run hostip config
    [ "$status" != 0 ]
    has "$output" "set HostIP"
}

@test "hostip.yml: the same file on each of three machines" {
    need_compose
    export HostIP NodeName ClientPort PeerPort OtherNodes
    local names=(a b c) ports=() i j
    HostIP=$(host_ip)
    for i in 0 1 2; do ports[i]=$(free_port); done
    for i in 0 1 2; do
        NodeName=${names[i]}
        PeerPort=${ports[i]}
        ClientPort=$(free_port)
        OtherNodes=
        for j in 0 1 2; do
            [ "$j" = "$i" ] ||
                OtherNodes+=,${names[j]}=http://$HostIP:${ports[j]}
        done
        OtherNodes=${OtherNodes#,}
        hostip up -d --no-build
    done
    wait_for 30 hostip exec -T etcd etcdctl get x
    wait_for 30 has_lines 3 started \
        hostip exec -T etcd etcdctl member list -w table
    is OK "$(hostip exec -T etcd etcdctl put /x 1)"
    for NodeName in a b c; do hostip down -v -t 5; done
}

@test "hostip.yml: the same list on each of three machines" {
    need_compose
    export HostIP NodeName='' ClientPort PeerPort COFRE_HOSTS='' OtherNodes=''
    local ports=() i
    HostIP=$(host_ip)
    for i in 0 1 2; do
        ports[i]=$(free_port)
        COFRE_HOSTS+=" n$i=$HostIP:${ports[i]},"
    done
    for i in 0 1 2; do
        PeerPort=${ports[i]}
        ClientPort=$(free_port)
        MACHINE=$i hostip up -d --no-build
    done
    MACHINE=1
    wait_for 30 hostip exec -T etcd etcdctl get x
    wait_for 30 has_lines 3 "started, n" \
        hostip exec -T etcd etcdctl member list
    for MACHINE in 0 1 2; do hostip down -v -t 5; done
}
