#!/bin/sh
# Builds the binaries of a released commit in a cache outside the tree and prints their
# folder. If that fails, prints an empty line, and the reason on stderr. The binaries are
# compiled without optimization and are unsuitable for benchmarks. They use the libraries
# in $BUILD/deps, if `make` has built those.
#   tests/lib/released.sh COMMIT
set -u

commit=${1:?usage: tests/lib/released.sh COMMIT}
here=$(cd "$(dirname "$0")/../.." && pwd)
cache=${COFRE_PEERS:-${XDG_CACHE_HOME:-$HOME/.cache}/cofre-peers}
folder=$cache/cofre-$commit
libraries=${BUILD:-$here/build}/deps

# The copied stamp is newer than the commit's files, so its Makefile accepts the libraries.
share_libraries() { # TREE
    [ ! -f "$libraries/.stamp" ] || { mkdir "$1/build" && cp -R "$libraries" "$1/build/"; }
}

build() {
    work=$(mktemp -d) || return 1
    echo "released: building cofre of $commit" >&2
    {
        git -C "$here" archive "$commit" >"$work/tree.tar" &&
            mkdir "$work/tree" && tar -C "$work/tree" -xf "$work/tree.tar" &&
            share_libraries "$work/tree" &&
            env -u MAKEFLAGS -u BUILD make -s -C "$work/tree" -j2 \
                CFLAGS_rel='-std=gnu11 -O0' &&
            mkdir -p "$folder" &&
            cp "$work/tree/build/cofre" "$work/tree/build/cofrectl" "$folder/"
    } >"$work/log" 2>&1 || tail -5 "$work/log" >&2
    rm -rf "$work"
}

mkdir -p "$cache" && (
    flock 9
    [ -x "$folder/cofrectl" ] || build
) 9>"$cache/.lock-cofre-$commit"
if [ -x "$folder/cofrectl" ]; then
    echo "$folder"
else
    echo
fi
