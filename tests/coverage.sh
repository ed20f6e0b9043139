#!/bin/bash
# Prints the share of lines that the lifecycle simulator executes, and fails if it is too low.
#   tests/coverage.sh BUILD JOBS
set -euo pipefail

build=$1 jobs=$2
PERCENT_MIN=70

# Prints the coverage of each source file, and then of all of them.
report() { # NAME FILE...
    local name=$1 file
    shift
    for file; do
        gcov --no-output --object-directory "$build/cover/${file%/*}" "$file" 2>/dev/null |
            sed -n "\\|^File '$file'|{n;s|^Lines executed:\\(.*\\)% of |$file \\1 |p}"
    done | awk -v name="$name" -v files=$# -v least=$PERCENT_MIN '
        { printf "  %-40s %3.0f%% of %d\n", $1, $2, $3; executed += $2 * $3; lines += $3 }
        END {
            if (NR != files) { print name ": gcov has not reported all files"; exit 1 }
            printf "%s: %.1f%% of %d lines\n", name, executed / lines, lines
            exit executed / lines < least
        }'
}

find "$build/cover" -name '*.gcda' -delete
"$build/life.cover" --from 40000000 --runs 500 --jobs "$jobs"
# The seeds with applications have no faults that lose data.
"$build/life.cover" --from 30000001 --runs 120 --jobs "$jobs"
status=0
mapfile -t api < <(find node/api -name '*.c' ! -path '*/admin/*' | sort)
report "node/api without its HTTP server" "${api[@]}" || status=1
report node/state node/state/*/*.c || status=1
exit $status
