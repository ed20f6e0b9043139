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

# A dry run is enough, because lint rejects includes from modules that a build does not link.
@test "the minimal build is the same without the features' directories" {
    plan() { MAKEFLAGS='' make -n FEATURES= BUILD=build SYSTEM_LIBS= all libraries; }
    cd "$BATS_TEST_TMPDIR"
    cp -R "$ROOT"/{Makefile,VERSION,node} .
    ln -s "$ROOT"/{client,deploy} .
    plan >with
    rm -r node/features/*/
    plan >without
    grep -q node/server/main.c without
    diff with without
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
