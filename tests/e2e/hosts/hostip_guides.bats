#!/usr/bin/env bats
# Runs the guides on operations on HostIP hosts. They are applied to one cluster of three, one after
# the other, because a recipe can break those that follow it. The fourth host is a spare.
load ../helper
load ../hosts
load ../machines
load ../hostip

# ---- steps

step_compose() {
    HOSTS=(1 2 3)
    together follow compose HostIP=
    wait_for 30 has_lines 1 '3 voters, 3 healthy' follow 1 compose 'endpoint health' 's/$/ 2>\&1/'
    follow 2 compose 'compose cp' "s, /usr/local/bin/, $DIR/2/bin/,"
    has "$(follow 2 http 'curl -d blue')" blue
}

step_backups() {
    set_env 2 BACKUP_METRICS_PORT=2382
    follow 2 backups COMPOSE_PROFILES
    await_backup --from /backups
    as_root 2 put app/color green
    has "$(follow 2 backups 'backup fetch')" green
}

step_upgrade() {
    local i
    for i in 1 2 3; do
        block disk-space ETCD_QUOTA >>"$i/cofre/.env"
        block compose ETCD_AUDIT_LOG | grep AUDIT >>"$i/cofre/.env"
        # A label stands in for a new build.
        on "$i" "printf 'FROM cofre:latest\nLABEL upgraded=true\n' | docker build -q -t cofre:latest -"
        apply_env "$i"
        is "$(on "$i" docker ps -q)" "$(on "$i" docker ps -qf label=upgraded)"
        has "$(as_root "$i" endpoint status -w json)" $((8 << 30))
    done
    as_root 1 put audited value
    wait_for 30 has_lines 1 '"key":"audited"' on 1 docker compose logs etcd
}

step_everyday() {
    local revision
    revision=$(as_root 1 get x -w json | jq .header.revision)
    as_root 1 del app/color
    follow_in_container 3 undo 'cofrectl history' "s/--at 10m/--at $revision/"
    is blue "$(as_root 1 get app/color --print-value-only)"
    follow_in_container 1 disk-space 'cofrectl reclaim'
    has "$(as_root 1 get x --rev "$revision" 2>&1)" compacted
    follow_in_container 1 upgrading 'cofrectl defrag'
    follow_in_container 1 monitoring 'endpoint health'
    fetch "${TLS[@]}" "https://$NET.1:2379/metrics" | grep -x 'etcd_server_has_leader 1'
    has "$(fetch "http://$NET.2:2382/metrics")" cofre_backup_
    follow_in_container 3 logs log-level
    follow_in_container 1 tenants 'quota list'
    has "$(as_root 2 quota list)" /team-a/
    follow_in_container 1 slow-cluster 'limit set'
    follow_in_container 1 report-a-bug 'cofrectl top' 's,localhost,--cacert /etc/cofre-ca/ca.pem https://&,' >report
    grep -q etcd_server_has_leader report
    on 3 docker compose stop etcd
    follow 3 compose 'store check' "s/$NET.1/$NET.3/"
    apply_env 3
}

step_reset_password() {
    follow 1 users 'compose restart'
    PASSWORD='new password'
    wait_for 30 as_root 2 get x
    in_turn set_env "ETCDCTL_USER='root:$PASSWORD'"
    in_turn apply_env
}

step_remove_and_add_host() {
    follow 3 change-hosts 'etcd cofre-leave'
    has_lines 2 started as_root 2 member list
    wipe 3
    HOSTS=(1 2 4)
    add_host 4
    in_turn set_env "COFRE_HOSTS=$(host_list)"
}

step_replace_dead_host() {
    local adding
    wipe 4
    HOSTS=(1 2 3)
    add_host 3 &
    adding=$!
    logged_command() { on 3 docker compose logs etcd | grep -om1 'cofrectl member remove [0-9a-f]*'; }
    wait_for 60 logged_command
    on 1 docker compose exec etcd "$(logged_command)"
    wait "$adding"
    in_turn set_env "COFRE_HOSTS=$(host_list)"
}

step_change_address() {
    in_ns 3 ip addr del "$NET.3/24" dev eth0
    in_ns 3 ip addr add "$NET.33/24" dev eth0
    HOSTS=(1 2 33)
    set_env 3 "HostIP=$NET.33" "COFRE_HOSTS=$(host_list)"
    apply_env 3
}

step_lose_quorum() {
    wipe 1
    wipe 3
    wait_for 30 has_lines 1 '^etcd_server_has_leader 0' fetch "${TLS[@]}" "https://$NET.2:2379/metrics"
    follow_in_container 2 lost-quorum cofre-recover
    HOSTS=(1 2 4)
    set_env 2 "COFRE_HOSTS=$(host_list)"
    add_host 1
    add_host 4
}

step_restore() {
    await_backup --from /backups
    together follow restore compose_data
    together follow restore ^COFRE_RESTORE=/backups
    has "$(on 2 docker compose logs etcd)" "restored revision"
}

step_restore_from_s3() {
    local i key revision
    S3_ADDRESS=$NET.100 background s3 ip netns exec "$TAG-hub" \
        /usr/bin/python3 "$ROOT/tests/e2e/s3_mock.py" 9000 "$DIR" 1 region=eu-central-1
    key=$(on 2 cofrectl backup keygen "$DIR/backup.key")
    for i in "${HOSTS[@]}"; do
        block backups BACKUP_TO= | sed "s/age1\.\.\./$key/; s/=\.\.\./=test/" >>"$i/cofre/.env"
        set_env "$i" "AWS_ENDPOINT_URL=http://$NET.100:9000"
        install -m 644 backup.key "$i/cofre/"
    done
    apply_env 2
    await_backup --from s3://bucket/cofre --identity - '<backup.key'
    revision=$(as_root 1 get x -w json | jq .header.revision)
    together follow restore compose_data
    together follow restore COFRE_RESTORE_IDENTITY_FILE
    in_turn apply_env
    rm {1,4}/cofre/backup.key
    as_root 1 del app/color
    follow 2 undo 'exec -T' "s/--at 2d/--at $revision --yes/"
    is blue "$(as_root 1 get app/color --print-value-only)"
}

# A host without root's password replaces its lost disk.
step_member_certificates() {
    in_turn set_env ETCD_MEMBER_CERT_AUTH=true
    in_turn apply_env
    set_env 4 ETCDCTL_USER=
    follow 4 restore compose_data
    apply_env 4
    set_env 4 "ETCDCTL_USER='root:$PASSWORD'"
}

step_client_certificates() {
    local file
    follow 2 tls 'renewal cofrectl cert client' 'h; s/NAME/kept/p; g; s/NAME/revoked/'
    for file in {kept,revoked}.{pem,key}; do
        on 2 docker compose exec -T renewal cat "/certificates/$file" >"$file"
    done
    follow 2 tls 'renewal cofrectl cert revoke' s/NAME/revoked/
    install -D -m 644 2/cofre/revoked.crl files/revoked.crl
    in_turn set_env ClientCA=/certificates/ca.pem "COFRE_FILES=$DIR/files" ETCD_CLIENT_CRL_FILE=/cofre-files/revoked.crl
    in_turn apply_env
    fetch "${TLS[@]}" --cert kept.pem --key kept.key "https://$NET.1:2379/version"
    run ! fetch "${TLS[@]}" --cert revoked.pem --key revoked.key "https://$NET.1:2379/version"
    run ! fetch "${TLS[@]}" "https://$NET.1:2379/version"
    TLS+=(--cert kept.pem --key kept.key)
}

step_tls_off() {
    together follow tls ETCD_PEER_ALLOW_PLAINTEXT
    TLS=()
    check_cluster
    in_turn apply_env
    await_backup --from s3://bucket/cofre --identity - '<backup.key'
}

@test "the guides work one after the other on a cluster of three hosts" {
    local i step
    for i in 1 2 3 4; do prepare_host "$i"; done
    for step in compose backups users tls_on upgrade everyday reset_password remove_and_add_host \
        replace_dead_host change_address lose_quorum restore restore_from_s3 member_certificates \
        client_certificates tls_off; do
        echo "==== $step, after $SECONDS s"
        "step_$step"
        check_cluster
    done
}

@test "two hosts with a witness survive the loss of one" {
    HOSTS=(1 2)
    in_turn prepare_host
    # Each host has its own mount namespace, and no systemd.
    in_turn on mount --make-rshared /
    follow 1 two-hosts 'install -d' "1!d; s,/mnt/nas,$DIR/nas,"
    together follow two-hosts WITNESS_VOLUME "s,/mnt/nas,$DIR/nas,"
    check_cluster
    wipe 1
    wait_for 30 as_root 2 put "written/$((++WRITTEN))" value
    follow 1 two-hosts WITNESS_VOLUME "s,/mnt/nas,$DIR/nas,"
    check_cluster
}

@test "a host that was started alone joins the others, and its writes stay readable" {
    HOSTS=(1 2 3)
    in_turn prepare_host
    HOSTS=(1)
    follow 1 compose HostIP=
    as_root 1 put set-aside value
    HOSTS=(2)
    follow 2 compose HostIP=
    as_root 2 put "written/$((++WRITTEN))" value
    HOSTS=(1 2 3)
    set_env 1 "COFRE_HOSTS=$(host_list)"
    set_env 2 "COFRE_HOSTS=$(host_list)"
    on 1 docker compose up -d --wait
    on 2 docker compose up -d --wait
    wait_for 30 has_lines 1 separate_cluster fetch "http://$NET.1:2379/readyz?verbose"
    follow_in_container 1 diverged-clusters cofre-recover
    follow 3 compose HostIP=
    check_cluster
    is "" "$(as_root 1 get set-aside)"
    block diverged-clusters 'mkdir old' |
        sed "s,/data/,/$NET.1.etcd/,; s/<time>/*/; s/<first revision>/1 --dial-timeout 1m --command-timeout 1m/" >script
    has "$(on 1 "docker compose run --rm --no-deps etcd sh <$DIR/script")" set-aside
}

@test "a standby with TLS and only HostIP passes its health check, takes backups, and takes over" {
    local i
    HOSTS=(1 2)
    in_turn prepare_host
    for i in 1 2; do
        printf '%s\n' COMPOSE_FILE=deploy/compose/hostip-tls.yml CaFolder=/etc/cofre-ca "HostIP=$NET.$i" >"$i/cofre/.env"
    done
    on 1 docker compose up -d --wait
    on 1 cat /etc/cofre-ca/ca.pem >ca.pem
    TLS=(--cacert ca.pem)
    as_root 1 put "written/$((++WRITTEN))" value
    copy_ca 2 1
    set_env 2 "COFRE_STANDBY_OF=$NET.1" COMPOSE_PROFILES=backup
    on 2 docker compose up -d --wait
    has "$(as_root 1 member list)" ", standby, $NET.2, https://$NET.2:2380"
    await_backup --from /backups
    on 1 docker compose stop
    wait_for 30 on 2 docker compose exec -T etcd cofre-recover --yes
    wait_for 30 as_root 2 put "written/$((++WRITTEN))" value
    # The node's name changes with this setting, but its data directory must not.
    set_env 2 COFRE_STANDBY_OF=
    on 2 docker compose up -d --wait
    HOSTS=(2)
    wait_for 30 check_host 2
}
