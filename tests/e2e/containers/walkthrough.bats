#!/usr/bin/env bats
# docs/getting-started.md, and the settings in .env, in a copy of the kit.
load ../helper
load ../docker

setup_file() {
    [ "$(compose_command)" = "docker compose" ] || return 0
    build_image
    name_project
    [ -z "${TAG:-}" ] || docker tag "$COFRE_IMAGE" "$COFRE_IMAGE-base"
}

teardown_file() {
    [ -z "${TAG:-}" ] || docker rmi -f "$COFRE_IMAGE" "$COFRE_IMAGE-base" >/dev/null 2>&1
}

# In the copy, deploy/image.sh makes a new image from the built one each time, as an upgrade would.
setup() {
    [ -n "${TAG:-}" ] || skip "no Docker engine with Compose v2 here"
    mkdir -p "$BATS_TEST_TMPDIR/kit/build"
    cd "$BATS_TEST_TMPDIR/kit" || return
    cp -R "$ROOT"/{compose.yml,.env.example,deploy,helm} .
    ln -s "$COFRECTL" build/cofrectl
    docker tag "$COFRE_IMAGE-base" "$COFRE_IMAGE"
    echo '#!/bin/sh' >deploy/deps.sh
    cat >deploy/image.sh <<'SH'
#!/bin/sh
printf 'FROM %s-base\nLABEL build=%s\n' "$COFRE_IMAGE" $$ | docker build -q -t "$COFRE_IMAGE" - >>images
SH
    printf 'all:\n\t@:\nup:\n\t@COFRE_UP=compose deploy/up.sh up\n' >Makefile
    unset MAKEFLAGS
}

teardown() {
    [ -n "${TAG:-}" ] || return 0
    [ -n "${BATS_TEST_COMPLETED:-}" ] || { docker compose logs --tail=4; docker compose ps; tail said; } 2>&1 | cut -c1-300
    docker compose --profile backup down -v --timeout 1 >/dev/null 2>&1
    xargs -r docker volume rm -f <volumes >/dev/null 2>&1 || true
    xargs -r docker rmi -f <images >/dev/null 2>&1 || true
}

# Runs the commands under a heading of the page, and sets $output.
step() { # HEADING
    local commands
    commands=$(awk -v heading="## $1" '/^## / { is_in = $0 == heading } is_in && sub(/^    /, "")' \
        "$ROOT/docs/getting-started.md")
    [ -n "$commands" ]
    echo "$1" >>steps
    eval "$commands" >said 2>&1 3>&-
    output=$(<said)
    # The backup container has an anonymous volume, which `down` leaves behind.
    container_of backup | xargs -r docker inspect -f '{{range .Mounts}}{{println .Name}}{{end}}' |
        sed -nE '/^[0-9a-f]{64}$/p' >>volumes
}

containers() { # FORMAT
    docker compose ps -q | xargs docker inspect -f "$1"
}

has_last_key() {
    has "$(docker compose exec -T backup cofrectl get app/last --from /backups --identity - <secrets/backup.key)" written
}

# A busy machine may need more than the five seconds that the page waits for the backup.
sleep() {
    if [ "$1" = 5 ]; then wait_for 30 has_last_key; else command sleep "$@"; fi
}

@test "the walk-through runs line by line" {
    export COFRECTL_ENDPOINTS=127.0.0.1:$COFRE_PORT1
    step Start
    has "$output" "3 voters"
    # From the host, where the nodes' names do not resolve.
    run -0 build/cofrectl endpoint health --cluster
    is 3 "$(grep -c '^127.0.0.1:[0-9]* is healthy' <<<"$output")"
    step TLS
    has "$output" "127.0.0.1:$COFRE_PORT3"
    step Users
    run ! build/cofrectl --cacert ca.pem get app/size
    step "Encrypted backups"
    has "$output" "EACH SECOND UNTIL"
    run ! docker compose exec -T backup cofrectl get app/size --from /backups
    has "$output" encrypted
    step "Undo a mistake"
    has "$output" $'app/color\nblue\napp/size\nlarge'
    step "Lose a volume"
    is blue "$(docker compose exec -T cofre2 cofrectl get app/color --consistency s --raw)"
    step Upgrade
    is 2 "$(sort -u images | wc -l)"
    is "$(tail -n 1 images)" "$(containers '{{.Image}}' | sort -u)"
    step "Lose everything, and restore"
    has "$output" "restored revision"
    has "$output" $'app/color\nblue\napp/last\nwritten'
    run ! grep backup.key <(containers '{{json .}}')
    is large "$(build/cofrectl --cacert ca.pem --user ann:s3cret get app/size --raw)"
    is "$(sed -n 's/^## //p' "$ROOT/docs/getting-started.md")" "$(<steps)"
}

rejects() { # LINE of .env, TEXT
    echo "$1" >>.env
    run -1 deploy/check_env.sh docker compose
    has "$output" "$2"
    sed -i '$d' .env
}

@test "a setting in .env that has no effect is an error" {
    cp .env.example .env
    printf '%s\r\n' 'export BACKUP_KEEP="48" # the default' ETCD_LOG_LEVEL=warn COFRE_TOKEN=7 \
        'PASSWORD=r00t' "ETCDCTL_USER=root:\${PASSWORD}" >>.env
    deploy/check_env.sh docker compose
    rejects ETCD_LOG_LEVLE=debug "ETCD_LOG_LEVLE has no effect: no Compose file uses this variable"
    rejects BACKUP_EVERY=6h "add backup to COMPOSE_PROFILES"
    rejects HostIP=192.0.2.1 "it applies only to hostip.yml"
    printf '%s\n' COMPOSE_PROFILES=backup BACKUP_EVERY=6h >>.env
    deploy/check_env.sh docker compose
    rejects BACKUP_EVERY= "the first BACKUP_EVERY has no effect"
    rejects COMPOSE_PROFILES=backups "there is no profile named backups"
    rejects COMPOSE_PROFILES=monitoring "the first COMPOSE_PROFILES has no effect"
    rejects BACKUP-KEEP=3 "BACKUP-KEEP has no effect"
    rejects "COMPOSE_PROFILES='backup monitoring'" "Separate profile names with commas"
    rejects COMPOSE_PORFILES=backup "COMPOSE_PORFILES has no effect"
    rejects ETCD_AUTO_COMPACTION_MODE=revision "set ETCD_AUTO_COMPACTION_RETENTION"
    echo ETCD_HEARTBEAT_INTERVAL=50 >>.env
    deploy/check_env.sh docker compose
    rejects ETCD_NAME=own "ETCD_NAME has no effect"
    echo SSL_CERT_DIR=/cofre-files >>.env
    echo 'services: { cofre1: { env_file: .env } }' >compose.override.yml
    deploy/check_env.sh docker compose
    rm compose.override.yml
    echo TYPO=1 >>.env
    run ! make up
    has "$output" "TYPO has no effect"
    [ ! -e images ]
}

@test "settings in .env apply to every command: the host's address, and the number of nodes" {
    printf '%s\n' COMPOSE_FILE=deploy/compose/hostip.yml HostIP=192.0.2.1 >.env
    docker compose logs
    printf '%s\n' COMPOSE_FILE=deploy/cofre-scale/compose.yml COFRE_REPLICAS=5 >.env
    is 5 "$(docker compose config --format json | jq .services.cofre.deploy.replicas)"
    run ! make up
    has "$output" "COMPOSE_FILE selects a different cluster"
    COFRE_UP=compose run -1 deploy/up.sh down
    COFRE_UP=compose run -1 deploy/up.sh clean-data
}

@test "a key file that is set or changed replaces the containers that use it" {
    hashes() { env "$@" docker compose --profile backup config --hash '*' | cut -d' ' -f2; }
    unchanged() { comm -12 <(hashes | sort) <(hashes "$1" | sort) | wc -l; }
    is 3 "$(unchanged BACKUP_ENCRYPT_TO_FILE=/keys)"
    is 1 "$(unchanged COFRE_RESTORE_IDENTITY_FILE=/key)"
}

@test "make up fails without backups, and make clean-data says what it has not deleted" {
    mkdir -m 777 data{1,2,3}
    touch empty
    echo 'volumes: { nightly: {} }' >compose.override.yml
    printf '%s\n' COMPOSE_PROFILES=backup BACKUP_VOLUME=nightly "COFRE_DATA=$PWD/data" \
        "BACKUP_ENCRYPT_TO_FILE=$PWD/empty" >.env
    echo '#!/bin/sh' >deploy/image.sh
    docker compose up -d --wait cofre1 cofre2 cofre3
    COFRE_UP_WAIT=5 run ! make up
    has "$output" "backups are not being taken"
    BACKUP_TO=backups run -1 docker compose run --rm -T backup
    has "$output" "would be deleted with the container"
    BACKUP_TO=/var/lib/cofre/nas run docker compose run --rm -T -v "$PWD/data1:/var/lib/cofre/nas" backup
    has "$output" "no key found"
    COFRE_UP=compose run -1 deploy/up.sh clean-data
    has "$output" "$PWD/data2"
    docker volume inspect "${TAG}_nightly"
}
