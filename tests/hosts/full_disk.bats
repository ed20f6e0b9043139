#!/usr/bin/env bats
# Another program fills the file system of the data directory.
load machine

# A status from 128 on means that a signal has killed the node.
has_exited_with_the_cause() {
    guest '[ "$(node_state)" -ge 1 ] && [ "$(node_state)" -lt 128 ] || ! node_state'
    guest "grep -E '\"level\":\"(error|fatal)\".*No space left' /run/node.log"
}

@test "on a full disk a node logs the cause, and starts with all its keys when there is space" {
    start_node
    guest client write 0 20 200000
    guest disk_fill
    run -1 guest 'echo 0 >/run/acknowledged; client write 20 2000 200000 >>/run/acknowledged'
    count=$((20 + $(guest acknowledged)))
    wait_for 60 guest '[ "$(node_state)" != running ]'
    has_exited_with_the_cause

    # A supervisor restarts the node before anyone frees space. It may have reserved enough to run.
    guest disk_fill
    guest node_start
    node_settles
    guest node_signal KILL || has_exited_with_the_cause
    wait_for 60 guest '[ "$(node_state)" != running ]'

    guest disk_free
    start_node
    guest client check 0 "$count" 200000
    guest client write "$count" 5 200000
}
