#!/usr/bin/env bash
# Runs nodes under ThreadSanitizer with all kinds of calls, snapshots and their transfer,
# defragmentation, compactions and a shutdown.
#   make tsan
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=${BUILD:-$top/build}
ETCD= # none is needed
# shellcheck source=tests/lib/servers.bash
. "$top/tests/lib/servers.bash"
passed=0 failed=0
# LMDB synchronizes by a table of readers in shared memory. The sanitizer cannot see this, because the
# library is not instrumented.
echo 'called_from_lib:liblmdb.so' >"$work/known"
export TSAN_OPTIONS="log_path=$work/race exitcode=66 suppressions=$work/known"

# right TEXT COMMAND...
right() {
    local text=$1
    shift
    if "$@"; then
        echo "ok     $text"
        passed=$((passed + 1))
    else
        echo "not ok $text"
        failed=$((failed + 1))
    fi
}

found() {
    compgen -G "$work/race.*" >/dev/null
}

# Runs maintenance operations in parallel with the calls, until these end.
disturb() {
    local url
    while :; do
        for url in ${urls//,/ }; do
            "$BUILD/cofrectl" --endpoints "$url" snapshot save "$work/image" ||
                true
            "$BUILD/cofrectl" --endpoints "$url" defrag || true
        done
        curl -s "$url/metrics"
    done >/dev/null 2>&1
}

# Makes all kinds of calls. Their answers are not checked, because some calls time out under the
# sanitizer; `make conformance` checks them.
all_calls() {
    "$BUILD/conformance/table" cofre "$urls" "$top"/tests/conformance/rows/*.rows \
        >"$work/calls" 2>&1 || true
    grep -A 6 '^not ok' "$work/calls" || true
    tail -n 1 "$work/calls" | grep ' passed, '
}

# Suspends a member until it has to receive a snapshot.
image() {
    local i pid=${started[2]}
    kill -STOP "$pid"
    for i in $(seq 150); do
        "$BUILD/cofrectl" --endpoints "${urls%%,*}" put image/$i $i
    done >/dev/null
    kill -CONT "$pid"
    for ((i = 0; i < 200; i++)); do
        [ -z "$("$BUILD/cofrectl" --endpoints "${urls##*,}" get image/150 \
            --consistency=s 2>/dev/null)" ] || return 0
        sleep 0.1
    done
    return 1
}

users() {
    "$BUILD/conformance/rights" cofre "$urls" >"$work/calls" || true
    grep -A 6 '^not ok' "$work/calls" || true
    tail -n 1 "$work/calls" | tee "$work/count"
    grep -q ', 0 failed$' "$work/count"
}

end_all() {
    local pid status=0 code
    for pid in "${started[@]}"; do kill -TERM "$pid"; done
    for pid in "${started[@]}"; do
        code=0
        wait "$pid" || code=$?
        [ "$code" = 143 ] || status=1
    done
    return $status
}

"$BUILD/races" || true
right "a race is found where there is one" found
rm -f "$work"/race.*
start cofre "$BUILD/cofre.tsan" 3 --bcrypt-cost 4 --snapshot-count 50 \
    --snapshot-catchup-entries 50 --watch-progress-notify-interval 200ms --audit-log stdout
disturb &
disturber=$!
# This test runs first, because it must observe every revision.
right "long reads while keys change" "$BUILD/conformance/reads" "${urls%%,*}" 1 10
right "every call" all_calls
right "an image for a member that was away" image
kill "$disturber"
right "every call, in the names of users" users
"$BUILD/conformance/reads" "${urls%%,*}" 2 60 >/dev/null 2>&1 &
sleep 10
right "all end as asked, in the middle of long reads" end_all
if found; then
    head -n 60 "$work"/race.*
fi
none() { ! found; }
right "no race" none
echo "tsan: $passed passed, $failed failed"
[ $failed = 0 ]
