# Five hosts, an S3 server and a workstation for hosts/production.bats, and the checks after each step.

export WAIT_PAUSE_S=0.5

# ---- hosts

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
    mkdir -p "$DIR"/{overlays,s3,sidecar}
    mount -t tmpfs overlays "$DIR/overlays"
    hub_start
    for i in 1 2 3 4 5; do
        host_start "$i"
        if [ "$KIND" = compose ]; then
            boot_docker "$i"
        else
            boot "$i"
            install_package "$i"
        fi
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
    inside "$1" test -e /etc/cofre || return 0
    if [ "$KIND" = compose ]; then
        inside "$1" sh -c 'docker ps -aq | xargs -r docker rm -f'
    else
        inside "$1" systemctl kill -s KILL cofre cofre-backup || true
        inside "$1" /etc/cofre/manage stop
    fi
    inside "$1" rm -rf /etc/cofre /var/lib/cofre
}

# ---- the workstation

cofrectl() {
    in_ns hub "$COFRECTL" "$@"
}

ssh() { # root@HOST WORD...
    inside "${1##*.}" sh -c "${*:2}"
}

# Runs the commands in a section of the page.
page() { # HEADING [SED-SCRIPT]
    sed -n "/^## $1\$/,/^## /s/^    //p" "$ROOT/docs/guides/production.md" |
        sed "s/install systemd/install $KIND/; s/--wait 10m/--wait 2m/; ${2:-}" >"$DIR/commands"
    [ -s "$DIR/commands" ]
    # shellcheck disable=SC1091
    . "$DIR/commands"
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

production_start() {
    rm -rf "$DIR"/{workstation,s3/bucket,sidecar/bucket}
    mkdir "$DIR"/{workstation,s3/bucket}
    cd "$DIR/workstation" || return
    page "Prepare the cluster"
    COFRE_IMAGE=cofre-e2e:$TAG env | grep -E '^(AWS_(ACCESS|SECRET|ENDPOINT)|COFRE_IMAGE)' \
        >>cofre-cluster/operator/settings.env
    page "Set up your shell"
    page "Start the cluster"
    touch acknowledged forgiven "$DIR/writing"
    # shellcheck disable=SC2016 # the writer expands them
    background writer ip netns exec "$TAG-hub" bash -c 'while [ -e "$DIR/writing" ]; do
        key=written/$((++count))
        "$COFRECTL" put "$key" value && echo "$key" >>acknowledged
        sleep 0.5
    done'
    check_cluster
}

production_stop() {
    local i
    rm "$DIR/writing"
    wait_for 30 node_dead writer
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

check_cluster() {
    local i
    cp acknowledged expected
    has_written() { ! cmp -s acknowledged expected; }
    wait_for 60 has_written
    wait_for 60 has_lines "$(listed | wc -l)" ', started.*false$' cofrectl member list
    cp acknowledged expected
    for i in $(listed); do wait_for 30 check_host "$i"; done
    cofrectl member ok-to-stop --wait 2m
}
