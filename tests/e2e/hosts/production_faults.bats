#!/usr/bin/env bats
# `cofrectl cluster` with mistakes and failures.
load ../helper
load ../hosts
load ../machines
load ../production

# bats test_tags=safety
@test "apply refuses what would do harm, and reports what has failed" {
    local pids before
    production_begin systemd
    production_prepare
    inside 2 mkdir -p /var/lib/cofre/data/member
    run -1 cofrectl cluster apply
    has "$output" "$NET.2: /var/lib/cofre/data belongs to an earlier installation"
    run ! inside 1 test -e /etc/cofre
    inside 2 rm -r /var/lib/cofre

    # Wrong credentials for the backups, before and after the start.
    cp cofre-cluster/operator/settings.env credentials
    sed '/^AWS_SECRET/s/=.*/=wrong/' credentials | tee wrong >cofre-cluster/operator/settings.env
    run -1 cofrectl cluster apply
    has "$output" "cannot list the backups"
    cp credentials cofre-cluster/operator/settings.env
    cofrectl cluster apply --dry-run
    mkdir unused && cp -a cluster.yaml cofre-cluster unused

    # Two operators at once.
    mkfifo progress
    cofrectl cluster apply >progress 2>&1 3>&- &
    {
        sed -u '/^==>/q'
        run -1 cofrectl cluster apply
        has "$output" "another command is using"
        run ! inside 3 flock -n /run/cofre-cluster.lock true
        cat
    } <progress
    wait $!

    cp wrong cofre-cluster/operator/settings.env
    run -1 cofrectl cluster apply --wait 1s
    is_reported() { has "$(cofrectl cluster status 2>&1)" "warning backup_failed"; }
    wait_for 90 is_reported
    run -1 cofrectl cluster apply --wait 1s
    has "$output" "a backup job has failed"
    pids=$(node_pids 1 2 3)
    cp credentials cofre-cluster/operator/settings.env
    cofrectl cluster apply
    is "$pids" "$(node_pids 1 2 3)"
    inside 1 cofrectl put config value

    before=$(find cofre-cluster -type f -exec sha256sum {} +)
    has "$(cofrectl cluster apply)" "No changes."
    has "$(page "Check the cluster")" "Last full backup: "
    is "$before" "$(find cofre-cluster -type f -exec sha256sum {} +)"
    run -7 cofrectl cluster restore
    run -1 cofrectl cluster restore --yes --from s3://bucket/mistyped
    is "$pids" "$(node_pids 1 2 3)"

    # A value that only the node can reject reaches one host.
    edit "settings: {election-timeout: 100}"
    run -1 cofrectl cluster apply
    has "$output" "the node on $NET.1 does not keep running"
    is "$(tail -n 2 <<<"$pids")" "$(node_pids 2 3)"
    run ! inside 2 grep ELECTION /etc/cofre/cofre.env

    # While that host is down too, no other node restarts, and the backups continue.
    in_ns hub ip link set port1 down
    edit "settings: {max-txn-ops: 256}"
    run -1 cofrectl cluster apply --wait 5s
    has "$output" "do not stop a node"
    is "$(tail -n 2 <<<"$pids")" "$(node_pids 2 3)"
    as_root 2 put later value
    wait_for 60 is_backed_up later

    set_hosts voters 2 3 4
    cofrectl cluster apply
    has_sites 3 0

    # A copy from before the first start does not know that the cluster exists, nor can its hosts tell.
    (cd unused && set_hosts voters 5 && echo "$NET.5" >cofre-cluster/operator/hosts)
    run -1 cofrectl cluster apply -f unused/cluster.yaml
    has "$output" "finds backups in s3://bucket/cofre"

    inside 4 dpkg --purge cofre
    inside 4 sh -c '[ ! -e /etc/cofre/node.key ] && [ -e /var/lib/cofre/data/member ]'
}

@test "restores are tested on the new hosts, and revive no user, no old host and no empty cluster" {
    local users=cofre-cluster/operator/users.yaml time
    production_begin systemd
    production_prepare
    set_hosts voters 1
    cp "$users" users.before
    example "Add an application" 1 >"$users"
    cofrectl cluster apply
    has "$(cofrectl cluster status)" "s ago"
    rm -rf outdated && mkdir outdated && cp -a cluster.yaml cofre-cluster outdated
    cofrectl put kept value
    wait_for 60 is_backed_up kept
    sleep 1 # times have whole seconds
    time=$(date -u +%FT%TZ)
    cp users.before "$users"
    cofrectl cluster apply
    cofrectl put dropped value
    wait_for 60 is_backed_up dropped

    set_hosts voters 2
    inside 1 sh -c 'echo backup >/var/lib/cofre/backups/only-here.db'
    run -1 cofrectl cluster restore --yes --from /var/lib/cofre/backups/only-here.db
    has "$output" "$NET.2: "
    is value "$(as_root 1 get dropped --print-value-only)"
    cofrectl cluster restore --yes --at "$time"
    is kept "$(cofrectl get '' --prefix --keys-only | xargs)"
    is root "$(cofrectl user list)"
    inside 1 sh -c 'ls -d /var/lib/cofre/data/retired-*'
    run -1 cofrectl cluster restore -f outdated/cluster.yaml
    has "$output" "outdated copy"

    # A second address of the same machine is refused, and can be taken back.
    in_ns 2 ip address add "$NET.22/24" dev eth0
    set_hosts voters 22
    run -1 cofrectl cluster apply
    has "$output" "has the key of another host"
    set_hosts voters 2
    cofrectl cluster apply

    inside 2 sh -c 'systemctl stop cofre && rm -r /var/lib/cofre/data && systemctl --no-block start cofre'
    wait_for 60 sh -c "ip netns exec $TAG-hub $COFRECTL cluster logs | grep 'but the cluster has existed'"
    run -1 cofrectl cluster apply
    has "$output" "cluster restore"
    cofrectl cluster restore
    is value "$(cofrectl get kept --print-value-only)"
}
