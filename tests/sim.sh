#!/bin/bash
# Runs the simulators; called by tests/tests.mk.
#   tests/sim.sh runs sim|life BUILD RUNS SEED JOBS
#   tests/sim.sh bugs BUILD JOBS
#   tests/sim.sh regressions BUILD JOBS
set -euo pipefail

# Page faults are a third of a run's time, and huge pages avoid most of them.
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1
log=$(mktemp)
BY_CHECK='check[a-z_]*: Assertion'
trap 'rm -f "$log" "$log".*' EXIT
REGRESSIONS=$(dirname "$0")/regressions.txt
# Number of seeds within which each injected bug must be found. The search ends at the first
# failure; the rarest bugs need more than 1,000 seeds.
BUGS_RUNS=5000
LIFE_BUGS_RUNS=3000
# The search for a rare bug begins at the seed that has found it last. After a change of the node
# that seed may draw another run; the search then takes longer until this table is updated.
declare -A FIRST_SEEDS=([VOTE_FORGOTTEN]=246 [CONF_COMMIT_LOST]=2112 [COMMITTED_UNMATCHED]=1798700000320
    [WITNESS_TERM_IGNORED]=237 [WITNESS_NOT_INFORMED]=205 [READ_ALONE]=220 [SNAPSHOT_OVER_NEWER]=401
    [APPEND_UNMATCHED]=237 [LEARNER_COUNTS]=460 [STOP_PROMISES]=1027 [CACHE_BELIEVED]=287
    [FLUSH_BEFORE_LOG]=291 [TORN_TAKEN]=443 [WITNESS_KEPT]=125 [PROPOSAL_AFTER_SNAPSHOT]=194
    [READ_ANY_PAIR]=4999 [WATCH_GAP]=98 [LIFE_HISTORY_IGNORED]=832 [LIFE_SHORT_LOG_SERVED]=176
    [LIFE_RETIRED_BELIEVED]=30000001 [LIFE_REPAIR_REJOINS]=30000085 [LIFE_REPAIR_BUMPS_FIRST]=30000067
    [LIFE_SLOW_VOTER_FAILS]=40000002 [LIFE_SLOW_MEMBER_RETURNS]=40001859 [LIFE_NO_BACKOFF]=40001010
    [LIFE_LATE_READ_DISCARDED]=40000067 [LIFE_RETRY_UNMARKED]=40000014
    [LIFE_STANDBY_PROMOTED]=50000001 [LIFE_STANDBY_BLOCKS]=50000062 [LIFE_LAG_UNDERSTATED]=50000003
    [LIFE_OLD_SITE_BOOTSTRAPS]=50000045)
# The number of hosts and the faults that make a rare bug more frequent.
declare -A SITUATIONS=([LIFE_RENAME_TRUSTED]='2 SHARE_SMB,SHARE_SLOW,CUT'
    [LIFE_SINGLE_WAITS]='2 SHARE_EMPTIED,REMOVE,CRASH' [LIFE_COPY_TRUSTED]='2 SHARE_COPIED,CUT'
    [LIFE_VOTE_DISCARDED]='2 SHARE_SLOW,CRASH' [LIFE_NO_DEADLINE]='2 REMOVE,DISK_HANGS'
    [LIFE_STALL_IGNORED]='2 DISK_HANGS' [LIFE_STALLED_COUNTS]='3 DISK_HANGS'
    [LIFE_CONTRADICTION_IGNORED]='3 VOLUMES_REVERTED,CUT' [LIFE_EPOCH_IGNORED]='3 VOLUMES_REVERTED,CRASH'
    [LIFE_WITNESS_UNREVOKED]='2 RECOVER' [LIFE_SLOW_MEMBER_RETURNS]='2 SHARE_SMB' [LIFE_NO_BACKOFF]='3 CRASH')
BUGS_STORM_MS=5000 # longer than the storms that seeds draw
# Bugs that an assertion of the member must find before the model does.
CHECKED=' FLUSH_AHEAD LOG_RELEASED_EARLY WATCH_FORGOTTEN LEASE_MISPLACED LEASE_SHARES_KEY '
SAME_RUNS=10 # number of seeds that are run in both builds
SAN_SHARE=5  # 1/SAN_SHARE of the runs is repeated under the sanitizers

# Checks that a seed leads to the same run in both builds, by the hash of its trace.
same() { # PROGRAM FIRST_SEED
    local seed a b
    for ((seed = $2; seed < $2 + SAME_RUNS; seed++)); do
        a=$("$1.rel" --seed "$seed" | sed -n 1p)
        b=$("$1.san" --seed "$seed" 2>/dev/null | sed -n 1p)
        if [[ $a != "$b" || $a != *" hash "* ]]; then
            printf '%s: seed %s is two runs:\n%s\n%s\n' "${1##*/}" "$seed" "$a" "$b" >&2
            exit 1
        fi
    done
    echo "${1##*/}: $SAME_RUNS seeds have the same trace in both builds"
}

runs() {
    local name=$1 build=$2 runs=$3 seed=$4 jobs=$5
    local passed=0 failed=0 line status=0
    one() {
        echo "== $*"
        "$@" 2>&1 | tee "$log" || status=1
        line=$(grep "^$name: " "$log" | tail -n1)
        [[ $line =~ ^$name:\ ([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]] || {
            echo "$name: $1 ended without a count" >&2
            exit 1
        }
        passed=$((passed + BASH_REMATCH[1]))
        failed=$((failed + BASH_REMATCH[2]))
    }
    same "$build/$name" "$seed"
    one "$build/$name.rel" --runs "$runs" --from "$seed" --jobs "$jobs"
    one "$build/$name.san" --runs $(((runs + SAN_SHARE - 1) / SAN_SHARE)) \
        --from "$seed" --jobs "$jobs"
    echo "$name: $passed passed, $failed failed"
    [[ $failed == 0 && $status == 0 ]]
}

# Prints the rows of the table of pinned runs, without the spaces around the separators.
regression_rows() {
    sed -E '/^ *(#|$)/d; s/ *\| */|/g' "$REGRESSIONS"
}

# Prints the bugs that have no pinned run, and therefore need a search.
unpinned_bugs() { # BUILD
    "$1/sim.bug" --list-bugs | grep -vxFf <(regression_rows | cut -d'|' -f2)
}

bugs() {
    local build=$1 jobs=$2 bug hosts faults found=0 missed=0
    for bug in $(unpinned_bugs "$build" | grep -vE '^(LIFE|MEMBER)_'); do
        if "$build/sim.bug" --bug "$bug" --from "${FIRST_SEEDS[$bug]:-1}" --runs $BUGS_RUNS --jobs "$jobs" \
            --storm $BUGS_STORM_MS --until-failure --no-shrinking >"$log" 2>&1; then
            echo "$bug: not found in $BUGS_RUNS seeds"
            missed=$((missed + 1))
        elif [[ $CHECKED == *" $bug "* ]] && ! grep -q "$BY_CHECK" "$log"; then
            echo "$bug: no check found it: $(grep -m1 '^seed' "$log")"
            missed=$((missed + 1))
        else
            echo "$bug: $(grep -m1 -E 'seed [0-9]+( FAILED|: ended)' "$log" |
                sed 's/ hash .* expired [0-9]*//')" \
                "$(grep -m1 -o '[a-z_]*: Assertion .*' "$log" || true)"
            found=$((found + 1))
        fi
    done
    for bug in $("$build/sim.bug" --list-bugs | grep '^WITNESS_'); do
        if ! WITNESS_BUG=$bug "$build/witness_runs" >"$log" 2>&1 &&
            grep -q 'seed [0-9]' "$log"; then
            echo "$bug, Raft alone: $(grep -m1 -o 'seed [0-9].*' "$log")"
            found=$((found + 1))
        else
            echo "$bug: not found by Raft alone"
            missed=$((missed + 1))
        fi
    done
    for bug in $(unpinned_bugs "$build" | grep '^LIFE_'); do
        read -r hosts faults <<<"${SITUATIONS[$bug]:-}"
        if "$build/life.bug" --bug "$bug" --from "${FIRST_SEEDS[$bug]:-1}" \
            ${hosts:+--hosts "$hosts" --faults "$faults"} \
            --runs $LIFE_BUGS_RUNS --jobs "$jobs" --until-failure >"$log" 2>&1; then
            echo "$bug: not found in $LIFE_BUGS_RUNS seeds"
            missed=$((missed + 1))
        else
            echo "$bug: $(grep -m1 '^seed' "$log")"
            found=$((found + 1))
        fi
    done
    echo "sim-bugs: $found passed, $missed failed"
    [[ $missed == 0 && $found -gt 0 ]]
}

# Checks one row in both ways. The first line of the output begins with "ok" or "FAILED".
regression() { # BUILD ROW
    local name bug arguments expected situation program words output status=0
    IFS='|' read -r name bug arguments expected situation <<<"$2"
    if [[ $arguments != *--seed\ * || -z $expected || -z $situation ]]; then
        echo "FAILED: not a valid row of $REGRESSIONS: $2"
        return
    fi
    program=$1/$name
    [[ $name != sim ]] || arguments+=' --no-shrinking'
    read -ra words <<<"$arguments"
    if ! output=$("$program.rel" "${words[@]}" 2>&1); then
        echo "FAILED: $bug: the run fails without the bug"
        echo "$output"
        echo "repeat it with: $program.rel $arguments --verbose"
        return
    fi
    output=$("$program.bug" --bug "$bug" "${words[@]}" 2>&1) || status=$?
    if [[ $status == 1 && $output == *"$expected"* ]]; then
        echo "ok $bug"
    elif [[ $status -gt 1 ]]; then
        echo "FAILED: $bug: $program.bug cannot run this row"
        echo "$output"
    else
        echo "FAILED: $bug: the run with the bug no longer fails with \"$expected\""
        echo "$output"
        echo "situation: $situation"
        echo "find a new seed for $REGRESSIONS with: $program.bug --bug $bug" \
            "${arguments/--seed/--from} --runs $LIFE_BUGS_RUNS --until-failure"
    fi
}

regressions() {
    local build=$1 jobs=$2 rows i passed=0 failed=0
    mapfile -t rows < <(regression_rows)
    for i in "${!rows[@]}"; do
        ((i < jobs)) || wait -n || true
        regression "$build" "${rows[i]}" >"$log.$i" &
    done
    wait
    for i in "${!rows[@]}"; do
        cat "$log.$i"
        if [[ $(head -n1 "$log.$i") == 'ok '* ]]; then
            passed=$((passed + 1))
        else
            failed=$((failed + 1))
        fi
    done
    echo "regressions: $passed passed, $failed failed"
    [[ $failed == 0 && $passed -gt 0 ]]
}

case ${1:-} in
runs | bugs | regressions) "$@" ;;
*)
    echo "usage: tests/sim.sh runs|bugs|regressions ..." >&2
    exit 2
    ;;
esac
