#!/bin/bash
# Runs unit test programs in parallel, one per core, each in its own temporary folder, and prints
# the number of passed and failed tests at the end.
#   tests/unit.sh PROGRAM...
# CHANGED=1 skips programs that have passed and are unchanged. SLOW may name a file to which the
# duration in seconds and the name of each program are written.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
BUILD=${BUILD:-$here/../build}
# shellcheck source=tests/lib/passed.bash
. "$here/lib/passed.bash"

# Prints the error messages and then the end of the output.
cause() { # LOG
    {
        grep -E '^\[ +(ERROR|LINE) +\]|runtime error:|Sanitizer: |Assert' "$1" |
            head -n 10
        grep -vE '^\[ +(OK|RUN|ERROR|LINE) +\]' "$1" | tail -n 8
    } | cut -c1-300
}

# one COUNTS PROGRAM: adds a line, passed and failed, to the file COUNTS.
one() {
    local dir failed=0 start=${EPOCHREALTIME/./} name=unit/${2##*/unit/}
    # The program may read scenarios from the module's folder.
    local files=("$2" "$here/${name%/*}")
    if is_proven "$name" "${files[@]}"; then
        echo "0 0 1" >>"$1"
        return
    fi
    dir=$(mktemp -d)
    (cd "$dir" && "$2" >"$dir/log" 2>&1) || failed=1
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
        [[ -z ${SLOW:-} ]] ||
            echo "$(((${EPOCHREALTIME/./} - start) / 1000000)) $name" >>"$SLOW"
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
