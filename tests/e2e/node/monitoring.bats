#!/usr/bin/env bats
# The alert rules and the dashboard, checked by Prometheus with the metrics of running nodes.
load ../helper
load ../chart
load ../standby

FILES=$ROOT/helm/cofre/files

setup_file() {
    :
}

setup() {
    PROMTOOL=$(command -v promtool || "$ROOT/tests/lib/peers.sh" promtool)
    [ -n "$PROMTOOL" ] || skip "no promtool here"
}

teardown() {
    show_logs
    cluster_stop
}

@test "each alert rule fires only for its cause" {
    "$PROMTOOL" check rules --lint=all --lint-fatal "$FILES/rules.yml"
    "$PROMTOOL" test rules "$ROOT/tests/monitoring/rules.yml"
}

@test "each alert has a test in which it fires" {
    is "$(sed -n 's/.*- alert: //p' "$FILES/rules.yml" | sort)" \
        "$(grep -oE 'alertname(="|: )\w+' "$ROOT/tests/monitoring/rules.yml" | grep -o 'Cofre.*' | sort -u)"
}

# Writes the chart's objects to objects.json, and runs a test on the rules among them.
test_chart_rules() { # TEST SETTING,...
    find_helm
    need_helm
    cd "$BATS_TEST_TMPDIR" || return
    objects --set "backup.enabled=true,metrics.prometheusRule.enabled=true,$2" >objects.json
    jq '.[] | select(.kind == "PrometheusRule").spec' objects.json >rules.yml
    "$PROMTOOL" check rules --lint=all --lint-fatal rules.yml
    cp "$ROOT/tests/monitoring/$1" .
    "$PROMTOOL" test rules "$1"
}

# Prints the service, the kind of workload and the port of each target of the ServiceMonitors.
targets() {
    jq -r 'def selects($labels): to_entries | all($labels[.key] == .value);
        .[] as $monitor | select($monitor.kind == "ServiceMonitor")
        | .[] as $service | select($service.kind == "Service" and $service.spec.publishNotReadyAddresses)
        | select($monitor.spec.selector.matchLabels | selects($service.metadata.labels))
        | .[] | .spec.template as $pod | select($pod and ($service.spec.selector | selects($pod.metadata.labels)))
        | ($service.spec.ports[] | select(.name == $monitor.spec.endpoints[].port).targetPort) as $port
        | "\($service.metadata.name) \(.kind) \($pod.spec.containers[].ports[] | select(.name == $port).containerPort)"' \
        objects.json | sort
}

@test "the backups of the chart's CronJob" {
    test_chart_rules cronjob.yml metrics.serviceMonitor.enabled=true
    is t-cofre-backup "$(jq -r '.[] | select(.kind == "CronJob").metadata.name' objects.json)"
    is "t-cofre-peers StatefulSet 2379" "$(targets)"
}

@test "the backups of the chart's Deployment are scraped, and no rule reads a CronJob" {
    test_chart_rules follow.yml backup.follow=true,metrics.serviceMonitor.enabled=true,metrics.enabled=true
    is $'t-cofre-backup Deployment 2382\nt-cofre-peers StatefulSet 2379' "$(targets)"
    is "true 2382 --metrics-port=2382" "$(jq -r '.[]
        | select(.kind == "Deployment" and .metadata.name == "t-cofre-backup").spec.template
        | .metadata.annotations["prometheus.io/scrape", "prometheus.io/port"], .spec.containers[0].command[-1]' \
        objects.json | xargs)"
    run ! grep kube_cronjob rules.yml
}

@test "the manual has all rules" {
    local page=$ROOT/docs/reference/findings.md
    is "$(sed -n 's/.*- alert: //p' "$FILES/rules.yml" | sort)" \
        "$(sed -n 's/^| `\(Cofre[A-Za-z]*\)`.*/\1/p' "$page" | sort)"
}

# Prints the configuration of compose.yml, adapted to the nodes and backups of this test.
configure() { # port of the backups' metrics
    sed -e "s/cofre1:2379/127.0.0.1:$(<"$DIR/1.client")/" \
        -e "s/cofre2:2379/127.0.0.1:$(<"$DIR/2.client")/" \
        -e "s/cofre3:2379/127.0.0.1:$(<"$DIR/3.client")\", \"127.0.0.1:$(<"$DIR/4.client")/" \
        "$ROOT/deploy/monitoring/nodes.yml" >"$DIR/nodes.yml"
    sed -e "s/1[0-9]*s/1s/; s,/etc/prometheus/nodes,$DIR/nodes,; s,/etc/prometheus/,$FILES/," \
        -e "s/dns_sd_configs/static_configs/" \
        -e "s/{ names:.*/{ targets: [\"127.0.0.1:$1\"] }/" \
        "$ROOT/deploy/monitoring/prometheus.yml" >"$DIR/prometheus.yml"
}

ask() { # EXPRESSION
    curl -s "$URL/api/v1/query" --data-urlencode "query=$1"
}

is_there() { # EXPRESSION
    ask "$1" | jq -e '.data.result | length > 0'
}

# Prints the names of all metrics in the rules and in the dashboard, without those of labels.
metrics() {
    { jq -r '.panels[].targets[].expr' "$FILES/dashboard.json" &&
        sed 's/#.*//; /summary:\|description:/,/^$/d' "$FILES/rules.yml"; } |
        grep -oE '\b(cofre|etcd|grpc|process)_[a-z_]+' |
        grep -vxE 'grpc_(method|code)|cofre_cluster' | sort -u
}

@test "each metric of the rules and dashboards exists, and each expression is valid" {
    local port backups name expression
    PROMETHEUS=$("$ROOT/tests/lib/peers.sh" prometheus)
    [ -n "$PROMETHEUS" ] || skip "no Prometheus here"
    port=$(free_port)
    backups=$(free_port)
    URL=http://127.0.0.1:$port
    # Certificates, a witness, standbys and a webhook have metrics only where they are used.
    PEER_SCHEME=https sites_init 2 2 --peer-auto-tls --witness "$BATS_TEST_TMPDIR/witness"
    PEER_SCHEME=https sites_start
    ctl_on 1 put /a 1
    ctl_on 1 hook add unused/ "$URL/unused"
    background backup "$COFRECTL" --endpoints="$(endpoints)" \
        backup save "$DIR/backups" --every 1h --metrics-port "$backups"
    configure "$backups"
    "$PROMTOOL" check config "$DIR/prometheus.yml"
    background prometheus "$PROMETHEUS" --config.file="$DIR/prometheus.yml" \
        --storage.tsdb.path="$DIR/tsdb" --web.listen-address="127.0.0.1:$port"
    wait_for 30 is_there 'count(up == 1) == 5'
    [ "$(metrics | wc -l)" -gt 20 ]
    for name in $(metrics); do
        wait_for 20 is_there "$name" || {
            echo "$name is nowhere"
            return 1
        }
    done
    jq -r '.panels[].targets[].expr' "$FILES/dashboard.json" |
        sed 's/\$__rate_interval/1m/g; s/\$job/cofre/g; s/\$cluster/.*/g' >"$DIR/expressions"
    while read -r expression; do
        is success "$(ask "$expression" | jq -r .status)"
    done <"$DIR/expressions"
    is "" "$(ask 'ALERTS{alertstate="firing"}' | jq -r '.data.result[]')"
    is "ok" "$(curl -s "$URL/api/v1/rules" |
        jq -r '.data.groups[].rules[].health' | sort -u)"
}
