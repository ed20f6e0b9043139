#!/usr/bin/env bats
# Acknowledged writes survive a crash that happens while a client writes.
load machine

@test "acknowledged writes survive kill -9" {
    start_node
    start_writer 3000
    stop_node KILL 137
    count=$(guest acknowledged)
    start_node
    guest client check 0 "$count" 3000
}

@test "acknowledged writes survive a reset of the machine" {
    start_node
    start_writer 3000
    count=$(guest acknowledged)
    power_off
    boot
    start_node
    guest client check 0 "$count" 3000
}
