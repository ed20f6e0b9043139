#!/bin/bash
# Reads the paths of changed files, and prints the tests that they affect: "unit MODULE" for
# unit tests that link a changed module, and "e2e FILE" for the tests of a changed feature.
#   git diff --name-only main | tests/lib/affected.sh
set -euo pipefail
cd "$(dirname "$0")/../.."

ask_make() { MAKEFLAGS='' make -s --no-print-directory "$@"; }

declare -A module_in=([node/features]=server [client/include]=client)
layers=$(ask_make layers)
while read -r directory module _; do
    module_in[$directory]=${module%:}
done <<<"$layers"

{
    modules=''
    while read -r path; do
        case $path in
        *.md) ;;
        tests/e2e/*.bats) [[ ! -f $path ]] || echo "e2e $path" ;;
        # Any unit test may include these headers, and all of them link base.
        tests/unit/*.h) modules+=' base' ;;
        tests/unit/*/*)
            IFS=/ read -r _ _ module _ <<<"$path"
            [[ ! -d tests/unit/$module ]] || echo "unit $module"
            ;;
        */*)
            while [[ $path == */* && -z ${module_in[$path]:-} ]]; do path=${path%/*}; done
            modules+=" ${module_in[$path]:-}"
            ;;
        esac
    done
    ask_make affected-tests OF="$modules"
} | LC_ALL=C sort -u
