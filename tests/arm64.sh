#!/bin/bash
# Builds the binaries for arm64 with a cross compiler and runs them in an emulator.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-$top/build}
[[ $BUILD == /* ]] || BUILD=$top/$BUILD
"$top/deploy/deps.sh" arm64 || true
emulator=$(command -v qemu-aarch64-static) || {
    echo "left out: all, because qemu-aarch64-static is not installed"
    exit
}
work=$(mktemp -d)
pid=
cleanup() {
    [[ -z $pid ]] || { kill -KILL "$pid" && wait "$pid"; } 2>/dev/null || true
    rm -rf "$work"
}
trap cleanup EXIT
# shellcheck source=tests/lib/ports.bash
. "$top/tests/lib/ports.bash"

make -s -C "$top" BUILD="$BUILD" arm64-programs
client=http://127.0.0.1:$(free_port)
peer=http://127.0.0.1:$(free_port)
"$emulator" "$BUILD/arm64-tests/cofre" --data-dir "$work/data" \
    --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
    --initial-cluster "default=$peer" >"$work/log" 2>&1 &
pid=$!
ctl() {
    "$emulator" "$BUILD/arm64-tests/cofrectl" --endpoints "$client" "$@"
}
passed=0 failed=0
check() { # name expected actual
    if [[ $3 == "$2" ]]; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        printf 'arm64: %s: expected %s, got %s\n' "$1" "$2" "$3"
        tail -n 5 "$work/log"
    fi
}
for ((i = 0; i < 100; i++)); do
    ! ctl endpoint health >/dev/null 2>&1 || break
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.2
done
check put OK "$(ctl put greeting hello 2>&1)"
check get hello "$(ctl get greeting --print-value-only 2>&1)"
# Tests a program with the client library, which links OpenSSL dynamically or statically.
small() { # FOLDER
    aarch64-linux-gnu-gcc -o "$work/small" "$top/tests/library/small.c" \
        -I"$top/client/include" "$1/libcofre.so.0" -Wl,--allow-shlib-undefined
    "$emulator" -E LD_LIBRARY_PATH="$1:$BUILD/arm64-tests/deps/lib" \
        -L /usr/aarch64-linux-gnu "$work/small" "$client"
}
check "the client library" hello "$(small "$BUILD/arm64-tests" 2>&1)"
check "the library of the wheel" hello "$(small "$BUILD/arm64-tests/wheel" 2>&1)"
echo "arm64: $passed passed, $failed failed"
[[ $failed == 0 ]]
