# Runs the commands of docs/guides on hosts that are set up as in docs/guides/compose.md, "On several hosts".
# Each host has its own Docker engine and checkout. Needs hosts.bash and machines.bash.

NET=192.0.2
export WAIT_PAUSE_S=1

setup() {
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/hosts.XXXXXX")
    TAG=guides-${DIR##*.}
    export DIR TAG
    need_namespaces
    command -v dockerd && docker info >/dev/null && docker compose version ||
        skip "no Docker engine with Compose here"
    cd "$DIR" || return
    cp "$(docker info -f '{{range .ClientInfo.Plugins}}{{if eq .Name "compose"}}{{.Path}}{{end}}{{end}}')" compose
    name_image "cofre-e2e:$TAG"
    mkdir overlays
    mount -t tmpfs overlays overlays
    hub_start
    # What check_cluster expects: the hosts, root's password, the clients' TLS flags and the keys.
    HOSTS=() PASSWORD='' TLS=() WRITTEN=0
}

teardown() {
    local i
    [ -d "$DIR/overlays" ] || return 0
    for i in 1 2 3 4; do
        [ -e "$DIR/$i.pid" ] || continue
        [ -n "${BATS_TEST_COMPLETED:-}" ] || on "$i" docker compose logs --tail 10 2>&1 | cut -c1-400
        pkill -9 -P "$(<"$DIR/$i.pid")" || true
        wait "$(<"$DIR/$i.pid")" || true
    done
    cluster_stop
    wait_for 10 umount -R "$DIR/overlays"
    docker rmi "cofre-e2e:$TAG" || true
    remove_cgroups
    hosts_stop
}

# ---- hosts

prepare_host() { # NUMBER
    host_start "$1"
    boot_docker "$1" bridge
    inside "$1" docker tag "cofre-e2e:$TAG" cofre:latest
    mkdir -p "$1"/{cofre,bin}
    cp -R "$ROOT"/{compose.yml,deploy} "$1/cofre"
}

# Runs shell commands in the checkout of a host.
on() { # NUMBER WORD...
    echo "host $1: ${*:2}" >&2
    inside "$1" bash -ec "cd $DIR/$1/cofre; PATH=$DIR/$1/bin:\$PATH; ${*:2}" </dev/null 3>&-
}

in_turn() { # FUNCTION ARGUMENT...: the function gets the host as its first argument
    local i
    for i in "${HOSTS[@]}"; do "$1" "$i" "${@:2}"; done
}

together() { # FUNCTION ARGUMENT...
    local i pids=()
    for i in "${HOSTS[@]}"; do
        "$1" "$i" "${@:2}" &
        pids+=($!)
    done
    for i in "${pids[@]}"; do wait "$i"; done
}

set_env() { # NUMBER NAME=VALUE...
    local setting
    for setting in "${@:2}"; do
        sed -i "/^${setting%%=*}=/d" "$1/cofre/.env"
        echo "$setting" >>"$1/cofre/.env"
    done
}

host_list() {
    printf '%s\n' "${HOSTS[@]/#/$NET.}" | paste -sd,
}

# Leaves the host as it is after a crash and a reinstallation.
wipe() { # NUMBER
    on "$1" 'docker ps -aq | xargs -r docker rm -f
        docker volume ls -q | xargs -r docker volume rm
        rm -rf .env /etc/cofre-ca'
}

# ---- the guides

# Prints the first block of code that matches.
block() { # GUIDE PATTERN
    sed 's/^    //; t; s/.*//' "$ROOT/docs/guides/$1.md" |
        awk -v RS= -v pattern="$2" '$0 ~ pattern { print; exit }' | grep .
}

# Runs that block on a host, with the host's own address and the current list.
follow() { # NUMBER GUIDE PATTERN [SED-SCRIPT]
    local commands
    commands=$(block "$2" "$3") || return
    on "$1" "$(sed "s/HostIP=$NET.[0-9]/HostIP=$NET.$1/; s/COFRE_HOSTS=${NET}[0-9.,]*/COFRE_HOSTS=$(host_list)/
        s/--wait 10m/--wait 2m/; ${4:-}" <<<"$commands")"
}

follow_in_container() { # NUMBER GUIDE PATTERN [SED-SCRIPT]
    follow "${@:1:3}" "${4:-}
        s/^cofre/docker compose exec etcd &/"
}

apply_env() { # NUMBER
    follow "$1" upgrading 'exec etcd' 1d
}

copy_ca() { # TO FROM
    follow "$1" tls scp "s,^scp,cp,; s,root@$NET.1:/etc,$DIR/overlays/$2/changes,"
}

# Host 2 runs the backup job, and is never lost.
add_host() { # NUMBER
    cp 2/cofre/.env "$1/cofre/"
    copy_ca "$1" 2
    follow "$1" change-hosts HostIP=
    is "" "$(on "$1" docker ps -qf name=backup)"
}

# ---- checks

as_nobody() { # NUMBER WORD...
    in_ns hub "$COFRECTL" --endpoints "http${TLS:+s}://$NET.$1:2379" --command-timeout 30s "${TLS[@]}" "${@:2}"
}

as_root() { # NUMBER WORD...
    as_nobody "$@" ${PASSWORD:+--user "root:$PASSWORD"}
}

fetch() { # CURL-ARGUMENT...
    in_ns hub curl -sf -m 30 --noproxy '*' "$@"
}

check_host() { # NUMBER
    is "$(printf '%s false\n' "${HOSTS[@]/#/http${TLS:+s}://$NET.}" | sort)" \
        "$(as_root "$1" member list | awk -F ', ' '{ sub(/:2380$/, "", $4); print $4, $6 }' | sort)" &&
        has_lines "$WRITTEN" written/ as_root "$1" get --prefix written/ || return
    [ -z "$PASSWORD" ] || as_nobody "$1" get x 2>&1 | grep -E 'user name is empty|permission denied' || return
    [ -z "${TLS:-}" ] || ! {
        fetch "http://$NET.$1:2379/version" || fetch "http://$NET.$1:2380/version" ||
            fetch "${TLS[@]}" "https://$NET.$1:2380/version"
    }
}

check_cluster() {
    local i
    wait_for 30 as_root 2 put "written/$((++WRITTEN))" value
    for i in "${HOSTS[@]}"; do wait_for 30 check_host "$i"; done
    as_root 2 member ok-to-stop --wait 2m
}

await_backup() { # FLAG...
    wait_for 30 has_lines "$WRITTEN" written/ on 2 docker compose exec -T backup cofrectl get --prefix written/ "$@"
}

# ---- steps that several files use

step_users() {
    PASSWORD=r00t
    in_turn set_env ETCDCTL_USER=root:r00t
    in_turn apply_env
    follow_in_container 1 users 'auth enable'
    is blue "$(as_nobody 3 --user ann:s3cret get app/color --print-value-only)"
    has "$(as_nobody 3 --user ann:s3cret get other 2>&1)" "permission denied"
}

step_tls_on() {
    local i
    for i in 1 2 3; do
        [ "$i" = 1 ] || copy_ca "$i" 1
        follow "$i" tls CaFolder=
    done
    on 1 cat /etc/cofre-ca/ca.pem >ca.pem
    TLS=(--cacert ca.pem)
}
