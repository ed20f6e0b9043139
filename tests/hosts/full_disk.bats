#!/usr/bin/env bats
# Another program fills the file system of the data directory.
load machine

# A status from 128 on means that a signal has killed the node.
has_exited_with_the_cause() {
    local status
    status=$(guest node_state)
    echo "exit status: $status"
    ((status >= 1 && status < 128)) || return 1
    guest "grep -Ei '\"level\":\"(error|fatal)\".*(no space left|disk is full)' /run/node.log"
}

@test "on a full disk a node logs the cause, and starts with all its keys when there is space" {
    start_node
    write_keys 0 20 200000
    guest disk_fill
    guest write_until_failure 20 200000
    count=$((20 + $(guest acknowledged)))
    wait_for 60 guest node_has_exited
    has_exited_with_the_cause

    # A supervisor restarts the node before anyone frees space. It may have reserved enough to run.
    guest disk_fill
    guest node_start
    node_settles
    guest node_signal KILL || true
    wait_for 60 guest node_has_exited
    prints 137 node_state || has_exited_with_the_cause

    guest disk_free
    start_node
    guest client check 0 "$count" 200000
    write_keys "$count" 5 200000
}
