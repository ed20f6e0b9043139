#!/bin/bash
# Reads the paths of changed files, and selects long suites and end-to-end files by
# tests/subjects.txt. Prints each name on a line, followed by a reason if it is not selected.
#   git diff --name-only COMMIT | tests/lib/select.sh fuzz tests/e2e/chart/values.bats
set -euo pipefail
cd "$(dirname "$0")/../.."

changed=$(cat)

declare -A subjects=()
while read -r name paths; do
    [[ $name != *.bats ]] || name=tests/e2e/$name
    subjects[$name]=$paths
done < <(grep -vE '^(#|$)' tests/subjects.txt)

# The READMEs inside the source tree are no subject of a test.
has_changed() { # PATH...
    local path file
    for path; do
        while read -r file; do
            [[ $file != "$path" && ($file != "$path"/* || $file == */README.md) ]] || return 0
        done <<<"$changed"
    done
    return 1
}

# Prints an end-to-end file and the helpers that it loads, except the two that most tests share.
own_files() { # NAME
    [[ $1 != *.bats ]] || {
        echo "$1"
        sed -nE '/^load \.\.\/(helper|docker)$/d; s,^load \.\./(.*),tests/e2e/\1.bash,p' "$1"
    }
}

for name; do
    paths=${subjects[$name]:-}
    # shellcheck disable=SC2046,SC2086 # paths
    if [[ $paths == proof ]]; then
        echo "$name which only \`make proof\` runs"
    elif [[ -z $paths ]] || has_changed $paths $(own_files "$name"); then
        echo "$name"
    else
        echo "$name whose subject has not changed"
    fi
done
