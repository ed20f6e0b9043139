#!/bin/bash
# Checks that a changed product has a new version, and that the files which name a version follow
# VERSION. docs/CONTRIBUTING.md describes how to begin a new version.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

# Everything that ends up in the binaries, the image, the chart, the packages or the compose files.
PRODUCT=(node client deploy helm Makefile Dockerfile .dockerignore compose.yml .env.example ':!*.md')

version=$(<VERSION)
previous=$(tests/lib/previous_release.sh) || exit 1

# Compares with the working tree, including files that have not been added yet.
has_product_changed() { # COMMIT
    ! git diff --quiet "$1" -- "${PRODUCT[@]}" ||
        [[ -n $(git ls-files -o --exclude-standard -- "${PRODUCT[@]}") ]]
}

# Prints the newest commit that this checkout has received from the main branch: the one that it
# shares with origin, or without a remote, the one at which it was created. A checkout of
# a single commit, without a branch, has no commits of its own.
received_commit() {
    git merge-base HEAD origin/main 2>/dev/null ||
        git reflog show --format=%H main -- 2>/dev/null | tail -n 1 | grep . ||
        git symbolic-ref -q HEAD >/dev/null || git rev-parse HEAD
}

# Each check prints what is wrong, and nothing if it passes.

check_format() {
    [[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || echo "VERSION must have the form 1.2.3, but is \"$version\""
}

check_raised() {
    local released
    released=$(git show "$previous:VERSION")
    if [[ $version == "$released" ]]; then
        ! has_product_changed "$previous" ||
            echo "the product differs from the previous release, ${previous:0:8}, but VERSION is still $version"
    elif ! printf '%s\n' "$released" "$version" | sort -VC; then
        echo "VERSION is $version, which is lower than the previous release, $released"
    fi
}

# Whatever has reached the main branch is released. Work on top of it is the next release.
check_previous() {
    local received
    received=$(received_commit)
    if [[ -z $received ]]; then
        echo "cannot tell what has been released; run: git fetch origin main:refs/remotes/origin/main"
    elif ! git merge-base --is-ancestor "$received" "$previous" &&
        ! git diff --quiet "$previous" "$received" -- "${PRODUCT[@]}" && has_product_changed "$received"
    then
        echo "${received:0:8} has been released since ${previous:0:8}; raise VERSION, and run:" \
            "echo $received >tests/previous_release.txt"
    fi
}

check_chart() {
    local line
    for line in "version: $version" "appVersion: \"$version\""; do
        grep -qxF "$line" helm/cofre/Chart.yaml || echo "helm/cofre/Chart.yaml must have the line: $line"
    done
}

check_guide() {
    grep -qF "upgrade to version $version." docs/guides/upgrading.md ||
        echo "docs/guides/upgrading.md must describe the \"upgrade to version $version.\""
}

check_examples() {
    git grep -noE '(cofre:|cofre --version |cofre, version: )[0-9]+\.[0-9]+\.[0-9]+' -- '*.md' |
        grep -v "[: ]${version//./\\.}\$" | sed "s/\$/ is not version $version/"
}

passed=0 failed=0
for check in format raised previous chart guide examples; do
    problems=$("check_$check" 2>&1)
    if [[ -z $problems ]]; then
        passed=$((passed + 1))
    else
        echo "FAILED: ${problems//$'\n'/$'\n'FAILED: }"
        failed=$((failed + 1))
    fi
done
echo "version: $passed passed, $failed failed"
[[ $failed == 0 ]]
