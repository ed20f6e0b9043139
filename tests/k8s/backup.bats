#!/usr/bin/env bats
# Backups by the CronJob, and a new cluster that is restored from one.
load helper

setup_file() {
    namespace_begin
    install cofre --set \
        backup.enabled=true,backup.size=64Mi,defrag.enabled=true
    writer_start cofre
}

teardown_file() {
    namespace_end
}

teardown() {
    show_pods
}

run_job() { # CRONJOB
    kube create job --from="cronjob/$1" "$1-now"
    wait_for 120 job_is_done "$1-now"
}

job_is_done() { # JOB
    [ "$(kube get job "$1" -o 'jsonpath={.status.succeeded}')" = 1 ]
}

@test "a new cluster begins with the newest backup" {
    writes_go_on
    kube logs writer | sort >"$BATS_FILE_TMPDIR/before"
    run_job cofre-backup
    install cofre-two --set \
        startFromSnapshot.enabled=true,startFromSnapshot.existingClaim=cofre-backup
    wait_for 120 has_voters cofre-two-0 3
    has_writes cofre-two-0 "$BATS_FILE_TMPDIR/before"
    nothing_lost cofre-0
}

@test "a cluster with data of its own does not begin with the backup again" {
    local uid
    uid=$(uid_of cofre-two-2)
    on cofre-two-0 etcdctl put /later yes
    kube delete pods -l app.kubernetes.io/instance=cofre-two --wait=false
    wait_for 120 is_another cofre-two-2 "$uid"
    ready cofre-two
    is yes "$(on cofre-two-1 etcdctl get /later --print-value-only)"
    has_writes cofre-two-1 "$BATS_FILE_TMPDIR/before"
}

restore_as() { # RELEASE FILE
    chart upgrade "$1" --install --set replicas=1,startFromSnapshot.enabled=true \
        --set "startFromSnapshot.existingClaim=cofre-backup,startFromSnapshot.snapshotFilename=$2"
}

@test "a failed restore is retried with the same command, or after helm uninstall" {
    run -1 restore_as cofre-three wrong.db
    has "$(kube logs job/cofre-three-restore)" wrong.db
    "$HELM" -n "$NS" uninstall cofre-three --wait
    kube delete pvc data-cofre-three-0 --timeout=120s
    is "" "$(kube get jobs,pods -o name | grep three)"
    run -1 restore_as cofre-three wrong.db
    restore_as cofre-three ""
    ready cofre-three
    has_writes cofre-three-0 "$BATS_FILE_TMPDIR/before"
    has "$(kube logs cofre-three-0 -c cofre)" "the restore job restored revision"
}

@test "the nodes are defragmented under writes" {
    run_job cofre-defrag
    nothing_lost cofre-0
}
