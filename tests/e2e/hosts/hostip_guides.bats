#!/usr/bin/env bats
# Runs the commands of docs/guides on hosts that are set up as in docs/guides/compose.md, "On several hosts".
# Each host has its own Docker engine and checkout. The guides are applied to one cluster of three,
# one after the other, because a recipe can break those that follow it. The fourth host is a spare.
load ../helper
load ../hosts
load ../machines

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
    "$ROOT/deploy/image.sh" "cofre-e2e:$TAG"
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

# ---- steps

step_compose() {
    HOSTS=(1 2 3)
    together follow compose HostIP=
    wait_for 30 has_lines 1 '3 voters, 3 healthy' follow 1 compose 'endpoint health' 's/$/ 2>\&1/'
    follow 2 compose 'compose cp' "s, /usr/local/bin/, $DIR/2/bin/,"
    has "$(follow 2 http 'curl -d blue')" blue
}

step_backups() {
    set_env 2 BACKUP_METRICS_PORT=2382
    follow 2 backups COMPOSE_PROFILES
    await_backup --from /backups
    as_root 2 put app/color green
    has "$(follow 2 backups 'backup fetch')" green
}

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

step_upgrade() {
    local i
    for i in 1 2 3; do
        block disk-space ETCD_QUOTA >>"$i/cofre/.env"
        block compose ETCD_AUDIT_LOG | grep AUDIT >>"$i/cofre/.env"
        # A label stands in for a new build.
        on "$i" "printf 'FROM cofre:latest\nLABEL upgraded=true\n' | docker build -q -t cofre:latest -"
        apply_env "$i"
        is "$(on "$i" docker ps -q)" "$(on "$i" docker ps -qf label=upgraded)"
        has "$(as_root "$i" endpoint status -w json)" $((8 << 30))
    done
    as_root 1 put audited value
    wait_for 30 has_lines 1 '"key":"audited"' on 1 docker compose logs etcd
}

step_everyday() {
    local revision
    revision=$(as_root 1 get x -w json | jq .header.revision)
    as_root 1 del app/color
    follow_in_container 3 undo 'cofrectl history' "s/--at 10m/--at $revision/"
    is blue "$(as_root 1 get app/color --print-value-only)"
    follow_in_container 1 disk-space 'cofrectl reclaim'
    has "$(as_root 1 get x --rev "$revision" 2>&1)" compacted
    follow_in_container 1 upgrading 'cofrectl defrag'
    follow_in_container 1 monitoring 'endpoint health'
    fetch "${TLS[@]}" "https://$NET.1:2379/metrics" | grep -x 'etcd_server_has_leader 1'
    has "$(fetch "http://$NET.2:2382/metrics")" cofre_backup_
    follow_in_container 3 logs log-level
    follow_in_container 1 tenants 'quota list'
    has "$(as_root 2 quota list)" /team-a/
    follow_in_container 1 slow-cluster 'limit set'
    follow_in_container 1 report-a-bug 'cofrectl top' 's,localhost,--cacert /etc/cofre-ca/ca.pem https://&,' >report
    grep -q etcd_server_has_leader report
    on 3 docker compose stop etcd
    follow 3 compose 'store check' "s/$NET.1/$NET.3/"
    apply_env 3
}

step_reset_password() {
    follow 1 users 'compose restart'
    PASSWORD='new password'
    wait_for 30 as_root 2 get x
    in_turn set_env "ETCDCTL_USER='root:$PASSWORD'"
    in_turn apply_env
}

step_remove_and_add_host() {
    follow 3 change-hosts 'etcd cofre-leave'
    has_lines 2 started as_root 2 member list
    wipe 3
    HOSTS=(1 2 4)
    add_host 4
    in_turn set_env "COFRE_HOSTS=$(host_list)"
}

step_replace_dead_host() {
    local adding
    wipe 4
    HOSTS=(1 2 3)
    add_host 3 &
    adding=$!
    logged_command() { on 3 docker compose logs etcd | grep -om1 'cofrectl member remove [0-9a-f]*'; }
    wait_for 60 logged_command
    on 1 docker compose exec etcd "$(logged_command)"
    wait "$adding"
    in_turn set_env "COFRE_HOSTS=$(host_list)"
}

step_change_address() {
    in_ns 3 ip addr del "$NET.3/24" dev eth0
    in_ns 3 ip addr add "$NET.33/24" dev eth0
    HOSTS=(1 2 33)
    set_env 3 "HostIP=$NET.33" "COFRE_HOSTS=$(host_list)"
    apply_env 3
}

step_lose_quorum() {
    wipe 1
    wipe 3
    wait_for 30 has_lines 1 '^etcd_server_has_leader 0' fetch "${TLS[@]}" "https://$NET.2:2379/metrics"
    follow_in_container 2 lost-quorum cofre-recover
    HOSTS=(1 2 4)
    set_env 2 "COFRE_HOSTS=$(host_list)"
    add_host 1
    add_host 4
}

step_restore() {
    await_backup --from /backups
    together follow restore compose_data
    together follow restore ^COFRE_RESTORE=/backups
    has "$(on 2 docker compose logs etcd)" "restored revision"
}

step_restore_from_s3() {
    local i key revision
    S3_ADDRESS=$NET.100 background s3 ip netns exec "$TAG-hub" \
        /usr/bin/python3 "$ROOT/tests/e2e/s3_mock.py" 9000 "$DIR" 1 region=eu-central-1
    key=$(on 2 cofrectl backup keygen "$DIR/backup.key")
    for i in "${HOSTS[@]}"; do
        block backups BACKUP_TO= | sed "s/age1\.\.\./$key/; s/=\.\.\./=test/" >>"$i/cofre/.env"
        set_env "$i" "AWS_ENDPOINT_URL=http://$NET.100:9000"
        install -m 644 backup.key "$i/cofre/"
    done
    apply_env 2
    await_backup --from s3://bucket/cofre --identity - '<backup.key'
    revision=$(as_root 1 get x -w json | jq .header.revision)
    together follow restore compose_data
    together follow restore COFRE_RESTORE_IDENTITY_FILE
    in_turn apply_env
    rm {1,4}/cofre/backup.key
    as_root 1 del app/color
    follow 2 undo 'exec -T' "s/--at 2d/--at $revision --yes/"
    is blue "$(as_root 1 get app/color --print-value-only)"
}

# A host without root's password replaces its lost disk.
step_member_certificates() {
    in_turn set_env ETCD_MEMBER_CERT_AUTH=true
    in_turn apply_env
    set_env 4 ETCDCTL_USER=
    follow 4 restore compose_data
    apply_env 4
    set_env 4 "ETCDCTL_USER='root:$PASSWORD'"
}

step_client_certificates() {
    local file
    follow 2 tls 'renewal cofrectl cert client' 'h; s/NAME/kept/p; g; s/NAME/revoked/'
    for file in {kept,revoked}.{pem,key}; do
        on 2 docker compose exec -T renewal cat "/certificates/$file" >"$file"
    done
    follow 2 tls 'renewal cofrectl cert revoke' s/NAME/revoked/
    install -D -m 644 2/cofre/revoked.crl files/revoked.crl
    in_turn set_env ClientCA=/certificates/ca.pem "COFRE_FILES=$DIR/files" ETCD_CLIENT_CRL_FILE=/cofre-files/revoked.crl
    in_turn apply_env
    fetch "${TLS[@]}" --cert kept.pem --key kept.key "https://$NET.1:2379/version"
    run ! fetch "${TLS[@]}" --cert revoked.pem --key revoked.key "https://$NET.1:2379/version"
    run ! fetch "${TLS[@]}" "https://$NET.1:2379/version"
    TLS+=(--cert kept.pem --key kept.key)
}

step_tls_off() {
    together follow tls ETCD_PEER_ALLOW_PLAINTEXT
    TLS=()
    check_cluster
    in_turn apply_env
    await_backup --from s3://bucket/cofre --identity - '<backup.key'
}

@test "the guides work one after the other on a cluster of three hosts" {
    local i step
    for i in 1 2 3 4; do prepare_host "$i"; done
    for step in compose backups users tls_on upgrade everyday reset_password remove_and_add_host \
        replace_dead_host change_address lose_quorum restore restore_from_s3 member_certificates \
        client_certificates tls_off; do
        echo "==== $step, after $SECONDS s"
        "step_$step"
        check_cluster
    done
}

@test "two hosts with a witness survive the loss of one" {
    HOSTS=(1 2)
    in_turn prepare_host
    # Each host has its own mount namespace, and no systemd.
    in_turn on mount --make-rshared /
    follow 1 two-hosts 'install -d' "1!d; s,/mnt/nas,$DIR/nas,"
    together follow two-hosts WITNESS_VOLUME "s,/mnt/nas,$DIR/nas,"
    check_cluster
    wipe 1
    wait_for 30 as_root 2 put "written/$((++WRITTEN))" value
    follow 1 two-hosts WITNESS_VOLUME "s,/mnt/nas,$DIR/nas,"
    check_cluster
}

@test "a host that was started alone joins the others, and its writes stay readable" {
    HOSTS=(1 2 3)
    in_turn prepare_host
    HOSTS=(1)
    follow 1 compose HostIP=
    as_root 1 put set-aside value
    HOSTS=(2)
    follow 2 compose HostIP=
    as_root 2 put "written/$((++WRITTEN))" value
    HOSTS=(1 2 3)
    set_env 1 "COFRE_HOSTS=$(host_list)"
    set_env 2 "COFRE_HOSTS=$(host_list)"
    on 1 docker compose up -d --wait
    on 2 docker compose up -d --wait
    wait_for 30 has_lines 1 separate_cluster fetch "http://$NET.1:2379/readyz?verbose"
    follow_in_container 1 diverged-clusters cofre-recover
    follow 3 compose HostIP=
    check_cluster
    is "" "$(as_root 1 get set-aside)"
    block diverged-clusters 'mkdir old' |
        sed "s,/data/,/$NET.1.etcd/,; s/<time>/*/; s/<first revision>/1 --dial-timeout 1m --command-timeout 1m/" >script
    has "$(on 1 "docker compose run --rm --no-deps etcd sh <$DIR/script")" set-aside
}
