#!/usr/bin/env bats
# The chart's values: each has an effect and is documented. Values of Bitnami's etcd chart are
# accepted, or refused with the value to use instead.
load ../helper
load ../chart

@test "each value changes what is rendered, and all of it is valid" {
    local schemas setting context line without
    schemas=$("$ROOT/tests/lib/kubernetes_schemas.sh")
    while read -r setting context; do
        case $setting in "#"* | "") continue ;; esac
        line=$((${line:-0} + 1))
        without="$BATS_TEST_TMPDIR/without ${context//\//|}"
        [ -e "$without" ] || render --set "$context" >"$without"
        render --set "$context${context:+,}$setting" \
            >"$BATS_TEST_TMPDIR/$line.yaml"
        ! cmp -s "$without" "$BATS_TEST_TMPDIR/$line.yaml" || {
            echo "has no effect: $setting"
            return 1
        }
    done <"$ROOT/tests/e2e/chart_values.txt"
    [ -n "$schemas" ] || skip "the API's descriptions cannot be fetched"
    are_valid "$schemas" "$BATS_TEST_TMPDIR"/*.yaml
}

@test "a value without effect is an error, unless its switch is set to false" {
    refuses "backup.to has no effect: set backup.enabled=true" backup.to=s3://b/p
    refuses "backup.follow has no effect" backup.follow=true
    refuses "backup.every has no effect: set backup.follow=true" backup.enabled=true,backup.every=2h
    refuses "backup.schedule has no effect" backup.enabled=true,backup.follow=true,backup.schedule=@daily
    refuses "backup.size has no effect" backup.enabled=true,backup.existingClaim=c,backup.size=1Gi
    refuses "startFromSnapshot.existingClaim has no effect" startFromSnapshot.existingClaim=c
    refuses "defrag.cronjob.schedule has no effect" defrag.cronjob.schedule=@weekly
    refuses "networkPolicy.allowExternal has no effect" networkPolicy.allowExternal=false
    refuses every backup.enabled=true,backup.follow=true,backup.every=0s
    refuses "in hours, such as 168h" autoCompactionRetention=7d
    refuses "metrics.dashboard.labels" metrics.dashboard.labels.a=b
    refuses "service.nodePorts.client has no effect" service.nodePorts.client=30009
    render --set defrag.enabled=true,backup.resources.limits.memory=1Gi
    render --set 'autoCompactionMode=revision,extraArgs={--auto-compaction-retention=9}'
    run ! render --is-upgrade --set backup.to=s3://b/p
    is "$(render)" "$(render --set backup.enabled=false,backup.to=s3://b/p,backup.every=2h)"
    render --is-upgrade --set backup.enabled=true,backup.follow=true,backup.schedule=@daily
}

@test "the list of tested values is complete" {
    local names
    names=$("$ROOT/tests/lib/chart_values.sh" | sed -n 's/^| `\([^`]*\)` .*/\1/p')
    [ "$(wc -l <<<"$names")" -gt 90 ]
    while read -r name; do
        grep -qE "^#?$name(=|\.|\[)" "$ROOT/tests/e2e/chart_values.txt" || {
            echo "not in chart_values.txt: $name"
            return 1
        }
    done <<<"$names"
}

@test "the page has the table that is generated from values.yaml" {
    "$ROOT/tests/lib/chart_values.sh" check
}

synonyms() {
    sed -n '/define "cofre.synonyms"/,/end -/p' \
        "$CHART/templates/_bitnami.tpl" | sed '1d;$d'
}

@test "Bitnami's names of values have the same effect as ours" {
    local theirs ours default setting context seen=0
    while read -r theirs ours default; do
        context=metrics.serviceMonitor.enabled=true,backup.enabled=true
        case $ours in
        auth.rbac.create)
            context=auth.rbac.existingSecret=s
            setting='=true'
            ;;
        *.enabled)
            context=logLevel=info
            setting='=true'
            ;;
        *.schedule) setting='=@daily' ;;
        *.size) setting='=9Gi' ;;
        *.interval | *.scrapeTimeout) setting='=9s' ;;
        *Labels) setting=.a=b ;;
        *[rR]elabelings | imagePullSecrets) setting='[0].name=b' ;;
        *.keep | *.port | replicas) setting='=5' ;;
        *) setting='=word' ;;
        esac
        is "$(render --set "$context,$ours$setting" | md5sum)" \
            "$(render --set "$context,$theirs$setting" | md5sum)"
        seen=$((seen + 1))
    done < <(synonyms)
    [ "$seen" -gt 10 ]
}

@test "our defaults beside Bitnami's names are those of values.yaml" {
    local theirs ours default
    while read -r theirs ours default; do
        has "$("$ROOT/tests/lib/chart_values.sh" | tr -d '"')" \
            "| \`$ours\` | ${default:+\`$default\`}"
    done < <(synonyms)
}

# bats test_tags=access
@test "users and tokens that are switched off by Bitnami's names" {
    is "$(render | md5sum)" "$(render --set \
        auth.token.enabled=false,auth.token.type=jwt,auth.rbac.allowNoneAuthentication=true |
        md5sum)"
    refuses "requires auth.rbac.create" auth.rbac.allowNoneAuthentication=false
}

@test "two names of a value with different numbers are refused" {
    refuses "replicaCount=5 and replicas=3 are two names for the same value" \
        replicaCount=5,replicas=3
    has "$(render --set replicaCount=5,replicas=5)" "replicas: 5"
}

@test "each value of Bitnami's chart is taken, or refused with what to use" {
    local all=() taken=() some=() setting
    # Without preUpgradeJob they do not count as a copy of Bitnami's values.
    mapfile -t all < <(grep -v '^#\|^preUpgradeJob' "$ROOT/tests/e2e/bitnami_values.txt")
    # One error lists all refused values.
    run render "${all[@]/#/--set=}"
    [ "$status" != 0 ]
    sed -n 's/^\(Error.*: \)\?\(.*\) is not supported by this chart: .*/\2/p' \
        <<<"$output" >"$BATS_TEST_TMPDIR/refused"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/refused")" -gt 50 ]
    mapfile -t taken < <(printf '%s\n' "${all[@]}" | awk '
        FNR == NR { refused[$0] = 1; next }
        { name = $0; sub(/[=[].*/, "", name) }
        { while (name != "" && !(name in refused)) if (!sub(/\.[^.]*$/, "", name)) name = "" }
        name == ""' "$BATS_TEST_TMPDIR/refused" -)
    while [ "${#taken[@]}" -gt 0 ]; do
        some=("${taken[@]:0:10}")
        taken=("${taken[@]:10}")
        # Some of these values exclude each other, so they are then tested one by one.
        render "${some[@]/#/--set=}" >/dev/null 2>&1 ||
            for setting in "${some[@]}"; do
                run render --set "$setting"
                [ "$status" = 0 ] || has "$output" "has no effect: "
            done
    done
    refuses "is an etcd image" image.repository=bitnamilegacy/etcd
}

@test "values of Bitnami's chart that equal this chart's behaviour" {
    is "$(render | md5sum)" "$(render --set \
        livenessProbe.enabled=false,service.ports.peer=2380,command=null \
        --set 'args={}' --set configuration=,pdb.maxUnavailable=1 | md5sum)"
    # Some parent charts have settings that their users cannot remove.
    mkdir -p "$BATS_TEST_TMPDIR/parent/charts"
    cp -R "$CHART" "$BATS_TEST_TMPDIR/parent/charts/"
    printf '%s\n' 'apiVersion: v2' 'name: parent' 'version: 1.0.0' \
        >"$BATS_TEST_TMPDIR/parent/Chart.yaml"
    "$HELM" template t "$BATS_TEST_TMPDIR/parent" --kube-version 1.30.0 \
        --set cofre.livenessProbe.periodSeconds=9 >/dev/null
}

@test "the schema knows the names of all values" {
    local schema=$CHART/values.schema.json
    jq -e '.definitions as $all
        | def names:
            if .["$ref"] then $all[.["$ref"] | split("/") | last] | names
            elif .properties then {additionalProperties: false,
                properties: (.properties | map_values(names))}
            else {} end;
        (del(.definitions) | names) == ($all.known | del(.description))' \
        "$schema" || {
        echo "write the result of names into definitions.known"
        return 1
    }
}

# With --reuse-values Helm renders the new templates with the values.yaml of the earlier chart.
@test "--reuse-values: the values of each earlier chart get what is new" {
    local commit commits old=$BATS_TEST_TMPDIR/cofre
    local set=replicas=3,terminationGracePeriodSeconds=99,backup.enabled=true,networkPolicy.enabled=true
    set+=,jobs.podLabels.a=b
    commits=$(git -C "$ROOT" log --format=%h -- helm/cofre/values.yaml) || skip "no git history here"
    cp -R "$CHART" "$old"
    render --set "$set" >"$old.yaml"
    for commit in $commits; do
        echo "$commit"
        git -C "$ROOT" show "$commit:helm/cofre/values.yaml" >"$old/values.yaml"
        CHART=$old render --set "$set" | diff "$old.yaml" -
    done
    run ! grep runAsUser <<<"$(render --set valuesRevision=0,podSecurityContext.runAsUser=null)"
}

@test "each pod of a job gets the labels and annotations for jobs" {
    local all
    all=$(render --set backup.enabled=true,defrag.enabled=true,auth.rbac.create=true \
        --set auth.rbac.rootPassword=p,jobs.podLabels.mesh=no,jobs.podAnnotations.proxy=none \
        --set defrag.cronjob.podLabels.own=label,disasterRecovery.cronjob.podAnnotations.own=note)
    # The first backup, the later ones, the defragmentation, the users, `helm test`, and the reconciler.
    is "6 6 1 2" "$(for line in 'mesh: "no"' 'proxy: none' 'own: label' 'own: note'; do
        grep -c "$line" <<<"$all"
    done | xargs)"
}

teardown() {
    [ ! -e "$BATS_TEST_TMPDIR/objects.pid" ] || kill "$(<"$BATS_TEST_TMPDIR/objects.pid")"
}

# bats test_tags=access
@test "an upgrade turns TLS between the nodes off only with auth.peer.allowPlaintext" {
    local tls=auth.peer.secureTransport=true,auth.peer.useAutoTLS=true
    cd "$BATS_TEST_TMPDIR"
    api_objects_start
    api_has StatefulSet t-cofre '"status": {}, "spec": {"replicas": 3,
        "template": {"spec": {"containers": [{"args": ["--listen-peer-urls=https://0.0.0.0:2380"]}]}}}'
    run ! render --dry-run=server
    has "$output" auth.peer.allowPlaintext=true
    has "$(render --dry-run=server --set auth.peer.allowPlaintext=true)" ETCD_PEER_ALLOW_PLAINTEXT
    run -0 render --dry-run=server --set "$tls"
    run ! grep PLAINTEXT <<<"$output"
}

# bats test_tags=access
@test "without lookup, only auth.peer.allowPlaintext lets the nodes turn TLS off" {
    run -0 render
    run ! grep PLAINTEXT <<<"$output"
    has "$(render --set auth.peer.allowPlaintext=true)" ETCD_PEER_ALLOW_PLAINTEXT
    # Helm can roll back to a first revision without TLS.
    cd "$BATS_TEST_TMPDIR"
    api_objects_start
    has "$(render --dry-run=server)" ETCD_PEER_ALLOW_PLAINTEXT
}

# bats test_tags=safety
@test "Kubernetes never deletes a claim on a scale-down; only the reconciler may" {
    local all policy=persistentVolumeClaimRetentionPolicy
    all=$(render --set "$policy.enabled=true,$policy.whenScaled=Delete")
    has "$all" "whenScaled: Retain"
    has "$all" --delete-claims
    all=$(render --set "$policy.enabled=true")
    run ! grep -E 'delete-claims|persistentvolumeclaims' <<<"$all"
}

# Prints the StatefulSet's replicas, partition and pending scale-down, and the number of reconcilers.
control() { # FLAG...
    objects "$@" | jq -r '(.[] | select(.kind == "StatefulSet") |
        [.spec.replicas, .spec.updateStrategy.rollingUpdate.partition, .metadata.annotations["cofre/scale-down"]]) +
        [map(select(.kind == "Deployment")) | length] | map(tostring) | join("/")'
}

# bats test_tags=safety
@test "the chart leaves restarts and removals to the reconciler, if there is one" {
    is 3/1000//1 "$(control)"
    is 3/null//1 "$(control --set updateStrategy.type=OnDelete)"
    is 3/2//1 "$(control --set updateStrategy.rollingUpdate.partition=2)"
    is 3/null/null/0 "$(control --set reconciler.enabled=false)"
    is 3/null/null/0 "$(control --set image.tag=0.7.1)"
    refuses "requires reconciler.enabled" admissionPolicy.enabled=true,reconciler.enabled=false
    cd "$BATS_TEST_TMPDIR"
    api_objects_start
    api_has StatefulSet t-cofre '"spec": {"replicas": 3}, "status": {}'
    is 3/1000/3:1/1 "$(control --set replicas=1 --dry-run=server)"
    is 5/1000//1 "$(control --set replicas=5 --dry-run=server)"
    run ! grep pre-rollback <(render --set replicas=3 --dry-run=server)
    api_has StatefulSet t-cofre '"spec": {"replicas": 1}, "status": {}'
    has "$(render --set replicas=1 --dry-run=server)" --shrink-to=1
}

@test "the reconciler's pod neither competes with the nodes for a machine, nor stops a drain" {
    local pod
    pod=$(objects --set priorityClassName=high | jq '.[] | select(.kind == "Deployment").spec.template')
    has "$pod" '"priorityClassName": "high"'
    run ! grep -E 'emptyDir|app.kubernetes.io/instance' <<<"$pod"
}

# The API server adds these defaults inside lists and structures that are compared as a whole, and
# drops stringData and empty labels.
@test "objects are rendered as the API server stores them" {
    local all
    all=$(render --set auth.rbac.create=true,auth.rbac.rootPassword=p,networkPolicy.enabled=true \
        --set networkPolicy.allowExternal=false,networkPolicy.ingressNSPodMatchLabels.a=b \
        --set 'metrics.serviceMonitor.enabled=true,metrics.serviceMonitor.relabelings[0].targetLabel=a')
    is 3 "$(sed -n '/volumeClaimTemplates:/,/^---/p' <<<"$all" |
        grep -cE 'apiVersion: v1|kind: PersistentVolumeClaim|volumeMode: Filesystem')"
    is "$(grep -cE 'containerPort:|targetPort:' <<<"$all")" \
        "$(sed '/^kind: NetworkPolicy/,/^---/d' <<<"$all" | grep -c 'protocol: TCP')"
    is 4 "$(sed -n '/^kind: NetworkPolicy/,/^---/p' <<<"$all" | grep -A1 -e '- port:' | grep -c protocol:)"
    is 2 "$(grep -A1 fieldRef: <<<"$all" | grep -c 'apiVersion: v1')"
    has "$all" "path: token, expirationSeconds: 3600"
    has "$all" "action: replace"
    has "$all" "namespaceSelector: {}"
    has "$all" 'etcd-root-password: "cA=="'
}

@test "settings that contradict each other are refused" {
    refuses "requires auth.rbac.existingSecret" auth.rbac.create=true
    refuses "set auth.rbac.create" auth.rbac.existingSecret=s
    refuses "both specify the root password" \
        auth.rbac.create=true,auth.rbac.existingSecret=s,auth.rbac.rootPassword=p
    refuses "requires auth.token.privateKey.existingSecret" auth.token.type=jwt
    refuses "requires startFromSnapshot.existingClaim" \
        startFromSnapshot.enabled=true,startFromSnapshot.snapshotFilename=f
    refuses "remove startFromSnapshot.existingClaim" \
        startFromSnapshot.enabled=true,startFromSnapshot.snapshotFilename=s3://b,startFromSnapshot.existingClaim=c
    refuses "both specify a backup destination" backup.to=s3://b,backup.existingClaim=c
}

# bats test_tags=access
@test "a copy of Bitnami's values counts as unset, except the missing password" {
    # What its values.yaml has for each setting that this chart does not have, or has another
    # default for.
    cat >"$BATS_TEST_TMPDIR/copy.yaml" <<'YAML'
image: { registry: docker.io, repository: bitnami/etcd, tag: 3.6.0-debian-12-r1 }
auth:
  rbac: { create: true, allowNoneAuthentication: true }
  token: { enabled: true, type: jwt, signMethod: RS256, ttl: 10m, privateKey: { existingSecret: "", filename: jwt-token.pem } }
initialClusterToken: etcd-cluster-k8s
usePasswordFiles: true
diagnosticMode: { enabled: false, command: [sleep], args: [infinity] }
containerPorts: { client: 2379, peer: 2380, metrics: 9090 }
resourcesPreset: micro
livenessProbe: { enabled: true, initialDelaySeconds: 60, periodSeconds: 30, timeoutSeconds: 5, successThreshold: 1, failureThreshold: 5 }
service: { enabled: true, ports: { client: 2379, peer: 2380, metrics: 9090 }, externalTrafficPolicy: Cluster }
volumePermissions: { enabled: false, resourcesPreset: nano }
preUpgradeJob: { enabled: true, resourcesPreset: micro }
defrag: { enabled: false, cronjob: { resourcesPreset: nano, restartPolicy: OnFailure } }
pdb: { create: true, minAvailable: 51%, maxUnavailable: "" }
YAML
    run render -f "$BATS_TEST_TMPDIR/copy.yaml"
    has "$output" "auth.rbac.create requires auth.rbac.existingSecret"
    run ! grep "is not supported by this chart" <<<"$output"
    is "$(render --set auth.rbac.create=true,auth.rbac.existingSecret=s | md5sum)" \
        "$(render -f "$BATS_TEST_TMPDIR/copy.yaml" --set auth.rbac.existingSecret=s | md5sum)"
}

@test "objects that a real cluster would reject or ignore" {
    local name rendered
    # The account "default" always exists.
    has "$(render --set serviceAccount.create=false)" "serviceAccountName: default"
    rendered=$(render --set 'extraEnvVars[0].name=TMPDIR,extraEnvVars[0].value=/t')
    is 1 "$(grep -c "name: TMPDIR" <<<"$rendered")"
    has "$rendered" "value: /t"
    rendered=$(render --set 'topologySpreadConstraints[0].topologyKey=zone')
    has "$(grep -A8 topologySpreadConstraints <<<"$rendered")" "app.kubernetes.io/instance: t"
    for name in runAsUser runAsGroup fsGroup; do
        has "$(render)" "$name: 10001"
        run ! grep "$name:" <<<"$(render --api-versions security.openshift.io/v1)"
    done
    refuses "requires auth.rbac.create" ingress.enabled=true,ingress.hostname=h
}
