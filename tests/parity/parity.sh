#!/bin/bash
# Compares cofre with etcd under a memory limit. README.md describes the modes and variables.
#   tests/parity/parity.sh [full|short|lock-cost]
set -euo pipefail
cd "$(dirname "$0")/../.."
BUILD=$(realpath -m "${BUILD:-build}")
mode=${1:-full}
cofre=${COFRE:-$BUILD/cofre}
servers=${SERVERS:-cofre etcd}
[[ $mode != short ]] || servers=${SERVERS:-cofre}
# shellcheck source=tests/lib/ports.bash
. tests/lib/ports.bash

leave_out() {
    echo "left out: all, because $1"
    echo "parity: 0 passed, 0 failed"
    exit 0
}

command -v go >/dev/null || leave_out "go is not installed"
command -v docker >/dev/null || leave_out "Docker is not installed"
docker version >/dev/null 2>&1 || leave_out "the Docker daemon is not reachable"
[[ $(docker info -f '{{.MemoryLimit}}') == true ]] || leave_out "Docker cannot limit memory"
[[ $(docker info -f '{{.SwapLimit}}') == true ]] || ! grep -qs '^/' /proc/swaps ||
    leave_out "Docker cannot limit swap"
! ldd "$cofre" 2>/dev/null | grep '=>' >/dev/null || leave_out "$cofre is not a static binary"
etcd=
if [[ $servers == *etcd* ]]; then
    etcd=${ETCD:-$(tests/lib/peers.sh etcd)}
    [[ -n $etcd ]] || leave_out "etcd could not be built"
fi
make -s BUILD="${BUILD#"$PWD"/}" "${BUILD#"$PWD"/}/parity"

# The default directory is often a tmpfs, whose files would count as the server's memory.
export TMPDIR=${TMPDIR:-/var/tmp}
exec "$BUILD/parity" -cofre "$cofre" -etcd "$etcd" -servers "$servers" \
    -rows "${ROWS:-*}" -memory "${MEMORY:-}" -page "${PAGE:-}" \
    -ports "$(for _ in {1..6}; do free_port; done)" "$mode"
