#!/usr/bin/env bash
# The differential test: makes the same random calls to an etcd and to a cofre,
# with one node and with three, and compares the answers (diff/main.c). Fewer
# runs use TLS, users, and gRPC proxies in front of the cofre, or keep their data
# and kill the cofre (storage.sh).
#   tests/diff/diff.sh [RUNS [SEED]]     a run has about 300 calls; with three
#                                        nodes there are a third as many runs
# ETCD names an etcd; by default it is found or built by tests/lib/peers.sh.
# Without an etcd the test is skipped with a message. The servers' data are in
# memory if there is /dev/shm.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
top=$(cd "$here/../.." && pwd)
BUILD=${BUILD:-$top/build}
runs=${1:-300} seed=${2:-1}
# shellcheck source=tests/lib/servers.bash
. "$top/tests/lib/servers.bash"

# compare N RUNS SEED [OPTION...]: starts new servers and compares them.
# proxied=1: with a proxy in front of each cofre.
proxied=
compare() {
    local n=$1 count=$2 first=$3 status=0 etcd
    shift 3
    [ -z "$proxied" ] || set -- "$@" --proxied
    start etcd "$ETCD" "$n" --bcrypt-cost 4
    etcd=$urls
    start cofre "$BUILD/cofre" "$n" --bcrypt-cost 4
    if [ -n "$proxied" ]; then
        front "$urls"
        urls=$fronts
        echo "behind proxies:"
    fi
    foreground "${DIFF:-$BUILD/diff}" --etcd "$etcd" --cofre "$urls" \
        --runs "$count" --seed "$first" "$@" >"$work/out" 2>&1 || status=$?
    cat "$work/out"
    if [ $status -gt 1 ]; then
        grep -hm1 -A9 'panic' "$work"/*.log || tail -n 5 "$work"/*.log
    fi
    stop_servers
    return $status
}

if [ -z "$ETCD" ]; then
    echo "left out: there is no etcd here and none could be built"
    exit 0
fi

passed=0 failed=0 calls=0
tally() {
    local line
    line=$(grep ' calls each side, ' "$work/out" || true)
    if [[ $line =~ :\ ([0-9]+)\ calls.*,\ ([0-9]+)\ passed,\ ([0-9]+)\ failed ]]
    then
        calls=$((calls + BASH_REMATCH[1]))
        passed=$((passed + BASH_REMATCH[2]))
        failed=$((failed + BASH_REMATCH[3]))
    else
        failed=$((failed + 1))
    fi
}

# Checks first that a deliberate difference is found.
if compare 1 20 "$seed" --spoil /Range >/dev/null; then
    echo "diff: a spoiled answer is found and shrunk to one step"
    passed=$((passed + 1))
else
    echo "diff: a spoiled answer was NOT found and shrunk:"
    cat "$work/out"
    failed=$((failed + 1))
fi
for n in ${NODES:-1 3}; do
    count=$((n == 1 ? runs : (runs + 2) / 3))
    compare "$n" "$count" "$seed" ${VERBOSE:+--verbose} || true
    tally
done
tls=1
echo "over TLS, also between members:"
compare 3 $(((runs + 9) / 10)) "$seed" || true
tally
tls=
echo "in the names of users:"
for n in ${NODES:-1 3}; do
    count=$((n == 1 ? (runs + 9) / 10 : (runs + 29) / 30))
    compare "$n" "$count" "$seed" --users ${VERBOSE:+--verbose} || true
    tally
done
proxied=1
for n in ${NODES:-1 3}; do
    count=$((n == 1 ? (runs + 4) / 5 : (runs + 14) / 15))
    compare "$n" "$count" "$seed" ${VERBOSE:+--verbose} || true
    tally
done
echo "with a large store, and kills:"
if foreground "$here/storage.sh" $(((runs + 9) / 10)) "$seed"; then
    passed=$((passed + 1))
else
    failed=$((failed + 1))
fi
echo "diff: $calls calls from seed $seed on, in $SECONDS s"
echo "diff: $passed passed, $failed failed"
[ $failed = 0 ]
