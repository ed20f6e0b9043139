#!/bin/sh
# Serves one ssh session of `cofrectl cluster`, as root. It makes no decisions.
#
# A request is a line with a command and its arguments. The response has the command's output, with
# "|" before each line, and then "=" and its exit status. A command runs to its end even if the
# operator's process is killed, and the host stays locked until then.
set -u
umask 077
PATH=$PATH:/usr/local/bin:/usr/sbin:/sbin
work=$(mktemp -d /run/cofre-cluster.XXXXXX) && cd "$work" || exit 1
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT PIPE TERM
lock=/run/cofre-cluster.lock
exec 9>>$lock

setting() { # FILE NAME
    sed -n "s/^$2=//p" "$1" 2>/dev/null | tail -n 1 | tr -d "'\""
}

# The installed settings say where the data is, whatever the new ones say.
data_directory() {
    setting /etc/cofre/cofre.env ETCD_DATA_DIR | grep . || setting cofre.env ETCD_DATA_DIR
}

container() { # SERVICE
    docker ps -q -f label=com.docker.compose.project=cofre-host -f "label=com.docker.compose.service=$1"
}

# Runs cofrectl as the member of this host.
ctl() { # ARGUMENT...
    if [ "$kind" = compose ]; then
        docker exec -i "$(container etcd)" cofrectl "$@"
    else
        cofrectl --endpoints "$(cat "$(data_directory)/client-url" 2>/dev/null || echo https://127.0.0.1:2379)" \
            --cacert /etc/cofre/trusted.pem --cert /etc/cofre/node.pem --key /etc/cofre/node.key "$@"
    fi
}

# ---- observations

sum_of() { # FILE...
    (cd /etc/cofre && cat "$@") 2>/dev/null | sha256sum | cut -c1-64
}

observe_program() {
    if [ "$kind" = compose ]; then
        docker compose version >/dev/null 2>&1 || echo "refusal=install Docker Compose first"
        ! docker image inspect "$(setting cofre.env COFRE_IMAGE)" >/dev/null 2>&1 || echo has_image=1
        echo "image=$(setting /etc/cofre/cofre.env COFRE_IMAGE)"
        [ -z "$(container backup 2>/dev/null)" ] || echo has_job=1
    else
        command -v systemctl >/dev/null || echo "refusal=this host has no systemd"
        case $(dpkg-query -W -f '${db:Status-Status}' cofre 2>/dev/null) in
        half-* | unpacked) ;;
        *) cofrectl version 2>/dev/null | sed -n 's/^cofrectl version: /version=/p' ;;
        esac
        if state=$(systemctl is-active cofre-backup) || [ "$state" = activating ]; then echo has_job=1; fi
    fi
    if [ -e /etc/debian_version ]; then
        echo "package=_$(dpkg --print-architecture).deb"
    else
        echo "package=-1.$(uname -m).rpm"
    fi
}

# The environment of the node's process shows the settings with which it has started.
observe_node() {
    file=$(grep -lszx "[-]-data-dir=$data" /proc/[0-9]*/cmdline | sed 's/cmdline$/environ/' |
        xargs -r grep -lszxF "HostIP=$(setting cofre.env HostIP)" | head -n 1)
    [ -n "$file" ] || return 0
    echo runs=1
    tr '\0' '\n' <"$file" | grep -E '^COFRE_(SETTINGS_ID|HOSTS|STANDBY_OF|CLUSTER_EXISTS)='
    [ "$kind" = compose ] || ! readlink "${file%/*}/exe" | grep -q ' (deleted)$' || echo is_replaced=1
    [ -e "$data/member" ] || return 0
    ctl endpoint status -w fields --command-timeout=2s 2>/dev/null |
        sed -nE 's/^"(ClusterID|MemberID)" : /\1=/p'
    ctl member list --command-timeout=2s 2>/dev/null | sed 's/^/member=/'
}

do_observe() {
    data=$(data_directory)
    sh manage check "$kind" 2>refusal || echo "refusal=$(tr '\n' ' ' <refusal)"
    [ ! -e /etc/cofre/kind ] || ! cmp -s id /etc/cofre/id || echo is_installed=1
    [ ! -e "$data/member" ] || echo has_data=1
    [ ! -e "$data/left" ] || echo has_left=1
    [ ! -e "$data/member" ] || [ "$data" = "$(setting cofre.env ETCD_DATA_DIR)" ] ||
        echo "refusal=the data is in $data; to use another data-dir, remove the host and add it again"
    echo "trust=$(sum_of trusted.pem node.pem)"
    echo "files=$(sum_of id trust.log trusted.pem revoked.crl node.key node.pem users.yaml backup.pub manage)"
    echo "settings=$(sum_of cofre.env compose.yml)"
    observe_program
    observe_node
}

do_certificate() {
    cat /etc/cofre/node.pem
}

do_logs() { # LINES [node]
    if [ "$kind" = compose ]; then
        cd /etc/cofre && docker compose --profile backup logs --no-color --tail "$1" ${2:+etcd}
    elif [ $# = 2 ]; then
        journalctl --no-pager -q -o cat -n "$1" -u cofre
    else
        journalctl --no-pager -q -n "$1" -u cofre -u cofre-backup
    fi
}

# Runs a script with the new settings in its environment, and with room in TMPDIR.
with_settings() { # SCRIPT ARGUMENT...
    # shellcheck disable=SC2016 # the inner shell expands them
    script='. "$(dirname "$(command -v cofrectl)")/../lib/cofre/defaults.sh"; '$1
    shift
    mkdir -p /var/lib/cofre && scratch=$(mktemp -d /var/lib/cofre/scratch.XXXXXX) || return
    if [ "$kind" = compose ]; then
        volume=$(setting cofre.env BACKUP_VOLUME)
        docker run --rm --network host --user 0 -w /work -v "$work:/work:ro" -v "$volume:$volume:ro" \
            -v "$scratch:/scratch" -e TMPDIR=/scratch -e COFRE_DEFAULTS=cofre.env --entrypoint /bin/sh \
            "$(setting cofre.env COFRE_IMAGE)" -c "$script" sh "$@"
    else
        TMPDIR=$scratch COFRE_DEFAULTS=cofre.env sh -c "$script" sh "$@"
    fi
    status=$?
    rm -rf "$scratch" restore.key
    return "$status"
}

# shellcheck disable=SC2016
do_fetch_backup() { # LOCATION-FILE TIME-FILE
    with_settings 'cofrectl backup fetch --identity=restore.key --at="$(cat $2)" -- "$(cat $1)" "$TMPDIR/test.db"' "$@"
}

# shellcheck disable=SC2016
do_list_backups() {
    with_settings 'case $BACKUP_TO in /*) [ -d "$BACKUP_TO" ] || exit 0 ;; esac; cofrectl backup list -- "$BACKUP_TO"'
}

# ---- changes

do_pull() {
    docker pull -q "$(setting cofre.env COFRE_IMAGE)"
}

do_load() {
    docker load -q -i image.tar && rm image.tar
}

do_install() {
    if [ -e cofre.deb ]; then
        dpkg -i --force-confold cofre.deb && rm cofre.deb
    elif [ -e cofre.rpm ]; then
        rpm -U --oldpackage --replacepkgs cofre.rpm && rm cofre.rpm
    fi
}

# The key for a restore is installed only if it was sent for this step.
install_files() {
    sh manage install "$kind" && rm -f restore.key
}

stop_node() {
    if [ "$kind" = compose ]; then
        container etcd | xargs -r docker stop
    elif systemctl cat cofre >/dev/null 2>&1; then
        systemctl stop cofre
    fi
}

# Settings that the node reads only at its start are not left for a reboot to try.
do_update() { # [keep-settings]
    [ $# = 0 ] || cp /etc/cofre/cofre.env /etc/cofre/compose.yml . || return
    install_files
}

do_start() {
    do_install && install_files
}

do_restart() {
    sh manage check "$kind" && stop_node || return
    do_install || {
        systemctl --no-block start cofre
        return 1
    }
    install_files
}

do_stop() {
    [ ! -e /etc/cofre/kind ] || sh manage stop
}

# The data stays in its file system, which may be mounted on the data directory.
do_set_aside() {
    data=$(data_directory) wal=$(setting /etc/cofre/cofre.env ETCD_WAL_DIR)
    aside=retired-$(date -u +%Y%m%dT%H%M%SZ)
    if [ -n "$wal" ] && [ -n "$(find "$wal" -maxdepth 1 -name '*.wal')" ]; then
        mkdir "$wal/$aside" && find "$wal" -maxdepth 1 -type f -exec mv -t "$wal/$aside" {} + || return
    fi
    if [ -e "$data/member" ]; then
        mv -T "$data/member" "$data/$aside" && echo "its data is now in $data/$aside" || return
    fi
    rm -f "$data/left" && sync -f /var/lib
}

do_retire() {
    do_stop >stop.log 2>&1 || {
        cat stop.log
        return 1
    }
    # The ID and the log stay, so that an outdated copy of the directory cannot revive this host.
    do_set_aside && cp trust.log /etc/cofre && cd /etc/cofre || return
    rm -f node.key restore.key context.yaml users.yaml cofre.env .env node.pem trusted.pem revoked.crl \
        backup.pub compose.yml compose.logs.yml manage kind
}

do_run() { # PROGRAM...
    sh manage run "$@"
}

do_ctl() { # ARGUMENT...
    ctl "$@"
}

do_users() { # [--dry-run]
    ctl auth apply "$@" - <users.yaml
}

do_delete_user() { # NAME-FILE
    ctl user delete -- "$(cat "$1")"
}

# ---- the session

respond() { # STATUS
    awk '{ print "|" $0 }' output
    echo "=$1"
    : >output
}

: >output
echo
respond 0
# The limit frees the lock if the operator's machine has vanished.
# shellcheck disable=SC2016 # the inner shell expands it
while request=$(timeout 600 sh -c 'read -r line && echo "$line"'); do
    set -f
    # shellcheck disable=SC2086 # words
    set -- $request
    set +f
    case $1 in
    kind) kind=$2 ;;
    # The token shows that the same command holds the lock, under another name of this machine.
    lock) { grep -qxF "$3" $lock || { flock -w "$2" 9 && echo "$3" >$lock; }; } >output 2>&1 ;;
    put) head -c "$3" >"$2" && [ "$(wc -c <"$2")" -eq "$3" ] || exit 1 ;;
    *) (command=$1 && shift && umask 022 && "do_$command" "$@") >output 2>&1 </dev/null 9>&- ;;
    esac
    respond $?
done
