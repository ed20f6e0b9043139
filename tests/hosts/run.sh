#!/bin/bash
# Runs a node on other kinds of hosts than this machine, one at a time.
#   tests/hosts/run.sh [HOST...]       ext4, xfs, btrfs, systemd or gvisor (default: all)
# BUILD, COFRE and COFRECTL as everywhere. ROWS=text selects the tests with this text, and
# PARTS="NAME..." replaces each host's list of files.
set -euo pipefail
cd "$(dirname "$0")/../.."
BUILD=$(realpath -m "${BUILD:-build}")
: "${COFRE:=$BUILD/cofre}" "${COFRECTL:=$BUILD/cofrectl}"
export BUILD COFRE COFRECTL PATH=$PATH:/usr/sbin:/sbin

declare -A FILES=(
    [ext4]='start crash full_disk memory'
    [xfs]='start crash full_disk'
    [btrfs]='start crash full_disk'
    [systemd]='systemd'
    [gvisor]='start crash load'
)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

# Prints why the tests of a host cannot run on this machine, if they cannot.
find_obstacle() { # HOST
    if [[ $(uname -m) != x86_64 ]]; then
        echo "the guests need programs for amd64"
    elif [[ $UID != 0 && ($1 == systemd || $1 == gvisor) ]]; then
        echo "it needs root"
    fi
}

prepare() { # HOST
    deploy/deps.sh hosts &&
        { [[ $1 != systemd && $1 != gvisor ]] || deploy/deps.sh "hosts-$1"; } &&
        tests/hosts/image.sh "$1" "$work/$1"
}

[[ $# -gt 0 ]] || set -- ext4 xfs btrfs systemd gvisor
passed=0 failed=0 skipped=0
for host; do
    files=()
    for name in ${PARTS:-${FILES[$host]:?is not a known host}}; do files+=("tests/hosts/$name.bats"); done
    obstacle=$(find_obstacle "$host")
    if [[ -n $obstacle ]]; then
        echo "left out: $host, because $obstacle"
        skipped=$((skipped + 1))
    elif prepare "$host"; then
        HOST=$host IMAGE=$work/$host TMPDIR=$work BATS_TEST_NAME_PREFIX="$host: " \
            bats --timing --tap --filter "${ROWS:-.}" "${files[@]}" </dev/null 2>&1 |
            tee "$work/log" || true
        # Tests that bats announced but did not run count as failed.
        planned=$(sed -n 's/^1\.\.//p' "$work/log")
        ok=$(grep -c '^ok ' "$work/log" || true)
        passed=$((passed + ok)) failed=$((failed + ${planned:-1} - ok))
    else
        echo "FAILED: cannot prepare the host $host"
        failed=$((failed + 1))
    fi
done
echo "hosts: $passed passed, $failed failed, $skipped skipped"
[[ $failed == 0 && $((passed + skipped)) -gt 0 ]]
