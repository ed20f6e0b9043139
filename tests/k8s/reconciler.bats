#!/usr/bin/env bats
# The reconciler in the situations that a random life does not reach. The release is installed and
# changed by a user who has rights only in its namespace. Its pods do not wait after a scale-down,
# which would hide a mistake of the reconciler.
load helper

POLICY=persistentVolumeClaimRetentionPolicy

# The test cluster may lack the aggregated role "admin".
setup_file() {
    namespace_begin
    kube create role owner --verb=get,list,watch,create,update,patch,delete \
        --resource=pods,pods/log,services,secrets,configmaps,serviceaccounts,persistentvolumeclaims,jobs.batch \
        --resource=statefulsets.apps,statefulsets.apps/scale,deployments.apps,replicasets.apps \
        --resource=poddisruptionbudgets.policy,roles.rbac.authorization.k8s.io,rolebindings.rbac.authorization.k8s.io
    kube create rolebinding owner --role=owner --user=owner
    export HELM_KUBEASUSER=owner
    chart install cofre --set "terminationGracePeriodSeconds=20,$POLICY.enabled=true,$POLICY.whenScaled=Delete" \
        --set 'scaleDownWaitSeconds=0,extraArgs={--mistyped}'
}

teardown_file() {
    kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding "cofre.$NS" --ignore-not-found
    namespace_end
}

teardown() {
    show_pods
}

change() { # FLAG...
    chart upgrade cofre --reset-then-reuse-values "$@"
}

uids() {
    kube get pods -l app.kubernetes.io/name=cofre -o 'jsonpath={.items[*].metadata.uid}'
}

# A pod that has just joined may get the new template before the highest one.
has_mistyped_pod() {
    has "$(kube get pods -o 'jsonpath={.items[*].spec.containers[0].args}')" mistyped
}

@test "a corrected value repairs a release that has never started, and --wait waits for that" {
    wait_for 60 is_another cofre-0 ""
    change --set-json 'extraArgs=[]' --wait
    is 3 "$(kube get statefulset cofre -o 'jsonpath={.status.updatedReplicas}')"
    wait_for 60 has_voters cofre-0 3
    writer_start cofre
}

@test "a mistyped tag restarts no pod, and a deleted pod returns with the previous one" {
    local before
    before=$(uids)
    change --set image.tag=mistyped
    wait_for 60 reconciler_says "the release has changed"
    is "$before" "$(uids)"
    kube delete pod cofre-1
    kube rollout status --timeout=300s statefulset/cofre
    change --wait
    nothing_lost cofre-1
}

@test "a scale-down with a mistyped flag removes no member" {
    change --set 'replicas=1,extraArgs={--mistyped}'
    wait_for 120 reconciler_says "wait for cofre-2"
    is 3 "$(replicas_of cofre)"
    nothing_lost cofre-1
    change --set replicas=3 --set-json 'extraArgs=[]' --wait
}

@test "kubectl scale with a pod down loses no claim, and the reconciler restores the quorum" {
    take_down cofre-0
    kube scale statefulset cofre --replicas=1
    wait_for 180 reconciler_says "bring back"
    is 3 "$(replicas_of cofre)"
    nothing_lost cofre-1
    bring_back cofre-0
    ready cofre
    has_voters cofre-0 3
}

@test "a first pod without data starts no empty cluster after a scale-down to one pod" {
    kube scale statefulset cofre --replicas=0
    kube wait --for=delete pod/cofre-{0,1,2} --timeout=180s
    has_claims 3
    kube delete pvc data-cofre-0
    kube scale statefulset cofre --replicas=1
    wait_for 180 has_voters cofre-0 3
    ready cofre
    nothing_lost cofre-0
}

@test "a rollback to fewer pods fails while a pod that stays is down" {
    local revision
    change --set replicas=1 --wait
    has_claims 1
    change
    revision=$("$HELM" -n "$NS" history cofre -o json | jq '.[-1].revision')
    change --set replicas=3 --wait
    wait_for 60 has_voters cofre-0 3
    take_down cofre-0
    run ! "$HELM" -n "$NS" rollback cofre "$revision"
    has "$(kube logs job/cofre-rollback)" "cannot remove pods now: wait for cofre-0"
    is 3 "$(replicas_of cofre)"
    nothing_lost cofre-1
    "$HELM" -n "$NS" rollback cofre $((revision + 1))
    bring_back cofre-0
    ready cofre
}

@test "a rollback of a scale-up with a mistyped flag restarts no pod that stays" {
    local uid
    change --set replicas=1 --wait
    change
    uid=$(uid_of cofre-0)
    change --set 'replicas=3,extraArgs={--mistyped}'
    wait_for 120 has_mistyped_pod
    "$HELM" -n "$NS" rollback cofre --wait
    is "$uid" "$(uid_of cofre-0)"
    has_voters cofre-0 1
    nothing_lost cofre-0
    change --set replicas=3 --wait
}

@test "the admission policy rejects kubectl scale, and names a safe command" {
    local command
    HELM_KUBEASUSER='' change --set admissionPolicy.enabled=true
    wait_for 60 eval '! kube scale statefulset cofre --replicas=1 --dry-run=server'
    run ! kube patch statefulset cofre -p '{"spec": {"replicas": 2}}'
    kube scale statefulset cofre --replicas=0 --dry-run=server
    run ! kube scale statefulset cofre --replicas=1
    read -ra command <<<"${output##*run: }"
    "${command[@]}"
    wait_for 180 has_claims 1
    has_voters cofre-0 1
    HELM_KUBEASUSER='' change --set admissionPolicy.enabled=false --wait
    nothing_lost cofre-0
}

@test "a server-side apply finds no conflict with the reconciler's changes" {
    local step
    for step in 1 2; do
        chart template cofre-applied --kube-version 1.30.0 --no-hooks --set "replicas=1,podLabels.step=s$step" |
            kube apply --server-side -f -
        ready cofre-applied
    done
    is s2 "$(kube get pod cofre-applied-0 -o 'jsonpath={.metadata.labels.step}')"
    chart template cofre-applied --kube-version 1.30.0 --no-hooks --set replicas=1,podLabels.step=s2 |
        kube diff --server-side -f -
    is "" "$(kube get statefulset cofre-applied --show-managed-fields -o json |
        jq -r '.metadata.managedFields[] | select(.operation != "Apply" and .subresource != "status").manager')"
}

@test "a rollback from a revision without a reconciler works" {
    install cofre-back --set replicas=1,auth.rbac.create=true,auth.rbac.rootPassword=secret
    chart upgrade cofre-back --set replicas=1,reconciler.enabled=false
    "$HELM" -n "$NS" rollback cofre-back 1 --wait
}

@test "a rollback works after an upgrade has renamed the StatefulSet" {
    chart upgrade cofre-back --set replicas=1,fullnameOverride=renamed
    "$HELM" -n "$NS" rollback cofre-back 1 --wait
    "$HELM" -n "$NS" uninstall cofre-back
}

@test "an upgrade replaces a witness that has failed" {
    local values=(--set replicas=2 --set-json 'extraVolumeMounts=[{"name": "w", "mountPath": "/w"}]'
        --set-json 'extraVolumes=[{"name": "w", "persistentVolumeClaim": {"claimName": "witness"}}]')
    kube create -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "witness"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}}'
    install cofre-pair "${values[@]}" --set witness=/w/old/cofre
    on cofre-pair-0 mkdir /w/old
    on cofre-pair-0 cofrectl member ok-to-stop --wait 4m
    on cofre-pair-0 rm -r /w/old
    upgrade cofre-pair "${values[@]}" --set witness=/w/new
    on cofre-pair-0 cofrectl member ok-to-stop --wait 4m
    "$HELM" -n "$NS" uninstall cofre-pair
}

@test "upgrades continue after authentication was enabled without the chart" {
    kube delete pod writer
    on cofre-0 cofrectl user add root:secret
    on cofre-0 cofrectl auth enable
    change --set podLabels.step=last --wait --timeout=600s
    is 3 "$(kube get pods -l step=last -o name | wc -l)"
    reconciler_says "relying on the pods' readiness"
}
