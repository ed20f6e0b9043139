#!/bin/sh
# Runs three nodes on this machine: in containers by compose.yml or, without a Docker engine, as
# processes.
#   deploy/up.sh up             start, wait until healthy, print the next commands
#   deploy/up.sh down           stop and keep the data
#   deploy/up.sh clean-data     stop and delete the data
#   deploy/up.sh goal           print what make has to build before `up`
# COFRE_UP=compose or local selects the method, COFRE_LOCAL the folder of the processes (default:
# build/local), COFRE_PORT1 to COFRE_PORT3 the client ports.
set -eu

here=$(cd "$(dirname "$0")/.." && pwd)
cd "$here"
BUILD=${BUILD:-build}
case $BUILD in /*) ;; *) BUILD=$here/$BUILD ;; esac
COFRE=${COFRE:-$BUILD/cofre}
COFRECTL=${COFRECTL:-$BUILD/cofrectl}
COFRE_LOCAL=${COFRE_LOCAL:-$BUILD/local}
: "${COFRE_PORT1:=2379}" "${COFRE_PORT2:=22379}" "${COFRE_PORT3:=32379}"
export COFRE COFRECTL COFRE_PORT1 COFRE_PORT2 COFRE_PORT3
wait_s_max=${COFRE_UP_WAIT:-60}

say() { echo "$*"; }
die() {
    echo "$*" >&2
    exit 1
}

# Finds Compose v2, else docker-compose. Fails without a Docker engine.
find_compose() {
    compose=
    docker info >/dev/null 2>&1 || return 0
    if docker compose version >/dev/null 2>&1; then
        compose="docker compose"
    elif command -v docker-compose >/dev/null; then
        compose=docker-compose
    fi
}

find_way() {
    find_compose
    way=${COFRE_UP:-}
    if [ -z "$way" ]; then
        way=local
        [ -z "$compose" ] || way=compose
    elif [ "$way" = compose ] && [ -z "$compose" ]; then
        die "no Docker engine with compose answers here"
    fi
}

endpoints() {
    echo "127.0.0.1:$COFRE_PORT1,127.0.0.1:$COFRE_PORT2,127.0.0.1:$COFRE_PORT3"
}

# Queries all nodes. In containers etcdctl has the certificates and the user of the cluster.
query() { # ARGUMENT of cofrectl...
    if [ "$way" = local ]; then
        "$COFRECTL" --endpoints="$(endpoints)" "$@"
    else
        # shellcheck disable=SC2086 # one or two words
        $compose exec -T cofre1 etcdctl \
            --endpoints=cofre1:2379,cofre2:2379,cofre3:2379 "$@" </dev/null
    fi
}

# Waits until each node answers a linearizable read.
wait_healthy() { # COMMAND that prints the logs...
    waited=0
    until query --command-timeout=2s endpoint health >/dev/null 2>&1; do
        waited=$((waited + 1))
        if [ "$waited" -gt "$wait_s_max" ]; then
            "$@" >&2 || true
            die "the nodes are not healthy after $wait_s_max s"
        fi
        sleep 1
    done
}

show() { # COMMAND LINE of etcdctl
    table=$(query member list -w table)
    scheme=http
    case $table in *https://*) scheme=https ;; esac
    say "$table"
    say ""
    say "Three nodes are up. Next:"
    say "    $* put greeting hello"
    say "    $* get greeting"
    say "    make down        # stops them and keeps the data"
    say "To look at them: $scheme://$(endpoints | cut -d, -f1)/ui/"
}

# Runs compose and prints its output only if it fails.
run_compose() {
    log=$(mktemp)
    # shellcheck disable=SC2086 # one or two words
    if $compose "$@" >"$log" 2>&1; then
        rm -f "$log"
        return
    fi
    cat "$log" >&2
    rm -f "$log"
    exit 1
}

# The image needs static programs for Linux, which SYSTEM_LIBS does not give.
builds_here() {
    [ "$way" = local ] || { [ -z "${SYSTEM_LIBS:-}" ] && deploy/deps.sh can-build; }
}

make_image() {
    if builds_here; then
        deploy/image.sh
        return
    fi
    say "This machine cannot build the image's programs: building them in Docker."
    say "There will be no build/cofrectl; use the commands at the end."
    docker build --force-rm -t "${COFRE_IMAGE:-cofre:latest}" \
        --build-arg COMMIT="${COMMIT:-$(git rev-parse --short=12 HEAD 2>/dev/null || true)}" .
}

up_compose() {
    make_image
    run_compose up -d --no-build
    # shellcheck disable=SC2086
    wait_healthy $compose logs --tail=20
    show "$compose exec cofre1 etcdctl"
}

pid_of() { # NUMBER: prints the node's process id if this script started it and it runs
    [ -f "$COFRE_LOCAL/$1.pid" ] || return 1
    pid=$(cat "$COFRE_LOCAL/$1.pid")
    [ -r "/proc/$pid/cmdline" ] && tr '\0' ' ' <"/proc/$pid/cmdline" |
        grep -qF -- "--data-dir=$COFRE_LOCAL/$1.data "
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
    [ "${COFRE_UP:-}" = local ] ||
        say "No Docker engine with compose here: starting three processes."
    mkdir -p "$COFRE_LOCAL"
    cluster=''
    number=0
    for port in "$COFRE_PORT1" "$COFRE_PORT2" "$COFRE_PORT3"; do
        number=$((number + 1))
        cluster="$cluster,node$number=http://127.0.0.1:$((port + 1))"
    done
    number=0
    for port in "$COFRE_PORT1" "$COFRE_PORT2" "$COFRE_PORT3"; do
        number=$((number + 1))
        pid_of "$number" || start_local "$number" "$port" "${cluster#,}"
    done
    wait_healthy logs_local
    say "Data, logs and pid files: $COFRE_LOCAL"
    show "${COFRECTL#"$here/"} --endpoints=$(endpoints)"
}

# Whether any thread of the process runs. When the first thread has ended, the process has no
# command line any more, but other threads may still hold its sockets.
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
            [ "$waited" -le 150 ] || die "process $pid does not stop"
            sleep 0.1
        done
    done
    rm -f "$COFRE_LOCAL"/[123].pid
}

down() { # additional ARGUMENT of compose...
    # Compose removes containers and volumes of a profile only if it is named.
    export COMPOSE_PROFILES=backup,monitoring
    [ ! -d "$COFRE_LOCAL" ] || down_local
    [ "$way" = local ] || run_compose down --remove-orphans "$@"
}

find_way
case ${1:-} in
up) "up_$way" ;;
goal) ! builds_here || echo all ;;
down) down ;;
clean-data)
    down -v
    rm -rf "$COFRE_LOCAL"
    ;;
*) die "usage: deploy/up.sh up | down | clean-data | goal" ;;
esac
