# shellcheck shell=sh
# Converts the node's command-line flags into their ETCD_ variables, so that the scripts
# find each setting in one place. Sourced by start.sh, pod.sh and run.sh, whose arguments
# are those of the node. Converted flags are removed from "$@"; the others keep their order.

# Interprets a boolean as the node does. Quotes are ignored, because `docker --env-file`
# does not strip them.
is_true() { # VALUE
    case $(echo "$1" | tr -d "\"'") in
    1 | t | T | true | TRUE | True) ;;
    *) return 1 ;;
    esac
}

variables=$(cofre --print-variables "name data-dir wal-dir auth-file config-file force-new-cluster \
initial-cluster initial-cluster-token initial-cluster-state standby-of initial-advertise-peer-urls \
advertise-client-urls listen-peer-urls listen-client-urls discovery-srv discovery-srv-name \
discovery-token discovery-endpoints discovery-cacert discovery-cert discovery-key \
discovery-user discovery-password log-format log-level log-outputs cert-file key-file \
trusted-ca-file auto-tls client-cert-auth client-crl-file client-cert-allowed-hostname \
peer-cert-file peer-key-file peer-trusted-ca-file peer-auto-tls peer-client-cert-auth \
peer-crl-file peer-cert-allowed-cn peer-cert-allowed-hostname auto-compaction-mode" "$@")
eval "$variables"
