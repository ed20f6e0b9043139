#!/usr/bin/env bats
# Runs the commands of docs/guides/production.md while a client writes. Each host has its own
# sshd, and its own systemd or Docker engine. LIVES=N SEED=FIRST runs N lives with the steps in
# random order, in which each command is first killed, or loses a host.
load ../helper
load ../hosts
load ../machines
load ../production

# Sets $picked to a random element.
pick() { # ELEMENT...
    local all=("$@")
    picked=${all[RANDOM % $#]}
}

step_add_hosts() {
    set_hosts voters 1 2 3 4 5
    page "Add or remove hosts"
}

step_remove_host() {
    cp "cofre-cluster/$NET.$picked"/node.{pem,key} .
    # shellcheck disable=SC2046 # numbers
    set_hosts voters $(listed | grep -vx "$picked")
    page "Add or remove hosts"
    wait_for 20 all_reject node
    [ -n "${DISTURBS:-}" ] || inside "$picked" sh -c '[ ! -e /etc/cofre/node.key ] && ls -d /var/lib/cofre/data/retired-*'
    wipe "$picked"
}

step_lose_disk() {
    local taken_down=
    wipe "$picked"
    page "Replace a disk"
    # With fewer than five voters, a second host that is down leaves no quorum.
    if listed | grep -vx "$picked" | grep -qx "$taken_down" && (($(listed | wc -l) < 5)); then end_outage; fi
}

step_rotate_ca() {
    cp cofre-cluster/operator/root.{pem,key} .
    page "Rotate the CA"
    wait_for 20 all_reject root
}

step_revoke_client() {
    local users=cofre-cluster/operator/users.yaml
    cp "$users" users.before
    example "Add an application" 1 >"$users"
    edit "$(example "Add an application" 2)"
    edit "$(example "Add a name")"
    page "Add an application"
    cp cofre-cluster/operator/clients/app.{pem,key} .
    as_nobody "$picked" --cert app.pem --key app.key put app/color blue
    in_ns hub curl -sf --noproxy '*' --cacert cofre-cluster/operator/trusted.pem \
        --resolve "store.example.com:2379:$NET.$picked" https://store.example.com:2379/version
    rm -rf outdated && mkdir outdated && cp -a cluster.yaml cofre-cluster outdated
    cp users.before "$users"
    edit "clients: []"
    page "Revoke a client"
    run -1 cofrectl cluster apply -f outdated/cluster.yaml
    has "$output" "outdated copy"
    wait_for 20 all_reject app
    is root "$(cofrectl user list)"
}

step_change_password() {
    local old
    old=$(<cofre-cluster/operator/root.password)
    echo "new-$RANDOM" >cofre-cluster/operator/root.password
    page "Change a password"
    run ! as_nobody "$picked" --user "root:$old" get x
    has "$output" "invalid user ID or password"
    as_nobody "$picked" --user "root:$(<cofre-cluster/operator/root.password)" get x
}

step_upgrade() {
    local i
    echo 'services: {etcd: {labels: {site: east}}}' | inside "$picked" tee /etc/cofre/compose.override.yaml
    edit "$(example "Upgrade or change a setting")"
    page "Upgrade or change a setting"
    for i in $(listed); do has_lines 1 $((8 << 30)) as_root "$i" endpoint status -w json; done
    [ "$KIND" = compose ] || return 0
    has "$(inside "$picked" docker inspect -f '{{.HostConfig.LogConfig}}' cofre-host-etcd-1)" max-size:10m
    is east "$(inside "$picked" docker inspect -f '{{.Config.Labels.site}}' cofre-host-etcd-1)"
}

step_lose_quorum() {
    local i
    note_safe_writes as_root "$picked" get
    for i in $(listed); do [ "$i" = "$picked" ] || wipe "$i"; done
    wait_for 30 has_no_leader "$picked"
    forgive_writes
    page "Recover from the loss of quorum"
    end_outage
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
    run -1 cofrectl cluster apply
    has "$output" "cluster restore"
    page "Restore after losing everything"
    end_outage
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
    RANDOM=$1 DISTURBS=1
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
