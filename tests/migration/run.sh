#!/bin/bash
# Runs judge.py for several seeds and releases of etcd; README.md describes it.
#   tests/migration/run.sh FIRST-SEED VERSION:RUNS...
# JOBS runs are made at a time. KEEP names a directory for the files of failed runs.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
COFRE=$(realpath "${COFRE:-${BUILD:-build}/cofre}")
# shellcheck source=tests/lib/ports.bash
. tests/lib/ports.bash

work=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
# shellcheck disable=SC2317 # the trap calls it
finish() {
    local group
    for group in $(jobs -p); do
        kill -TERM -- "-$group" 2>/dev/null || true
    done
    wait
    rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM
set -m

run_seed() { # VERSION PROGRAM SEED
    local dir=$work/$1-$3 log
    mkdir "$dir"
    if python3 -B tests/migration/judge.py "$2" "$COFRE" "$3" "$(free_port 6)" "$dir" >"$dir/steps" 2>&1
    then
        echo "ok etcd $1, seed $3: $(tail -n 1 "$dir/steps")"
    else
        echo "FAILED: tests/migration/run.sh $3 $1:1"
        for log in "$dir"/m?.log; do tail -n 2 "$log" | cut -c1-300; done
        tail -n 12 "$dir/steps"
        [[ -z ${KEEP:-} ]] || cp -R "$dir" "$KEEP"
    fi >"$dir.result"
    cat "$dir.result"
    rm -rf "$dir"
}

first=$1 total=0
for plan in "${@:2}"; do
    version=${plan%:*} runs=${plan#*:}
    etcd=$(tests/lib/peers.sh "etcd-$version")
    total=$((total + runs))
    [[ -n $etcd ]] || {
        echo "FAILED: etcd $version is not available"
        continue
    }
    for ((seed = first; seed < first + runs; seed++)); do
        while (($(jobs -rp | wc -l) >= ${JOBS:-3})); do wait -n; done
        run_seed "$version" "$etcd" "$seed" &
    done
done
wait
passed=$(cat "$work"/*.result 2>/dev/null | grep -c '^ok ')
echo "migration: $passed passed, $((total - passed)) failed"
[[ $passed == "$total" ]]
