#!/bin/bash
# Runs the end-to-end tests on the built binaries.
#   tests/e2e.sh [BATS-FILE...]        (default: all files of tests/e2e)
# Four files run in parallel, because most tests wait more than they compute. The output of a
# file is printed when it has ended; that of a single file immediately.
# BUILD, COFRE and COFRECTL as everywhere. ETCD, ETCDCTL34, ETCDCTL37 and ETCDUTL may name etcd's
# programs; else they are found or built by peers.sh.
# FIRST=1 runs only the tests with the tag "first", the most common uses, and builds no other
# programs. CHANGED=1 skips files that have passed with the same programs, SYSTEMS=0 the files
# checkout/{systems,release,publish}.bats and hosts/{production,hostip_*}.bats.
# FREE_PORTS names files to which other suites write their range of ports
# when they end; each allows one more parallel group of tests. SLOWEST=0 is for CI: it runs the
# files in SUBJECTS only if their subject has changed recently.
set -euo pipefail

here=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-$here/build}
[[ $BUILD == /* ]] || BUILD=$here/$BUILD
: "${COFRE:=$BUILD/cofre}" "${COFRECTL:=$BUILD/cofrectl}"
[[ -x $COFRE && -x $COFRECTL ]] || {
    echo "e2e: $COFRE or $COFRECTL is missing: run make first" >&2
    exit 1
}
FIRST=${FIRST:-}
"$here/deploy/deps.sh" test || true
[[ -n $FIRST ]] || "$here/deploy/deps.sh" proof || true
command -v bats >/dev/null || {
    echo "left out: all, because bats is not installed"
    exit
}
# shellcheck source=tests/lib/passed.bash
. "$here/tests/lib/passed.bash"
[[ -z $FIRST ]] || ETCD='' ETCDCTL37='' ETCDUTL=''

debian=$(command -v etcdctl || true)
[[ -n $debian && $("$debian" version) == *"version: 3.4."* ]] || debian=
: "${ETCDCTL34:=$debian}"
[[ -n $ETCDCTL34 ]] || echo "e2e: no etcdctl 3.4 here: done without"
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
export TMPDIR=$work
# shellcheck disable=SC2317 # the trap calls it
finish() {
    local group
    for group in $(jobs -p); do
        kill -TERM -- "-$group" 2>/dev/null || true
    done
    rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM

# If Docker's compose plug-in is missing, it is installed for these tests only, in a separate
# configuration folder.
if [[ -z $FIRST ]] && docker info >/dev/null 2>&1 &&
    ! docker compose version >/dev/null 2>&1
then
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
export BUILD COFRE COFRECTL ETCD ETCDCTL34 ETCDCTL37 ETCDUTL
# The default level of xz takes ten seconds for each package that a test makes.
export DPKG_DEB_COMPRESSOR_LEVEL=0

# The longest files start first, so that the groups end at about the same time.
LONGEST=(checkout/{systems,release} hosts/hostip_{guides,clients} compatibility/{mixed,upgrade,upgrade_history}
    containers/{heal,service,walkthrough} cluster/{branches,restores,left_behind,members,catchup,history,findings}
    cofrectl/compare standby/{members,guide}
    console/{pages,status} hosts/{operations,production} witness/faults chart/{values,pods} takeover/basic
    containers/{compose_tls,compose,image} backup/restore gateway/json)

# Slow files about packaging, presentation and other programs, with the paths that they test. Tests
# of data safety must not be listed here.
declare -A SUBJECTS=(
    [containers/walkthrough]='compose.yml Dockerfile deploy'
    [containers/service]='compose.yml Dockerfile deploy'
    [containers/profiles]='compose.yml Dockerfile deploy'
    [containers/compose_tls]='compose.yml Dockerfile deploy'
    [hosts/package]='deploy'
    [chart/values]='helm'
    [chart/pods]='helm deploy'
    [chart/parents]='helm'
    [chart/templates]='helm'
    [containers/image]='Dockerfile deploy'
    [containers/offline]='Dockerfile deploy'
    [console/pages]='node/features/console'
    [console/status]='node/features/console node/consensus/findings'
    [load/top]='node/features/load client/cli'
    [discovery/srv]='node/features/discovery node/wire deploy/init/discover.sh'
    [gateway/kv_proxies]='node/features/gateway node/wire'
    [library/programs]='client/lib client/include client/python tests/library'
    [cofrectl/compare]='client/cli'
)

# Compares with the last commit that is 3.5 hours older than HEAD. Without one, all are skipped.
files_skipped_in_ci() {
    local name time base=''
    time=$(git -C "$here" log -1 --format=%ct 2>/dev/null) &&
        base=$(git -C "$here" rev-list -1 --first-parent --before="@$((time - 210 * 60))" HEAD)
    for name in "${!SUBJECTS[@]}"; do
        # shellcheck disable=SC2086 # paths
        if [[ -z $base ]] ||
            git -C "$here" diff --quiet "$base" -- ${SUBJECTS[$name]} "tests/e2e/$name.bats"; then
            echo "$name"
        fi
    done
}

# Removes the first file from the queue and prints it; fails if the queue is empty.
next_file() {
    (
        flock 9
        head -n1 "$work/queue" | grep . && sed -i 1d "$work/queue"
    ) 9>"$work/lock"
}

# Files on which the result of every test depends.
COMMON=("$COFRE" "$COFRECTL" "$here"/{compose.yml,deploy,helm,tests/lib}
    "$here"/tests/e2e/*.bash)

run_file() {
    local name=e2e${FIRST:+-first}/${1##*e2e/}
    if is_proven "$name" "$1" "${COMMON[@]}"; then
        echo "# ${1##*e2e/} passed before"
    elif bats --timing --tap ${FIRST:+--filter-tags first} "$1" </dev/null 2>&1
    then
        note_passed "$name" "$1" "${COMMON[@]}"
    fi
}

# run_group FIRST_PORT COUNT: runs files of the queue, with a separate range of ports.
run_group() {
    local file TIMEFORMAT='%0R s (processor: %0U s user, %0S s system)'
    export PORTS_FIRST=$1 PORTS_COUNT=$2
    while file=$(next_file); do
        { time run_file "$file" >"$work/group-$1" 2>&1; } 2>"$work/time-$1"
        (
            flock 9
            {
                echo "# ${file##*e2e/}: $(<"$work/time-$1")"
                cat "$work/group-$1"
            } | tee -a "$work/log"
        ) 9>"$work/output"
    done
}

# Starts an additional group when another suite has ended and written its range of ports to FILE.
run_late_group() { # FILE
    until [[ -s $1 ]]; do
        [[ -s $work/queue ]] || return 0
        sleep 1
    done
    # shellcheck disable=SC2046 # two numbers
    run_group $(<"$1")
}

run_groups() {
    local name
    for name in "${LONGEST[@]}"; do
        printf '%s\n' "$@" | grep "/$name\.bats$" || true
    done >"$work/longest"
    printf '%s\n' "$@" | grep -vxFf "$work/longest" | cat "$work/longest" - \
        >"$work/queue"
    # With job control, because background processes would otherwise ignore SIGINT, which some
    # tests send.
    set -m
    run_group 12000 5100 &
    run_group 17100 5100 &
    run_group 22200 5100 &
    run_group 27300 5100 &
    for name in ${FREE_PORTS:-}; do
        run_late_group "$name" &
    done
    wait
}

if [[ $# == 0 && -n $FIRST ]]; then
    mapfile -t files < <(grep -lE '^# bats (file|test)_tags=.*first' \
        "$here"/tests/e2e/*/*.bats)
    set -- "${files[@]}"
fi
if [[ $# == 0 && ${SYSTEMS:-1} == 0 ]]; then
    echo "left out: the builds of a release and on minimal Debian, and the guides on several hosts, which \`make proof\` runs"
    mapfile -t files < <(printf '%s\n' "$here"/tests/e2e/*/*.bats |
        grep -vE '/(checkout/(systems|release|publish)|hosts/(production|hostip_.*))\.bats')
    set -- "${files[@]}"
fi
[[ $# -gt 0 ]] || set -- "$here"/tests/e2e/*/*.bats
if [[ $# -gt 1 && ${SLOWEST:-1} == 0 ]]; then
    slowest=$(files_skipped_in_ci | paste -sd'|')
    [[ -z $slowest ]] || echo "left out: ${slowest//|/, }, which \`make proof\` runs"
    mapfile -t files < <(printf '%s\n' "$@" | grep -vE "/($slowest)\.bats")
    set -- "${files[@]}"
fi
if [[ $# == 1 ]]; then
    run_file "$1" | tee "$work/log"
else
    run_groups "$@"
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
[[ -z ${SLOW:-} ]] ||
    sed -nE 's/^(not )?ok [0-9]+ (.*) in ([0-9]+)[0-9]{3}ms.*/\3 e2e: \2/p' \
        "$work/log" >>"$SLOW"
echo "e2e: $((passed - skipped)) passed, $failed failed, $skipped skipped"
[[ $failed == 0 && $((passed + same)) -gt 0 ]]
