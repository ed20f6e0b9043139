#!/usr/bin/env bats
# Two hosts with a witness, set up by COFRE_HOSTS and COFRE_WITNESS alone. Each host is a network
# namespace; the folder of the witness is the same for both.
# bats file_tags=safety
load ../helper
load ../hosts
load ../kit

NET=10.97.87

setup_file() {
    kit_begin 3
    mkdir "$DIR/nas"
}

teardown_file() {
    kit_end
}

start_host() { # NUMBER COUNT
    start "$1" COFRE_HOSTS="$(all "$2")" COFRE_WITNESS="$DIR/nas/cofre" \
        ETCD_DATA_DIR="$DIR/$1/data"
}

# Runs cofre-leave or cofre-recover for the node of a host.
kit_command() { # NUMBER WORD...
    ETCD_DATA_DIR="$DIR/$1/data" on "$1" host "${@:2}"
}

metrics() { # NUMBER
    in_ns hub curl -s "http://$NET.$1:2379/metrics"
}

counts_on_witness() { # NUMBER
    metrics "$1" | grep -x 'cofre_witness_available 1'
}

@test "two hosts form a cluster, and either may fail" {
    start_host 1 2
    start_host 2 2
    wait_for 60 voters "$NET.1" "$NET.2"
    wait_for 30 counts_on_witness 1
    wait_for 30 counts_on_witness 2
    host_end 1
    wait_for 30 on 2 put /one 1
    start_host 1 2
    wait_for 30 value 1 /one 1
}

@test "the links are cut: the same host serves before and after" {
    wait_for 30 hashes_agree 1 2
    cut_way 1 2
    cut_way 2 1
    wait_for 30 writes_somewhere /two 2
    heal 1 2
    wait_for 30 value 1 /two 2
    wait_for 30 value 2 /two 2
}

writes_somewhere() { # KEY VALUE
    on 1 put "$@" || on 2 put "$@"
}

@test "a host that has lost its data gets them from the other" {
    wait_for 30 hashes_agree 1 2
    host_end 1
    rm -r "$DIR/1"
    wait_for 30 on 2 put /three 3
    start_host 1 2
    wait_for 60 value 1 /three 3
    wait_for 60 voters "$NET.1" "$NET.2"
    wait_for 30 counts_on_witness 1
}

@test "a third host joins, and the witness leaves" {
    start_host 3 3
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    wait_for 30 value 3 /three 3
    wait_for 30 grep -q 'switched to witness 0' "$DIR/3.log" "$DIR/1.log"
    # Otherwise the alert would report a witness that is not needed.
    has_lines 0 '^cofre_witness' metrics 3
}

@test "three hosts become a pair, and the pair one node" {
    kit_command 3 leave
    host_end 3
    wait_for 60 voters "$NET.1" "$NET.2"
    wait_for 30 counts_on_witness 1
    kit_command 2 leave
    host_end 2
    wait_for 60 voters "$NET.1"
    host_end 1
    rm -r "$DIR/nas/cofre"
    start_host 1 1
    wait_for 30 on 1 put /four 4
}

@test "one node becomes a pair; when the host with newer data is lost, the other recovers" {
    rm -r "$DIR/2"
    start_host 2 2
    wait_for 60 voters "$NET.1" "$NET.2"
    wait_for 30 counts_on_witness 1
    wait_for 30 counts_on_witness 2
    host_end 1
    wait_for 30 on 2 put /lost 5
    host_end 2
    rm -r "$DIR/2"
    : >"$DIR/1.log"
    start_host 1 2
    wait_for 30 grep -q 'this member cannot become the leader' "$DIR/1.log"
    kit_command 1 recover --yes
    wait_for 30 on 1 put /six 6
    start_host 2 2
    wait_for 60 value 2 /four 4
    value 2 /lost ""
    wait_for 60 counts_on_witness 2
}
