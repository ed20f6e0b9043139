# The suites that tests/all.sh runs. Each prints "N passed, N failed", and a line
# "left out: REASON" for each test that it has skipped.
# shellcheck disable=SC2154 # tests/all.sh sets the arrays of files

# A suite that consists of several programs runs each as a part, and ends with total.
parts_passed=0 parts_failed=0
part() { # COMMAND...
    local output status=0 passed failed
    output=$("$@" 2>&1) || status=1
    echo "$output"
    read -r passed failed _ < <(last_count <<<"$output")
    ((parts_passed += passed, parts_failed += failed > 0 ? failed : status))
}
total() {
    echo "total: $parts_passed passed, $parts_failed failed"
    [[ $parts_failed == 0 ]]
}

# The seeds of `life` select the kind of run: from each of these on, for ten million seeds,
# operator mistakes, applications, and two sites.
LIFE_KINDS=(30000000 40000000 50000000)

new_seed() { # LOWEST
    echo $(($1 + SRANDOM % 9000000))
}

# Runs a command with new seeds. The summary repeats the line, so that the run can be replayed.
with_new_seeds() { # COMMAND...
    echo "new seeds: ${*/#"$PWD/"/}"
    part "$@"
}

# As in tests/sim.sh, for the suites that run a simulator directly.
use_huge_pages() {
    export GLIBC_TUNABLES=glibc.malloc.hugetlb=1
}

# ---- make test

suite_lint() { tests/lint.sh; }
suite_unit() { ETCDUTL=$(tests/lib/peers.sh etcdutl) make -s unit; }
suite_parsers() { make -s parsers; }
suite_sim() { make -s sim RUNS="${SIM_RUNS:-300}" SEED=1; }
suite_life() {
    use_huge_pages
    part "$BUILD/life.rel" --runs 100
    part "$BUILD/life.rel" --runs 100 --from 40000000
    part "$BUILD/life.rel" --runs 50 --from 50000000
    total
}
suite_flips() { make -s flips; }
suite_conformance() { AGAINST=cofre tests/conformance/conformance.sh; }
suite_e2e() { TAGS=first tests/e2e.sh "${e2e_files[@]}"; }
suite_e2e-changed() {
    ETCD='' ETCDCTL37='' ETCDUTL='' PEERS=1 tests/e2e.sh "${changed_files[@]}"
}

# ---- make gate

suite_version() { tests/version.sh; }
suite_test() { make -s test; }
suite_e2e-gate() { TAGS='safety access' WITHOUT_TAGS=first tests/e2e.sh; }
suite_migration() {
    with_new_seeds tests/migration/run.sh "$(new_seed 1)" 3.5.9:1 3.6.5:1
    total
}
suite_tls() { make -s tls; }
suite_regressions() { make -s regressions; }
suite_member-model() { make -s member-model; }
suite_new-seeds() {
    local kind
    use_huge_pages
    with_new_seeds "$BUILD/sim.rel" --runs 200 --from "$(new_seed "${EPOCHSECONDS}000000")"
    for kind in "${LIFE_KINDS[@]}"; do
        with_new_seeds "$BUILD/life.rel" --runs 50 --from "$(new_seed "$kind")"
    done
    total
}

# ---- the long suites

suite_e2e-long() { WITHOUT_TAGS='first safety access' tests/e2e.sh "${e2e_files[@]}"; }
suite_more-seeds() {
    local kind
    with_new_seeds make -s sim RUNS=150 SEED="$(new_seed "${EPOCHSECONDS}000000")"
    for kind in "${LIFE_KINDS[@]}"; do
        with_new_seeds make -s life RUNS=50 SEED="$(new_seed "$kind")"
    done
    total
}
suite_sim-bugs() { make -s sim-bugs; }
suite_model() { make -s model; }
suite_fuzz() { make -s fuzz; }
suite_crash() { make -s crash FAULTS=200; }
suite_hosts() { PARTS='start crash full_disk' make -s test-hosts ON=ext4; }
suite_hosts-memory() { PARTS=memory make -s test-hosts ON=ext4; }
suite_hosts-other() { make -s test-hosts ON='xfs btrfs systemd gvisor'; }
suite_instructions() { make -s instructions; }
suite_system-calls() { make -s system-calls; }
# The Go programs: their format, a tidy go.mod, go vet, and that they compile.
suite_go() {
    if ! command -v go >/dev/null; then
        echo "left out: all, because go is not installed"
    elif ! gofmt -l tests | grep . && go -C tests mod tidy -diff &&
        make -s "${BUILD#"$PWD"/}"/{bench/client,parity,tls/chains}; then
        echo "go: 1 passed, 0 failed"
    else
        return 1
    fi
}
suite_tsan() { make -s tsan; }
suite_conformance-variants() { AGAINST=variants tests/conformance/conformance.sh; }
suite_conformance-etcd() { AGAINST=etcd tests/conformance/conformance.sh; }
suite_diff() { make -s diff RUNS=80; }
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
# With this seed, concurrent JSON lists fill the memory.
suite_greedy-unlimited() { LIMITS=0 THREADS=2 KIND=http EPISODES=1 make -s greedy SEED=52; }
suite_parity() { ROWS='' tests/parity/parity.sh short; }
suite_arm64() { tests/arm64.sh; }
