#!/usr/bin/env bash
# The differential test of the store: etcd and cofre keep their data from run to run
# (gen_storage.c), and cofre is killed at a random time after each run, often during a
# flush, a compaction or a defragmentation. At the end their hashes must be equal.
#   tests/diff/storage.sh [RUNS [SEED]]     a run writes about 3 MB
# FIRST names another binary for the first runs, such as that of an older format.
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=${BUILD:-$top/build}
runs=${1:-20} seed=${2:-1}
# shellcheck source=tests/lib/servers.bash
. "$top/tests/lib/servers.bash"

if [ -z "$ETCD" ]; then
    echo "left out: there is no etcd here and none could be built"
    exit 0
fi

fail() {
    echo "storage: $*"
    tail -n 5 "$work"/cofre*.log
    exit 1
}

ctl() { # URL ARGUMENT...
    "$BUILD/cofrectl" --command-timeout 2m --endpoints "$@"
}

restart() { # BINARY
    local deadline=$((SECONDS + 120))
    kill -KILL "$pid"
    wait "$pid" 2>/dev/null || true
    "$1" "${flags[@]}" --io-threads $((RANDOM % 2 + 1)) >>"$work/cofre.log" 2>&1 </dev/null &
    pid=$!
    pids=("$etcd_pid" "$pid")
    until answers "${cofre##*:}"; do
        kill -0 "$pid" 2>/dev/null && ((SECONDS < deadline)) || fail "cofre does not start again"
        sleep 0.02
    done
}

hash_of() { # URL
    ctl "$1" endpoint hashkv -w json | jq -c '.[0].HashKV | [.header.revision, .hash, .compact_revision]'
}

start etcd "$ETCD" 1
etcd=$urls etcd_pid=${started[0]}
start cofre "${FIRST:-$BUILD/cofre}" 1
cofre=$urls pid=${started[0]}
mapfile -d '' -s 1 flags <"/proc/$pid/cmdline"

RANDOM=$seed
for ((run = 0; run < runs; run++)); do
    foreground "${DIFF:-$BUILD/diff}" --etcd "$etcd" --cofre "$cofre" --storage --runs 1 \
        --seed $((seed + run)) >"$work/out" 2>&1 || fail "$(cut -c1-2000 "$work/out")"
    defrag=
    if ((RANDOM % 4 == 0)); then
        ctl "$cofre" defrag >/dev/null 2>&1 &
        defrag=$!
    fi
    sleep "0.$(printf %03d $((RANDOM % 300)))"
    restart "$([ "$run" -lt 3 ] && echo "${FIRST:-$BUILD/cofre}" || echo "$BUILD/cofre")"
    [ -z "$defrag" ] || wait "$defrag" || true
done
# Both hash the same records only when the last compaction is complete.
for url in "$etcd" "$cofre"; do
    ctl "$url" compact --physical "$(ctl "$url" put last 1 -w json | jq .header.revision)" >/dev/null
    ctl "$url" put last 2 >/dev/null
done
[ "$(hash_of "$etcd")" = "$(hash_of "$cofre")" ] || fail "the hashes differ"
echo "storage: $runs runs and kills from seed $seed on, in $SECONDS s"
