# shellcheck shell=sh
# The variables of Bitnami's image that ask for protection or for data. Each either takes effect or
# stops the start. Sourced by run.sh and start.sh, after log.sh.

bitnami_is_yes() { # VALUE
    case $(echo "$1" | tr -d "\"'" | tr '[:upper:]' '[:lower:]') in
    1 | yes | true) ;;
    *) return 1 ;;
    esac
}

for setting in ALLOW_NONE_AUTHENTICATION ETCD_ROOT_PASSWORD ETCD_START_FROM_SNAPSHOT \
    ETCD_DISASTER_RECOVERY ETCD_SNAPSHOTS_DIR ETCD_NAME ETCD_LISTEN_CLIENT_URLS \
    ETCD_ADVERTISE_CLIENT_URLS ETCD_LISTEN_PEER_URLS ETCD_INITIAL_ADVERTISE_PEER_URLS \
    ETCD_INITIAL_CLUSTER ETCD_INITIAL_CLUSTER_STATE ETCD_INITIAL_CLUSTER_TOKEN ETCD_AUTO_TLS \
    ETCD_CERT_FILE ETCD_KEY_FILE ETCD_TRUSTED_CA_FILE ETCD_CLIENT_CERT_AUTH ETCD_PEER_AUTO_TLS; do
    eval "value=\${${setting}_FILE:-}"
    [ -n "$value" ] || continue
    value=$(cat "$value" 2>&1) || refuse "cannot read ${setting}_FILE: $value"
    export "$setting=$value"
    unset "${setting}_FILE"
    # An empty secret is a mistake, unless the operator has allowed it.
    [ "$setting" != ETCD_ROOT_PASSWORD ] || : "${ALLOW_NONE_AUTHENTICATION:=no}"
done
if [ -n "${ETCD_ROOT_PASSWORD:-}" ] || ! bitnami_is_yes "${ALLOW_NONE_AUTHENTICATION:-yes}"; then
    export COFRE_ROOT_PASSWORD="${ETCD_ROOT_PASSWORD:-}"
fi
# --auth-file may refer to the variable. Otherwise the node would report it as unrecognized.
[ -n "${ETCD_AUTH_FILE:-}" ] || unset ETCD_ROOT_PASSWORD
# Only the node knows whether it has data.
if bitnami_is_yes "${ETCD_START_FROM_SNAPSHOT:-}"; then
    export COFRE_UNSUPPORTED_RESTORE=ETCD_START_FROM_SNAPSHOT
elif bitnami_is_yes "${ETCD_DISASTER_RECOVERY:-}" && ls "${ETCD_SNAPSHOTS_DIR:-/snapshots}"/db-* >/dev/null 2>&1; then
    export COFRE_UNSUPPORTED_RESTORE=ETCD_DISASTER_RECOVERY
fi
