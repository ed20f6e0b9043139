#!/usr/bin/env bats
# The files of `cofrectl init`. hosts/production.bats runs clusters with them.
load ../helper

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    init 192.0.2.1 '[2001:db8::2]',c.example --backup s3://bucket/cofre
}

init() {
    "$COFRECTL" init --dir . "$@"
}

# bats test_tags=first,access
@test "hosts get no secret of the operator, and other users can read nothing" {
    run -1 grep -rF -e "$(<operator/root.password)" -e AGE-SECRET -e "$(sed -n 3p operator/ca.key)" c.example
    is "" "$(find . -mindepth 1 -type d -perm /077)"
    is 192.0.2.1/cofre.env "$(grep -lx COMPOSE_PROFILES=backup -- */cofre.env)"
    has "$(COFRE_CONTEXTS=operator/context.yaml "$COFRECTL" context list)" "https://[2001:db8::2]:2379"
}

# bats test_tags=access
@test "later runs keep all keys and settings" {
    local step
    find . -type f \( -name '*.key' -o -name '*.password' -o -name '*.pub' \) -exec sha256sum {} + >sums
    printf '\xef\xbb\xbfETCD_LOG_LEVEL=warn\r\n' >operator/settings.env
    init d.example C.EXAMPLE
    sha256sum -c sums
    cp c.example/node.key old
    run ! init --rotate-ca sign
    has "$output" "the next step is --rotate-ca trust"
    for step in trust trust sign finish; do init --rotate-ca "$step"; done
    run -1 cmp c.example/node.key old
    is "" "$(find . -type f -exec sha256sum {} + | cut -d' ' -f1 | grep -vFf - sums)"
    cmp c.example/trusted.pem operator/ca-2.pem
    openssl verify -CAfile c.example/trusted.pem d.example/node.pem operator/root.pem
    grep -x COFRE_HOSTS=192.0.2.1,2001:db8::2,c.example,d.example c.example/cofre.env
    grep -x "BACKUP_TO='s3://bucket/cofre'" d.example/cofre.env
    grep -x ETCD_LOG_LEVEL=warn d.example/cofre.env
}

# bats test_tags=access
@test "a removal also revokes the certificate from before a renewal" {
    local file
    cp 192.0.2.1/node.pem first.pem
    "$COFRECTL" cert renew --days 30 --ca operator/ca.pem 192.0.2.1/node.pem
    has "$(init)" "Issued a certificate for 192.0.2.1"
    cp 192.0.2.1/node.pem second.pem
    cp operator/root.pem .
    "$COFRECTL" cert revoke operator/root.pem
    init --remove 192.0.2.1
    init --remove 192.0.2.1
    verify() { openssl verify -crl_check -CAfile c.example/trusted.pem -CRLfile c.example/revoked.crl "$1"; }
    verify c.example/node.pem
    verify operator/root.pem
    for file in root.pem first.pem second.pem; do
        run ! verify "$file"
        has "$output" "certificate revoked"
    done
    grep -x COMPOSE_PROFILES=backup 2001:db8::2/cofre.env
}

@test "mistakes change nothing" {
    local before words
    before=$(find . -type f -exec sha256sum {} +)
    for words in ../x operator 192.0.2.4:2379 192.0.2.256 https://d 'a;b' --remove=d --backup=relative --rotate-ca=now; do
        run -128 init d.example "$words"
    done
    is "$before" "$(find . -type f -exec sha256sum {} +)"
    rm operator/ca-1.key
    run ! init
    [ ! -e operator/ca-1.key ]
}

@test "settings can be pasted from a shell" {
    printf 'export A=1\n \texport  B="export 2"\nexported=3\n' >operator/settings.env
    init
    is $'A=1\nB="export 2"\nexported=3' "$(tail -n 3 c.example/cofre.env)"
}

@test "settings may have comments and any line ends, and mistakes are named" {
    printf '%s\r' "# Don't" 'A=1 # one' "B='2 # two' # quoted" 'C=a#b' 'D= # none' 'E="x\" #' 'y"' \
        'BACKUP_KEEP=2' 'BACKUP_KEPT=3' "F='open" >operator/settings.env
    run -0 init
    is $'# Don\'t\nA=1\nB=\'2 # two\'\nC=a#b\nD=\nE="x\\" #\ny"\nBACKUP_KEEP=2\nBACKUP_KEPT=3\nF=\'open' \
        "$(tail -n 10 c.example/cofre.env)"
    is $'line 9: unknown setting BACKUP_KEPT\nline 10: a quote is not closed' "$(grep -o 'line .*' <<<"$output")"
    grep -oh 'BACKUP_[A-Z_]*' "$ROOT"/deploy/{production/compose.yml,systemd/cofre-backup.service} |
        sed 's/$/=1/' >operator/settings.env
    run -0 init
    run ! grep 'unknown setting' <<<"$output"
}

# bats test_tags=access
@test "a host's certificate gets the names of a member, and keeps the operator's" {
    local step
    names() { openssl x509 -in c.example/node.pem -noout -ext subjectAltName | grep -o 'DNS:[^,]*' | sort | xargs; }
    "$COFRECTL" cert node node '*.lb.example' --force --dir c.example --ca operator/ca.pem
    cp c.example/node.pem own.pem
    init
    is 'DNS:*.lb.example DNS:c.example DNS:cofre-member DNS:localhost DNS:node' "$(names)"
    run ! grep Issued <<<"$(init)"
    cp -a . "$BATS_FILE_TMPDIR/removal"
    "$COFRECTL" cert renew --days 30 --ca operator/ca.pem c.example/node.pem
    for step in trust sign finish; do init --rotate-ca "$step"; done
    is 'DNS:*.lb.example DNS:c.example DNS:cofre-member DNS:localhost DNS:node' "$(names)"
    cd "$BATS_FILE_TMPDIR/removal"
    init --remove c.example
    run ! openssl verify -crl_check -CAfile operator/trusted.pem -CRLfile operator/revoked.crl own.pem
    has "$output" "certificate revoked"
}

# bats test_tags=access
@test "only revocations and rotations make a copy outdated" {
    local step
    init d.example
    is 1 "$(wc -l <c.example/trust.log)"
    init --remove d.example
    for step in trust sign finish; do init --rotate-ca "$step"; done
    is 5 "$(sort -u c.example/trust.log | wc -l)"
}

@test "standbys list their own site and the main one, and the sites can swap roles" {
    local before words main=192.0.2.1,2001:db8::2,c.example
    sites_of() { grep -E '^COFRE_(HOSTS|STANDBY_OF)=' "$1/cofre.env" | cut -d= -f2 | xargs; }
    run -128 init --standby "$main"
    init --standby s1
    init --standby s2 S1
    init
    is "s1,s2 $main" "$(sites_of s2)"
    is "$main" "$(sites_of c.example)"
    is 5 "$(wc -l <operator/hosts)"
    run -1 grep s1: operator/context.yaml
    before=$(find . -type f -exec sha256sum {} +)
    for words in c.example "$main,s1" "$main,s3"; do run -128 init --standby "$words"; done
    run ! init --standby
    run -128 init --dir new --standby s1
    is "$before" "$(find . -type f -exec sha256sum {} +)"

    init --standby "$main"
    init --standby "$main"
    is "$main s1,s2" "$(sites_of c.example)"
    is s1,s2 "$(sites_of s2)"
    is s1/cofre.env "$(grep -lx COMPOSE_PROFILES=backup -- */cofre.env)"
    grep -F '"https://s1:2379,https://s2:2379"' operator/context.yaml
    # The main site is permanently lost.
    init --remove s1,s2
    is "$main" "$(sites_of c.example)"
}
