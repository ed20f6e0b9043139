#!/usr/bin/env bats
# The chart as a dependency of other charts, with the values that these commonly set for etcd, and
# with unusual names.
load ../helper
load ../chart

# Makes a chart that depends on this one under these aliases, in $PARENT.
parent() { # ALIAS...
    local alias
    PARENT=$BATS_TEST_TMPDIR/parent
    mkdir -p "$PARENT/charts"
    cp -R "$CHART" "$PARENT/charts/cofre"
    printf '%s\n' 'apiVersion: v2' 'name: parent' 'version: 1.0.0' \
        'dependencies:' >"$PARENT/Chart.yaml"
    for alias; do
        echo "  - {name: cofre, version: '*', alias: $alias, condition: $alias.enabled}"
    done >>"$PARENT/Chart.yaml"
}

render_parent() { # FLAG...
    "$HELM" template t "$PARENT" --namespace ns --kube-version 1.30.0 "$@"
}

# The template of one cluster, without comments.
part() { # ALIAS TEMPLATE FLAG...
    render_parent -s "charts/$1/templates/$2.yaml" "${@:3}" | sed '/^ *#/d'
}

# Prints kind and name of each object.
names() {
    awk '/^kind:/ { kind = $2 }
         kind && /^  name:/ { print kind, $2; kind = "" }'
}

# Kubernetes could not upgrade the StatefulSet with another selector, and would not
# find the volumes under another name.
@test "one alias: the names and selectors of the first release" {
    local set
    parent events
    set=$(part events statefulset)
    has "$set" "
  name: t-cofre
"
    has "$set" "
  serviceName: t-cofre-peers
"
    has "$set" "
  selector:
    matchLabels:
      app.kubernetes.io/name: cofre
      app.kubernetes.io/instance: t
  template:"
    # Without the defaults that the API server has added to the claims of that release.
    is "ReadWriteOnce accessModes: app.kubernetes.io/instance: t app.kubernetes.io/name: cofre labels: metadata: name: data requests: resources: spec: storage: 8Gi volumeClaimTemplates:" \
        "$(sed -n '/volumeClaimTemplates:/,$p' <<<"$set" | sed 's/^[- ]*//' |
            grep -vxE 'apiVersion: v1|kind: PersistentVolumeClaim|volumeMode: Filesystem' |
            LC_ALL=C sort | xargs)"
}

@test "two aliases: each has a name of its own, and says so where it has none" {
    parent events main
    run render_parent
    [ "$status" != 0 ]
    has "$output" "would both be named t-cofre"
    has "$output" events.nameOverride=events
    run render_parent --set main.nameOverride=main
    [ "$status" = 0 ]
    is "" "$(names <<<"$output" | sort | uniq -d)"
}

@test "two aliases: services, budgets and policies choose one cluster's pods" {
    local alias name template
    parent events main
    for alias in events main; do
        name=t-${alias/events/cofre}
        for template in services pdb networkpolicy; do
            part "$alias" "$template" --set main.nameOverride=main \
                --set "$alias.networkPolicy.enabled=true" |
                awk '/^  (selector|podSelector):/ { inside = 1; next }
                     /^  [a-z]/ { inside = 0 }
                     inside && /cofre-cluster:/ { print $2 }' \
                    >"$BATS_TEST_TMPDIR/selected"
            is "$name" "$(sort -u "$BATS_TEST_TMPDIR/selected")"
        done
        has "$(part "$alias" statefulset --set main.nameOverride=main)" \
            "        cofre-cluster: $name"
    done
}

@test "settings that a parent chart uses itself are ignored" {
    parent etcd
    render_parent --set etcd.prefix=/apisix,etcd.auth.tls.enabled=false >/dev/null
    run render --set prefix=/apisix
    [ "$status" != 0 ]
    has "$output" prefix
}

@test "a parent chart sees all its values, and the defaults that this chart fills in" {
    parent etcd
    mkdir "$PARENT/templates"
    cat >"$PARENT/templates/app.yaml" <<'END'
{{- with .Values.etcd }}
seen: {{ .replicaCount }} {{ .replicas }} {{ .service.ports.client }} {{ .auth.rbac.enabled }} {{ .image.tag }}
{{- end }}
END
    run -0 render_parent --set etcd.replicaCount=5,etcd.service.ports.client=2379,etcd.auth.rbac.enabled=true \
        --set etcd.auth.rbac.existingSecret=root,etcd.image.repository=bitnami/etcd,etcd.image.tag=3.5.21
    has "$output" "seen: 5 5 2379 true 3.5.21"
    has "$output" "replicas: 5"
    run ! grep 'image: .*3\.5\.21' <<<"$output"
}

@test "values may be templates; other braces stay as they are" {
    local all
    cat >"$BATS_TEST_TMPDIR/values" <<'YAML'
global: { release: "{{ .Release.Name }}" }
fullnameOverride: "{{ .Release.Name }}-etcd"
auth:
  rbac: { create: true, existingSecret: '{{ .Release.Name }}-root' }
commonLabels: { app: "{{ tpl (.Release.Name) . }}" }
podLabels: { app: "{{ .Release.Name }}" }
podAnnotations:
  vault.hashicorp.com/agent-inject-template-x: '{{ with secret "x" }}{{ end }}'
extraEnvVars:
  - { name: A, value: "{{ .Release.Namespace }}" }
metrics:
  prometheusRule:
    enabled: true
    rules:
      - alert: Own
        expr: up{namespace="{{ .Release.Namespace }}"} == 0
        annotations:
          summary: "{{ $labels.pod }} {{ printf `%f` $value }}"
          description: "{{`{{`}} $labels.pod {{`}}`}}"
YAML
    all=$(render -f "$BATS_TEST_TMPDIR/values")
    for text in "name: t-etcd" "name: t-root" "app: t" "value: ns" \
        '{{ with secret "x" }}{{ end }}' \
        'up{namespace="ns"} == 0' '{{ $labels.pod }} {{ printf `%f` $value }}' \
        "description: '{{ \$labels.pod }}'"; do
        has "$all" "$text"
    done
    is "" "$(grep -n 'Release' <<<"$all")"
}

@test "what all charts of a release share: registry, secrets, storage class" {
    local all
    parent etcd
    all=$(render_parent --set global.imageRegistry=example.com \
        --set 'global.imagePullSecrets={pull}' \
        --set global.storageClass=fast,etcd.backup.enabled=true)
    has "$all" "image: example.com/cofre:"
    has "$all" "
      imagePullSecrets:
        - name: pull"
    is 2 "$(grep -c "storageClassName: fast" <<<"$all")"
    all=$(render --set global.defaultStorageClass=slow,persistence.storageClass=own)
    has "$all" "storageClassName: own"
    all=$(render --set global.compatibility.openshift.adaptSecurityContext=force)
    run ! grep -E "runAsUser|fsGroup:" <<<"$all"
}

# Typical values of parent charts for Bitnami's chart.
@test "the values of ten charts with an etcd in them" {
    local schemas name image=etcd.image.repository=cofre,etcd.image.tag=v1
    schemas=$("$ROOT/tests/lib/kubernetes_schemas.sh")
    parent etcd
    for name in "$ROOT"/tests/e2e/chart_parents/*.yaml; do
        echo "$name"
        render_parent -f "$name" --set "$image" \
            >"$BATS_TEST_TMPDIR/${name##*/}"
    done
    [ -n "$schemas" ] || skip "the API's descriptions cannot be fetched"
    are_valid "$schemas" "$BATS_TEST_TMPDIR"/*.yaml
}

@test "names and texts that YAML would parse as another type" {
    local schemas word
    schemas=$("$ROOT/tests/lib/kubernetes_schemas.sh")
    for word in 123 1e3 true null; do
        cat >"$BATS_TEST_TMPDIR/values" <<YAML
fullnameOverride: "$word"
imagePullSecrets: ["$word"]
extraEnvVarsCM: "$word"
extraEnvVarsSecret: "$word"
serviceAccount: { create: false, name: "$word" }
service: { headless: { name: "$word" } }
auth:
  rbac: { create: true, existingSecret: "$word", existingSecretPasswordKey: "$word" }
  client: { secureTransport: true, existingSecret: "$word" }
  token: { type: jwt, privateKey: { existingSecret: "$word" } }
backup: { enabled: true, existingClaim: "$word", existingSecret: "$word" }
startFromSnapshot: { enabled: true, existingClaim: "$word" }
persistence: { storageClass: "$word" }
metrics: { serviceMonitor: { enabled: true, namespace: "$word" } }
YAML
        "$HELM" template 123 "$CHART" --namespace 123 --kube-version 1.30.0 \
            -f "$BATS_TEST_TMPDIR/values" >"$BATS_TEST_TMPDIR/$word.yaml"
    done
    [ -n "$schemas" ] || skip "the API's descriptions cannot be fetched"
    are_valid "$schemas" "$BATS_TEST_TMPDIR"/*.yaml
}

@test "each name has no more characters than Kubernetes allows" {
    local long kind name
    long=$(printf 'n%.0s' {1..53})
    "$HELM" template "$long" "$CHART" --kube-version 1.30.0 --set \
        backup.enabled=true,defrag.enabled=true,auth.rbac.create=true,auth.rbac.rootPassword=p \
        >"$BATS_TEST_TMPDIR/all"
    while read -r kind name; do
        [ "${#name}" -le "$([ "$kind" = CronJob ] && echo 52 || echo 63)" ] || {
            echo "$kind $name has ${#name} characters"
            return 1
        }
    done < <(names <"$BATS_TEST_TMPDIR/all")
    # The names of releases whose names always fitted are unchanged.
    has "$(render --set backup.enabled=true)" "name: t-cofre-backup"
}

@test "large numbers stay as they were typed, everywhere" {
    printf '%s\n' 'autoCompactionMode: revision' \
        'autoCompactionRetention: 1000000' 'backup: {enabled: true, keep: 2000000}' \
        'terminationGracePeriodSeconds: 3000000' \
        'podSecurityContext: {runAsUser: 1000660000}' \
        'resources: {limits: {memory: 4000000000}}' \
        'extraEnvVars: [{name: ETCD_QUOTA_BACKEND_BYTES, value: 8000000000}]' \
        >"$BATS_TEST_TMPDIR/values"
    run render -f "$BATS_TEST_TMPDIR/values"
    [ "$status" = 0 ]
    has "$output" "--auto-compaction-retention=1000000"
    has "$output" '- "2000000"'
    has "$output" "terminationGracePeriodSeconds: 3000000"
    has "$output" '"2999985", "3600"]'
    has "$output" "runAsUser: 1000660000"
    has "$output" "memory: 4000000000"
    has "$output" 'value: "8000000000"'
    run ! grep -E '[0-9]e\+' <<<"$output"
}
