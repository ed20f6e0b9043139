#!/usr/bin/env bats
# Users, roles and tokens, on the command line.
# bats file_tags=access
load ../helper
load ../users
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

# ---- a session

session() {
    local name=u$RANDOM root=("${CTL[@]}" --user root:pw)
    "${CTL[@]}" user add root:pw
    "${CTL[@]}" user add "$name:pw"
    "${CTL[@]}" role add "$name"
    "${CTL[@]}" role grant-permission "$name" readwrite "$PREFIX" --prefix
    "${CTL[@]}" user grant-role root root || "${CTL[@]}" role add root
    "${CTL[@]}" user grant-role "$name" "$name"
    is "Authentication Enabled" "$("${CTL[@]}" auth enable | tail -n 1)"
    refused "user name is empty" "${CTL[@]}" put "${PREFIX}a" 1
    refused "invalid user ID or password" \
        "${CTL[@]}" --user "$name:wrong" put "${PREFIX}a" 1
    is OK "$("${CTL[@]}" --user "$name:pw" put "${PREFIX}a" 1)"
    refused "permission denied" "${CTL[@]}" --user "$name:pw" put elsewhere 1
    refused "permission denied" "${CTL[@]}" --user "$name:pw" user list
    has "$("${root[@]}" user list)" "$name"
    has "$("${root[@]}" role get "$name")" "$PREFIX"
    is "Authentication Disabled" "$("${root[@]}" auth disable)"
    is OK "$("${CTL[@]}" put elsewhere 1)"
    "${CTL[@]}" user delete "$name"
    "${CTL[@]}" user delete root
    "${CTL[@]}" role delete "$name"
}

@test "enabled, logged in, refused, disabled: by each client" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    each_client session
}

# bats test_tags=first
@test "the guide's commands for users and roles work in an empty cluster" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    sed -n '1,/^## /s/^    //p' "$ROOT/docs/guides/users.md" |
        sed "s|^cofrectl|'$COFRECTL'|" >typed.sh
    ETCDCTL_ENDPOINTS=$(endpoints) bash -ex typed.sh >typed.out 2>typed.err ||
        cat typed.err
    has "$(cat typed.out)" "Authentication Enabled"
    has "$(tail -n 6 typed.out)" "OK
Roles of ann: app
Read: no
	no role allows other
Write: no
	no role allows other"
    refused "permission denied" ctl --user ann:s3cret put other 1
}

# ---- other ways to identify a user

@test "signed tokens: etcd and cofre accept each other's tokens" {
    [ -n "${ETCD:-}" ] || skip "no stock etcd"
    local method token program
    openssl genrsa -out rsa.key 2048 2>/dev/null
    openssl rsa -in rsa.key -pubout -out rsa.pub 2>/dev/null
    openssl ecparam -name prime256v1 -genkey -noout -out ec.key
    openssl ec -in ec.key -pubout -out ec.pub 2>/dev/null
    openssl genpkey -algorithm ed25519 -out ed.key
    openssl pkey -in ed.key -pubout -out ed.pub
    for method in RS256,rsa PS512,rsa ES256,ec EdDSA,ed; do
        for program in "$COFRE" "$ETCD"; do
            cluster_init 1 --bcrypt-cost 4 "--auth-token=jwt,sign-method=${method%,*},pub-key=$PWD/${method#*,}.pub,priv-key=$PWD/${method#*,}.key"
            COFRE=$program cluster_start
            add_people
            [ -z "$token" ] || {
                # Signs a token with another program, with the same key and
                # revision.
                has "$(curl -s "$(node_url 1)/v3/kv/put" \
                    -H "Authorization: $token" \
                    -d '{"key":"YXBwL2E=","value":"MQ=="}')" '"revision"'
            }
            token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" \
                -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
            cluster_stop
        done
        token=
    done
}

@test "a certificate's common name is its user" {
    new_ca ca
    new_cert server ca serverAuth,clientAuth IP:127.0.0.1
    new_cert ann ca clientAuth DNS:ann
    new_cert nobody ca clientAuth DNS:nobody
    cluster_init 1 --bcrypt-cost 4 --client-cert-auth --trusted-ca-file ca.pem \
        --cert-file server.pem --key-file server.key
    sed -i 's/$/ /' "$DIR/token"
    local port
    port=$(<"$DIR/1.client")
    node_start 1 --listen-client-urls "https://127.0.0.1:$port" \
        --advertise-client-urls "https://127.0.0.1:$port"
    with() { # NAME ARG...
        local name=$1
        shift
        "$COFRECTL" --endpoints "https://127.0.0.1:$port" --cacert ca.pem \
            --cert "$name.pem" --key "$name.key" "$@"
    }
    wait_for 15 with ann endpoint health
    ctl() { with ann "$@"; }
    add_people
    with ann put app/a 1
    refused "permission denied" with ann put elsewhere 1
    refused "permission denied" with nobody get app/a
    # Over JSON, only a token names a user.
    has "$(curl -s --cacert ca.pem --cert ann.pem --key ann.key \
        "https://127.0.0.1:$port/v3/kv/range" -d '{"key":"YXBwL2E="}')" \
        "user name is empty; send the token from /v3/auth/authenticate"
    # A login takes precedence over the certificate.
    with ann --user root:r00t-canary put elsewhere 1
    refused "permission denied" with ann auth disable
}

# ---- invalid input

@test "an invalid --auth-token is refused with the reason" {
    local row
    echo x >short
    for row in "smple|unknown token type smple; must be simple or jwt" \
        "jwt|sign-method" \
        "jwt,sign-method=RS256,pub-key=missing.pem|missing.pem" \
        "jwt,sign-method=HS999,priv-key=short|HS999"; do
        cluster_init 1
        node_start 1 --auth-token "${row%|*}"
        wait_for 10 node_dead 1
        has "$(cat "$DIR/1.log")" "${row#*|}"
        is "" "$(ls "$DIR/1.data" 2>/dev/null)"
    done
}

# ---- expiry of tokens

@test "an unused simple token and a signed token expire in time" {
    openssl ecparam -name prime256v1 -genkey -noout -out ec.key
    openssl ec -in ec.key -pubout -out ec.pub 2>/dev/null
    local kind token
    # A signed token ends on a full second, up to one second early.
    for kind in simple "jwt,sign-method=ES256,pub-key=ec.pub,priv-key=ec.key,ttl=5s"; do
        cluster_init 1 --bcrypt-cost 4 --auth-token-ttl 5 --auth-token "$kind"
        cluster_start
        add_people
        token=$(curl -sf "$(node_url 1)/v3/auth/authenticate" \
            -d '{"name":"ann","password":"ann-canary"}' | jq -r .token)
        get() {
            curl -s "$(node_url 1)/v3/kv/range" -H "Authorization: $token" \
                -d '{"key":"YXBwL2E="}'
        }
        has "$(get)" '"revision"'
        # Each check would extend the lifetime of a simple token.
        sleep 6.1
        has "$(get)" "invalid auth token"
        cluster_stop
    done
}

# ---- streams that outlive a token

count_lines() { # COUNT FILE
    [ "$(wc -l <"$2")" -ge "$1" ]
}

# A watch and a lock of ann continue after her token has become invalid.
streams_go_on() { # FLAG...
    cluster_init 1 --bcrypt-cost 4 "$@"
    cluster_start
    add_people
    background watch "$COFRECTL" --endpoints "$(endpoints)" \
        --user ann:ann-canary watch app/ --prefix
    background lock "$COFRECTL" --endpoints "$(endpoints)" \
        --user ann:ann-canary lock app/lock --ttl 3
    wait_for 10 count_lines 1 "$DIR/lock.log"
    as_ann put app/a 1
    wait_for 10 grep -qx app/a "$DIR/watch.log"
    as_root user add bob:pw
    node_kill 1
    node_start 1
    wait_for 15 node_healthy 1
    as_root user add carl:pw
    as_ann put app/b 1
    wait_for 10 grep -qx app/b "$DIR/watch.log"
    is 1 "$(grep -cx app/a "$DIR/watch.log")"
    sleep 4 # without renewals the lease would have expired
    node_alive lock
    is 1 "$(as_ann get app/lock --prefix --keys-only | grep -c .)"
    cluster_stop
}

@test "a watch and a lock outlive a restart and changes of users" {
    streams_go_on
    head -c 40 /dev/urandom >secret
    streams_go_on --auth-token "jwt,sign-method=HS256,priv-key=$PWD/secret"
}

@test "a watch over HTTP ends when it may see nothing more" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    ctl put app/a 1
    curl -sN --max-time 30 "$(node_url 1)/v3/watch" \
        -d '{"create_request":{"key":"YXBwL2E="}}' >watched 3>&- &
    local watcher=$!
    wait_for 10 grep -q created watched
    add_people
    ctl --user ann:ann-canary put app/a 2
    wait "$watcher"
    has "$(tail -n 1 watched)" '"canceled":true'
    # Without this, etcd's Go client closes the channel silently.
    is "$(head -n 1 watched | jq '.result.header.revision | tonumber + 1')" \
        "$(tail -n 1 watched | jq -r .result.compact_revision)"
}

@test "endpoint health needs no user, and a majority" {
    cluster_init 3 --bcrypt-cost 4
    cluster_start
    add_people
    ctl endpoint health
    node_kill 1
    node_kill 2
    refused "is unhealthy" ctl_on 3 --command-timeout=1s endpoint health
}
