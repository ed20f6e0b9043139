# shellcheck shell=sh disable=SC2154 # defaults.sh sets $defaults
# Configures cofrectl to connect to the node on this host or in this container, using the node's own
# settings. Sourced after defaults.sh. ETCDCTL_ variables that are already set are left unchanged.

client_connect_to() { # URL
    export ETCDCTL_ENDPOINTS="${ETCDCTL_ENDPOINTS:-$1}" COFRE_AS_MEMBER=true
}

# For a host with systemd. Containers have the ETCDCTL_ variables in their environment.
client_connect_to_service() {
    [ -e "$defaults" ] || return 0
    [ -r "$defaults" ] || {
        echo "Error: cannot read $defaults; run this command as root" >&2
        exit 1
    }
    # start.sh writes this file. The node's certificate is valid for that URL.
    url=$(cat "${ETCD_DATA_DIR:-/var/lib/cofre/data}/client-url" 2>/dev/null) || return 0
    client_connect_to "$url"
}
