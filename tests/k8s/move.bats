#!/usr/bin/env bats
# Moves an etcd of Bitnami's chart to ours, by the commands of the manual. Its
# StatefulSet, service, secret and volumes are as that chart makes them.
load helper

setup_file() {
    [ -n "${ETCD:-}" ] && [ -n "${K8S_LOAD:-}" ] || return 0
    namespace_begin
    export ETCD_IMAGE=cofre-etcd:$$
    mkdir "$BATS_FILE_TMPDIR/etcd"
    cp "$ETCD" "$BATS_FILE_TMPDIR/etcd/real-etcd"
    image_with "$ETCD_IMAGE" "$BATS_FILE_TMPDIR/etcd"
}

teardown_file() {
    [ -n "${ETCD_IMAGE:-}" ] || return 0
    namespace_end
    docker rmi -f "$ETCD_IMAGE" >/dev/null
}

teardown() {
    show_pods
}

start_etcd() {
    sed "s,IMAGE,$ETCD_IMAGE,; s,NAMESPACE,$NS,g" <<'YAML' | kube create -f -
apiVersion: v1
kind: Secret
metadata: { name: etcd }
stringData: { etcd-root-password: r00t }
---
apiVersion: v1
kind: Service
metadata: { name: etcd-headless }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: etcd }
  ports: [{ name: peer, port: 2380 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: etcd }
spec:
  replicas: 3
  serviceName: etcd-headless
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: etcd } }
  template:
    metadata: { labels: { app: etcd } }
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 1001
        fsGroup: 1001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: etcd
          image: IMAGE
          imagePullPolicy: Never
          command:
            - real-etcd
            - --name=$(NAME)
            - --data-dir=/bitnami/etcd/data
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(NAME).etcd-headless.NAMESPACE.svc.cluster.local:2379
            - --initial-advertise-peer-urls=http://$(NAME).etcd-headless.NAMESPACE.svc.cluster.local:2380
            - --initial-cluster=etcd-0=http://etcd-0.etcd-headless.NAMESPACE.svc.cluster.local:2380,etcd-1=http://etcd-1.etcd-headless.NAMESPACE.svc.cluster.local:2380,etcd-2=http://etcd-2.etcd-headless.NAMESPACE.svc.cluster.local:2380
          env:
            - name: NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          readinessProbe: { tcpSocket: { port: 2379 } }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts: [{ name: data, mountPath: /bitnami/etcd }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 64Mi } }
YAML
    kube rollout status --timeout=300s statefulset/etcd
}

# The commands of the manual, for this namespace, without the old chart.
commands() {
    sed -n '/^## Migrate from Bitnami/,/^## /s/^    //p' "$ROOT/docs/guides/kubernetes.md" |
        sed "s,^kubectl,kubectl -n $NS,; s,(kubectl,(kubectl -n $NS,
            s,^helm uninstall.*,kubectl -n $NS delete sts/etcd svc/etcd-headless secret/etcd --wait --cascade=foreground,
            s, --set image.registry=[^ ]*,,
            s,^helm,$HELM -n $NS,; s,helm/cofre,$ROOT/helm/cofre,
            s,fullnameOverride,image.repository=${IMAGE%:*}\\,image.tag=${IMAGE##*:}\\,image.pullPolicy=Never\\,persistence.size=64Mi\\,fullnameOverride,"
}

@test "the nodes go on with the data and users of the etcd" {
    [ -n "${ETCD_IMAGE:-}" ] || skip "no stock etcd, or no K8S_LOAD"
    start_etcd
    on_etcd() { kube exec etcd-0 -- etcdctl "$@"; }
    wait_for 60 on_etcd put /old value
    on_etcd user add root:r00t
    on_etcd user grant-role root root
    on_etcd auth enable
    commands >"$BATS_TEST_TMPDIR/commands"
    [ "$(grep -c "$NS" "$BATS_TEST_TMPDIR/commands")" -ge 3 ]
    sh -ex "$BATS_TEST_TMPDIR/commands"
    ready etcd
    has_voters etcd-0 3
    is value "$(on etcd-1 etcdctl get /old --print-value-only)"
}
