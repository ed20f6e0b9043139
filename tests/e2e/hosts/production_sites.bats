#!/usr/bin/env bats
# The sections of docs/guides/production.md about standbys and imports.
load ../helper
load ../hosts
load ../machines
load ../production

@test "a standby site is added, and takes over in both ways" {
    local i
    production_begin systemd
    production_start
    set_hosts standbys 4 5
    page "Add a standby site"
    has_sites 3 2
    set_hosts voters 4 5 1 2 3
    set_hosts standbys
    page "Move to the standby site"
    set_hosts voters 4 5
    set_hosts standbys 1 2 3
    cofrectl cluster apply
    has_sites 2 3
    check_cluster
    note_safe_writes as_root 1 get
    for i in 4 5; do in_ns hub ip link set "port$i" down; done
    set_hosts voters 1 2 3
    set_hosts standbys 4 5
    forgive_writes
    run -1 page "Take over at the standby site" 's/$/ --wait 20s/'
    has "$output" "cannot reach $NET.4"
    for i in 4 5; do bring_up "$i"; done
    cofrectl cluster apply
    has_sites 3 2
    end_outage
    check_cluster
}

@test "hosts that were installed by hand are imported" {
    local i
    production_begin systemd
    enter_workstation
    cofrectl init "$NET".{1,2,3} --backup s3://bucket/cofre
    env | grep -E '^AWS_(ACCESS|SECRET|ENDPOINT)' >>cofre-cluster/operator/settings.env
    cofrectl init
    for i in 1 2 3; do
        install_package "$i"
        tar -C "cofre-cluster/$NET.$i" -cf - . | inside "$i" sh -c 'cd "$(mktemp -d)" && tar -xof - && sh manage install systemd'
    done
    page "Set up your shell"
    cofrectl member ok-to-stop --wait 2m
    start_writer
    check_cluster
    # A version without the lock must not run a second job.
    inside 3 sh -ec 'mv /usr/bin/cofrectl /usr/bin/cofrectl.new && cp /bin/true /usr/bin/cofrectl
        systemctl restart cofre-backup
        mv /usr/bin/cofrectl.new /usr/bin/cofrectl
        [ "$(systemctl is-active cofre-backup)" = inactive ]'
    inside 1 /etc/cofre/manage restart
    cofrectl member ok-to-stop --wait 2m
    # The package is replaced, but its node is not restarted.
    inside 2 sh -c 'cp /usr/bin/cofre /usr/bin/cofre.new && mv /usr/bin/cofre.new /usr/bin/cofre'
    run -0 page "Import a cluster from .cofrectl init."
    has "$output" "==> $NET.2: restart its node"
    check_cluster
}
