#!/bin/bash
# Runs the end-to-end tests on the built binaries.
#   tests/e2e.sh [BATS-FILE...]        (default: all files of tests/e2e)
# Files run in parallel. The output of a file is printed when it has ended; that of a single file
# immediately.
# BUILD, COFRE and COFRECTL as everywhere. ETCD, ETCDCTL34, ETCDCTL37 and ETCDUTL may name etcd's
# programs; else they are found or built by peers.sh. PEERS=0 builds no other project's programs.
# TAGS="a b" runs only the tests that have one of these tags, and WITHOUT_TAGS="a b" only those
# that have none of them. CHANGED=1 skips files that have passed with the same programs.
set -euo pipefail

here=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-$here/build}
[[ $BUILD == /* ]] || BUILD=$here/$BUILD
: "${COFRE:=$BUILD/cofre}" "${COFRECTL:=$BUILD/cofrectl}"
[[ -x $COFRE && -x $COFRECTL ]] || {
    echo "e2e: $COFRE or $COFRECTL is missing: run make first" >&2
    exit 1
}
: "${PEERS:=1}" "${TAGS:=}" "${WITHOUT_TAGS:=}"
"$here/deploy/deps.sh" test || true
[[ $PEERS == 0 ]] || "$here/deploy/deps.sh" proof || true
command -v bats >/dev/null || {
    echo "e2e: bats is not installed" >&2
    exit 1
}
# shellcheck source=tests/lib/deadline.bash
. "$here/tests/lib/deadline.bash"
# shellcheck source=tests/lib/passed.bash
. "$here/tests/lib/passed.bash"

debian=$(command -v etcdctl || true)
[[ -n $debian && $("$debian" version) == *"version: 3.4."* ]] || debian=
: "${ETCDCTL34:=$debian}"
for name in etcd etcdctl etcdutl; do
    case $name in
    etcd) : "${ETCD=$("$here/tests/lib/peers.sh" etcd)}" ;;
    etcdctl) : "${ETCDCTL37=$("$here/tests/lib/peers.sh" etcdctl)}" ;;
    etcdutl) : "${ETCDUTL=$("$here/tests/lib/peers.sh" etcdutl)}" ;;
    esac
done

# The data directories are in memory if possible, because most tests start many servers, whose
# writes would wait for the disk.
work=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
export TMPDIR=$work E2E_RUN_DIR=$work
# shellcheck disable=SC2317 # the trap calls it
finish() {
    local group
    # An interrupted test leaves its mounts, some of which are overlays of the whole machine.
    # They must be gone before bats or this script deletes the directory.
    findmnt -rno TARGET | grep -F "$work/" | sort -r | xargs -r umount -l || true
    for group in $(jobs -p); do
        kill -TERM -- "-$group" 2>/dev/null || true
    done
    docker images --format '{{.Repository}}:{{.Tag}}' "cofre-e2e:run-${work##*.}-*" 2>/dev/null |
        xargs -r docker rmi >/dev/null || true
    rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM

# If Docker's compose plug-in is missing, it is installed for these tests only, in a separate
# configuration folder.
if docker info >/dev/null 2>&1 && ! docker compose version >/dev/null 2>&1; then
    compose=$("$here/tests/lib/peers.sh" compose)
    if [[ -n $compose ]]; then
        config=$work/docker
        mkdir "$config"
        [[ ! -d ${DOCKER_CONFIG:-$HOME/.docker} ]] ||
            cp -R "${DOCKER_CONFIG:-$HOME/.docker}/." "$config/"
        mkdir -p "$config/cli-plugins"
        ln -sf "$compose" "$config/cli-plugins/docker-compose"
        export DOCKER_CONFIG=$config
    fi
fi
# A version manager's wrapper around python3 takes ten times as long to start as Python itself.
if python=$(python3 -c 'import sys; print(sys.executable)' 2>/dev/null); then
    mkdir "$work/bin"
    ln -s "$python" "$work/bin/python3"
    PATH=$work/bin:$PATH
fi
export BUILD COFRE COFRECTL ETCD ETCDCTL34 ETCDCTL37 ETCDUTL
# The default level of xz takes ten seconds for each package that a test makes.
export DPKG_DEB_COMPRESSOR_LEVEL=0

FILES_PER_CORE_MIN=2 FILES_PER_CORE_MAX=6 SPARE_PERCENT=20
cores=$(nproc)

# The longest files start first, so that all end at about the same time.
LONGEST=(checkout/{systems,release} hosts/{production,production_faults,production_sites,hostip_guides,hostip_clients} containers/heal
    compatibility/mixed cluster/branches chart/pods takeover/basic standby/{members,guide}
    containers/{service,walkthrough,profiles,compose_tls,compose,image} hosts/{operations,separate,package}
    cluster/{left_behind,members,catchup,recover,history,findings,restores,slow} witness/{faults,storages,pair}
    backup/{restore,histories,faults,follow} repair/{lost_log,salvage,corruption,damaged_store,disk_error}
    compatibility/{upgrade_previous,upgrade,upgrade_history,upgrade_epochs} timeline/past tls/members
    users/{tenants,basic} cofrectl/compare console/{pages,status} chart/values gateway/json)

# bats takes the union of several filters, and the intersection of the tags in one.
filters=() without=${WITHOUT_TAGS:+!${WITHOUT_TAGS// /,!}}
for tag in $TAGS; do filters+=(--filter-tags "$tag${without:+,$without}"); done
[[ -n $TAGS || -z $without ]] || filters=(--filter-tags "$without")

# Files on which the result of every test depends.
COMMON=("$COFRE" "$COFRECTL" "$here"/{compose.yml,deploy,helm,tests/lib}
    "$here"/tests/e2e/*.bash)

# Prints what bats would if all tests of the file were skipped.
skip_file() { # FILE REASON
    local i count
    count=$(bats --count "${filters[@]}" "$1")
    echo "1..$count"
    for ((i = 1; i <= count; i++)); do echo "ok $i # skip ${1##*e2e/}, because $2"; done
}

run_file() {
    local name=e2e-$TAGS-$WITHOUT_TAGS/${1##*e2e/}
    if is_proven "$name" "$1" "${COMMON[@]}"; then
        echo "# ${1##*e2e/} passed before"
    elif is_too_late; then
        skip_file "$1" "$NO_TIME_LEFT"
    elif TESTS_START_BY='' bats --timing --tap --print-output-on-failure "${filters[@]}" "$1" </dev/null 2>&1
    then
        note_passed "$name" "$1" "${COMMON[@]}"
    fi
}

# Runs a file, and prints its output in one piece.
run_and_report() { # FILE
    local output=$work/output-$BASHPID TIMEFORMAT='%0R s (processor: %0U s user, %0S s system)'
    { time run_file "$1" >"$output" 2>&1; } 2>"$output.time"
    (
        flock 9
        { echo "# ${1##*e2e/}: $(<"$output.time")" && cat "$output"; } | tee -a "$work/log"
    ) 9>"$work/lock"
}

# Measures for a second, and succeeds if the processors had time to spare.
has_spare_time() {
    local before after
    read -ra before </proc/stat
    sleep 1
    read -ra after </proc/stat
    # Field 4 is the idle time, in hundredths of a second.
    ((after[4] - before[4] > SPARE_PERCENT * cores))
}

# Most tests wait more than they compute, so several files run at once. Too many would take longer,
# because their servers, writers and health checks use processor time as long as they run.
wait_for_turn() {
    local running
    while jobs -rp >"$work/running" && mapfile -t running <"$work/running" &&
        ((${#running[@]} >= FILES_PER_CORE_MIN * cores)); do
        ! has_spare_time || ((${#running[@]} >= FILES_PER_CORE_MAX * cores)) || break
    done
}

run_files() {
    local name queue
    for name in "${LONGEST[@]}"; do
        printf '%s\n' "$@" | grep "/$name\.bats$" || true
    done >"$work/longest"
    mapfile -t queue < <(printf '%s\n' "$@" | grep -vxFf "$work/longest" | cat "$work/longest" -)
    # With job control, because background processes would otherwise ignore SIGINT, which some
    # tests send.
    set -m
    for name in "${queue[@]}"; do
        wait_for_turn
        run_and_report "$name" &
    done
    wait
}

[[ $# -gt 0 ]] || set -- "$here"/tests/e2e/*/*.bats
if [[ -n $TAGS ]]; then
    mapfile -t files < <(grep -lE "^# bats (file|test)_tags=.*\b(${TAGS// /|})\b" "$@")
    set -- "${files[@]}"
fi
if [[ $# == 1 ]]; then
    run_file "$1" | tee "$work/log"
else
    run_files "$@"
fi
passed=$(grep -c '^ok ' "$work/log" || true)
skipped=$(grep -c '^ok .*# skip' "$work/log" || true)
failed=$(grep -c '^not ok ' "$work/log" || true)
same=$(grep -c '^# .* passed before$' "$work/log" || true)
# Tests that bats announced but did not run count as failed, as does a file without any
# announced test.
planned=$(awk -v files=$(($# - same)) '
    /^1\.\.[0-9]+$/ { n += substr($0, 4); files-- }
    END { print n + files }' "$work/log")
[[ $((passed + failed)) -ge $planned ]] || failed=$((planned - passed))
sed -n 's/^ok .*# skip */left out: /p; s/^# left out: /left out: /p' "$work/log"
[[ $same == 0 ]] || echo "left out: $same files that passed before"
echo "e2e: $((passed - skipped)) passed, $failed failed"
[[ $failed == 0 && $((passed + same)) -gt 0 ]]
