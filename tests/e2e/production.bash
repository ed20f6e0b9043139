# Five hosts, an S3 server and a workstation for hosts/production*.bats, and the checks after each step.

export WAIT_PAUSE_S=0.5
NET=192.0.2

setup_file() {
    once package make_here package
}

teardown() {
    production_end
}

# ---- hosts

prepare_ssh() {
    local program
    ssh-keygen -q -t ed25519 -N '' -f "$DIR/ssh-test/key"
    cp "$BUILD/proxies/usr/sbin/sshd" "$DIR/ssh-test"
    printf '%s\n' 'HostKey /etc/ssh-test/key' 'AuthorizedKeysFile /etc/ssh-test/key.pub' 'PidFile none' \
        'KexAlgorithms curve25519-sha256' >"$DIR/ssh-test/config"
    # Newer versions consist of several programs.
    for program in Session Auth; do
        ! cp "$BUILD/proxies/usr/lib/openssh/sshd-${program,}" "$DIR/ssh-test" 2>/dev/null ||
            echo "Sshd${program}Path /etc/ssh-test/sshd-${program,}" >>"$DIR/ssh-test/config"
    done
    echo "* $(<"$DIR/ssh-test/key.pub")" >"$DIR/known_hosts"
    printf '%s\n' "IdentityFile $DIR/ssh-test/key" "UserKnownHostsFile $DIR/known_hosts" 'BatchMode yes' \
        >"$DIR/ssh_config"
    printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(command -v ssh)" "$DIR/ssh_config" >"$DIR/bin/ssh"
    chmod 755 "$DIR/bin/ssh" "$DIR/ssh-test"
    chmod 644 "$DIR/ssh-test/key.pub"
    PATH=$DIR/bin:$PATH
}

# The user `admin` may run sudo.
start_sshd() { # NUMBER
    tar -C "$DIR" -cf - ssh-test | inside "$1" sh -ec 'tar -C /etc -xf -
        rm -f /run/nologin /etc/nologin
        mkdir -p /run/sshd
        getent passwd sshd || useradd -l --system sshd
        getent passwd admin || useradd -l -N -d / -s /bin/sh admin
        usermod -p "*" admin
        sed -i "s,^root:[^:]*:,root:*:," /etc/shadow
        sed -i "/^root:/s,/root:.*,/:/bin/sh," /etc/passwd
        echo "127.0.0.1 $(hostname)" >>/etc/hosts
        echo "admin ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/admin
        /etc/ssh-test/sshd -f /etc/ssh-test/config </dev/null >/dev/null 2>&1' 3>&-
}

production_begin() { # systemd|compose
    local i s3
    KIND=$1
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/hosts.XXXXXX")
    TAG=life-${DIR##*.}
    export DIR TAG
    need_namespaces
    s3=$("$ROOT/tests/lib/peers.sh" versitygw)
    [ -n "$s3" ] || skip "no S3 server"
    if [ "$KIND" = compose ]; then
        command -v dockerd >/dev/null && docker compose version || skip "no Docker engine with Compose here"
        cp "$(docker info -f '{{range .ClientInfo.Plugins}}{{if eq .Name "compose"}}{{.Path}}{{end}}{{end}}')" "$DIR/compose"
        name_image "cofre-e2e:$TAG"
    else
        command -v systemd-nspawn >/dev/null || skip "no systemd-nspawn here"
    fi
    [ -x "$BUILD/proxies/usr/sbin/sshd" ] && command -v ssh sudo >/dev/null || skip "no ssh server here"
    mkdir -p "$DIR"/{overlays,s3,sidecar,bin,ssh-test}
    mount -t tmpfs overlays "$DIR/overlays"
    hub_start
    prepare_ssh
    for i in 1 2 3 4 5; do
        host_start "$i"
        if [ "$KIND" = compose ]; then
            boot_docker "$i"
            inside "$i" docker rmi "cofre-e2e:$TAG" >/dev/null
        else
            boot "$i"
        fi
        start_sshd "$i"
    done
    export AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret AWS_ENDPOINT_URL=http://$NET.100:9000
    ROOT_ACCESS_KEY=id ROOT_SECRET_KEY=secret background s3 ip netns exec "$TAG-hub" \
        "$s3" --quiet --port "$NET.100:9000" posix --sidecar "$DIR/sidecar" "$DIR/s3"
}

show_host_log() { # NUMBER
    echo "---- host $1"
    if [ "$KIND" = compose ]; then
        inside "$1" sh -c 'cd /etc/cofre && docker compose logs --tail 8'
    else
        inside "$1" journalctl --no-pager -o cat -n 15 -u cofre -u cofre-backup
    fi 2>&1 | cut -c1-400
}

production_end() {
    local i
    for i in 1 2 3 4 5; do
        [ -e "$DIR/$i.pid" ] || continue
        [ -n "${BATS_TEST_COMPLETED:-}" ] || show_host_log "$i"
        pkill -9 -P "$(<"$DIR/$i.pid")" || true
        wait "$(<"$DIR/$i.pid")" || true
    done
    rm -f "$DIR/writing"
    cluster_stop
    [ ! -d "$DIR/overlays" ] || wait_for 10 umount -R "$DIR/overlays"
    [ "$KIND" != compose ] || docker rmi "cofre-e2e:$TAG" || true
    remove_cgroups
    hosts_stop
}

# Leaves the host as it is after a crash and a reinstallation.
wipe() { # NUMBER
    inside "$1" test -e /etc/cofre/manage || {
        inside "$1" rm -rf /etc/cofre /var/lib/cofre
        return
    }
    if [ "$KIND" = compose ]; then
        inside "$1" sh -c 'docker ps -aq | xargs -r docker rm -f'
    else
        inside "$1" systemctl kill -s KILL cofre cofre-backup || true
        inside "$1" /etc/cofre/manage stop
    fi
    inside "$1" rm -rf /etc/cofre /var/lib/cofre
}

# The host loses its network and its processes, as in a power failure. Its services restart.
take_down() { # NUMBER
    in_ns hub ip link set "port$1" down
    inside "$1" sh -c 'pkill -KILL -x cofre; pkill -KILL -x cofrectl; pkill -KILL -f "^sshd(-session)?: [ar]"' || true
}

bring_up() { # NUMBER
    in_ns hub ip link set "port$1" up
    in_ns hub ip neigh flush all
}

# ---- the workstation

cofrectl() {
    in_ns hub "$COFRECTL" "$@"
}

section() { # HEADING
    sed -n "/^## $1\$/,/^## /p" "$ROOT/docs/guides/production.md"
}

# Kills the command at a random time, or takes a host down while it runs, and sets $taken_down.
disturb() { # COMMAND
    local victim=$((RANDOM % 5 + 1)) delay=$((RANDOM % 6)).$((RANDOM % 10)) fault=$((RANDOM % 3)) pid
    echo "---- fault $fault after $delay s, with host $victim"
    # shellcheck disable=SC2086 # words
    ip netns exec "$TAG-hub" "$COFRECTL" ${1#cofrectl} --wait 10s 3>&- &
    pid=$!
    sleep "$delay"
    if [ "$fault" = 0 ]; then
        # shellcheck disable=SC2034 # for the caller
        taken_down=$victim
        take_down "$victim"
    else
        kill -KILL "$pid" || true
    fi
    if wait "$pid"; then is_done=1; fi
    bring_up "$victim"
}

# Runs the commands in a section of the page. With $DISTURBS, each change is attempted twice.
page() { # HEADING [SED-SCRIPT]
    local commands command is_done
    mapfile -t commands < <(section "$1" | sed '/^```/,/^```/d' | sed -n 's/^    //p' | sed "${2:-}")
    [ "${#commands[@]}" -gt 0 ]
    for command in "${commands[@]}"; do
        is_done=
        case ${DISTURBS:-},$command in
        1,*cluster\ apply* | 1,*cluster\ r*) disturb "$command" ;;
        esac
        # A second restore would begin again.
        [ -z "$is_done" ] || command="cofrectl cluster apply"
        eval "$command"
    done
}

example() { # HEADING [NUMBER]: prints a YAML example of the page
    section "$1" | awk -v wanted="${2:-1}" '/^```/ { is_open = !is_open; count += is_open; next }
        is_open && count == wanted'
}

edit() { # TEXT: replaces a top-level key of cluster.yaml
    awk -v key="${1%%:*}:" '/^[a-z]/ { is_old = index($0, key) == 1 } !is_old' cluster.yaml >edited.yaml
    echo "$1" >>edited.yaml
    mv edited.yaml cluster.yaml
}

set_hosts() { # voters|standbys NUMBER...
    local key=$1
    shift
    edit "$key: [$(IFS=, && echo "${*/#/$NET.}")]"
}

listed() {
    sed 's/.*\.//' cofre-cluster/operator/hosts
}

as_nobody() { # NUMBER WORD...
    cofrectl --endpoints "https://$NET.$1:2379" --cacert cofre-cluster/operator/trusted.pem "${@:2}"
}

as_root() { # NUMBER WORD...
    as_nobody "$@" --cert cofre-cluster/operator/root.pem --key cofre-cluster/operator/root.key
}

enter_workstation() {
    rm -rf "$DIR"/{workstation,s3/bucket,sidecar/bucket}
    mkdir "$DIR"/{workstation,s3/bucket}
    cd "$DIR/workstation" || return
}

production_prepare() {
    local options="--ssh-user admin"
    [ "$KIND" != compose ] || options="--ssh-user root --image cofre-e2e:$TAG"
    enter_workstation
    page "Prepare the cluster" "s|\$| $options|"
    page "Set up your shell"
}

# A write that no host accepts in many attempts counts as an outage.
start_writer() {
    touch acknowledged forgiven outages "$DIR/writing"
    # shellcheck disable=SC2016 # the writer expands them
    background writer ip netns exec "$TAG-hub" bash -c 'while [ -e "$DIR/writing" ]; do
        key=written/$((++count))
        if "$COFRECTL" put "$key" value; then
            echo "$key" >>acknowledged
            failures=0
        elif [ $((++failures)) = 4 ]; then
            echo "$key" >>outages
        fi
        sleep 0.5
    done'
}

production_start() {
    local began=$SECONDS
    production_prepare
    page "Start the cluster"
    echo "==== the cluster has started in $((SECONDS - began)) s"
    start_writer
    check_cluster
}

production_stop() {
    local i
    rm "$DIR/writing"
    wait_for 30 node_dead writer
    wait_for 60 is_backed_up "$(tail -n 1 acknowledged)"
    cofrectl backup prove s3://bucket/cofre --identity cofre-cluster/operator/backup.key
    for i in 1 2 3 4 5; do wipe "$i"; done
}

# ---- checks

has_no_leader() { # NUMBER
    in_ns hub curl -s --noproxy '*' --cacert cofre-cluster/operator/trusted.pem "https://$NET.$1:2379/metrics" |
        grep -x 'etcd_server_has_leader 0'
}

is_backed_up() { # KEY
    is value "$(cofrectl get "$1" --from s3://bucket/cofre --identity cofre-cluster/operator/backup.key --print-value-only)"
}

accepts() { # NUMBER PORT CERTIFICATE
    in_ns hub curl -sf -o /dev/null -m 30 --noproxy '*' --cacert cofre-cluster/operator/trusted.pem \
        --cert "$3.pem" --key "$3.key" "https://$NET.$1:$2/version"
}

all_reject() { # CERTIFICATE
    local i
    for i in $(listed); do
        accepts "$i" 2379 cofre-cluster/operator/root && ! accepts "$i" 2379 "$1" && ! accepts "$i" 2380 "$1" ||
            return 1
    done
}

check_host() { # NUMBER
    as_root "$1" get written/ --prefix --keys-only >present &&
        is "" "$(grep -vxF -f present -f forgiven expected)" &&
        has "$(as_nobody "$1" get x 2>&1)" "user name is empty" &&
        accepts "$1" 2380 "cofre-cluster/$NET.$1/node" &&
        ! accepts "$1" 2380 cofre-cluster/operator/root
}

has_written() {
    ! cmp -s acknowledged expected
}

check_cluster() {
    local i
    cp acknowledged expected
    wait_for 60 has_written
    has_lines "$(listed | wc -l)" ', started.*false$\|, standby, ' cofrectl member list
    cp acknowledged expected
    for i in $(listed); do wait_for 30 check_host "$i"; done
    [ ! -s outages ]
}

has_sites() { # VOTERS STANDBYS
    has_lines "$1" ', started.*false$' cofrectl member list && has_lines "$2" ', standby, ' cofrectl member list
}

node_pids() {
    local i
    for i; do inside "$i" pgrep -x cofre; done
}

# A disaster may lose the writes that are acknowledged after this function, up to forgive_writes.
note_safe_writes() { # COMMAND...: succeeds if the key in its last argument is safe
    safe=$(wc -l <acknowledged)
    wait_for 60 "$@" "$(sed -n "${safe}p" acknowledged)"
}

forgive_writes() {
    tail -n "+$((safe + 1))" acknowledged >>forgiven
}

end_outage() {
    cp acknowledged expected
    wait_for 60 has_written
    : >outages
}
