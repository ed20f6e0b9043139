#!/usr/bin/env bats
# cluster.yaml and the operator's directory, without hosts. hosts/production.bats runs clusters.
load ../helper

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    mkdir bin
    printf '#!/bin/sh\necho "ssh: connect to host: No route to host" >&2\nexit 255\n' >bin/ssh
    chmod +x bin/ssh
    PATH=$PWD/bin:$PATH
}

cluster() {
    "$COFRECTL" cluster "$@"
}

# It writes the directories, and then finds no host.
render() {
    run -1 cluster apply "$@"
    has "$output" "cannot reach 192.0.2.1: ssh: connect to host"
}

# bats test_tags=first,access
@test "the file has no secrets, and a dry run changes nothing" {
    local before
    AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=hidden AWS_SESSION_TOKEN='' \
        cluster init 192.0.2.1 2001:db8:: c.example --backup s3://bucket/cofre
    run -1 grep hidden cluster.yaml
    grep -x "AWS_SECRET_ACCESS_KEY='hidden'" cofre-cluster/2001:db8::/cofre.env
    is "" "$(find cofre-cluster -type f -perm /077 ! -name '*.pem' ! -name '*.crl')"
    before=$(find cofre-cluster -type f -exec sha256sum {} +)
    render
    sed -i 's/^clients:.*/clients: [app]/' cluster.yaml
    render --dry-run
    has "$output" "Would issue a certificate for client app."
    is "$before" "$(find cofre-cluster -type f -exec sha256sum {} +)"
    run -128 cluster init 192.0.2.9
    run -128 "$COFRECTL" init
    mv cofre-cluster elsewhere
    run -3 cluster apply
    has "$output" "does not have the cluster's keys"
}

@test "a mistake is named with its line" {
    local text expected
    cluster init 192.0.2.1
    while IFS='|' read -r text expected; do
        printf 'version: 0.7.0\nvoters: [192.0.2.1]\n%b\n' "$text" >cluster.yaml
        run -3 cluster apply
        has "$output" "cluster.yaml: $expected"
    done <<'END'
voter: [a]|line 3: unknown key "voter"
voters: [b]|line 3: voters is set twice
standbys:\n  - b\n  - 192.0.2.1|line 5: 192.0.2.1 is listed twice
standbys: [root@b]|line 3: "root@b" is not a valid host
ssh-user: -oProxyCommand=x|line 3: "-oProxyCommand=x" is not a valid ssh-user
clients: [../x]|line 3: a client's name
backup:\n  kept: 3|line 4: unknown backup setting "kept"
backup:\n  every: daily|line 4: every must be
backup: {to: relative}|line 3: the destination must be
settings:\n  ui: write\n  quota-backend-byte: 1|line 5: the node has no flag "quota-backend-byte"
settings:\n  max-txn-ops: many|line 4: invalid value for max-txn-ops
settings:\n  auto-compaction-retention: soon\n  ui: write|line 4:
settings:\n  force-new-cluster: true|line 4: force-new-cluster cannot be set
settings:\n  discovery-password: x|line 4: discovery-password is a secret
settings:\n  log-level: "a\\nB=c"|line 4: a value cannot contain
settings:\n\tui: write|line 4:
---\nversion: 0.8.0|line 3: the file must have only one document
END
    head -c 1000000 /dev/zero | tr '\0' '[' >cluster.yaml
    run -3 cluster apply
    head -c 2000000 /dev/zero | tr '\0' '#' >cluster.yaml
    run -6 cluster apply
    has "$output" "the maximum is 1 MiB"
}

# bats test_tags=access
@test "certificates are renewed with their names, and their expiry is shown" {
    local operator=cofre-cluster/operator file
    cluster init 192.0.2.1
    sed -i 's/^clients:.*/clients: [app]/; s/^names:.*/names: [store.example.com]/' cluster.yaml
    render
    "$COFRECTL" cert client manual --ca $operator/ca.pem
    "$COFRECTL" cert renew --days 5 --ca $operator/ca.pem manual.pem $operator/clients/app.pem cofre-cluster/*/node.pem
    run -1 cluster status
    grep " [45] days client app" <<<"$output"
    render
    has "$output" "manual.pem, which only"
    has "$output" "client app, unless it has been given the new certificate"
    for file in $operator/clients/app.pem cofre-cluster/192.0.2.1/node.pem; do
        openssl x509 -in "$file" -noout -checkend $((300 * 86400))
    done
    has "$("$COFRECTL" cert show cofre-cluster/192.0.2.1/node.pem)" store.example.com
    sed -i 's/^clients:.*/clients: []/' cluster.yaml
    render
    is 3 "$(openssl crl -inform DER -in $operator/revoked.crl -noout -text | grep -c 'Serial Number')"
}

# bats test_tags=access
@test "only an intermediate is trusted, and its issuer verifies the hosts" {
    "$COFRECTL" cert ca --dir company
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=store -days 100 -CA company/ca.pem -CAkey company/ca.key \
        -addext basicConstraints=critical,CA:true -keyout store.key -out store.pem
    cat company/ca.pem store.pem >chain.pem
    cluster init 192.0.2.1 --ca chain.pem --ca-key store.key
    cmp store.pem cofre-cluster/operator/trusted.pem
    openssl verify -CAfile company/ca.pem -untrusted cofre-cluster/192.0.2.1/node.pem cofre-cluster/192.0.2.1/node.pem
    cp cofre-cluster/192.0.2.1/node.pem before.pem
    render
    has "$output" ": the CA"
    cmp before.pem cofre-cluster/192.0.2.1/node.pem
}

@test "a CA that forbids the hosts' use or names is rejected before any host sees it" {
    own_ca() { # EXTENSION
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -days 100 -keyout own.key -out own.pem \
            -addext basicConstraints=critical,CA:true -addext "$1"
    }
    own_ca extendedKeyUsage=serverAuth
    run -3 cluster init 192.0.2.1 --ca own.pem
    has "$output" "does not permit this certificate for a client"
    [ ! -e cluster.yaml ]
    own_ca 'nameConstraints=excluded;DNS:example.net'
    cluster init 192.0.2.1 --ca own.pem
    cp cofre-cluster/192.0.2.1/node.pem before.pem
    sed -i 's/^names:.*/names: [store.example.net]/' cluster.yaml
    run -3 cluster apply
    has "$output" "excluded subtree"
    cmp before.pem cofre-cluster/192.0.2.1/node.pem
}

@test "a directory from init is imported with its sites, names and image" {
    "$COFRECTL" init 192.0.2.1 192.0.2.2 --backup /mnt/backups
    "$COFRECTL" init --standby 198.51.100.1
    "$COFRECTL" cert node node store.example.com --force --dir cofre-cluster/192.0.2.1 --ca cofre-cluster/operator/ca.pem
    echo COFRE_IMAGE=registry.example.com:5000/cofre:0.6.0 >>cofre-cluster/operator/settings.env
    cp cofre-cluster/operator/trusted.pem before.pem
    run -128 cluster init 192.0.2.9
    cluster init
    cmp before.pem cofre-cluster/operator/trusted.pem
    has "$("$COFRECTL" cert show cofre-cluster/192.0.2.2/node.pem)" store.example.com
    grep -x COFRE_STANDBY_OF=192.0.2.1,192.0.2.2 cofre-cluster/198.51.100.1/cofre.env
    grep -x "BACKUP_TO='/mnt/backups'" cofre-cluster/192.0.2.2/cofre.env
    is "COFRE_IMAGE='registry.example.com:5000/cofre:$(<"$ROOT/VERSION")'" "$(grep ^COFRE_IMAGE cofre-cluster/192.0.2.2/cofre.env | tail -n 1)"
}
