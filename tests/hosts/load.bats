#!/usr/bin/env bats
# Ordinary work that needs some memory. gVisor reports memory differently from Linux, and a node
# that believes it rejects such work.
load machine

@test "a node lists 16 MB, and sends them to a watcher when they are deleted" {
    start_node
    write_keys 0 12 1000000
    prints '200 16' client list
    guest 'cofrectl watch --prefix test/ --prev-kv --rev 14 >/run/events 2>&1 &'
    prints 12 cofrectl del --prefix test/ --command-timeout 5m
    wait_for 60 prints 12 "grep -c '^DELETE$' /run/events"
}

@test "a node deletes 50,000 keys in one request" {
    start_node
    guest 'for i in $(seq 400); do { echo; seq 125 | sed "s,.*,put many/$i/& v,"; echo; echo; } |' \
        'cofrectl txn --command-timeout 5m >/dev/null || exit; done'
    prints 50000 cofrectl del --prefix many/ --command-timeout 5m
}
