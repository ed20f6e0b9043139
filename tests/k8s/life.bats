#!/usr/bin/env bats
# A random life of a release, under writes: no acknowledged write is lost, and no action of the
# chart costs the quorum. SEED selects the life, and STEPS its length. lives.sh runs many.
# shellcheck disable=SC2016 # scripts for the writer's pod
load helper

POLICY=persistentVolumeClaimRetentionPolicy
OPERATIONS=(upgrade scale both bad_tag bad_flag rollback password evict lose_claim render)
# How long a fault lasts. A pod's preStop hook gives up after 5 s, with the grace period below.
FAULT_S=12
# The number of failed writes in a row that counts as an outage. Each may take 5 s.
OUTAGE_WRITES=4
# A rollback may pick any revision, and Helm would keep only ten.
export HELM_MAX_HISTORY=0

setup_file() {
    namespace_begin
}

teardown_file() {
    namespace_end
}

teardown() {
    LOG_LINES=40 show_pods
}

# Sets $picked. A subshell would not advance the generator.
pick() { # CHOICE...
    seed=$(((seed * 1103515245 + 12345) % 2147483648))
    shift $((seed / 65536 % $#))
    picked=$1
}

set_password() { # PASSWORD
    kube create secret generic root --from-literal="etcd-root-password=$1" --dry-run=client -o yaml | kube apply -f -
    password=$1
}

as_root() { # POD WORD...
    kube exec -i "$1" -c cofre -- env ETCDCTL_PASSWORD="$password" cofrectl "${@:2}"
}

values() {
    echo "replicas=$count,podLabels.change=c$change,terminationGracePeriodSeconds=20,$POLICY.enabled=true,\
$POLICY.whenScaled=Delete,auth.rbac.create=true,auth.rbac.existingSecret=root,resources.requests.cpu=5m,\
backup.enabled=false,backup.resources.requests.cpu=5m,extraEnvVars[0].name=ETCD_BCRYPT_COST,extraEnvVars[0].value=4"
}

# Without its hooks, Helm does not wait for a job that a mistyped tag keeps from starting.
helm_upgrade() { # [SETTING]
    chart upgrade cofre --no-hooks --set "$(values)${1:+,$1}" >/dev/null
    revision=$((revision + 1))
    [ -n "${1:-}" ] || good_revisions+=("$revision $count $change")
}

pick_count() {
    pick 1 3 3 5
    count=$picked
}

# ---- the operations; $down is the pod that is down, and $up one that is not

do_upgrade() {
    change=$step
    helm_upgrade
}

do_scale() {
    pick_count
    helm_upgrade
}

do_both() {
    pick_count
    do_upgrade
}

do_bad_tag() {
    pick_count
    helm_upgrade image.tag=mistyped
    correction=helm_upgrade
}

# Nothing can protect a single pod from a flag with which it does not start.
do_bad_flag() {
    if [ "$count" = 1 ]; then pick 3 5; else pick 1 3 5; fi
    count=$picked
    helm_upgrade 'extraArgs={--mistyped}'
    correction=helm_upgrade
}

do_render() {
    pick_count
    change=$step
    pick "" "" image.tag=mistyped
    [ -z "$picked" ] || correction=render_and_apply
    render_and_apply "$picked"
}

render_and_apply() { # [SETTING]
    chart template cofre --kube-version 1.30.0 --no-hooks --set "$(values)${1:+,$1}" | kube apply -f - >/dev/null 2>&1
}

# With a pod down, the rollback may wait for it, so it runs in the background.
do_rollback() {
    local target
    pick "${good_revisions[@]}"
    read -r target count change <<<"$picked"
    "$HELM" -n "$NS" rollback cofre "$target" --timeout=600s 3>&- &
    rollback=$!
    revision=$((revision + 1))
}

do_password() {
    as_root "$up" user passwd root --interactive=false <<<"p$step"
    set_password "p$step"
}

do_evict() {
    local uid
    uid=$(uid_of "$up")
    if [ -n "$down" ]; then
        wait_for 120 has_lines 1 '^0$' kube get pdb cofre -o 'jsonpath={.status.disruptionsAllowed}'
        run ! evict "$up"
    else
        wait_for 120 evict "$up"
        wait_for 180 is_another "$up" "$uid"
    fi
}

do_lose_claim() {
    [ "$count" = 1 ] || lose_volume "${down:-$up}"
}

# ---- the checks

# Prints the number of each acknowledged write, and "failed" for the others.
start_writer() {
    as_root cofre-0 user add writer:secret
    as_root cofre-0 user grant-role writer root
    run_pod writer sh -c 'for n in $(seq 20000); do
        cofrectl --endpoints=cofre:2379 --user=writer:secret --dial-timeout=5s --command-timeout=5s \
            put "/w/$n" "$n" >/dev/null 2>&1 && echo "$n" || echo failed
        sleep 0.5; done'
    wait_for 180 has_lines 1 '^9$' kube logs writer
}

has_acknowledged_after() { # LINE
    kube logs writer | tail -n "+$(($1 + 1))" | grep -qvx failed
}

serves() {
    wait_for 90 has_acknowledged_after "$(kube logs writer | wc -l)"
}

has_members() {
    local all
    all=$(as_root cofre-0 member list </dev/null) &&
        is "$count $count" "$(wc -l <<<"$all") $(grep -c 'started.*, false' <<<"$all")"
}

# The reconciler's readiness lags behind its observations, so the set is checked too.
has_settled() {
    is "$count $count $count" "$(kube get statefulset cofre \
        -o 'jsonpath={.status.replicas} {.status.readyReplicas} {.status.updatedReplicas}')" &&
        is "$count" "$(kube get pods -l "change=c$change" -o name | wc -l)" &&
        has_claims "$count" && has_members && as_root cofre-0 endpoint health </dev/null
}

check_writes() {
    kube logs writer | grep -vx failed | sort >acknowledged
    as_root "cofre-$((count - 1))" get /w/ --prefix --print-value-only </dev/null | sort >found
    is "" "$(comm -13 found acknowledged | head -n 5)"
}

longest_failure_after() { # LINE
    kube logs writer | tail -n "+$(($1 + 1))" |
        awk '{ run = $0 == "failed" ? run + 1 : 0; if (run > most) most = run } END { print most + 0 }'
}

take_step() {
    local before=$count first_line down='' up correction='' rollback='' pods operation
    mapfile -t pods < <(seq -f cofre-%g 0 $((count - 1)))
    pick "${pods[@]}"
    up=$picked
    pick "${OPERATIONS[@]}"
    operation=$picked
    pick "${pods[@]}" "${pods[@]/*/}"
    [ "$picked" = "$up" ] || down=$picked
    first_line=$(kube logs writer | wc -l)
    echo "step $step at $SECONDS s: $operation of $count pods${down:+, without $down}"
    [ -z "$down" ] || take_down "$down"
    "do_$operation"
    if [ -n "$down$correction" ]; then
        sleep "$FAULT_S"
        serves
    fi
    $correction
    [ -z "$down" ] || bring_back "$down"
    [ -z "$rollback" ] || wait "$rollback"
    ready cofre
    WAIT_PAUSE_S=3 wait_for 300 has_settled
    serves
    check_writes
    run ! grep -F "bring back" <(reconciler_log)
    # A single pod cannot restart without an interruption.
    if [ "$count" != 1 ] && { [ "$before" != 1 ] || [ "$operation" != evict ]; }; then
        [ "$(longest_failure_after "$first_line")" -lt "$OUTAGE_WRITES" ]
    fi
}

@test "a random life loses no write and keeps its quorum" {
    local seed=$((${SEED:-1} * 7919)) count=3 change=0 revision=1 good_revisions=("1 3 0") step password picked
    cd "$BATS_TEST_TMPDIR"
    set_password p0
    install cofre --set "$(values)"
    start_writer
    for ((step = 1; step <= ${STEPS:-15}; step++)); do
        take_step
    done
    echo "# seed ${SEED:-1}: $(wc -l <acknowledged) writes were acknowledged, and" \
        "$(kube logs writer | grep -cx failed) failed" >&3
}
