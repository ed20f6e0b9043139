# shellcheck shell=sh disable=SC2154 # defaults.sh sets $defaults
# Configures cofrectl to connect to the node on this host or in this container, using the node's own
# settings. Sourced after defaults.sh. ETCDCTL_ variables that are already set are left unchanged.

client_trust() {
    if [ -z "${ETCD_CERT_FILE:-}" ]; then
        case ${ETCD_AUTO_TLS:-} in
        1 | t | T | true | TRUE | True) export ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true ;;
        esac
        return
    fi
    # If neither of these CAs matches, the system's CA certificates are used.
    for ca in "${ETCD_TRUSTED_CA_FILE:-}" "${ETCD_PEER_TRUSTED_CA_FILE:-}"; do
        if [ -n "$ca" ] && cofrectl cert show "$ETCD_CERT_FILE" "$ca" >/dev/null 2>&1; then
            export ETCDCTL_CACERT="$ca"
            return
        fi
    done
}

client_connect_to() { # URL
    export ETCDCTL_ENDPOINTS="${ETCDCTL_ENDPOINTS:-$1}"
    case $ETCDCTL_ENDPOINTS in http://*) return ;; esac
    [ -n "${ETCDCTL_CACERT:-}${ETCDCTL_INSECURE_SKIP_TLS_VERIFY:-}" ] || client_trust
    if [ -z "${ETCDCTL_CERT:-}" ] && [ -n "${ETCD_TRUSTED_CA_FILE:-}" ]; then
        export ETCDCTL_CERT="${ETCD_CERT_FILE:-}" ETCDCTL_KEY="${ETCD_KEY_FILE:-}"
    fi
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
