#!/usr/bin/env bats
# The rendered templates of the Helm chart. `make test-k8s` installs the chart in a cluster.
load ../helper
load ../chart

@test "helm lint --strict" {
    "$HELM" lint --strict "$CHART"
}

@test "invalid values are refused" {
    run render --set replicas=2
    [ "$status" != 0 ]
    has "$output" replicas
    run render --set nonsense=1
    [ "$status" != 0 ]
    run render --set persistence.size=big
    [ "$status" != 0 ]
    run render --set 'extraArgs={word}'
    [ "$status" != 0 ]
}

@test "two replicas with a witness" {
    has "$(render --set replicas=2 --set witness=s3://bucket/name |
        grep -A1 ETCD_WITNESS)" "value: s3://bucket/name"
}

@test "as a part of another chart, switched on by a condition" {
    local parent=$BATS_TEST_TMPDIR/parent
    mkdir -p "$parent/charts"
    ln -s "$CHART" "$parent/charts/cofre"
    printf '%s\n' 'apiVersion: v2' 'name: parent' 'version: 1.0.0' \
        'dependencies:' '  - {name: cofre, version: "*", condition: cofre.enabled}' \
        >"$parent/Chart.yaml"
    has "$("$HELM" template t "$parent" --set cofre.enabled=true)" \
        "kind: StatefulSet"
    is "" "$("$HELM" template t "$parent" --set cofre.enabled=false)"
}

@test "large numbers stay as they were typed" {
    printf '%s\n' 'autoCompactionMode: revision' \
        'autoCompactionRetention: 1000000' \
        'terminationGracePeriodSeconds: 1000000' >"$BATS_TEST_TMPDIR/values"
    run render -f "$BATS_TEST_TMPDIR/values"
    has "$output" "--auto-compaction-retention=1000000"
    has "$output" "terminationGracePeriodSeconds: 1000000"
}

@test "the wait after a scale-down extends the pod's grace period, but not that of its probe" {
    periods() { # FLAG...
        objects "$@" | jq -r '.[] | select(.kind == "StatefulSet").spec.template.spec |
            [., .containers[0].livenessProbe | .terminationGracePeriodSeconds] | join(" ")'
    }
    is "3720 120" "$(periods)"
    is "3720 120" "$(periods --set customLivenessProbe.tcpSocket.port=2379)"
    is "120 120" "$(periods --set scaleDownWaitSeconds=0)"
    is "120 120" "$(periods --set 'sidecars[0].name=a')"
    is "180 120" "$(periods --set 'sidecars[0].name=a,scaleDownWaitSeconds=60')"
}

@test "other numbers of replicas change the pods' template in nothing" {
    local count
    for count in 1 3 5; do
        render --set "replicas=$count" -s templates/statefulset.yaml |
            grep -vE '^  replicas:|^    cofre/release:' >"$BATS_TEST_TMPDIR/$count"
    done
    cmp "$BATS_TEST_TMPDIR/1" "$BATS_TEST_TMPDIR/3"
    cmp "$BATS_TEST_TMPDIR/3" "$BATS_TEST_TMPDIR/5"
}

# bats test_tags=access
@test "the nodes are hardened, and start together" {
    local all
    all=$(render)
    for line in "runAsNonRoot: true" "readOnlyRootFilesystem: true" \
        "- ALL" "type: RuntimeDefault" \
        "allowPrivilegeEscalation: false" \
        "automountServiceAccountToken: false" \
        "podManagementPolicy: Parallel" "publishNotReadyAddresses: true" \
        "path: /livez" "path: /readyz" "maxUnavailable: 1" "clusterIP: None"; do
        has "$all" "$line"
    done
}

# The startup probe must allow for this, because a restart of the container restarts the restore.
@test "a backup may take days to be restored" {
    local probe seconds
    probe=$(render | sed -n '/startupProbe:/,/livenessProbe:/p')
    seconds=$(($(sed -n 's/.*periodSeconds: //p' <<<"$probe") *
        $(sed -n 's/.*failureThreshold: //p' <<<"$probe")))
    [ "$seconds" -gt 864000 ]
}

# bats test_tags=access
@test "a Prometheus reads the metrics through a closed network policy" {
    local all closed=networkPolicy.enabled=true,networkPolicy.allowExternal=false
    for setting in metrics.enabled metrics.serviceMonitor.enabled; do
        all=$(render --set "$closed,$setting=true")
        has "$all" "
    - ports:
        - port: metrics
"
        has "$all" --listen-metrics-urls=http://0.0.0.0:2381
    done
    has "$(render --set "$closed,metrics.enabled=true")" \
        'prometheus.io/port: "2381"'
    run ! grep "port: metrics" <<<"$(render --set "$closed")"
}

@test "each node gets the DNS names of all nodes" {
    local i url
    for i in 0 1 2; do
        url=http://t-cofre-$i.t-cofre-peers.ns.svc.cluster.local:2380
        has "$(render | grep initial-cluster:)" "t-cofre-$i=$url"
    done
    is 5 "$(render --set replicas=5 | grep initial-cluster: |
        grep -o ':2380' | wc -l)"
    has "$(render)" "serviceName: t-cofre-peers"
}

tls() { # SIDE=client|peer KEY=VALUE...: renders with TLS on that side
    local side=$1 list=
    shift
    for pair; do list+=,auth.$side.$pair; done
    render --set "auth.$side.secureTransport=true$list"
}

# bats test_tags=access
@test "TLS: a secret of the names that Bitnami's chart has, or none at all" {
    local all
    all=$(tls client existingSecret=web enableAuthentication=true \
        certFilename=tls.crt)
    for line in --cert-file=/certificates/client/tls.crt --client-cert-auth \
        --key-file=/certificates/client/key.pem \
        --trusted-ca-file=/certificates/client/ca.crt \
        --listen-client-urls=https://0.0.0.0:2379 \
        '--advertise-client-urls=https://$(POD_NAME).t-cofre-peers.ns.svc' \
        --listen-peer-urls=http:// "secretName: web" \
        "value: /certificates/client/ca.crt"; do
        has "$all" "$line"
    done
    all=$(tls client useAutoTLS=true)
    has "$all" "- --auto-tls"
    has "$all" ETCDCTL_INSECURE_SKIP_TLS_VERIFY
    run ! grep -E "secretName|-file=|client-cert-auth" <<<"$all"
    # Without a CA in the secret, clients need no certificate.
    run ! grep trusted-ca-file <<<"$(tls client existingSecret=web)"
    all=$(tls peer existingSecret=inner enableAuthentication=true)
    for line in --peer-cert-file=/certificates/peer/cert.pem \
        --peer-trusted-ca-file=/certificates/peer/ca.crt \
        --peer-client-cert-auth "secretName: inner" \
        t-cofre-2=https://t-cofre-2.t-cofre-peers.ns.svc.cluster.local:2380 \
        --listen-client-urls=http://; do
        has "$all" "$line"
    done
    has "$(tls peer useAutoTLS=true)" "- --peer-auto-tls"
}

# bats test_tags=access
@test "TLS: every pod that has the root password verifies the server, even without caFilename" {
    objects --set auth.client.secureTransport=true,auth.client.existingSecret=s,backup.enabled=true \
        --set auth.client.certFilename=tls.crt,auth.rbac.create=true,auth.rbac.existingSecret=root |
        jq -e '[.. | .env? // empty | from_entries | select(has("ETCDCTL_PASSWORD"))] | length > 2 and
            all(.COFRE_TLS_PINNED == "true") and
            all(.ETCDCTL_CACERT == "/certificates/client/tls.crt" and .ETCDCTL_INSECURE_SKIP_TLS_VERIFY == null)' | grep -x true
}

# bats test_tags=access
@test "allowed peer names and a file of users take effect, or fail" {
    has "$(tls peer existingSecret=s enableAuthentication=true allowedHostname=n)" "- --peer-cert-allowed-hostname=n"
    run ! tls peer existingSecret=s allowedHostname=n
    has "$output" "allowedHostname requires"
    run -0 objects --set auth.rbac.create=true,auth.rbac.existingSecret=root,auth.rbac.usersSecret=users
    has "$output" '"/certificates/users/users.yaml"'
    has "$output" '"/certificates/users"'
    has "$output" '"--check"'
    has "$(objects --set auth.rbac.usersSecret=users 2>&1)" "usersSecret requires"
}

# bats test_tags=access
@test "only memberCertAuth makes the peer certificate root, and then no pod logs in" {
    local side values=auth.rbac.create=true,auth.rbac.rootPassword=p,backup.enabled=true,defrag.enabled=true
    values+=,auth.peer.allowedHostname=n,auth.peer.certFilename=peer.pem,auth.client.crlFilename=crl
    for side in auth.client auth.peer; do
        values+=,$side.secureTransport=true,$side.existingSecret=s,$side.enableAuthentication=true
    done
    run -0 render --set "$values"
    has "$output" --client-crl-file=/certificates/client/crl
    run ! grep member-cert-auth <<<"$output"
    values+=,auth.rbac.memberCertAuth=true
    run -0 objects --set "$values"
    has "$output" --member-cert-auth
    has "$output" --trusted-ca-file=/certificates/peer/ca.crt
    has "$output" --peer-crl-file=/certificates/peer/crl
    is 1 "$(grep -c ETCDCTL_PASSWORD <<<"$output")"
    is true "$(jq '[.. | .env? // empty | from_entries] | length == 6 and
        all(.ETCDCTL_CERT == "/certificates/client/peer.pem" and .ETCDCTL_USER == null)' <<<"$output")"
    refuses "and auth.peer.allowedHostname" "$values,auth.peer.allowedHostname="
    refuses "the same existingSecret" "$values,auth.peer.existingSecret=other"
    refuses "the same existingSecret" "$values,auth.peer.caFilename=other"
    refuses "crlFilename requires" auth.client.crlFilename=crl
}

@test "TLS: the kubelet's probes work without a certificate" {
    local all
    all=$(tls client existingSecret=web enableAuthentication=true)
    has "$all" "--listen-metrics-urls=http://0.0.0.0:2381"
    is 3 "$(grep -c "httpGet: .*port: metrics }" <<<"$all")"
    is 3 "$(render | grep -c "httpGet: .*port: client }")"
}

# bats test_tags=access
@test "TLS: settings without effect are refused" {
    refuses "requires auth.client.existingSecret" auth.client.secureTransport=true
    refuses "set auth.peer.secureTransport" auth.peer.existingSecret=x
    refuses "enableAuthentication requires auth.peer.secureTransport" \
        auth.peer.enableAuthentication=true
    refuses "requires auth.client.secureTransport and a CA" \
        auth.client.enableAuthentication=true,auth.client.secureTransport=true,auth.client.useAutoTLS=true
    refuses certFilename auth.client.certFilename=a/b
}

@test "the chart's version is the program's" {
    has "$(cat "$CHART/Chart.yaml")" "appVersion: \"$(cat "$ROOT/VERSION")\""
}

@test "backups that are followed: a Deployment in place of the jobs" {
    run -0 render --set backup.enabled=true,backup.follow=true,backup.every=30m
    has "$(grep -A2 -- '- --every' <<<"$output" | xargs)" "--every - 30m - --follow"
    is 0 "$(grep -cE '^kind: (CronJob|Job)$' <<<"$output")"
    is 2 "$(grep -c '^kind: Deployment$' <<<"$output")" # with the reconciler
    run render --set backup.enabled=true,backup.every=hourly
    [ "$status" != 0 ]
}

@test "every job that runs a pod has a deadline, unless that is turned off" {
    local values=backup.enabled=true,defrag.enabled=true,auth.rbac.create=true,auth.rbac.rootPassword=pw all
    all=$(render --set "$values")
    is 4 "$(grep -cE '^kind: (Cron)?Job$' <<<"$all")"
    is 4 "$(grep -c 'activeDeadlineSeconds: 7200$' <<<"$all")"
    is 4 "$(render --set "$values,jobs.activeDeadlineSeconds=86400" | grep -c 'activeDeadlineSeconds: 86400$')"
    all=$(render --set "$values,jobs.activeDeadlineSeconds=0")
    run ! grep activeDeadlineSeconds <<<"$all"
}

@test "tests/k8s forbids a pull wherever it names an image" {
    local file
    for file in "$ROOT"/tests/k8s/*; do
        echo "$file"
        is "$(grep -cE 'image\.repository=|image: ' "$file")" "$(grep -cE 'ullPolicy[=: "]+Never' "$file")"
    done
}

@test "every object names its namespace" {
    # An admission policy and a pod template have none.
    is "$(grep -rh --exclude={admissionpolicy.yaml,_pod.tpl} '^metadata:$' "$CHART/templates" | wc -l)" \
        "$(grep -rh '^  namespace: .*Release.Namespace' "$CHART/templates" | wc -l)"
    is '["ns"]' "$(objects --set backup.enabled=true,defrag.enabled=true,networkPolicy.enabled=true |
        jq -c 'map(.metadata.namespace) | unique')"
}

@test "nodes on the host's network resolve each other, and no network policy pretends to protect them" {
    objects --set hostNetwork=true | jq -e '.[] | select(.kind == "StatefulSet").spec.template.spec |
        .hostNetwork and .dnsPolicy == "ClusterFirstWithHostNet"' | grep -x true
    refuses "networkPolicy.enabled has no effect" hostNetwork=true,networkPolicy.enabled=true
}

# bats test_tags=access
@test "the nodes and the backup job get the CA for S3, and nothing else from its Secret" {
    objects --set backup.enabled=true,backup.to=s3://b/p,s3.caSecret=store,s3.caFilename=root.pem |
        jq -e '[.. | objects | select(.containers) |
            (.volumes[]? | select(.secret.secretName == "store")) as $volume |
            ($volume.secret.items | select(map(.key) == ["root.pem"])[0].path) as $file |
            .containers[0] | (.volumeMounts[] | select(.name == $volume.name).mountPath) as $path |
            select((.env | from_entries).AWS_CA_BUNDLE == "\($path)/\($file)").name] |
            sort == ["backup", "cofre"]' | grep -x true
}

@test "no default of the chart overrides a variable, and the compaction mode applies to any retention" {
    run -0 render --set extraEnvVarsCM=settings,autoCompactionRetention=9
    run ! grep -e --log-level -e --auto-compaction-mode <<<"$output"
    has "$(render --set extraEnvVarsCM=settings,autoCompactionMode=revision)" \
        --auto-compaction-mode=revision
}

@test "a standby site: any number of pods, and jobs that neither write nor touch the main site" {
    local all
    all=$(objects --set 'standbyOf={a,b:2390},replicas=2,defrag.enabled=true,auth.rbac.create=true,auth.rbac.rootPassword=r')
    is 'a,b:2390 /readyz?exclude=linearizable_read' "$(jq -r '.[] | select(.kind == "StatefulSet").spec.template.spec.containers[0]
        | (.env[] | select(.name == "COFRE_STANDBY_OF").value), .readinessProbe.httpGet.path' <<<"$all" | xargs)"
    is "defrag $(echo http://t-cofre-{0,1}.t-cofre-peers.ns.svc.cluster.local:2379 | tr ' ' ,)" \
        "$(jq -r '.[] | select(.kind == "CronJob").spec.jobTemplate.spec.template.spec.containers[0]
            | .command[-1], (.env[] | select(.name == "ETCDCTL_ENDPOINTS").value)' <<<"$all" | xargs)"
    is "etcdctl get helm-test" "$(jq -r '.[] | select(.kind == "Job" or .kind == "Pod").spec.containers[0].command[-1]' <<<"$all")"
    refuses "give this release a different name" 'standbyOf={t-cofre-0.t-cofre-peers.ns.svc.main.example}'
    refuses "set startFromSnapshot.enabled=false" 'standbyOf={a},startFromSnapshot.enabled=true,startFromSnapshot.existingClaim=c'
    refuses standbyOf 'standbyOf={http://a:2380}'
}
