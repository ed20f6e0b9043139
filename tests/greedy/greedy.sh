#!/usr/bin/env bash
# Runs a greedy tenant next to a quiet one on a node with 512 MiB; see greedy.h.
#   tests/greedy/greedy.sh SEED SECONDS
# There is a run for each number in THREADS (--io-threads), by default "1 2".
# KIND runs one kind of episode; EPISODES is a number of episodes, instead of a time.
# MEMBERS=3 runs a cluster, in which each episode slows down some of the disks.
# LIMITS=0 sets no quota or share, so the work of a pass is not checked.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=${BUILD:-$top/build}
ETCD=
# shellcheck source=tests/lib/servers.bash
. "$top/tests/lib/servers.bash"
# The store may grow to 1 GiB, which is too much for /dev/shm.
rmdir "$work"
work=$(mktemp -d)
ulimit -Sn "$(ulimit -Hn)"
# The key of --auto-tls is too slow for thousands of handshakes.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node \
    -keyout "$work/node.key" -out "$work/node.crt" 2>"$work/openssl.txt"

ctl() { "$BUILD/cofrectl" --endpoints "$urls" --command-timeout 300s "$@" >/dev/null; }

# Without quotas for prefixes, a full store would raise an alarm.
quota=$((${LIMITS:-1} ? 1 << 30 : 16 << 30))
members=${MEMBERS:-1} program=$BUILD/cofre flags=()
if [ "$members" -gt 1 ]; then
    # The first election takes up to twice the timeout, and `start` waits for 60 s.
    program=$work/slow flags=(--unsafe-no-fsync=false --election-timeout 25000)
    # shellcheck disable=SC2016 # The wrapper expands them; $2 is the member's name.
    printf '#!/bin/sh\nexec "%s" "%s/$2.delay" "%s" "$@"\n' \
        "$BUILD/faults/slow_disk" "$work" "$BUILD/cofre" >"$program"
    chmod +x "$program"
fi

set_up() { # THREADS
    local name
    rm -f "$work"/*.delay
    second_url=https://127.0.0.1:$(free_port)
    # The node uses half of this limit; memory.c checks what is resident.
    ulimit -S -d 1048576
    # The election timeout prolongs the node's timeout for requests, which a busy
    # machine must not reach.
    start cofre "$program" "$members" --io-threads "$1" --quota-backend-bytes "$quota" \
        --bcrypt-cost 4 --auth-token-ttl 86400 --election-timeout 50000 \
        --cert-file "$work/node.crt" --key-file "$work/node.key" "${flags[@]}"
    ulimit -S -d "$(ulimit -H -d)"
    for name in root quiet greedy; do
        ctl user add "$name:$name"
        ctl role add "$name"
        ctl user grant-role "$name" "$name"
    done
    ctl role grant-permission quiet readwrite /a/ --prefix
    ctl role grant-permission greedy readwrite /b/ --from-key
    if [ "${LIMITS:-1}" != 0 ]; then
        ctl quota set /a/ --bytes 50MB
        ctl quota set /b/ --bytes 150MB
        ctl limit set --user greedy --share 10%
    fi
    ctl auth enable
}

passed=0 failed=0
for threads in ${THREADS:-1 2}; do
    echo "-- seed $1, --io-threads $threads"
    set_up "$threads"
    if foreground "$BUILD/greedy" "$urls" "$second_url" "$threads" "$1" "$2" "${EPISODES:-0}" \
        "$(IFS=, && echo "${started[*]}")" "$work" "${KIND:-}"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        for url in ${urls//,/ }; do
            answers "${url##*:}" || echo "$url has exited or is not healthy"
        done
        tail -n 10 "$work"/*.log | cut -c1-300
    fi
    stop_servers
done
echo "greedy: $passed passed, $failed failed"
[ $failed = 0 ]
