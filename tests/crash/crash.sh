#!/usr/bin/env bash
# Tests crashes and disk errors of a node. One file operation fails in each run, and the node is
# started again; then stored files are damaged; then power failures are simulated on three file
# systems.
#   crash.sh FAULTS SEED JOBS    FAULTS '': all operations; n: a random sample, selected by SEED
set -euo pipefail

here=${0%/*}
work=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
passed=0 failed=0

# faults FAULTS SEED JOBS
faults() {
    local node=$BUILD/crash/cofre steps=$BUILD/crash/steps line right wrong
    "$steps" record "$node" "$work" "$2"
    "$steps" list "$work" >"$work/faults"
    if [ -n "$1" ]; then
        shuf -n "$1" --random-source=<(yes "$2") -o "$work/faults" "$work/faults"
    fi
    xargs -P "$3" -n 1 "$steps" try "$node" "$work" "$2" <"$work/faults" \
        >"$work/wrong" || [ -s "$work/wrong" ] || exit 1
    while read -r line; do
        echo "$line"
        tail -n 3 "${line##* see }/log"
    done < <(grep ' see /' "$work/wrong")
    wrong=$(grep -c ' see /' "$work/wrong" || true)
    right=$(($(wc -l <"$work/faults") - wrong))
    echo "faults: $right passed, $wrong failed"
    passed=$((passed + right)) failed=$((failed + wrong))
}

# part SCRIPT ARGUMENT...: runs it and adds its counts.
part() {
    "$here/$1" "${@:2}" | tee "$work/cuts" || true
    if [[ $(tail -n 1 "$work/cuts") =~ ([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
        passed=$((passed + BASH_REMATCH[1]))
        failed=$((failed + BASH_REMATCH[2]))
    else
        failed=$((failed + 1))
    fi
}

faults "$@"
part flips.sh "$((${1:-1000} * 10))" "$2" "$3"
export RECORDED=$work
if [ "$(id -u)" = 0 ] && [ -e /dev/fuse ] && [ -e /dev/loop-control ]; then
    count=${1:+$(($1 / 10))}
    for filesystem in ext4 xfs btrfs; do
        part cuts.sh "$filesystem" "${count:-200}" "$2" "$3"
    done
    part cuts.sh ext4 "${count:-200}" "$2" "$3" fail
    # A node without fsync must lose data; otherwise the simulated power failures are ineffective.
    if "$here/cuts.sh" ext4 20 "$2" "$3" --unsafe-no-fsync >"$work/cuts"; then
        echo "no cut harms a node that does not sync"
        failed=$((failed + 1))
    else
        passed=$((passed + 1))
    fi
else
    echo "left out: the power failures, which need root, loop devices and FUSE"
fi
echo "crash: $passed passed, $failed failed"
[ "$failed" = 0 ]
