#!/bin/sh
# Manages one host of a cluster from `cofrectl cluster` or `cofrectl init`.
set -eu
here=$(cd "$(dirname "$0")" && pwd)

fail() {
    echo "$*" >&2
    exit 1
}

usage() {
    fail "usage: $0 COMMAND
  install systemd|compose   copies this directory to /etc/cofre, and starts the node if it is stopped
  check systemd|compose     fails if install would refuse this host
  restart                   restarts the node with its installed settings and version
  stop                      stops the node and the backup job, even across reboots
  run PROGRAM...            runs cofrectl, cofre-leave or cofre-recover"
}

compose() {
    (cd /etc/cofre && docker compose "$@")
}

setting() { # NAME
    sed -n "s/^$1=//p" "$here/cofre.env" | tail -n 1 | tr -d "'\""
}

refuse_data() { # DIRECTORY...
    for data; do
        [ ! -e "$data/member" ] ||
            fail "$data belongs to an earlier installation; stop that node, and move its data away"
    done
}

# A new, empty cluster must not take the place of one that this host has served.
refuse_earlier_node() {
    refuse_data /var/lib/cofre /var/lib/cofre/data /var/lib/cofre/*.etcd
    # With other URLs, the node is meant to run beside another server.
    [ -z "$(setting ETCD_LISTEN_CLIENT_URLS)" ] || return 0
    refuse_data /var/lib/etcd /var/lib/etcd/* /srv/cofre/*.etcd
    # In these files, 094B is port 2379, and 0A is a listening socket.
    ! grep -qs ':094B [0:]* 0A ' /proc/net/tcp /proc/net/tcp6 ||
        fail "another program listens on port 2379; if it is an earlier node, back it up and remove it first"
}

check_host() {
    backups=$(setting BACKUP_VOLUME)
    if [ "$backups" != /var/lib/cofre/backups ] && [ ! -d "$backups" ]; then
        fail "$backups does not exist; mount it, and let user $owner write to it"
    fi
    # A removed host is free for another cluster.
    [ -e /etc/cofre/kind ] || [ -e /etc/cofre/node.key ] || cmp -s "$here/id" /etc/cofre/id || {
        refuse_earlier_node
        return
    }
    if ! cmp -s "$here/id" /etc/cofre/id && { [ -e /etc/cofre/node.key ] || [ ! -e /etc/cofre/cofre.env ]; }; then
        fail "/etc/cofre has the key of another host or cluster; to replace it, move /etc/cofre away"
    fi
    [ -e /etc/cofre/kind ] || refuse_earlier_node
    if [ -s /etc/cofre/trust.log ] && ! grep -qxF "$(tail -n 1 /etc/cofre/trust.log)" "$here/trust.log"; then
        fail "these files come from an outdated copy of operator/, and would undo a change such as a revocation.
Use the current copy. If it is lost, delete /etc/cofre/trust.log, and repeat those changes."
    fi
}

# Docker's default is never to delete logs. A host that has chosen otherwise keeps its choice.
write_log_settings() {
    logging='logging: {driver: json-file, options: {max-size: 10m, max-file: "5"}}'
    if [ "$(docker info -f '{{.LoggingDriver}}')" != json-file ] || grep -qs max-size /etc/docker/daemon.json; then
        logging=
    fi
    echo "services: {logs: {$logging}}" >/etc/cofre/new
    mv /etc/cofre/new /etc/cofre/compose.logs.yml
}

# cofrectl uses this if root has no contexts of its own.
write_context() {
    host=$(setting HostIP) port=$(setting COFRE_CLIENT_PORT)
    # With another port in its URLs, the node runs beside a server that cofrectl may be meant for.
    case $(setting ETCD_LISTEN_CLIENT_URLS) in
    '' | *":${port:-2379}"*) ;;
    *) rm -f /etc/cofre/context.yaml && return ;;
    esac
    case $host in *:*) host="[$host]" ;; esac
    install -m 600 /dev/null /etc/cofre/new
    printf '%s\n' 'current: host' 'contexts:' '  host:' "    endpoints: \"https://$host:${port:-2379}\"" \
        '    cacert: /etc/cofre/trusted.pem' '    cert: /etc/cofre/node.pem' '    key: /etc/cofre/node.key' >/etc/cofre/new
    mv /etc/cofre/new /etc/cofre/context.yaml
}

install_files() {
    check_host
    # Root runs manage and Compose, so the node must not be able to change their files. Of the
    # commands in uutils, only chown accepts a number that has no account.
    install -d -m 755 /etc/cofre
    [ "$kind" != compose ] || write_log_settings
    restore_key=restore.key
    [ -e "$here/restore.key" ] || { rm -f /etc/cofre/restore.key && restore_key=; }
    for file in id trust.log trusted.pem revoked.crl node.key node.pem users.yaml backup.pub $restore_key \
        cofre.env compose.yml manage; do
        case $file in
        manage) install -m 700 "$here/$file" /etc/cofre/new ;;
        *)
            install -m 640 "$here/$file" /etc/cofre/new
            chown ":$owner" /etc/cofre/new
            ;;
        esac
        mv /etc/cofre/new "/etc/cofre/$file"
    done
    ln -sf cofre.env /etc/cofre/.env
    echo "$kind" >/etc/cofre/kind
    install -d -m 700 /var/lib/cofre /var/lib/cofre/backups
    chown "$owner" /var/lib/cofre /var/lib/cofre/backups
    sync -f /etc/cofre
}

# Prints "backup" if this host runs the job. Without the lock, only one host may.
backup_profile() {
    if [ "$(setting COMPOSE_PROFILES)" = backup ] || { [ "$(setting BACKUP_LOCK)" = true ] && has_lock; }; then
        echo backup
    fi
}

has_lock() {
    set -- cofrectl backup save --help
    [ "$kind" = systemd ] || set -- compose run --rm -T etcd "$@"
    "$@" 2>&1 </dev/null | grep -q -e --lock
}

# After a downgrade of the package, the job would ignore the lock.
require_lock() {
    drop_in=/etc/systemd/system/cofre-backup.service.d/lock.conf
    if [ "$(setting COMPOSE_PROFILES)" = backup ]; then
        [ -e $drop_in ] || return 0
        rm $drop_in
    else
        [ ! -e $drop_in ] || return 0
        install -d -m 755 ${drop_in%/*}
        printf '[Service]\nExecCondition=sh -c "%s backup save --help | grep -q -e --lock"\n' "$(command -v cofrectl)" >$drop_in
        chmod 644 $drop_in
    fi
    systemctl daemon-reload
}

job_settings() {
    (cd /etc/cofre && cat cofre.env backup.pub trusted.pem node.pem) 2>/dev/null | grep -vE '^COFRE_(HOSTS|CLUSTER_EXISTS)=' | cksum
}

# The job reads its settings only when it starts.
restart_backups() { # [start]: only if it is stopped
    case $kind,$(backup_profile) in
    systemd,backup) require_lock && systemctl enable -q cofre-backup && systemctl --no-block "${1:-restart}" cofre-backup ;;
    systemd,*) systemctl disable -q --now cofre-backup ;;
    compose,backup) compose up -d backup ;;
    compose,*) compose --profile backup rm -sf backup ;;
    esac
}

[ "$(id -u)" = 0 ] || fail "run this command as root"
kind=$(cat /etc/cofre/kind 2>/dev/null) || kind=${2:-}
case ${1:-} in
install | check) [ "${2:-$kind}" = "$kind" ] || fail "this host was installed with $kind" ;;
esac
owner=cofre
[ "$kind" != compose ] || owner=10001
case $kind,${1:-} in
systemd,check | compose,check) check_host ;;
systemd,install)
    # An older unit would ignore these settings, and start an open node.
    systemctl cat cofre 2>/dev/null | grep -q /etc/cofre/cofre.env ||
        fail "install the current cofre package first"
    before=$(job_settings)
    install_files
    write_context
    systemctl enable -q --now --no-block cofre
    if [ "$(job_settings)" = "$before" ]; then restart_backups start; else restart_backups; fi
    ;;
compose,install)
    docker compose version >/dev/null || fail "install Docker Compose first"
    install_files
    [ -n "$(compose ps -q --status running etcd)" ] || compose up -d --force-recreate etcd
    restart_backups
    ;;
systemd,restart)
    systemctl stop cofre
    systemctl enable -q --now --no-block cofre
    restart_backups
    ;;
compose,restart)
    compose up -d --force-recreate
    restart_backups
    ;;
systemd,stop) systemctl disable -q --now cofre-backup cofre ;;
compose,stop) compose --profile backup down ;;
systemd,run) shift && "$@" ;;
compose,run) shift && compose exec -T etcd "$@" ;;
*) usage ;;
esac
