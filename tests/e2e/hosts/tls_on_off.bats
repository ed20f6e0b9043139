#!/usr/bin/env bats
# Members without TLS are migrated to TLS and back, all at once or one after the other.
# bats file_tags=access
load ../helper
load ../hosts
load ../kit

NET=10.97.63

setup_file() {
    kit_begin 3
    supervise
    "$COFRECTL" cert ca --dir "$DIR"
    "$COFRECTL" cert node node "$NET".{1,2,3} --dir "$DIR"
}

teardown_file() {
    kit_end
}

setup() {
    TLS=(ETCD_PEER_CERT_FILE="$DIR/node.pem" ETCD_PEER_KEY_FILE="$DIR/node.key"
        ETCD_PEER_TRUSTED_CA_FILE="$DIR/ca.pem" ETCD_PEER_CLIENT_CERT_AUTH=true)
    local i
    for i in 1 2 3; do start "$i" COFRE_HOSTS="$(all 3)"; done
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    on 1 put /kept "$BATS_TEST_NUMBER"
}

secure() { # each knows the others by https:// alone, and accepts nothing else
    local i
    for i in 1 2 3; do
        has_lines 3 "started, .*, https://$NET.[123]:2380, http://$NET.[123]:2379, false" \
            on "$i" member list --consistency=s || return 1
        ! in_ns hub curl -sf --max-time 2 "http://$NET.$i:2380/version" || return 1
    done
    on 2 endpoint health --cluster
}

clear_hosts() {
    local i
    for i in 1 2 3; do
        host_end "$i"
        rm -r "${DIR:?}/$i"
    done
}

# Restarts a host without TLS settings.
restart_plain() { # NUMBER SETTING=VALUE...
    host_end "$1"
    start "$1" COFRE_HOSTS="$(all 3)" "${@:2}"
}

@test "all hosts at once, and back by the setting that the log names" {
    local i
    for i in 1 2 3; do host_end "$i"; done
    for i in 1 2 3; do start "$i" COFRE_HOSTS="$(all 3)" "${TLS[@]}"; done
    wait_for 90 secure
    value 3 /kept "$BATS_TEST_NUMBER"
    for i in 1 2 3; do host_end "$i"; done
    for i in 1 2 3; do restart_plain "$i"; done
    wait_for 30 grep -q ETCD_PEER_ALLOW_PLAINTEXT=true "$DIR/3.log"
    run ! on 3 --command-timeout=1s put /plain 1
    for i in 1 2 3; do restart_plain "$i" ETCD_PEER_ALLOW_PLAINTEXT=true; done
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    value 3 /kept "$BATS_TEST_NUMBER"
    clear_hosts
}

@test "one host after the other, and back: a majority serves all the time" {
    local i
    for i in 1 2 3; do
        host_end "$i"
        wait_for 20 on $((i % 3 + 1)) put /while "$i"
        start "$i" COFRE_HOSTS="$(all 3)" "${TLS[@]}" ETCD_PEER_ALLOW_PLAINTEXT=$((i == 3))
        wait_for 30 on "$i" put /while "$i"
        wait_for 30 on "$i" endpoint health --cluster
    done
    wait_for 90 secure
    value 3 /kept "$BATS_TEST_NUMBER"
    : >"$DIR/3.log"
    restart_plain 3 ETCD_PEER_ALLOW_PLAINTEXT=true
    wait_for 30 grep -q "member update" "$DIR/3.log"
    # shellcheck disable=SC2046 # words
    wait_for 30 on 1 $(grep -o -m1 'member update [^"]*' "$DIR/3.log")
    wait_for 30 on 3 put /while 3
    for i in 2 1; do
        restart_plain "$i" ETCD_PEER_ALLOW_PLAINTEXT=true
        wait_for 30 on "$i" put /while "$i"
    done
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
}
