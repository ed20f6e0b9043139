# Functions for a store that is used as by Kamaji. The certificates are in the current folder.
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

as() { # NAME ARG...: with the client certificate of the name
    "$COFRECTL" --endpoints "https://127.0.0.1:$(<"$DIR/1.client")" --cacert ca.pem \
        --cert "$1.pem" --key "$1.key" "${@:2}"
}

# The calls of Kamaji's controller for a new tenant, in its order.
kamaji_create() { # TENANT
    has "$(as root auth status)" "Authentication Status: true"
    refused "etcdserver: user name not found" as root user get "$1"
    as root user add "$1" --no-password
    refused "etcdserver: role name not found" as root role get "$1"
    as root role add "$1"
    as root role grant-permission "$1" readwrite "/$1/" --prefix
    as root user grant-role "$1" "$1"
    new_cert "$1" ca clientAuth "DNS:$1"
}

# Starts one member, whose users are the common names of certificates.
kamaji_start() {
    local url
    new_ca ca
    new_cert server ca serverAuth,clientAuth IP:127.0.0.1
    new_cert root ca clientAuth DNS:root
    cluster_init 1 --client-cert-auth --trusted-ca-file ca.pem --cert-file server.pem --key-file server.key
    url=https://127.0.0.1:$(<"$DIR/1.client")
    node_start 1 --listen-client-urls "$url" --advertise-client-urls "$url"
    wait_for 15 as root user add root --no-password
    as root user grant-role root root
    as root auth enable
}
