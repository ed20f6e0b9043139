#!/usr/bin/env bats
# What a host without data tells the members while it waits for its cluster.
# bats file_tags=safety
load ../helper

teardown() {
    show_logs
    cluster_stop
}

post() { # PATH
    curl -sS -w '%{http_code}' --max-time 10 -d '' "$(peer_url 1)$1"
}

# A follower may still take this host for its leader, and reads 404 as "lease not found".
@test "a host without data does not report forwarded leases as expired" {
    cluster_init 3 --initial-cluster-state auto
    node_start 1
    wait_for 30 post /leases
    is $'this host has no data yet\n503' "$(post /leases)"
    is $'this host has no data yet\n503' "$(post /leases/internal)"
}
