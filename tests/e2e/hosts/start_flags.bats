#!/usr/bin/env bats
# deploy/init/flags.sh: the start scripts' parsing of the node's command line. A mock of the node
# prints its arguments and variables.
load ../helper

setup_file() {
    export BIN=$BATS_FILE_TMPDIR/bin
    mkdir -p "$BIN"
    ln -s "$COFRECTL" "$BIN/cofrectl"
    cat >"$BIN/cofre" <<SH
#!/bin/sh
[ "\$1" != --print-variables ] || exec "$COFRE" "\$@"
SH
    cat >>"$BIN/cofre" <<'SH'
env | grep ^ETCD_ | sort
for word; do echo "<$word>"; done
SH
    printf '#!/bin/sh\nexec busybox sh "%s/deploy/init/start.sh" "$@"\n' "$ROOT" \
        >"$BIN/cofre-start"
    chmod +x "$BIN/cofre" "$BIN/cofre-start"
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail -n 15 "$BATS_TEST_TMPDIR/log" 2>/dev/null || true
    [ -z "${NODE:-}" ] || kill "$NODE"
}

# Sets $output to the arguments and variables that SCRIPT passes to the node.
given() { # SCRIPT [SETTING=VALUE...] ARGUMENT...
    local script=$1 settings=()
    shift
    while [[ ${1:-} == [A-Z]*=* ]]; do
        settings+=("$1")
        shift
    done
    run -0 env -i PATH="$BIN:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" "${settings[@]}" \
        busybox sh "$ROOT/deploy/init/$script.sh" "$@"
}

# The node has data, so it starts without asking others.
starts() { # [SETTING=VALUE...] ARGUMENT...
    mkdir -p "$BATS_TEST_TMPDIR/data/member"
    touch "$BATS_TEST_TMPDIR/data/member/store.mdb"
    given start HostIP=192.0.2.2 ETCD_DATA_DIR="$BATS_TEST_TMPDIR/data" "$@"
}

# Checks the schemes of all client URLs and of all peer URLs that the node gets.
has_schemes() { # CLIENTS MEMBERS
    is "$1" "$(grep CLIENT_URLS= <<<"$output" | grep -o 'https*:' | sort -u | tr -d :)"
    is "$2" "$(grep -E 'PEER_URLS=|INITIAL_CLUSTER=' <<<"$output" | grep -o 'https*:' |
        sort -u | tr -d :)"
}

# Prints the schemes of client and peer URLs that the scripts determine.
schemes() { # [SETTING=VALUE] ARGUMENT...
    local setting=A=
    if [[ $1 == ETCD_* ]]; then
        setting=$1
        shift
    fi
    # shellcheck disable=SC2016 # for the other shell
    env -i PATH="$BIN:$PATH" "$setting" busybox sh -euc '. "$0/flags.sh"; . "$0/discover.sh"
        echo "$(scheme) $(scheme PEER_)"' "$ROOT/deploy/init" "$@"
}

# bats test_tags=access
@test "each TLS setting results in https:// URLs, as a flag or a variable" {
    local flag words dash expected
    for flag in cert-file=a.pem key-file=a.key trusted-ca-file=ca.pem client-crl-file=crl \
        client-cert-allowed-hostname=n auto-tls=true client-cert-auth=true \
        peer-cert-file=a.pem peer-key-file=a.key peer-trusted-ca-file=ca.pem \
        peer-crl-file=crl peer-cert-allowed-cn=n peer-cert-allowed-hostname=n \
        peer-auto-tls=true peer-client-cert-auth=true
    do
        expected="https http"
        [[ $flag != peer-* ]] || expected="http https"
        for dash in - --; do
            # The value is a separate argument. Boolean flags have none.
            words=("$dash${flag%%=*}")
            [[ $flag == *=true ]] || words+=("${flag#*=}")
            is "$expected" "$(schemes "${words[@]}")"
            is "$expected" "$(schemes "${words[@]}" --ui read --pre-vote)"
            is "$expected" "$(schemes --pre-vote "${words[@]}" --ui=read)"
            is "$expected" "$(schemes --ui read "$dash$flag")"
        done
        is "$expected" "$(schemes "ETCD_$(tr a-z- A-Z_ <<<"${flag%%=*}")=${flag#*=}")"
    done
    starts --auto-tls --peer-auto-tls
    has_schemes https https
    starts --peer-auto-tls --cert-file a.pem
    has_schemes https https
    starts --cert-file a.pem --key-file a.key
    has_schemes https http
}

# bats test_tags=access
@test "hostip-tls.yml has https:// URLs alone" {
    local words
    # The command of the service etcd.
    read -rd '' -a words < <(sed -n 's/^ *\(--.*\)/\1/p' "$ROOT/deploy/compose/hostip-tls.yml" |
        sed 's/\${ClientCA:-}//') || true
    is --cert-file "${words[0]}"
    starts "${words[@]}"
    has_schemes https https
}

# bats test_tags=access
@test "a cluster of one node with a TLS setting serves nothing without TLS" {
    local client peer port
    client=$(free_port) peer=$(free_port)
    mkdir "$BATS_TEST_TMPDIR/bin"
    ln -s "$COFRE" "$BATS_TEST_TMPDIR/bin/cofre"
    ln -s "$COFRECTL" "$BATS_TEST_TMPDIR/bin/cofrectl"
    (
        cd "$BATS_TEST_TMPDIR" || exit 1
        exec env PATH="$PWD/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
            COFRE_HOSTS=localhost COFRE_CLIENT_PORT="$client" COFRE_PEER_PORT="$peer" \
            busybox sh "$ROOT/deploy/init/start.sh" --auto-tls --peer-auto-tls
    ) >"$BATS_TEST_TMPDIR/log" 2>&1 3>&- </dev/null &
    NODE=$!
    wait_for 60 curl -skf "https://localhost:$client/health"
    for port in "$client" "$peer"; do
        curl -skf "https://localhost:$port/version"
        run ! curl -sf --max-time 5 "http://localhost:$port/version"
    done
    is "https://localhost:$peer,https://localhost:$client" \
        "$("$COFRECTL" --endpoints="https://localhost:$client" --insecure-skip-tls-verify \
            --insecure-transport=false member list | cut -d, -f4,5 | tr -d ' ')"
}

@test "similar settings do not enable TLS" {
    starts
    has_schemes http http
    starts --auto-tls=false --peer-auto-tls=0 --cert-file= --client-cert-auth=F
    has_schemes http http
    starts ETCD_AUTO_TLS=0 ETCD_PEER_AUTO_TLS=False
    has_schemes http http
    starts 'ETCD_AUTO_TLS="true"' ETCD_PEER_AUTO_TLS=1
    has_schemes https https
    starts --cors --auto-tls --audit-log-prefix="a --peer-cert-file b" \
        --audit-log "/a --config-file --force-new-cluster"
    has_schemes http http
    has "$output" $'<--cors>\n<--auto-tls>\n<--audit-log-prefix=a --peer-cert-file b>
<--audit-log>\n</a --config-file --force-new-cluster>'
}

@test "a flag overrides its variable, and other flags are passed unchanged" {
    starts ETCD_NAME=x ETCD_CERT_FILE=x -name a --cert-file='c d=e' '' --cors '*' ''
    has "$output" "ETCD_NAME=a"
    has "$output" "ETCD_CERT_FILE=c d=e"
    is "<--data-dir=$BATS_TEST_TMPDIR/data> <> <--cors> <*> <>" \
        "$(grep '^<' <<<"$output" | xargs -d '\n')"
}

@test "a configuration file is the node's alone; --force-new-cluster in both forms" {
    starts -config-file /c.yml --ui read
    is "ETCD_CONFIG_FILE=/c.yml
ETCD_DATA_DIR=$BATS_TEST_TMPDIR/data
<--ui>
<read>" "$output"
    starts --force-new-cluster
    has "$output" ETCD_FORCE_NEW_CLUSTER=true
    starts --force-new-cluster=false
    has "$output" ETCD_INITIAL_CLUSTER_STATE=auto
}

@test "the scripts of pods and of other images' containers read flags alike" {
    given run -data-dir /d --listen-client-urls http://h:1 --ui read
    is "ETCD_DATA_DIR=/d ETCD_LISTEN_CLIENT_URLS=http://h:1 <--ui> <read>" \
        "$(xargs <<<"$output")"
    mkdir -p "$BATS_TEST_TMPDIR/data/member"
    touch "$BATS_TEST_TMPDIR/data/member/store.mdb"
    given pod HostIP=192.0.2.2 COFRE_USERS=on set --data-dir "$BATS_TEST_TMPDIR/data" --auto-tls
    output=$(grep -v '^{' <<<"$output")
    has_schemes https http
    has "$output" "ETCD_AUTH_FILE=$ROOT/deploy/init/root.yaml"
}

@test "hosts are compared as addresses, and URLs keep the spelling of the list" {
    starts HostIP=fd97::2 COFRE_HOSTS=fd97::1,fd97:0:0:0:0:0:0:2,fd97::3
    has "$output" 'ETCD_INITIAL_ADVERTISE_PEER_URLS=http://[fd97:0:0:0:0:0:0:2]:2380'
    starts COFRE_HOSTS=192.0.2.1,::ffff:192.0.2.2,192.0.2.3
    has "$output" 'ETCD_NAME=::ffff:192.0.2.2'
    run -1 env -i PATH="$BIN:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" HostIP=fd97::2 \
        COFRE_HOSTS=fd97::1,fd97::2,fd97:0::2 cofre-start
    has "$output" "COFRE_HOSTS contains fd97::2 more than once"
    for hosts in 192.0.2.2,192.0.2.002 a=192.0.2.2:2380,b=192.0.2.2:02380; do
        run -1 env -i PATH="$BIN:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" COFRE_HOSTS="$hosts" cofre-start
        has "$output" "COFRE_HOSTS contains 192.0.2.2 more than once"
    done
}
