#!/usr/bin/env bats
# The gate's check of VERSION, in a small repository whose previous release is 0.9.0.
# bats file_tags=first
load ../helper

export GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com

set_version() { # VERSION
    echo "$1" >VERSION
    printf 'version: %s\nappVersion: "%s"\n' "$1" "$1" >helm/cofre/Chart.yaml
    echo "This page describes the upgrade to version $1." >docs/guides/upgrading.md
}

commit() {
    git add -A
    git commit -qm change
}

fails_with() { # TEXT
    run ! tests/version.sh
    has "$output" "$1"
}

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    git init -qb main repository
    cd repository || return
    mkdir -p node helm/cofre docs/guides tests/lib
    cp "$ROOT/tests/version.sh" tests/
    cp "$ROOT/tests/lib/previous_release.sh" tests/lib/
    touch node/main.c
    set_version 0.9.0
    commit
    git rev-parse HEAD >tests/previous_release.txt
}

@test "a changed product needs a higher version, and a changed document does not" {
    echo text >node/README.md
    tests/version.sh
    touch node/new.c
    fails_with "VERSION is still 0.9.0"
    commit
    fails_with "VERSION is still 0.9.0"
    set_version 0.8.0
    fails_with "lower than the previous release"
    set_version 0.10.0
    tests/version.sh
}

@test "the chart, the upgrade guide and the examples follow VERSION" {
    echo "docker push cofre:0.9.0" >README.md
    commit
    echo 0.10.0 >VERSION
    fails_with 'must have the line: appVersion: "0.10.0"'
    has "$output" "docs/guides/upgrading.md must describe"
    has "$output" "README.md:1:cofre:0.9.0 is not version 0.10.0"
}

@test "work on top of a release needs another version, with or without a remote" {
    local remote
    set_version 0.10.0
    commit
    for remote in kept removed; do
        git clone -q "$BATS_TEST_TMPDIR/repository" "../$remote"
        cd "../$remote"
        [ "$remote" = kept ] || git remote remove origin
        tests/version.sh
        echo change >node/main.c
        commit
        fails_with "echo $(git rev-parse HEAD^) >tests/previous_release.txt"
        git rev-parse HEAD^ >tests/previous_release.txt
        fails_with "VERSION is still 0.10.0"
        set_version 0.10.1
        tests/version.sh
    done
}

@test "a checkout that does not know the main branch cannot pass" {
    git branch feature
    git clone -q --single-branch -b feature . ../single
    cp tests/previous_release.txt ../single/tests/
    cd ../single
    fails_with "cannot tell what has been released"
    git checkout -q --detach
    tests/version.sh
    git checkout -q feature
    git fetch -q origin main:refs/remotes/origin/main
    tests/version.sh
}

@test "a previous release that is not in the history is an error" {
    echo 0123abc >tests/previous_release.txt
    fails_with "is not in the history"
}

@test "a new version recompiles every file that contains it" {
    local file plan
    cd "$ROOT"
    plan=$(make -n -W VERSION BUILD="$BUILD" all)
    for file in node/server/config/version.c client/cli/core/root.c; do has "$plan" "$file"; done
}
