#!/usr/bin/env bats
# A node starts, does ordinary work, and restarts.
load machine

@test "a node serves a put and a get, and has its keys after a restart" {
    start_node
    wait_for 60 guest cofrectl put color blue
    write_keys 0 20 10000
    stop_node TERM 143
    start_node
    wait_for 60 prints blue cofrectl get color --print-value-only
    guest client check 0 20 10000
}
