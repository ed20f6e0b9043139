#!/bin/sh
# Starts a node that bootstraps, joins or rejoins its cluster without manual steps. Installed in the
# image as cofre-start. It determines the hosts in the cluster and then execs the node. With
# --initial-cluster-state=auto, the node decides how to start; docs/reference/discovery.md
# lists the cases.
#
# The node's settings come from variables or flags: its name, data directory and URLs, and the
# expected nodes in ETCD_INITIAL_CLUSTER. discover.sh and service.sh fill in any that are missing.
set -eu
library=${COFRE_LIBRARY:-/usr/local/lib/cofre}
case ${1:-} in
-h | -help | --help)
    # shellcheck source=deploy/init/help.sh
    . "$library/help.sh"
    exit
    ;;
esac
# shellcheck source=deploy/init/defaults.sh
. "$library/defaults.sh"
# shellcheck source=deploy/init/log.sh
. "$library/log.sh"
# shellcheck source=deploy/init/flags.sh
. "$library/flags.sh"
# shellcheck source=deploy/init/bitnami.sh
. "$library/bitnami.sh"
# shellcheck source=deploy/init/names.sh
. "$library/names.sh"
# shellcheck source=deploy/init/discover.sh
. "$library/discover.sh"
# shellcheck source=deploy/init/service.sh
. "$library/service.sh"

# Succeeds if the node finds the others through the store of another cluster.
is_registered() {
    [ -n "${ETCD_DISCOVERY_TOKEN:-}${ETCD_DISCOVERY_ENDPOINTS:-}" ]
}

check_settings() {
    for setting in ETCD_NAME ETCD_INITIAL_ADVERTISE_PEER_URLS ETCD_ADVERTISE_CLIENT_URLS \
        $(is_registered || echo ETCD_INITIAL_CLUSTER); do
        eval "value=\${$setting:-}"
        [ -n "$value" ] ||
            refuse "$setting is not set: set it, or list the cluster's hosts in COFRE_HOSTS"
    done
    bad=$(echo "${ETCD_INITIAL_CLUSTER:-}" | tr ',' '\n' | sed 's/^ *//; s/ *$//' |
        grep -vE '^([^= ]+=https?://[^ /]+:[0-9]+/*)?$' || true)
    [ -z "$bad" ] ||
        refuse "ETCD_INITIAL_CLUSTER: expected NAME=http://HOST:PORT, but got:" "$bad"
}

# Waits forever, since cofre-leave has removed this node from the cluster.
stay_out() {
    trap 'exit 0' TERM INT
    warn "this node has left the cluster; remove this container or disable this service"
    while :; do
        sleep 3600 &
        wait "$!"
    done
}

# Compose also passes on the variable of the operator's shell, whose file is on the host.
if [ -c /cofre-files ] && [ ! -e "${AWS_CA_BUNDLE:-/}" ]; then
    warn "ignoring AWS_CA_BUNDLE, because this container has no such file; see COFRE_FILES"
    unset AWS_CA_BUNDLE
fi
# Compose also accepts a range of ports, from which Docker chooses one.
case ${ETCD_PUBLISHED_CLIENT_PORT:-} in *-*) unset ETCD_PUBLISHED_CLIENT_PORT ;; esac
[ -z "${COFRE_WITNESS:-}" ] || export ETCD_WITNESS="${ETCD_WITNESS:-$COFRE_WITNESS}"
# With a configuration file the node ignores all other settings.
[ -z "${ETCD_CONFIG_FILE:-}" ] || [ -z "${COFRE_STANDBY_OF:-}" ] ||
    refuse "COFRE_STANDBY_OF has no effect with a configuration file: set standby-of in that file"
[ -z "${ETCD_CONFIG_FILE:-}" ] || exec cofre "$@"
[ -z "${COFRE_SERVICE:-}" ] || replica_begin
! is_registered || [ -z "${ETCD_INITIAL_CLUSTER:-}${COFRE_HOSTS:-}${ETCD_DISCOVERY_SRV:-}" ] ||
    refuse "set ETCD_DISCOVERY_TOKEN or a list of hosts, not both"
[ -n "${ETCD_INITIAL_ADVERTISE_PEER_URLS:-}" ] || discover
[ -z "${COFRE_STANDBY_OF:-}" ] || discover_main_site
! is_registered || unset ETCD_INITIAL_CLUSTER
# With these settings the operator has decided how the node starts.
if [ "${ETCD_INITIAL_CLUSTER_STATE:-new}" = existing ] ||
    is_true "${ETCD_FORCE_NEW_CLUSTER:-}"; then
    exec cofre "$@"
fi
data=${ETCD_DATA_DIR:-$(cofrectl host data-dir)}
case $data in
/*) ;;
*) data=$PWD/$data ;;
esac
! cofrectl host has-left "$data" || stay_out
[ -z "${COFRE_SERVICE:-}" ] || replica_look
rm -f "$data/left" "$data/leaving"
check_settings
# The node does not bootstrap a cluster if this number is even.
[ -e "$data/member" ] || [ -n "${ETCD_WITNESS:-}" ] || is_true "${COFRE_ALLOW_EVEN_HOSTS:-}" ||
    export COFRE_LISTED_COUNT=$(($(list_hosts | wc -w)))
# A rollback to etcd leaves a directory with this name.
if [ -f "$data/restored" ]; then
    [ ! -e "$data/member" ] || say "the restore job $(cat "$data/restored")"
    rm "$data/restored"
elif [ -n "${COFRE_RESTORE:-}" ] && [ -e "$data/member" ]; then
    say "ignoring COFRE_RESTORE because this node already has data; to restore, delete the data on all nodes"
elif [ -n "${COFRE_RESTORE:-}" ] && [ -n "${ETCD_WAL_DIR:-}" ] && [ ! -e "$data/restoring" ] &&
    ls "$ETCD_WAL_DIR"/*.wal >/dev/null 2>&1; then
    warn "ignoring COFRE_RESTORE because $ETCD_WAL_DIR contains a log; to restore, empty it on all nodes"
fi
# A node that waits for a restore never bootstraps, and restore.sh keeps it waiting.
if [ -z "${COFRE_RESTORE:-}" ] && is_true "${COFRE_CLUSTER_EXISTS:-}"; then
    export COFRE_RESTORE=pending COFRE_RESTORE_PENDING=true
fi
[ -z "$hosts" ] || say "this host is $own_host; cluster hosts: $(list_hosts)"
[ -z "${host:-}" ] || (umask 077 && mkdir -p "$data" && echo "$host" >"$data/host")
# For cofre-leave and cofre-recover on a host with systemd.
[ ! -e "$defaults" ] ||
    (umask 077 && mkdir -p "$data" && echo "${ETCD_ADVERTISE_CLIENT_URLS%%,*}" >"$data/client-url")
# The data directory is passed as a flag, because cofre-leave finds it in the command line.
unset ETCD_DATA_DIR
export ETCD_INITIAL_CLUSTER_STATE=auto
# The node runs this script when no host has data and all of them are waiting for the restore.
export COFRE_RESTORE_PROGRAM="$library/restore.sh"
[ ! -e "$data/restoring" ] || exec "$COFRE_RESTORE_PROGRAM" --data-dir="$data" "$@"
exec cofre --data-dir="$data" "$@"
