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
