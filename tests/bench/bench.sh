#!/usr/bin/env bash
# Measures nodes under load, and compares them with etcd and the baseline (floor.c) in
# one run. docs/benchmarks.md describes the parts and their variables.
#   tests/bench/bench.sh [PART...]     (default: real)
#   tests/bench/bench.sh report        runs the parts that the manual shows, and rewrites its tables
# The server runs on core 0, the load on core 1. ETCD names the etcd for the comparison
# (none: no comparison); by default it is found or built by tests/lib/peers.sh. h2load
# counts gRPC errors as successes, so rows of writes are checked by the store's revision.
# Our own load programs check every response.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
top=$(cd "$here/../.." && pwd)
BUILD=${BUILD:-$top/build}
N=${N:-100000}
# shellcheck source=tests/bench/lib.sh
. "$here/lib.sh"
# shellcheck source=tests/bench/h2load.sh
. "$here/h2load.sh"
# shellcheck source=tests/bench/cluster.sh
. "$here/cluster.sh"
# shellcheck source=tests/bench/api.sh
. "$here/api.sh"
# shellcheck source=tests/bench/tls.sh
. "$here/tls.sh"
# shellcheck source=tests/bench/users.sh
. "$here/users.sh"
# shellcheck source=tests/bench/http.sh
. "$here/http.sh"
# shellcheck source=tests/bench/kubernetes.sh
. "$here/kubernetes.sh"
# shellcheck source=tests/bench/sizes.sh
. "$here/sizes.sh"
# shellcheck source=tests/bench/slow.sh
. "$here/slow.sh"
# shellcheck source=tests/bench/wear.sh
. "$here/wear.sh"
# shellcheck source=tests/bench/real.sh
. "$here/real.sh"
# shellcheck source=tests/bench/production.sh
. "$here/production.sh"
# shellcheck source=tests/bench/sustained.sh
. "$here/sustained.sh"
# shellcheck source=tests/bench/standby.sh
. "$here/standby.sh"

if [ "${1:-}" = report ]; then
    KILLS=${KILLS:-8} "$0" production paths timeline cloud standby real_more versions small_memory one connections api failover \
        kubernetes kubernetes_loop sizes tenants | tee "$BUILD/bench/report.txt"
    python3 -B "$here/report.py" "$BUILD/bench/report.txt" "$top/docs/benchmarks.md" "$top/README.md"
    exit
fi

echo "cofre bench on $(date -u +%F): $(nproc) cores ($(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -1))," \
    "$(awk '/^MemTotal/ {printf "%.0f", $2 / 2 ^ 20}' /proc/meminfo) GiB of memory, Linux $(uname -r | cut -d. -f1,2)"
etcd=$(find_etcd || true)
[ -n "$etcd" ] || echo "no etcd to compare with: set ETCD=, or install go"
[ $# -gt 0 ] || set -- real
for what; do
    case $what in
    production | paths | timeline | cloud | sustained) "$what" "$etcd" ;;
    real | real_more)
        real_heading "etcd's Go client"
        real_baseline
        "$what" cofre "$BUILD/cofre"
        [ -z "$etcd" ] || "$what" etcd "$etcd"
        ;;
    versions | small_memory)
        real_heading "etcd's Go client"
        "$what" cofre "$BUILD/cofre"
        ;;
    one)
        heading 'one node'
        floor_rows
        one cofre "$BUILD/cofre"
        [ -z "$etcd" ] || one etcd "$etcd"
        ;;
    three)
        heading 'three nodes'
        three cofre "$BUILD/cofre"
        [ -z "$etcd" ] || three etcd "$etcd"
        ;;
    keys)
        echo
        keys cofre "$BUILD/cofre"
        [ -z "$etcd" ] || keys etcd "$etcd"
        ;;
    api)
        api_heading 'the rest of the API'
        api cofre "$BUILD/cofre"
        [ -z "$etcd" ] || api etcd "$etcd"
        ;;
    threads)
        heading 'the thread that owns the state'
        threads cofre "$BUILD/cofre"
        ;;
    beside)
        printf '\n%-38s %10s %9s %9s %9s %8s %6s\n' 'a put beside reads' puts \
            'p50 ms' 'p99 ms' 'longest' 'thread %' reads
        beside cofre "$BUILD/cofre" --io-threads 1
        beside cofre "$BUILD/cofre" --io-threads 2
        [ -z "$etcd" ] || beside etcd "$etcd"
        ;;
    tls)
        api_heading 'TLS 1.3'
        tls cofre "$BUILD/cofre"
        [ -z "$etcd" ] || tls etcd "$etcd"
        ;;
    users)
        api_heading 'users'
        users cofre "$BUILD/cofre"
        [ -z "$etcd" ] || users etcd "$etcd"
        ;;
    http)
        printf '\n%-26s %11s %9s\n' 'HTTP/1.1' connections 'us CPU'
        http cofre "$BUILD/cofre"
        [ -z "$etcd" ] || http etcd "$etcd"
        ;;
    tenants)
        printf '\n%-21s %7s %7s %7s %6s %7s %5s %6s %8s %8s\n' '200 tenants' writes \
            'p50 ms' 'p99 ms' failed expired MiB lists puts watches
        tenants cofre "$BUILD/cofre"
        [ -z "$etcd" ] || tenants etcd "$etcd"
        ;;
    sharing)
        api_heading 'beside three busy users'
        sharing cofre "$BUILD/cofre"
        ;;
    pair) pair cofre "$BUILD/cofre" ;;
    standby) unshare --net --mount "$0" standby_inside ;;
    standby_inside) standby ;;
    far) unshare --net "$0" far_inside ;;
    far_inside)
        far_network cofre "$BUILD/cofre" "${ROUND_TRIP_MS:-80}" "${LOSS:-5}"
        [ -z "$etcd" ] || far_network etcd "$etcd" "${ROUND_TRIP_MS:-80}" "${LOSS:-5}"
        ;;
    connections | kubernetes | kubernetes_loop | failover | catchup | compaction | slow_disk | frozen_leader | wear | sizes)
        echo
        "$what" cofre "$BUILD/cofre"
        [ -z "$etcd" ] || "$what" etcd "$etcd"
        ;;
    *)
        echo "bench: there is no part $what; docs/benchmarks.md lists them" >&2
        exit 2
        ;;
    esac
done
