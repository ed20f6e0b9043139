#!/usr/bin/env bats
# Large deletions must fit into every member, whichever one admits them.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

# Deleting each thousand of these keys takes 10 MB.
fill() { # PREFIX THOUSANDS
    local i pad
    pad=$(printf '%010000d' 0)
    for i in $(seq $((10 * $2))); do
        { echo && seq -f "put $1$i-%g-$pad v" 100 && printf '\n\n'; } |
            ctl_on 1 txn --command-timeout 60s >/dev/null
    done
}

@test "a deletion that a stopped member could not apply is rejected" {
    local i
    cluster_init 3 --election-timeout 5000
    for i in 1 2; do node_start "$i"; done
    (ulimit -S -d 262144 && node_start 3)
    for i in 1 2 3; do wait_for 60 node_healthy "$i"; done
    ctl_on 1 member ok-to-stop --wait 60
    node_stop 3
    wait_for 60 ctl_on 1 put other 1
    fill a/ 13
    run -1 ctl_on 1 del a/ --prefix --command-timeout 60s
    has "$output" memory
    is 100 "$(ctl_on 1 del a/1- --prefix --command-timeout 60s)"
}
