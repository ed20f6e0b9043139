#!/usr/bin/env bats
# Upgrades the chart and the nodes from the first release to this version, and
# changes the size of the volumes, during writes.
load helper

RELEASED=077de2f

setup_file() {
    local programs
    [ -n "${K8S_LOAD:-}" ] || return 0
    programs=$("$ROOT/tests/lib/released.sh" "$RELEASED" 3>&-)
    [ -n "$programs" ] || return 0
    namespace_begin
    export OLD_IMAGE=cofre:released-$$
    image_with "$OLD_IMAGE" "$programs"
    git -C "$ROOT" archive "$RELEASED" helm/cofre |
        tar -x -C "$BATS_FILE_TMPDIR"
    IMAGE=$OLD_IMAGE CHART=$BATS_FILE_TMPDIR/helm/cofre install cofre \
        --set podLabels.kept=yes,replicas=3
    writer_start cofre
}

teardown_file() {
    [ -n "${OLD_IMAGE:-}" ] || return 0
    namespace_end
    docker rmi -f "$OLD_IMAGE" >/dev/null
}

setup() {
    [ -n "${OLD_IMAGE:-}" ] ||
        skip "no programs of $RELEASED, or no K8S_LOAD"
}

teardown() {
    [ -z "${OLD_IMAGE:-}" ] || show_pods
}

@test "a release of the first chart goes on, with its values" {
    local uid ids
    uid=$(uid_of cofre-0)
    ids=$(on cofre-0 etcdctl member list | cut -d, -f1)
    upgrade cofre --reuse-values
    is_another cofre-0 "$uid"
    is "$ids" "$(on cofre-0 etcdctl member list | cut -d, -f1)"
    is yes "$(kube get pod cofre-2 -o 'jsonpath={.metadata.labels.kept}')"
    nothing_lost cofre-0
    kube scale statefulset cofre --replicas=1
    wait_for 180 is_gone cofre-1
    wait_for 60 is_gone cofre-2
    has_voters cofre-0 1
    nothing_lost cofre-0
}

# Runs the manual's commands except the one that enlarges the claims, which not
# all storage classes support.
@test "another size of the volumes, by the manual" {
    local uid size=persistence.size=65Mi
    uid=$(uid_of cofre-0)
    run chart upgrade cofre --reset-then-reuse-values --set "$size"
    [ "$status" != 0 ]
    kube delete statefulset cofre --cascade=orphan
    # Keeps the first chart's default, since a new one would restart the pods.
    upgrade cofre --reset-then-reuse-values --set "$size,replicas=3,terminationGracePeriodSeconds=30"
    wait_for 120 has_voters cofre-0 3
    is "$uid" "$(uid_of cofre-0)"
    nothing_lost cofre-0
}
