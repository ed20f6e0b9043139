#!/usr/bin/env bats
# compose.yml's profiles, and the variables of all compose files.
load ../helper
load ../docker

setup_file() {
    [ -n "$(compose_command)" ] || return 0
    build_image
    name_project
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    compose --profile '*' down -v --timeout 1 >/dev/null 2>&1
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_compose
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
        compose --profile backup logs --tail=15 2>&1 | cut -c1-300
}

compose() {
    (cd "$ROOT" && $(compose_command) "$@")
}

said() { # TEXT
    compose --profile backup logs backup 2>&1 | grep -q "$1"
}

@test "without a profile there are three nodes and nothing else" {
    is "cofre1 cofre2 cofre3" "$(compose config --services | sort | xargs)"
}

# bats test_tags=safety
@test "backup: on a volume, proved, and there after a restart" {
    local list
    compose --profile backup up -d --no-build
    wait_for 90 said 'Next backup at'
    # Prints the list without the column that says until when the changes are
    # saved.
    backup_list() {
        compose --profile backup exec -T backup cofrectl backup list /backups |
            cut -d, -f1-4
    }
    list=$(backup_list)
    is 1 "$(wc -l <<<"$list")"
    said ', proved'
    # Also by hand, in a container whose root file system is read-only.
    compose --profile backup exec -T backup cofrectl backup prove /backups
    wait_for 30 said 'Backing up changes after'
    compose --profile backup restart backup
    wait_for 60 said 'The latest backup is recent enough'
    is "$list" "$(backup_list)"
    # The service ends with status 0.
    compose --profile backup stop backup
    is 0 "$(docker inspect -f '{{.State.ExitCode}}' \
        "$(compose --profile backup ps -aq backup)")"
}

has_failed_checks() { # SERVICE COUNT
    [ "$(docker inspect -f '{{.State.Health.FailingStreak}}' "$(container_of "$1")")" -ge "$2" ]
}

@test "up --wait succeeds although backups have paused while the nodes were replaced" {
    compose --profile backup up -d --no-build --wait
    compose stop cofre1 cofre2 cofre3
    wait_for 90 has_failed_checks backup 3
    compose --profile backup up -d --no-build --wait
}

# Runs the commands of a guide for Docker Compose, with this test's image and volumes.
by_manual() { # GUIDE
    local commands
    commands=$(awk '/^#/ { is_here = $0 == "## With Docker Compose" }
        is_here && /^    .*(docker|\.env)/' "$ROOT/docs/guides/$1.md" |
        sed "s,\.env,$DIR/env,; s,docker compose,compose --env-file $DIR/env,; /compose.* down/s/^/without_anonymous_volumes /
            s/ up / up --no-build /; s/cofre_data/${TAG}_data/g")
    [ -n "$commands" ]
    eval "$commands"
}

is_backed_up() { # TEXT
    compose --profile backup exec -T backup cofrectl backup fetch /backups /var/lib/cofre/state \
        --identity - <<<"$COFRE_RESTORE_IDENTITY" || return 1
    compose --profile backup exec -T backup grep -q "$1" /var/lib/cofre/state
}

# bats test_tags=safety
@test "all data are lost twice: the manual's commands restore them, and backups go on" {
    local round key=$BATS_TEST_TMPDIR/backup.key
    export BACKUP_COMPRESS=true BACKUP_ENCRYPT_TO COFRE_RESTORE_IDENTITY
    BACKUP_ENCRYPT_TO=$("$COFRECTL" backup keygen "$key")
    by_manual backups
    COFRE_RESTORE_IDENTITY=$(<"$key")
    for round in 1 2; do
        compose exec -T cofre1 etcdctl put "/round/$round" "written-$round"
        wait_for 30 is_backed_up "written-$round"
        by_manual restore
        wait_for 60 has_lines "$round" written \
            compose exec -T cofre3 etcdctl get --prefix /round/
        has "$(compose logs 2>&1)" "restored revision "
        wait_for 60 said '.db.zst.age: revision .*, proved'
    done
    # cofre2 joins as a learner, and learners do not answer this.
    wait_for 60 has_lines 3 started compose exec -T cofre2 etcdctl member list
    without_anonymous_volumes compose --env-file "$DIR/env" down -t 1
    is "" "$(container_of backup)"
}

# Every file that the services mount must exist.
@test "monitoring: the mounted files exist" {
    local file
    compose --profile monitoring config --format json >"$BATS_TEST_TMPDIR/c"
    for file in $(jq -r '.services[].volumes[] | select(.type == "bind" and .source != "/dev/null") |
        .source' "$BATS_TEST_TMPDIR/c"); do
        [ -f "$file" ]
    done
    is 6 "$(jq '[.services[].volumes[] | select(.type == "bind" and .source != "/dev/null")] | length' \
        "$BATS_TEST_TMPDIR/c")"
}

project() { # FILE: its name and volumes
    compose -f "$1" config --format json |
        jq -r '[.name, (.volumes[].name | select(test("data")))] | join(" ")'
}

# Two files of one project would replace each other's containers.
@test "several clusters on one machine, and clusters that were started by older paths" {
    unset COMPOSE_PROJECT_NAME COMPOSE_FILE
    export HostIP=192.0.2.1
    is "cofre-tls cofre-tls_data1 cofre-tls_data2 cofre-tls_data3" \
        "$(project deploy/cofre-tls/compose.yml)"
    is "cofre-scale cofre-scale_data" "$(project deploy/cofre-scale/compose.yml)"
    is "compose compose_data" "$(project deploy/compose/hostip.yml)"
    is "compose compose_data" "$(project deploy/compose/scale.yml)"
    is "compose compose_data1 compose_data2 compose_data3" \
        "$(project deploy/compose/tls.yml)"
}

# ---- .env.example

# The files that are complete by themselves.
files() {
    (cd "$ROOT" && ls compose.yml deploy/compose/*.yml)
}

@test ".env.example has every variable, and no other" {
    # Compose itself reads the first two.
    is "$({
        echo COMPOSE_FILE
        echo COMPOSE_PROFILES
        sed -n 's/^#\([A-Z0-9_]*\)=$/\1/p' "$ROOT/.env.example" | grep -xFf "$ROOT/deploy/compose/s3.env"
        cd "$ROOT" && { files && echo deploy/tls.yml; } |
            xargs grep -ohE '\$\{[A-Za-z0-9_]+' | cut -c3-
    } | sort -u)" \
        "$(sed -n 's/^#*\([A-Za-z0-9_]*\)=.*/\1/p' "$ROOT/.env.example" | sort)"
}

@test "an unedited .env.example has no effect" {
    local file name without
    while IFS='=' read -r name _; do
        unset "$name"
    done < <(grep -E '^[A-Za-z]' "$ROOT/.env.example")
    export HostIP=192.0.2.1
    for file in $(files); do
        echo "$file"
        without=$(compose --env-file /dev/null -f "$file" --profile '*' config)
        is "$without" \
            "$(compose --env-file .env.example -f "$file" --profile '*' config)"
    done
}

# Prints each value of a variable, once for each node.
values() { # VARIABLE
    jq -r --arg name "$1" '.services[] | select(.healthcheck and .command[4] != "backup") | .environment[$name]' config |
        sort -u
}

@test "every file has the backups, and the same names for quota, compaction, log and data" {
    local file
    cd "$BATS_TEST_TMPDIR"
    export HostIP=192.0.2.1
    printf '%s\n' ETCD_QUOTA_BACKEND_BYTES=1000000000 ETCD_AUTO_COMPACTION_MODE=revision \
        ETCD_AUTO_COMPACTION_RETENTION=5000 ETCD_LOG_LEVEL=warn COFRE_DATA=/srv/own >settings
    for file in $(files | grep -v certificates); do
        echo "$file"
        compose --env-file "$PWD/settings" -f "$file" --profile backup config --format json >config
        is 1000000000 "$(values ETCD_QUOTA_BACKEND_BYTES)"
        is revision "$(values ETCD_AUTO_COMPACTION_MODE)"
        is 5000 "$(values ETCD_AUTO_COMPACTION_RETENTION)"
        is warn "$(values ETCD_LOG_LEVEL)"
        is "$(jq '[.services[] | select(.healthcheck and .command[4] != "backup")] | length' config)" \
            "$(jq -r '.services[].volumes[]? | .source? // .' config | grep -c ^/srv/own)"
        is /backups "$(jq -r '.services.backup.command[6]' config)"
    done
}

@test "every file passes flags and S3 settings on, but no other variables" {
    local file
    cd "$BATS_TEST_TMPDIR"
    unset AWS_CA_BUNDLE
    printf '%s\n' HostIP=192.0.2.1 ETCD_AUDIT_LOG=stdout "ETCD_AUDIT_LOG_PREFIX=\"it's #1\"" \
        AWS_CA_BUNDLE=/cofre-files/ca.pem COFRE_FILES=/srv/files \
        GRAFANA_PASSWORD=unrelated ETCD_DATA_DIR=unrelated ETCD_FORCE_NEW_CLUSTER=unrelated >settings
    for file in $(files | grep -v certificates) compose.yml:deploy/tls.yml; do
        echo "$file"
        COMPOSE_FILE=$file compose --env-file "$PWD/settings" --profile backup config --format json >config
        is stdout "$(values ETCD_AUDIT_LOG)"
        is "it's #1" "$(values ETCD_AUDIT_LOG_PREFIX)"
        jq -e '[.services[] | select(.healthcheck)] | all(.environment.AWS_CA_BUNDLE == "/cofre-files/ca.pem"
            and any(.volumes[]; .source == "/srv/files" and .target == "/cofre-files"))' config
        run ! grep unrelated config
    done
}

# The containers of two services of one file would otherwise not reach each other.
@test "the backups are in a network of the nodes, in every file" {
    local file
    export HostIP=192.0.2.1
    for file in $(files | grep -v certificates); do
        echo "$file"
        compose -f "$file" --profile backup config --format json |
            jq -e '[.services[] | select(.healthcheck and .command[4] != "backup")] | all(.networks | has("cofre"))'
    done
}
