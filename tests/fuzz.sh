#!/bin/bash
# Runs the fuzz targets; called by tests/tests.mk.
#   tests/fuzz.sh run BUILD SECONDS JOBS TARGET...   fuzzes each target for SECONDS; '': an equal
#                                                    share of SHARE_SECONDS
#   tests/fuzz.sh seeds BUILD TARGET...              writes seeds that cofre's encoders generate
#   tests/fuzz.sh parse BUILD TARGET...              runs each target once on its seeds
set -uo pipefail

SHARE_SECONDS=63 # total time of all targets if SECONDS is ''
SHARE_MAX=20
PRINT_BYTES=4096 # of a longer failing input only the path is printed
options=(
    -timeout=60 -rss_limit_mb=1500 -malloc_limit_mb=400 -print_final_stats=1
    -close_fd_mask=1
)

# Fuzzes a target. Inputs that reach new code are kept in the build folder. The next run starts
# with them and with the previous failing inputs.
one() { # BUILD SECONDS TARGET; status 0: no failure was found
    local build=$1 seconds=$2 target=$3 log found executions
    local corpus=$build/fuzz/corpus/$target
    log=$build/fuzz/$target.log
    found=$build/fuzz/found/$target-
    mkdir -p "$corpus" "$build/fuzz/found" "tests/fuzz/seeds/$target"
    find "$build/fuzz/found" -name "$target-*" -exec mv -t "$corpus" {} +
    if "$build/fuzz/$target" "${options[@]}" -max_total_time="$seconds" \
        -artifact_prefix="$found" "$corpus" "tests/fuzz/seeds/$target" \
        >"$log" 2>&1; then
        executions=$(sed -n 's/^stat::average_exec_per_sec: *//p' "$log")
        echo "$target: passed, $executions executions a second," \
            "$(find "$corpus" -type f | wc -l) inputs kept"
        return 0
    fi
    tell "$build" "$target" "$log" "$found"
    return 1
}

tell() { # BUILD TARGET LOG FOUND
    local file
    echo "$2: FAILED"
    grep -vE '^(#[0-9]|INFO:|stat::|	?NEW_FUNC|NOTE:|   .* in fuzzer::)' "$3" |
        head -n 60
    for file in "$4"*; do
        [[ -f $file ]] || continue
        if (($(stat -c %s "$file") <= PRINT_BYTES)); then
            echo "$2: the input:"
            od -Ax -tx1 "$file"
        fi
        echo "$2: again: $1/fuzz/$2 $file"
    done
}

run() {
    local build=$1 seconds=$2 jobs=$3 target passed=0 failed=0
    shift 3
    if [[ -z $seconds ]]; then
        seconds=$((SHARE_SECONDS * jobs / $#))
        seconds=$((seconds > SHARE_MAX ? SHARE_MAX : seconds))
    fi
    status=$(mktemp -d) || exit 1
    # The targets write their files to memory if possible.
    TMPDIR=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d) || exit 1
    export TMPDIR
    trap 'rm -rf "$status" "$TMPDIR"' EXIT
    # The output of each target is printed in one piece, also if several run in parallel.
    printf '%s\n' "$@" | xargs -P "$jobs" -I{} \
        "$0" one "$build" "$seconds" {} "$status"
    for target; do
        if [[ -f $status/$target ]]; then
            passed=$((passed + 1))
        else
            failed=$((failed + 1))
        fi
    done
    echo "fuzz: $passed passed, $failed failed"
    [[ $failed == 0 ]]
}

seeds() {
    local build=$1 target
    shift
    for target; do
        mkdir -p "tests/fuzz/seeds/$target"
        FUZZ_SEEDS=tests/fuzz/seeds/$target ASAN_OPTIONS=detect_leaks=0 \
            "$build/fuzz/$target" || return 1
    done
}

parse() {
    local build=$1 target passed=0 failed=0 inputs
    shift
    log=$(mktemp) || exit 1
    trap 'rm -f "$log"' EXIT
    for target; do
        inputs=(tests/fuzz/seeds/"$target"/*)
        if "$build/san/parse/$target" "${inputs[@]}" >"$log" 2>&1; then
            passed=$((passed + ${#inputs[@]}))
        else
            failed=$((failed + 1))
            echo "FAILED: $target reads this input last:"
            head -n 15 < <(sed -n '/^tests.fuzz/h; ${x;p}' "$log" &&
                grep -v '^tests.fuzz' "$log")
        fi
    done
    echo "parsers: $passed passed, $failed failed"
    [[ $failed == 0 ]]
}

case ${1:-} in
run | seeds | parse) "$@" ;;
one)
    text=$(one "$2" "$3" "$4") && touch "$5/$4"
    echo "$text"
    ;;
*)
    echo "usage: tests/fuzz.sh run|seeds|parse ..." >&2
    exit 2
    ;;
esac
