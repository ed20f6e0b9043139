#!/bin/sh
# Prints the commit of the previous release, which tests/previous_release.txt names. Fails if this
# checkout does not have it among its ancestors.
set -eu
cd "$(dirname "$0")/../.."

commit=$(tr -d '[:space:]' <tests/previous_release.txt)
git merge-base --is-ancestor "$commit" HEAD 2>/dev/null || {
    echo "tests/previous_release.txt: \"$commit\" is not in the history of this checkout;" \
        "a shallow clone needs: git fetch --unshallow" >&2
    exit 1
}
git rev-parse "$commit^{commit}"
