# Starts the servers for the matrix: for each set-up a node and a proxy in front
# of it, of cofre or of etcd, with the same flags.
# shellcheck shell=bash

LISTENERS=(grpc http metrics members proxy)

# Prints the flags for the server's certificate and key.
setup_pair() { # SETUP
    case $1 in
    plain) ;;
    *-server | turned | locked) echo "--cert-file $1.pem --key-file $1.key" ;;
    rsa-list) echo "--cert-file odd-server.pem --key-file odd-server.key" ;;
    *) echo "--cert-file server.pem --key-file server.key" ;;
    esac
}

# Prints the node's additional flags for clients. The flags for members and for
# the proxy are derived from them.
setup_flags() { # SETUP
    local mutual="--trusted-ca-file ca.pem"
    case $1 in
    plain | open | *-server | turned | locked) ;;
    mutual | ipv6) echo "$mutual" ;;
    apart) echo "$mutual --peer-trusted-ca-file stranger.pem" ;;
    two-cas) echo "--trusted-ca-file both-cas.pem" ;;
    changed-ca) echo "--trusted-ca-file changed-ca.pem" ;;
    middle-alone) echo "--trusted-ca-file middle.pem" ;;
    leaf-alone) echo "--trusted-ca-file good.pem" ;;
    crl) echo "$mutual --client-crl-file revoked.der" ;;
    crl-other) echo "$mutual --client-crl-file stranger.der" ;;
    crl-pem) echo "$mutual --client-crl-file revoked.crl" ;;
    crl-v1) echo "$mutual --client-crl-file version1.crl" ;;
    names) echo "$mutual --client-cert-allowed-hostname allowed.example" ;;
    label)
        echo "$mutual --client-cert-allowed-hostname etcd_1.allowed.example"
        ;;
    cn) echo "$mutual --peer-cert-allowed-cn good" ;;
    any-address) echo "$mutual --peer-skip-client-san-verification" ;;
    new) echo "--tls-min-version TLS1.3" ;;
    rsa-list)
        echo "--cipher-suites TLS_RSA_WITH_RC4_128_SHA,\
TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_RSA_WITH_AES_128_GCM_SHA256,\
TLS_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
        ;;
    old)
        echo "--tls-max-version TLS1.2" \
            "--cipher-suites TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
        ;;
    *)
        echo "matrix: unknown set-up $1" >&2
        return 1
        ;;
    esac
}

peer_flags() {
    sed -E 's/--(trusted-ca-file|cert-file|key-file)/--peer-\1/g
        s/--client-(crl-file|cert-allowed-hostname)/--peer-\1/g
        s/--peer-cert-allowed-cn [^ ]*|--peer-skip[^ ]*//g
        s/--(tls|cipher)-[^ ]* [^ ]*//g'
}

# Prints the proxy's flags; nothing if the set-up needs flags that a proxy does
# not have.
proxy_flags() {
    sed -E '/allowed|--peer-/d; s/--cipher-suites/--listen-cipher-suites/'
}

declare -A AT=()   # [PRODUCT.SETUP.LISTENER]: its address; none: there is none
declare -A PIDS=() # [PRODUCT.SETUP]: the node and its proxy

launch() { # NAME COMMAND...
    "${@:2}" >"$1.log" 2>&1 3>&- </dev/null &
}

server_start() { # PRODUCT SETUP
    local name=$1.$2 program=$COFRE scheme=https host=127.0.0.1 pair flags
    local listener at_grpc at_members
    [ "$1" = cofre ] || program=$ETCD
    case $2 in
    plain) scheme=http ;;
    ipv6) host="[::1]" ;;
    esac
    for listener in "${LISTENERS[@]}"; do
        AT[$name.$listener]=$host:$(free_port)
    done
    pair=$(setup_pair "$2") flags=$(setup_flags "$2")
    at_grpc=$scheme://${AT[$name.grpc]}
    at_members=$scheme://${AT[$name.members]}
    # shellcheck disable=SC2046,SC2086 # words
    launch "$name" "$program" --name m --data-dir "$name.data" \
        --log-level debug \
        --listen-client-urls "$at_grpc" --advertise-client-urls "$at_grpc" \
        --listen-client-http-urls "$scheme://${AT[$name.http]}" \
        --listen-metrics-urls "$scheme://${AT[$name.metrics]}" \
        --listen-peer-urls "$at_members" \
        --initial-advertise-peer-urls "$at_members" \
        --initial-cluster "m=$at_members" $pair $flags \
        $(peer_flags <<<"$pair $flags")
    PIDS[$name]=$!
    flags=$(proxy_flags <<<"$pair $flags")
    if [ -z "$flags" ]; then
        unset "AT[$name.proxy]"
        return
    fi
    # shellcheck disable=SC2086 # words
    launch "$name.proxy" "$program" grpc-proxy start --debug \
        --listen-addr "${AT[$name.proxy]}" --endpoints "$at_grpc" \
        --advertise-client-url "${AT[$name.proxy]}" $flags
    PIDS[$name]+=" $!"
}

server_listens() { # PRODUCT SETUP
    local listener hex list='' count=0
    for listener in "${LISTENERS[@]}"; do
        [ -n "${AT[$1.$2.$listener]:-}" ] || continue
        printf -v hex %04X "${AT[$1.$2.$listener]##*:}"
        list+="|$hex" count=$((count + 1))
    done
    [ "$(cat /proc/net/tcp /proc/net/tcp6 |
        grep -cE ":(${list#|}) [0-9A-F]*:0000 0A")" = "$count" ]
}

# Waits until the node and the proxy listen on all ports. If one of them has
# ended, the set-up has no addresses.
server_wait() { # PRODUCT SETUP
    local listener pid
    until server_listens "$1" "$2"; do
        for pid in ${PIDS[$1.$2]}; do
            kill -0 "$pid" 2>/dev/null && continue
            for listener in "${LISTENERS[@]}"; do
                unset "AT[$1.$2.$listener]"
            done
            return
        done
        sleep 0.1
    done
}

# Must be the last step of the script, because it discards the shell's messages
# about the killed processes.
servers_stop() {
    exec 2>/dev/null
    # shellcheck disable=SC2048,SC2086 # words
    signal_children KILL ${PIDS[*]}
    wait
}
