#!/bin/sh
# Creates the root user with the password in ETCDCTL_PASSWORD and enables authentication. Installed
# in the image as cofre-users. Running it again changes nothing.
# With --check, it waits for the nodes to enable authentication, and only checks the password.
# Otherwise, they would never apply their file of users.
set -eu
: "${ETCDCTL_PASSWORD:?must be set to the root password}"
export ETCDCTL_USER=root
wait_s=300

refuse() {
    echo "cofre-users: $*" >&2
    exit 1
}

ends_s=$(($(date +%s) + wait_s))
until status=$(cofrectl auth status 2>&1) && { [ "${1:-}" != --check ] || [ -z "${status##*Status: true*}" ]; }; do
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
