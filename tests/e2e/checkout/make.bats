#!/usr/bin/env bats
# Incremental builds.
# bats file_tags=first
load ../helper

@test "a changed header recompiles its objects, with any spelling of BUILD" {
    local build
    cd "$ROOT"
    for build in "$BUILD" "$(realpath --relative-to=. "$BUILD")" \
        "./$(realpath --relative-to=. "$BUILD")/"; do
        make -n -W node/storage/mvcc/internal.h BUILD="$build" all |
            grep -F "node/storage/mvcc/read.c"
    done
}

@test "git and Docker ignore the secrets that the manual creates in the checkout" {
    local list file
    for list in .gitignore .dockerignore; do
        git init -q "$BATS_TEST_TMPDIR/$list"
        cp "$ROOT/$list" "$BATS_TEST_TMPDIR/$list/.gitignore"
        for file in .env backup.key ca.key secrets/backup.pub deploy/compose/{.env,ca/ca.key}; do
            git -C "$BATS_TEST_TMPDIR/$list" check-ignore "$file"
        done
    done
}
