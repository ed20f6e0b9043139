#!/usr/bin/env bash
# Measures nodes under load, and compares them with etcd and the baseline
# (floor.c) in one run: requests/s, server CPU per request, p50/p99, memory,
# fdatasyncs.
#   tests/bench/bench.sh [one] [three] [keys] [api] [threads] [beside] [tls]
#       [users] [http] [failover] [pair] [catchup] [compaction] [kubernetes]
#       [wear] [tenants] [slow_disk] [frozen_leader] [far]
#   (default: all but the last four)
# The server runs on core 0, the load on core 1. ETCD names the etcd for the
# comparison ("": none); by default it is found or built by tests/lib/peers.sh.
# SCALE is the number of machines of the Kubernetes cluster (default: 5000),
# MINUTES the duration of its load and of those of `wear` (2), SECTOR the sector
# size of the device for `wear` (512), N the number of requests per row
# (100000; expensive requests are fewer), KILLS the number of killed leaders
# (50). h2load counts gRPC errors as successes, so rows of writes are checked by
# the store's revision. Our own load programs check every response.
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
# shellcheck source=tests/bench/slow.sh
. "$here/slow.sh"
# shellcheck source=tests/bench/wear.sh
. "$here/wear.sh"

echo "cofre bench on $(date -u +%F), $(nproc) cores, $(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -1), $N requests a row"
etcd=$(find_etcd || true)
[ -n "$etcd" ] || echo "no etcd to compare with: set ETCD=, or install go"
[ $# -gt 0 ] || set -- one three keys api threads beside tls users http failover pair catchup compaction kubernetes wear
for what; do
    case $what in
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
    kubernetes)
        kubernetes cofre "$BUILD/cofre"
        [ -z "$etcd" ] || kubernetes etcd "$etcd"
        ;;
    tenants)
        printf '\n%-21s %7s %7s %7s %6s %7s %5s %6s %8s %8s\n' '200 tenants' writes \
            'p50 ms' 'p99 ms' failed expired MiB lists puts watches
        tenants cofre "$BUILD/cofre"
        [ -z "$etcd" ] || tenants etcd "$etcd"
        ;;
    pair) pair cofre "$BUILD/cofre" ;;
    far) unshare --net "$0" far_inside ;;
    far_inside)
        far_network cofre "$BUILD/cofre" "${ROUND_TRIP_MS:-80}" "${LOSS:-5}"
        [ -z "$etcd" ] || far_network etcd "$etcd" "${ROUND_TRIP_MS:-80}" "${LOSS:-5}"
        ;;
    failover | catchup | compaction | slow_disk | frozen_leader | wear)
        echo
        "$what" cofre "$BUILD/cofre"
        [ -z "$etcd" ] || "$what" etcd "$etcd"
        ;;
    *)
        echo "usage: bench.sh [one] [three] [keys] [api] [threads] [beside] [tls] [users] [http] [failover] [pair] [catchup] [compaction] [kubernetes] [slow_disk] [frozen_leader] [far] [wear] [tenants]" >&2
        exit 2
        ;;
    esac
done
