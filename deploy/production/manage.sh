#!/bin/sh
# Manages one host of a cluster from `cofrectl init`.
set -eu
here=$(cd "$(dirname "$0")" && pwd)

fail() {
    echo "$*" >&2
    exit 1
}

usage() {
    fail "usage: $0 COMMAND
  install systemd|compose   copies this directory to /etc/cofre, and starts the node if it is stopped
  restart                   restarts the node with its installed settings and version
  stop                      stops the node and the backup job, even across reboots
  run PROGRAM...            runs cofre-leave or cofre-recover"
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

install_files() { # OWNER
    backups=$(setting BACKUP_VOLUME)
    if [ "$backups" != /var/lib/cofre/backups ] && [ ! -d "$backups" ]; then
        fail "$backups does not exist; mount it, and let user $1 write to it"
    fi
    if [ -e /etc/cofre/node.key ] && ! cmp -s "$here/id" /etc/cofre/id; then
        fail "/etc/cofre has the key of another host or cluster; to replace it, move /etc/cofre away"
    fi
    [ -e /etc/cofre/kind ] || refuse_earlier_node
    if [ -s /etc/cofre/trust.log ] && ! grep -qxF "$(tail -n 1 /etc/cofre/trust.log)" "$here/trust.log"; then
        fail "these files come from an outdated copy of operator/, and would undo a revocation or a CA rotation.
Use the current copy. If it is lost, delete /etc/cofre/trust.log, and repeat those changes."
    fi
    # Root runs manage and Compose, so the node must not be able to change their files. Of the
    # commands in uutils, only chown accepts a number that has no account.
    install -d -m 755 /etc/cofre
    for file in id trust.log trusted.pem revoked.crl node.key node.pem users.yaml backup.pub cofre.env compose.yml manage; do
        case $file in
        manage) install -m 700 "$here/$file" /etc/cofre/new ;;
        *)
            install -m 640 "$here/$file" /etc/cofre/new
            chown ":$1" /etc/cofre/new
            ;;
        esac
        mv /etc/cofre/new "/etc/cofre/$file"
    done
    ln -sf cofre.env /etc/cofre/.env
    echo "$kind" >/etc/cofre/kind
    install -d -m 700 /var/lib/cofre /var/lib/cofre/backups
    chown "$1" /var/lib/cofre /var/lib/cofre/backups
    sync -f /etc/cofre
}

# The job reads its settings only when it starts.
restart_backups() {
    case $kind,$(setting COMPOSE_PROFILES) in
    systemd,backup) systemctl enable -q cofre-backup && systemctl --no-block restart cofre-backup ;;
    systemd,*) systemctl disable -q --now cofre-backup ;;
    compose,backup) compose up -d backup ;;
    compose,*) compose --profile backup rm -sf backup ;;
    esac
}

[ "$(id -u)" = 0 ] || fail "run this command as root"
kind=$(cat /etc/cofre/kind 2>/dev/null) || kind=${2:-}
[ "${1:-}" != install ] || [ "${2:-$kind}" = "$kind" ] || fail "this host was installed with $kind"
case $kind,${1:-} in
systemd,install)
    # An older unit would ignore these settings, and start an open node.
    systemctl cat cofre 2>/dev/null | grep -q /etc/cofre/cofre.env ||
        fail "install the current cofre package first"
    install_files cofre
    systemctl enable -q --now --no-block cofre
    restart_backups
    ;;
compose,install)
    docker compose version >/dev/null || fail "install Docker Compose first"
    install_files 10001
    [ -n "$(compose ps -q --status running etcd)" ] || compose up -d --force-recreate etcd
    restart_backups
    ;;
systemd,restart)
    systemctl stop cofre
    systemctl enable -q --now --no-block cofre
    restart_backups
    ;;
compose,restart) compose up -d --force-recreate ;;
systemd,stop) systemctl disable -q --now cofre-backup cofre ;;
compose,stop) compose --profile backup down ;;
systemd,run) shift && "$@" ;;
compose,run) shift && compose exec -T etcd "$@" ;;
*) usage ;;
esac
