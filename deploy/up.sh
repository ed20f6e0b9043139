#!/bin/sh
# Runs three nodes on this machine: in containers using compose.yml, or as local processes if Docker
# is not available.
#   deploy/up.sh up             start, wait until healthy, print the next commands
#   deploy/up.sh down           stop and keep the data
#   deploy/up.sh clean-data     stop and delete the data; backups, the CA and certificates are kept
#   deploy/up.sh goal           print what make has to build before `up`
# COFRE_UP (compose or local) selects the method. COFRE_LOCAL is the directory for local processes
# (default: build/local). COFRE_PORT1 to COFRE_PORT3 are the client ports.
set -eu

here=$(cd "$(dirname "$0")/.." && pwd)
cd "$here"
BUILD=${BUILD:-build}
case $BUILD in /*) ;; *) BUILD=$here/$BUILD ;; esac
COFRE=${COFRE:-$BUILD/cofre}
COFRECTL=${COFRECTL:-$BUILD/cofrectl}
COFRE_LOCAL=${COFRE_LOCAL:-$BUILD/local}
# The defaults are not exported, because they would override .env.
ports="${COFRE_PORT1:-2379} ${COFRE_PORT2:-22379} ${COFRE_PORT3:-32379}"
export COFRE COFRECTL
wait_s_max=${COFRE_UP_WAIT:-60}

say() { echo "$*"; }
die() {
    echo "$*" >&2
    exit 1
}

# Finds Compose v2, falling back to docker-compose. Leaves $compose empty without a Docker engine.
find_compose() {
    compose=
    docker info >/dev/null 2>&1 || return 0
    if docker compose version >/dev/null 2>&1; then
        compose="docker compose"
    elif command -v docker-compose >/dev/null; then
        # Version 1 would warn about each secret whose file is /dev/null.
        compose="docker-compose --log-level ERROR"
    fi
}

find_way() {
    find_compose
    way=${COFRE_UP:-}
    if [ -z "$way" ]; then
        way=local
        [ -z "$compose" ] || way=compose
    elif [ "$way" = compose ] && [ -z "$compose" ]; then
        die "Docker with Compose is not available on this machine"
    fi
}

endpoints() {
    echo "127.0.0.1:$ports" | sed 's/ /,127.0.0.1:/g'
}

# Queries all nodes. In the containers, etcdctl already has the certificates and credentials.
query() { # ARGUMENT of cofrectl...
    if [ "$way" = local ]; then
        "$COFRECTL" --endpoints="$(endpoints)" "$@"
    else
        # shellcheck disable=SC2086 # several words
        $compose exec -T cofre1 etcdctl \
            --endpoints=cofre1:2379,cofre2:2379,cofre3:2379 "$@" </dev/null
    fi
}

# Waits until each node serves a linearizable read.
wait_healthy() { # COMMAND that prints the logs...
    waited=0
    until query --command-timeout=2s endpoint health >/dev/null 2>&1; do
        waited=$((waited + 1))
        if [ "$waited" -gt "$wait_s_max" ]; then
            "$@" >&2 || true
            die "the nodes did not become healthy within $wait_s_max seconds"
        fi
        sleep 1
    done
}

show() { # ADDRESS of the first node, COMMAND LINE of etcdctl
    address=$1
    shift
    table=$(query member list -w table 2>&1) || case $table in
    *'user name is empty'*)
        table="Authentication is enabled, so the commands below need --user. Backups and nodes"
        table="$table that rejoin need ETCDCTL_USER=root:PASSWORD in .env."
        ;;
    *) die "$table" ;;
    esac
    scheme=http
    case $table in *https://*) scheme=https ;; esac
    say "$table"
    say ""
    say "Three nodes are up. Next:"
    say "    $* put greeting hello"
    say "    $* get greeting"
    say "    make down        # stops them and keeps the data"
    say "Web console: $scheme://$address/ui/"
}

# Runs compose and prints its output only if it fails.
run_compose() {
    log=$(mktemp)
    # shellcheck disable=SC2086 # several words
    if $compose "$@" >"$log" 2>&1; then
        rm -f "$log"
        return
    fi
    cat "$log" >&2
    rm -f "$log"
    exit 1
}

# The image needs static Linux binaries, which SYSTEM_LIBS does not produce.
builds_here() {
    [ "$way" = local ] || { [ -z "${SYSTEM_LIBS:-}" ] && deploy/deps.sh can-build; }
}

make_image() {
    if builds_here; then
        deploy/image.sh
        return
    fi
    say "The binaries for the image cannot be built on this machine; building them in Docker."
    say "This does not create build/cofrectl; use the commands printed at the end instead."
    docker build --force-rm -t "${COFRE_IMAGE:-cofre:latest}" \
        ${COFRE_FEATURES+--build-arg "FEATURES=$COFRE_FEATURES"} \
        --build-arg COMMIT="${COMMIT:-$(git rev-parse --short=12 HEAD 2>/dev/null || true)}" .
}

# shellcheck disable=SC2086 # $compose has several words
wait_for_backups() {
    waited=0
    until [ "$(docker inspect -f '{{.State.Health.Status}}' "$($compose ps -q backup)" 2>&1)" = healthy ] &&
        $compose exec -T backup wget -q -O /dev/null -Y off http://127.0.0.1:2382/health </dev/null 2>/dev/null
    do
        waited=$((waited + 1))
        if [ "$waited" -gt "$wait_s_max" ]; then
            $compose logs --tail=3 backup >&2 || true
            die "the nodes are up, but backups are not being taken"
        fi
        sleep 1
    done
}

# Sets $services. A different Compose file is a different project, whose data must not be touched.
require_own_cluster() { # ARGUMENTS of the equivalent Compose command
    # shellcheck disable=SC2086 # several words
    services=$($compose config --services)
    echo "$services" | grep -qx cofre3 ||
        die "make manages only the nodes in compose.yml, but COMPOSE_FILE selects a different cluster." \
            "For that cluster, run: $compose $1"
}

up_compose() {
    # shellcheck disable=SC2086 # several words
    deploy/check_env.sh $compose
    require_own_cluster "up -d --wait"
    make_image
    run_compose up -d --no-build
    # shellcheck disable=SC2086
    wait_healthy $compose logs --tail=20
    # docker-compose 1 lists the services of all profiles.
    # shellcheck disable=SC2086
    if echo "$services" | grep -qx backup && [ -n "$($compose ps -a -q backup)" ]; then
        wait_for_backups
    fi
    # shellcheck disable=SC2086
    show "$($compose port cofre1 2379)" "$compose exec cofre1 etcdctl"
}

pid_of() { # NUMBER: prints the node's PID if this script started it and it is running
    [ -f "$COFRE_LOCAL/$1.pid" ] || return 1
    pid=$(cat "$COFRE_LOCAL/$1.pid")
    [ -r "/proc/$pid/cmdline" ] || return 1
    # The log file identifies the node even if the directory has been renamed, or is spelled differently.
    [ "$(stat -Lc %d:%i "/proc/$pid/fd/1" 2>&1)" = "$(stat -c %d:%i "$COFRE_LOCAL/$1.log" 2>&1)" ] ||
        tr '\0' ' ' <"/proc/$pid/cmdline" | grep -qF -- "--data-dir=$COFRE_LOCAL/$1.data "
}

# Another cluster on the ports would pass the health check.
check_port() { # PORT
    ! grep -qsE "^ *[0-9]+: (0100007F|0+):$(printf %04X "$1") 0+:0000 0A " /proc/net/tcp /proc/net/tcp6 ||
        die "port $1 is already in use: stop the program that is using it, or choose other ports with COFRE_PORT1 to COFRE_PORT3"
}

start_local() { # number client-port cluster
    peer_port=$(($2 + 1))
    setsid "$COFRE" --name="node$1" --data-dir="$COFRE_LOCAL/$1.data" \
        --listen-client-urls="http://127.0.0.1:$2" \
        --advertise-client-urls="http://127.0.0.1:$2" \
        --listen-peer-urls="http://127.0.0.1:$peer_port" \
        --initial-advertise-peer-urls="http://127.0.0.1:$peer_port" \
        --initial-cluster="$3" --initial-cluster-state=new \
        --initial-cluster-token=cofre-local \
        >>"$COFRE_LOCAL/$1.log" 2>&1 </dev/null &
    echo $! >"$COFRE_LOCAL/$1.pid"
}

logs_local() {
    tail -n 15 "$COFRE_LOCAL"/?.log
}

up_local() {
    if [ "${COFRE_UP:-}" != local ]; then
        deploy/check_env.sh
        say "Docker with Compose is not available; starting three local processes."
    fi
    mkdir -p "$COFRE_LOCAL"
    cluster=''
    number=0
    for port in $ports; do
        number=$((number + 1))
        pid_of "$number" || { check_port "$port" && check_port $((port + 1)); }
        cluster="$cluster,node$number=http://127.0.0.1:$((port + 1))"
    done
    number=0
    for port in $ports; do
        number=$((number + 1))
        pid_of "$number" || start_local "$number" "$port" "${cluster#,}"
    done
    wait_healthy logs_local
    say "Data, logs and pid files: $COFRE_LOCAL"
    show "127.0.0.1:${ports%% *}" "${COFRECTL#"$here/"} --endpoints=$(endpoints)"
}

# Succeeds if any thread of the process is running. Once the main thread has exited, the process no
# longer has a command line, but other threads may still hold its sockets.
is_running() { # pid
    [ -d "/proc/$1/task" ] || return 1
    [ "$(find "/proc/$1/task" -mindepth 1 -maxdepth 1 2>/dev/null |
        wc -l)" != 1 ] || ! grep -qs '^State:.Z' "/proc/$1/status"
}

down_local() {
    stopping=
    for number in 1 2 3; do
        if pid_of "$number"; then
            kill "$pid"
            stopping="$stopping $pid"
        fi
    done
    for pid in $stopping; do
        waited=0
        while is_running "$pid"; do
            waited=$((waited + 1))
            [ "$waited" -le 150 ] || die "process $pid did not stop"
            sleep 0.1
        done
    done
    rm -f "$COFRE_LOCAL"/[123].pid
}

down() {
    # Compose removes containers and volumes of a profile only if it is named.
    export COMPOSE_PROFILES=backup,monitoring
    [ ! -d "$COFRE_LOCAL" ] || down_local
    if [ -z "${COFRE_UP:-}$compose" ] && command -v docker >/dev/null && ! docker info >/dev/null 2>&1; then
        unseen="Docker is not responding, so no containers or volumes were removed. Start Docker, or use sudo."
        [ -d "$COFRE_LOCAL" ] || die "No nodes are running as local processes. $unseen"
        say "Stopped the local processes. $unseen" >&2
    fi
    [ "$way" != local ] || return 0
    require_own_cluster down
    run_compose down --remove-orphans
}

# docker-compose 1 does not print the name of the project.
project_name() {
    # shellcheck disable=SC2086 # several words
    name=$($compose config | sed -n 's/^name: //p')
    echo "${name:-${COMPOSE_PROJECT_NAME:-${here##*/}}}" | tr '[:upper:]' '[:lower:]' |
        tr -cd 'a-z0-9_-'
}

# Prints the volumes and directories that are mounted at a path, from either form of the syntax.
mounted_at() { # PATH
    # shellcheck disable=SC2086 # several words
    $compose config | awk -v path="$1" '
        sub(/^ *(- )?source: /, "") { source = $0 }
        $NF == path && $(NF - 1) == "target:" { print source }
        $1 == "-" && split(substr($0, index($0, "-") + 2), part, ":") > 1 && part[2] == path { print part[1] }' |
        sort -u
}

# Deletes only the volumes that are known to hold nothing but the cluster's state.
clean_compose() {
    export COMPOSE_PROFILES=backup,monitoring
    require_own_cluster down
    run_compose rm --force --stop -v # with the containers' anonymous volumes
    down
    project=$(project_name)
    data=$(mounted_at /var/lib/cofre)
    deleted=$(printf '%s\n' "$data" witness prometheus grafana)
    kept=$(mounted_at /backups)
    for volume in $(docker volume ls -q --filter "label=com.docker.compose.project=$project"); do
        key=$(docker volume inspect -f '{{index .Labels "com.docker.compose.volume"}}' "$volume")
        if echo "$deleted" | grep -qxF "$key" && ! echo "$kept" | grep -qxF "$key"; then
            docker volume rm "$volume" >/dev/null
        else
            say "Kept the volume $volume. To delete it: docker volume rm $volume"
        fi
    done
    directories=$(echo "$data" | grep ^/ | while read -r path; do
        [ ! -e "$path" ] || [ -z "$(ls -A "$path" 2>&1)" ] || echo "    $path"
    done)
    [ -z "$directories" ] ||
        die "The nodes are stopped, but their data is in host directories. Empty them manually:
$directories"
}

find_way
case ${1:-} in
up) "up_$way" ;;
goal) ! builds_here || echo all ;;
down) down ;;
clean-data)
    if [ "$way" = local ]; then down; else clean_compose; fi
    rm -rf "$COFRE_LOCAL"/[123].data "$COFRE_LOCAL"/[123].log
    [ ! -d "$COFRE_LOCAL" ] || rmdir "$COFRE_LOCAL" 2>/dev/null || say "Kept the other files in $COFRE_LOCAL."
    ;;
*) die "usage: deploy/up.sh up | down | clean-data | goal" ;;
esac
