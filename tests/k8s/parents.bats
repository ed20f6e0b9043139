#!/usr/bin/env bats
# The chart as a dependency of another chart: two clusters in one release, and one that was
# installed by the first version of this chart.
load helper

RELEASED=077de2f

setup_file() {
    namespace_begin
    git -C "$ROOT" archive "$RELEASED" helm/cofre |
        tar -x -C "$BATS_FILE_TMPDIR"
}

teardown_file() {
    namespace_end
}

teardown() {
    show_pods
}

# Runs Helm on a chart that depends on CHART under each ALIAS.
parent() { # CHART ALIAS... -- HELM-VERB RELEASE FLAG...
    local folder=$BATS_TEST_TMPDIR/parent chart=$1 flags=()
    rm -rf "$folder"
    mkdir -p "$folder/charts"
    cp -R "$chart" "$folder/charts/cofre"
    printf '%s\n' 'apiVersion: v2' 'name: parent' 'version: 1.0.0' \
        'dependencies:' >"$folder/Chart.yaml"
    shift
    while [ "$1" != -- ]; do
        echo "  - {name: cofre, version: '*', alias: $1}" >>"$folder/Chart.yaml"
        flags+=(--set "$1.persistence.size=64Mi,$1.resources.requests.cpu=1m"
            --set "$1.image.repository=${IMAGE%:*},$1.image.tag=${IMAGE##*:}"
            --set "$1.image.pullPolicy=Never")
        shift
    done
    "$HELM" "$2" "$3" "$folder" --namespace "$NS" "${flags[@]}" "${@:4}"
}

# Prints the objects of a release as tools do that apply them without Helm, so without
# querying an API server.
objects() { # RELEASE CHART ALIAS... -- FLAG...
    local release=$1 words=()
    shift
    while [ "$1" != -- ]; do
        words+=("$1")
        shift
    done
    parent "${words[@]}" -- template "$release" --no-hooks --kube-version 1.34.0 \
        "${@:2}"
}

@test "two clusters in one release: each service leads to one of them" {
    objects shop "$ROOT/helm/cofre" main events -- \
        --set events.nameOverride=events,main.replicas=1,events.replicas=1 |
        kube apply -f -
    ready shop-cofre
    ready shop-events
    on shop-cofre-0 etcdctl put name cofre
    on shop-events-0 etcdctl put name events
    local name
    for name in cofre events; do
        for _ in 1 2 3 4 5 6; do
            is "$name" "$(on shop-cofre-0 etcdctl --endpoints="shop-$name:2379" \
                get name --print-value-only)"
        done
        is 1 "$(on shop-cofre-0 nslookup "shop-$name-peers.$NS.svc.cluster.local" |
            awk '/^Name:/ { found = 1 } found && /^Address/' | sort -u | wc -l)"
        is "shop-$name" "$(kube get pdb "shop-$name" \
            -o 'jsonpath={.spec.selector.matchLabels.cofre-cluster}')"
    done
    kube delete statefulsets --all
}

@test "a cluster of the first release's chart goes on, pod by pod" {
    local uid
    objects old "$BATS_FILE_TMPDIR/helm/cofre" etcd -- --set etcd.replicas=3 |
        kube apply -f -
    ready old-cofre
    writer_start old-cofre
    uid=$(uid_of old-cofre-0)
    # As the upgrade notes say.
    kube label pod old-cofre-{0,1,2} cofre-cluster=old-cofre
    objects old "$ROOT/helm/cofre" etcd -- | kube apply -f -
    ready old-cofre
    is_another old-cofre-0 "$uid"
    has_voters old-cofre-0 3
    nothing_lost old-cofre-0
    kube delete pod writer
    kube delete statefulsets --all
}

selects() { # SERVICE LABEL
    kube get service "$1" -o "jsonpath={.spec.selector.$2}"
}

# Kubernetes refuses changes of a StatefulSet's volume claims, and the first chart did not
# support global.storageClass.
@test "the same by helm upgrade, in a release with a storage class for all" {
    local old=$BATS_FILE_TMPDIR/helm/cofre class=global.storageClass=other
    parent "$old" etcd -- install older --set "$class,etcd.replicas=1"
    ready older-cofre
    on older-cofre-0 etcdctl put kept yes
    parent "$ROOT/helm/cofre" etcd -- upgrade older --set "$class,etcd.replicas=1"
    ready older-cofre
    is yes "$(on older-cofre-0 etcdctl get kept --print-value-only)"
    # Pods that do not have the new label yet stay in their services.
    is "" "$(selects older-cofre cofre-cluster)"
    parent "$ROOT/helm/cofre" etcd -- upgrade older --set "$class,etcd.replicas=1"
    is older-cofre "$(selects older-cofre cofre-cluster)"
    is yes "$(on older-cofre-0 etcdctl --endpoints=older-cofre:2379 get kept \
        --print-value-only)"
    "$HELM" -n "$NS" uninstall older
}

@test "no service account of its own: the namespace's" {
    chart install cofre-plain --set replicas=1
    ready cofre-plain
    is cofre-plain "$(kube get pod cofre-plain-0 \
        -o 'jsonpath={.spec.serviceAccountName}')"
    upgrade cofre-plain --set replicas=1,serviceAccount.create=false
    is default "$(kube get pod cofre-plain-0 \
        -o 'jsonpath={.spec.serviceAccountName}')"
    is 1 "$(on cofre-plain-0 cofrectl replicas cofre-plain)"
    "$HELM" -n "$NS" uninstall cofre-plain
}

# The storage class creates a volume only for the first pod that uses it, which is common
# for clouds and local disks.
@test "helm --wait ends although the backups' volume comes with the first pod" {
    local folder
    folder=$(kubectl get pv -o 'jsonpath={.items[0].spec.local.path}')
    [ -n "$folder" ] || skip "the volumes are no folders"
    mkdir -p "$folder-late"
    chmod 777 "$folder-late"
    kubectl create -f - <<YAML
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: late-$NS }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: late-$NS }
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  storageClassName: late-$NS
  persistentVolumeReclaimPolicy: Retain
  local: { path: $folder-late }
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/os, operator: In, values: [linux] }] }] } }
YAML
    chart install cofre --wait --set replicas=1,auth.rbac.create=true \
        --set auth.rbac.rootPassword=r00t,backup.enabled=true \
        --set "backup.storageClass=late-$NS,backup.size=64Mi"
    run on cofre-0 env -u ETCDCTL_USER -u ETCDCTL_PASSWORD etcdctl get x
    [ "$status" != 0 ]
    kube wait --for=condition=complete --timeout=120s \
        "$(kube get jobs -o name | grep backup)"
    # The volume exists now, so the first job is not created again.
    upgrade cofre --reset-then-reuse-values
    is "" "$(kube get jobs -o name | grep backup)"
    "$HELM" -n "$NS" uninstall cofre
    kubectl delete pvc -n "$NS" cofre-backup
    kubectl delete pv "late-$NS"
    kubectl delete storageclass "late-$NS"
    rm -r "$folder-late"
}
