#!/usr/bin/env bats
# The tests that `make test CHANGED=1` selects.
# bats file_tags=first

change() { # PATH...
    selected=$(printf '%s\n' "$@" | "$BATS_TEST_DIRNAME/../../lib/affected.sh")
    echo "$selected"
}
selects() { grep -qx "$1" <<<"$selected"; }
omits() { ! selects "$1"; }

@test "a module selects the unit tests of its direct and indirect users" {
    change node/storage/kvdb/kvdb.h
    selects 'unit kvdb'
    selects 'unit mvcc'
    selects 'unit watch'
    omits 'unit raft'
    omits 'e2e .*'
}

@test "a file belongs to the innermost module around it" {
    change node/base/pflag/pflag.h
    selects 'unit cli'
    omits 'unit raft'
    change node/base/admission/new.c
    selects 'unit raft'
}

@test "a feature selects its tests, and those of features that need it" {
    change node/features/gateway/key.c node/state/hookdef/hookdef.c
    selects 'unit gateway'
    selects 'unit proxy'
    selects 'e2e tests/e2e/gateway/json.bats'
    selects 'e2e tests/e2e/console/pages.bats'
    selects 'e2e tests/e2e/webhooks/basic.bats'
    omits '.*witness.*'
}

@test "a test selects only itself, and documents and deleted tests select nothing" {
    change tests/unit/raft/scenarios/new.txt tests/e2e/api/{basic,deleted}.bats \
        node/features/audit/README.md docs/console.png
    [ "$selected" = $'e2e tests/e2e/api/basic.bats\nunit raft' ]
}
