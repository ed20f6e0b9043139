#!/bin/bash
# Runs test suites and prints a summary, whose last line is "N passed, N failed, N skipped".
#   tests/all.sh test     the suites that take a few minutes
#   tests/all.sh gate     those, and all that a release needs; a skipped test counts as failed
#   tests/all.sh ci       the gate, and then the long suites that the changes since the previous
#                         release select in tests/subjects.txt. After START_MINUTES, it starts
#                         only those that test data safety
#   tests/all.sh proof    the gate, and then all long suites
# Missing packages are installed, if the user may do that. Outside the gate, tests whose
# requirements cannot be met are skipped, and the summary lists them with the reason.
# With CHANGED=1 `test` runs only the suites of files that have changed since its last
# successful run.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
BUILD=$(realpath -m "${BUILD:-build}")
export BUILD
# Sets MAKEFLAGS for the calls of make below: one job per processor, unless the calling
# make has a number (make -j4 proof). The options of the caller's jobserver are removed,
# because it cannot be used here, and "-- NAME=value" has to stay last.
set_jobs() {
    local options=" ${MAKEFLAGS:-} " variables='' jobs
    if [[ $options == *' -- '* ]]; then
        variables=" -- ${options#* -- }"
        options=${options%% -- *}
    fi
    jobs=$(grep -oE -- ' -j[0-9]+' <<<"$options" | head -n 1)
    options=$(sed -E 's/ (-j[0-9]*|--jobserver-[a-z]+=[^ ]*)//g' <<<"$options")
    export MAKEFLAGS="${options# }${jobs:- -j$(nproc)}$variables"
}
set_jobs
# shellcheck source=tests/lib/deadline.bash
. tests/lib/deadline.bash
# shellcheck source=tests/lib/passed.bash
. tests/lib/passed.bash
# shellcheck source=tests/lib/suites.bash
. tests/lib/suites.bash
# shellcheck source=tests/lib/summary.bash
. tests/lib/summary.bash

work=$(mktemp -d)
# shellcheck disable=SC2317 # the trap calls it
finish() {
    local group
    for group in $(jobs -p); do
        kill -TERM -- "-$group" 2>/dev/null || true
    done
    wait
    rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM

# ---- running suites

# Prints the files on which the result of a suite depends. A suite without such a list
# always runs; lint, unit and e2e skip unchanged files themselves.
files_of() { # SUITE
    case $1 in
    parsers) echo "$BUILD/san/parse" tests/fuzz ;;
    flips) echo "$BUILD/crash/flips" ;;
    sim) echo "$BUILD/sim.rel" "$BUILD/sim.san" tests/sim.sh ;;
    life) echo "$BUILD/life.rel" tests/sim.sh ;;
    conformance) echo "$BUILD/cofre" tests/conformance tests/lib ;;
    esac
}

run_suite() { # SUITE
    local name=$1 start=$SECONDS status=0 files TIMEFORMAT='%0U %0S'
    read -ra files < <(files_of "$name")
    if [[ $SAFETY_SUITES != *" $name "* ]] && is_too_late; then
        echo "left out: all, because $NO_TIME_LEFT" >"$work/$name.log"
    elif [[ ${#files[@]} -gt 0 ]] && is_proven "test/$name" "${files[@]}"; then
        echo "left out: all of $name, which passed before with the same files" >"$work/$name.log"
    else
        { time { ("suite_$name") >"$work/$name.log" 2>&1 </dev/null; }; } 2>"$work/$name.cpu"
        status=$?
        [[ $status != 0 || ${#files[@]} == 0 ]] || note_passed "test/$name" "${files[@]}"
    fi
    echo "$status $((SECONDS - start))" >"$work/$name.status"
    {
        flock 9
        echo "== $name"
        cat "$work/$name.log"
    } 9>"$work/output"
}

# Starts those of the suites that are in `suites` in the background, one after the other.
lane() { # SUITE...
    local name
    for name; do
        [[ " ${suites[*]} " != *" $name "* ]] || run_suite "$name"
    done &
}

# ---- make test

sums() {
    git ls-files -coz --exclude-standard 2>/dev/null |
        xargs -0r sha256sum 2>/dev/null | LC_ALL=C sort
}

# Files for which choose_suites knows the suites that test them.
OWN_TESTS='^(node/|client/|docs/|tests/(unit|fuzz|sim|life|conformance)/|tests/e2e/.*\.bats$)|\.md$'

# Sets `suites`, and the variables that restrict them, by the files that have changed.
choose_suites() {
    LC_ALL=C comm -3 "$BUILD/passed/files" "$work/sums" | sed 's/^\t//' |
        cut -c67- | sort -u >"$work/changed"
    # After a change of any other file, such as the Makefile, all suites run.
    ! grep -qvE "$OWN_TESTS" "$work/changed" || return 0
    changed() { grep -qE "^($1)" "$work/changed"; }
    tests/lib/affected.sh <"$work/changed" >"$work/affected" || exit 1
    UNIT=$(sed -n 's/^unit //p' "$work/affected" | xargs)
    export UNIT SIM_RUNS=100
    suites=(lint)
    [[ -z $UNIT ]] || suites+=(unit)
    if changed tests/fuzz/; then suites+=(parsers); else export TARGETS=; fi
    ! changed 'node/|tests/(sim|life)/' || suites+=(sim life flips)
    ! changed 'node/|tests/conformance/' || suites+=(conformance)
    if changed 'node/|client/'; then
        suites+=(e2e)
        e2e_files=(tests/e2e/api/basic.bats tests/e2e/cluster/failover.bats)
    fi
    mapfile -t changed_files < <(sed -n 's/^e2e //p' "$work/affected")
    [[ ${#changed_files[@]} == 0 ]] || suites+=(e2e-changed)
}

run_test() {
    local name
    export PEERS=0
    deploy/deps.sh || exit 1
    suites=(lint unit parsers sim life flips conformance e2e) e2e_files=() changed_files=()
    sums >"$work/sums"
    [[ -z ${CHANGED:-} || ! -s $BUILD/passed/files ]] || choose_suites
    # The packages for tests are installed while the programs are compiled.
    deploy/deps.sh test >"$work/deps" 2>&1 &
    make -s test-programs ${changed_files[0]:+e2e-programs} || exit 1
    wait $! || cat "$work/deps"
    lane unit parsers flips
    lane conformance life sim
    lane e2e e2e-changed lint
    wait
    for name in "${suites[@]}"; do count "$name" lenient; done
    if [[ $failed == 0 ]]; then
        mkdir -p "$BUILD/passed" && cp "$work/sums" "$BUILD/passed/files"
    fi
}

# ---- make gate

# The two groups share no compiled packages, so one can compile while the other downloads.
ETCD_PEERS=(etcd etcdctl etcdutl etcd-3.5.9 etcd-3.6.5)
OTHER_PEERS=(compose helm versitygw)

# Installs or builds the tools that most tests need, so that a missing one fails the gate before
# any test runs. Other tools are noticed by the tests that they would skip.
find_gate_tools() {
    local name
    [[ $UID == 0 ]] || echo "gate: the tests of hosts and disks must run as root"
    docker info >/dev/null 2>&1 || echo "gate: the tests of containers need a running Docker engine"
    deploy/deps.sh test >&2 && deploy/deps.sh proof >&2 || echo "gate: some packages are missing"
    for name in "${ETCD_PEERS[@]}" "${OTHER_PEERS[@]}"; do
        [[ -n $(tests/lib/peers.sh "$name") ]] || echo "gate: $name is missing and could not be built"
    done
}

run_gate() {
    local name
    # No setting may restrict the suites, whether it comes from the environment or from make.
    unset CHANGED UNIT TARGETS ROWS FLIPS SIM_RUNS HOSTS TESTS_START_BY
    MAKEFLAGS=$(sed -E 's/ (CHANGED|UNIT|TARGETS|ROWS|FLIPS|SIM_RUNS|HOSTS)=(\\ |[^ ])*//g' <<<"$MAKEFLAGS")
    # These builds use the processors while packages are installed.
    tests/lib/peers.sh "${ETCD_PEERS[@]}" >/dev/null &
    tests/lib/peers.sh "${OTHER_PEERS[@]}" >/dev/null &
    deploy/deps.sh || exit 1
    find_gate_tools >"$work/missing" &
    make -s gate-programs || exit 1
    wait
    [[ ! -s $work/missing ]] || {
        cat "$work/missing"
        echo "0 passed, 1 failed, 0 skipped"
        exit 1
    }
    suites=(version test tls regressions member-model new-seeds migration e2e-gate)
    lane e2e-gate
    lane version test
    lane tls regressions member-model new-seeds migration
    wait
    for name in "${suites[@]}"; do count "$name" strict; done
}

# ---- the long suites

LONG_SUITES=(crash weather hosts hosts-memory hosts-other more-seeds sim-bugs model fuzz
    conformance-variants conformance-etcd diff tsan instructions system-calls go greedy
    greedy-cluster greedy-unlimited parity arm64)
# The long suites that test data safety, and therefore must not skip anything.
SAFETY_SUITES=' crash weather hosts more-seeds model '
# Leaves the tests that are still running a few minutes, so that CI takes about 50.
START_MINUTES=47

# Prints the end-to-end files in the order in which they start, after the longest ones of e2e.sh.
# Those that a change can select come first. The order of the others depends on the commit, so that
# the time limit does not always skip the same files.
order_e2e() {
    local file
    for file in tests/e2e/*/*.bats; do
        ! grep -q "^${file#tests/e2e/} " tests/subjects.txt || echo "$file"
    done | tee "$work/listed"
    printf '%s\n' tests/e2e/*/*.bats | grep -vxFf "$work/listed" |
        shuf --random-source=<(yes "$(git rev-parse HEAD)")
}

# Sets `suites` and `e2e_files`, and counts the tests that are not selected as skipped.
select_long() { # ci|proof
    local all=("${LONG_SUITES[@]}") name reason tests previous
    mapfile -t -O "${#all[@]}" all < <(order_e2e)
    suites=(e2e-long) e2e_files=()
    if [[ $1 == ci ]]; then
        previous=$(tests/lib/previous_release.sh) || exit 1
        { git diff --name-only --no-renames "$previous" && git ls-files -o --exclude-standard; } |
            tests/lib/select.sh "${all[@]}" >"$work/selection" || exit 1
    else
        printf '%s\n' "${all[@]}" >"$work/selection"
    fi
    while read -r name reason; do
        if [[ -n $reason ]]; then
            tests=1
            [[ $name != *.bats ]] || tests=$(bats --count --filter-tags '!first,!safety,!access' "$name")
            skipped=$((skipped + tests))
            [[ $tests == 0 ]] || echo "not selected: ${name#tests/e2e/}, $reason" >>"$work/remarks"
        elif [[ $name == *.bats ]]; then
            e2e_files+=("$name")
        else
            suites+=("$name")
        fi
    done <"$work/selection"
}

run_long() { # ci|proof
    local name
    select_long "$1"
    [[ $1 != ci ]] || export TESTS_START_BY=$((EPOCHSECONDS - SECONDS + 60 * START_MINUTES))
    is_too_late || nice tests/lib/peers.sh kubeconform prometheus promtool >"$work/peers" 2>&1 &
    make -s proof-programs || exit 1
    # Two suites need the programs for arm64, and report it if these are missing.
    [[ $1 == ci ]] || make -s arm64-programs >/dev/null 2>&1 || true
    lane e2e-long
    lane crash more-seeds model sim-bugs fuzz arm64
    lane weather hosts hosts-memory hosts-other
    lane go tsan diff conformance-variants conformance-etcd instructions system-calls \
        greedy greedy-cluster greedy-unlimited parity
    wait
    for name in "${suites[@]}"; do
        if [[ $SAFETY_SUITES == *" $name "* ]]; then count "$name" strict; else count "$name" lenient; fi
    done
}

# ---- main program

# Each background job gets its own process group, which finish() ends as a whole.
set -m
case ${1:-} in
test) run_test ;;
gate) run_gate ;;
ci | proof)
    run_gate
    run_long "$1"
    ;;
*)
    echo "usage: tests/all.sh test|gate|ci|proof" >&2
    exit 2
    ;;
esac
summarize
