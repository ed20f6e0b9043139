#!/usr/bin/env bats
# A node stays within a limit of cgroup v2, which also counts socket buffers and huge pages.
load machine

@test "huge pages do not make an idle node with 1,000 connections grow" {
    khugepaged=/sys/kernel/mm/transparent_hugepage/khugepaged
    guest limit_memory 128
    start_node
    open_watches 1000
    before_kib=$(guest node_heap_kib)
    # The scan that is in progress may have passed the node already.
    scans=$(($(guest cat $khugepaged/full_scans) + 2))
    guest "echo 10 >$khugepaged/scan_sleep_millisecs"
    wait_for 60 guest "[ \$(cat $khugepaged/full_scans) -ge $scans ]"
    after_kib=$(guest node_heap_kib)
    echo "from $before_kib to $after_kib KiB"
    ((after_kib < before_kib + 8192))
    write_keys 0 1 10
}

@test "200 stalled watchers do not get a node with 128 MiB killed" {
    guest limit_memory 128
    start_node
    open_watches 200
    write_keys 0 100 100000
    guest client check 0 100 100000
    prints running node_state
}

# The list has 32 MB, and building it takes several times as much.
@test "a node follows its memory limit when it is cut, and when it is raised" {
    guest limit_memory 700
    start_node
    write_keys 0 240 100000
    guest limit_memory 64
    wait_for 30 guest "grep 'the memory limit has changed' /run/node.log"
    prints '429 0' client list

    # After this restart, the node has never had more than 64 MiB.
    stop_node TERM 143
    start_node
    prints '429 0' client list
    guest limit_memory 700
    wait_for 30 prints '200 32' client list
}
