#!/bin/bash
# Prints the third-party archives that are linked into cofre and cofrectl:
#   deploy/release/linked.sh BUILD
set -euo pipefail

build=$(realpath "${1:?usage: deploy/release/linked.sh BUILD}")
# Paths in the linker's map files are relative to the checkout.
cd "$(dirname "$0")/../.."
# The first part of a map file lists each archive from which an object was linked.
awk '/^Discarded input sections/ { nextfile }
    match($0, /^[^ (]*\.a\(/) { print substr($0, 1, RLENGTH - 1) }' \
    "$build/cofre.map" "$build/cofrectl.map" | grep -v '/rel/[^/]*$' | sort -u |
    xargs realpath | LC_ALL=C sort -u
