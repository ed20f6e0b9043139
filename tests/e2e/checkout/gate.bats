#!/usr/bin/env bats
# How the gate counts results and keeps parallel tests apart, and how CI selects the long suites.
# bats file_tags=first
load ../helper

# Prints the summary of one suite with this exit status and output.
summary_of() { # strict|lenient STATUS LINE...
    local work
    work=$(mktemp -d -p "$BATS_TEST_TMPDIR")
    echo "$2 0" >"$work/suite.status"
    printf '%s\n' "${@:3}" >"$work/suite.log"
    work=$work bash -c '. "$ROOT/tests/lib/summary.bash"; count suite "$0"; summarize' "$1"
}

select_after() { # CHANGED-PATH NAME...
    echo "$1" | "$ROOT/tests/lib/select.sh" "${@:2}"
}

@test "a skipped test is counted, and fails the gate" {
    local skipping=("left out: no etcd" "e2e: 5 passed, 0 failed")
    run -0 summary_of lenient 0 "${skipping[@]}"
    is "5 passed, 0 failed, 1 skipped" "${lines[-1]}"
    run -1 summary_of strict 0 "${skipping[@]}"
    is "5 passed, 1 failed, 0 skipped" "${lines[-1]}"
    has "$output" "left out of suite: no etcd"
    run -1 summary_of strict 0 "left out of lint: cppcheck" "7 passed, 0 failed, 1 skipped"
    run -0 summary_of strict 0 "7 passed, 0 failed, 0 skipped"
}

@test "a suite fails if it is aborted or runs no test" {
    run -1 summary_of lenient 143 "e2e: 5 passed, 0 failed"
    run -1 summary_of lenient 0 "e2e: 0 passed, 0 failed"
    run -1 summary_of lenient 0 ""
}

@test "a long test is selected by its subject, its own file and its helpers" {
    local path file=tests/e2e/chart/values.bats
    for path in helm/cofre/values.yaml "$file" tests/e2e/chart.bash; do
        is "$file" "$(select_after "$path" "$file")"
    done
    for path in node/server/main.c helm/cofre/files/README.md helm/cofre/filesystem tests/e2e/helper.bash ""; do
        has "$(select_after "$path" "$file")" "has not changed"
    done
    is crash "$(select_after "" crash)"
}

@test "end-to-end tests that are too late to start are counted as skipped" {
    local file=$BATS_TEST_TMPDIR/late.bats
    printf '@test "%s" { false; }\n' one two >"$file"
    run_before() { TAGS='' WITHOUT_TAGS='' PEERS=0 TESTS_START_BY=$1 "$ROOT/tests/e2e.sh" "$file"; }
    run -0 run_before 1
    run -0 summary_of lenient 0 "${lines[@]}"
    has "$output" "late.bats, because CI had no time left to start it (2 times)"
    is "0 passed, 0 failed, 2 skipped" "${lines[-1]}"
    run -1 run_before $((EPOCHSECONDS + 86400))
    is "e2e: 0 passed, 2 failed" "${lines[-1]}"
}

@test "every name and path in tests/subjects.txt exists" {
    local name paths path
    cd "$ROOT"
    while read -r name paths; do
        [ -f "tests/e2e/$name" ] || grep -q "^suite_$name()" tests/lib/suites.bash
        for path in ${paths#proof}; do ls -d "$path"; done
    done < <(grep -vE '^(#|$)' tests/subjects.txt)
}

@test "every port of a range is checked and reserved" {
    local port
    port_is_free() { (($1 % 8 < 2)); }
    for _ in {1..12}; do
        port=$(free_port 2)
        is 0 $((port % 8))
    done
    (
        flock 9
        grep -x "$((port + 1)) $$" "$PORT_LIST"
    ) 9>>"$PORT_LIST"
}

# bats ignores a line that it does not recognize, so a typo would take a test out of the gate.
@test "every tag is spelled correctly" {
    local tag='(first|safety|access)'
    is "" "$(grep -hE '^\s*#\s*bats\b.*tag' "$ROOT"/tests/e2e/*/*.bats |
        grep -vxE "# bats (file|test)_tags=$tag(,$tag)*")"
}
