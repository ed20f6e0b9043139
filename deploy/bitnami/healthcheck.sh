#!/bin/sh
# Exits with 0 if the node in this container is healthy. Health checks and probes written for the
# Bitnami image call this path.
set -eu
# shellcheck source=deploy/init/client.sh
. "${COFRE_LIBRARY:-/usr/local/lib/cofre}/client.sh"
password=${ETCD_ROOT_PASSWORD:-}
[ -z "${ETCD_ROOT_PASSWORD_FILE:-}" ] || password=$(cat "$ETCD_ROOT_PASSWORD_FILE")
if [ -n "$password" ] && [ -z "${ETCDCTL_USER:-}" ]; then
    export ETCDCTL_USER=root ETCDCTL_PASSWORD="$password"
fi
url=${ETCD_ADVERTISE_CLIENT_URLS:-localhost:2379}
client_connect_to "${url%%,*}"
exec cofrectl endpoint health
