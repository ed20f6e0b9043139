#!/usr/bin/env bats
# The suites run side by side, so none of them may end a process of another.
load ../helper

@test "a suite that stops its servers spares a process that has taken over an old ID" {
    sleep 60 3>&- &
    local other=$!
    # shellcheck disable=SC2016 # the other shell expands them
    ETCD='' run -0 bash -c '. "$1/tests/lib/servers.bash"
        sleep 60 &
        own=$! pids=("$2" $!)
        stop_servers
        [ ! -e "/proc/$own" ]' suite "$ROOT" "$other"
    kill "$other"
    local status=0
    wait "$other" || status=$?
    is 143 "$status" # SIGTERM, and not the suite's SIGKILL
}
