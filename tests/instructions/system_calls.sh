#!/bin/bash
# Counts the system calls of three members with TLS for puts that are sent one at a time,
# a third of them to each member. ARCHITECTURE.md accounts for each call. The limits are
# those sums; a run needs fewer whenever two messages share a pass.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=${BUILD:-$top/build}
# shellcheck source=tests/bench/lib.sh
. "$top/tests/bench/lib.sh"
# shellcheck source=tests/bench/cluster.sh
. "$top/tests/bench/cluster.sh"
# shellcheck source=tests/bench/tls.sh
. "$top/tests/bench/tls.sh"
# shellcheck source=tests/lib/ports.bash
. "$top/tests/lib/ports.bash"

PUTS_EACH=1000
# Calls for three puts: one through the leader, and one through each follower.
LIMITS='sendto=23 read=32 epoll_wait=32 futex=18 pwritev=9 fdatasync=9 write=9 other=3'
# Heartbeats, timers and new connections stay below this for each named kind of call.
BACKGROUND_PER_SECOND=80

if ! strace -o /dev/null true 2>/dev/null; then
    echo "left out: the system calls, because strace does not work here"
    exit
fi

tls_certificates 2>/dev/null
scheme=https
members cofre "$BUILD/cofre" --peer-auto-tls --io-threads 1 --heartbeat-interval 300 \
    --election-timeout 3000 --cert-file "$work/server.pem" --key-file "$work/server.key"
strace -f -c -U calls,name -o "$work/counts" -p "${pids_of[*]}" 2>"$work/strace.log" &
tracer=$!
pids+=("$tracer")
began=$SECONDS
until [[ $(grep -c 'attached with' "$work/strace.log") == 3 ]]; do
    kill -0 "$tracer"
    sleep 0.1
done
for port in "${ports[@]}"; do
    "$BUILD/bench/calls" "https://127.0.0.1:$port" "${pids_of[0]}" put "$PUTS_EACH" put 1 1 >/dev/null
done
kill -TERM "$tracer"
wait "$tracer" || true

awk -v limits="$LIMITS" -v each="$PUTS_EACH" \
    -v background=$(((SECONDS - began + 10) * BACKGROUND_PER_SECOND)) '
    BEGIN {
        kinds = split(limits, pairs)
        for (i = 1; i <= kinds; i++) {
            split(pairs[i], pair, "=")
            names[i] = pair[1]
            limit[pair[1]] = pair[2]
        }
    }
    $1 ~ /^[0-9]+$/ && $2 != "total" {
        sub(/epoll_pwait/, "epoll_wait", $2)
        calls[$2 in limit ? $2 : "other"] += $1
    }
    END {
        for (i = 1; i <= kinds; i++) {
            name = names[i]
            most = limit[name] * each + background * (name == "other" ? 3 : 1)
            is_wrong = calls[name] > most || calls[name] == 0
            printf "%s: %.1f calls for a put, limit %.1f%s\n", name, calls[name] / each / 3,
                limit[name] / 3, is_wrong ? ": FAILED" : ""
            failed += is_wrong
        }
        printf "system calls: %d passed, %d failed\n", kinds - failed, failed
        exit failed > 0
    }' "$work/counts"
