#!/bin/bash
# Writes PREFIX<n> = n for n = 1, 2, ... until SIGTERM, and records each acknowledged write with
# its time: "<ms> PREFIX<n> <n>".
#   writer.sh CLIENT ENDPOINTS PREFIX ACKNOWLEDGED-FILE
# A write without an answer is not repeated, because it may have been applied.
client=$1 endpoints=$2 prefix=$3 acked=$4
n=0
# shellcheck source=tests/lib/conditions.bash
. "${0%/*}/../lib/conditions.bash"
trap 'exit 0' TERM
while pause 0.05; do
    n=$((n + 1))
    if "$client" --endpoints="$endpoints" --command-timeout=1s \
        put "$prefix$n" "$n" >/dev/null 2>&1; then
        echo "$((${EPOCHREALTIME/./} / 1000)) $prefix$n $n" >>"$acked"
    fi
done
