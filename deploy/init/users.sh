#!/bin/sh
# Creates the root user with the password in ETCDCTL_PASSWORD and enables authentication. Installed
# in the image as cofre-users. Running it again changes nothing.
#   cofre-users [--check [SECONDS]]
# With --check, it waits for the nodes to enable authentication, because they would otherwise never
# apply their file of users. They do that only once: if root has existed for SECONDS (default: 60)
# without authentication, an operator has disabled it, and this script enables it again.
set -eu
: "${ETCDCTL_PASSWORD:?must be set to the root password}"
export ETCDCTL_USER=root
mode=${1:-} nodes_wait_s=${2:-60} wait_s=300

refuse() {
    echo "cofre-users: $*" >&2
    exit 1
}

is_left_to_nodes() {
    [ "$mode" = --check ] || return 1
    case $status in *"Status: true"*) return 1 ;; esac
    cofrectl user get root >/dev/null 2>&1 || return 0
    : "${root_seen_s:=$(date +%s)}"
    [ "$(date +%s)" -lt $((root_seen_s + nodes_wait_s)) ]
}

ends_s=$(($(date +%s) + wait_s))
until status=$(cofrectl auth status 2>&1) && ! is_left_to_nodes; do
    case $status in
    *"invalid user ID or password"*)
        refuse "authentication is enabled, and the root password is wrong"
        ;;
    esac
    [ "$(date +%s)" -lt "$ends_s" ] || refuse "gave up waiting for the cluster: $status"
    sleep 1
done
case $status in *"Status: true"*) echo "Authentication is already enabled." && exit ;; esac

# Passes the password on standard input, because flags are visible in the process list.
give_password() { # add|passwd
    echo "$ETCDCTL_PASSWORD" | cofrectl user "$1" root --interactive=false 2>&1
}
answer=$(give_password add) || case $answer in
*"already exists"*) answer=$(give_password passwd) || refuse "$answer" ;;
*) refuse "$answer" ;;
esac
cofrectl auth enable
