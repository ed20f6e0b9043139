#!/bin/bash
# Runs test suites and prints a summary, whose last line is "N passed, N failed".
#   tests/all.sh test     the suites that take a few minutes
#   tests/all.sh proof    all suites
# Missing packages are installed, if the user may do that. Tests whose requirements cannot
# be met are skipped, and the summary lists them with the reason.
# With CHANGED=1 `test` runs only the suites of files that have changed since its last
# successful run, and `proof` skips the suites that have passed with the same files.
# SYSTEMS=0 leaves out the builds for other systems and machines, and those of a release.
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
# shellcheck source=tests/lib/passed.bash
. tests/lib/passed.bash

work=$(mktemp -d)
export SLOW=$work/slow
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

# ---- suites: each prints "NAME: N passed, N failed", and a line "left out: REASON" for
# skipped tests

suite_lint() {
    if [[ $kind == proof && -n ${CHANGED:-} && -s $BUILD/passed/files ]] &&
        sums | cmp -s - "$BUILD/passed/files"; then
        echo "left out: all of lint, which passed before with the same files"
    else
        tests/lint.sh
    fi
}
suite_unit() {
    if [[ $kind == proof ]]; then
        ETCDUTL=$(tests/lib/peers.sh etcdutl) make -s unit
    else
        make -s unit
    fi
}
suite_parsers() { make -s parsers; }
suite_sim() {
    # In both, a store arrives for a repair in the same pass as its last entry.
    "$BUILD/sim.rel" --seed 1798591732705 && "$BUILD/sim.rel" --seed 1798591752865 &&
        make -s sim RUNS="$SIM_RUNS" SEED="$SIM_SEED"
}
suite_life() {
    if [[ $kind == test ]]; then
        # 3708115: a member's connections keep changing while a link is down.
        # 3922713: a member without a store is offered one of a later branch.
        # 3991873: a reverted leader gets a read from a member that it has forgotten.
        # 4363611: a host moves before the other first member has started.
        # 4372440: a member without a store is removed.
        # 4522431: entries that do not fit interrupt an election with a slow witness.
        # 8020501: a volume returns after an older copy of it has run.
        # 11014368: a removed member knows no current address of its cluster.
        # 11091421: all volumes are reverted just before the faults end.
        # 11093159: a log from before a recovery returns, and the store is lost.
        # 12003160: a lease is renewed on one branch, and takes a lock on the other.
        # 12052137: two copies of a member lead in one term.
        # 13021398: a member is removed while its host waits to be replaced.
        # 13047912: the leader reaches one copy of a member, and the others another.
        # 13056738: a member loses its store before the cluster has its new address.
        # 15019672: a client learns that it had the lock after its lease has expired.
        # 30000133: a repaired store is lost, and the log still has the records that it lacked.
        # 30001883: a store is repaired while another branch exists.
        # 30002007: the scrub reads a log whose first segments are deleted.
        # 30004642: a single node loses its repaired store.
        # 30006087: a store is repaired while it is being rebuilt, and then lost.
        # 30008859: a repaired member loses its store while a new member needs entries.
        # 31021336: a retired host's cluster replaces that host, and an old member restarts.
        # 31023793: the only member moves while a host without data has its old address.
        # 40015070: a renewal is forwarded to a former leader that has no data any more.
        # 41017719: a leader with a witness inherits its own removal.
        # 41043883: a token reaches a member with a slow disk before its entry does.
        # 51001556: a standby restarts just before a takeover, late in a second.
        # 51003246: a member that joined later loses its store just after its removal.
        # 51004820: the new main site contacts an old host that has lost its data.
        # 51016941: the power fails while a standby records its replacement.
        local seed
        for seed in 3708115 3922713 3991873 4363611 4372440 4522431 8020501 11014368 11091421 \
            11093159 12003160 12052137 13021398 13047912 13056738 15019672 \
            30000133 30001883 30002007 30004642 30006087 30008859 31021336 31023793 40015070 \
            41017719 41043883 51001556 51003246 51004820 51016941; do
            "$BUILD/life.rel" --seed "$seed" || return 1
        done
        "$BUILD/life.rel" --runs 100 && "$BUILD/life.rel" --runs 100 --from 40000000 &&
            "$BUILD/life.rel" --runs 50 --from 50000000
    else
        make -s life RUNS=100 SEED=30000001 && make -s life RUNS=100 SEED=40000100 &&
            make -s life RUNS=100 SEED=50000100
    fi
}
suite_sim-bugs() { make -s sim-bugs; }
suite_model() { make -s model; }
suite_fuzz() { make -s fuzz; }
suite_flips() { make -s flips; }
suite_crash() { make -s crash FAULTS=200; }
suite_instructions() { make -s instructions; }
suite_system-calls() { make -s system-calls; }
# The Go programs: their format, go vet, and that they compile.
suite_go() {
    if ! command -v go >/dev/null; then
        echo "left out: all, because go is not installed"
    elif ! gofmt -l tests/bench/client tests/parity | grep . &&
        make -s "${BUILD#"$PWD"/}"/{bench/client,parity}; then
        echo "go: 1 passed, 0 failed"
    else
        return 1
    fi
}
suite_tsan() { make -s tsan; }
suite_conformance() { tests/conformance/conformance.sh; }
suite_diff() { make -s diff RUNS=80; }
suite_tls() { make -s tls; }
suite_weather() { tests/weather/weather.sh 3 1; }
# One episode of each kind.
suite_greedy() { THREADS=1 EPISODES=37 make -s greedy SEED=1; }
# With this seed, one follower has a slow disk.
suite_greedy-cluster() {
    if "$BUILD/faults/slow_disk" /dev/null true; then
        MEMBERS=3 THREADS=1 KIND=writers EPISODES=1 make -s greedy SEED=1009
    else
        echo "left out: all, because the kernel has no seccomp notifications"
    fi
}
suite_parity() { ROWS='' tests/parity/parity.sh short; }
# With this seed, concurrent JSON lists fill the memory.
suite_greedy-unlimited() { LIMITS=0 THREADS=2 KIND=http EPISODES=1 make -s greedy SEED=52; }
suite_arm64() {
    if [[ ${SYSTEMS:-1} == 0 ]]; then
        echo "left out: all, which \`make proof\` runs"
    else
        tests/arm64.sh
    fi
}
suite_e2e() { tests/e2e.sh "${e2e_files[@]}"; }
suite_e2e-changed() {
    FIRST='' ETCD='' ETCDCTL37='' ETCDUTL='' tests/e2e.sh "${changed_files[@]}"
}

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
    local name=$1 start=$SECONDS status files
    read -ra files < <(files_of "$name")
    if [[ ${#files[@]} -gt 0 ]] && is_proven "$kind/$name" "${files[@]}"; then
        echo "left out: all of $name, which passed before with the same files" \
            >"$work/$name.log"
        status=unchanged
    else
        TIMEFORMAT='%0U %0S'
        { time "suite_$name" >"$work/$name.log" 2>&1 </dev/null; } \
            2>"$work/$name.cpu"
        status=$?
        [[ $status != 0 || ${#files[@]} == 0 ]] ||
            note_passed "$kind/$name" "${files[@]}"
    fi
    echo "$status $((SECONDS - start))" >"$work/$name.status"
    {
        flock 9
        echo "== $name"
        cat "$work/$name.log"
    } 9>"$work/output"
}

# lane FIRST_PORT SUITE...: runs the suites one after the other, in parallel with other
# lanes. At its end the end-to-end tests may use its range of ports.
lane() {
    export PORTS_FIRST=$1 PORTS_COUNT=3500
    shift
    local name
    for name; do run_suite "$name"; done
    echo "$PORTS_FIRST $PORTS_COUNT" >"$work/free-$PORTS_FIRST"
}

# ---- summary

passed=0 failed=0

# Prints the last 20 lines of output of each failed test.
causes() { # LOG
    grep -q '^not ok\|FAILED' "$1" || {
        tail -n 20 "$1"
        return
    }
    awk '
        function tell(  i) {
            if (!is_failure) return
            print head
            for (i = n > 19 ? n - 18 : 1; i <= n; i++) print line[i]
            is_failure = 0
        }
        /^(not )?ok|FAILED|^(==|--) / {
            tell()
            is_failure = /^not ok|FAILED/
            head = $0
            n = 0
            next
        }
        { line[++n] = $0 }
        END { tell() }' "$1"
}

count() { # SUITE
    local name=$1 p=0 f=0 status seconds cpu log=$work/$1.log
    read -r status seconds <"$work/$name.status" || status=ended seconds=0
    if [[ $(grep -oE '[0-9]+ passed, [0-9]+ failed' "$log" | tail -n1) =~ \
        ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
        p=${BASH_REMATCH[1]} f=${BASH_REMATCH[2]}
    fi
    # A suite has also failed if it was aborted, or if it ran no test and gave no reason.
    if [[ $f == 0 ]] && { [[ $status != 0 && $status != unchanged ]] ||
        { [[ $p == 0 ]] && ! grep -q '^left out: ' "$log"; }; }; then
        f=1
    fi
    if [[ $f != 0 ]]; then
        echo "== failed in $name"
        causes "$log" | cut -c1-300 | head -n 200
        sed -nE "s/^not ok [0-9]* /  $name: /p
            /^FAILED: |: FAILED$|^seed [0-9]+( FAILED|: ended)/s/^/  $name: /p" "$log" |
            awk '!seen[$0]++' | cut -c1-200 >>"$work/failures"
    fi
    passed=$((passed + p)) failed=$((failed + f))
    cpu=$(awk '{ print $1 + $2 }' "$work/$name.cpu" 2>/dev/null)
    echo "$name: $p passed, $f failed ($seconds s, ${cpu:-0} s of processor time)" \
        >>"$work/summary"
}

close() { # SUITE...
    local name
    echo
    for name; do count "$name"; done
    for name; do
        sed -n "s/^left out: /left out of $name: /p" "$work/$name.log"
    done | sort | uniq -c | awk '{ n = $1; sub(/^ *[0-9]+ /, "")
        print $0 (n > 1 ? " (" n " times)" : "") }'
    if [[ $kind == proof && -s $SLOW ]]; then
        echo "the slowest:"
        sort -rn "$SLOW" | head -n 10 | sed 's/^\([0-9]*\)/  \1 s/'
    fi
    # The failed tests are listed again here, so that they are visible at the end of a long
    # output.
    if [[ -s $work/failures ]]; then
        echo "failed:"
        head -n 30 "$work/failures"
    fi
    cat "$work/summary"
    if [[ $failed == 0 && $kind == test ]]; then
        mkdir -p "$BUILD/passed" && cp "$work/sums" "$BUILD/passed/files"
    fi
    echo "$passed passed, $failed failed"
    [[ $failed == 0 ]]
    exit
}

# ---- suites of changed files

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

# ---- main program

kind=${1:-}
e2e_files=() changed_files=()
deploy/deps.sh || exit 1
# Each background job gets its own process group, which finish() ends as a whole. The
# packages for tests are installed while the programs are compiled.
set -m
case $kind in
test)
    export DIRECT=1 FIRST=1 SIM_RUNS=300 SIM_SEED=1
    suites=(lint unit parsers sim life flips conformance e2e)
    sums >"$work/sums"
    [[ -z ${CHANGED:-} || ! -s $BUILD/passed/files ]] || choose_suites
    deploy/deps.sh test >"$work/deps" 2>&1 &
    make -s test-programs ${changed_files[0]:+e2e-programs} || exit 1
    wait || cat "$work/deps"
    chosen() { # NAME...: prints those that are in `suites`
        printf '%s\n' "$@" | grep -xFf <(printf '%s\n' "${suites[@]}")
    }
    # shellcheck disable=SC2046 # words
    {
        lane 5000 $(chosen unit parsers flips) &
        lane 8500 $(chosen conformance life sim) &
        lane 12000 $(chosen e2e e2e-changed lint) &
    }
    wait
    close "${suites[@]}"
    ;;
proof)
    SIM_RUNS=500 SIM_SEED=${EPOCHSECONDS}000 # new seeds in each run
    deploy/deps.sh test || true
    deploy/deps.sh proof || true
    # Programs of other projects; those that most suites need are built first.
    nice tests/lib/peers.sh etcd etcdctl etcdutl compose helm kubeconform \
        prometheus promtool versitygw >"$work/peers" 2>&1 &
    make -s proof-programs || exit 1
    # Two suites need the programs for arm64, and report it if these are missing.
    [[ ${SYSTEMS:-1} == 0 ]] || make -s arm64-programs >/dev/null 2>&1 || true
    lane 5000 lint crash unit sim life sim-bugs model fuzz arm64 &
    lane 8500 weather conformance diff tls tsan instructions system-calls go greedy \
        greedy-cluster greedy-unlimited parity &
    FREE_PORTS="$work/free-5000 $work/free-8500" run_suite e2e &
    wait
    close lint unit crash sim life sim-bugs model fuzz arm64 weather conformance diff \
        tls tsan instructions system-calls go greedy greedy-cluster greedy-unlimited parity e2e
    ;;
*)
    echo "usage: tests/all.sh test|proof" >&2
    exit 2
    ;;
esac
