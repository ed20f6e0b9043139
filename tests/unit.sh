#!/bin/bash
# Runs unit test programs in parallel, one per core, each in its own temporary folder, and prints
# the number of passed and failed tests at the end.
#   tests/unit.sh PROGRAM...
# CHANGED=1 skips programs that have passed and are unchanged. A program fails if it takes
# longer than UNIT_LIMIT_S seconds.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
BUILD=${BUILD:-$here/../build}
# shellcheck source=tests/lib/passed.bash
. "$here/lib/passed.bash"

# The slowest program takes less than a minute on an idle machine.
LIMIT_S=${UNIT_LIMIT_S:-900}

# Runs a program. If it hangs, each of its processes prints a stack trace and exits.
run_bounded() { # PROGRAM
    local status=0
    ASAN_OPTIONS=handle_abort=1:${ASAN_OPTIONS:-} \
        timeout --signal=ABRT --kill-after=10 "$LIMIT_S" "$1" || status=$?
    if [[ $status == 124 || $status == 137 ]]; then
        echo "still running after $LIMIT_S s: $(grep -F '[ RUN ' log | tail -n 1)"
    fi
    return "$status"
}

# Prints the error messages and then the end of the output.
cause() { # LOG
    {
        sed -n '/^still running after /p' "$1"
        grep -E '^\[ +(ERROR|LINE) +\]|runtime error:|Sanitizer: |Assert|^ +#[0-5] ' "$1" |
            sed -n 1,16p
        grep -vE '^\[ +(OK|RUN|ERROR|LINE) +\]|^still running' "$1" | tail -n 8
    } | cut -c1-300
}

# one COUNTS PROGRAM: adds a line, passed and failed, to the file COUNTS.
one() {
    local dir failed=0 name=unit/${2##*/unit/}
    # The program may read scenarios from the module's folder.
    local files=("$2" "$here/${name%/*}")
    if is_proven "$name" "${files[@]}"; then
        echo "0 0 1" >>"$1"
        return
    fi
    dir=$(mktemp -d)
    (cd "$dir" && run_bounded "$2" >"$dir/log" 2>&1) || failed=1
    (
        flock 9
        if [[ $failed == 1 ]]; then
            echo "FAILED: $name"
            cause "$dir/log"
        elif grep -q '^\[  SKIPPED \]' "$dir/log"; then
            sed -n "s|^\[  SKIPPED \] \([a-z]\)|left out: $name: \1|p" "$dir/log" | uniq
        else
            note_passed "$name" "${files[@]}"
        fi
        echo "$(grep -c '^\[       OK \]' "$dir/log" || true) $failed 0" >>"$1"
    ) 9>"$1.lock"
    rm -rf "$dir"
}

if [[ $1 == one ]]; then
    one "$2" "$3"
    exit
fi
# The files are in memory if possible, because some tests call fsync thousands of times.
work=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
export TMPDIR=$work BUILD
trap 'rm -rf "$work"' EXIT
: >"$work/counts"
realpath -- "$@" |
    xargs -P "$(nproc)" -n 1 "$0" one "$work/counts"
awk '{ passed += $1; failed += $2; same += $3 }
    END {
        if (same) print "left out: " same " programs that passed before"
        print "unit: " passed + 0 " passed, " failed + 0 " failed"
        exit failed > 0 || NR == 0 }' "$work/counts"
