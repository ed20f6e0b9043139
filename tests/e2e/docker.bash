# Functions for tests in containers. The names of all Docker objects end in $TAG, by which they
# are removed.

# The interval of wait_for is longer here, because `docker exec` takes a lot of CPU time.
export WAIT_PAUSE_S=0.5

need_docker() {
    docker info >/dev/null 2>&1 || skip "no Docker engine here"
}

# For setup_file: builds an image from the current binaries and sets $COFRE_IMAGE to its name and
# $DIR to a temporary folder.
build_image() {
    docker info >/dev/null 2>&1 || return 0
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/image.XXXXXX")
    TAG=${DIR##*.}
    TAG=e2e${TAG,,}
    export DIR TAG COFRE_IMAGE=cofre-e2e:$TAG
    name_image "$COFRE_IMAGE"
}

# For setup_file, after build_image: sets the name and free ports of a compose project.
name_project() {
    [ -n "${TAG:-}" ] || return 0
    export COMPOSE_PROJECT_NAME=$TAG
    COFRE_PORT1=$(free_port)
    COFRE_PORT2=$(free_port)
    COFRE_PORT3=$(free_port)
    export COFRE_PORT1 COFRE_PORT2 COFRE_PORT3
    # For ctl, ctl_on and node_healthy.
    echo "$COFRE_PORT1" >"$DIR/1.client"
    echo "$COFRE_PORT2" >"$DIR/2.client"
    echo "$COFRE_PORT3" >"$DIR/3.client"
    seq 3 >"$DIR/set"
}

# For setup_file, after build_image: writes $DIR/unchecked.yml, a Compose file that postpones the
# health checks of these services. Each check is a `docker exec`, and docker-compose 1.29 cannot
# disable one that another file defines.
postpone_health_checks() { # SERVICE...
    [ -n "${TAG:-}" ] || return 0
    echo services: >"$DIR/unchecked.yml"
    printf '  %s: { healthcheck: { interval: 1h } }\n' "$@" >>"$DIR/unchecked.yml"
}

need_compose() {
    need_docker
    [ -n "$(compose_command)" ] || skip "no compose here"
}

# The command of Compose v2, else docker-compose; empty if neither is installed. It is determined
# once for each file, because `docker compose version` takes a lot of CPU time.
if [ -z "${COMPOSE_COMMAND+set}" ]; then
    if docker compose version >/dev/null 2>&1; then
        COMPOSE_COMMAND="docker compose"
    else
        COMPOSE_COMMAND=$(basename "$(command -v docker-compose)")
    fi
    export COMPOSE_COMMAND
fi
compose_command() {
    echo "$COMPOSE_COMMAND"
}

# Prints the running container of a service in $COMPOSE_PROJECT_NAME. `compose ps`
# would take much longer.
container_of() { # SERVICE
    docker ps -q --filter "label=com.docker.compose.service=$1" \
        --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME"
}

# Runs a command that removes containers of $COMPOSE_PROJECT_NAME and keeps their volumes, then
# removes the anonymous ones, which nothing refers to any more. The service `backup` has one.
without_anonymous_volumes() { # COMMAND...
    local volumes
    volumes=$(docker ps -aq --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" |
        xargs -r docker inspect -f '{{range .Mounts}}{{println .Name}}{{end}}' |
        sed -nE '/^[0-9a-f]{64}$/p')
    "$@"
    xargs -r docker volume rm <<<"$volumes"
}

healthy() { # container
    [ "$(docker inspect -f '{{.State.Health.Status}}' "$1")" = healthy ]
}

# Prints the address of this machine in the containers' network.
host_ip() {
    docker network inspect bridge -f '{{(index .IPAM.Config 0).Gateway}}' |
        grep . || docker network inspect bridge \
        -f '{{(index .IPAM.Config 0).Subnet}}' | sed 's,\.[0-9]*/.*,.1,'
}

# Starts a writer in the background. write_end stops it and fails if an acknowledged key is lost.
write_begin() { # ENDPOINTS PREFIX
    "$ROOT/tests/e2e/writer.sh" "$COFRECTL" "$1" "$2" "$DIR/acked" 3>&- &
    writer=$!
}

write_end() { # ETCDCTL-COMMAND...
    kill "$writer"
    wait "$writer" || true
    writer=
    cut -d' ' -f2 "$DIR/acked" | sort >"$DIR/wanted"
    [ -s "$DIR/wanted" ]
    "$@" get /w --prefix --keys-only | grep . | sort >"$DIR/there"
    is "" "$(comm -23 "$DIR/wanted" "$DIR/there")"
}
