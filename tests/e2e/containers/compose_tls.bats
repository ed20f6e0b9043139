#!/usr/bin/env bats
# deploy/cofre-tls/compose.yml, deploy/compose/hostip-tls.yml and deploy/tls.yml, which
# generate their certificates.
load ../helper
load ../docker

setup_file() {
    build_image
    name_project
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    local machine
    compose down -v -t 1 >/dev/null 2>&1
    for machine in a b c; do
        HostIP=192.0.2.1 FILE=compose/hostip-tls.yml COMPOSE_PROJECT_NAME=$TAG-$machine \
            compose down -v -t 1 >/dev/null 2>&1
    done
    COMPOSE_PROJECT_NAME=$TAG-added FILE=../compose.yml COMPOSE_PROFILES=backup \
        compose -f "$ROOT/deploy/tls.yml" down -v -t 1 >/dev/null 2>&1
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_compose
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
        compose logs --tail=15 2>&1 | cut -c1-300
}

compose() {
    $(compose_command) -f "$ROOT/deploy/${FILE:-cofre-tls/compose.yml}" "$@"
}

inside() { # ETCDCTL-ARG...: by the environment of the container alone
    compose exec -T etcd etcdctl "$@"
}

start() {
    compose up -d --no-build
    wait_for 60 inside get x
}

files() { # NAME...: as they are for the nodes
    local name
    for name; do
        compose exec -T etcd cat "/certificates/$name" >"$name"
    done
}

outside() { # ARG...: a client of this machine
    "$COFRECTL" --endpoints "https://127.0.0.1:$COFRE_PORT1" \
        --command-timeout 10s "$@"
}

refused() { # REASON ARG...
    wait_for 30 fails_with "$@"
}

fails_with() { # REASON ARG...
    local said
    ! said=$(outside --command-timeout 3s "${@:2}" 2>&1) && has "$said" "$1"
}

peer_port() { # CERTIFICATE
    local address
    address=$(docker inspect "$(container_of etcd2)" -f \
        '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}')
    curl -sS --max-time 60 --resolve "etcd2:2380:$address" --cacert ca.pem \
        --cert "$1.pem" --key "$1.key" https://etcd2:2380/version
}

# bats test_tags=access
@test "three nodes with TLS, started by one command" {
    start
    wait_for 30 has_lines 3 "started.*https://etcd[23]\?:2380" \
        inside member list -w table
    wait_for 30 has_lines 3 "https://etcd[23]\?:2379 is healthy" \
        inside endpoint health --cluster
    for name in etcd etcd2 etcd3; do
        wait_for 30 healthy "$(container_of $name)"
    done
    files ca.pem root.pem root.key
    is OK "$(outside --cacert ca.pem put /first 1)"
    refused "certificate was rejected" get /first
    # A client's certificate is not accepted between members.
    run peer_port root
    [ "$status" != 0 ]
    has "$(compose logs etcd2)" "has none of the allowed names (node"
    # No node has the CA's key, and its own files are readable only by its user.
    run compose exec -T etcd ls /ca
    [ "$status" != 0 ]
    is "600 600" "$(compose exec -T etcd stat -c %a /certificates/node.key \
        /certificates/root.key | tr -d '\r' | xargs)"
}

# bats test_tags=access
@test "clients need a certificate if configured; existing certificates are kept" {
    local before
    files ca.pem root.pem root.key node.pem
    before=$(cat ca.pem root.pem node.pem)
    # Only the named volumes remain.
    is "" "$(for name in $(compose ps -aq); do docker inspect "$name" \
        -f '{{range .Mounts}}{{println .Name}}{{end}}'; done |
        grep -E '^[0-9a-f]{64}$' || true)"
    compose down -t 5
    export ClientCA=/certificates/ca.pem
    start
    files ca.pem root.pem root.key node.pem
    is "$before" "$(cat ca.pem root.pem node.pem)"
    refused "requires a client certificate" --cacert ca.pem get /first
    is 1 "$(outside --cacert ca.pem --cert root.pem --key root.key \
        get /first --print-value-only)"
}

# bats test_tags=access
@test "renewed certificates are loaded without a restart" {
    local started
    started=$(docker inspect -f '{{.State.StartedAt}}' "$(container_of etcd)")
    files ca.pem node.pem
    cp node.pem before.pem
    compose exec -T renewal cofrectl cert renew --ca /ca/ca.pem --new-key \
        /certificates/node.pem
    files node.pem
    run ! cmp node.pem before.pem
    wait_for 10 served node.pem
    wait_for 30 inside endpoint health --cluster
    is "$started" \
        "$(docker inspect -f '{{.State.StartedAt}}' "$(container_of etcd)")"
}

served() { # FILE: what etcd shows its clients
    openssl s_client -connect "127.0.0.1:$COFRE_PORT1" </dev/null 2>/dev/null |
        openssl x509 | cmp - "$1"
}

# bats test_tags=access
@test "lost certificates are made again by the same CA; a lost CA is replaced by a new one" {
    files ca.pem
    compose down -t 5
    docker volume rm "${TAG}_certificates"
    start
    is 1 "$(outside --cacert ca.pem get /first --print-value-only)"
    compose down -t 5
    docker volume rm "${TAG}_ca"
    start
    refused "certificate was rejected" --cacert ca.pem get /first
    files ca.pem
    is 1 "$(outside --cacert ca.pem get /first --print-value-only)"
    compose down -v -t 5
}

@test "hostip-tls.yml: three machines with one CA" {
    local names=(a b c) ports=() i j
    export FILE=compose/hostip-tls.yml HostIP NodeName ClientPort PeerPort OtherNodes
    export CaFolder=$PWD/ca
    mkdir ca
    HostIP=$(host_ip)
    for i in 0 1 2; do ports[i]=$(free_port); done
    for i in 0 1 2; do
        NodeName=${names[i]}
        PeerPort=${ports[i]}
        ClientPort=$(free_port)
        OtherNodes=
        for j in 0 1 2; do
            [ "$j" = "$i" ] ||
                OtherNodes+=,${names[j]}=https://$HostIP:${ports[j]}
        done
        OtherNodes=${OtherNodes#,}
        COMPOSE_PROJECT_NAME=$TAG-$NodeName compose up -d --no-build
    done
    export COMPOSE_PROJECT_NAME=$TAG-c
    wait_for 60 inside get x
    wait_for 30 has_lines 3 "started.*https://$HostIP" \
        inside member list -w table
    files ca.pem
    is OK "$("$COFRECTL" --endpoints "https://$HostIP:$ClientPort" \
        --cacert ca.pem put /x 1)"
}

# bats test_tags=safety
@test "tls.yml: a running cluster of compose.yml changes to TLS and back, with its data and backups" {
    export COMPOSE_PROJECT_NAME=$TAG-added FILE=../compose.yml
    export COMPOSE_PROFILES=backup BACKUP_PROVE=false
    backs_up() { compose exec -T backup cofrectl backup save /backups; }
    ctl() { compose exec -T cofre1 etcdctl "$@"; }
    compose up -d --no-build
    wait_for 60 ctl put /plain 1
    members=$(ctl member list | cut -d, -f1,3 | sort)
    compose -f "$ROOT/deploy/tls.yml" up -d --no-build
    wait_for 60 has_lines 3 "https://cofre[123]:2379 is healthy" ctl endpoint health --cluster
    is 1 "$(ctl get /plain --print-value-only)"
    wait_for 30 has_lines 3 "https://cofre[123]:2380" ctl member list
    is "$members" "$(ctl member list | cut -d, -f1,3 | sort)"
    compose exec -T cofre1 cat /certificates/ca.pem >ca.pem
    is 1 "$(outside --cacert ca.pem get /plain --print-value-only)"
    # Nothing without TLS remains, except for the metrics in the network of the containers.
    run ! curl -sf --max-time 5 "http://127.0.0.1:$COFRE_PORT1/version"
    compose exec -T cofre2 wget -qO- http://cofre1:2381/metrics | grep -q ^etcd_server_has_leader
    run ! grep -E "unrecognized" <(compose logs cofre1 2>&1)
    wait_for 30 backs_up
    ETCD_PEER_ALLOW_PLAINTEXT=true compose up -d --no-build --remove-orphans
    wait_for 60 has_lines 3 "http://cofre[123]:2380, http://" ctl member list
    is 1 "$(ctl get /plain --print-value-only)"
    is "" "$(container_of renewal)"
    wait_for 30 backs_up
}
