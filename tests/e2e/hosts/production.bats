#!/usr/bin/env bats
# Runs the commands of docs/guides/production.md while a client writes. Each host has its own
# systemd or its own Docker engine. LIVES=N SEED=FIRST runs N lives with the steps in random order.
load ../helper
load ../hosts
load ../machines
load ../production

NET=192.0.2

setup_file() {
    once package make_here package
}

teardown() {
    production_end
}

# Sets $picked to a random element.
pick() { # ELEMENT...
    local all=("$@")
    picked=${all[RANDOM % $#]}
}

step_add_hosts() {
    local spare
    mapfile -t spare < <(printf '%s\n' 1 2 3 4 5 | grep -vxF "$(listed)")
    page "Add hosts" "s/$NET.4/FIRST/; s/$NET.5/$NET.${spare[1]}/; s/FIRST/$NET.${spare[0]}/"
}

step_remove_host() {
    cp "cofre-cluster/$NET.$picked"/node.{pem,key} .
    page "Remove a host" "s/$NET.1/$NET.$picked/"
    wait_for 20 all_reject node
    wipe "$picked"
}

step_lose_disk() {
    wipe "$picked"
    page "Replace a disk"
}

step_rotate_ca() {
    cp cofre-cluster/operator/root.{pem,key} .
    page "Rotate the CA"
    wait_for 20 all_reject root
}

step_revoke_client() {
    rm -f app.pem app.key
    page "Add an application"
    tar -C "cofre-cluster/$NET.$picked" -cf outdated.tar .
    page "Revoke a client"
    run ! ssh "$picked" "cd \$(mktemp -d -p /run) && tar -xof - && sh manage install" <outdated.tar
    has "$output" "outdated copy"
    wait_for 20 all_reject app
}

step_change_password() {
    local old
    old=$(<cofre-cluster/operator/root.password)
    page "Change a password"
    run ! as_nobody "$picked" --user "root:$old" get x
    has "$output" "invalid user ID or password"
    as_nobody "$picked" --user "root:$(<cofre-cluster/operator/root.password)" get x
}

step_upgrade() {
    local i quota=$((3000000000 + RANDOM))
    echo "ETCD_QUOTA_BACKEND_BYTES=$quota" >>cofre-cluster/operator/settings.env
    page "Upgrade or change a setting"
    for i in $(listed); do wait_for 30 has_lines 1 "$quota" as_root "$i" endpoint status -w json; done
    [ "$KIND" != systemd ] || install_package "$picked"
}

# A disaster may lose the writes that are acknowledged after this function, up to forgive_writes.
note_safe_writes() { # COMMAND...: succeeds if the key in its last argument is safe
    safe=$(wc -l <acknowledged)
    wait_for 60 "$@" "$(sed -n "${safe}p" acknowledged)"
}

forgive_writes() {
    tail -n "+$((safe + 1))" acknowledged >>forgiven
}

step_lose_quorum() {
    local i
    note_safe_writes as_root "$picked" get
    for i in $(listed); do [ "$i" = "$picked" ] || wipe "$i"; done
    wait_for 30 has_no_leader "$picked"
    forgive_writes
    page "Recover from the loss of quorum" "s/$NET.1/$NET.$picked/"
}

step_lose_everything() {
    local i
    note_safe_writes is_backed_up
    for i in $(listed); do
        if [ "$KIND,$i" = "compose,$picked" ]; then
            # The container remains, and must not keep its old settings.
            inside "$i" sh -c 'docker ps -q | xargs docker stop -t 0 && rm -r /var/lib/cofre/data'
        else
            wipe "$i"
        fi
    done
    forgive_writes
    page "Restore after losing everything"
    run ! inside "$picked" grep -r AGE-SECRET /etc/cofre
}

live() { # STEP...
    local step
    production_start
    for step; do
        # shellcheck disable=SC2046 # numbers
        pick $(listed)
        echo "==== $step, with host $picked, after $SECONDS s"
        "step_$step"
        check_cluster
    done
    production_stop
}

STEPS=(add_hosts remove_host lose_disk rotate_ca revoke_client change_password upgrade lose_quorum
    lose_everything)

# A host is removed only after two were added.
live_randomly() { # SEED
    local steps=("${STEPS[@]/*_host*/resize}") i k held
    echo "==== seed $1"
    RANDOM=$1
    for i in "${!steps[@]}"; do
        k=$((RANDOM % (i + 1))) held=${steps[i]}
        steps[i]=${steps[k]} steps[k]=$held
    done
    held=${steps[*]}
    held=${held/resize/add_hosts}
    read -ra steps <<<"${held/resize/remove_host}"
    live "${steps[@]}"
    echo "# seed $1 passed after $SECONDS s" >&3
}

live_with() { # KIND
    local seed
    production_begin "$1"
    RANDOM=0
    [ -n "${LIVES:-}" ] || live "${STEPS[@]}"
    for ((seed = ${SEED:-1}; seed < ${SEED:-1} + ${LIVES:-0}; seed++)); do live_randomly "$seed"; done
}

# bats test_tags=safety,access
@test "the life of a cluster with the Debian package" {
    live_with systemd
}

@test "the life of a cluster with Docker Compose" {
    live_with compose
}

has_sites() { # VOTERS STANDBYS
    local i
    has_lines "$1" ', started.*false$' cofrectl member list && has_lines "$2" ', standby, ' cofrectl member list &&
        cofrectl put "sites/$1" "$2" || return
    for i in 1 2 3 4 5; do is "$2" "$(as_root "$i" get "sites/$1" --print-value-only)" || return; done
}

# The page's sites have swapped roles. Only a standby with the most recent data is accepted.
take_over() {
    local i
    for i in 1 2 3; do
        ! page "Take over at the standby site" "3,\$d; s/$NET.1 .*/$NET.4 $NET.5/; s/198.51.100.1/$NET.$i/" || return 0
    done
    return 1
}

@test "a standby site is added, and takes over in both ways" {
    production_begin systemd
    production_start
    page "Add a standby site" "s/198.51.100.1 .*/$NET.4 $NET.5/; /endpoint health/d"
    wait_for 60 has_sites 3 2
    page "Move to the standby site"
    wait_for 60 has_sites 2 3
    cp acknowledged expected
    wait_for 30 check_host 4
    wait_for 60 is_backed_up "$(tail -n 1 acknowledged)"
    inside 4 /etc/cofre/manage stop
    inside 5 /etc/cofre/manage stop
    wait_for 30 take_over
    wait_for 60 has_lines 3 ', started.*false$' cofrectl member list
    page "Take over at the standby site" 1,2d
    wait_for 60 has_sites 3 2
}
