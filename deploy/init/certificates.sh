#!/bin/sh
# Generates and renews certificates for nodes in containers. Installed in the image as
# cofre-certificates.
#   cofre-certificates make NAME...   creates or renews the certificates once; NAME is the host
#                                     name or address of a node
#   cofre-certificates keep NAME...   does the same now and once a day
# $CERTIFICATES (default: /certificates) is shared with nodes and clients. It receives ca.pem, as
# well as node.pem and root.pem with their keys. $CA (default: /ca) holds the CA certificate and
# key, which only this script needs. If that directory is empty, a CA is generated; you can also
# provide your own.
set -eu
# shellcheck source=deploy/init/defaults.sh
. "${COFRE_LIBRARY:-/usr/local/lib/cofre}/defaults.sh"
: "${CA:=/ca}" "${CERTIFICATES:=/certificates}"
# The certificates are renewed before the node would log a warning about their expiry.
renew_days=60
renew_ca_days=365
day_s=86400

sign() { # node|client NAME...
    cofrectl cert "$@" --dir "$CERTIFICATES" --ca "$CA/ca.pem" --force
}

# Succeeds if the certificate exists, matches its key, is signed by this CA and has not expired.
is_good() { # NAME
    cofrectl cert show "$CERTIFICATES/$1.pem" "$CA/ca.pem" >/dev/null 2>&1
}

make_missing() {
    [ -e "$CA/ca.pem" ] || [ -e "$CA/ca.key" ] || cofrectl cert ca --dir "$CA"
    names=$(cat "$CERTIFICATES/names" 2>/dev/null || true)
    if [ "$names" != "$*" ] || ! is_good node; then
        sign node node "$@"
        echo "$*" >"$CERTIFICATES/names"
    fi
    is_good root || sign client root
}

# Renews all certificates in the directory, including those of other clients.
renew() {
    cofrectl cert renew --within "$renew_ca_days" "$CA/ca.pem"
    for file in "$CERTIFICATES"/*.pem; do
        [ "$file" = "$CERTIFICATES/ca.pem" ] ||
            cofrectl cert renew --within "$renew_days" --ca "$CA/ca.pem" "$file"
    done
}

publish() {
    if ! cmp -s "$CA/ca.pem" "$CERTIFICATES/ca.pem"; then
        cp "$CA/ca.pem" "$CERTIFICATES/ca.pem.new"
        chmod 644 "$CERTIFICATES/ca.pem.new"
        mv "$CERTIFICATES/ca.pem.new" "$CERTIFICATES/ca.pem"
    fi
    [ "$(id -u)" != 0 ] || [ -z "${COFRE_USER:-}" ] ||
        chown "$COFRE_USER" "$CERTIFICATES" "$CERTIFICATES"/*
}

keep() {
    trap 'kill "$!"; exit 0' TERM INT
    while :; do
        "$0" make "$@" || echo "cofre-certificates: retrying in 24 hours" >&2
        sleep "$day_s" &
        wait "$!"
    done
}

word=${1:-}
[ $# -lt 2 ] || shift
case $word in
make)
    # An IPv6 address may be in brackets, as in a URL.
    # shellcheck disable=SC2046 # host names are words
    set -- $(echo "$*" | tr -d '[]')
    make_missing "$@"
    publish
    # cofrectl reports certificates that it cannot renew. Nodes can still start.
    renew || true
    ;;
keep) keep "$@" ;;
*)
    echo "usage: cofre-certificates make|keep NAME..." >&2
    exit 1
    ;;
esac
