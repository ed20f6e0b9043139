#!/usr/bin/env bats
# The request of a pod to the API server for the number of replicas.
# bats file_tags=safety
load ../helper
load ../api_server

setup_file() {
    cd "$BATS_FILE_TMPDIR" || return 1
    api_start 127.0.0.1
    api_says 5 '{"kind":"Scale","spec":{"replicas":5}}'
    api_says none '{"kind":"Scale","spec":{}}'
    api_says other '{"kind":"Status"}'
    export KUBERNETES_SERVICE_HOST=127.0.0.1 KUBERNETES_SERVICE_PORT=$API_PORT
    wait_for 10 replicas 5
}

teardown_file() {
    kill "$(cat "$BATS_FILE_TMPDIR/api.pid")"
}

replicas() { # STATEFULSET
    "$COFRECTL" replicas "$1" --credentials "$BATS_FILE_TMPDIR/credentials"
}

refuses() { # TEXT STATEFULSET
    run replicas "$2"
    [ "$status" != 0 ]
    has "$output" "$1"
}

@test "replicas: the API server's answers" {
    is 5 "$(replicas 5)"
    # The API server omits a number that is 0.
    is 0 "$(replicas none)"
    refuses "did not return a Scale object" other
}

@test "replicas: invalid and untrusted answers are refused" {
    local nobody
    nobody=$(free_port)
    KUBERNETES_SERVICE_PORT=$nobody refuses "127.0.0.1:$nobody" 5
    KUBERNETES_SERVICE_HOST='' refuses "only in a Kubernetes pod" 5
    run "$COFRECTL" replicas 5 --credentials "$BATS_TEST_TMPDIR"
    [ "$status" != 0 ]
    has "$output" "its service account token"
    cp "$BATS_FILE_TMPDIR"/credentials/* "$BATS_TEST_TMPDIR"
    "$COFRECTL" cert ca --dir "$BATS_TEST_TMPDIR/other"
    cp "$BATS_TEST_TMPDIR/other/ca.pem" "$BATS_TEST_TMPDIR/ca.crt"
    run "$COFRECTL" replicas 5 --credentials "$BATS_TEST_TMPDIR"
    [ "$status" != 0 ]
    has "$output" ertificate
}
