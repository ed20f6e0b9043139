#!/usr/bin/env bash
# Runs a greedy tenant next to a quiet one on a node with 512 MiB; see greedy.h.
#   tests/greedy/greedy.sh SEED SECONDS
# There is a run for each number in THREADS (--io-threads), by default "1 2".
# KIND runs one kind of episode; EPISODES is a number of episodes, instead of a time.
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

set_up() { # THREADS
    local name
    second_url=https://127.0.0.1:$(free_port)
    # The node uses half of this limit; memory.c checks what is resident.
    ulimit -S -d 1048576
    # The election timeout prolongs the node's timeout for requests, which a busy
    # machine must not reach.
    start cofre "$BUILD/cofre" 1 --io-threads "$1" --quota-backend-bytes $((1 << 30)) \
        --bcrypt-cost 4 --auth-token-ttl 86400 --election-timeout 50000 \
        --cert-file "$work/node.crt" --key-file "$work/node.key"
    ulimit -S -d "$(ulimit -H -d)"
    for name in root quiet greedy; do
        ctl user add "$name:$name"
        ctl role add "$name"
        ctl user grant-role "$name" "$name"
    done
    ctl role grant-permission quiet readwrite /a/ --prefix
    ctl role grant-permission greedy readwrite /b/ --from-key
    ctl quota set /a/ --bytes 50MB
    ctl quota set /b/ --bytes 150MB
    ctl limit set --user greedy --share 10%
    ctl auth enable
}

passed=0 failed=0
for threads in ${THREADS:-1 2}; do
    echo "-- seed $1, --io-threads $threads"
    set_up "$threads"
    if foreground "$BUILD/greedy" "$urls" "$second_url" "$threads" "$1" "$2" "${EPISODES:-0}" \
        "${started[0]}" "${KIND:-}"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        answers "${urls##*:}" || echo "the node has exited or is not healthy"
        tail -n 10 "$work"/*.log | cut -c1-300
    fi
    stop_servers
done
echo "greedy: $passed passed, $failed failed"
[ $failed = 0 ]
