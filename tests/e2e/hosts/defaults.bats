#!/usr/bin/env bats
# deploy/init/defaults.sh and client.sh: commands of the kit that are run by hand use the settings
# of the systemd service.
load ../helper
load ../hosts
load ../kit

NET=10.97.57

teardown() {
    [ -n "${TAG:-}" ] || return 0
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || tail -n 15 "$DIR"/*.log | cut -c1-300
    kit_end
}

# Prints the value that the variable V gets from a file with this text.
value_of() { # TEXT [VARIABLE=VALUE]
    printf '%b' "$1" >"$BATS_TEST_TMPDIR/default"
    env COFRE_DEFAULTS="$BATS_TEST_TMPDIR/default" "${@:2}" busybox sh -euc \
        '. "$0"; printenv V || echo unset' "$ROOT/deploy/init/defaults.sh"
}

@test "the file is read as systemd reads it" {
    is 'root:a$b `c` $(d);e #f' "$(value_of 'V=root:a$b `c` $(d);e #f\n')"
    is "it's \"so\"" "$(value_of "V=it's \"so\"")"
    is ' a\b ' "$(value_of "V=' a\\\\b '\n")"
    is 'a"$\c' "$(value_of 'V="a\\"\\$\\c"\n')"
    is 'a,b' "$(value_of 'V=a,\\\nb\n')"
    is $'a\nW=b' "$(value_of 'V="a\nW=b"\n')"
    is last "$(value_of 'V=first\r\n\r\n  V = last \r\n#V=a\n;V=b\nno setting\n')"
    is "" "$(value_of 'V=first\nV=\n')"
    is unset "$(value_of "# it's empty\n")"
    is own "$(value_of 'V=file\n' V=own)"
}

# bats test_tags=access
@test "a comment after a value gets a warning, which does not show the value" {
    local warning='the value of ETCD_NAME includes a #'
    PATH=$(dirname "$COFRECTL"):$PATH
    has "$(value_of 'ETCD_NAME=a # the first\n' 2>&1)" "$warning"
    has "$(value_of 'ETCD_NAME="a" # the first\n' 2>&1)" "$warning"
    has "$(value_of 'ETCD_NAME= #none\n' 2>&1)" "$warning"
    # The service gets the variables from systemd, and cannot read the file.
    has "$(value_of '' 'ETCD_NAME=a # the first' 2>&1)" "$warning"
    [[ $(value_of 'ETCDCTL_USER=root:secret # mine\n' 2>&1) != *secret* ]]
    is unset "$(value_of '# ETCD_NAME=a # b\nETCDCTL_USER=root:a#b\n' 2>&1)"
}

kit() { # NUMBER COMMAND
    in_ns "$1" env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
        COFRE_DEFAULTS="$DIR/$1.default" busybox sh "$ROOT/deploy/init/$2.sh"
}

# Host 1 needs no certificates from clients, host 2 does, and host 3 makes its own.
# bats test_tags=safety
@test "cofre-start, cofre-recover and cofre-leave with TLS, users and another port" {
    local i
    kit_begin 3
    "$COFRECTL" cert ca --dir "$DIR"
    "$COFRECTL" cert node node "$NET".{1,2,3} --dir "$DIR"
    for i in 1 2 3; do
        printf '%s\n' COFRE_HOSTS="$(all 3)" COFRE_CLIENT_PORT=4379 "ETCD_DATA_DIR=$DIR/$i/data" \
            'ETCDCTL_USER=root:a$b c' ETCD_BCRYPT_COST=4 ETCD_PEER_CERT_FILE="$DIR/node.pem" \
            ETCD_PEER_KEY_FILE="$DIR/node.key" ETCD_PEER_TRUSTED_CA_FILE="$DIR/ca.pem" \
            >"$DIR/$i.default"
    done
    printf '%s\n' ETCD_CERT_FILE="$DIR/node.pem" ETCD_KEY_FILE="$DIR/node.key" |
        tee -a "$DIR/1.default" >>"$DIR/2.default"
    echo ETCD_TRUSTED_CA_FILE="$DIR/ca.pem" >>"$DIR/2.default"
    echo ETCD_AUTO_TLS=true >>"$DIR/3.default"
    for i in 1 2 3; do start "$i" COFRE_DEFAULTS="$DIR/$i.default"; done
    as_root() { on 1 --endpoints "https://$NET.1:4379" --cacert "$DIR/ca.pem" --user 'root:a$b c' "$@"; }
    wait_for 60 has_lines 3 'started.*:4379' as_root member list
    as_root user add 'root:a$b c'
    as_root auth enable
    has "$(kit 1 recover 2>&1 || true)" "there is nothing to recover"
    wait_for 30 kit 3 leave
    wait_for 30 kit 2 leave
    wait_for 10 has_lines 1 started as_root member list
}
