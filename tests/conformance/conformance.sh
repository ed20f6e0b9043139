#!/usr/bin/env bash
# Checks the rules of the API: runs build/conformance/* against cofre, and
# against an etcd if available, which verifies the rules themselves.
#   tests/conformance/conformance.sh [FILE...]    FILE: only these of rows/own
# AGAINST selects the servers, by default all three kinds:
#   cofre      the default node, without TLS and proxies
#   variants   the minimal node, TLS and proxies
#   etcd       the current etcd, and etcd 3.4
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
top=$(cd "$here/../.." && pwd)
BUILD=${BUILD:-$top/build}
is_against() { # KIND
    [[ " ${AGAINST:-cofre variants etcd} " == *" $1 "* ]]
}
is_against etcd || ETCD=
# shellcheck source=tests/lib/servers.bash
. "$top/tests/lib/servers.bash"

passed=0 failed=0
# Prints the last lines of the servers' logs before the final count.
logs() {
    tail -n 5 "$work"/*.log | cut -c1-300
}
# run PROGRAM ARG...: runs a program whose last line is "N passed, M failed".
run() {
    foreground "$BUILD/conformance/$1" "${@:2}" >"$work/out" \
        2>"$work/err" || true
    cat "$work/out"
    # Suppresses bash's message about a server that a row has killed.
    grep -v ': line [0-9]*: .* Killed ' "$work/err" || true
    if [[ $(tail -n 1 "$work/out") =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]
    then
        passed=$((passed + BASH_REMATCH[1]))
        failed=$((failed + BASH_REMATCH[2]))
        [ "${BASH_REMATCH[2]}" = 0 ] || logs
    else
        failed=$((failed + 1))
        logs
    fi
}

# again KIND: stops the servers, and returns whether the tests that have ended must run once more:
# an etcd on a busy machine may respond too late.
again() {
    stop_servers
    [ "$1" = etcd ] && [ "$failed" != 0 ] && [ -z "$is_second" ] && is_second=1 && echo "once more:"
}

# one KIND BINARY: runs all rows against one node.
one() {
    local is_second=
    trap 'stop_servers; exit 1' TERM
    while
        passed=0 failed=0
        start "$1" "$2" 1 "${flags[@]}"
        echo "-- $1, one node"
        run table "$1" "$urls" "$here"/rows/*.rows
        run watch "$urls" "${started[0]}"
        run bursts "$urls"
        again "$1"
    do :; done
    echo "$passed passed, $failed failed"
}
# Runs the rows against an etcd 3.4, except those with rules that came later: clients that were
# written for it must find the same in a cofre.
old() { # BINARY
    local is_second=
    trap 'stop_servers; exit 1' TERM
    while
        passed=0 failed=0
        start etcd "$1" 1 --experimental-watch-progress-notify-interval 200ms
        echo "-- etcd 3.4, one node"
        run table etcd34 "$urls" "$here"/rows/*.rows
        again etcd
    do :; done
    echo "$passed passed, $failed failed"
}
# long_reads KIND BINARY [THREADS]: long reads during writes.
long_reads() {
    trap 'stop_servers; exit 1' TERM
    passed=0 failed=0
    start "$1" "$2" 1 ${3:+--io-threads "$3"}
    echo "-- $1, long reads${3:+ with --io-threads $3}"
    run reads "$urls" "${SEED:-1}" 5
    stop_servers
    echo "$passed passed, $failed failed"
}
# three KIND BINARY: runs all rows against three nodes, and at the end those
# after which only two nodes remain.
three() {
    local is_second=
    trap 'stop_servers; exit 1' TERM
    while
        passed=0 failed=0
        start "$1" "$2" 3 "${flags[@]}"
        echo "-- $1, three nodes"
        run table "$1" "$urls" "$here"/rows/*.rows
        run bursts "$urls"
        PIDS="${started[*]}" run table "$1" "$urls" "$here/rows/last/killed.rows"
        again "$1"
    do :; done
    echo "$passed passed, $failed failed"
}

# own KIND BINARY FILE...: runs files whose rows need their own servers. Each
# file gets new ones with the flags in its line "servers N FLAG...". A row fails
# only after two attempts, because an etcd on a busy machine may respond too
# late.
own() {
    local file before_passed before_failed
    passed=0 failed=0
    trap 'stop_servers; exit 1' TERM
    for file in "${@:3}"; do
        before_passed=$passed before_failed=$failed
        own_file "$1" "$2" "$file"
        if [ "$1" = etcd ] && [ $failed != $before_failed ]; then
            passed=$before_passed failed=$before_failed
            echo "once more:"
            own_file "$1" "$2" "$file"
        fi
    done
    echo "$passed passed, $failed failed"
}
own_file() { # KIND BINARY FILE
    local n more
    read -r n more < <(sed -n 's/^servers //p' "$3")
    # shellcheck disable=SC2086 # a list of words
    start "$1" "$2" "$n" $more
    echo "-- $1, ${3##*/}"
    PIDS="${started[*]}" SPARE_CLIENT=http://127.0.0.1:$(free_port) \
        SPARE_PEER=http://127.0.0.1:$(free_port) \
        run table "$1" "$urls" "$3"
    stop_servers
}

# The tests wait most of the time, so several run in parallel.
lanes=()
lane() { # FUNCTION ARG...: its last line is "N passed, M failed"
    local folder
    folder=$(mktemp -d "$work/lane.XXXX")
    # Stops the servers also if the function ends early.
    (trap stop_servers EXIT && work=$folder && "$@") >"$folder.out" 2>&1 &
    lanes+=($!)
}
begin_own() { # KIND BINARY FILE...
    local i first=() second=()
    for ((i = 3; i <= $#; i += 2)); do first+=("${!i}"); done
    for ((i = 4; i <= $#; i += 2)); do second+=("${!i}"); done
    lane own "$1" "$2" "${first[@]}"
    [ ${#second[@]} = 0 ] || lane own "$1" "$2" "${second[@]}"
}
# Runs the table through cofre's gRPC proxies, one in front of each member.
proxied() { # N
    trap 'stop_servers; exit 1' TERM
    passed=0 failed=0
    start cofre "$BUILD/cofre" "$1" "${flags[@]}"
    front "$urls"
    echo "-- cofre behind its proxy, $1 of each"
    run table proxy "$fronts" "$here"/rows/*.rows
    run bursts "$fronts"
    stop_servers
    echo "$passed passed, $failed failed"
}
# Runs the table with TLS for clients and members, except the files with raw
# HTTP/2, which has no TLS.
secure() { # N
    local files
    mapfile -t files < <(grep -L '^[^#]*\bwire\b' "$here"/rows/*.rows)
    trap 'stop_servers; exit 1' TERM
    passed=0 failed=0 tls=1
    start cofre "$BUILD/cofre" "$1" "${flags[@]}"
    echo "-- cofre over TLS, $1 nodes"
    run table cofre "$urls" "${files[@]}"
    stop_servers
    echo "$passed passed, $failed failed"
}
# unread THREADS: clients that do not read, on a node with 1 GB of memory.
unread() {
    trap 'stop_servers; exit 1' TERM
    passed=0 failed=0
    ulimit -S -d 2000000
    # The election timeout extends the request timeout, which a busy machine would otherwise exceed
    # while it encodes the unread responses.
    start cofre "$BUILD/cofre" 1 --io-threads "$1" --election-timeout 50000
    ulimit -S -d unlimited
    echo "-- cofre, unread responses with --io-threads $1"
    run unread "$urls"
    stop_servers
    echo "$passed passed, $failed failed"
}
# rights KIND BINARY: checks permissions with simple tokens on one node, with
# signed tokens on three nodes, and through cofre's proxies.
rights() {
    trap 'stop_servers; exit 1' TERM
    passed=0 failed=0
    head -c 40 /dev/urandom >"$work/secret"
    start "$1" "$2" 1 --bcrypt-cost 4
    echo "-- $1, the rights of a dozen people"
    run rights "$1" "$urls"
    stop_servers
    start "$1" "$2" 3 --bcrypt-cost 4 \
        --auth-token "jwt,sign-method=HS256,priv-key=$work/secret"
    SIGNED=1 run rights "$1" "$urls"
    stop_servers
    if [ "$1" = cofre ]; then
        start "$1" "$2" 3 --bcrypt-cost 4
        front "$urls"
        run rights proxy "$fronts"
        stop_servers
    fi
    echo "$passed passed, $failed failed"
}
end_lanes() {
    local pid file
    for pid in "${lanes[@]}"; do wait "$pid" || true; done
    lanes=()
    for file in "$work"/lane.*.out; do
        sed '$d' "$file"
        if [[ $(tail -n 1 "$file") =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]
        then
            passed=$((passed + BASH_REMATCH[1]))
            failed=$((failed + BASH_REMATCH[2]))
        else
            failed=$((failed + 1))
        fi
        rm "$file"
    done
}
trap 'end_children TERM "${lanes[@]}"; cleanup' EXIT

# The rows need one leader. With adaptive timeouts a busy machine could cause an election.
flags=(--watch-progress-notify-interval 200ms --election-timeout 1000)
if [ $# = 0 ]; then
    if is_against cofre; then
        run table --coverage "$top/docs/reference/api.md" "$here"/rows/*.rows \
            "$here"/rows/own/*.rows
        lane one cofre "$BUILD/cofre"
        lane three cofre "$BUILD/cofre"
        lane long_reads cofre "$BUILD/cofre" 1
        lane long_reads cofre "$BUILD/cofre" 3
        lane unread 1
        lane unread 2
        lane rights cofre "$BUILD/cofre"
    fi
    if [ -n "$ETCD" ]; then
        lane one etcd "$ETCD"
        lane three etcd "$ETCD"
        lane long_reads etcd "$ETCD"
        end_lanes
        lane rights etcd "$ETCD"
    fi
    if is_against etcd; then
        etcd34=$("$top/tests/lib/peers.sh" etcd34)
        if [ -n "$etcd34" ]; then
            lane old "$etcd34"
        else
            echo "left out: the rows for etcd 3.4, which is not available"
        fi
    fi
    if is_against variants; then
        lane one minimal "$BUILD/features/none"
        lane three minimal "$BUILD/features/none"
        lane proxied 1
        lane proxied 3
        lane secure 3
    fi
    set -- "$here"/rows/own/*.rows
fi
[ -z "$ETCD" ] || begin_own etcd "$ETCD" "$@"
! is_against cofre || begin_own cofre "$BUILD/cofre" "$@"
end_lanes
[ -n "$ETCD" ] || ! is_against etcd || echo "left out: no etcd here to ask the rows of"
echo "conformance: $passed passed, $failed failed"
[ $failed = 0 ]
