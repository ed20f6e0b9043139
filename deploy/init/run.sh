#!/bin/sh
# Starts the node when a container is run without a command. Installed in the image as cofre-run. It
# supports Compose files written for other etcd images:
#
#   without ETCD_LISTEN_CLIENT_URLS                    other containers and published ports
#                                                      reach the node
#   a volume at the data directory of such an image    is used
#   /opt/bitnami/etcd/conf/etcd.yaml                   is the configuration file, if it exists
#   ETCD_ROOT_PASSWORD or ETCD_ROOT_PASSWORD_FILE      enables authentication, with this
#                                                      password for root
set -eu
library=${COFRE_LIBRARY:-/usr/local/lib/cofre}
# shellcheck source=deploy/init/log.sh
. "$library/log.sh"
# shellcheck source=deploy/init/flags.sh
. "$library/flags.sh"
# shellcheck source=deploy/init/bitnami.sh
. "$library/bitnami.sh"
# shellcheck source=deploy/init/discover.sh
. "$library/discover.sh"

choose_directory() {
    folder=$(cofrectl host data-dir)
    case $folder in
    /*)
        say "storing data on the volume mounted for $folder"
        export ETCD_DATA_DIR="$folder"
        ;;
    *)
        theirs=$(cofrectl host data-dir --other-volume)
        [ -z "$theirs" ] || warn "the data is in $PWD/$folder, on a volume that" \
            "is tied to this container; move it to $theirs"
        ;;
    esac
}

mounted=/opt/bitnami/etcd/conf/etcd.yaml
[ ! -f "$mounted" ] || export ETCD_CONFIG_FILE="${ETCD_CONFIG_FILE:-$mounted}"
[ -n "${ETCD_DATA_DIR:-}${ETCD_CONFIG_FILE:-}" ] || choose_directory
if [ -z "${ETCD_LISTEN_CLIENT_URLS:-}${ETCD_CONFIG_FILE:-}" ]; then
    clients=$(scheme)
    export ETCD_LISTEN_CLIENT_URLS="$clients://0.0.0.0:2379" \
        ETCD_ADVERTISE_CLIENT_URLS="${ETCD_ADVERTISE_CLIENT_URLS:-$clients://localhost:2379}"
fi
exec cofre "$@"
