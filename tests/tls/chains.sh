#!/bin/bash
# Compares the verdicts of cofre and etcd on CHAINS generated certificate chains, from SEED on.
#   tests/tls/chains.sh [-verbose]     (prints every verdict)
# BUILD contains cofre, cofrectl and tls/chains. ETCD may name an etcd; else it is found or built.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
: "${ETCD=$("$here/../lib/peers.sh" etcd)}"
[ -z "$ETCD" ] || etcdctl=$("$here/../lib/peers.sh" etcdctl)
if [ -z "${etcdctl:-}" ] || [ ! -x "$BUILD/tls/chains" ]; then
    echo "left out: the generated chains, which need Go, etcd and etcdctl"
    exit 0
fi
# shellcheck source=tests/lib/ports.bash
. "$here/../lib/ports.bash"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
cd "$work"
"$BUILD/tls/chains" -count "${CHAINS:-150}" -seed "${SEED:-1}" -port "$(free_port 4)" "$@" \
    "$BUILD/cofre" "$BUILD/cofrectl" "$ETCD" "$etcdctl"
